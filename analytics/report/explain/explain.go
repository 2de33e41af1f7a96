package explain

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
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
	First          time.Time   // start of the first day of all series; its zone is that of the days
	Before, Period report.Span // whole days; Before is the earlier one
	Scale          float64     // see [trend.Comparison]; 0: 1
	Series         []Series
	Releases       []Release

	// Step is that of the chart beside the text. Days are compared around a release if it is [report.Day],
	// otherwise weeks. The default is days for a period under [WeeksFrom] days.
	Step report.Bucket

	Noun string // what is counted, in the plural; default "downloads"
	Than string // name of Before, such as "the previous 13 weeks"; added where a headline compares other days
}

// Series has the daily counts of one value from one sender.
type Series struct {
	Dimension report.Dimension
	Key       string  // empty: unknown
	Name      string  // for the text; default Key
	Sender    string  // People, Automation, or empty if unknown; ignored for the dimension Sender, whose Key it is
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

	Release *Release // at which the change happened; may be nil

	Headline, Details Text // Details may be empty
	Overall           Text // the change of the total alone, if the headline also has a cause

	releasesOf string // the package whose releases may be named
	stepped    bool   // a release could be named, because there is a step
}

// String returns the whole text.
func (r Result) String() string {
	if len(r.Details) == 0 {
		return r.Headline.String()
	}
	return r.Headline.String() + " " + r.Details.String()
}

// Limits of the rules in the package comment.
const (
	major    = 0.5     // of the change
	faster   = 3       // times the rate of the other values
	certain  = 4       // standard deviations
	replaced = 2.0 / 3 // of a value's change, in the other direction
	clearly  = 0.2     // of the change, between two causes
	narrower = 1.5     // times the downloads, between two causes
)

// Explain returns the change from in.Before to in.Period, with its cause if there is a single one.
func Explain(in Input) Result {
	d := newData(in)
	in = d.Input
	total := d.total(anySender)
	if total.before == 0 || total.now == 0 {
		return Total(in.Noun, int64(total.now), int64(math.Round(total.before/d.Scale)), d.Scale)
	}
	f := finding{total: total, subject: total, people: d.total(People)}
	if f.Steady = total.steady(); f.Steady {
		return f.worded(in)
	}

	sender := anySender
	v, found := cause(d.values(Sender, anySender), total, total.change())
	if f.tooFew = found == isTooSmall; found == isCause {
		sender, f.Sender, f.subject, f.share = v.key, v.key, v, v.change()/total.change()
	}
	within := f.subject
	onePackage := len(d.values(Package, anySender)) <= 1
	var best *value
	change := math.Copysign(max(math.Abs(total.change()), math.Abs(within.change())), total.change())
	for _, dimension := range Dimensions() {
		v, found := cause(d.values(dimension, sender), within, change)
		if found == isMove && dimension == Network {
			break // its country and client would only be what is left of the move
		}
		f.tooFew = f.tooFew || found == isTooSmall
		ok := found == isCause
		if ok && dimension == Package {
			f.releasesOf = v.key
		}
		if ok && (best == nil || v.explainsBetter(*best, within.change())) {
			best = &v
		}
	}
	releases := slices.DeleteFunc(slices.Clone(in.Releases), func(r Release) bool {
		return !onePackage && (f.releasesOf == "" || r.Package != f.releasesOf)
	})
	f.step, f.stepped = d.stepAt(within, releases)
	if best == nil || f.step != nil && onePackage && best.change()/within.change() < 1-clearly {
		return f.worded(in) // the release also changed the other values
	}

	f.Dimension, f.Key, f.subject = best.dimension, best.key, *best
	all := d.values(best.dimension, anySender)
	whole := all[slices.IndexFunc(all, func(v value) bool { return v.key == best.key })]
	if sender == anySender || whole.change()/best.change() > 1+clearly && whole.rate()/best.rate() > major {
		f.Sender, f.subject, f.share = "", whole, whole.change()/total.change()
	}
	step, stepped := d.stepAt(f.subject, releases)
	f.step, f.stepped = step, f.stepped || stepped
	return f.worded(in)
}

// verdict is what a value has to do with a change.
type verdict int

const (
	isNoCause  verdict = iota
	isMove             // another value replaced it
	isTooSmall         // it would be a cause, but so few downloads can change by chance
	isCause
)

// cause returns the value that has most of a change, and whether it is a cause. The values are parts of whole.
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
	if v.key == "" || v.key == report.Others || v.change()/change < major || rest.before <= 0 {
		return v, isNoCause
	}
	others, unlisted := []value{}, rest
	for _, other := range values {
		if other.key == v.key {
			continue
		}
		if -other.change()/v.change() >= replaced && (v.dimension != Sender || other.key == "") {
			return v, isMove
		}
		others, unlisted = append(others, other), unlisted.without(other)
	}
	// One value that grows, such as a new mirror, can hide in the sum that all others fell.
	sign := math.Copysign(1, change)
	usual := max(sign*rest.rate(), sign*medianRate(append(others, unlisted)))
	beyond := sign*v.change() - usual*v.before
	noise := math.Hypot(v.noise(), rest.noise()*v.before/rest.before)
	switch {
	case sign*v.rate() < faster*usual:
		return v, isNoCause
	case beyond > certain*noise:
		return v, isCause
	case whole.before+whole.now <= few*float64(whole.length):
		return v, isTooSmall
	}
	return v, isNoCause
}

// medianRate returns the rate of change of the typical download of the earlier period.
func medianRate(values []value) float64 {
	values = slices.DeleteFunc(values, func(v value) bool { return v.before <= 0 })
	slices.SortFunc(values, func(a, b value) int { return cmp.Compare(a.rate(), b.rate()) })
	half := 0.0
	for _, v := range values {
		half += v.before / 2
	}
	for _, v := range values {
		if half -= v.before; half <= 0 {
			return v.rate()
		}
	}
	return 0
}

// explainsBetter reports whether v is a clearly better cause of a change than other.
func (v value) explainsBetter(other value, change float64) bool {
	// Each value also has its part of the general trend, so more than all of the change isn't better.
	more := min(v.change()/change, 1) - min(other.change()/change, 1)
	return more >= clearly || more > -clearly && narrower*max(v.before, v.now) <= max(other.before, other.now)
}
