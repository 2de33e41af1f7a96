package origin

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"
)

const (
	// CheckAgent is the User-Agent of requests that only check whether a file exists.
	CheckAgent = "tallygate-check"

	fileTimeout = 10 * time.Second // with all redirects
)

// FileStatus returns the HTTP status of a file's URL after redirects, or zero if the status is unknown. See [RequestFile].
func FileStatus(ctx context.Context, transport http.RoundTripper, url string) (status int, err error) {
	a, err := RequestFile(ctx, transport, url)
	return a.Status, err
}

// RequestFile checks whether a file can be downloaded. If a HEAD request fails, it requests the first byte with GET, because some
// origins only answer GET, and only a GET response explains an error in its body. An error means that the origin didn't respond,
// or that the gateway isn't allowed to contact it.
func RequestFile(ctx context.Context, transport http.RoundTripper, url string) (Answer, error) {
	a, err := requestFile(ctx, transport, http.MethodHead, url)
	if err == nil && (a.Served() || a.Status == http.StatusTooManyRequests) {
		return a, nil
	}
	return requestFile(ctx, transport, http.MethodGet, url)
}

func requestFile(ctx context.Context, transport http.RoundTripper, method, url string) (a Answer, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, fileTimeout, ErrTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return a, err
	}
	// Other gateways don't count requests with Do Not Track.
	req.Header = http.Header{"User-Agent": {CheckAgent}, "Dnt": {"1"}}
	if method == http.MethodGet {
		req.Header.Set("Range", "bytes=0-0")
	}
	redirected := false
	resp, err := Follow(transport, req, func(next *http.Request) bool {
		redirected = true
		if a.Host = next.URL.Host; SameServer(req.URL, next.URL) {
			a.Host = ""
		}
		return true
	})
	if err != nil && redirected { // The origin itself responded; only following its redirect failed.
		a.Silent, a.RedirectErr = Unreachable(err), err
		return a, nil
	}
	if err != nil {
		return a, err
	}
	defer resp.Body.Close()

	host := a.Host
	a = AnswerOf(resp)
	a.Host = host
	_, _ = io.CopyN(io.Discard, resp.Body, maxReason) // so that the connection can be reused
	return a, nil
}

// Unreachable reports whether a request failed because the host didn't respond.
func Unreachable(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && !errors.Is(err, ErrPrivateAddress) && !errors.Is(err, ErrUnresolved)
}
