package syntax

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"unicode"
	"unicode/utf8"
)

// Text from web pages, chats and word processors may contain characters that look like a space or
// are invisible. YAML treats them as letters, and reports errors at other positions.
var invisibleNames = map[rune]string{
	'\u00A0': "no-break space",
	'\u00AD': "soft hyphen",
	'\u200B': "zero-width space",
	'\u202F': "narrow no-break space",
	'\u2060': "word joiner",
	'\u3000': "ideographic space",
}

func isInvisible(r rune) bool {
	const joiners = "\u200C\u200D" // emoji and several scripts need them
	return r != ' ' && unicode.Is(unicode.Zs, r) || unicode.Is(unicode.Cf, r) && !bytes.ContainsRune([]byte(joiners), r)
}

// beforeValue matches the part of a line before its value.
var beforeValue = regexp.MustCompile(`^[ \t-]*"?[\w-]*"? *:? *$`)

// nameInvisible reports invisible characters that may have caused errors, because they stand before a value or in a line with an
// error. The report replaces the line's original error.
func (r *Reader) nameInvisible(text []byte) {
	number, last := 0, math.MaxInt
	if r.more > 0 {
		last = r.Problems[len(r.Problems)-1].Line // errors on later lines are only counted, not listed
	}
	for line := range bytes.Lines(text) {
		if number++; number > last {
			return
		}
		at := bytes.IndexFunc(line, isInvisible)
		if at < 0 {
			continue
		}
		here := func(p *Problem) bool { return p.Line == number }
		if !beforeValue.Match(line[:at]) && !slices.ContainsFunc(r.Problems, here) {
			continue
		}
		r.Problems = slices.DeleteFunc(r.Problems, here)
		found, _ := utf8.DecodeRune(line[at:])
		name, fix := describeInvisible(found)
		r.Add(&Problem{
			Line: number, Column: 1 + utf8.RuneCount(line[:at]),
			Message: "there is a " + name + " here", Fix: fix,
		})
	}
}

// Invisible returns the name of the first invisible character in a value, such as "no-break space (U+00A0)", or "".
func Invisible(value string) string {
	for _, r := range value {
		if isInvisible(r) {
			name, _ := describeInvisible(r)
			return name
		}
	}
	return ""
}

func describeInvisible(r rune) (name, fix string) {
	name = fmt.Sprintf("%s (%U)", cmp.Or(invisibleNames[r], "invisible character"), r)
	if unicode.IsSpace(r) || unicode.Is(unicode.Zs, r) {
		return name, "replace it with a normal space"
	}
	return name, "remove it"
}
