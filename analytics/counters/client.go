package counters

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
)

const (
	requestTimeout = time.Minute
	maxAnswer      = 32 << 20
	maxReason      = 300 // characters

	// userAgent names the client, as GitHub and crates.io require.
	userAgent = "tallygate (https://github.com/tallygate/tallygate)"
)

var (
	errMissing = errors.New("not found")
	errFormat  = errors.New("unexpected response")
	errToken   = errors.New("token rejected")
	errEmpty   = errors.New("nothing to count")
)

// limitError is returned if the service accepts no requests until a time.
type limitError struct{ until time.Time }

func (e *limitError) Error() string {
	return "rate limit reached until " + e.until.Format(time.RFC3339)
}

// refusedError is an error status of a service, with its reason for people if it has one.
type refusedError struct {
	status int
	reason string
}

func (e *refusedError) Error() string {
	return strings.TrimSpace(fmt.Sprint("status ", e.status, " ", e.reason))
}
func (e *refusedError) Unwrap() error { return errFormat }

// refusalOf returns the error for a status, with the reason in the body if there is one.
func refusalOf(resp *http.Response) *refusedError {
	var body struct{ Message, Detail string }
	_ = json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&body) // it may be a page
	reason := strings.Join(strings.Fields(cmp.Or(body.Message, body.Detail)), " ")
	if letters := []rune(reason); len(letters) > maxReason {
		reason = string(letters[:maxReason]) + "…"
	}
	return &refusedError{resp.StatusCode, reason}
}

// isTooMuch reports whether a request may work for a smaller part: the service needed too long, or the response
// was cut at maxAnswer.
func isTooMuch(err error) bool {
	var refused *refusedError
	if errors.As(err, &refused) {
		return refused.status >= http.StatusInternalServerError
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

// client sends the requests of one reading.
type client struct {
	transport http.RoundTripper
	api       string
	token     string // empty: none
	now       func() time.Time
	wait      func(ctx context.Context) error // before each request

	// former returns the history of a repository under its former name, which has any of the assets, or nil.
	former func(assets map[int64]int64) *History

	requests int // sent so far

	// until is when further requests are allowed, if the last response said that none are left.
	until time.Time

	// refused is set if the service refuses the token for this repository. The token is then left out, because
	// everybody may read public ones. Limits apply only to requests without it.
	refused error
}

// get decodes the JSON response for a path or URL of the API. Errors: errMissing, errFormat, errToken,
// [*limitError], [*refusedError], those of the transport.
//
// Organizations on GitHub can refuse kinds of tokens (403), also for their public repositories.
func (c *client) get(ctx context.Context, path string, into any) (http.Header, error) {
	header, err := c.request(ctx, path, into)
	var refused *refusedError
	if c.token == "" || !errors.As(err, &refused) || refused.status != http.StatusForbidden {
		if c.refused != nil && errors.Is(err, errMissing) {
			err = c.refused // it is private
		}
		return header, err
	}
	c.token, c.refused = "", err
	return c.get(ctx, path, into)
}

func (c *client) request(ctx context.Context, path string, into any) (http.Header, error) {
	if !c.until.IsZero() {
		return nil, &limitError{c.until}
	}
	if err := c.wait(ctx); err != nil {
		return nil, err
	}
	c.requests++
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, origin.ErrTimeout)
	defer cancel()
	if strings.HasPrefix(path, "/") {
		path = c.api + path
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"User-Agent": {userAgent}, "Accept": {"application/json"}}
	if c.token != "" && strings.HasPrefix(path, c.api+"/") {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := origin.Follow(c.transport, req, nil) // a renamed repository redirects
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if until := resetTime(resp, c.now()); !until.IsZero() {
		now := c.now() // the clocks may differ
		c.until = later(now.Add(time.Minute), until)
	}
	switch {
	case resp.StatusCode == http.StatusOK:
		if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(into); err != nil {
			return nil, fmt.Errorf("%w: %w", errFormat, err)
		}
		return resp.Header, nil
	case resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusGone:
		return nil, errMissing
	case resp.StatusCode == http.StatusUnauthorized && c.token != "":
		return nil, errToken
	case !c.until.IsZero():
		return nil, &limitError{c.until}
	}
	refused := refusalOf(resp)
	if strings.Contains(strings.ToLower(refused.reason), "rate limit") { // GitHub's secondary limits may have no header
		c.until = c.now().Add(10 * time.Minute)
		return nil, &limitError{c.until}
	}
	return nil, refused
}
