package company

import (
	"regexp"
	"strings"
	"unicode"
)

// clean removes network handles (such as AS64500), legal forms (such as LLC) and quotes from a name. It never removes the whole
// name, and cleaning the result again changes nothing.
func clean(name string) string {
	name = strings.Join(strings.Fields(name), " ")
	for {
		before := name
		for _, step := range steps {
			shorter := strings.TrimRight(strings.TrimLeft(step(name), " ,;-"), " ,;-&")
			if hasLetters(shorter, 2) {
				name = shorter
			}
		}

		if name == before {
			return name
		}
	}
}

// steps are the rules of clean. Each returns a shorter name, or the name unchanged.
var steps = []func(string) string{withoutHandle, tradeName, withoutFirstForm, withoutLastForm, withoutQuotes}

// hasLetters reports whether s has at least n letters or digits.
func hasLetters(s string, n int) bool {
	for _, r := range s {
		if isAlphanumeric(r) {
			n--
		}
		if n == 0 {
			return true
		}
	}
	return false
}

func isAlphanumeric(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

var (
	// sureHandle matches words that can only be the name of a network: AS64500, FMR-AS4, ASN-EXAMPLE.
	sureHandle = regexp.MustCompile(`^ASN?(\d{3,}|-)|-ASN?\d*(-|$)|-AP$`)

	// likelyHandle matches words in capitals with a hyphen or a final number. Such a word counts as a handle only if " - "
	// follows it.
	likelyHandle = regexp.MustCompile(`^[A-Z0-9_]+(-[A-Z0-9_-]+|[A-Z]\d+)$`)

	// handleEnd matches the suffix that turns a name into a network handle, as in EXAMPLE-AS-AP.
	handleEnd = regexp.MustCompile(`-ASN?\d*(-[A-Z]{2})?$`)
)

// withoutHandle removes the name of a network, which some databases put before the holder's name: "FMR-AS4 - FMR LLC", "AS64500 -
// Example", "Example - Example".
func withoutHandle(name string) string {
	if left, right, ok := strings.Cut(name, " - "); ok {
		isWord := !strings.Contains(left, " ")
		beginsRight := isWord && len(left) > 3 && strings.HasPrefix(fold(right), fold(left))
		isHandle := isWord && (sureHandle.MatchString(left) || likelyHandle.MatchString(left))
		addsNothing := fold(left) == fold(right) || beginsRight || isHandle

		if addsNothing && !legalForms[fold(right)] {
			return right
		}
		return name
	}

	first, rest, _ := strings.Cut(name, " ")
	switch {
	case !strings.Contains(first, "-") && !strings.HasPrefix(first, "AS"):
		return name
	case rest == "":
		return handleEnd.ReplaceAllString(name, "")
	case legalForms[fold(rest)]:
		return name
	case sureHandle.MatchString(first), strings.HasPrefix(fold(rest), fold(first)):
		return rest
	}
	return name
}

// tradeName returns the name under which a holder does business. The holder's legal name is often a person's name.
func tradeName(name string) string {
	for _, marker := range [...]string{" trading as ", " d/b/a ", " D/B/A ", " dba ", " DBA ", " t/a ", " T/A "} {
		if _, trade, ok := strings.Cut(name, marker); ok && !legalForms[fold(trade)] {
			return trade
		}
	}
	return name
}

const quotes = `"«»“”„`

func beginsWithQuote(s string) bool { return strings.IndexAny(s, quotes) == 0 }

// withoutQuotes removes the quotes from a name that begins with a quote, or lacks a closing quote.
func withoutQuotes(name string) string {
	name = strings.ReplaceAll(name, "''", `"`)
	if strings.HasPrefix(name, "'") && strings.HasSuffix(name, "'") {
		return strings.Trim(name, "'")
	}

	isBalanced := strings.Count(name, `"`)%2 == 0
	if isBalanced && !beginsWithQuote(name) {
		return name
	}

	parts := strings.FieldsFunc(name, func(r rune) bool { return r == ' ' || strings.ContainsRune(quotes, r) })
	return strings.ReplaceAll(strings.Join(parts, " "), " ,", ",")
}
