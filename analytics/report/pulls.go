package report

import (
	"context"
	"database/sql"
	"errors"
	"slices"

	"github.com/tallygate/tallygate/routing/event"
)

// Pulled is a tag of an image that clients asked for, or a digest whose tag is unknown.
type Pulled struct {
	Reference string `json:"reference"`
	Pulls     int64  `json:"pulls"`  // zero if clients only checked that they have the newest image
	Failed    int64  `json:"failed"` // requests that failed because of the registry
}

// Pulled returns the tags and digests that clients requested from the query's images, by package ID. Each image gets at most
// limit references, most pulls first. Tags whose events have all expired are taken from the daily totals.
func (c *Client) Pulled(ctx context.Context, q Query, limit int) (map[string][]Pulled, error) {
	return c.run(ctx, PulledKind, q, LimitArgs{Limit: limit})
}

// PulledKind declares [Client.Pulled].
var PulledKind = define("pulled", (*reader).pulled)

func (r *reader) pulled(ctx context.Context, q Query, args LimitArgs) (map[string][]Pulled, error) {
	limit := rowLimit(args.Limit)

	out := map[string][]Pulled{}
	err := r.planned(ctx, q, singleEvents, func(p *plan) error {
		const failed = "uncounted = '" + event.Failed + "'"

		var s Statement
		s.Add("SELECT package_id, coalesce(nullif(version, ''), reference, '') AS asked, count(*) FILTER (" + isDownload + ") AS pulls, count(*) FILTER (" + failed + ")")
		s.from(p, q)
		// Requests by digest that don't count are later steps of a pull.
		s.Add(" AND package_id IS NOT NULL AND (" + isDownload + " OR type = '" + event.ManifestFetch + "' AND (" + failed + " OR NOT contains(reference, ':')))")
		s.Add(" GROUP BY package_id, asked QUALIFY row_number() OVER (PARTITION BY package_id ORDER BY pulls DESC, asked) <= ? ORDER BY pulls DESC, asked", limit)

		return p.each(ctx, &s, func(rows *sql.Rows) error {
			var id string
			var row Pulled
			err := rows.Scan(&id, &row.Reference, &row.Pulls, &row.Failed)
			out[id] = append(out[id], row)
			return err
		})
	})
	if err != nil {
		return out, err
	}

	err = r.noneExpired(ctx, q)
	if errors.Is(err, ErrExpired) {
		err = r.addExpiredTags(ctx, q, limit, out)
	}
	return out, err
}

// addExpiredTags adds to the map any further versions that the daily totals contain, until a package has limit entries.
func (r *reader) addExpiredTags(ctx context.Context, q Query, limit int, out map[string][]Pulled) error {
	packages, err := r.top(ctx, q, ListArgs{By: ByPackage, Limit: maxRows})
	if err != nil {
		return err
	}

	// Daily totals can list the versions for one PackageID, but not for a filter on packages. So drop that filter, and query each
	// package separately.
	q.Filters = slices.DeleteFunc(slices.Clone(q.Filters), func(f Filter) bool { return f.Dimension == ByPackage })
	for _, p := range packages {
		q.PackageID = p.Key
		versions, err := r.top(ctx, q, ListArgs{By: ByVersion, Limit: limit})
		if err != nil {
			return err
		}

		listed := map[string]bool{}
		for _, row := range out[p.Key] {
			listed[row.Reference] = true
		}

		for _, v := range versions {
			isMissing := v.Key != "" && !listed[v.Key]
			if isMissing && len(out[p.Key]) < limit {
				out[p.Key] = append(out[p.Key], Pulled{Reference: v.Key, Pulls: v.Count})
			}
		}
	}
	return nil
}
