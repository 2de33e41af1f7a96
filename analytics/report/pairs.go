package report

import (
	"context"
	"database/sql"
	"time"
)

// Pair is a combination of the values of two dimensions.
type Pair struct {
	Keys  [2]string `json:"keys"`
	Count int64     `json:"count"`

	// First and Last are the days (UTC) of the first and last counted event.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}

// Pairs returns at most limit combinations of the values of two dimensions, the highest count of the query's measure first. It
// leaves out unknown values. Only pairs that begin with [ByPackage] have daily totals; others need the events. It returns
// ErrQuery if the measure counts sources.
func (c *Client) Pairs(ctx context.Context, q Query, by [2]Dimension, limit int) ([]Pair, error) {
	return c.run(ctx, PairsKind, q, PairsArgs{By: by, Limit: limit})
}

// PairsKind declares [Client.Pairs].
var PairsKind = define("pairs", (*reader).pairs)

// PairsArgs are the arguments of [Client.Pairs].
type PairsArgs struct {
	By    [2]Dimension `json:"pair"`
	Limit int          `json:"limit"`
}

func (r *reader) pairs(ctx context.Context, q Query, args PairsArgs) (list []Pair, err error) {
	measure, err := q.additive(args.By[:]...)
	if err != nil {
		return nil, err
	}

	// Every rollup has a package_id column, so package filters don't affect which rollup can be used. Set them aside, and apply
	// them at the end.
	var packages []Filter
	others := q
	others.Filters = nil
	for _, f := range q.Filters {
		if f.Dimension == ByPackage && args.By[0] == ByPackage {
			packages = append(packages, f)
		} else {
			others.Filters = append(others.Filters, f)
		}
	}

	kind := noSummaries
	if args.By[0] == ByPackage {
		kind = others.rolledBy(args.By[1])
	}

	err = r.planned(ctx, others, kind, func(p *plan) error {
		var s Statement
		s.Add("SELECT a, b, sum(n)::BIGINT AS n, min(day), max(day) FROM (")
		p.parts(&s,
			func() {
				s.Add("SELECT package_id AS a, key AS b, day, " + measure.column + " AS n")
				p.rolledRows(&s, q.rollupOfPackages(args.By[1]))
				s.Add(" AND " + measure.column + " > 0")
			},
			func(q Query) {
				s.Add("SELECT ")
				s.ofRow(q, args.By[0])
				s.Add(" AS a, ")
				s.ofRow(q, args.By[1])
				s.Add(" AS b, time::DATE AS day, " + measure.aggregate + " AS n")
				s.from(p, q)
				s.Add(" AND " + measure.condition + " GROUP BY ALL")
			})
		s.Add(") WHERE a <> '' AND b <> ''")
		for _, f := range packages {
			s.filterOn(f, p.spellings, func() { s.Add("a") })
		}
		s.Add(" GROUP BY a, b ORDER BY n DESC, a, b LIMIT ?", rowLimit(args.Limit))

		return p.each(ctx, &s, func(rows *sql.Rows) error {
			var pair Pair
			err := rows.Scan(&pair.Keys[0], &pair.Keys[1], &pair.Count, &pair.First, &pair.Last)
			list = append(list, pair)
			return err
		})
	})
	return list, err
}
