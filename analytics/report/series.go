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
// zero. Without From, it begins with the oldest event. Without To, it ends now. It returns [ErrQuery] for [SourceDays].
func (c *Client) Series(ctx context.Context, q Query, step Bucket) ([]Point, error) {
	return c.run(ctx, SeriesKind, q, StepArgs{Step: step})
}

// SeriesKind declares [Client.Series].
var SeriesKind = define("series", (*reader).series).withPoints(func(points []Point) []Point { return points })

func (r *reader) series(ctx context.Context, q Query, args StepArgs) ([]Point, error) {
	measure, ok := measures[q.Measure]
	if !ok {
		return nil, fmt.Errorf("%w: measure %q", ErrQuery, q.Measure)
	}
	if q.Measure == SourceDays || q.Measure == DownloadSourceDays {
		return nil, fmt.Errorf("%w: measure %q is only for lists; use a daily series of %q", ErrQuery, q.Measure, UniqueSources)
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

	b, err := newBuckets(q, args.Step)
	if err != nil {
		return nil, err
	}
	if !measure.addsUp() {
		return r.uniqueSeries(ctx, q, b)
	}

	// A rollup is of no use if its day or hour lies in two buckets.
	kind := q.summed()
	splitsDays := kind == daySummaries && !b.areUTCDays()
	if splitsDays || !b.areUTCHours() {
		kind = noSummaries
	}

	by, _ := q.filteredBy()
	counts := map[time.Time]int64{}
	err = r.planned(ctx, q, kind, func(p *plan) error {
		var s Statement
		s.Add("SELECT bucket, sum(n)::BIGINT FROM (")
		p.parts(&s,
			func() {
				table, column := p.query.hourRollup(), "hour"
				if b.areUTCDays() && len(p.hours) == 0 {
					table, column = p.query.rollup(cmp.Or(by, ByType)), "day::TIMESTAMP"
				}

				s.Add("SELECT ")
				b.expression(&s, column)
				s.Add(" AS bucket, sum(" + measure.column + ") AS n")
				p.rolledRows(&s, table)
				s.Add(" AND " + measure.column + " > 0 GROUP BY bucket")
			},
			func(q Query) {
				s.Add("SELECT ")
				b.expression(&s, "time")
				s.Add(" AS bucket, " + measure.aggregate + " AS n")
				s.from(p, q)
				s.Add(" AND " + measure.condition + " GROUP BY bucket")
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

// oldest returns the time of the first row of the query that counts, or zero if there is none.
func (r *reader) oldest(ctx context.Context, q Query) (oldest time.Time, err error) {
	measure := measures[q.Measure]

	table, column, precision := q.hourRollup(), "hour", time.Hour
	by, _ := q.filteredBy()
	if by != "" {
		table, column, precision = q.rollup(by), "day::TIMESTAMP", 24*time.Hour
	}

	scanOldest := func(rows *sql.Rows) error {
		var us *int64
		if err := rows.Scan(&us); err != nil {
			return err
		}
		if us != nil {
			oldest = time.UnixMicro(*us)
		}
		return nil
	}

	err = r.planned(ctx, q, q.summed(), func(p *plan) error {
		var s Statement
		s.Add("SELECT epoch_us(min(t)) FROM (")
		p.parts(&s,
			func() {
				s.Add("SELECT min(" + column + ") AS t")
				p.rolledRows(&s, table)
				s.Add(" AND " + cmp.Or(measure.column, "downloads + views + events") + " > 0")
			},
			func(q Query) {
				s.Add("SELECT min(time) AS t")
				s.from(p, q)
				s.Add(" AND " + measure.condition)
			})
		s.Add(")")

		if err := p.each(ctx, &s, scanOldest); err != nil {
			return err
		}
		if !p.rolled() || oldest.IsZero() {
			return nil
		}

		// A rollup only has the hour or day. The first row has the exact time, if it hasn't
		// expired.
		var exact Statement
		exact.Add("SELECT epoch_us(min(time))")
		exact.from(p, q.During(Span{From: oldest, To: oldest.Add(precision)}))
		exact.Add(" AND " + measure.condition)
		return p.each(ctx, &exact, scanOldest)
	})
	return oldest, err
}

// uniqueSeries counts unique sources per bucket: from stored uniques if the buckets consist of
// days of UTC, and otherwise from rows.
func (r *reader) uniqueSeries(ctx context.Context, q Query, b *buckets) (points []Point, err error) {
	kind := noSummaries
	if q.hasStoredUniques() && b.areUTCDays() {
		kind = daySummaries
	}

	err = r.planned(ctx, q, kind, func(p *plan) error {
		p, err := p.withKnownSources(ctx)
		if err != nil {
			return err
		}

		// The stored counts of unique sources can't be added up. So if a bucket covers several days or owners, merge the stored
		// source IDs instead.
		severalPerBucket := b.step != Day || q.names.hasSeveralOwners(&q)
		if len(p.days) > 0 && severalPerBucket {
			points, err = p.mergedSeries(ctx, b)
			return err
		}

		counts := map[time.Time]int64{}
		scan := b.scanInto(counts)
		if len(p.days) > 0 {
			var s Statement
			s.Add("SELECT (day - DATE '1970-01-01')::BIGINT, " + storedSources[q.Measure].count + " FROM rollup_uniques WHERE ")
			s.within("day", p.days)
			p.uniquesScope(&s)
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

// sourcesByRows counts unique sources from the events in a span. It calls scan once for each bucket with events; the columns are
// the bucket's number and the count.
func (p *plan) sourcesByRows(ctx context.Context, b *buckets, sp span, scan func(*sql.Rows) error) error {
	var s Statement
	s.Add("SELECT ")
	b.expression(&s, "time")
	s.Add(" AS bucket, " + uniqueSources)
	s.from(p, p.spanQuery(sp))
	s.Add(" AND " + measures[p.query.Measure].condition + " GROUP BY bucket")
	return p.each(ctx, &s, scan)
}

// mergedSeries counts unique sources in buckets of several days. It merges the IDs stored for rolled-up days with the IDs in the
// remaining rows. Small numbers are exact, large ones are estimates.
func (p *plan) mergedSeries(ctx context.Context, b *buckets) ([]Point, error) {
	if b.step != Month {
		p.months = nil // the uniques of a month can't be divided into weeks or days
	}

	uniques, err := p.sourcesByBucket(ctx, b)
	if err != nil {
		return nil, err
	}

	points := b.fill(nil)
	for i := range points {
		u := uniques[points[i].Time.UTC()]
		if u == nil {
			continue
		}

		count, exact := u.Count()
		if isNearExactLimit(count, exact) && !p.expired {
			sp := b.span(points[i].Time, p.query)
			err := p.sourcesByRows(ctx, b, sp, func(rows *sql.Rows) error {
				var bucket int64
				return rows.Scan(&bucket, &count)
			})
			if err != nil {
				return nil, err
			}
			exact = true
		}

		points[i].Count = count
		points[i].Approximate = !exact
	}
	return points, nil
}

// sourcesByBucket returns the source IDs of each bucket, keyed by the bucket's start in UTC. It combines stored IDs and IDs from rows.
func (p *plan) sourcesByBucket(ctx context.Context, b *buckets) (map[time.Time]*Uniques, error) {
	uniques := map[time.Time]*Uniques{}
	ofBucket := func(bucket int64) *Uniques {
		start := b.start(bucket).UTC()
		if uniques[start] == nil {
			uniques[start] = NewMerged()
		}
		return uniques[start]
	}

	var s Statement
	p.storedUniques(&s, func(date string) {
		s.Add("SELECT ")
		b.expression(&s, date+"::TIMESTAMP")
		s.Add(", " + storedSources[p.query.Measure].ids)
	})

	err := p.each(ctx, &s, func(rows *sql.Rows) error {
		var bucket int64
		var ids []byte
		if err := rows.Scan(&bucket, &ids); err != nil {
			return err
		}
		return ofBucket(bucket).Merge(ids)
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
		s.Add(" AND " + measures[p.query.Measure].condition + " AND origin_id IS NOT NULL")

		err := p.each(ctx, &s, func(rows *sql.Rows) error {
			var bucket int64
			var source uuid.UUID
			if err := rows.Scan(&bucket, &source); err != nil {
				return err
			}
			ofBucket(bucket).Add(source)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return uniques, nil
}
