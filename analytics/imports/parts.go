package imports

import (
	"maps"
	"slices"
	"strings"
)

// Part is what an import has for one package or pixel. Like a [Summary], it counts only the last attempt.
type Part struct {
	Events    int64  `json:"events,omitempty"`
	Downloads int64  `json:"downloads,omitempty"`
	Others    int64  `json:"others,omitempty"`
	Package   string `json:"package,omitempty"` // its name at that time
}

// Subjects returns the IDs of the packages and pixels that an import is for, sorted.
func (i *Import) Subjects() []string {
	_, id, hasTarget := strings.Cut(i.Target, " ")
	if hasTarget && len(i.Parts) == 0 {
		return []string{id}
	}
	return slices.Sorted(maps.Keys(i.Parts))
}

// PartFor returns what people may see of an import who have only some of its subjects, or who didn't make it.
func (i *Import) PartFor(subjects []string) Import {
	part := *i
	part.Errors, part.Warnings = nil, nil
	if i.Target != "" {
		part.Summary = i.Summary.withoutPaths()
		return part
	}

	sum := Summary{Packages: map[string]int64{}}
	part.Imported, part.Failed = 0, 0
	for _, id := range subjects {
		p := i.Parts[id]
		part.Imported += p.Events
		sum.Downloads += p.Downloads
		sum.Others += p.Others
		if p.Downloads > 0 {
			sum.Packages[p.Package] += p.Downloads
		}
	}

	part.Total = part.Imported
	if i.Summary != nil {
		sum.From, sum.To = i.Summary.From, i.Summary.To
		part.Summary = &sum
	}
	return part
}

// inherit keeps what an import that the run continues knows about where its lines are stored.
func (r *run) inherit(i *Import) {
	for id := range i.Parts {
		if _, known := r.tally.parts[id]; !known {
			r.tally.parts[id] = Part{}
		}
	}

	series := slices.Concat(r.state.OtherSeries, i.OtherSeries)
	slices.Sort(series)
	r.state.OtherSeries = slices.Compact(series)
	for _, series := range i.OtherSeries {
		r.related.series[series] = true
	}

	r.state.Reimported = r.state.Reimported || i.Reimported
}
