package store

import (
	"fmt"
	"time"
)

// Times are microseconds since 1970, days are counted from 1970, and months from January of the year 0. All are in UTC.

// The earliest and latest times that can be stored.
var (
	minTime = time.Date(1, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
	maxTime = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC).UnixMicro()
)

func micros(t time.Time) int64 { return min(max(t.UnixMicro(), minTime), maxTime) }

const microDay = int64(24 * time.Hour / time.Microsecond)

// dayOf returns the number of days since 1970 for a time in microseconds.
func dayOf(us int64) int64 {
	day := us / microDay
	if us%microDay < 0 {
		day--
	}
	return day
}

// monthOf returns the number of months since January of the year 0 for a time in microseconds.
func monthOf(us int64) int64 {
	t := time.UnixMicro(us).UTC()
	return int64(t.Year())*12 + int64(t.Month()) - 1
}

// monthBounds returns the first microsecond of a month and of the next one.
func monthBounds(month int64) (lo, hi int64) {
	start := time.Date(int(month/12), 1+time.Month(month%12), 1, 0, 0, 0, 0, time.UTC)
	return start.UnixMicro(), start.AddDate(0, 1, 0).UnixMicro()
}

// timestamp returns a time as SQL.
func timestamp(us int64) string { return fmt.Sprintf("make_timestamp(%d)", us) }

// dayDate returns a day as SQL.
func dayDate(day int64) string { return fmt.Sprintf("DATE '1970-01-01' + %d", day) }

func monthName(month int64) string { return fmt.Sprintf("%04d-%02d", month/12, month%12+1) }

// monthDate returns the first day of a month as SQL.
func monthDate(month int64) string { return "DATE '" + monthName(month) + "-01'" }
