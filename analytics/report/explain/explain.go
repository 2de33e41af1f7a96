package explain

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
)

// The dimensions that can explain a change.
const (
	Sender  = report.BySender
	Package = report.ByPackage
	Network = report.ByNetworkOwner
	Country = report.ByCountry
	Client  = report.ByClient
)

// The senders that are known.
const (
	People     = report.Person
	Automation = report.Automation
)

// Dimensions returns the dimensions that are compared after senders, in that order.
func Dimensions() []report.Dimension { return []report.Dimension{Package, Network, Country, Client} }

// Input is what [Explain] needs.
type Input struct {
	First          time.Time   // start of the first day of all series, in the time zone that defines the days
	Before, Period report.Span // whole days; Before is the earlier one
	Scale          float64     // see [trend.Comparison]; zero means 1
	Series         []Series
	Releases       []Release

	// Step is the bucket size of the chart next to the text. With [report.Day], the days around a release are compared, and
	// otherwise the weeks. The default is days for a period shorter than [WeeksFrom] days.
	Step report.Bucket

	Noun string     // what is counted, in the plural; default "downloads"
	Than PeriodName // name of Before, such as "the previous 13 weeks"
}

// Series has the daily counts of one value from one sender.
type Series struct {
	Dimension report.Dimension
	Key       string  // empty: unknown
	Name      string  // for the text; default Key
	Sender    string  // People, Automation, or empty if unknown; the dimension Sender uses Key instead
	Counts    []int64 // from Input.First on; missing days are zero
}

// Release is a version that came out.
type Release struct {
	Package string // Key of its package; may be empty if there is only one
	Version string
	Time    time.Time
}

// Result is an explained change. The zero value means that nothing was counted in either period.
type Result struct {
	Steady bool // the total changed by less than 2%

	// The cause is a sender, a value of another dimension, both or neither.
	Sender    string
	Dimension report.Dimension
	Key       string

	Release *Release // the release at which the change happened; may be nil

	Headline, Details Text // Details may be empty
	Overall           Text // the change of the total alone, if the headline also has a cause

	Downtime string // a sentence after Details; usually empty

	releasesOf string // the package whose releases may be named
	stepped    bool   // the counts made a step, which a release might explain
}

// String returns the whole text.
func (r Result) String() string {
	sentences := []string{r.Headline.String(), r.Details.String(), r.Downtime}
	return strings.Join(slices.DeleteFunc(sentences, func(s string) bool { return s == "" }), " ")
}

// Limits of the rules in the package comment.
const (
	minShare       = 0.5     // share of the change that a cause must make up
	minRateFactor  = 3       // how many times faster than the other values a cause must change
	minDeviations  = 4       // standard deviations by which a cause must exceed the noise
	minMovedShare  = 2.0 / 3 // share of a value's change that another value must offset in a move
	clearLead      = 0.2     // extra share of the change that makes one cause better than another
	narrowerFactor = 1.5     // a cause is narrower if the other has this many times its downloads
)

// Explain returns the change from in.Before to in.Period, with its cause if there is a single one.
func Explain(in Input) Result {
	d := newData(in)
	in = d.Input // with its defaults

	total := d.total(anySender)
	if total.before == 0 || total.now == 0 {
		return Total(in.Noun, in.Than, int64(total.now), total.counted(d.Scale), d.Scale)
	}

	f := finding{total: total, subject: total, people: d.total(People)}
	f.Steady = total.trend().Kind == trend.Steady
	if !total.trend().Moved() {
		return f.worded(in)
	}

	sender := f.findSender(d)
	within := f.subject // the downloads of that sender, or all
	best := f.findValue(d, sender, within)

	onePackage := len(d.values(Package, anySender)) <= 1
	releases := in.Releases
	if !onePackage {
		releases = releasesOfPackage(in.Releases, f.releasesOf)
	}

	f.step, f.stepped = d.stepAt(within, releases)
	if best == nil {
		return f.worded(in)
	}

	releaseChangedOthers := f.step != nil && onePackage && best.change()/within.change() < 1-clearLead
	if releaseChangedOthers {
		return f.worded(in)
	}

	f.setCause(d, sender, *best)

	step, stepped := d.stepAt(f.subject, releases)
	f.step = step
	f.stepped = f.stepped || stepped
	return f.worded(in)
}

// findSender checks whether one sender caused the change. If so, it sets f.subject to that sender and returns the sender's key.
// Otherwise, it returns anySender.
func (f *finding) findSender(d *data) string {
	v, found := cause(d.values(Sender, anySender), f.total, f.total.change())
	f.tooFew = found == isTooSmall
	if found != isCause {
		return anySender
	}

	f.Sender = v.key
	f.subject = v
	f.share = v.change() / f.total.change()
	return v.key
}

