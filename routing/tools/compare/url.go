package compare

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/routing/clientaddress"
)

// parseURL parses a URL or a reference as servers and logs write it, or returns nil. It escapes invalid bytes first. Otherwise,
// [url.URL] would re-encode the whole path and lose the original escapes.
func parseURL(text string) *url.URL {
	var b strings.Builder
	for i := range len(text) {
		c := text[i]
		_, isEscape := escapeAt(text, i)
		isInvalid := c <= ' ' || c > '~' || strings.IndexByte("\"<>\\^`{|}", c) >= 0
		isStrayPercent := c == '%' && !isEscape
		if isInvalid || isStrayPercent {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}

	u, err := url.Parse(b.String())
	if err != nil {
		return nil
	}
	return u
}

// escapeAt returns the byte that an escape such as %2F at an index stands for.
func escapeAt(text string, i int) (c byte, ok bool) {
	if text[i] != '%' || i+2 >= len(text) {
		return 0, false
	}
	n, err := strconv.ParseUint(text[i+1:i+3], 16, 8)
	return byte(n), err == nil
}

// resolve returns the target of a Location, or nil if that is empty or invalid.
func resolve(base *url.URL, location string) *url.URL {
	reference := parseURL(location)
	if location == "" || reference == nil {
		return nil
	}
	return base.ResolveReference(reference)
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// portOf returns the port of a URL, or "" if that is the default of its scheme.
func portOf(u *url.URL) string {
	if u.Port() == defaultPorts[u.Scheme] {
		return ""
	}
	return u.Port()
}

// SameServer returns a function that reports whether a URL shares the given URL's host, and uses the same or a default port.
func SameServer(of *url.URL) func(*url.URL) bool {
	return func(u *url.URL) bool {
		isServersPort := portOf(u) == "" || portOf(u) == portOf(of)
		return hasName(u, clientaddress.Host(of.Host)) && isServersPort
	}
}

// hasName reports whether u is an HTTP or HTTPS URL on the named host, with any port.
func hasName(u *url.URL, name string) bool {
	return defaultPorts[u.Scheme] != "" && name != "" && clientaddress.Host(u.Host) == name
}

// target is a URL in a form in which equivalent spellings are equal.
type target struct{ file, query string }

// The characters that mean something else if they are escaped. S3 takes a plus sign in a path for a space.
const (
	pathDelimiters  = "/+;%?#"
	queryDelimiters = "&=+;%#"
)

func targetOf(location string) target {
	u := parseURL(location)
	if u == nil || u.Host == "" {
		return target{file: location}
	}

	server := u.Scheme + "://" + u.User.String() + "@" + strings.ToLower(u.Hostname()) + ":" + portOf(u)
	path := unescapeExcept(cmp.Or(u.EscapedPath(), "/"), pathDelimiters)

	// Order matters only among parameters with the same name.
	params := strings.FieldsFunc(unescapeExcept(u.RawQuery, queryDelimiters), func(c rune) bool { return c == '&' })
	slices.SortStableFunc(params, func(a, b string) int {
		a, _, _ = strings.Cut(a, "=")
		b, _, _ = strings.Cut(b, "=")
		return strings.Compare(a, b)
	})
	return target{file: server + path + "#" + u.Fragment, query: strings.Join(params, "&")}
}

// isSameFile reports whether two files of a [target] are equal, except that the second may contain %2B where the first contains
// "+". The gateway escapes plus signs in the values of variables.
func isSameFile(was, is string) bool {
	for i := range len(was) {
		switch {
		case strings.HasPrefix(is, was[i:i+1]):
			is = is[1:]
		case was[i] == '+' && strings.HasPrefix(is, "%2B"):
			is = is[len("%2B"):]
		default:
			return false
		}
	}
	return is == ""
}

// unescapeExcept decodes percent escapes. Escapes of the characters in the parameter "kept" remain, and are normalized to upper case.
func unescapeExcept(text, kept string) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		c, isEscape := escapeAt(text, i)
		switch {
		case !isEscape:
			b.WriteByte(text[i])
			continue
		case strings.IndexByte(kept, c) >= 0:
			fmt.Fprintf(&b, "%%%02X", c)
		default:
			b.WriteByte(c)
		}
		i += len("2F")
	}
	return b.String()
}
