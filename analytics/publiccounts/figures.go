package publiccounts

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// Counters returns the counters of a package, like [Reader.Of]. A nil Counters has none.
type Counters func(*catalog.Package) []Counter

// Shown returns a package's counters without the hidden ones.
func (of Counters) Shown(p *catalog.Package) []Counter {
	if of == nil {
		return nil
	}
	return slices.DeleteFunc(of(p), func(c Counter) bool { return c.Hidden })
}

// Figure is what one source has counted in a period. Figures of different sources are never added up.
type Figure struct {
	Counter
	Packages []*catalog.Package // that have this source

	Downloads int64 // of the known days
	KnownDays int
	Estimated bool // one of these days is an estimate

	// Compared has the days that are known in both periods, and Change compares them. Estimates are left out, because a count that
	// was spread evenly always looks steady. Both are zero if these days are fewer than half of the period.
	Compared Comparison
	Change   trend.Change
}

// Comparison has a source's downloads on the days that are known in two periods.
type Comparison struct {
	Days      int   `json:"days" doc:"Days that are known in both periods, and not estimated"`
	Downloads int64 `json:"downloads" doc:"Downloads on these days"`
	Previous  int64 `json:"previous" doc:"Downloads on the same days of the previous period"`
}

// IsKnown reports whether a day of the period has a count.
func (f Figure) IsKnown() bool { return f.KnownDays > 0 }

// HasTotal reports whether Total, the downloads of all time, is known.
func (f Figure) HasTotal() bool { return f.Totals && !f.Read.IsZero() }

// Follows reports whether public counts can answer a query. They know packages, but no other dimension.
func Follows(q report.Query) bool {
	return q.PixelID == "" && len(q.OfPackages().Filters) == len(q.Filters)
}

// Report returns a figure for each source of a query's packages, the highest first. It returns nothing unless [Follows] allows the
// query. earlier is the period to compare with, or zero. All entrances use this function, so they agree.
func (of Counters) Report(view *catalog.View, q report.Query, earlier report.Span) []Figure {
	if !Follows(q) {
		return nil
	}
	return of.ReportOn(selected(view, q), q.Period(), earlier)
}

// StartOfAllTime returns where [trend.AllTime] begins for a query: with the first month of which the gateway or a source knows
// downloads. That is never before the query's own start, which it also returns with an error.
func (of Counters) StartOfAllTime(ctx context.Context, reports *report.Client, view *catalog.View, q report.Query) (time.Time, error) {
	first, err := trend.FirstMonth(ctx, reports, q)
	if err != nil {
		return q.From, err
	}

	for p := range selected(view, q.OfPackages()) {
		for _, c := range of.Shown(p) {
			if len(c.Days) > 0 && (first.IsZero() || c.day(0).Noon().Before(first)) {
				first = c.day(0).Noon()
			}
		}
	}
	return timex.Latest(q.From, report.Month.Start(first.In(q.Period().From.Location()))), nil
}

// selected returns the packages that a query covers, and that pass its filters.
func selected(view *catalog.View, q report.Query) iter.Seq[*catalog.Package] {
	candidates := q.Packages(view)
	if q.PackageID != "" {
		candidates = slices.Values([]*catalog.Package{view.Package(q.PackageID)})
	}

	return func(yield func(*catalog.Package) bool) {
		for p := range candidates {
			if p == nil || !q.Covers(p.Owner, p.ID) {
				continue
			}
			isLeftOut := slices.ContainsFunc(q.Filters, func(f report.Filter) bool { return slices.Contains(f.Values, p.ID) == f.Exclude })
			if !isLeftOut && !yield(p) {
				return
			}
		}
	}
}

// ReportOn is [Counters.Report] for some packages.
func (of Counters) ReportOn(packages iter.Seq[*catalog.Package], period, earlier report.Span) (figures []Figure) {
	position := map[Source]int{}
	for p := range packages {
		for _, c := range of.Shown(p) {
			i, isListed := position[c.Source]
			if !isListed {
				i, position[c.Source] = len(figures), len(figures)
				figures = append(figures, c.figure(period, earlier))
			}
			figures[i].Packages = append(figures[i].Packages, p)
		}
	}

	slices.SortStableFunc(figures, func(a, b Figure) int {
		return cmp.Or(cmp.Compare(b.Downloads, a.Downloads), cmp.Compare(b.Total, a.Total))
	})
	return figures
}

func (c Counter) figure(period, earlier report.Span) Figure {
	f := Figure{Counter: c}
	shift := c.indexOf(period.From) - c.indexOf(earlier.From)
	var paired Comparison

	for d := range c.DaysIn(period) {
		f.Downloads += d.Downloads
		f.KnownDays++
		f.Estimated = f.Estimated || d.Estimated

		i := int(d.Date.Sub(c.First)/day) - shift
		if earlier.To.IsZero() || !c.isKnown(i) {
			continue
		}
		if other := c.day(i); !d.Estimated && !other.Estimated && other.Noon().Before(earlier.To) {
			paired.Days++
			paired.Downloads += d.Downloads
			paired.Previous += other.Downloads
		}
	}

	if paired.Days > 0 && 2*time.Duration(paired.Days)*day >= period.To.Sub(period.From) {
		f.Compared, f.Change = paired, trend.Between(float64(paired.Downloads), float64(paired.Previous))
	}
	return f
}
