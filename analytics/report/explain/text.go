package explain

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/trend"
)

const noSingleCause = "No single cause."

// Text is one or more sentences, in parts so that pages can link names.
type Text []Part

// Part is a run of words in a [Text]. Dimension is the cause's dimension if the words name the cause, [report.ByVersion] if they
// name the release, and otherwise empty.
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

// PeriodName is how a text refers to the earlier period.
type PeriodName struct {
	Preposition string // the word before Name, such as "at" or "on"; default "in"
	Name        string // such as "the same time a week earlier"
}

// During returns the period's name with its preposition: "in the previous 28 days".
func (p PeriodName) During() string {
	return cmp.Or(p.Preposition, "in") + " " + cmp.Or(p.Name, "the previous period")
}

// Total returns only the headline about a total, for counts that can't be broken down by day and value. For the parameters, see
// [Input.Noun], [Input.Than] and [Input.Scale].
func Total(noun string, than PeriodName, now, before int64, scale float64) Result {
	noun = cmp.Or(noun, "downloads")
	change := trend.Between(float64(now), float64(before)*scale)
	switch {
	case change.Kind == trend.None:
		return Result{}
	case change.IsChance() || now == 0 || before == 0:
		return Result{Headline: plain(bothCounts(noun, "", now, before) + " " + than.During() + ".")}
	}
	return headline(subject(noun, scale), change, float64(now))
}

// Rate returns only the headline about a mean, such as "sources per day". The parameter "than" names the earlier period; see
// [Input.Than].
func Rate(noun string, than PeriodName, mean trend.Average) Result {
	change := mean.Change()
	switch change.Kind {
	case trend.None:
		return Result{}
	case trend.Chance:
		return Result{Headline: plain(display.Capital(noun) + ": " + display.Mean(mean.PerDay) + ", compared with " + display.Mean(change.Before) + " " + than.During() + ".")}
	default:
		return headline(noun, change, mean.PerDay)
	}
}

// headline returns a result that only states a change. The parameter "now" is the later figure.
func headline(noun string, change trend.Change, now float64) Result {
	return Result{Steady: change.Kind == trend.Steady, Headline: plain(display.Capital(noun) + inWords(change, now) + ".")}
}

// bothCounts names two counts without judging them: "26 downloads by people, compared with 20". The parameter "whose" is a phrase
// such as " by people", and may be empty.
func bothCounts(noun, whose string, now, before int64) string {
	later := "No " + noun
	if now > 0 {
		later = display.Plural(now, strings.TrimSuffix(noun, "s"), noun)
	}

	earlier := "none"
	if before > 0 {
		earlier = display.Number(before)
	}
	return later + whose + ", compared with " + earlier
}

// subject returns what a headline compares.
func subject(noun string, scale float64) string {
	if scale != 1 {
		return noun + " per day"
	}
	return noun
}

// Incomplete returns the text that replaces a comparison with a period in which counting began. See [trend.Incomplete]. The
// arguments are the name of that period and its count. If that count is zero, the result is empty, because it is obvious that
// nothing can be compared.
func Incomplete(than string, before int64) Result {
	if before <= 0 {
		return Result{}
	}
	return Result{Headline: plain("No comparison yet."), Details: plain("Counting began during " + than + ", so its numbers may be incomplete.")}
}

// moved returns the verb phrase for the change between two counts. See [inWords].
func moved(now, before float64) string { return inWords(trend.Between(now, before), now) }

