package clientaddress

import (
	"net/http"
	"slices"
	"strings"
)

// OptedOut reports whether a client asks not to be tracked: DNT: 1 (the W3C's
// Tracking Preference Expression) or Sec-GPC: 1 (Global Privacy Control).
//
// Sent and imported events pass these values on in other spellings, such as "true"; collect.ReadOptOut reads those.
func OptedOut(h http.Header) bool {
	return is1(h["Dnt"]) || is1(h["Sec-Gpc"])
}

func is1(values []string) bool {
	return slices.ContainsFunc(values, func(v string) bool { return strings.TrimSpace(v) == "1" })
}
