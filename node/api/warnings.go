package api

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// warningPrefix is the start of a Warning header: the code and the agent (RFC 7234, section 5.5).
const warningPrefix = "299 - "

// AddWarning adds a warning to a response, unless it is there already: a change may be attempted several times.
func AddWarning(response http.Header, text string) {
	warning := warningPrefix + strconv.QuoteToASCII(text)
	if !slices.Contains(response.Values("Warning"), warning) {
		response.Add("Warning", warning)
	}
}

// Warnings returns the texts of the warnings in a response of this API.
func Warnings(response http.Header) (texts []string) {
	for _, warning := range response.Values("Warning") {
		if text, err := strconv.Unquote(strings.TrimPrefix(warning, warningPrefix)); err == nil {
			texts = append(texts, text)
		}
	}
	return texts
}

// maxIgnored limits the names in a header.
const maxIgnored = 10

// WarnIgnored names ignored fields or parameters in a response.
func WarnIgnored(response http.Header, kind string, names []string) {
	if n := len(names); n > maxIgnored {
		names = append(names[:maxIgnored], fmt.Sprintf("and %d more", n-maxIgnored))
	}
	if len(names) > 0 {
		AddWarning(response, fmt.Sprintf("ignored unknown %s: %.500s", kind, strings.Join(names, ", ")))
	}
}

// IsStrict reports whether a caller prefers an error to a warning about ignored fields or parameters.
func IsStrict(r *http.Request) bool { return prefers(r, "handling=strict") }

// prefers reports whether the header Prefer has a preference.
func prefers(r *http.Request, preference string) bool {
	return slices.ContainsFunc(r.Header.Values("Prefer"), func(v string) bool {
		return slices.ContainsFunc(strings.Split(v, ","), func(p string) bool {
			return strings.EqualFold(strings.TrimSpace(p), preference)
		})
	})
}
