// Package httpheader parses the HTTP headers that several folders read and net/http doesn't parse.
package httpheader

import (
	"net/http"
	"strconv"
	"strings"
)

// AcceptsGzip reports whether a request's Accept-Encoding allows gzip, by its name or else by * (RFC 9110 section 12.5.3). It
// returns false without that header.
func AcceptsGzip(h http.Header) bool {
	acceptsAny := false
	for _, line := range h["Accept-Encoding"] {
		for item := range strings.SplitSeq(line, ",") {
			name, params, _ := strings.Cut(item, ";")
			name = strings.TrimSpace(name)

			switch {
			case strings.EqualFold(name, "gzip"):
				return Quality(params) > 0
			case name == "*":
				acceptsAny = Quality(params) > 0
			}
		}
	}
	return acceptsAny
}

// Quality returns the weight in the parameters of a media range or coding, in thousandths: 1000 if it is
// missing, 0 if it is invalid.
func Quality(params string) int {
	for p := range strings.SplitSeq(params, ";") {
		name, value, ok := strings.Cut(p, "=")
		if !ok || !strings.EqualFold(strings.TrimSpace(name), "q") {
			continue
		}
		q, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		if err != nil || !(q >= 0 && q <= 1) {
			return 0
		}
		return int(q*1000 + 0.5)
	}
	return 1000
}
