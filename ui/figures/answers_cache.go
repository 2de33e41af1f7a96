package figures

import (
	"context"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// sharedReports are the reports that several panels of a page may ask for. The latest events aren't among them, because the live
// list continues from the time of its panel's request.
var sharedReports = []string{
	report.TotalsKind.Name, report.CoverageKind.Name, report.SeriesKind.Name, report.TopKind.Name, report.NetworksKind.Name, report.StackKind.Name,
}

// pageReports returns reports that run each of [sharedReports] only once for all panels of a page. Each panel gets its own copy.
func pageReports(reports *report.Client) *report.Client {
	shared := report.NewClient(func(ctx context.Context, req report.Request) (any, error) {
		if !slices.Contains(sharedReports, req.Name) {
			return reports.Do(ctx, req)
		}

		result, err := once(ctx, reportKey(req.Name, req.Query, req.Args), func(ctx context.Context) (any, error) { return reports.Do(ctx, req) })
		return report.Clone(result), err
	})
	return shared.Override(report.ChangesKind, pageLists{reports}.changes)
}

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

// listsKey is the context key for the dimensions whose lists on the page use the same filters, and can therefore be read together.
type listsKey struct{}

// pageLists reads the lists of a page together.
type pageLists struct{ reports *report.Client }

// changes reads all of the page's lists when the first panel asks for one, so a list may have more rows than the limit. If the
// combined query fails, changes reads only the requested list, which may need less memory or may not depend on expired events.
func (l pageLists) changes(ctx context.Context, q report.Query, args report.ChangesArgs) (map[report.Dimension]report.Changes, error) {
	type changes = map[report.Dimension]report.Changes

	lists, _ := ctx.Value(listsKey{}).([]report.Dimension)
	if len(args.By) == 1 && slices.Contains(lists, args.By[0]) {
		longest := max(args.Limit, len(catalog.CountryNames()))
		all, err := once(ctx, reportKey("lists", q, args.From, args.To, lists, longest), func(ctx context.Context) (changes, error) {
			all, err := l.reports.Changes(ctx, q, args.From, args.To, lists, longest)
			if err != nil {
				all = nil // cache the failure as an empty result, so that late panels don't repeat the query
			}
			return all, nil
		})
		if all != nil || err != nil {
			return all, err
		}
	}

	return once(ctx, reportKey(report.ChangesKind.Name, q, args), func(ctx context.Context) (changes, error) {
		return l.reports.Changes(ctx, q, args.From, args.To, args.By, args.Limit)
	})
}
