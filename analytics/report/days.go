package report

import (
	"context"
	"database/sql"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Daily holds the daily counts for one value of a dimension and one sender (people or automation).
type Daily struct {
	Dimension Dimension `json:"dimension"`
	Key       string    `json:"key"`
	Sender    string    `json:"sender"`
	Counts    []int64   `json:"counts"` // for each day of the query, oldest first
}

// maxDaily limits the result of [Client.Days]. For each dimension and sender, it selects this many of the largest values, and
// this many of the values that changed most.
const maxDaily = 5

// Days returns daily counts by several dimensions in one pass. It selects the largest values, and the values that changed most
// between the two given spans, which are whole days within the query's period. It returns nothing if daily totals can't answer
// the query and there are too many events to read, and ErrQuery as [Client.Stack] does.
func (c *Client) Days(ctx context.Context, q Query, before, period Span, by []Dimension) ([]Daily, error) {
	return c.run(ctx, DaysKind, q, DaysArgs{From: before.From, To: before.To, Period: period, By: by})
}

// DaysKind declares [Client.Days].
var DaysKind = define("days", (*reader).days)

// DaysArgs are the arguments of [Client.Days].
type DaysArgs struct {
	From   time.Time   `json:"from"` // From and To are the earlier span
	To     time.Time   `json:"to"`
	Period Span        `json:"period"`
	By     []Dimension `json:"lists"`
}

func (r *reader) days(ctx context.Context, q Query, args DaysArgs) (list []Daily, err error) {
	measure, err := q.additive(args.By...)
	if err != nil {
		return nil, err
	}
	if q.From.IsZero() || q.To.IsZero() || len(args.By) == 0 {
		return nil, fmt.Errorf("%w: a period without an end, or no dimension", ErrQuery)
	}

	b, err := newBuckets(q, Day)
	if err != nil {
		return nil, err
	}
	firstDay := b.dayNumber(q.From)
	length := len(b.fill(nil))

	kind := daySummaries
	for _, d := range args.By {
		kind = min(kind, q.rolledBy(d))
	}
	if !b.areUTCDays() {
		kind = noSummaries
	}

	err = r.planned(ctx, q, kind, func(p *plan) error {
		tooMany, err := p.tooManyRows(ctx, q.From, q.To, kind)
		if err != nil || tooMany {
			return err
		}

		var s Statement
		s.Add("WITH cells AS NOT MATERIALIZED (")
		p.dailyCells(&s, b, args.By, measure)

		s.Add("), sums AS (SELECT dimension, key, sender")
		for _, sp := range []Span{{From: args.From, To: args.To}, args.Period} {
			s.Add(", sum(if(bucket >= ?::BIGINT AND bucket < ?::BIGINT, n, 0))", b.dayNumber(sp.From), b.dayNumber(sp.To))
		}
		s.Add(" FROM cells WHERE bucket >= ?::BIGINT", b.dayNumber(args.From))
		s.Add(" GROUP BY dimension, key, sender), chosen AS (SELECT dimension AS d, key AS k FROM sums AS _(dimension, key, sender, was, n)"+
			" QUALIFY row_number() OVER (PARTITION BY dimension, sender ORDER BY abs(n - was) DESC, key) <= ?"+
			" OR row_number() OVER (PARTITION BY dimension, sender ORDER BY was DESC, key) <= ?)", maxDaily, maxDaily)

		// The days are joined into one string, because reading one row per day would take longer than the query.
		s.Add(" SELECT dimension, coalesce(key, ''), coalesce(sender, ''), string_agg(bucket || ':' || n, ' ') FROM (SELECT dimension, key, sender, bucket, sum(n) AS n" +
			" FROM cells SEMI JOIN chosen ON dimension = d AND key IS NOT DISTINCT FROM k GROUP BY ALL) GROUP BY ALL ORDER BY 1, 2, 3")

		return p.each(ctx, &s, func(rows *sql.Rows) error {
			var d Daily
			var cells string
			if err := rows.Scan(&d.Dimension, &d.Key, &d.Sender, &cells); err != nil {
				return err
			}

			d.Counts = parseDailyCounts(cells, firstDay, length)
			list = append(list, d)
			return nil
		})
	})
	return list, err
}

// dayNumber returns the number of the daily bucket that contains t.
func (b *buckets) dayNumber(t time.Time) int64 {
	y, m, d := t.In(b.zone).Date()
	return time.Date(y, m, d, 0, 0, 0, 0, time.UTC).UnixMicro() / microDay
}

// parseDailyCounts parses a string of the form "DAY:COUNT DAY:COUNT …" into a slice of the given length, which begins at firstDay.
func parseDailyCounts(cells string, firstDay int64, length int) []int64 {
	counts := make([]int64, length)
	for cell := range strings.FieldsSeq(cells) {
		bucket, count, _ := strings.Cut(cell, ":")
		day, _ := strconv.ParseInt(bucket, 10, 64) // the statement formats both from integers

		i := int(day - firstDay)
		if i >= 0 && i < length {
			counts[i], _ = strconv.ParseInt(count, 10, 64)
		}
	}
	return counts
}

// dailyCells adds a table with the columns dimension, key, sender, bucket and n.
func (p *plan) dailyCells(s *Statement, b *buckets, by []Dimension, m measure) {
	p.parts(s,
		func() { p.rolledLists(s, by, "sender, (day - DATE '1970-01-01')::BIGINT AS bucket, "+m.column+" AS n") },
		func(q Query) {
			names, keys, sets := groupings(by)
			s.Add("SELECT " + names + " AS dimension, coalesce(" + strings.Join(keys, ", ") + ") AS key, sender, bucket, " + m.aggregate + " AS n FROM (SELECT ")
			for i, d := range by {
				s.dimension(d)
				s.Add(" AS " + keys[i] + ", ")
			}
			b.expression(s, "time")
			s.Add(" AS bucket, sender")
			s.from(p, q)
			s.Add(" AND " + m.condition + ") GROUP BY sender, bucket, " + sets)
		})
}
