package report

import (
	"cmp"
	"context"
	"database/sql"

	"github.com/google/uuid"
)

// Totals returns the counts of a query.
func (c *Client) Totals(ctx context.Context, q Query) (Totals, error) {
	return c.run(ctx, TotalsKind, q, NoArgs{})
}

// TotalsKind declares [Client.Totals].
var TotalsKind = define("totals", (*reader).totals)

func (r *reader) totals(ctx context.Context, q Query, _ NoArgs) (Totals, error) {
	var t Totals
	err := r.planned(ctx, q, q.summed(), func(p *plan) error {
		switch {
		case !p.rolled():
			return p.exactTotals(ctx, &t)
		case q.hasStoredUniques() && len(p.hours) == 0:
			return p.mergedTotals(ctx, &t)
		default:
			return p.summedTotals(ctx, &t)
		}
	})
	return t, err
}

// summedTotals adds up rollups and rows for a query that stored uniques can't answer. It counts unique sources and endpoints from
// rows. A figure that would need expired rows is set to [Unknown].
func (p *plan) summedTotals(ctx context.Context, t *Totals) (err error) {
	by, _ := p.query.filteredBy()
	table := p.query.rollup(cmp.Or(by, ByType)) // without a filter any table will do, and the table by type is the smallest
	if len(p.hours) > 0 {
		table = p.query.hourRollup()
	}

	var s Statement
	s.Add("SELECT coalesce(sum(downloads), 0)::BIGINT, coalesce(sum(views), 0)::BIGINT, coalesce(sum(events), 0)::BIGINT FROM (")
	p.figures(&s, table, "downloads, views, events")
	s.Add(")")
	if err := p.scanRow(ctx, &s, &t.Downloads, &t.Views, &t.Events); err != nil {
		return err
	}

	// Rollups don't contain companies by hour or by another dimension.
	byOther := by != "" && by != ByCompany
	if byOther && !p.expired && len(p.hours) == 0 {
		var ofRows Totals
		err := p.exactTotals(ctx, &ofRows)
		t.Companies, t.UniqueSources, t.UniqueEndpoints = ofRows.Companies, ofRows.UniqueSources, ofRows.UniqueEndpoints
		return err
	}

	if byOther || len(p.hours) > 0 {
		t.Companies = Unknown
	} else {
		t.Companies, err = p.companies(ctx)
		if err != nil {
			return err
		}
	}

	if p.expired {
		t.UniqueSources, t.UniqueEndpoints = Unknown, Unknown
		return nil
	}
	return p.uniquesByRows(ctx, t)
}

// exactTotals reads everything from the rows.
func (p *plan) exactTotals(ctx context.Context, t *Totals) error {
	var s Statement
	s.Add("SELECT count(*) FILTER (" + isDownload + "), count(*) FILTER (" + isView + "), count(*) FILTER (" + isCollected + "), " +
		uniqueSources + ", " + uniqueEndpoints + ", count(DISTINCT " + CompanyName("company") + ")")
	s.from(p, p.query)
	s.Add(" AND counted")

	return p.scanRow(ctx, &s, &t.Downloads, &t.Views, &t.Events, &t.UniqueSources, &t.UniqueEndpoints, &t.Companies)
}

// figures adds a table of counts from rollups and rows. Its columns are some of downloads, views
// and events.
func (p *plan) figures(s *Statement, table, columns string) {
	p.parts(s,
		func() {
			s.Add("SELECT " + columns)
			p.rolledRows(s, table)
		},
		func(q Query) {
			s.Add("SELECT " + columns + " FROM (SELECT " + rollupFigures)
			s.from(p, q)
			s.Add(" AND counted)")
		})
}

// companies returns the number of different companies. The query must filter by no other dimension.
func (p *plan) companies(ctx context.Context) (n int64, err error) {
	var s Statement
	s.Add("SELECT count(DISTINCT key) FROM (")
	p.parts(&s,
		func() {
			s.Add("SELECT key")
			p.rolledRows(&s, p.query.rollup(ByCompany))
		},
		func(q Query) {
			s.Add("SELECT " + CompanyName("company") + " AS key")
			s.from(p, q)
			s.Add(" AND counted")
		})
	s.Add(")")

	err = p.scanRow(ctx, &s, &n)
	return n, err
}

