package figures

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
)

// summary says in a sentence how the measure changed, and which values changed most.
type summary struct {
	frame
	Text   string // "Downloads rose by 40% compared with the previous 7 days."; empty: no comparison
	Lead   string // before the values: "Most of it:"
	Values []moved
}

// moved is a value that explains the change.
type moved struct {
	Name   string // "version 2.1"
	Change string // "+1,200", "+1,200, new", "−1,200, gone"
	Href   string // of the page for this value; may be empty

	weight float64
}

// Shares that make a value worth mentioning.
const (
	steady    = 0.02 // smaller changes of the total are ignored
	mentioned = 0.2  // of the change of the total
	notable   = 0.05 // of the total, if that didn't change
)

// maxMentioned is the maximum number of values in the sentence, maxOfOne that of one dimension.
const (
	maxMentioned = 4
	maxOfOne     = 2
)

// explaining returns the dimensions whose values may explain a change. Those with a single
// selected value don't: all downloads have it.
func (st state) explaining() []report.Dimension {
	all := []report.Dimension{report.ByVersion, report.ByCountry, report.ByClient}
	if st.secret == "" {
		all = append(all, report.ByCompany)
		if st.pkg == nil {
			all = append(all, report.ByPackage)
		}
	}
	return slices.DeleteFunc(all, func(d report.Dimension) bool {
		return slices.ContainsFunc(st.filters, func(f report.Filter) bool { return f.Dimension == d && !f.Exclude && len(f.Values) == 1 })
	})
}

func (s *handler) summary(ctx context.Context, st state) *summary {
	p := &summary{frame: frame{ID: "summary", URL: st.at("/panel/summary")}}
	if st.than() == "" {
		return p
	}
	var t totals
	dimensions := st.explaining()
	changes := make([]report.Changes, len(dimensions))
	questions := []func(context.Context) error{into(&t, s.totals, st)}
	if st.measure.Key != report.UniqueSources {
		for i, key := range dimensions {
			questions = append(questions, into(&changes[i], s.lister(key, listLength(key)), st))
		}
	}
	gone, err := expired(parallel(ctx, questions...))
	s.settle(ctx, &p.frame, err)
	total, earlier := figure(t.now, st.measure.Key), figure(t.before, st.measure.Key)
	if err != nil || gone || t.lost || t.began || total < 0 || earlier < 0 || total+earlier == 0 {
		return p
	}
	p.Text = changeText(st.measure.Label, total, earlier, st.than())
	names := s.namer(st)
	compared := false
	for i, key := range dimensions {
		if changes[i].Compared {
			compared = true
			p.Values = append(p.Values, explain(st, names, key, changes[i].Moved, total, earlier)...)
		}
	}
	slices.SortStableFunc(p.Values, func(a, b moved) int { return cmp.Compare(b.weight, a.weight) })
	p.Values = p.Values[:min(len(p.Values), maxMentioned)]
	switch same := isSteady(total, earlier); {
	case len(p.Values) > 0 && same:
		p.Lead = "Changed most:"
	case len(p.Values) > 0:
		p.Lead = "Most of it:"
	case compared && !same && total > 0 && earlier > 0:
		p.Lead = "No single version, country or client stands out."
	}
	return p
}

func isSteady(now, before int64) bool {
	return before > 0 && math.Abs(float64(now-before)) < steady*float64(before)
}

// changeText returns the change of a measure as a sentence.
func changeText(measure string, now, before int64, than string) string {
	previous := "the " + than
	switch {
	case before == 0:
		return display.Number(now) + " " + strings.ToLower(measure) + ", after none in " + previous + "."
	case now == 0:
		return "No " + strings.ToLower(measure) + ", after " + display.Number(before) + " in " + previous + "."
	case isSteady(now, before):
		return measure + " stayed about the same as in " + previous + "."
	case now >= 10*before:
		return measure + " rose to " + display.Compact(now/before) + " times as many as in " + previous + "."
	}
	verb := "rose"
	if now < before {
		verb = "fell"
	}
	percent := strconv.FormatFloat(math.Abs(float64(now-before))/float64(before)*100, 'f', 0, 64)
	return measure + " " + verb + " by " + percent + "% compared with " + previous + "."
}

// explain returns the values of a dimension that explain the change of the total. A value that only
// changed in proportion to the total explains nothing.
func explain(st state, names namer, by report.Dimension, changes []report.Change, now, before int64) []moved {
	total, ratio := float64(now-before), float64(now)/float64(max(before, 1))
	least := mentioned * math.Abs(total)
	if isSteady(now, before) {
		total, ratio, least = 0, 1, notable*float64(now)
	}
	var values []moved
	for _, c := range changes {
		if c.Key == "" || c.Key == report.Others {
			continue
		}
		difference, beyond := float64(c.Count-c.Before), float64(c.Count)-float64(c.Before)*ratio
		if difference*total < 0 || difference*beyond <= 0 || math.Abs(difference) < least || math.Abs(beyond) < least {
			continue
		}
		b := newBar(st, names, by, c.Row, 1)
		v := moved{Name: b.Label, Href: b.Href, weight: math.Abs(beyond)}
		if by == report.ByVersion || by == report.ByClient {
			v.Name = string(by) + " " + v.Name
		}
		if v.Change = display.Number(c.Count - c.Before); difference > 0 {
			v.Change = "+" + v.Change
		}
		if c.Before == 0 {
			v.Change += ", new"
		} else if c.Count == 0 {
			v.Change += ", gone"
		}
		values = append(values, v)
	}
	slices.SortStableFunc(values, func(a, b moved) int { return cmp.Compare(b.weight, a.weight) })
	return values[:min(len(values), maxOfOne)]
}
