package figures

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// runtime is the interpreter that the packages of a type run on.
type runtime struct {
	name     string
	variable string         // name of the variable that holds the runtime's full version
	line     *regexp.Regexp // captures the part of a version that projects support or drop, such as 3.9
}

var runtimeOf = map[catalog.PackageType]*runtime{
	catalog.Python: {"Python", "python_version", regexp.MustCompile(`^([0-9]+\.[0-9]+)`)},
	catalog.NPM:    {"Node.js", "nodeVersion", regexp.MustCompile(`^v?([0-9]+)`)},
}

// runtimes is the panel that answers "Can I drop Python 3.9?".
type runtimes struct {
	frame
	Name           string // of the runtime
	Rows           []bar  // the newest version first
	Named, Unnamed int64  // downloads with and without a version of the runtime
	KeptFrom       string // the first day that the panel covers, if earlier ones have expired
}

// runtimes returns the panel of the page's package, or nil if its type has no runtime.
func (s *handler) runtimes(ctx context.Context, st state) *runtimes {
	if st.pkg == nil || runtimeOf[st.pkg.Type] == nil {
		return nil
	}
	r := runtimeOf[st.pkg.Type]
	p := &runtimes{Name: r.name, ID: "runtimes", URL: st.at("/panel/runtimes"), Refresh: st.period.current(st.now)}

	q := st.withMeasure(measures[0]).query()
	rows, keptFrom, err := report.TopWithinRetention(ctx, s.opts.Reports, q, report.OfVariable(r.variable), maxFileRows)
	s.settle(ctx, &p.frame, err)
	if !keptFrom.IsZero() {
		p.KeptFrom = display.Day(keptFrom, st.now)
	}

	byLine := map[string]int64{}
	for _, row := range rows {
		if m := r.line.FindStringSubmatch(row.Key); m != nil {
			byLine[m[1]] += row.Count
			p.Named += row.Count
		} else {
			p.Unnamed += row.Count
		}
	}
	p.Rows = runtimeBars(byLine)
	return p
}

// runtimeBars returns the rows of the panel. Clients can make versions up, so only the most frequent ones get a row.
func runtimeBars(byLine map[string]int64) (bars []bar) {
	lines := slices.SortedFunc(maps.Keys(byLine), func(a, b string) int { return cmp.Or(cmp.Compare(byLine[b], byLine[a]), cmp.Compare(a, b)) })
	for _, line := range lines[:min(len(lines), longList)] {
		longest := max(byLine[lines[0]], 1)
		bars = append(bars, bar{Label: line, Count: byLine[line], Width: barWidth(float64(byLine[line]) / float64(longest))})
	}

	slices.SortFunc(bars, func(a, b bar) int { return versioning.Compare(b.Label, a.Label) })
	return bars
}
