package pagetest

import (
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/operate"
	"github.com/tallygate/tallygate/ui/page"
)

// statusSite serves the public status page for a given state.
func statusSite(t *testing.T, service *operate.Service, name string) *site {
	t.Helper()
	mux := http.NewServeMux()
	ui.RegisterStatus(mux, operate.StatusOptions{Name: func() string { return name }, Service: func(context.Context) *operate.Service { return service }, Logger: quiet})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return &site{t: t, server: server, client: server.Client(), opts: fake.Sample()}
}

func TestStatusPage(t *testing.T) {
	one := fake.SampleService()
	one.Regions = one.Regions[1:2]
	down := fake.SampleService()
	down.Regions[0].Up = false
	for _, c := range []struct {
		name    string
		service *operate.Service
		says    []string
	}{
		{"all regions up", fake.SampleService(), []string{"All systems operational", "eu-central up", "99.97%", "100%", "23 Nov: 100%", "without data", "30 minutes down"}},
		{"one region", one, []string{"All systems operational"}},
		{"one region down", down, []string{"ap-southeast is not responding", "Downloads continue from the other regions"}},
		{"no state", nil, []string{"No data yet"}},
		{"no checks yet", &operate.Service{At: fake.Now}, []string{"No data yet"}},
	} {
		s := statusSite(t, c.service, "get.example.org")
		d := s.page("/", http.StatusOK)
		for _, want := range append(c.says, "get.example.org") {
			if !d.says(want) {
				t.Errorf("%s: the page lacks %q", c.name, want)
			}
		}
	}
}

func TestStatusPageIsCached(t *testing.T) {
	s := statusSite(t, fake.SampleService(), "get.example.org")
	get := func(encoding string) string {
		r := s.request(http.MethodGet, "/", "")
		r.Header.Set("Accept-Encoding", encoding)
		answer := s.do(r)
		if cached := answer.Header.Get("Cache-Control"); cached != "public, max-age=10" || answer.Header.Get("Content-Security-Policy") != page.Policy {
			t.Errorf("headers: %v", answer.Header)
		}
		var body io.Reader = answer.Body
		if encoding == "gzip" {
			var err error
			if body, err = gzip.NewReader(body); err != nil {
				t.Fatal(err)
			}
		}
		text, err := io.ReadAll(body)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	if plain, zipped := get("identity"), get("gzip"); plain != zipped || !strings.Contains(plain, "eu-central") {
		t.Error("the compressed page is different")
	}
}
