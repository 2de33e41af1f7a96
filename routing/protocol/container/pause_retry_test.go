package container

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhichRefusalsAreTriedAgain(t *testing.T) {
	for _, tt := range []struct {
		name, message, remaining string
		login                    bool
		sent                     string
	}{
		{name: "a limit on bursts", message: "Rate exceeded", sent: "[0s 250ms 1.25s]"},
		{name: "with pulls left", remaining: "40;w=21600", sent: "[0s 250ms 1.25s]"},
		{name: "no pulls left", remaining: "0;w=21600", sent: "[0s]"},
		{name: "a message about pulls", message: "You have reached your unauthenticated pull rate limit.", sent: "[0s]"},
		{name: "a message about data", message: "Data limit exceeded", sent: "[0s]"},
		{name: "a login", login: true, sent: "[0s]"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var sent []time.Duration
				p := newPauses(roundTrip(func(*http.Request) (*http.Response, error) {
					sent = append(sent, time.Since(began))
					w := httptest.NewRecorder()
					w.Header().Set("Ratelimit-Remaining", tt.remaining)
					w.WriteHeader(http.StatusTooManyRequests)
					fmt.Fprintf(w, `{"errors":[{"code":"TOOMANYREQUESTS","message":%q}]}`, tt.message)
					return w.Result(), nil
				}))

				transport := p.as(1)
				if tt.login {
					transport = p.forLogin(1)
				}
				req, _ := http.NewRequest(http.MethodGet, "https://registry.test/v2/acme/"+someLayer, nil)
				_, err := transport.RoundTrip(req)
				require.NoError(t, err)

				if got := fmt.Sprint(sent); got != tt.sent {
					t.Errorf("it was sent after %s, want %s", got, tt.sent)
				}
				if got := p.left(pauseKeyOf(1, req)); got != defaultPause {
					t.Errorf("the pause is %v, want %v", got, defaultPause)
				}
			})
		})
	}
}

func TestOtherRequestsWaitForARetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		s := simulate(Options{}, func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) <= 2 {
				w.WriteHeader(http.StatusTooManyRequests)
			}
		})

		first := make(chan *httptest.ResponseRecorder)
		go func() { first <- s.request(http.MethodGet, someLayer) }()
		time.Sleep(300 * time.Millisecond) // into the pause of a second

		expectAnswer(t, s.request(http.MethodGet, "app/blobs/"+digestOfText("other")), http.StatusOK)
		expectAnswer(t, <-first, http.StatusOK)
	})
}
