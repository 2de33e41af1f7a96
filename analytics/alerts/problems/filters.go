package problems

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// wrongFilter is an exclusion or a segment with values that can never match. New ones are refused, but 0.4.0
// and older stored them.
type wrongFilter struct {
	kind     catalog.Kind
	id       string
	owner    string
	name     string // a segment's name, or an exclusion's query
	mistakes []filter.Mistake
}

// maxMistakes is the number of wrong values that one problem names.
const maxMistakes = 3

func (f *Finder) readFilters(context.Context, []wrongFilter) (found []wrongFilter) {
	view := f.opts.View()
	for _, x := range view.ExclusionsInForce("") {
		if mistakes := filter.ExclusionMistakes(x.Query); len(mistakes) > 0 {
			found = append(found, wrongFilter{catalog.KindExclusion, x.ID, x.Owner, x.Query, mistakes})
		}
	}

	for s := range view.Segments() {
		if mistakes := filter.SegmentMistakes(s.Query); len(mistakes) > 0 {
			found = append(found, wrongFilter{catalog.KindSegment, s.ID, s.Owner, s.Name, mistakes})
		}
	}
	return found
}

func (v viewer) filterProblems(found []wrongFilter) (list List) {
	for _, w := range found {
		if v.seesOwner(w.owner) {
			list = append(list, v.filterProblem(w))
		}
	}
	return list
}

func (v viewer) filterProblem(w wrongFilter) Problem {
	var causes []string
	for _, m := range w.mistakes[:min(len(w.mistakes), maxMistakes)] {
		causes = append(causes, sentence(m.Err.Error()))
	}
	p := Problem{
		Check: Statistics, Severity: Warning, Cause: strings.Join(causes, " "),
		Title: fmt.Sprintf("The %s “%.80s” of %s has a value that never matches", w.kind, w.name, w.owner),
	}

	amount := "fewer"
	if slices.ContainsFunc(w.mistakes, func(m filter.Mistake) bool { return m.Negated }) {
		amount = "more"
	}

	owner := [][2]string{{"owner", w.owner}}
	if w.kind == catalog.KindExclusion {
		p.Kind, p.Effect = "exclusion-never-matches", "Downloads continue, but it may exclude "+amount+" of them than intended."
		p.Action = Action{
			Text:  "Create it with the right value, also in your catalog file, and run `tallygate delete exclusion " + w.owner + " " + w.id + "`.",
			Label: "Show exclusions", Path: display.URL("/exclusions", owner),
		}
	} else {
		p.Kind, p.Effect = "segment-never-matches", "Downloads continue, but its links and notifications may count "+amount+" of them than intended."
		p.Action = Action{
			Text:  "Save a segment with the right value, create its links and notifications, and delete this one.",
			Label: "Show segments", Path: display.URL("/segments", owner),
		}
	}

	isAdmin := v.mayAll() || v.view.Role(v.User.ID, w.owner).Includes(catalog.RoleAdmin)
	if !isAdmin {
		p.Action.Text = "Ask an admin of " + w.owner + " to replace it."
	}
	return p
}
