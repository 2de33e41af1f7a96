package variables

import (
	"strings"

	"github.com/tallygate/tallygate/routing/event"
)

// The lengths of the longest recorded headers, in bytes.
const (
	maxReferer   = 2048
	maxUserAgent = 1024
)

// Referer returns a referrer in the form in which it is recorded.
func Referer(s string) string { return header(WithoutClickIDs(withoutUser(s)), maxReferer) }

// withoutUser removes the name and the password from a URL. Browsers never send them, but scripts do.
func withoutUser(address string) string {
	scheme, rest, _ := strings.Cut(address, "://")
	user, afterUser, found := strings.Cut(rest, "@")
	if !found || strings.ContainsAny(user, "/?#") {
		return address
	}
	return scheme + "://" + afterUser
}

// UserAgent returns a User-Agent in the form in which it is recorded.
func UserAgent(s string) string { return header(s, maxUserAgent) }

func header(value string, limit int) string {
	if value == "-" { // as web servers log a missing one
		return ""
	}
	return event.Cut(value, limit)
}
