package privacy

import (
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// dropVariablesWithAddresses removes the variables that contain an IP address. Any address may be a client's: logs store it
// under any name, in lists of proxies and within whole lines.
//
// A version such as 1.2.3.4 looks like an address. Such a value is kept where it is clearly a version, unless it equals the
// client's address. It is also kept if it is the whole value of a declared variable and is known to differ from the client's
// address.
func dropVariablesWithAddresses(e *event.Event, t *catalog.Telemetry, c Client) {
	client := c.Addr.Unmap().WithZone("")
	knowsClient := client.IsValid() || c.Vetted

	dropVariables(e, func(v event.Variable) bool {
		expected := knowsClient && t.Lists(v.Name)
		return containsAddress(v, e.Version, expected, client)
	})
}

// dropVariables removes the variables for which drop returns true. It works on a clone of the slice, because copies of the event
// may share the original.
func dropVariables(e *event.Event, drop func(event.Variable) bool) {
	if slices.ContainsFunc(e.Variables, drop) {
		e.Variables = slices.DeleteFunc(slices.Clone(e.Variables), drop)
	}
}

var (
	// addressLike matches possible IPv6 and IPv4 addresses. The IPv4 pattern also consumes any further numbers, so that the start
	// of 1.2.3.4.5 isn't mistaken for an address.
	addressLike = regexp.MustCompile(`\b(?:[[:xdigit:]]{1,4}:){2}[[:xdigit:]:.]+|\b[[:xdigit:]]{1,4}::[[:xdigit:]:.]*|::[[:xdigit:]:.]+|\d+(?:\.\d+){3,}`)

	// versionVariable matches names such as version, appVersion and os_ver, but not server.
	versionVariable = regexp.MustCompile(`(?i:version|(?:^|[^a-z])(?:v|ver|release|build|tag)$)|[a-z]Ver$`)

	// The text around a version that is a part of a name: Chrome/1.2.3.4, app-1.2.3.4, v1.2.3.4, 1.2.3.4-beta and 1.2.3.4.zip.
	beforeVersion = regexp.MustCompile(`[[:alnum:]][-_/]?$`)
	afterVersion  = regexp.MustCompile(`^[-_+.]?[[:alpha:]]`)
)

// IsVersionVariable reports whether the name of a variable or a column indicates a version.
func IsVersionVariable(name string) bool {
	return versionVariable.MatchString(name) && !strings.Contains(strings.ToLower(name), "conversion")
}

// containsAddress reports whether the value of a variable contains an IP address. version is the event's version. If expected is
// true, a value that consists only of four numbers is taken for a version, unless it is the client's address.
func containsAddress(v event.Variable, version string, expected bool, client netip.Addr) bool {
	text := v.Value
	if strings.Contains(text, "%") {
		if plain, err := url.PathUnescape(text); err == nil {
			text = plain
		}
	}
	if !hasFourNumbers(text) && strings.Count(text, ":") < 2 { // a cheap test, so that most requests skip the regexp
		return false
	}

	for _, at := range addressLike.FindAllStringIndex(text, -1) {
		found := text[at[0]:at[1]]
		addr, ok := parseAddress(found)
		if !ok {
			continue
		}
		if addr == client {
			return true
		}

		before, after := text[max(at[0]-2, 0):at[0]], text[at[1]:]
		isInName := beforeVersion.MatchString(before) || afterVersion.MatchString(after)
		fillsVersion := found == version || v.Value == version
		isWholeExpectedValue := expected && found == text
		isVersion := addr.Is4() && (isWholeExpectedValue || fillsVersion || IsVersionVariable(v.Name))
		if !isInName && !isVersion {
			return true
		}
	}
	return false
}

// hasFourNumbers reports whether a text may contain an IPv4 address. It is false for a file name such as r-1.2.3.tar.gz.
func hasFourNumbers(text string) bool {
	isOther := func(r rune) bool { return r != '.' && (r < '0' || r > '9') }
	for numbers := range strings.FieldsFuncSeq(text, isOther) {
		if strings.Count(strings.Trim(numbers, "."), ".") >= 3 {
			return true
		}
	}
	return false
}

// parseAddress parses a match of addressLike, which may end with a port or with the punctuation of a sentence.
func parseAddress(text string) (_ netip.Addr, ok bool) {
	withoutPort := text[:max(strings.LastIndexByte(text, ':'), 0)]
	for _, candidate := range []string{text, strings.TrimRight(text, ".:"), withoutPort} {
		// Require a digit, because names such as Cafe::Add also parse as IPv6 addresses.
		if addr, err := netip.ParseAddr(candidate); err == nil && strings.ContainsAny(candidate, "0123456789") {
			return addr.Unmap(), true
		}
	}
	return netip.Addr{}, false
}
