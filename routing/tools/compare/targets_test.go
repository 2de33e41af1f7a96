package compare

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// otherHosts is a transport that responds with a function, and opens no connections.
type otherHosts func(http.ResponseWriter, *http.Request)

func (h otherHosts) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

// storage serves files and redirects, as the old server and as another host.
func storage(t *testing.T) *httptest.Server {
	file := sends("application/gzip", "rocket", false)
	withHeader := func(name, value string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(name, value)
			file(w, r)
		}
	}

	mux := http.NewServeMux()
	mux.Handle("/file", file)
	mux.Handle("/larger", sends("application/gzip", "a larger one", false))
	mux.Handle("/named", withHeader("Content-Disposition", "attachment; filename=rocket.tgz"))
	mux.Handle("/rocket.tgz", withHeader("Content-Disposition", `attachment; filename="rocket.tgz"`))
	mux.Handle("/linked", withHeader("Link", `<https://a.test/1.tgz>; rel="immutable"`))
	mux.HandleFunc("/sign-in", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		w.(http.Flusher).Flush() // so that it has no length
	})
	mux.Handle("/hop", http.RedirectHandler("/file", http.StatusFound))
	mux.Handle("/loop", http.RedirectHandler("/loop", http.StatusFound))
	mux.Handle("/back", http.RedirectHandler("https://get.acme.test/file", http.StatusFound))
	mux.HandleFunc("/limited", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) })

	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server
}

func TestSamplesAreFollowedToTheirEnds(t *testing.T) {
	server := storage(t)
	for _, tt := range []struct {
		path, target string
		accept       bool
		want         Verdict
	}{
		{"/file", "/hop", false, IsRedirect},
		{"/file", "/hop", true, VerifiedRedirect},
		{"/file", "/typo", false, TargetFails},
		{"/file", "/loop", true, TargetFails},
		{"/file", "/larger", true, AnotherContent},
		{"/file", "/back", true, LeadsBack},
		{"/file", "/limited", true, TargetLimits},
		{"/file", "/sign-in", true, AnotherContent},
		{"/file", "/named", true, VerifiedRedirect},
		{"/named", "/file", true, AnotherDisposition},
		{"/named", "/rocket.tgz", true, VerifiedRedirect},
		{"/rocket.tgz", "/file", true, VerifiedRedirect},
		{"/linked", "/file", true, AnotherLink},
		{"/missing", "/missing", false, SameFailure},
		{"/missing", "/file", true, IsServed},
	} {
		c := newComparison(t, server.URL)
		c.opts.Preview, c.opts.AcceptRedirects = redirectsTo(server.URL+tt.target), tt.accept
		c.opts.Targets = nil

		r := run(t, c, "get.acme.test"+tt.path)
		if got := verdictsOf(r); !slices.Equal(got, []Verdict{tt.want}) || (r.FailOnBothSides > 0) != (tt.want == SameFailure) {
			t.Errorf("%s to %s: got %q and %d failures on both sides, want %q", tt.path, tt.target, got, r.FailOnBothSides, tt.want)
		}
	}
}

func TestAPublicServerDoesNotLeadToPrivateAddresses(t *testing.T) {
	transport := newTargetTransport(new(connection).mayFollowTo)
	defer transport.CloseIdleConnections()

	redirect := Answer{Status: http.StatusFound, Location: storage(t).URL + "/file"}
	if end := followOutside(t.Context(), transport, Request{Method: http.MethodGet, URL: "https://get.acme.test/"}, redirect); !end.refused {
		t.Errorf("got %s", end)
	}
}

func TestAPrivateServerDoesNotLeadToLinkLocalAddresses(t *testing.T) {
	var c connection
	c.isPrivate.Store(true)

	for address, want := range map[string]bool{
		"10.0.0.7": true, "::1": true,
		"169.254.0.7": false, "::ffff:169.254.0.7": false, "64:ff9b::169.254.0.7": false, "fe80::7": false, "fe80::7%eth0": false,
	} {
		if got := c.mayFollowTo(netip.MustParseAddr(address)); got != want {
			t.Errorf("%s: got %t", address, got)
		}
	}
}

func TestAScriptIsNoPage(t *testing.T) {
	const script = "#!/bin/sh\n"
	if got := compareHandlers(t, http.MethodGet, sends("text/html", script, false), sends("text/plain", script, false)); got.Verdict != Same {
		t.Errorf("got %q", got.Verdict)
	}
}

func TestAnEndOmitsTheSignedURLsOnItsWay(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/hop", http.RedirectHandler("/file?signature=secret", http.StatusFound))
	mux.Handle("/file", sends("application/gzip", "rocket", false))

	request := Request{Method: http.MethodGet, URL: "https://get.acme.test/"}
	redirect := Answer{Status: http.StatusFound, Location: "https://storage.test/hop"}
	end := followOutside(t.Context(), otherHosts(mux.ServeHTTP), request, redirect)
	if !end.isContent() || strings.Contains(end.String(), "secret") {
		t.Errorf("got %s", end)
	}
}
