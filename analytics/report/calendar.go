package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// maxPoints limits the length of a series. It is enough for two years by the hour.
const maxPoints = 20_000

// ErrPoints is the [ErrQuery] for a series that is too long. Its text is for users.
var ErrPoints error = pointsError{}

type pointsError struct{}

func (pointsError) Error() string {
	return fmt.Sprintf("the period has more than %d steps, which is %d days by the hour; choose a longer step or a shorter period", maxPoints, maxPoints/24)
}

func (pointsError) Unwrap() error { return ErrQuery }

// buckets divides a period by the calendar of a time zone. Rows have times in UTC. The zone's UTC offsets during the period are
// put into the SQL statement, because DuckDB's own time zone conversion takes ten times as long.
type buckets struct {
	step    Bucket
	zone    *time.Location
	from    time.Time // start of the first bucket
	to      time.Time
	offsets []zoneOffset // oldest first; the last one has no end
}

// zoneOffset is an offset from UTC and the time when it ends, both in microseconds.
type zoneOffset struct{ until, offset int64 }

const (
	microHour = int64(time.Hour / time.Microsecond)
	microDay  = 24 * microHour
)

func newBuckets(q Query, step Bucket) (*buckets, error) {
	if !slices.Contains([]Bucket{Hour, Day, Week, Month}, step) {
		return nil, fmt.Errorf("%w: bucket %q", ErrQuery, step)
	}

	zone := cmp.Or(q.Zone, time.UTC)
	b := &buckets{step: step, zone: zone, from: step.Start(q.From.In(zone)), to: q.To}

	points := 0
	for t := b.from; t.Before(b.to); t = b.step.Next(t) {
		points++
		if points > maxPoints {
			return nil, ErrPoints
		}
	}

	b.offsets = zoneOffsets(q.From.In(zone), q.To)
	return b, nil
}

// zoneOffsets returns the UTC offsets that apply in from.Location() during [from, to). It returns at least one offset.
func zoneOffsets(from, to time.Time) []zoneOffset {
	var list []zoneOffset
	for t := from; ; {
		_, seconds := t.Zone()
		offset := int64(seconds) * 1e6

		_, end := t.ZoneBounds()
		if end.IsZero() || !end.Before(to) {
			return append(list, zoneOffset{offset: offset})
		}

		list = append(list, zoneOffset{until: end.UnixMicro(), offset: offset})
		t = end
	}
}

// isUTC reports whether the zone has the same time as UTC in all buckets.
func (b *buckets) isUTC() bool {
	return len(b.offsets) == 1 && b.offsets[0].offset == 0
}

// areUTCDays reports whether each bucket consists of whole days of UTC, as daily rollups do.
func (b *buckets) areUTCDays() bool { return b.step != Hour && b.isUTC() }

// areUTCHours reports whether hours in the zone begin at the same time as in UTC, in all buckets.
func (b *buckets) areUTCHours() bool {
	return !slices.ContainsFunc(b.offsets, func(o zoneOffset) bool { return o.offset%microHour != 0 })
}

// expression adds an expression for the number of the bucket that contains the time in a column.
func (b *buckets) expression(s *Statement, column string) {
	utc := "epoch_us(" + column + ")"

	// The operator // is integer division. The expressions assume times after 1970, which are positive.
	switch b.step {
	case Hour:
		// Use the start of the hour in UTC, because an hour occurs twice when clocks are set back.
		s.Add(utc + " - ")
		b.localTime(s, utc)
		s.Add(" % ?::BIGINT", microHour)
	case Day:
		b.localTime(s, utc)
		s.Add(" // ?::BIGINT", microDay)
	case Week:
		s.Add("(")
		b.localTime(s, utc)
		s.Add(" // ?::BIGINT + 3) // 7", microDay) // 1970-01-01 was a Thursday
	case Month:
		s.Add("datediff('month', TIMESTAMP '1970-01-01', make_timestamp(")
		b.localTime(s, utc)
		s.Add("))")
	}
}

