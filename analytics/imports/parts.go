package imports

import (
	"maps"
	"slices"
	"strings"
)

// Part holds an import's counts for one package or pixel. Like a [Summary], it covers only the last attempt.
type Part struct {
	Events    int64  `json:"events,omitempty"`
	Downloads int64  `json:"downloads,omitempty"`
	Others    int64  `json:"others,omitempty"`
	Package   string `json:"package,omitempty"` // the package's name at the time of the import
}

// Subjects returns the IDs of the packages and pixels that an import is for, sorted.
func (i *Import) Subjects() []string {
	_, id, hasTarget := strings.Cut(i.Target, " ")
	if hasTarget && len(i.Parts) == 0 {
		return []string{id}
	}
	return slices.Sorted(maps.Keys(i.Parts))
}

// PartFor returns a reduced view of an import, for people who didn't make the import or own only some of its packages and
// pixels. The view counts only the given subjects, and omits errors, warnings and paths.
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

// inherit copies from i, an import that the run continues, the packages, pixels and other series under which its lines are stored.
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
