// Package company turns the names under which networks are registered into company names. Events and totals keep the recorded
// name. So a better rule here also applies to days whose events have expired.
package company

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Name returns the name to show for a company: the name of its group if it belongs to one, or else the recorded name without
// handle and legal form.
func Name(recorded string) string {
	name := clean(recorded)
	g := groupOf(name)
	if g == nil {
		return name
	}
	return g.name
}

// Key returns a text that is the same for all spellings of one company, and for the name that is shown.
func Key(name string) string {
	name = Name(name)
	return cmp.Or(keyOf(words(name)), name)
}

// keyOf joins the words of a cleaned name. It drops words that appear in only some spellings, such as "The" and "Company" in
// "The Boeing Company".
func keyOf(all []string) string {
	if len(all) > 1 && all[0] == "the" {
		all = all[1:]
	}
	if len(all) > 1 && companyWords[all[len(all)-1]] {
		all = all[:len(all)-1]
	}
	return strings.Join(all, "")
}

var companyWords = setOf("company co corporation corp")

// Domain returns the domain of the large group that the named company belongs to, or "".
func Domain(name string) string {
	g := groupOf(clean(name))
	if g == nil {
		return ""
	}
	return g.domain
}

// Better reports whether a is a better name to show than b, which has the same key. It prefers mixed case, because registries
// often spell names in all capitals.
func Better(a, b string) bool {
	if isMixedCase(a) != isMixedCase(b) {
		return isMixedCase(a)
	}
	return a < b
}

func isMixedCase(s string) bool { return s != strings.ToUpper(s) && s != strings.ToLower(s) }

// rulesVersion must be increased whenever a change to this package's code changes the [Key] of any name.
const rulesVersion = 1

// Digest returns a fingerprint of the rules and the table of groups. It changes whenever the [Key] of a name may have changed.
var Digest = sync.OnceValue(func() string {
	return fmt.Sprintf("%d-%.8x", rulesVersion, sha256.Sum256([]byte(groupsFile)))
})

// words returns the words of a name in lower case, without accents and punctuation.
func words(name string) []string {
	var b strings.Builder
	b.Grow(len(name))
	for _, r := range norm.NFD.String(strings.ReplaceAll(name, "&", " and ")) {
		switch {
		case r == 'ł', r == 'Ł': // Unicode doesn't decompose it
			b.WriteByte('l')
		case isAlphanumeric(r):
			b.WriteRune(unicode.ToLower(r))
		case unicode.Is(unicode.Mn, r), r == '.', r == '\'', r == '’':
			// Accents, dots and apostrophes don't end a word.
		default:
			b.WriteByte(' ')
		}
	}
	return strings.Fields(b.String())
}

// fold returns the words of a name without spaces between them.
func fold(name string) string { return strings.Join(words(name), "") }

// appendFolded appends the result of [fold] for one character to buf.
func appendFolded(buf []byte, r rune) []byte {
	switch {
	case r == '&':
		return append(buf, "and"...)
	case r >= utf8.RuneSelf:
		return append(buf, fold(string(r))...)
	case isAlphanumeric(r):
		return append(buf, byte(unicode.ToLower(r)))
	}
	return buf
}
