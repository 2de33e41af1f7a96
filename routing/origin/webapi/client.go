// Package webapi reads the JSON APIs of services such as GitHub within their limits, and keeps the results in the
// catalog, so that every node has them.
package webapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
)

const (
	requestTimeout = time.Minute
	maxAnswer      = 32 << 20
	maxReason      = 300 // characters

	// MinPause is the shortest wait after a limit is reached, even if the service resets it sooner.
	MinPause = time.Minute

	// UserAgent names the client, as GitHub and crates.io require.
	UserAgent = "tallygate (https://github.com/tallygate/tallygate)"
)

// Errors of [Client.Get].
var (
	ErrMissing = errors.New("not found")
	ErrFormat  = errors.New("unexpected response")
	ErrToken   = errors.New("token rejected")
)

// LimitError is returned if a rate limit is reached. The service accepts no further requests before Until.
type LimitError struct{ Until time.Time }

func (e *LimitError) Error() string {
	return "rate limit reached until " + e.Until.Format(time.RFC3339)
}

// RefusedError is an error status of a service, with the service's explanation, if any.
type RefusedError struct {
	Status int
	Reason string
}

func (e *RefusedError) Error() string {
	return strings.TrimSpace(fmt.Sprint("status ", e.Status, " ", e.Reason))
}
func (e *RefusedError) Unwrap() error { return ErrFormat }

// refusalOf returns the error for a status, with the reason in the body if there is one.
func refusalOf(resp *http.Response) *RefusedError {
	var body struct{ Message, Detail string }
	_ = json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&body) // the body may be HTML
	reason := strings.Join(strings.Fields(cmp.Or(body.Message, body.Detail)), " ")
	if letters := []rune(reason); len(letters) > maxReason {
		reason = string(letters[:maxReason]) + "…"
	}
	return &RefusedError{resp.StatusCode, reason}
}

// isTooMuch reports whether a failed request may succeed with a smaller page: the service took too long or returned a 5xx status,
// or the response was truncated at maxAnswer.
func isTooMuch(err error) bool {
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return refused.Status >= http.StatusInternalServerError
	}
	return errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, origin.ErrTimeout)
}

// later returns the later of two times.
func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Client sends one series of requests to an API, such as the requests for a project's releases.
type Client struct {
	Transport http.RoundTripper
	API       string
	Token     string // empty: none
	Now       func() time.Time
	Wait      func(ctx context.Context) error // before each request

	// AnyToken makes the client continue without its token if the service rejects the token, for example because it has expired.
	AnyToken bool

	// OnToken, unless nil, is called with the error if the service refuses the token, and with nil if it accepts it.
	OnToken func(refusal error)

	Requests int // sent so far

	// Until is set if the last response said that the rate limit is used up. It is the time when requests are allowed again.
	Until time.Time

	// Refused is set if the service refuses the token for this repository. The client then continues without the token, because
	// anyone may read public repositories. Rate limits that it meets afterwards apply only to anonymous requests.
	Refused error
}

// Get decodes the JSON response for a path or URL of the API. Errors: ErrMissing, ErrFormat, ErrToken, [*LimitError],
// [*RefusedError], or an error from the transport.
//
// If the token is refused with 403, Get retries without it, because GitHub organizations can refuse certain kinds of tokens even
// for their public repositories.
func (c *Client) Get(ctx context.Context, path string, into any) (http.Header, error) {
	header, err := c.request(ctx, path, into)
	if c.Token != "" && (err == nil || errors.Is(err, ErrToken)) {
		c.reportToken(err)
	}

	forbidden := isForbidden(err) || c.AnyToken && errors.Is(err, ErrToken)
	if c.Token == "" || !forbidden {
		if c.Refused != nil && errors.Is(err, ErrMissing) {
			err = c.Refused // the repository is private
		}
		return header, err
	}

	c.Token, c.Refused = "", err
	header, err = c.Get(ctx, path, into)
	if isForbidden(c.Refused) && !isForbidden(err) { // a blocked or private repository says nothing about the token
		c.reportToken(c.Refused)
	}
	return header, err
}

func isForbidden(err error) bool {
	refused, ok := errors.AsType[*RefusedError](err)
	return ok && refused.Status == http.StatusForbidden
}

func (c *Client) reportToken(refusal error) {
	if c.OnToken != nil {
		c.OnToken(refusal)
	}
}

func (c *Client) request(ctx context.Context, path string, into any) (http.Header, error) {
	if !c.Until.IsZero() {
		return nil, &LimitError{c.Until}
	}
	if err := c.Wait(ctx); err != nil {
		return nil, err
	}
	c.Requests++
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, origin.ErrTimeout)
	defer cancel()
	if strings.HasPrefix(path, "/") {
		path = c.API + path
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"User-Agent": {UserAgent}, "Accept": {"application/json"}}
	if c.Token != "" && strings.HasPrefix(path, c.API+"/") {
		req.Header.Set("Authorization", "Bearer "+c.Token)
	}
	resp, err := origin.Follow(c.Transport, req, origin.MaxRedirects, nil) // a renamed repository redirects
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if until := resetTime(resp, c.Now()); !until.IsZero() {
		now := c.Now() // wait at least MinPause, because the service's clock may differ from ours
		c.Until = later(now.Add(MinPause), until)
	}
	switch {
	case resp.StatusCode == http.StatusOK:
		if err := decode(io.LimitReader(resp.Body, maxAnswer), into); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrFormat, err)
		}
		return resp.Header, nil
	case resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusGone:
		return nil, ErrMissing
	case resp.StatusCode == http.StatusUnauthorized && c.Token != "":
		return nil, ErrToken
	case !c.Until.IsZero():
		return nil, &LimitError{c.Until}
	}
	refused := refusalOf(resp)
	if strings.Contains(strings.ToLower(refused.Reason), "rate limit") { // GitHub's secondary limits may have no header
		c.Until = c.Now().Add(10 * time.Minute)
		return nil, &LimitError{c.Until}
	}
	return nil, refused
}

// resetTime returns when requests are allowed again, if the response says that a rate limit is used up. Otherwise, it returns the
// zero time. GitHub reports a rate limit with 403 or 429, and other services with 429.
func resetTime(resp *http.Response, now time.Time) time.Time {
	refused := resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode == http.StatusForbidden || resp.StatusCode == http.StatusServiceUnavailable
	none := resp.Header.Get("X-Ratelimit-Remaining") == "0"
	if refused {
		// A wait of decades is a mistake.
		if wait, ok := origin.ParseRetryAfter(resp.Header.Get("Retry-After"), now); ok && wait <= math.MaxInt32*time.Second {
			return now.Add(wait)
		}
	}
	if reset, err := strconv.ParseInt(resp.Header.Get("X-Ratelimit-Reset"), 10, 64); err == nil && none {
		return time.Unix(reset, 0)
	}
	if resp.StatusCode == http.StatusTooManyRequests {
		return now.Add(time.Hour)
	}
	return time.Time{}
}
