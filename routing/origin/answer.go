package origin

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Answer is the response to a request for a file.
type Answer struct {
	Status  int           // after redirects; zero: unknown
	Host    string        // the host that a redirect led to, if it differs from the requested host
	Silent  bool          // the target of a redirect didn't respond
	IsPage  bool          // the content is a web page
	IsJSON  bool          // it is labelled as JSON
	Limited bool          // a quota, rate limit or budget is exhausted
	Wait    time.Duration // how long the origin asks us to wait before the next request; zero if unspecified

	// Temporary is true for an error that says nothing about the file: a timeout, a request to wait, or a challenge for robots.
	// Unlike a limit, it may concern only the gateway, while clients get the file.
	Temporary bool

	RedirectErr error // why a redirect couldn't be followed, or nil
}

// AnswerOf judges a response. The response's body can still be read afterwards.
func AnswerOf(resp *http.Response) Answer {
	a := Answer{Status: resp.StatusCode, Limited: limited(resp), IsPage: strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html")}
	a.IsJSON = strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json")
	if a.Refused() {
		a.Wait = RetryAfter(resp)
	}

	isChallenge := resp.Header.Get("Cf-Mitigated") != ""
	a.Temporary = a.Status >= http.StatusBadRequest && (a.Status == http.StatusRequestTimeout || isChallenge || asksToWait(resp))
	return a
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

// Withheld reports whether an origin that works won't give out the file, because it is missing or private. The status alone
// doesn't show that: S3 answers 403 for a deleted file, and Backblaze for an exhausted quota.
func (a *Answer) Withheld() bool {
	isClientError := a.Status >= http.StatusBadRequest && a.Status < http.StatusInternalServerError
	return isClientError && !a.Served() && !a.Limited && !a.Temporary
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

// quotaErrors recognizes the reasons that hosts give for a 403 if a quota is exhausted or not paid:
//
//	Azure             <Code>AccountIsDisabled</Code>
//	Backblaze B2      "code": "download_cap_exceeded"
//	GitHub            You have exceeded a secondary rate limit. / This repository is over its data quota.
//	Google Cloud      "reason": "rateLimitExceeded" / <Code>UserProjectAccountProblem</Code> / The billing account … is disabled
//	Google Drive      "reason": "downloadQuotaExceeded"
//	jsDelivr          Package size exceeded the configured limit of 50 MB.
//	S3                <Code>AccountProblem</Code>
//
// A private or missing object has another reason, such as AccessDenied.
var quotaErrors = regexp.MustCompile(`(?i)quota|rate[ _-]?limit|(?:cap|limit)[ _-]?exceeded|exceeded (?:the|your|a) [a-z ]*limit|AccountProblem|AccountIsDisabled|billing account`)

// limited reports whether a response means that a quota, rate limit or budget is exhausted.
func limited(resp *http.Response) bool {
	switch resp.StatusCode {
	case http.StatusPaymentRequired, http.StatusTooManyRequests:
		return true
	case http.StatusForbidden:
		return asksToWait(resp) || quotaErrors.MatchString(reasonOf(resp))
	}
	return false
}

func asksToWait(resp *http.Response) bool {
	return resp.Header.Get("Retry-After") != "" || resp.Header.Get("X-Ratelimit-Remaining") == "0"
}

// maxReason is how many bytes of an error's body are searched for its reason.
const maxReason = 4 << 10

var pageHeadings = regexp.MustCompile(`(?is)<title>.*?</title>|<h1.*?</h1>`)

// reasonOf returns the beginning of a response's body, and leaves the body readable. Of a page it returns only the headings. Errors
// often repeat the URL, so it removes the names that would read as a reason, such as that of a project called ratelimit.
func reasonOf(resp *http.Response) string {
	start, _ := io.ReadAll(io.LimitReader(resp.Body, maxReason)) // a part of the reason is better than none
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), resp.Body), resp.Body}

	reason := string(start)
	if strings.HasPrefix(http.DetectContentType(start), "text/html") {
		reason = strings.Join(pageHeadings.FindAllString(reason, -1), " ")
	}
	if resp.Request == nil {
		return reason
	}
	for _, name := range append(strings.Split(resp.Request.URL.Path, "/"), resp.Request.URL.Hostname()) {
		if quotaErrors.MatchString(name) {
			reason = strings.ReplaceAll(reason, name, "")
		}
	}
	return reason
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
