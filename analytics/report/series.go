package report

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/google/uuid"
)

// Series returns the count of each bucket in the query's zone, oldest first, including those with
// zero. Without From, it begins with the oldest event. Without To, it ends now.
func (r *Reader) Series(ctx context.Context, q Query, step Bucket) ([]Point, error) {
	q.names = r.names(ctx)
	measure, ok := measures[q.Measure]
	if !ok {
		return nil, fmt.Errorf("%w: measure %q", ErrQuery, q.Measure)
	}
	if q.To.IsZero() {
		q.To = time.Now()
	}
	if q.From.IsZero() {
		oldest, err := r.oldest(ctx, q)
		if err != nil || oldest.IsZero() {
			return nil, err
		}
		q.From = oldest
	}
	b, err := newBuckets(q, step)
	if err != nil {
		return nil, err
	}
	if measure.rolled == "" {
		return r.uniqueSeries(ctx, q, b)
	}
	counts := map[time.Time]int64{}
	by, _ := q.filteredBy()
	summed := q.summed()
	if days := step != Hour && b.utc(); summed == daySummaries && !days || !b.wholeHours() {
		summed = noSummaries
	}
	err = r.planned(ctx, q, summed, func(p *plan) error {
		var s Statement
		s.Add("SELECT bucket, sum(n)::BIGINT FROM (")
		p.parts(&s,
			func() {
				s.Add("SELECT ")
				// Days of UTC need no hours.
				table, column := p.filter.hours(), "hour"
				if step != Hour && b.utc() && len(p.hours) == 0 {
					table, column = p.filter.rollup(cmp.Or(by, ByType)), "day::TIMESTAMP"
				}
				b.expression(&s, column)
				s.Add(" AS bucket, sum(" + measure.rolled + ") AS n")
				p.rolledRows(&s, table)
				s.Add(" AND " + measure.rolled + " > 0 GROUP BY bucket")
			},
			func(q Query) {
				s.Add("SELECT ")
				b.expression(&s, "time")
				s.Add(" AS bucket, " + measure.figure + " AS n")
				s.from(p, q)
				s.Add(" AND " + measure.rows + " GROUP BY bucket")
			})
		s.Add(") GROUP BY bucket")
		return p.each(ctx, &s, b.scanInto(counts))
	})
	if err != nil {
		return nil, err
	}
	return b.fill(counts), nil
}

// scanInto returns a function that reads the number of a bucket and its count from a row.
func (b *buckets) scanInto(counts map[time.Time]int64) func(*sql.Rows) error {
	return func(rows *sql.Rows) error {
		var bucket, count int64
		err := rows.Scan(&bucket, &count)
		counts[b.start(bucket).UTC()] = count
		return err
	}
}

// utc reports whether the zone has the same time as UTC in all buckets.
func (b *buckets) utc() bool {
	return len(b.changes) == 1 && b.changes[0].offset == 0
}

// oldest returns the time of the first row of the query that counts.
func (r *Reader) oldest(ctx context.Context, q Query) (oldest time.Time, err error) {
	measure := measures[q.Measure]
	err = r.planned(ctx, q, q.summed(), func(p *plan) error {
		table, column, length := q.hours(), "hour", time.Hour
		if by, _ := q.filteredBy(); by != "" {
			table, column, length = q.rollup(by), "day::TIMESTAMP", 24*time.Hour
		}
		var s Statement
		s.Add("SELECT epoch_us(min(t)) FROM (")
		p.parts(&s,
			func() {
				s.Add("SELECT min(" + column + ") AS t")
				p.rolledRows(&s, table)
				s.Add(" AND " + cmp.Or(measure.rolled, "downloads + views + events") + " > 0")
			},
			func(q Query) {
				s.Add("SELECT min(time) AS t")
				s.from(p, q)
				s.Add(" AND " + measure.rows)
			})
		s.Add(")")
		scan := func(rows *sql.Rows) error {
			var us *int64
			if err := rows.Scan(&us); err != nil {
				return err
			}
			if us != nil {
				oldest = time.UnixMicro(*us)
			}
			return nil
		}
		if err := p.each(ctx, &s, scan); err != nil || !p.rolled() || oldest.IsZero() {
			return err
		}
		// A rollup only has the hour or day. The first row has the exact time, if it hasn't
		// expired.
		s = Statement{}
		s.Add("SELECT epoch_us(min(time))")
		q.From, q.To = oldest, oldest.Add(length)
		s.from(p, q)
		s.Add(" AND " + measure.rows)
		return p.each(ctx, &s, scan)
	})
	return oldest, err
}