// localTime adds an expression for a time plus the zone's offset. utc is an expression for microseconds since 1970.
func (b *buckets) localTime(s *Statement, utc string) {
	s.Add("(" + utc)
	if len(b.offsets) == 1 {
		s.Add(" + ?::BIGINT)", b.offsets[0].offset)
		return
	}

	last := len(b.offsets) - 1
	s.Add(" + CASE")
	for _, o := range b.offsets[:last] {
		s.Add(" WHEN "+utc+" < ?::BIGINT THEN ?::BIGINT", o.until, o.offset)
	}
	s.Add(" ELSE ?::BIGINT END)", b.offsets[last].offset)
}

// start returns the start of the bucket with the number n; see [buckets.expression].
func (b *buckets) start(n int64) time.Time {
	switch b.step {
	case Hour:
		return time.UnixMicro(n).In(b.zone)
	case Day:
		return StartOfDay(1970, 1, 1+int(n), b.zone)
	case Week:
		return StartOfDay(1970, 1, 1+int(n)*7-3, b.zone)
	default:
		return StartOfDay(1970, 1+time.Month(n), 1, b.zone)
	}
}

// span returns the part of the query's period in the bucket that begins at t.
func (b *buckets) span(t time.Time, q Query) span {
	s := q.span()
	return span{max(s.from, t.UnixMicro()), min(s.to, b.step.Next(t).UnixMicro())}
}

// fill returns a point for each bucket of the period.
func (b *buckets) fill(counts map[time.Time]int64) []Point {
	points := []Point{}
	for t := b.from; t.Before(b.to); t = b.step.Next(t) {
		points = append(points, Point{Time: t, Count: counts[t.UTC()]})
	}
	return points
}

// indexesByTime returns the index of each point by its time in UTC.
func indexesByTime(points []Point) map[time.Time]int {
	indexes := make(map[time.Time]int, len(points))
	for i, p := range points {
		indexes[p.Time.UTC()] = i
	}
	return indexes
}

// Span is the period [From, To).
type Span struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to" doc:"Exclusive"`
}

// Contains reports whether a time is in the period.
func (s Span) Contains(t time.Time) bool { return !t.Before(s.From) && t.Before(s.To) }

// Days is [WholeDays] of the period.
func (s Span) Days() int { return WholeDays(s.From, s.To) }

// UTCDays returns the span of UTC days with the same calendar dates as the period. Sources and installations are counted in UTC
// days, because their pseudonyms change with each UTC month, and a day in another zone can straddle that change. If the period
// contains the current time, so does the result.
func UTCDays(s Span, now time.Time) Span {
	sameDate := func(t time.Time) time.Time { return StartOfDay(t.Year(), t.Month(), t.Day(), time.UTC) }
	days := Span{From: sameDate(s.From), To: DaysAfter(sameDate(s.To.Add(-1)), 1)}

	if s.Contains(now) {
		today := Day.Start(now.UTC())
		days.From = timex.Earliest(days.From, today)
		days.To = timex.Latest(days.To, DaysAfter(today, 1))
	}
	return days
}

// inUTCDays returns the query with its period converted by [UTCDays]. The query is unchanged unless the period consists of whole
// days in the query's zone.
func (q Query) inUTCDays(now time.Time) Query {
	if q.From.IsZero() || q.To.IsZero() {
		return q
	}

	period := q.Period()
	if period.Days() <= 0 {
		return q
	}
	return q.During(UTCDays(period, now))
}

// MaxPeriod is the longest period that users can ask for: ten years.
const MaxPeriod = 10 * 366 * 24 * time.Hour

// ParseZone returns the time zone with the given name, or UTC for "". For an unknown name it returns UTC and false.
func ParseZone(name string) (zone *time.Location, ok bool) {
	zone, err := time.LoadLocation(name)
	if err != nil || name == "Local" { // Local would be the zone of this machine
		return time.UTC, false
	}
	return zone, true
}

