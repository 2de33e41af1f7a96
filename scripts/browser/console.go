package browser

import "strings"

// IsCanceledRequest reports whether an error in the console only says that the page canceled a request. Pages cancel
// those of panels that are still loading when a filter changes, and htmx logs two errors for each.
//
// It also logs the first of them for a request that failed. The next error, such as htmx:sendError, reports that.
func IsCanceledRequest(message string) bool {
	event, _, _ := strings.Cut(message, ",") // the element follows
	return event == "htmx:afterRequest" || event == "htmx:sendAbort"
}
