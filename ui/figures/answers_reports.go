package figures

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// pageReports queries the same report only once for all panels of a page. Each caller gets its own copy of a slice.
// The latest events aren't shared, because the live list continues from the time of its panel's request.
type pageReports struct{ Reports }

// listsKey is the context key for the dimensions whose lists on the page use the same filters, and can therefore be read together.
type listsKey struct{}

// reportKey identifies a report. It quotes the filters, whose values may contain spaces. It also sorts them,
// because a page and the URL of its panel may order them differently.
func reportKey(name string, q report.Query, arguments ...any) string {
	var filters []string
	for _, f := range q.Filters {
		filters = append(filters, fmt.Sprintf("%#v", f))
	}
	slices.Sort(filters)

	q.Filters = nil
	return fmt.Sprintf("%s %v %v %v", name, filters, q, arguments)
}

func (r pageReports) Totals(ctx context.Context, q report.Query) (report.Totals, error) {
	return once(ctx, reportKey("totals", q), func(ctx context.Context) (report.Totals, error) {
		return r.Reports.Totals(ctx, q)
	})
}

func (r pageReports) Coverage(ctx context.Context, q report.Query) (report.Coverage, error) {
	return once(ctx, reportKey("coverage", q), func(ctx context.Context) (report.Coverage, error) {
		return r.Reports.Coverage(ctx, q)
	})
}

func (r pageReports) Series(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
	found, err := once(ctx, reportKey("series", q, step), func(ctx context.Context) ([]report.Point, error) {
		return r.Reports.Series(ctx, q, step)
	})
	return slices.Clone(found), err
}

func (r pageReports) Top(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
	found, err := once(ctx, reportKey("top", q, by, limit), func(ctx context.Context) ([]report.Row, error) {
		return r.Reports.Top(ctx, q, by, limit)
	})
	return slices.Clone(found), err
}

func (r pageReports) Networks(ctx context.Context, q report.Query, limit int) ([]report.Network, error) {
	found, err := once(ctx, reportKey("networks", q, limit), func(ctx context.Context) ([]report.Network, error) {
		return r.Reports.Networks(ctx, q, limit)
	})
	return slices.Clone(found), err
}

func (r pageReports) Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error) {
	found, err := once(ctx, reportKey("stack", q, step, by, limit), func(ctx context.Context) ([]report.ValueSeries, error) {
		return r.Reports.Stack(ctx, q, step, by, limit)
	})

	found = slices.Clone(found)
	for i := range found {
		found[i].Counts = slices.Clone(found[i].Counts)
	}
	return found, err
}

// Changes reads all of the page's lists together when the first panel asks for one, so a list may have more rows than limit. If
// the combined query fails, Changes reads only the requested list, which may need less memory or may not depend on expired events.
func (r pageReports) Changes(ctx context.Context, q report.Query, from, to time.Time, by []report.Dimension, limit int) (map[report.Dimension]report.Changes, error) {
	type changes = map[report.Dimension]report.Changes

	lists, _ := ctx.Value(listsKey{}).([]report.Dimension)
	if len(by) == 1 && slices.Contains(lists, by[0]) {
		longest := max(limit, len(catalog.CountryNames()))
		all, err := once(ctx, reportKey("lists", q, from, to, lists, longest), func(ctx context.Context) (changes, error) {
			all, err := r.Reports.Changes(ctx, q, from, to, lists, longest)
			if err != nil {
				all = nil // cache the failure as an empty result, so that late panels don't repeat the query
			}
			return all, nil
		})
		if all != nil || err != nil {
			return all, err
		}
	}

	return once(ctx, reportKey("changes", q, from, to, by, limit), func(ctx context.Context) (changes, error) {
		return r.Reports.Changes(ctx, q, from, to, by, limit)
	})
}
