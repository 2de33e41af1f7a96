package container

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/table"
)

// simulated is a handler whose registry is a function, so that it works in simulated time. It serves acme/app and acme/tool.
type simulated struct {
	*Handler

	mu     sync.Mutex // guards the fields below
	asked  []string   // the methods of the requests within repositories
	events []event.Event
}

// simulate returns a handler with a registry that takes 10 ms for each answer.
func simulate(opts Options, registry http.HandlerFunc) *simulated {
	s := new(simulated)
	opts.Origins = fakeOrigins(func(r *http.Request) (*http.Response, error) {
		time.Sleep(10 * time.Millisecond)
		w := httptest.NewRecorder()
		if r.URL.Path != "/v2/" {
			s.mu.Lock()
			s.asked = append(s.asked, r.Method)
			s.mu.Unlock()
			registry(w, r)
		}

		resp := w.Result()
		resp.Request = r
		return resp, nil
	})
	s.Handler = New(opts)
	return s
}

// request sends a request for a path below /v2/acme/. header has names and values in turn.
func (s *simulated) request(method, path string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "/v2/acme/"+path, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}

	images := host(
		catalog.Image{Registry: "registry.test", Repository: "acme/app", AlwaysProxy: true},
		catalog.Image{Registry: "registry.test", Repository: "acme/tool", AlwaysProxy: true})

	w := httptest.NewRecorder()
	s.serve(w, r, images, func(_ *table.Rule, fill func(*event.Event)) {
		var e event.Event
		fill(&e)

		s.mu.Lock()
		defer s.mu.Unlock()
		s.events = append(s.events, e)
	})
	return w
}

// expectAsked compares the methods of the registry's requests. No request may be running.
func (s *simulated) expectAsked(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(s.asked, " "); got != want {
		t.Errorf("the registry got %q, want %q", got, want)
	}
}

func expectAnswer(t *testing.T, w *httptest.ResponseRecorder, status int) {
	t.Helper()
	if w.Code != status {
		t.Errorf("got %d, want %d: %s", w.Code, status, w.Body)
	}
}

func digestOfText(text string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text))) }
