package document

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/unicode/norm"
)

// plain matches scalars that need no quotes in block style: paths, URLs, templates, names and
// sentences without syntax of YAML. Words such as "true" are checked separately.
var plain = regexp.MustCompile(`^[A-Za-z0-9/._(][A-Za-z0-9/._~+=&?!%@$^*'()<>{}|;,-]*(:?[A-Za-z0-9/._~+=&?!%@$^*'()<>{}|;,-]+| [A-Za-z0-9/._~+=&?!%@$^*'()<>{}|;,-]+)*$`)

// scalar returns a value in the most readable safe form: without quotes, as a literal block if it
// has several lines, or in double quotes.
func scalar(s, indent string) string {
	if len(s) <= 2<<10 && needsNoQuotes(s) {
		return s
	}
	if block, ok := literal(s, indent); ok {
		return block
	}
	return quote(s)
}

// scalarKey returns a key, in quotes if necessary.
func scalarKey(s string) string {
	if len(s) < 64 && needsNoQuotes(s) && s != "<<" {
		return s
	}
	return quote(s)
}

func needsNoQuotes(s string) bool { return plain.MatchString(s) && isString(s) }

// isString reports whether YAML reads the unquoted scalar as text.
func isString(s string) bool {
	n := yaml.Node{Kind: yaml.ScalarNode, Value: s}
	return n.ShortTag() == "!!str" && !isYAML11Word(s)
}

// isYAML11Word reports whether YAML 1.1, which many tools still use, reads the text as a boolean or
// a number.
func isYAML11Word(s string) bool {
	switch strings.ToLower(s) {
	case "y", "n", "yes", "no", "on", "off", "true", "false", "null":
		return true
	}

	startsLikeNumber := s != "" && strings.ContainsAny(s[:1], "0123456789+-.")
	return startsLikeNumber && strings.Trim(s, "0123456789_.:eE+-xobXOB") == ""
}

// literal returns text with several lines as a literal block scalar, if that preserves it.
func literal(s, indent string) (string, bool) {
	if !strings.Contains(s, "\n") || !fitsLiteral(s) {
		return "", false
	}

	s, endsWithNewline := strings.CutSuffix(s, "\n")
	header := "|-"
	if endsWithNewline {
		header = "|"
	}

	var b strings.Builder
	b.WriteString(header)
	for line := range strings.SplitSeq(s, "\n") {
		b.WriteByte('\n')
		if line == "" {
			continue
		}
		if strings.TrimSpace(line) == "" {
			return "", false // editors remove trailing spaces
		}
		b.WriteString(indent + "  " + line)
	}
	return b.String(), true
}

// fitsLiteral reports whether a literal block preserves the characters of a text, its start and its end. s isn't empty.
func fitsLiteral(s string) bool {
	startsWithSpace := s[0] == ' ' || s[0] == '\n' || s[0] == '\t'
	if startsWithSpace || strings.HasSuffix(s, "\n\n") || !norm.NFC.IsNormalString(s) {
		return false
	}

	needsEscape := func(r rune) bool { return r != '\n' && r != '\t' && !printable(r) }
	return !strings.ContainsFunc(s, needsEscape)
}

// quote returns a double-quoted scalar (YAML 1.2.2, section 7.3.1). Decomposed characters are
// escaped, because reading a file composes them.
func quote(s string) string {
	text := quoteKeeping(s, printable)
	if norm.NFC.IsNormalString(text) {
		return text
	}
	return quoteKeeping(s, func(r rune) bool { return r < 0x80 && printable(r) })
}

// quoteKeeping returns a double-quoted scalar. It escapes all characters for which keep returns false.
func quoteKeeping(s string, keep func(rune) bool) string {
	var b strings.Builder
	b.WriteByte('"')

	for i, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case r == '\r':
			b.WriteString(`\r`)
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\uFFFD"):
			b.WriteString("\uFFFD") // the catalog only accepts valid UTF-8
		case keep(r):
			b.WriteRune(r)
		case r < 0x100:
			fmt.Fprintf(&b, `\x%02x`, r)
		case r < 0x10000:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			fmt.Fprintf(&b, `\U%08x`, r)
		}
	}

	b.WriteByte('"')
	return b.String()
}

// printable reports whether a character is allowed in a YAML file (section 5.1) and visible.
func printable(r rune) bool {
	return unicode.IsPrint(r) && r != '\uFEFF' // IsPrint includes the ASCII space
}
