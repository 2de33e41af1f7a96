package releases

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// tokenGate is a forge that answers requests with a token with a status. With 200, it serves them.
type tokenGate struct {
	forge   *forge
	status  int
	message string
}

func (g tokenGate) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Header.Get("Authorization") != "" && g.status != http.StatusOK {
		body := strings.NewReader(`{"message": "` + g.message + `"}`)
		return &http.Response{StatusCode: g.status, Body: io.NopCloser(body), Request: req}, nil
	}

	req = req.Clone(req.Context())
	req.Header.Del("Authorization")
	return g.forge.RoundTrip(req)
}

// answerTokens gives the leader a token, and sets GitHub's response to it.
func (l *leader) answerTokens(status int, message string) {
	l.opts.Store.Token = "token"
	l.opts.API.(*webapi.Quota).Transport = tokenGate{l.forge, status, message}
}

func TestNewTokenIsTriedInTheNextRound(t *testing.T) {
	for message, tt := range map[string]struct {
		status    int
		rejected  bool
		forbidden int
	}{
		"accepted":             {status: http.StatusOK},
		"expired":              {status: http.StatusUnauthorized, rejected: true},
		"against the policy":   {status: http.StatusForbidden, forbidden: 1},
		"secondary rate limit": {status: http.StatusForbidden},
		"outage":               {status: http.StatusBadGateway},
	} {
		l := leaderOfMany(t, 1)
		l.after(0)

		l.answerTokens(tt.status, message)
		l.after(minPause)
		got := l.TokenStatus()
		assert.Equal(t, tt.rejected, got.Rejected, "%s: Rejected", message)
		assert.Len(t, got.Forbidden, tt.forbidden, "%s: Forbidden", message)
	}
}

func TestRejectionOfATokenEnds(t *testing.T) {
	for name, end := range map[string]func(*leader){
		"it is replaced":     func(l *leader) { l.opts.Store.Token = "new" },
		"it is removed":      func(l *leader) { l.opts.Store.Token = "" },
		"another node leads": func(l *leader) { l.lead(0) },
		"GitHub accepts it again": func(l *leader) {
			l.answerTokens(http.StatusOK, "")
			l.after(tokenPause)
		},
	} {
		l := leaderOfMany(t, 1)
		l.answerTokens(http.StatusUnauthorized, "")
		l.after(0)
		if !l.TokenStatus().Rejected {
			t.Fatal("the token isn't rejected")
		}

		end(l)
		if l.TokenStatus().Rejected {
			t.Errorf("%s: the token is still rejected", name)
		}
	}
}