// inWords returns the verb phrase for a change other than [trend.Chance]: " fell by 7%". The parameter "now" is the later figure.
func inWords(change trend.Change, now float64) string {
	switch change.Kind {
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
	share         float64 // fraction of the change due to the sender or, without a sender, to the value
	step          *step   // of the subject; may be nil
	tooFew        bool    // with more downloads, there might be a cause
}

// The directions of [finding.peopleMoved].
const (
	withTotal    = 1
	againstTotal = -1
)

// peopleMoved reports whether the downloads by people changed in the given direction, withTotal or againstTotal.
func (f finding) peopleMoved(direction float64) bool {
	return f.people.trend().Moved() && direction*f.people.change()*f.total.change() > 0
}

var prepositions = map[report.Dimension]string{Package: " of ", Network: " from ", Country: " in ", Client: " with "}

// worded returns the result with its text. The package comment has an example of each sentence.
func (f finding) worded(in Input) Result {
	noun := cmp.Or(in.Noun, "downloads")
	all := display.Capital(noun)
	total := subject(all, in.Scale) + moved(f.total.now, f.total.before)
	if f.total.trend().IsChance() {
		total = bothCounts(noun, "", int64(f.total.now), f.total.counted(in.Scale)) + " " + in.Than.During()
	}

	// The parts of a sentence about the cause: "Automated downloads", " from Acme", " fell by 72%."
	who := map[string]string{"": all, People: all + " by people", Automation: "Automated " + noun}[f.Sender]
	name := Text{{Words: prepositions[f.Dimension]}, {Words: f.subject.name, Dimension: f.Dimension}}
	did := f.predicate(in.First.Location())

	r := f.Result
	r.Overall = plain(total + ".")
	if f.step != nil {
		r.Release = &f.step.release
	}

	than := ""
	switch {
	case !f.total.trend().Moved():
		r.Headline = plain(total + ".")
	case f.step != nil && f.Dimension == "":
		if f.Sender == Automation {
			who = "Automation"
		}
		r.Headline = slices.Concat(plain(who), did)

		// This headline compares the days around the release, so the sentence about people must name the period that it compares with.
		than = in.Than.Name
	case f.Sender != "":
		r.Headline = plain(total + f.shareWords() + map[string]string{People: " by people.", Automation: " automation."}[f.Sender])
	case f.Dimension == Package:
		r.Headline = plain(total + f.shareWords() + " " + f.subject.name + ".")
	case f.Dimension != "":
		r.Headline = plain(total + f.shareWords() + name.String() + ".")
	case f.tooFew:
		r.Headline = plain(total + ".")
		r.Details = plain("There are too few " + noun + " to say why.")
	default:
		r.Headline = plain(total + ".")
		r.Details = plain(noSingleCause)
	}

	if f.Dimension == Package && f.Sender == People {
		r.Details = slices.Concat(plain(all), name, plain(" by people"), did)
	} else if f.Dimension != "" {
		r.Details = slices.Concat(plain(who), name, did)
	}

	if f.mentionsPeople() {
		if len(r.Details) > 0 {
			r.Details = append(r.Details, Part{Words: " "})
		}
		r.Details = append(r.Details, Part{Words: f.aboutPeople(noun, than, in)})
	}
	return r
}

// aboutPeople returns the sentence about what people did. The parameter "than" is the name of the earlier period, for the
// phrase "compared with ...". If it is empty, the phrase is omitted.
func (f finding) aboutPeople(noun, than string, in Input) string {
	comparedWith := ""
	if than != "" {
		comparedWith = " compared with " + than
	}

	if f.people.trend().IsChance() {
		return bothCounts(noun, " by people", int64(f.people.now), f.people.counted(in.Scale)) + " " + in.Than.During() + "."
	}
	return display.Capital(noun) + " by people" + moved(f.people.now, f.people.before) + comparedWith + "."
}

// shareWords returns the words between the change of the total and its cause.
func (f finding) shareWords() string {
	// If people changed too, "all of it automation" would be misleading.
	switch {
	case f.Sender == Automation && f.peopleMoved(againstTotal):
		return " because of"
	case f.Sender == Automation && f.peopleMoved(withTotal):
		return ", most of it"
	case f.share >= 0.95:
		return ", all of it"
	default:
		return ", most of it"
	}
}

// predicate returns the end of a sentence about the subject: how it changed, and at which release if there is one.
func (f finding) predicate(zone *time.Location) Text {
	if f.step == nil {
		return plain(moved(f.subject.now, f.subject.before) + ".")
	}

	return Text{
		{Words: moved(f.step.after, f.step.before) + " when "},
		{Words: f.step.release.Version, Dimension: report.ByVersion},
		{Words: " came out on " + f.step.release.Time.In(zone).Format("2 Jan") + "."},
	}
}

// mentionsPeople reports whether a sentence about people adds something to the text.
func (f finding) mentionsPeople() bool {
	byPeople := f.people.before + f.people.now
	sentNoneOrAll := byPeople == 0 || byPeople == f.total.before+f.total.now
	anyMoved := f.total.trend().Moved() || f.people.trend().Moved()
	return f.Sender != People && !sentNoneOrAll && anyMoved
}
