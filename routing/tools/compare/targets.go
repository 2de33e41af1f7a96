package compare

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/tallygate/tallygate/routing/origin"
)

// End is the final response that a client gets when it follows a redirect out of the domain. Only headers are read.
type End struct {
	Answer
	Error string `json:"error,omitempty"` // why there is no answer

	refused bool // the target's address isn't allowed; see [connection.mayFollowTo]
}

// String returns the end for people.
func (e End) String() string {
	if e.Error != "" {
		return "no answer: " + e.Error
	}
	return e.Answer.String()
}

func (e End) fails() bool { return !e.isContent() && !e.isUnknown() && !e.LeadsBack }

// isUnknown reports whether the end says nothing about what other clients get.
func (e End) isUnknown() bool { return e.refused || e.Status == http.StatusTooManyRequests }

// newTargetTransport returns the transport for other hosts. It uses no proxy, because [origin.Guard] would then check the proxy's
// address instead of the target's.
func newTargetTransport(allows func(netip.Addr) bool) *http.Transport {
	dialer := &net.Dialer{ControlContext: origin.Guard(allows)}
	return &http.Transport{DialContext: dialer.DialContext, DisableCompression: true, MaxIdleConnsPerHost: parallel}
}

// followOutside follows an answer's redirects outside the domain, and returns where they end. It stops at a redirect back to the
// domain, because a different server answers there after the move.
func followOutside(ctx context.Context, transport http.RoundTripper, r Request, a Answer) End {
	if !a.isRedirect() {
		return End{Answer: a}
	}
	start := parseURL(a.Location)
	if start == nil {
		return End{Error: "the target is not a URL"}
	}

	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()

	isDomain := SameServer(parseURL(r.URL))
	last, err := Follow(start, func(u *url.URL) bool { return !isDomain(u) }, func(at *url.URL) (Answer, error) {
		resp, err := transport.RoundTrip(NewRequest(ctx, r.Method, at, r.UserAgent))
		if err != nil {
			return Answer{}, err
		}
		defer resp.Body.Close()
		return answerOf(resp.StatusCode, resp.Header), nil
	})
	if err != nil {
		return End{Error: err.Error(), refused: errors.Is(err, origin.ErrPrivateAddress)}
	}

	to := parseURL(last.Location)
	last.LeadsBack = to != nil && isDomain(to)
	last.Via = nil // the intermediate URLs may contain signatures
	return End{Answer: last}
}