// findValue returns the value of [Dimensions] that is the best cause among the downloads of a sender, or nil. The parameter
// "within" is the sum of these downloads. findValue also sets f.tooFew and f.releasesOf.
func (f *finding) findValue(d *data, sender string, within value) (best *value) {
	// A cause must explain both the change of the total and the sender's change, so use the larger of the two.
	change := math.Copysign(max(math.Abs(f.total.change()), math.Abs(within.change())), f.total.change())

	for _, dimension := range Dimensions() {
		v, found := cause(d.values(dimension, sender), within, change)
		if found == isMove && dimension == Network {
			break // changes by country or client would only be side effects of the move between networks
		}
		if found == isTooSmall {
			f.tooFew = true
		}
		if found != isCause {
			continue
		}

		if dimension == Package {
			f.releasesOf = v.key
		}
		if best == nil || v.explainsBetter(*best, within.change()) {
			best = &v
		}
	}
	return best
}

// setCause records v, which counts only the given sender's downloads, as the cause and as f.subject. If the same value changed
// for other senders too, the subject is the value's downloads from all senders.
func (f *finding) setCause(d *data, sender string, v value) {
	f.Dimension, f.Key = v.dimension, v.key
	f.subject = v

	all := d.values(v.dimension, anySender)
	ofAllSenders := all[slices.IndexFunc(all, func(other value) bool { return other.key == v.key })]

	othersChangedToo := ofAllSenders.change()/v.change() > 1+clearLead && ofAllSenders.rate()/v.rate() > minShare
	if sender == anySender || othersChangedToo && ofAllSenders.trend().Moved() {
		f.Sender = ""
		f.subject = ofAllSenders
		f.share = ofAllSenders.change() / f.total.change()
	}
}

// releasesOfPackage returns the releases of the package with the given key. It returns nil for an empty key.
func releasesOfPackage(releases []Release, key string) []Release {
	if key == "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(releases), func(r Release) bool { return r.Package != key })
}

// verdict says whether a value is the cause of a change.
type verdict int

const (
	isNoCause  verdict = iota
	isMove             // another value replaced it
	isTooSmall         // it would be a cause, but so few downloads can change by chance
	isCause
)

// cause returns the value that contributes most to a change, and a verdict on whether it is the cause. The parameter "whole" is
// the total that the values are part of.
func cause(values []value, whole value, change float64) (value, verdict) {
	if len(values) == 0 {
		return value{}, isNoCause
	}

	v := values[0]
	for _, other := range values {
		if other.change()/change > v.change()/change {
			v = other
		}
	}

	rest := whole.without(v)
	hasName := v.key != "" && v.key != report.Others
	if !hasName || v.change()/change < minShare || rest.before <= 0 {
		return v, isNoCause
	}

	var others []value
	unlisted := rest
	for _, other := range values {
		if other.key == v.key {
			continue
		}
		if other.replaces(v) {
			return v, isMove
		}
		others = append(others, other)
		unlisted = unlisted.without(other)
	}

	// In a sum, one growing value, such as a new mirror, can hide that all others fell. So the median rate counts too.
	sign := math.Copysign(1, change)
	usualRate := max(sign*rest.rate(), sign*medianRate(append(others, unlisted)))

	beyondUsual := sign*v.change() - usualRate*v.before
	noise := math.Hypot(v.noise(), rest.noise()*v.before/rest.before)

	switch {
	case sign*v.rate() < minRateFactor*usualRate:
		return v, isNoCause
	case beyondUsual > minDeviations*noise && v.trend().Moved():
		return v, isCause
	case whole.before+whole.now <= fewPerDay*float64(whole.length):
		return v, isTooSmall
	}
	return v, isNoCause
}

// replaces reports whether v gained most of what the other value lost, or the other way around. People and automation don't
// replace each other, but unknown senders can replace both.
func (v value) replaces(other value) bool {
	canReplace := other.dimension != Sender || v.key == ""
	return canReplace && -v.change()/other.change() >= minMovedShare
}

// medianRate returns the median of the values' rates of change, weighted by their downloads in the earlier period.
func medianRate(values []value) float64 {
	values = slices.DeleteFunc(values, func(v value) bool { return v.before <= 0 })
	slices.SortFunc(values, func(a, b value) int { return cmp.Compare(a.rate(), b.rate()) })

	untilMedian := 0.0
	for _, v := range values {
		untilMedian += v.before / 2
	}

	for _, v := range values {
		untilMedian -= v.before
		if untilMedian <= 0 {
			return v.rate()
		}
	}
	return 0
}

// explainsBetter reports whether v is a clearly better cause of a change than the other value.
func (v value) explainsBetter(other value, change float64) bool {
	// Cap each share at 100%. A value's change includes its part of the general trend, so exceeding the whole change doesn't make
	// the value a better cause.
	lead := min(v.change()/change, 1) - min(other.change()/change, 1)
	if lead >= clearLead {
		return true
	}

	explainsAsMuch := lead > -clearLead
	isNarrower := narrowerFactor*max(v.before, v.now) <= max(other.before, other.now)
	return explainsAsMuch && isNarrower
}
