package filecheck

import (
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table/template"
)

// downloadsWithQueries returns the recent downloads of the routes that select a file by the query. Events have no queries, so each
// is rebuilt from the values of the route's variables.
func (t *Tester) downloadsWithQueries(ctx context.Context, p *catalog.Package, q report.Query) (downloads []report.Redirect, _ error) {
	var queries []string
	for _, route := range p.Routes {
		_, query, hasQuery := strings.Cut(route.IncomingPath, "?")
		if hasQuery && route.Kind != catalog.RegexpRoute && route.OutgoingURL != nil {
			queries = append(queries, "/?"+query)
		}
	}
	slices.Sort(queries)
	queries = slices.Compact(queries)
	if len(queries) == 0 {
		return nil, nil
	}

	q.WithValuesOf = template.Variables(strings.Join(queries, ""))
	found, err := t.opts.Reports.Redirects(ctx, q, maxFiles)

	for _, r := range found {
		values := map[string]string{}
		for i, value := range r.Values {
			values[q.WithValuesOf[i]] = value
		}

		path := r.Path
		for _, query := range queries {
			lacksValue := slices.ContainsFunc(template.Variables(query), func(name string) bool { return values[name] == "" })
			if expanded, err := template.Expand(query, values); err == nil && !lacksValue {
				r.Path = path + strings.TrimPrefix(expanded, "/")
				downloads = append(downloads, r)
			}
		}
	}
	return downloads, err
}
