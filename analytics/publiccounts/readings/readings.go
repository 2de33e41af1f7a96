// Package readings derives the downloads of each day from what a service said over time.
//
// A reading never changes, and each [Rule] is a pure function of all readings. So later readings can show that an answer was odd, and
// no single answer falsifies the history permanently. The package does no I/O.
package readings

import (
	"slices"
	"time"
)

const secondsPerDay = 24 * 60 * 60

// Date is a day in UTC, counted from 1 January 1970.
type Date int32

// DateOf returns the day (UTC) of a time.
func DateOf(t time.Time) Date { return dateAt(t.Unix()) }

func dateAt(unix int64) Date { return Date(unix / secondsPerDay) }

// Time returns the day's midnight.
func (d Date) Time() time.Time { return time.Unix(int64(d)*secondsPerDay, 0).UTC() }

// Reading is one answer of a service. Each rule uses only some of its fields.
type Reading struct {
	At int64 // in Unix seconds

	// Total is the count of all time. Undated is the part of its rise that belongs to no day, such as an old file that is listed for the
	// first time.
	Total, Undated int64

	// Since is set if files that were missing are listed again. It is the time of the last reading that had them, in Unix seconds.
	Since int64

	// The answer covers the days from From up to, but not including, To.
	From, To Date
	Counts   []Count
}

// Count is a number of downloads that belongs to a date.
type Count struct {
	Date      Date
	Downloads int64
}

// Unknown is the count of a day that isn't known.
const Unknown = -1

// History is what follows from the readings of a source.
type History struct {
	Read  time.Time `json:"read"`            // of the last reading; zero: there is none
	Total int64     `json:"total,omitempty"` // of all time; zero if the service publishes none

	// Days has the downloads of each day (UTC) from First on, or [Unknown].
	First time.Time `json:"first,omitzero"`
	Days  []int64   `json:"days,omitempty"`

	// Estimated marks the days whose count is a share of a longer period. It may be shorter than Days.
	Estimated []bool `json:"estimated,omitempty"`
}

// IsEstimated reports whether the count at an index of Days is an estimate.
func (h *History) IsEstimated(i int) bool { return i < len(h.Estimated) && h.Estimated[i] }

// Rule derives a history from readings, which are in the order in which they were taken. opening is what was known before the first
// of them, and may be zero. A rule changes neither argument.
type Rule func(opening History, list []Reading) History

// calendar collects the days of a history.
type calendar struct {
	first     Date
	counts    []int64
	estimated []bool
}

// calendarOf returns a calendar with the days of a history, and with room for more.
func calendarOf(h History, more int) *calendar {
	c := &calendar{first: DateOf(h.First), counts: slices.Grow(slices.Clone(h.Days), more), estimated: make([]bool, len(h.Days), len(h.Days)+more)}
	copy(c.estimated, h.Estimated)
	return c
}

// end returns the day after the last one.
func (c *calendar) end() Date { return c.first + Date(len(c.counts)) }

func (c *calendar) has(d Date) bool { return d >= c.first && d < c.end() }

func (c *calendar) get(d Date) int64 {
	if !c.has(d) {
		return Unknown
	}
	return c.counts[d-c.first]
}

func (c *calendar) set(d Date, n int64, isEstimate bool) {
	if len(c.counts) == 0 {
		c.first = d
	}
	if earlier := int(c.first - d); earlier > 0 {
		c.counts = append(slices.Repeat([]int64{Unknown}, earlier), c.counts...)
		c.first, c.estimated = d, append(make([]bool, earlier), c.estimated...)
	}
	for c.end() <= d {
		c.counts, c.estimated = append(c.counts, Unknown), append(c.estimated, false)
	}
	c.counts[d-c.first], c.estimated[d-c.first] = n, isEstimate
}

// history returns the days from the first known one to the last, with the time of the last reading.
func (c *calendar) history(opening History, list []Reading) History {
	h := History{Read: opening.Read}
	if len(list) > 0 {
		h.Read = time.Unix(list[len(list)-1].At, 0).UTC()
	}

	from, to := 0, len(c.counts)
	for from < to && c.counts[from] < 0 {
		from++
	}
	for from < to && c.counts[to-1] < 0 {
		to--
	}
	if from < to {
		h.First, h.Days, h.Estimated = (c.first + Date(from)).Time(), c.counts[from:to], c.estimated[from:to]
	}
	return h
}

// median returns the middle one of some values, or the higher of the two in the middle. It sorts them.
func median[T int64 | float64](values []T) T {
	slices.Sort(values)
	return values[len(values)/2]
}
