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
	errForm    = errors.New("is neither an ISO 8601 time nor Unix time: write it as 2026-11-30 09:05:00+01:00")
	errOrder   = errors.New("doesn't show which number is the month: write the date as 2026-11-30")
	errZone    = errors.New("has a time zone that is neither UTC nor an offset: write the offset, such as +01:00")
	errRounded = errors.New("is a rounded number: write all its digits")
)

// layouts are the forms of a time without its zone. Package time also accepts a fraction after the seconds.
var layouts = []string{
	"2006-1-2 15:04:05", "2006-1-2T15:04:05", "2006-1-2 15:04", "2006-1-2T15:04", "2006-1-2",
	"2006/1/2 15:04:05", "2006/1/2 15:04", "2006/1/2",
	"20060102T150405", "20060102T1504", "20060102 150405", "20060102 15:04:05", "20060102T15:04:05", "20060102150405", "200601021504", "20060102",
}

// zoneLayouts are the forms of a zone. None contains MST: for that, package time takes the offset from the local zone, and reads a
// name that it doesn't know as UTC. UTC and GMT are plain text in a layout.
var zoneLayouts = []string{"Z07:00", "Z07", "Z0700", "UTC", "GMT", "Z07:00:00"}

var (
	// zoneName matches an offset and the name that Go and Java write after it.
	zoneName = regexp.MustCompile(`^(Z|[+-][\d:]+)(?: [A-Z]{3,5}| [+-]\d\d(?:\d\d)?|\[[\w/+-]+\])$`)
	yearLast = regexp.MustCompile(`^\d{1,2}[./-]\d{1,2}[./-]\d{2,4}(\D|$)`)
)

// Parse reads a time and returns it in UTC. Without a zone, the time is UTC. It takes:
//
//   - ISO 8601, extended or basic, with a space or a T between date and time, as
//     PostgreSQL, DuckDB and the standard libraries of languages write it. The zone is an offset, Z, UTC or GMT.
//   - Unix time in seconds, milliseconds, microseconds or nanoseconds, also with a fraction.
//     The number of digits determines the unit.
func Parse(s string) (time.Time, error) { return ParseIn(s, time.UTC) }

// ParseIn is like [Parse], but a date and time without a zone is in the given location.
func ParseIn(s string, in *time.Location) (time.Time, error) {
	// Most times are RFC 3339, which package time reads fastest.
	if t, err := time.ParseInLocation(time.RFC3339, s, time.UTC); err == nil {
		return t.UTC(), nil
	}

	// Web pages and JavaScript put no-break spaces into times.
	s = strings.ReplaceAll(strings.ReplaceAll(s, "\u00A0", " "), "\u202F", " ")
	s = strings.ToUpper(strings.TrimSpace(s))
	if len(s) > 64 {
		return time.Time{}, errForm
	}

	isNumber := strings.Trim(strings.Replace(s, "E+", "", 1), "0123456789.,E") == ""
	if isNumber {
		return parseNumber(strings.Replace(s, ",", ".", 1), in)
	}
	return parseCalendar(s, in)
}

// parseCalendar reads a date, with or without a time of day and a zone.
func parseCalendar(s string, in *time.Location) (time.Time, error) {
	date := min(len(s), len("2006-01-02T"))
	zone := strings.TrimLeft(s[date:], "0123456789:.,")
	if zone != "" {
		in = time.UTC
	}

	t, ok := parseAny(layouts, strings.TrimSuffix(s, zone), in)
	switch {
	case !ok && yearLast.MatchString(s):
		return time.Time{}, errOrder
	case !ok:
		return time.Time{}, errForm
	case zone == "":
		return t.UTC(), nil
	}

	z, ok := parseAny(zoneLayouts, zoneName.ReplaceAllString(strings.TrimSpace(zone), "$1"), time.UTC)
	if !ok {
		return time.Time{}, errZone
	}
	_, offset := z.Zone()
	return t.Add(-time.Duration(offset) * time.Second), nil
}

// parseAny parses s with the first layout that fits.
func parseAny(layouts []string, s string, in *time.Location) (time.Time, bool) {
	for _, layout := range layouts {
		if t, err := time.ParseInLocation(layout, s, in); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// fractionDigits maps the number of digits of a Unix time to the number of further digits that make it nanoseconds.
var fractionDigits = map[int]int{9: 9, 10: 9, 12: 6, 13: 6, 15: 3, 16: 3, 18: 0, 19: 0}

// parseNumber reads a Unix time, or a date and time without separators.
func parseNumber(s string, in *time.Location) (time.Time, error) {
	if mantissa, _, hasExponent := strings.Cut(s, "E"); hasExponent {
		v, err := strconv.ParseFloat(s, 64)
		if err != nil {
			return time.Time{}, errForm
		}
		if len(mantissa) <= len("1.79552160") {
			return time.Time{}, errRounded // the rounding error exceeds a second
		}
		s = strconv.FormatFloat(v, 'f', -1, 64)
	}

	whole, fraction, _ := strings.Cut(s, ".")
	more, isUnix := fractionDigits[len(whole)]
	beginsWithCentury := strings.HasPrefix(s, "19") || strings.HasPrefix(s, "20")
	switch {
	case len(s) == len("yyyymmddhhmmssSSS") && s == whole:
		return parseCalendar(s[:14]+"."+s[14:], in)
	case !isUnix, len(whole) == len("yyyymmddhhmm") && beginsWithCentury:
		return parseCalendar(s, in)
	}

	n, err := strconv.ParseInt((whole + fraction + "000000000")[:len(whole)+more], 10, 64)
	if err != nil {
		return time.Time{}, errForm
	}
	return time.Unix(0, n).UTC(), nil
}
