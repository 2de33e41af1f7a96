package pagetest

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/operate"
	"github.com/tallygate/tallygate/ui/page"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// statusSite serves the public status page for the state that service returns.
func statusSite(t *testing.T, service func() *operate.Service) *site {
	t.Helper()
	return openWith(t, nil, func(ui.Options) http.Handler {
		mux := http.NewServeMux()
		ui.RegisterStatus(mux, operate.StatusOptions{Name: func() string { return "get.example.org" }, Service: func(context.Context) *operate.Service { return service() }, Logger: quiet})
		return mux
	})
}

func TestStatusPage(t *testing.T) {
	one := fake.SampleService()
	one.Regions = one.Regions[1:2]
	down := fake.SampleService()
	down.Regions[0].Up = false
	unknown := fake.SampleService()
	unknown.Regions[0].Known, unknown.Regions[0].Up = false, false
	var state atomic.Pointer[operate.Service]
	s := statusSite(t, state.Load)
	for _, c := range []struct {
		name    string
		service *operate.Service
		says    []string
	}{
		{"all regions up", fake.SampleService(), []string{"All systems operational", "eu-central up", "99.97%", "100%", "23 Nov: 100%", "without data", "30 minutes down"}},
		{"one region", one, []string{"All systems operational"}},
		{"one region down", down, []string{"ap-southeast is not responding", "Downloads continue from the other regions"}},
		{"one region not checked yet", unknown, []string{"All systems operational"}},
		{"no state", nil, []string{"No data yet"}},
		{"no checks yet", &operate.Service{At: fake.Now}, []string{"No data yet"}},
	} {
		state.Store(c.service)
		s.see("/").want("get.example.org").want(c.says...)
	}
}

func TestStatusPageIsCached(t *testing.T) {
	s := statusSite(t, fake.SampleService)
	answer := s.get("/status", "Accept-Encoding", "gzip", "Cookie", "theme=dark")
	equal(t, "Cache-Control", answer.Header.Get("Cache-Control"), "public, max-age=10")
	equal(t, "Content-Security-Policy", answer.Header.Get("Content-Security-Policy"), page.Policy)
	if unzip(t, read(t, answer.Body)) != read(t, s.get("/").Body) {
		t.Error("the page depends on the request")
	}
	s.see(s.see("/").attr("script", "src"))
}
