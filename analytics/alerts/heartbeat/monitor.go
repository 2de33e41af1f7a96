package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/trust"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/routing/origin"
)

const (
	requestTimeout = 20 * time.Second
	maxResponse    = 4 << 10 // bytes that are read
)

var errInvalidURL = &safeguard.FieldError{Field: "url", Message: "must be the ping or push URL that your monitor shows, beginning with https:// or http://"}

// otherSignal matches the URLs of a check at Healthchecks that also answer "OK", but don't mark it as up.
var otherSignal = regexp.MustCompile(`/[0-9a-f-]{36}(/start|/fail|/log)/?$`)

// Check validates a setting that an operator has entered, and returns it in the form that is stored. Error: [*safeguard.FieldError].
func Check(monitor safeguard.Heartbeat) (safeguard.Heartbeat, error) {
	monitor.URL = strings.TrimSpace(monitor.URL)

	u, err := url.Parse(monitor.URL)
	isWebURL := err == nil && u.Hostname() != "" && (u.Scheme == "https" || u.Scheme == "http")
	if !isWebURL || strings.Contains(monitor.URL, " ") || len(monitor.URL) > catalog.MaxLongTextBytes {
		return monitor, errInvalidURL
	}

	if m := otherSignal.FindStringSubmatch(u.Path); m != nil {
		return monitor, &safeguard.FieldError{Field: "url", Message: "doesn't report success; remove " + m[1] + " from its end"}
	}
	return monitor, nil
}

// Send requests a monitor's URL once, and returns an error unless the monitor accepts the heartbeat. Errors contain neither the
// URL nor the response, which may repeat the URL.
func (s *Sender) Send(ctx context.Context, monitor safeguard.Heartbeat) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, monitor.URL, nil)
	if err != nil {
		return errInvalidURL
	}
	req.Header.Set("User-Agent", "tallygate")
	req.Header.Set("Cache-Control", "no-cache")

	resp, err := s.client.Do(req)
	if err != nil {
		return connectionError(err)
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return connectionError(err)
	}
	return refusal(resp.StatusCode, body)
}

// quoted matches the parts of a malformed response that net/http puts into its errors.
var quoted = regexp.MustCompile(` ?".*"`)

func connectionError(err error) error {
	switch {
	case errors.Is(err, origin.ErrPrivateAddress), errors.Is(err, origin.ErrUnresolved):
		return errors.New("the monitor has a private address; to allow that, start the nodes with --allow-private-origins")
	case errors.Is(err, origin.ErrTimeout), errors.Is(err, context.DeadlineExceeded):
		return errors.New("the monitor didn't respond in time; check that it runs, and that no firewall blocks it")
	}

	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	return errors.New("cannot reach the monitor: " + trust.Explain(quoted.ReplaceAllString(err.Error(), "")))
}

// Responses that can have status 200, although the monitor has ignored the request.
var (
	unknownCheck = regexp.MustCompile(`^OK \(not found\)`)       // healthchecks.io
	rateLimited  = regexp.MustCompile(`^OK \(rate[ -]limited\)`) // healthchecks.io

	// Uptime Kuma answers "ok": false for an unknown or paused monitor, with an HTTP status that depends on its version. Cronly
	// answers "status": "error".
	notOK = regexp.MustCompile(`^\s*\{[^{]*("ok"\s*:\s*false|"status"\s*:\s*"error")`)

	// Uptime Kuma serves its HTML dashboard at unknown paths. An operator may also have copied the URL of an SVG badge.
	webPage = regexp.MustCompile(`(?i)^\s*<(!doctype html|html|svg)`)
)

// refusal returns why a response doesn't confirm a heartbeat, or nil.
func refusal(status int, body []byte) error {
	const copyURL = "copy its ping or push URL again"

	switch {
	case notOK.Match(body):
		return errors.New("the monitor refused the heartbeat; resume the check there if it is paused, or " + copyURL)
	case status == http.StatusNotFound, unknownCheck.Match(body):
		return errors.New("the monitor doesn't know this check; " + copyURL)
	case status == http.StatusTooManyRequests, rateLimited.Match(body):
		return errors.New("the monitor ignored the heartbeat because it gets too many; wait a minute, and use this URL for nothing else")
	case status/100 == 3:
		return errors.New("the monitor redirects the request; use the final URL, which must work without signing in")
	case status == http.StatusUnauthorized, status == http.StatusMethodNotAllowed:
		return fmt.Errorf("the monitor returned status %d; use one that accepts a GET request with its secret in the URL", status)
	case status/100 != 2:
		return fmt.Errorf("the monitor returned status %d; check that it works, or %s", status, copyURL)
	case webPage.Match(body):
		return errors.New("the monitor returned a web page instead of a confirmation; " + copyURL)
	}
	return nil
}
