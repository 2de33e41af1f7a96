package routing_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/table"
)

func TestFrontPage(t *testing.T) {
	w := newTestGateway(t, func(o *routing.Options) {
		o.Front = func(h *table.Host) http.Handler {
			if h.Name() == "px.acme.com" {
				return nil // disabled
			}
			return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("front page")) })
		}
	})
	for _, c := range []struct {
		name, method, url string
		status            int
	}{
		{"owner's host", "GET", "http://acme.gateway." + base + "/", 200},
		{"query", "GET", "http://acme.gateway." + base + "/?x=y", 200},
		{"image host", "HEAD", "http://acme.docker." + base + "/", 200},
		{"host with a catch-all", "GET", "http://go.acme.com/", 302},
		{"disabled", "GET", "http://px.acme.com/", 404},
		{"other path", "GET", "http://acme.gateway." + base + "/index.html", 404},
		{"other method", "POST", "http://acme.gateway." + base + "/", 404},
		{"pixel host", "GET", "http://static." + base + "/", 404},
		{"unknown host", "GET", "http://nobody.example/", 404},
	} {
		got := httptest.NewRecorder()
		w.ServeHTTP(got, httptest.NewRequest(c.method, c.url, nil))
		if got.Code != c.status {
			t.Errorf("%s: got status %d, want %d", c.name, got.Code, c.status)
		}
	}
	if n := len(w.recorder.events); n != 1 {
		t.Errorf("got %d events, want only the catch-all's event", n)
	}
}
