package container

import (
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/routing/origin"
)

// follow is [origin.Follow], but reports a redirect that can't be followed as the registry's fault.
func follow(transport http.RoundTripper, req *http.Request, limit int, shouldFollow func(*http.Response) bool) (*http.Response, error) {
	resp, err := origin.Follow(transport, req, limit, shouldFollow)
	if errors.Is(err, origin.ErrBadRedirect) {
		return nil, badAnswer("%w", err)
	}
	return resp, err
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
