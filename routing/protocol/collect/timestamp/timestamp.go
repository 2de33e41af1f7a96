// Package timestamp parses times in the formats of programs, databases and spreadsheets.
package timestamp

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Errors of [Parse]. Each completes a sentence that starts with the name of the field.
var (
	errForm      = errors.New("is neither an ISO 8601 time nor Unix time")
	errOrder     = errors.New("doesn't show which number is the month: write the date as 2026-11-30")
	errZone      = errors.New("has an unknown or ambiguous time zone: write the offset, such as +01:00")
	errRounded   = errors.New("is a rounded number: in the spreadsheet, format the column as a number without decimals and save the file again")
	errShortened = errors.New("is not a complete date: in the spreadsheet, format the column as yyyy-mm-dd hh:mm:ss and save the file again")
)

// Parse reads a time and returns it in UTC. Without a zone, the time is UTC. It takes:
//
//   - ISO 8601, extended or basic, with a space or a T between date and time, as
//     PostgreSQL, DuckDB and the standard libraries of languages write it
//   - Unix time in seconds, milliseconds, microseconds or nanoseconds, also with a fraction.
//     The number of digits determines the unit.
//   - offsets, and names of zones that have one meaning
func Parse(s string) (time.Time, error) {
	s = strings.TrimSpace(spaces.Replace(s))
	if s == "" || len(s) > 64 {
		return time.Time{}, errForm
	}
	if strings.ContainsAny(s, "eE") {
		if v, err := strconv.ParseFloat(strings.Replace(s, ",", ".", 1), 64); err == nil {
			mantissa := s[:strings.IndexAny(s, "eE")]
			if len(mantissa) <= len("1.79552160") {
				return time.Time{}, errRounded // the rounding error exceeds a second
			}
			s = strconv.FormatFloat(v, 'f', -1, 64)
		}
	}
	digits := len(s) - len(strings.TrimLeft(s, "0123456789"))

	// A compact time is yyyymmdd, optionally followed by hhmm, hhmmss or hhmmss and milliseconds. Twelve digits may also be Unix
	// time, so they must begin with a century.
	isCompactMinute := digits == 12 && (s[:2] == "19" || s[:2] == "20")
	compact := digits == 8 || isCompactMinute || digits == 14 || digits == 17
	if digits == 17 {
		s = s[:14] + "." + s[14:]
	}
	if !compact && (digits == len(s) || s[digits] == '.' || s[digits] == ',') {
		if t, ok := unix(s, digits); ok {
			return t, nil
		}
	} else if t, err := calendar(s); !errors.Is(err, errForm) {
		return t, err
	}
	switch {
	case dayFirst.MatchString(s):
		return time.Time{}, errOrder
	case shortened.MatchString(s):
		return time.Time{}, errShortened
	}
	return time.Time{}, errForm
}

// spaces replaces the no-break spaces that web pages and JavaScript use in times.
var spaces = strings.NewReplacer("\u00A0", " ", "\u202F", " ")

var (
	dayFirst = regexp.MustCompile(`^\d{1,2}[./-]\d{1,2}[./-]\d{2,4}(\D|$)`)
	// shortened matches the forms that spreadsheets turn a time into: the number of days since 1900 with a fraction, or a time
	// without its date.
	shortened = regexp.MustCompile(`^(\d{5}([.,]\d+)?|\d{1,2}:\d\d([:.,]\d+)*)$`)
)

// unix parses a Unix time. digits is the number of digits before the decimal point, which determines the unit.
func unix(s string, digits int) (time.Time, bool) {
	scale := map[int]int{9: 9, 10: 9, 12: 6, 13: 6, 15: 3, 16: 3, 18: 0, 19: 0}
	zeros, ok := scale[digits]
	if !ok {
		return time.Time{}, false
	}
	fraction := ""
	if digits < len(s) {
		fraction = s[digits+1:]
	}
	if strings.Trim(fraction, "0123456789") != "" {
		return time.Time{}, false
	}
	n, err := strconv.ParseInt((s[:digits] + fraction + "000000000")[:digits+zeros], 10, 64)
	return time.Unix(0, n).UTC(), err == nil
}

