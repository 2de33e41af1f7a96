package explain

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/trend"
)

// Text is one or more sentences, in parts so that pages can link names.
type Text []Part

// Part is some words. If they name the cause or the release, Dimension is that of the cause or [report.ByVersion].
type Part struct {
	Words     string
	Dimension report.Dimension
}

// String returns the text without links.
func (t Text) String() string {
	var b strings.Builder
	for _, p := range t {
		b.WriteString(p.Words)
	}
	return b.String()
}

func plain(words string) Text { return Text{{Words: words}} }

// Total returns only the headline about a total, for counts that can't be divided by days and values.
// noun and scale are as in [Input].
func Total(noun string, now, before int64, scale float64) Result {
	noun = cmp.Or(noun, "downloads")
	switch {
	case now == 0 && before == 0:
		return Result{}
	case before == 0:
		return Result{Headline: plain(display.Plural(now, strings.TrimSuffix(noun, "s"), noun) + ", after none before.")}
	case now == 0:
		return Result{Headline: plain("No " + noun + ", after " + display.Number(before) + " before.")}
	}
	return Rate(subject(noun, scale), float64(now), float64(before)*scale)
}

// Rate returns only the headline about a mean, such as "sources per day".
func Rate(noun string, now, before float64) Result {
	change := trend.Between(now, before)
	if change.Kind == trend.None {
		return Result{}
	}
	return Result{Steady: change.Kind == trend.Steady, Headline: plain(display.Capital(noun) + moved(now, before) + ".")}
}

// subject returns what a headline compares.
func subject(noun string, scale float64) string {
	if scale != 1 {
		return noun + " per day"
	}
	return noun
}

// Incomplete returns the text that replaces a comparison with a period in which counting began. See [trend.Incomplete].
// than is the name of that period, and before its count. Without one, it is plain that nothing can be compared.
func Incomplete(than string, before int64) Result {
	if before <= 0 {
		return Result{}
	}
	return Result{Headline: plain("No comparison yet."), Details: plain("Counting began during " + than + ", so its numbers may be incomplete.")}
}

// moved returns the predicate for a change: " fell by 7%".
func moved(now, before float64) string {
	switch change := trend.Between(now, before); change.Kind {
	case trend.Stopped:
		return " stopped"
	case trend.Started:
		if now < 10 {
			return " rose from 0 to " + display.Mean(now)
		}
		return " rose from 0 to " + display.Number(int64(now))
	case trend.Multiplied:
		return " rose " + display.Number(change.Times) + "-fold"
	case trend.Rose:
		return " rose by " + change.Text()
	case trend.Fell:
		return " fell by " + change.Text()
	default:
		return " are steady"
	}
}

// finding is a result before it has a text.
type finding struct {
	Result
	total, people value
	subject       value   // the cause, or else the total
	share         float64 // of the change: that of the sender, or else of the value
	step          *step   // of the subject; may be nil
	tooFew        bool    // with more downloads, there might be a cause
}

// peopleDid reports whether the downloads by people changed in the direction of the total (1), or against it (-1).
func (f finding) peopleDid(direction float64) bool {
	return !f.people.steady() && direction*f.people.change()*f.total.change() > 0
}

var prepositions = map[report.Dimension]string{Package: " of ", Network: " from ", Country: " in ", Client: " with "}

func (f finding) worded(in Input) Result {
	r, noun := f.Result, cmp.Or(in.Noun, "downloads")
	all := display.Capital(noun)
	who := map[string]string{"": all, People: all + " by people", Automation: "Automated " + noun}[f.Sender]
	name := Text{{Words: prepositions[f.Dimension]}, {f.subject.name, f.Dimension}}
	total, share := subject(all, in.Scale)+moved(f.total.now, f.total.before), ", most of it"
	switch {
	case f.Sender == Automation && f.peopleDid(-1):
		share = " because of" // "all of it" would deny that people changed
	case f.share >= 0.95 && (f.Sender != Automation || !f.peopleDid(1)):
		share = ", all of it"
	}
	did := plain(moved(f.subject.now, f.subject.before) + ".")
	if s := f.step; s != nil {
		r.Release = &s.release
		did = Text{
			{Words: moved(s.after, s.before) + " when "},
			{s.release.Version, report.ByVersion},
			{Words: " came out on " + s.release.Time.In(in.First.Location()).Format("2 Jan") + "."},
		}
	}

	r.Overall = plain(total + ".")

	than := ""
	switch {
	case f.Steady:
		r.Headline = plain(total + ".")
	case f.step != nil && f.Dimension == "":
		if f.Sender == Automation {
			who = "Automation"
		}
		if r.Headline = slices.Concat(plain(who), did); in.Than != "" {
			than = " compared with " + in.Than
		}
	case f.Sender != "":
		r.Headline = plain(total + share + map[string]string{People: " by people.", Automation: " automation."}[f.Sender])
	case f.Dimension == Package:
		r.Headline = plain(total + share + " " + f.subject.name + ".")
	case f.Dimension != "":
		r.Headline = plain(total + share + name.String() + ".")
	case f.tooFew:
		r.Headline, r.Details = plain(total+"."), plain("There are too few "+noun+" to say why.")
	default:
		r.Headline, r.Details = plain(total+"."), plain("No single cause.")
	}
	if f.Dimension == Package && f.Sender == People {
		r.Details = slices.Concat(plain(all), name, plain(" by people"), did)
	} else if f.Dimension != "" {
		r.Details = slices.Concat(plain(who), name, did)
	}

	p := f.people
	if f.Sender == People || p.before+p.now == 0 || p.before+p.now == f.total.before+f.total.now || f.Steady && p.steady() {
		return r
	}
	if len(r.Details) > 0 {
		r.Details = append(r.Details, Part{Words: " "})
	}
	r.Details = append(r.Details, Part{Words: all + " by people" + moved(p.now, p.before) + than + "."})
	return r
}
