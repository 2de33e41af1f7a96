package variables

import "github.com/tallygate/tallygate/routing/event"

// maxUserAgent is the length of the longest recorded User-Agent, in bytes.
const maxUserAgent = 1024

// UserAgent returns a User-Agent in the form in which it is recorded.
func UserAgent(s string) string { return header(s, maxUserAgent) }

func header(value string, limit int) string {
	if value == "-" { // web servers log a missing header as "-"
		return ""
	}
	return event.Cut(value, limit)
}
