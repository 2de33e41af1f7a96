package browser

import "strings"

// IsCanceledRequest reports whether a console error merely means that the page canceled a request. When a filter changes, pages
// cancel the requests of panels that are still loading, and htmx logs htmx:afterRequest and htmx:sendAbort for each.
//
// htmx also logs htmx:afterRequest when a request fails. Ignoring it is safe, because another error, such as htmx:sendError,
// follows.
func IsCanceledRequest(message string) bool {
	event, _, _ := strings.Cut(message, ",") // the element follows
	return event == "htmx:afterRequest" || event == "htmx:sendAbort"
}
