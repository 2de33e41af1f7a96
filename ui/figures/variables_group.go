package figures

import (
	"context"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/ui/page"
)

// variableGroup holds the panels of variables that are read together. If the group is late, the browser loads it when one of its
// panels scrolls into view.
type variableGroup struct {
	frame
	Panels []*variable
}

const (
	// withParameter adds further dimensions to the URL of a variable's panel, so that the URL requests a whole group.
	withParameter = "with"

	// The time and memory that a group needs grow with its number of panels, and with its number of values (panels times events).
	maxGroupPanels = 12
	maxGroupValues = 64_000_000
)

// groupVariables divides dimensions into groups that are read together. events is the number of events in the period.
func groupVariables(list []dimension, events int64) (groups [][]dimension) {
	size := int(min(max(maxGroupValues/max(events, 1), 1), maxGroupPanels))

	// A long page begins with small groups, so that its top doesn't wait for panels that are out of sight.
	isLong := len(list) > maxGroupPanels
	for n := 1; isLong && n < min(size, len(list)); n *= 2 {
		groups, list = append(groups, list[:n]), list[n:]
	}
	return slices.AppendSeq(groups, slices.Chunk(list, size))
}

// newVariableGroup returns the group without its figures.
func newVariableGroup(st state, list []dimension) *variableGroup {
	others := slicesx.Map(list[1:], func(d dimension) [2]string { return [2]string{withParameter, string(d.Key)} })
	return &variableGroup{
		URL:    st.at("/panel"+valuesPathOf(list[0]), others...),
		Panels: slicesx.Map(list, func(d dimension) *variable { return newVariable(st, d, shortList) }),
	}
}

// postpone leaves the group to the browser.
func (g *variableGroup) postpone() {
	g.Late = true
	for _, p := range g.Panels {
		p.Late, p.Grouped = true, true
	}
}

// loadTogether loads all of the group's panels with one report, and reports whether that succeeded. If not, the panels may still
// load one by one: a single panel needs less memory and time.
func (s *handler) loadTogether(ctx context.Context, st state, g *variableGroup) bool {
	var share report.Dimension
	if st.showsShares() {
		share = st.share
	}

	by := slicesx.Map(g.Panels, func(p *variable) report.Dimension { return p.Dimension.Key })
	found, err := report.ValuesOfEachWithShares(ctx, s.opts.Reports, st.query(), by, st.per, share, shortList)
	if err != nil {
		s.Logger.Debug("cannot read variables together", "err", err)
		return false
	}

	for _, p := range g.Panels {
		s.fillVariable(st, p, found[p.Dimension.Key])
	}
	return true
}

// loadGroup adds the figures to a group for which a page waits.
func (s *handler) loadGroup(ctx context.Context, st state, g *variableGroup) {
	loaded := s.loadTogether(ctx, st, g)
	if loaded {
		return
	}
	if ctx.Err() != nil {
		g.postpone()
		return
	}

	for _, p := range g.Panels {
		s.loadVariable(ctx, st, p)
	}
}

// serveGroup responds to the request for a group. If that fails, the browser requests each panel, with a time limit of its own.
func (s *handler) serveGroup(w http.ResponseWriter, r *http.Request, st state, first dimension) error {
	list := []dimension{first}
	for _, key := range r.URL.Query()[withParameter] {
		d := labeled(report.Dimension(key))
		if !d.Key.Known() || slices.Contains(list, d) || len(list) == maxGroupPanels {
			return page.ErrNotFound
		}
		list = append(list, d)
	}

	return s.servePanel(w, r, st.viewer(), "variable-group", func(ctx context.Context) panel {
		g := newVariableGroup(st, list)
		loaded := s.loadTogether(ctx, st, g)
		for _, p := range g.Panels {
			p.Late, p.Queued = !loaded, !loaded
		}
		return g
	})
}
