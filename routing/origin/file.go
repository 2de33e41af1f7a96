package origin

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"time"
)

const (
	// CheckAgent is the User-Agent of requests that only check whether a file exists.
	CheckAgent = "tallygate-check"

	fileTimeout = 10 * time.Second // with all redirects
)

// Check finds out whether a file can be downloaded. If a HEAD request fails, it requests the first byte with GET, because some
// origins only answer GET, and only a GET response explains an error in its body. An error means that the origin didn't respond,
// or that the gateway isn't allowed to contact it.
func (c *Client) Check(ctx context.Context, address string) (Answer, error) {
	a, err := c.checkWith(ctx, http.MethodHead, address, nil)
	if err == nil && (a.Served() || a.Status == http.StatusTooManyRequests) {
		return a, nil
	}
	return c.checkWith(ctx, http.MethodGet, address, http.Header{"Range": {"bytes=0-0"}})
}

func (c *Client) checkWith(ctx context.Context, method, address string, header http.Header) (Answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, fileTimeout, ErrTimeout)
	defer cancel()
	req, err := newCheckRequest(ctx, method, address, header)
	if err != nil {
		return Answer{}, err
	}

	last := req.URL
	resp, err := c.followUntil(req, func(target *url.URL) bool {
		last = target
		return false
	})

	var a Answer
	wasRedirected := last != req.URL
	switch {
	case err == nil:
		a = AnswerOf(resp)
		_ = resp.Body.Close()
	case wasRedirected: // The origin itself responded; only following its redirect failed.
		a = Answer{Silent: Unreachable(err), RedirectErr: err}
	default:
		return Answer{}, err
	}

	if !SameServer(req.URL, last) {
		a.Host = last.Host
	}
	return a, nil
}

// GetUncounted is like [Client.Get], for a check that needs the content. Like [Client.Check], it doesn't count as a download.
func (c *Client) GetUncounted(ctx context.Context, address string, header http.Header) (*http.Response, error) {
	req, err := newCheckRequest(ctx, http.MethodGet, address, header)
	if err != nil {
		return nil, err
	}
	return Follow(c, req, MaxRedirects, nil)
}

// HeadUncounted is [Client.GetUncounted] with the method HEAD.
func (c *Client) HeadUncounted(ctx context.Context, address string) (*http.Response, error) {
	req, err := newCheckRequest(ctx, http.MethodHead, address, nil)
	if err != nil {
		return nil, err
	}
	return Follow(c, req, MaxRedirects, nil)
}

// newCheckRequest returns a request that an origin can tell from a download. Other gateways don't count requests with Do Not Track.
func newCheckRequest(ctx context.Context, method, address string, header http.Header) (*http.Request, error) {
	req, err := newRequest(ctx, method, address, header)
	if err != nil {
		return nil, err
	}

	req.Header.Set("User-Agent", CheckAgent)
	req.Header.Set("Dnt", "1")
	req.Header.Del("Via") // a check should get the answer that a client gets, and some hosts treat proxies differently
	return req, nil
}

// Unreachable reports whether a request failed because the host didn't respond.
func Unreachable(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && !errors.Is(err, ErrPrivateAddress) && !errors.Is(err, ErrUnresolved)
}