// uniqueSeries counts unique sources per bucket: by what is rolled up of days of UTC,
// where buckets consist of them, and otherwise by rows.
func (r *Reader) uniqueSeries(ctx context.Context, q Query, b *buckets) (points []Point, err error) {
	by := noSummaries
	if q.storedUniques() && b.step != Hour && b.utc() {
		by = daySummaries
	}
	err = r.planned(ctx, q, by, func(p *plan) error {
		if len(p.days) > 0 && (b.step != Day || q.names.hasSeveralOwners(&q)) {
			points, err = p.mergedSeries(ctx, b)
			return err
		}
		counts := map[time.Time]int64{}
		scan := b.scanInto(counts)
		if len(p.days) > 0 {
			var s Statement
			s.Add("SELECT (day - DATE '1970-01-01')::BIGINT, origins FROM rollup_uniques WHERE ")
			s.within("day", p.days)
			p.scope(&s)
			if err := p.each(ctx, &s, scan); err != nil {
				return err
			}
		}
		for _, sp := range p.rest {
			if err := p.sourcesByRows(ctx, b, sp, scan); err != nil {
				return err
			}
		}
		points = b.fill(counts)
		return nil
	})
	return points, err
}

func (p *plan) sourcesByRows(ctx context.Context, b *buckets, sp span, scan func(*sql.Rows) error) error {
	var s Statement
	s.Add("SELECT ")
	b.expression(&s, "time")
	s.Add(" AS bucket, " + uniqueSources)
	s.from(p, p.spanQuery(sp))
	s.Add(" AND counted GROUP BY bucket")
	return p.each(ctx, &s, scan)
}

// mergedSeries counts unique sources in buckets of several days. It merges the stored IDs of days
// with those of other rows. Small numbers are exact, large ones are estimates.
func (p *plan) mergedSeries(ctx context.Context, b *buckets) ([]Point, error) {
	if b.step != Month {
		p.months = nil
	}
	uniques := map[time.Time]*Uniques{}
	in := func(bucket int64) *Uniques {
		start := b.start(bucket).UTC()
		if uniques[start] == nil {
			uniques[start] = NewMerged()
		}
		return uniques[start]
	}
	var s Statement
	p.stored(&s, func(date string) {
		s.Add("SELECT ")
		b.expression(&s, date+"::TIMESTAMP")
		s.Add(", origin_ids")
	})
	err := p.each(ctx, &s, func(rows *sql.Rows) error {
		var bucket int64
		var ids []byte
		if err := rows.Scan(&bucket, &ids); err != nil {
			return err
		}
		return in(bucket).Merge(ids)
	})
	if err != nil {
		return nil, err
	}
	for _, sp := range p.rest {
		var s Statement
		s.Add("SELECT DISTINCT ")
		b.expression(&s, "time")
		s.Add(", origin_id")
		s.from(p, p.spanQuery(sp))
		s.Add(" AND counted AND origin_id IS NOT NULL")
		err := p.each(ctx, &s, func(rows *sql.Rows) error {
			var bucket int64
			var source uuid.UUID
			if err := rows.Scan(&bucket, &source); err != nil {
				return err
			}
			in(bucket).Add(source)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	points := b.fill(nil)
	for i := range points {
		u := uniques[points[i].Time.UTC()]
		if u == nil {
			continue
		}
		count, exact := u.Count()
		if !exact && !p.expired && count < maxUncertain {
			sp := b.span(points[i].Time, p.filter)
			err := p.sourcesByRows(ctx, b, sp, func(rows *sql.Rows) error {
				var bucket int64
				return rows.Scan(&bucket, &count)
			})
			if err != nil {
				return nil, err
			}
			exact = true
		}
		points[i].Count, points[i].Approximate = count, !exact
	}
	return points, nil
}