// mergedTotals adds up rollups and rows. Unique sources and endpoints are exact up to [exactUniques]; larger numbers are
// estimated with HyperLogLog sketches.
func (p *plan) mergedTotals(ctx context.Context, t *Totals) error {
	var s Statement
	s.Add("SELECT coalesce(sum(downloads), 0)::BIGINT, coalesce(sum(views), 0)::BIGINT, coalesce(sum(events), 0)::BIGINT, count(DISTINCT key) FROM (")
	p.parts(&s,
		func() {
			s.Add("SELECT key, downloads, views, events")
			p.rolledRows(&s, p.query.rollup(ByCompany))
		},
		func(q Query) {
			s.Add("SELECT * REPLACE (" + CompanyName("key") + " AS key) FROM (SELECT company AS key, " + rollupFigures)
			s.from(p, q)
			s.Add(" AND counted GROUP BY company)")
		})
	s.Add(")")
	if err := p.scanRow(ctx, &s, &t.Downloads, &t.Views, &t.Events, &t.Companies); err != nil {
		return err
	}

	sources, endpoints := NewMerged(), NewMerged()
	if err := p.addStoredIDs(ctx, sources, endpoints); err != nil {
		return err
	}
	for _, sp := range p.rest {
		if err := p.addIDsOfRows(ctx, sp, sources, endpoints); err != nil {
			return err
		}
	}

	var sourcesExact, endpointsExact bool
	t.UniqueSources, sourcesExact = sources.Count()
	t.UniqueEndpoints, endpointsExact = endpoints.Count()

	needsRecount := isNearExactLimit(t.UniqueSources, sourcesExact) || isNearExactLimit(t.UniqueEndpoints, endpointsExact)
	if needsRecount && !p.expired {
		return p.uniquesByRows(ctx, t)
	}

	t.Approximate = !sourcesExact || !endpointsExact
	return nil
}

// addStoredIDs adds the IDs of the days that have rollups.
func (p *plan) addStoredIDs(ctx context.Context, sources, endpoints *Uniques) error {
	var s Statement
	p.storedUniques(&s, func(string) { s.Add("SELECT origin_ids, endpoint_ids") })

	return p.each(ctx, &s, func(rows *sql.Rows) error {
		var sourceIDs, endpointIDs []byte
		if err := rows.Scan(&sourceIDs, &endpointIDs); err != nil {
			return err
		}

		if err := sources.Merge(sourceIDs); err != nil {
			return err
		}
		return endpoints.Merge(endpointIDs)
	})
}

// addIDsOfRows adds the source and endpoint IDs of the events in a span. It fetches many IDs at once, concatenated as text, which
// takes half as long as fetching a result row for each pair.
func (p *plan) addIDsOfRows(ctx context.Context, sp span, sources, endpoints *Uniques) error {
	const length = 36 // of an ID as text

	var s Statement
	s.Add("SELECT string_agg(concat(coalesce(o, uuid '" + uuid.Nil.String() + "'), coalesce(e, uuid '" + uuid.Nil.String() + "')), '') FROM (SELECT DISTINCT origin_id AS o, endpoint_id AS e")
	s.from(p, p.spanQuery(sp))
	s.Add(" AND counted) GROUP BY hash(o) % 100")

	return p.each(ctx, &s, func(rows *sql.Rows) error {
		var ids sql.RawBytes
		if err := rows.Scan(&ids); err != nil {
			return err
		}

		// The text alternates between a source ID and an endpoint ID.
		for ; len(ids) > 0; ids = ids[2*length:] {
			for i, uniques := range []*Uniques{sources, endpoints} {
				id, err := uuid.ParseBytes(ids[i*length : (i+1)*length])
				if err != nil {
					return err
				}
				if id != uuid.Nil {
					uniques.Add(id)
				}
			}
		}
		return nil
	})
}