// calendar reads a date, with or without a time of day and a zone.
func calendar(s string) (time.Time, error) {
	c := cursor{text: s}
	year := c.number(4, 4)
	separator := c.skip("-/")
	shortest := 2
	if separator != 0 {
		shortest = 1
	}
	month := c.number(shortest, 2)
	if separator != 0 && c.skip(string(separator)) == 0 {
		return time.Time{}, errForm
	}
	day := c.number(shortest, 2)
	var hour, minute, second, nanosecond int
	if c.text != "" {
		if c.skip("Tt ") == 0 && separator != 0 {
			return time.Time{}, errForm
		}
		hour = c.number(1, 2)
		c.skip(":")
		minute = c.number(2, 2)
		if c.skip(":") != 0 || c.digit() {
			second = c.number(2, 2)
		}
		if c.skip(".,") != 0 {
			nanosecond = c.fraction()
		}
	}
	// A day can end with 24:00, and a minute with a leap second.
	isEndOfDay := hour == 24 && minute+second+nanosecond == 0
	isWithinDay := hour <= 23 && minute <= 59 && second <= 60
	isValidClock := isWithinDay || isEndOfDay
	if c.bad || year == 0 || !isValidClock {
		return time.Time{}, errForm
	}
	if date := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC); int(date.Month()) != month || date.Day() != day {
		return time.Time{}, errForm
	}
	offset, ok := zone(strings.TrimSpace(c.text))
	if !ok {
		return time.Time{}, errZone
	}
	return time.Date(year, time.Month(month), day, hour, minute, second-offset, nanosecond, time.UTC), nil
}

// zones maps the names of time zones to their offsets in hours. Names such as CST, IST and BST are left out, because they mean
// different offsets in different countries.
var zones = map[string]int{
	"Z": 0, "UTC": 0, "UT": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "MSK": 3, "JST": 9,
	"EST": -5, "EDT": -4, "MST": -7, "MDT": -6, "PST": -8, "PDT": -7,
}

// zone returns the offset of a zone in seconds. A name after an offset, as Go and Java write
// it, is ignored.
func zone(s string) (offset int, ok bool) {
	if s == "" {
		return 0, true
	}
	if hours, known := zones[strings.ToUpper(s)]; known {
		return hours * 3600, true
	}
	c := cursor{text: s}
	sign := c.skip("+-")
	hours, minutes, seconds := c.number(2, 2), 0, 0
	if c.skip(":") != 0 || c.digit() {
		minutes = c.number(2, 2)
		if c.skip(":") != 0 { // PostgreSQL, for times before zones were introduced
			seconds = c.number(2, 2)
		}
	}

	isInRange := hours <= 15 && minutes <= 59 && seconds <= 59
	if sign == 0 || c.bad || !isInRange {
		return 0, false
	}
	if c.text != "" && !zoneName.MatchString(c.text) {
		return 0, false
	}
	offset = hours*3600 + minutes*60 + seconds
	if sign == '-' {
		offset = -offset
	}
	return offset, true
}

var zoneName = regexp.MustCompile(`^( [A-Z]{3,5}| [+-]\d\d(\d\d)?|\[[\w/+-]+\])$`)

// cursor reads numbers from the start of a text.
type cursor struct {
	text string
	bad  bool // a number was missing or too short
}

func (c *cursor) digit() bool { return c.text != "" && c.text[0] >= '0' && c.text[0] <= '9' }

// skip consumes and returns the next character if it is one of the given characters. Otherwise, it returns 0.
func (c *cursor) skip(characters string) (skipped byte) {
	if c.text != "" && strings.IndexByte(characters, c.text[0]) >= 0 {
		skipped, c.text = c.text[0], c.text[1:]
	}
	return skipped
}

// number reads a decimal number. The parameters are its minimum and maximum number of digits.
func (c *cursor) number(least, most int) (n int) {
	read := 0
	for ; read < most && c.digit(); read++ {
		n, c.text = n*10+int(c.text[0]-'0'), c.text[1:]
	}
	c.bad = c.bad || read < least
	return n
}

// fraction reads the digits after a decimal point as nanoseconds.
func (c *cursor) fraction() int {
	before := len(c.text)
	n := c.number(1, 9)
	for range 9 - (before - len(c.text)) {
		n *= 10
	}
	for c.digit() { // finer than a nanosecond
		c.text = c.text[1:]
	}
	return n
}
