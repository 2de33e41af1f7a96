package origin

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	// CheckAgent is the User-Agent of requests that only check whether a file exists.
	CheckAgent = "tallygate-check"

	fileTimeout = 10 * time.Second // with all redirects
)

// Answer is the response to a request for a file.
type Answer struct {
	Status  int           // after redirects; zero: unknown
	Host    string        // the host that a redirect led to, if it differs from the requested host
	Silent  bool          // the target of a redirect didn't respond
	Limited bool          // a quota, rate limit or budget is exhausted
	Wait    time.Duration // how long the origin asks us to wait before the next request; zero if unspecified
}

// Served reports whether the file exists and can be downloaded. Status 416 counts as success, because an empty file can't satisfy
// a request for its first byte.
func (a *Answer) Served() bool {
	return a.Status >= 200 && a.Status < 300 || a.Status == http.StatusRequestedRangeNotSatisfiable
}

// Missing reports whether the file doesn't exist.
func (a *Answer) Missing() bool {
	return a.Status == http.StatusNotFound || a.Status == http.StatusGone
}

// Refused reports whether the origin currently fails to serve the file. A missing or private file
// is not a failure.
func (a *Answer) Refused() bool { return a.Limited || a.Silent || !healthy(a.Status) }

// Describe returns a description of the response to a request for a path.
func (a *Answer) Describe(path string) string {
	reason := strings.ToLower(http.StatusText(a.Status))
	if a.Limited {
		reason = "rate limit or quota exceeded"
	}
	text := "answered " + strconv.Itoa(a.Status) + " to " + path
	switch {
	case a.Silent && a.Host != "":
		return "redirected " + path + " to " + a.Host + ", which did not respond"
	case a.Silent:
		return "did not respond in time to " + path
	case a.Host != "":
		text = "redirected " + path + " to " + a.Host + ", which answered " + strconv.Itoa(a.Status)
	}
	if reason == "" {
		return text
	}
	return text + ": " + reason
}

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
		a.Silent = Unreachable(err)
		return a, nil
	}
	if err != nil {
		return a, err
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10)) // reading also allows the connection to be reused
	a.Status = resp.StatusCode
	a.Limited = limited(resp, body)
	if a.Refused() {
		a.Wait = RetryAfter(resp)
	}
	return a, nil
}

// quotaErrors recognizes the reasons that hosts give for a 403 if a quota is exhausted or not paid:
//
//	Backblaze B2      "code": "download_cap_exceeded"
//	GitHub            You have exceeded a secondary rate limit. / This repository is over its data quota.
//	Google Cloud      "reason": "rateLimitExceeded" / <Code>UserProjectAccountProblem</Code> / The billing account … is disabled
//	Google Drive      "reason": "downloadQuotaExceeded"
//	jsDelivr          Package size exceeded the configured limit of 50 MB.
//	S3                <Code>AccountProblem</Code>
//
// A private or missing object has another reason, such as AccessDenied.
var quotaErrors = regexp.MustCompile(`(?i)quota|rate[ _-]?limit|(?:cap|limit)[ _-]?exceeded|exceeded (?:the|your|a) [a-z ]*limit|AccountProblem|billing account`)

// limited reports whether a response means that a quota, rate limit or budget is exhausted.
func limited(resp *http.Response, body []byte) bool {
	switch resp.StatusCode {
	case http.StatusPaymentRequired, http.StatusTooManyRequests:
		return true
	case http.StatusForbidden:
		return resp.Header.Get("X-Ratelimit-Remaining") == "0" || resp.Header.Get("Retry-After") != "" || quotaErrors.Match(body)
	}
	return false
}

// RetryAfter returns how long to wait after a refused request, or zero.
func RetryAfter(resp *http.Response) time.Duration {
	now := time.Now()
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		now = date // times in the header refer to the origin's clock
	}
	after := resp.Header.Get("Retry-After")
	if after == "" && resp.Header.Get("X-Ratelimit-Remaining") == "0" {
		after = resp.Header.Get("X-Ratelimit-Reset") // GitHub; Unix time
	}
	wait, _ := ParseRetryAfter(after, now)
	return max(wait, 0)
}

// ParseRetryAfter parses the value of Retry-After: a number of seconds or a date (RFC 9110 section
// 10.2.3), or what some registries send instead: a Go duration or Unix time. The result may be
// negative. It returns false if there is no valid value.
func ParseRetryAfter(after string, now time.Time) (time.Duration, bool) {
	const unixTime = 1_000_000_000 // larger values are a time, not a duration
	after = strings.TrimSpace(after)
	n, err := strconv.ParseUint(after, 10, 63)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return 1 << 62, true
	case err == nil && n >= unixTime:
		return time.Unix(int64(min(n, 1<<40)), 0).Sub(now), true
	case err == nil:
		return time.Duration(n) * time.Second, true
	}
	// The micro sign may be one byte in Latin-1.
	if wait, err := time.ParseDuration(strings.ToValidUTF8(after, "µ")); err == nil {
		return wait, true
	}
	if at, err := http.ParseTime(after); err == nil {
		return at.Sub(now), true
	}
	return 0, false
}

// Unreachable reports whether a request failed because the host didn't respond.
func Unreachable(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && !errors.Is(err, ErrPrivateAddress) && !errors.Is(err, ErrUnresolved)
}
