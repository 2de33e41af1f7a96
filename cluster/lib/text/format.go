package text

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Count returns a number with its noun, for errors, logs and commands: "1 event", "2000 events". Pages and notifications
// use display.Plural, which separates thousands.
func Count[N int | int64 | uint64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// Some lists the first names, at most limit, and counts the others: "a, b and 3 more".
func Some(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}

// YesNo returns "yes" or "no".
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// Clip cuts a text after a number of bytes, but not within a character, and marks that with an ellipsis.
func Clip(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "…"
}

// ReplaceFunc replaces the characters for which f returns true. If the replacement is negative, it drops those characters.
func ReplaceFunc(s string, f func(rune) bool, with rune) string {
	return strings.Map(func(r rune) rune {
		if f(r) {
			return with
		}
		return r
	}, s)
}

// Letters returns the letters and digits of a name in lower case, to compare different spellings.
func Letters(name string) string {
	return strings.ToLower(ReplaceFunc(name, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }, -1))
}

// Sentence returns a text with a capital first letter and one full stop at its end, or "" for an empty one.
func Sentence(s string) string {
	first, size := utf8.DecodeRuneInString(s)
	if size == 0 {
		return ""
	}
	return string(unicode.ToUpper(first)) + strings.TrimSuffix(s[size:], ".") + "."
}
