package report

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// plan divides the period of a query into days that have rollups and the rest. It
// holds within one read transaction.
type plan struct {
	db      Querier // the transaction, or the reader's db without rollups
	days    []dayRange
	months  []dayRange // the days that belong to whole months with merged uniques
	hours   []span     // whole hours in the period of partly included expired days
	expired bool       // some of the requested rows have expired
	rest    []span
	filter  Query // the query it is for

	inFiles span // of the oldest to the newest row in files
}

// dayRange is days since 1970, [first, end).
type dayRange struct{ first, end int64 }

// span is microseconds since 1970, [from, to).
type span struct{ from, to int64 }

const (
	beginning = math.MinInt64
	forever   = math.MaxInt64
)

// planned runs f with a plan for the query's period, in one read transaction. If the database
// has no transactions, or the query needs rows, the plan has no rollups.
func (r *Reader) planned(ctx context.Context, q Query, by summaries, f func(*plan) error) error {
	if r.db == nil {
		return ErrDisabled
	}
	if err := check(q.Filters); err != nil {
		return err
	}
	p := &plan{db: r.db, filter: q, rest: []span{q.span()}, inFiles: span{beginning, forever}}
	db, ok := r.db.(Connector)
	if !ok {
		return r.memoryError(f(p))
	}
	return r.memoryError(ReadOnly(ctx, db, func(conn *sql.Conn) error {
		p.db = conn
		if err := conn.QueryRowContext(ctx, "SELECT coalesce(epoch_us(min(oldest)), ?::BIGINT), coalesce(epoch_us(max(newest)), ?::BIGINT) FROM archive_files",
			int64(forever), int64(beginning)).Scan(&p.inFiles.from, &p.inFiles.to); err != nil {
			return fmt.Errorf("report: %w", err)
		}
		if by != singleEvents {
			if err := p.split(ctx, by); err != nil {
				return err
			}
		}
		return f(p)
	}))
}

// sibling returns the plan for another query in the same transaction.
func (p *plan) sibling(ctx context.Context, q Query, by summaries) (*plan, error) {
	other := &plan{db: p.db, filter: q, rest: []span{q.span()}, inFiles: p.inFiles}
	if _, ok := p.db.(*sql.Conn); !ok {
		return other, nil // no rollups
	}
	return other, other.split(ctx, by)
}

// from adds "FROM events_all WHERE …" with the query's conditions. For a period after all
// month files, it uses the view without files, because planning a statement over years of
// files takes longer than running it.
func (s *Statement) from(p *plan, q Query) {
	if !q.From.IsZero() && CeilMicro(q.From) > p.inFiles.to || !q.To.IsZero() && CeilMicro(q.To) <= p.inFiles.from {
		s.Add(" FROM events_recent")
	} else {
		s.Add(" FROM events_all")
	}
	s.where(q)
}

// span is the query's period; without an end on one side, all time on that side.
func (q Query) span() span {
	s := span{beginning, forever}
	if !q.From.IsZero() {
		s.from = CeilMicro(q.From)
	}
	if !q.To.IsZero() {
		s.to = CeilMicro(q.To)
	}
	return s
}

