package container

import (
	"io"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/routing/origin"
)

// follow sends a request, and follows each redirect for which the function "inside" returns true. hops is the maximum number of
// redirects.
func follow(transport http.RoundTripper, req *http.Request, hops int, inside func(*http.Response) bool) (*http.Response, error) {
	for {
		resp, err := transport.RoundTrip(req)
		if err != nil || !origin.IsRedirect(resp.StatusCode) || !inside(resp) {
			return resp, err
		}

		hops--
		if hops < 0 {
			discard(resp)
			return nil, badAnswer("it redirects without end")
		}

		req, err = origin.Next(resp)
		discard(resp)
		if err != nil {
			return nil, badAnswer("%w", err)
		}
	}
}

// discard closes a response's body. It reads short ones first, so that the connection can be
// reused.
func discard(resp *http.Response) {
	if resp.ContentLength > 0 && resp.ContentLength <= 4<<10 {
		_, _ = io.CopyN(io.Discard, resp.Body, resp.ContentLength)
	}
	_ = resp.Body.Close()
}

// leadsToRegistry reports whether a response redirects to another registry's API, which may require
// authentication although this one doesn't.
func leadsToRegistry(resp *http.Response) bool {
	if !origin.IsRedirect(resp.StatusCode) {
		return false
	}
	to, _, err := origin.Location(resp)
	return err == nil && !origin.SameServer(to, resp.Request.URL) && strings.HasPrefix(to.Path, "/v2/")
}
