package variables

import (
	"encoding/hex"
	"fmt"
	"iter"
	"regexp"
	"strings"
)

// The removal of credentials and click IDs, erasures, and previews of erasures all use the same definition of a parameter:
//
// A parameter is name=value after a separator, anywhere in a URL, no matter how many times it has been escaped.
//
// If an unwanted parameter is inside a nested URL, the whole outer parameter that contains that URL is removed.

const (
	separators  = "?#&;"
	routePrefix = "!/" // single-page apps put these before a name, as in #/access_token=
)

// parameterFilter selects parameters by their unescaped name and value.
type parameterFilter func(name, value string) bool

// WithoutParameterNamed removes all parameters with the given name from a URL.
func WithoutParameterNamed(address, name string) string {
	name = withSpaces(unescaped(name))
	return WithoutParameters(address, func(other, _ string) bool { return withSpaces(other) == name })
}

// ParameterPattern returns a regular expression (RE2) for the URLs that [WithoutParameterNamed] changes.
func ParameterPattern(name string) string {
	var pattern strings.Builder
	pattern.WriteString(anySpelling(separators) + anySpelling(routePrefix) + "*")
	for _, r := range withSpaces(unescaped(name)) + "=" {
		if r == ' ' {
			pattern.WriteString(anySpelling(" +"))
		} else {
			pattern.WriteString(anySpelling(string(r)))
		}
	}
	return pattern.String()
}

// anySpelling returns a regular expression that matches any one of the given characters, plain or escaped.
func anySpelling(characters string) string {
	var spellings []string
	for _, r := range characters {
		escaped := ""
		for _, c := range []byte(string(r)) {
			escaped += fmt.Sprintf("%%(?:25)*(?i:%02x)", c)
		}
		spellings = append(spellings, fmt.Sprintf(`\x{%x}`, r), escaped)
	}
	return "(?:" + strings.Join(spellings, "|") + ")"
}

// WithoutParameter removes all parameters with the given value from a URL, whatever their names. It is needed because a value
// that a page sends as a variable, such as an e-mail address, often occurs in the page's own URL too.
func WithoutParameter(address, value string) string {
	isURL := strings.ContainsAny(address, "/?#") // other text, such as a=0;b=1, may contain the value by chance
	if !isURL || !mayHaveParameter(address) {
		return address
	}

	value = withSpaces(unescaped(value))
	return WithoutParameters(address, func(_, other string) bool { return withSpaces(other) == value })
}

var anySeparator = regexp.MustCompile(anySpelling(separators))

// WithoutParameters removes the parameters that a function selects by their unescaped name and value from a URL, and leaves the rest as
// it was written.
func WithoutParameters(address string, unwanted func(name, value string) bool) string {
	if !mayHaveParameter(address) {
		return address
	}

	kept := make([]byte, 0, maxURL)
	opener := "" // the ? or # before a removed parameter, which the next parameter inherits
	for separator, part := range urlParts(address) {
		if opener != "" && !opensList(separator) {
			separator = opener
		}
		opener = ""

		isFirst := separator == ""
		switch {
		case !parameterFilter(unwanted).matchesPart(part, isFirst):
			kept = append(append(kept, separator...), part...)
		case isFirst: // the path contains an escaped URL
			kept = append(kept, anySeparator.Split(part, 2)[0]...)
		case opensList(separator):
			opener = separator
		}
	}

	if len(kept) == len(address) {
		return address
	}
	return string(kept)
}

func opensList(separator string) bool { return separator == "?" || separator == "#" }

// mayHaveParameter reports whether a text may contain an equals sign, plain or escaped. Other texts needn't be unescaped.
func mayHaveParameter(text string) bool {
	return strings.Contains(text, "=") || strings.Contains(text, "3D") || strings.Contains(text, "3d")
}

// urlParts splits a URL, and yields each part with the separator before it. The first part has none.
func urlParts(address string) iter.Seq2[string, string] {
	return func(yield func(separator, part string) bool) {
		separator, rest, inQuery := "", address, false
		for {
			end := endOfPart(rest, inQuery)
			if !yield(separator, rest[:end]) || end == len(rest) {
				return
			}

			separator = rest[end : end+1]
			if strings.HasPrefix(rest[end:], "&amp;") {
				separator = "&amp;"
			}
			if opensList(separator) {
				inQuery = separator == "?"
			}
			rest = rest[end+len(separator):]
		}
	}
}

// endOfPart returns the index of the next separator, or the length of the text. A question mark within a query belongs to a
// value, and so does a semicolon that isn't followed by a parameter.
func endOfPart(text string, inQuery bool) int {
	for i := range len(text) {
		switch c := text[i]; {
		case c == '&', c == '#', c == '?' && !inQuery, c == ';' && strings.Contains(beforeSeparator(text[i+1:]), "="):
			return i
		}
	}
	return len(text)
}

func beforeSeparator(text string) string {
	if end := strings.IndexAny(text, separators); end >= 0 {
		return text[:end]
	}
	return text
}

// matchesPart reports whether a part of a URL is a parameter that f selects, or contains such a parameter in a nested URL.
func (f parameterFilter) matchesPart(part string, isFirst bool) bool {
	if !mayHaveParameter(part) {
		return false
	}

	plain := unescaped(part)
	if !isFirst && f.matches(plain) {
		return true
	}

	for i, r := range plain {
		if strings.ContainsRune(separators, r) && f.matches(beforeSeparator(plain[i+1:])) {
			return true
		}
	}
	return false
}

func (f parameterFilter) matches(parameter string) bool {
	name, value, found := strings.Cut(parameter, "=")
	return found && f(strings.TrimLeft(name, routePrefix), value)
}

func withSpaces(text string) string { return strings.ReplaceAll(text, "+", " ") }

// unescaped decodes all levels of a URL's escapes. Invalid ones stay.
func unescaped(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}

	var plain strings.Builder
	plain.Grow(len(text))
	for text != "" {
		c, size := UnescapeByte(text)
		plain.WriteByte(c)
		text = text[size:]
	}
	return plain.String()
}

// UnescapeByte decodes the first byte of text, and also returns how many bytes encode it. "@", "%40" and "%2540" all decode to
// '@'. The text must not be empty.
func UnescapeByte(text string) (c byte, size int) {
	c, size = text[0], 1
	for c == '%' && size+2 <= len(text) {
		var decoded [1]byte
		if _, err := hex.Decode(decoded[:], []byte(text[size:size+2])); err != nil {
			break
		}
		c, size = decoded[0], size+2
	}
	return c, size
}