// split finds the whole days of the period that have rollups. Days without rows need none: each gap would
// add a part to the query.
func (p *plan) split(ctx context.Context, by summaries) error {
	whole := p.filter.span()
	var expired []int64
	follows := false // only days without rows are between this day and the last one in p.days
	needed := expiredError{}
	err := p.each(ctx, &Statement{Text: `SELECT (day - DATE '1970-01-01')::BIGINT AS n, expired, true FROM rolled_days
		UNION ALL SELECT (day - DATE '1970-01-01')::BIGINT, false, false FROM unrolled_days ORDER BY n`}, func(rows *sql.Rows) error {
		var day int64
		var gone, rolled bool
		if err := rows.Scan(&day, &gone, &rolled); err != nil {
			return err
		}
		if !rolled {
			follows = false
			return nil
		}
		if gone {
			needed.kept = day + 1
		}
		if gone && (day+1)*microDay > whole.from && day*microDay < whole.to {
			expired = append(expired, day)
		}
		if by != noSummaries && day*microDay >= whole.from && (day+1)*microDay <= whole.to {
			if !follows {
				p.days = append(p.days, dayRange{day, day})
			}
			p.days[len(p.days)-1].end = day + 1
			follows = true
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(expired) > 0 {
		if enough, err := p.coverExpired(ctx, expired, by); err != nil {
			return err
		} else if !enough {
			return needed
		}
	}
	if hidden, err := p.hidesValues(ctx); err != nil {
		return err
	} else if hidden && p.expired {
		return needed
	} else if hidden {
		p.days = nil
	}
	if err := p.wholeMonths(ctx, whole); err != nil {
		return err
	}
	p.rest = nil
	from := whole.from
	for _, d := range p.days {
		if from < d.first*microDay {
			p.rest = append(p.rest, span{from, d.first * microDay})
		}
		from = d.end * microDay
	}
	if from < whole.to {
		p.rest = append(p.rest, span{from, whole.to})
	}
	return nil
}

// wholeMonths finds the full months in the period whose uniques are merged.
func (p *plan) wholeMonths(ctx context.Context, whole span) error {
	s := Statement{Text: `SELECT (month - DATE '1970-01-01')::BIGINT AS n, ((month + INTERVAL 1 MONTH)::DATE - DATE '1970-01-01')::BIGINT
		FROM rolled_months ORDER BY n`}
	return p.each(ctx, &s, func(rows *sql.Rows) error {
		var m dayRange
		err := rows.Scan(&m.first, &m.end)
		if m.first*microDay >= whole.from && m.end*microDay <= whole.to {
			p.months = append(p.months, m)
		}
		return err
	})
}

// remainingDays returns the days outside of whole months.
func (p *plan) remainingDays() (list []dayRange) {
	for _, d := range p.days {
		for _, m := range p.months {
			if m.end <= d.first || m.first >= d.end {
				continue
			}
			if d.first < m.first {
				list = append(list, dayRange{d.first, m.first})
			}
			d.first = m.end
		}
		if d.first < d.end {
			list = append(list, d)
		}
	}
	return list
}

// within adds the condition that a date is in one of the ranges; of none, no date is. For
// "date IN (…)", DuckDB would read the other columns of all dates.
func (s *Statement) within(date string, days []dayRange) {
	s.Add("(false")
	for _, d := range days {
		s.Add(" OR "+date+" >= "+dayOf+" AND "+date+" < "+dayOf, d.first, d.end)
	}
	s.Add(")")
}

// rolledRows adds "FROM table WHERE …" for the days that have rollups, with the query's owner,
// package and filters. All filters must be on the rollup's dimension or on the sender. If the plan
// has hours, the table must have rollups by hour.
func (p *plan) rolledRows(s *Statement, table string) {
	s.Add(" FROM " + table + " WHERE (")
	s.within("day", p.days)
	for _, h := range p.hours {
		s.Add(" OR hour >= make_timestamp(?::BIGINT) AND hour < make_timestamp(?::BIGINT)", h.from, h.to)
	}
	s.Add(")")
	p.addFilters(s, "key")
}

// addFilters adds the conditions of the query for a rollup, except for the days. Filters apply to the
// column key, or are omitted if key is empty, and to the sender, which every rollup contains.
func (p *plan) addFilters(s *Statement, key string) {
	p.filter.owned(s, RowSubject)
	s.equal("package_id", p.filter.PackageID)
	s.equal("pixel_id", p.filter.PixelID)
	if !p.filter.Bots {
		s.Add(" AND NOT bot")
	}
	for _, f := range p.filter.Filters {
		column := key
		if f.Dimension == BySender {
			column = "sender"
		}
		if column == "" {
			continue
		}
		s.filterOn(f, func() { s.Add(column) })
	}
}

// spanQuery returns the query for one of the spans without rollups.
func (p *plan) spanQuery(sp span) Query {
	q := p.filter
	q.From, q.To = time.Time{}, time.Time{}
	if sp.from != beginning {
		q.From = time.UnixMicro(sp.from)
	}
	if sp.to != forever {
		q.To = time.UnixMicro(sp.to)
	}
	return q
}

// rolled reports whether a part of the query uses rollups.
func (p *plan) rolled() bool { return len(p.days)+len(p.hours) > 0 }

// parts adds the parts of a query, joined with UNION ALL: one for the rollup table, if any day has
// rollups, and one for the rows of each remaining span. Both functions add a complete SELECT.
func (p *plan) parts(s *Statement, rolled func(), rest func(Query)) {
	spans := p.rest
	if p.rolled() {
		rolled()
	} else if len(spans) == 0 {
		spans = []span{{0, 0}} // the period is empty and selects no rows
	}
	for i, sp := range spans {
		if i > 0 || p.rolled() {
			s.Add(" UNION ALL ")
		}
		rest(p.spanQuery(sp))
	}
}

// each runs a statement and calls f for each row.
func (p *plan) each(ctx context.Context, s *Statement, f func(*sql.Rows) error) error {
	rows, err := p.db.QueryContext(ctx, s.Text, s.Args...)
	if err == nil {
		err = Each(rows, f)
	}
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}
	return nil
}

// Each calls f for each of the rows until it fails, and closes them.
func Each(rows *sql.Rows, f func(*sql.Rows) error) error {
	defer rows.Close()
	for rows.Next() {
		if err := f(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}

// rolledBy returns the kind of rollups that can answer the query by a dimension. Each rollup has
// the values of one dimension.
func (q Query) rolledBy(d Dimension) summaries {
	filtered, single := q.filteredBy()
	if rollupTable(d) != "" && single && (filtered == "" || filtered == d) {
		return daySummaries
	}
	return noSummaries
}

// summed returns the kind of rollups that can answer the query as a single total.
func (q Query) summed() summaries {
	if by, single := q.filteredBy(); by != "" {
		return q.rolledBy(by)
	} else if !single {
		return noSummaries
	}
	return hourSummaries
}

// filteredBy returns the dimension of all filters, ignoring the sender. ok is false if there are
// several.
func (q Query) filteredBy() (d Dimension, ok bool) {
	for _, f := range q.Filters {
		if len(f.Values) == 0 || f.Dimension == BySender {
			continue
		}
		if d != "" && d != f.Dimension {
			return "", false
		}
		d = f.Dimension
	}
	return d, true
}

// wholeHours reports whether hours in the zone begin at the same time as in UTC, in all buckets.
func (b *buckets) wholeHours() bool {
	return !slices.ContainsFunc(b.changes, func(c change) bool { return c.offset%microHour != 0 })
}

// summaries are the kinds of rollups that can replace the expired rows of a query.
type summaries int

const (
	singleEvents  summaries = iota // not needed: the query lists events, and expired ones are left out
	noSummaries                    // only rows contain the answer
	daySummaries                   // figures of whole days (UTC) by one dimension
	hourSummaries                  // figures of whole hours, without a dimension
)

// ErrExpired is returned for a query that needs expired rows and can't be answered from daily
// totals. Its text suggests a possible query.
var ErrExpired = errors.New("events have expired")

// UnlessExpired returns err, or nil if it is [ErrExpired]. It is for figures that can be left out.
func UnlessExpired(err error) error {
	if errors.Is(err, ErrExpired) {
		return nil
	}
	return err
}

// expiredError is an [ErrExpired]. kept is the first day since 1970 whose rows are there.
type expiredError struct{ kept int64 }

func (e expiredError) Error() string {
	day := time.UnixMicro(e.kept * microDay).UTC().Format(time.DateOnly)
	return "events before " + day + " were deleted, and their daily totals can't answer this query; start the period on " + day +
		", or use whole days in UTC and filters on at most one dimension"
}

func (expiredError) Is(target error) bool { return target == ErrExpired }

// coverExpired uses rollups for expired days. Days that are completely within the period are
// already in p.days, if by allows that. For the others it checks the hours: a day is sufficient
// if all of its events are within the period, and irrelevant if none are. It reports whether
// the rollups are sufficient.
func (p *plan) coverExpired(ctx context.Context, expired []int64, by summaries) (enough bool, err error) {
	period := p.filter.span()
	var s Statement
	s.Add("SELECT (day - DATE '1970-01-01')::BIGINT AS n, coalesce(sum(figure) FILTER (start >= ?::BIGINT AND start + ?::BIGINT <= ?::BIGINT), 0)::BIGINT"+
		", coalesce(sum(figure) FILTER (start + ?::BIGINT <= ?::BIGINT OR start >= ?::BIGINT), 0)::BIGINT, sum(figure)::BIGINT",
		period.from, microHour, period.to, microHour, period.from, period.to)
	s.Add(" FROM (SELECT day, epoch_us(hour) AS start, downloads + views + events AS figure FROM " + p.filter.hours() + " WHERE ")
	s.within("day", dayRanges(expired))
	p.addFilters(&s, "")
	s.Add(") GROUP BY day")
	days := p.days
	enough = true
	err = p.each(ctx, &s, func(rows *sql.Rows) error {
		var day, inside, outside, all int64
		if err := rows.Scan(&day, &inside, &outside, &all); err != nil {
			return err
		}
		whole := span{day * microDay, (day + 1) * microDay}
		switch {
		case outside == all: // no part of it was requested
			return nil
		case by == noSummaries:
			enough = false
		case period.from <= whole.from && whole.to <= period.to: // it is in p.days
		case inside == all:
			days = append(days, dayRange{day, day + 1})
		case by == hourSummaries && inside+outside == all:
			p.hours = append(p.hours, span{max(period.from, whole.from), min(period.to, whole.to)})
		default:
			enough = false
		}
		p.expired = true
		return nil
	})
	slices.SortFunc(days, func(a, b dayRange) int { return int(a.first - b.first) })
	p.days = days
	return enough, err
}

// dayRanges joins ascending days.
func dayRanges(days []int64) (list []dayRange) {
	for _, day := range days {
		if n := len(list); n > 0 && list[n-1].end == day {
			list[n-1].end++
		} else {
			list = append(list, dayRange{day, day + 1})
		}
	}
	return list
}

// hidesValues reports whether a filter may be on values that rollups have under [Others].
func (p *plan) hidesValues(ctx context.Context) (hidden bool, err error) {
	by, _ := p.filter.filteredBy()
	if !slices.Contains(chosenDimensions, by) && !by.combinesVersions() || len(p.days) == 0 ||
		slices.ContainsFunc(p.filter.Filters, func(f Filter) bool { return slices.Contains(f.Values, Others) }) {
		return false, nil
	}
	var s Statement
	s.Add("SELECT EXISTS (SELECT 1 FROM " + p.filter.rollup(by) + " WHERE ")
	s.within("day", p.days)
	p.addFilters(&s, "")
	s.Add(" AND key = ?)", Others)
	err = p.each(ctx, &s, func(rows *sql.Rows) error { return rows.Scan(&hidden) })
	return hidden, err
}
