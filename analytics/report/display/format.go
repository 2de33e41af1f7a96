// Package display formats numbers, durations, codes and the addresses of pages for people. Pages and notifications use it, so that
// both say the same.
package display

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// Number formats an integer with commas.
func Number(n int64) string {
	digits, isNegative := strings.CutPrefix(strconv.FormatInt(n, 10), "-")
	if isNegative {
		return "−" + withCommas(digits)
	}
	return withCommas(digits)
}

// withCommas separates the thousands in the digits of a whole number.
func withCommas(digits string) string {
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// Compact formats a number in at most five characters: 9,999, 12.3k, 2.21M. It rounds half away from zero.
func Compact(n int64) string {
	if n < 10_000 && n > -10_000 {
		return Number(n)
	}

	// Round to three digits before choosing the unit, because rounding can carry over into the next unit: 999,999 becomes 1M.
	digits := len(strconv.FormatFloat(math.Abs(float64(n)), 'f', 0, 64))
	step := math.Pow10(digits - 3)
	rounded := math.Round(float64(n)/step) * step

	v := rounded / 1000
	units := "kMBTPE"
	for math.Abs(v) >= 1000 {
		v /= 1000
		units = units[1:]
	}
	return strconv.FormatFloat(v, 'g', 3, 64) + units[:1]
}

// Duration formats a duration with one unit.
func Duration(d time.Duration) string {
	switch {
	case d < 10*time.Second:
		return strconv.FormatFloat(d.Seconds(), 'f', 1, 64) + " s"
	case d < 2*time.Minute:
		return strconv.Itoa(int(d.Seconds())) + " s"
	case d < 2*time.Hour:
		return strconv.Itoa(int(d.Minutes())) + " min"
	case d < 48*time.Hour:
		return strconv.Itoa(int(d.Hours())) + " h"
	default:
		return strconv.Itoa(int(d.Hours()/24)) + " d"
	}
}

// Enumerate joins words as in a sentence: "a, b or c".
func Enumerate(words []string, last string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	end := len(words) - 1
	return strings.Join(words[:end], ", ") + " " + last + " " + words[end]
}

// Plural returns a count with its noun: "1 package", "2,000 packages". Errors, logs and the output of commands
// use text.Count, whose numbers have no commas.
func Plural(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return Number(n) + " " + many
}

// Capital returns the text with a capital first letter, which must be ASCII.
func Capital(s string) string {
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

// Percent formats a share. It never rounds to 0% or 100%.
func Percent(part, whole int64) string {
	p := 100 * float64(part) / float64(max(whole, 1))
	switch {
	case part == 0:
		return "0%"
	case p < 1:
		return "<1%"
	case p > 99 && part < whole:
		return ">99%"
	default:
		return strconv.FormatFloat(p, 'f', 0, 64) + "%"
	}
}

// Day formats a day in UTC, and includes the year unless it is the current year.
func Day(t, now time.Time) string {
	if t.UTC().Year() == now.UTC().Year() {
		return t.UTC().Format("2 Jan")
	}
	return t.UTC().Format("2 Jan 2006")
}

// Bytes formats bytes with a decimal unit.
func Bytes(n uint64) string {
	v, unit := float64(n), "B"
	for _, u := range []string{"kB", "MB", "GB", "TB", "PB"} {
		if v < 1000 {
			break
		}
		v, unit = v/1000, u
	}

	digits := 0
	if v < 10 && unit != "B" {
		digits = 1
	}
	return strconv.FormatFloat(v, 'f', digits, 64) + " " + unit
}

// Decimal formats a number that may have a fraction, with at most three decimals, or three significant digits if it is small:
// 1,234.5, 0.000123.
func Decimal(x float64) string {
	if x != 0 && math.Abs(x) < 0.1 {
		x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'g', 3, 64), 64) // can't fail: FormatFloat made the text
		return strings.Replace(strconv.FormatFloat(x, 'f', -1, 64), "-", "−", 1)
	}

	whole, fraction, _ := strings.Cut(strconv.FormatFloat(math.Abs(x), 'f', 3, 64), ".")
	whole = withCommas(whole)
	if x < 0 {
		whole = "−" + whole
	}
	return strings.TrimSuffix(whole+"."+strings.TrimRight(fraction, "0"), ".")
}

// Mean formats a mean of counts. Values below ten get one decimal place: 0.4, 7.5, 156, 12.3k.
func Mean(x float64) string {
	switch {
	case x > 0 && x < 0.05:
		return "<0.1"
	case x < 9.95:
		return strings.TrimSuffix(strconv.FormatFloat(x, 'f', 1, 64), ".0")
	}
	return Compact(int64(math.Round(x)))
}

// Dates formats the days (UTC) of the period [from, to): "November 2026", "1–27 Dec", "30 Nov – 27 Dec".
func Dates(from, to time.Time) string {
	first, last := from.UTC(), to.UTC().Add(-1)
	inOneMonth := first.Year() == last.Year() && first.Month() == last.Month()
	isWholeMonth := inOneMonth && first.Day() == 1 && last.AddDate(0, 0, 1).Day() == 1

	switch {
	case isWholeMonth:
		return first.Format("January 2006")
	case inOneMonth && first.Day() == last.Day():
		return first.Format("2 Jan")
	case inOneMonth:
		return strconv.Itoa(first.Day()) + "–" + last.Format("2 Jan")
	}
	return Day(first, last) + " – " + last.Format("2 Jan")
}