// ParseTime parses the start or end of a period in the given zone. The text is either a date, or a time in the given layout. If
// the parameter "end" is true, a date stands for the end of that day.
func ParseTime(s, layout string, zone *time.Location, end bool) (time.Time, error) {
	t, err := time.Parse(time.DateOnly, s)
	if err != nil {
		t, err = time.ParseInLocation(layout, s, zone)
		return t.In(zone), err
	}

	if end {
		t = t.AddDate(0, 0, 1)
	}
	return StartOfDay(t.Year(), t.Month(), t.Day(), zone), nil
}

// StartOfDay returns the first moment of a calendar day. month and day may be out of range, as
// for time.Date. If clocks are set forward at midnight, as in Santiago, the day starts at 1:00,
// for which time.Date would return 23:00 of the previous day.
func StartOfDay(year int, month time.Month, day int, zone *time.Location) time.Time {
	t := time.Date(year, month, day, 0, 0, 0, 0, zone)

	y, m, d := t.Date()
	isPreviousDay := time.Date(y, m, d, 0, 0, 0, 0, time.UTC).Before(time.Date(year, month, day, 0, 0, 0, 0, time.UTC))
	if isPreviousDay {
		_, t = t.ZoneBounds()
	}
	return t
}

// DaysAfter returns the start of the calendar day that is n days after the day of t, in the zone of
// t.
func DaysAfter(t time.Time, n int) time.Time {
	y, m, d := t.Date()
	return StartOfDay(y, m, d+n, t.Location())
}

// WholeDays returns the length of a period in calendar days of its zone, or zero if it begins or
// ends within a day.
func WholeDays(from, to time.Time) int {
	if !from.Equal(DaysAfter(from, 0)) || !to.Equal(DaysAfter(to, 0)) {
		return 0
	}

	// Round to the nearest whole day, because days can have 23 or 25 hours.
	return int((to.Sub(from) + 12*time.Hour).Hours() / 24)
}

// SoFar returns where to cut off the previous period so that it compares fairly with the current, unfinished period: a morning is
// compared with a morning. The parameters "before" and "from" are the starts of the previous and the current period.
//
// If more than a week has passed, the result is rounded down to the hour, so that the totals of expired days can be used. After
// more than two months, it is the nearest midnight: counting part of such an old day often means reading its events from month
// files, which takes longer than everything else.
func SoFar(before, from, now time.Time) time.Time {
	end := before.Add(now.Sub(from))
	days := now.Sub(from).Hours() / 24

	switch {
	case days > 60:
		return DaysAfter(end.Add(12*time.Hour), 0)
	case days > 7:
		return end.Truncate(time.Hour)
	}
	return end
}

// Start returns the start of the bucket that t is in, in t's time zone. Weeks begin on Monday (ISO 8601).
func (b Bucket) Start(t time.Time) time.Time {
	switch b {
	case Hour:
		// Not Truncate: some zones are off by half an hour.
		return t.Add(-time.Duration(t.Minute())*time.Minute - time.Duration(t.Second())*time.Second - time.Duration(t.Nanosecond()))
	case Week:
		daysSinceMonday := (int(t.Weekday()) + 6) % 7
		return DaysAfter(t, -daysSinceMonday)
	case Month:
		return StartOfDay(t.Year(), t.Month(), 1, t.Location())
	default:
		return DaysAfter(t, 0)
	}
}

// Next returns the start of the bucket after the one that begins at t.
func (b Bucket) Next(t time.Time) time.Time {
	switch b {
	case Hour:
		return b.Start(t.Add(time.Hour))
	case Week:
		return DaysAfter(t, 7)
	case Month:
		return StartOfDay(t.Year(), t.Month()+1, 1, t.Location())
	default:
		return DaysAfter(t, 1)
	}
}
