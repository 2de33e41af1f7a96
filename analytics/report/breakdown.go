package report

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/analytics/report/company"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// Part is one value of a dimension with all its counts in the period.
type Part struct {
	Key    string `json:"key"`
	Label  string `json:"label"`
	Domain string `json:"domain,omitempty"` // of a company
	Owner  string `json:"owner,omitempty" doc:"The owner of a package, in a list that covers several owners"`

	Downloads int64 `json:"downloads"`
	Views     int64 `json:"views"`
	Events    int64 `json:"events"`   // collected events
	Unique    int64 `json:"unique"`   // unique sources; -1: not counted, since the period is too long or has no start
	Packages  int64 `json:"packages"` // different packages

	// First and Last are the days (UTC) of the first and last counted event.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}

// Breakdown returns at most limit values of a dimension with the highest counts of the query's measure, highest first, each with
// all counts. It returns ErrQuery if the measure counts sources.
func (c *Client) Breakdown(ctx context.Context, q Query, by Dimension, limit int) ([]Part, error) {
	return c.run(ctx, BreakdownKind, q, ListArgs{By: by, Limit: limit})
}

// BreakdownKind declares [Client.Breakdown].
var BreakdownKind = define("breakdown", (*reader).breakdown)

func (r *reader) breakdown(ctx context.Context, q Query, args ListArgs) ([]Part, error) {
	measure, err := q.additive(args.By)
	if err != nil {
		return nil, err
	}

	list := []Part{}
	err = r.planned(ctx, q, q.rolledBy(args.By), func(p *plan) error {
		var s Statement
		s.Add("SELECT coalesce(key, '') AS k, coalesce(arg_max(label, labelled), ''), coalesce(sum(downloads), 0)::BIGINT AS downloads, coalesce(sum(views), 0)::BIGINT AS views, " +
			"coalesce(sum(events), 0)::BIGINT AS events, count(DISTINCT package_id), min(first), max(last) FROM (")
		p.parts(&s,
			func() {
				s.Add("SELECT key, label, labelled, package_id, downloads, views, events, day AS first, day AS last")
				p.rolledRows(&s, q.rollupOfPackages(args.By)) // rollup_owners can't be used: it has no package IDs
			},
			func(q Query) {
				s.Add("SELECT ")
				s.listed(q, args.By)
				s.Add(" AS key, " + label(args.By) + ", package_id, " + rollupFigures + ", min(time)::DATE AS first, max(time)::DATE AS last")
				s.fromListed(p, q, args.By)
				s.Add(" AND counted GROUP BY key, package_id")
			})
		s.Add(") GROUP BY k ORDER BY "+measure.column+" DESC, k LIMIT ?", rowLimit(args.Limit))

		var counted int64
		err := p.each(ctx, &s, func(rows *sql.Rows) error {
			part := Part{Unique: Unknown}
			err := rows.Scan(&part.Key, &part.Label, &part.Downloads, &part.Views, &part.Events, &part.Packages, &part.First, &part.Last)
			counted += part.Downloads + part.Views + part.Events
			list = append(list, part.named(args.By, q.names))
			return err
		})
		if err != nil {
			return err
		}
		if q.From.IsZero() {
			return nil // a query without a start is used to find the first and last days, so skip the sources
		}

		uniques := make(map[string]*int64, len(list))
		for i := range list {
			uniques[list[i].Key] = &list[i].Unique
		}
		return p.countUniques(ctx, map[Dimension]map[string]*int64{args.By: uniques}, counted, "counted")
	})
	return list, err
}

// named returns the part with the label that reports show. A company's recorded label is its domain, so that label moves to the
// Domain field.
func (part Part) named(by Dimension, names *Names) Part {
	switch by {
	case ByCompany:
		part.Domain = cmp.Or(company.Domain(part.Key), part.Label)
		part.Label = ""
	case ByPackage:
		part.Label = names.Package(part.Key, part.Label)
	}

	part.Label = cmp.Or(part.Label, part.Key)
	return part
}

// Coverage splits the total of the query's measure into the requests that are attributed to a company and those that aren't. The
// latter are divided further by the reason why no company is known.
type Coverage struct {
	Company int64 `json:"company"` // from a known business, school or authority
	Hosting int64 `json:"hosting"` // from clouds and data centres
	ISP     int64 `json:"isp"`     // from access providers: households, phones, offices
	Unknown int64 `json:"unknown"` // from unknown networks, and from networks of the type "other"
}

// Coverage returns the counts with and without a company. It returns ErrQuery if the measure counts sources.
func (c *Client) Coverage(ctx context.Context, q Query) (Coverage, error) {
	return c.run(ctx, CoverageKind, q, NoArgs{})
}

// CoverageKind declares [Client.Coverage].
var CoverageKind = define("coverage", (*reader).coverage)

func (r *reader) coverage(ctx context.Context, q Query, _ NoArgs) (c Coverage, err error) {
	if _, err := q.additive(); err != nil {
		return c, err
	}

	kind := min(q.rolledBy(ByNetworkType), q.rolledBy(ByCompany))
	err = r.planned(ctx, q, kind, func(p *plan) error {
		var s Statement
		addSum := func(condition string, args ...any) {
			s.Add("coalesce(sum(n) FILTER ("+condition+"), 0)::BIGINT", args...)
		}

		s.Add("SELECT ")
		addSum("dimension = 'company' AND key <> ''")
		for _, t := range []catalog.NetworkType{catalog.Hosting, catalog.ISP} { // neither has a company
			s.Add(", ")
			addSum("dimension = 'network_type' AND key = ?", string(t))
		}
		s.Add(", ")
		addSum("dimension = 'company'")
		s.Add(" FROM (")
		p.lists(&s, []Dimension{ByNetworkType, ByCompany}, false)
		s.Add(")")

		return p.each(ctx, &s, func(rows *sql.Rows) error {
			var total int64
			err := rows.Scan(&c.Company, &c.Hosting, &c.ISP, &total)
			c.Unknown = total - c.Company - c.Hosting - c.ISP
			return err
		})
	})
	return c, err
}

// ValueSeries is one value of a dimension over time.
type ValueSeries struct {
	Key    string  `json:"key"`
	Counts []int64 `json:"counts"` // one count per bucket, oldest first
}

// Stack divides a series by a dimension. It returns at most limit values with the highest counts in the whole period, highest
// first, each with a count for every bucket of [Client.Series]. It returns ErrQuery if the measure counts sources, or if the
// period lacks a start or an end.
func (c *Client) Stack(ctx context.Context, q Query, step Bucket, by Dimension, limit int) ([]ValueSeries, error) {
	return c.run(ctx, StackKind, q, StackArgs{Step: step, By: by, Limit: limit})
}

// StackKind declares [Client.Stack].
var StackKind = define("stack", (*reader).stack)

// StackArgs are the arguments of [Client.Stack].
type StackArgs struct {
	Step  Bucket    `json:"step"`
	By    Dimension `json:"by"`
	Limit int       `json:"limit"`
}

func (r *reader) stack(ctx context.Context, q Query, args StackArgs) ([]ValueSeries, error) {
	measure, err := q.additive(args.By)
	if err != nil {
		return nil, err
	}
	if q.From.IsZero() || q.To.IsZero() {
		return nil, fmt.Errorf("%w: a period without an end", ErrQuery)
	}

	b, err := newBuckets(q, args.Step)
	if err != nil {
		return nil, err
	}
	indexes := indexesByTime(b.fill(nil))

	kind := q.rolledBy(args.By)
	if !b.areUTCDays() {
		kind = noSummaries
	}

	list := []ValueSeries{}
	err = r.planned(ctx, q, kind, func(p *plan) error {
		var s Statement
		s.Add("WITH cells AS (SELECT coalesce(key, '') AS k, bucket, sum(n) AS n FROM (")
		p.parts(&s,
			func() {
				s.Add("SELECT key, ")
				b.expression(&s, "day::TIMESTAMP")
				s.Add(" AS bucket, " + measure.column + " AS n")
				p.rolledRows(&s, q.rollup(args.By))
				s.Add(" AND " + measure.column + " > 0")
			},
			func(q Query) {
				s.Add("SELECT ")
				s.listed(q, args.By)
				s.Add(" AS key, ")
				b.expression(&s, "time")
				s.Add(" AS bucket, " + measure.aggregate + " AS n")
				s.fromListed(p, q, args.By)
				s.Add(" AND " + measure.condition + " GROUP BY key, bucket")
			})
		s.Add(") GROUP BY k, bucket), most AS (SELECT k, sum(n) AS total FROM cells GROUP BY k ORDER BY total DESC, k LIMIT ?)"+
			" SELECT k, bucket, n::BIGINT FROM cells JOIN most USING (k) ORDER BY total DESC, k", rowLimit(args.Limit))

		return p.each(ctx, &s, func(rows *sql.Rows) error {
			var key string
			var bucket, n int64
			if err := rows.Scan(&key, &bucket, &n); err != nil {
				return err
			}

			isNextValue := len(list) == 0 || list[len(list)-1].Key != key
			if isNextValue {
				list = append(list, ValueSeries{Key: key, Counts: make([]int64, len(indexes))})
			}
			if i, ok := indexes[b.start(bucket).UTC()]; ok {
				list[len(list)-1].Counts[i] += n
			}
			return nil
		})
	})
	return list, err
}
