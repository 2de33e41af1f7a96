package collect

import (
	"slices"
	"strings"
)

// OptedOut reports whether the object's client has asked not to be tracked.
func (o *Object) OptedOut() bool {
	return slices.ContainsFunc(slices.Concat(o.Headers["Dnt"], o.Headers["Sec-Gpc"]), func(value string) bool {
		optedOut, _ := ReadOptOut(value)
		return optedOut
	})
}

// ReadOptOut parses a Do Not Track or Global Privacy Control value, in the spellings that programs and spreadsheets produce. The
// result "known" is false for an unrecognized value.
func ReadOptOut(value string) (optedOut, known bool) {
	switch strings.ToLower(strings.TrimSpace(value)) {
	case "", "-", "null", "unspecified", "0", "f", "false", "n", "no", "off", "falsch", "nein", "faux", "falso":
		return false, true
	case "1", "t", "true", "y", "yes", "on", "wahr", "ja", "vrai", "verdadero", "vero":
		return true, true
	}
	return false, false
}
