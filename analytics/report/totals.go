package report

import (
	"cmp"
	"context"
	"database/sql"

	"github.com/google/uuid"
)

// Totals returns the counts of a query.
func (r *Reader) Totals(ctx context.Context, q Query) (Totals, error) {
	q.names = r.names(ctx)
	var t Totals
	by, _ := q.filteredBy()
	err := r.planned(ctx, q, q.summed(), func(p *plan) error {
		if !p.rolled() {
			return p.exactTotals(ctx, &t)
		}
		if q.storedUniques() && len(p.hours) == 0 {
			return p.mergedTotals(ctx, &t)
		}
		table := q.rollup(cmp.Or(by, ByType)) // of all types, the smallest table
		if len(p.hours) > 0 {
			table = q.hours()
		}
		var s Statement
		s.Add("SELECT coalesce(sum(downloads), 0)::BIGINT, coalesce(sum(views), 0)::BIGINT, coalesce(sum(events), 0)::BIGINT FROM (")
		p.figures(&s, table, "downloads, views, events")
		s.Add(")")
		err := p.each(ctx, &s, func(rows *sql.Rows) error { return rows.Scan(&t.Downloads, &t.Views, &t.Events) })
		if err != nil {
			return err
		}
		// Rollups don't contain companies by hour or by another dimension.
		if t.Companies = Unknown; len(p.hours) == 0 && (!p.expired || by == "" || by == ByCompany) {
			if t.Companies, err = p.companies(ctx); err != nil {
				return err
			}
		}
		if p.expired {
			t.UniqueSources, t.UniqueEndpoints = Unknown, Unknown
			return nil
		}
		return p.exactUniques(ctx, &t)
	})
	return t, err
}

// exactTotals reads everything from the rows.
func (p *plan) exactTotals(ctx context.Context, t *Totals) error {
	var s Statement
	s.Add("SELECT count(*) FILTER (" + isDownload + "), count(*) FILTER (" + isView + "), count(*) FILTER (" + isCollected + "), " +
		uniqueSources + ", " + uniqueEndpoints + ", count(DISTINCT " + CompanyName("company") + ")")
	s.from(p, p.filter)
	s.Add(" AND counted")
	return p.each(ctx, &s, func(rows *sql.Rows) error {
		return rows.Scan(&t.Downloads, &t.Views, &t.Events, &t.UniqueSources, &t.UniqueEndpoints, &t.Companies)
	})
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

// companies returns the number of different companies.
func (p *plan) companies(ctx context.Context) (n int64, err error) {
	if by, _ := p.filter.filteredBy(); by != "" && by != ByCompany {
		// A rollup has either the companies or the filter's dimension.
		p = &plan{db: p.db, filter: p.filter, rest: []span{p.filter.span()}, inFiles: p.inFiles}
	}
	var s Statement
	s.Add("SELECT count(DISTINCT key) FROM (")
	p.parts(&s,
		func() {
			s.Add("SELECT key")
			p.rolledRows(&s, p.filter.rollup(ByCompany))
		},
		func(q Query) {
			s.Add("SELECT " + CompanyName("company") + " AS key")
			s.from(p, q)
			s.Add(" AND counted")
		})
	s.Add(")")
	err = p.each(ctx, &s, func(rows *sql.Rows) error { return rows.Scan(&n) })
	return n, err
}

// mergedTotals adds up rollups and rows. Unique sources and endpoints are exact up to
// [exactUniques]; above it, they are estimated from the sketches of the days that have them.
func (p *plan) mergedTotals(ctx context.Context, t *Totals) error {
	var s Statement
	s.Add("SELECT coalesce(sum(downloads), 0)::BIGINT, coalesce(sum(views), 0)::BIGINT, coalesce(sum(events), 0)::BIGINT, count(DISTINCT key) FROM (")
	p.parts(&s,
		func() {
			s.Add("SELECT key, downloads, views, events")
			p.rolledRows(&s, p.filter.rollup(ByCompany))
		},
		func(q Query) {
			s.Add("SELECT * REPLACE (" + CompanyName("key") + " AS key) FROM (SELECT company AS key, " + rollupFigures)
			s.from(p, q)
			s.Add(" AND counted GROUP BY company)")
		})
	s.Add(")")
	if err := p.each(ctx, &s, func(rows *sql.Rows) error { return rows.Scan(&t.Downloads, &t.Views, &t.Events, &t.Companies) }); err != nil {
		return err
	}

	sources, endpoints := NewMerged(), NewMerged()
	s = Statement{}
	p.stored(&s, func(string) { s.Add("SELECT origin_ids, endpoint_ids") })
	err := p.each(ctx, &s, func(rows *sql.Rows) error {
		var o, e []byte
		if err := rows.Scan(&o, &e); err != nil {
			return err
		}
		if err := sources.Merge(o); err != nil {
			return err
		}
		return endpoints.Merge(e)
	})
	if err != nil {
		return err
	}
	for _, sp := range p.rest {
		if err := p.collect(ctx, sp, sources, endpoints); err != nil {
			return err
		}
	}

	var sharp, sharpToo bool
	t.UniqueSources, sharp = sources.Count()
	t.UniqueEndpoints, sharpToo = endpoints.Count()
	if !p.expired && (!sharp && t.UniqueSources < maxUncertain || !sharpToo && t.UniqueEndpoints < maxUncertain) {
		return p.exactUniques(ctx, t)
	}
	t.Approximate = !sharp || !sharpToo
	return nil
}

// collect adds the ids of rows. It reads them as text, many at once, which takes half the time of
// a row for each.
func (p *plan) collect(ctx context.Context, sp span, sources, endpoints *Uniques) error {
	const length = 36 // of an id as text
	var s Statement
	s.Add("SELECT string_agg(concat(coalesce(o, uuid '" + uuid.Nil.String() + "'), coalesce(e, uuid '" + uuid.Nil.String() + "')), '') FROM (SELECT DISTINCT origin_id AS o, endpoint_id AS e")
	s.from(p, p.spanQuery(sp))
	s.Add(" AND counted) GROUP BY hash(o) % 100")
	return p.each(ctx, &s, func(rows *sql.Rows) error {
		var ids sql.RawBytes
		if err := rows.Scan(&ids); err != nil {
			return err
		}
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
