package report

import (
	"context"
	"database/sql"
	"maps"
	"slices"
)

// Versions returns the versions that were ever recorded for the query's owner or package, including by requests that don't count.
// It combines the 10,000 most frequent versions of all requests with the top 10,000 of each measure. It also includes the
// resolved versions if the query filters by them.
func (c *Client) Versions(ctx context.Context, q Query) ([]string, error) {
	return c.run(ctx, VersionsKind, q, NoArgs{})
}

// VersionsKind declares [Client.Versions].
var VersionsKind = define("versions", (*reader).versions)

func (r *reader) versions(ctx context.Context, q Query, _ NoArgs) ([]string, error) {
	resolves := q.FiltersBy(ByResolvedVersion)
	q = q.OfSubject()
	found := map[string]bool{}

	addTop := func(by Dimension) error {
		rows, err := r.top(ctx, q, ListArgs{By: by, Limit: maxRows})
		for _, row := range rows {
			found[row.Key] = true
		}
		return err
	}

	if resolves {
		if err := addTop(ByResolvedVersion); err != nil {
			return nil, err
		}
	}

	// Expired days have only totals.
	for _, q.Measure = range []Measure{Downloads, Views, Events} {
		if err := addTop(ByVersion); err != nil {
			return nil, err
		}
	}

	q.Bots, q.WithExcluded = true, true
	err := r.planned(ctx, q, singleEvents, func(p *plan) error {
		var s Statement
		s.Add("SELECT version")
		s.from(p, q)
		s.Add(" AND version IS NOT NULL GROUP BY version ORDER BY count(*) DESC LIMIT ?", maxRows)

		return p.each(ctx, &s, func(rows *sql.Rows) error {
			var version string
			err := rows.Scan(&version)
			found[version] = true
			return err
		})
	})

	delete(found, "")
	return slices.Sorted(maps.Keys(found)), err
}
