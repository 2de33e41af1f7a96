package routing

import (
	"net/http"
	"strings"
)

// target returns the escaped path and raw query of a request, exactly as the client sent them:
// [url.URL] would decode and encode them again, but an origin may distinguish "%2F" from "/".
// Bytes that are invalid in a URL are percent-encoded.
func target(r *http.Request) (path, query string) {
	switch {
	case strings.HasPrefix(r.RequestURI, "/"):
		path, query, _ = strings.Cut(r.RequestURI, "?")
	case r.URL != nil:
		// An absolute-form target (RFC 9112 section 3.2.2), "*", or a request that wasn't received
		// over a connection.
		path, query = r.URL.EscapedPath(), r.URL.RawQuery
	}
	return escape(path, &pathBytes), escape(query, &queryBytes)
}

// byteSet is a set of bytes.
type byteSet [256]bool

// pathBytes, queryBytes and locationBytes are the bytes that are not encoded. They include some
// that RFC 3986 doesn't allow ("|", "[", "]"), because browsers send them and origins accept them.
// None of them can end a header line, an attribute or a component of the URL.
var (
	pathBytes     = printableExcept(`"#<>?\^` + "`{}")
	queryBytes    = printableExcept(`"#<>`)
	locationBytes = printableExcept(`"<>\^` + "`{}")
)

func printableExcept(not string) (s byteSet) {
	for c := byte('!'); c <= '~'; c++ {
		s[c] = strings.IndexByte(not, c) < 0
	}
	return s
}

// escape percent-encodes the bytes of s that are not in keep. It only allocates if there are any.
func escape(s string, keep *byteSet) string {
	for i := 0; i < len(s); i++ {
		if !keep[s[i]] {
			return escapeFrom(s, i, keep)
		}
	}
	return s
}

// escapeFrom is like [escape], but the caller has already checked that s[:from] needs no encoding.
func escapeFrom(s string, from int, keep *byteSet) string {
	const hex = "0123456789ABCDEF"

	b := make([]byte, from, len(s)+16)
	copy(b, s)
	for i := from; i < len(s); i++ {
		c := s[i]
		if keep[c] {
			b = append(b, c)
		} else {
			b = append(b, '%', hex[c>>4], hex[c&15])
		}
	}
	return string(b)
}
