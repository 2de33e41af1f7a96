package compare

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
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
		{path: "/file", target: "/hop", want: IsRedirect},
		{path: "/file", target: "/hop", accept: true, want: VerifiedRedirect},
		{path: "/file", target: "/typo", want: TargetFails},
		{path: "/file", target: "/loop", accept: true, want: TargetFails},
		{path: "/file", target: "/larger", accept: true, want: AnotherContent},
		{path: "/file", target: "/back", accept: true, want: LeadsBack},
		{path: "/file", target: "/limited", accept: true, want: TargetLimits},
		{path: "/file", target: "/sign-in", accept: true, want: AnotherContent},
		{path: "/file", target: "/named", accept: true, want: VerifiedRedirect},
		{path: "/named", target: "/file", accept: true, want: AnotherDisposition},
		{path: "/named", target: "/rocket.tgz", accept: true, want: VerifiedRedirect},
		{path: "/rocket.tgz", target: "/file", accept: true, want: VerifiedRedirect},
		{path: "/linked", target: "/file", accept: true, want: AnotherLink},
		{path: "/missing", target: "/missing", want: SameFailure},
		{path: "/missing", target: "/file", accept: true, want: IsServed},
	} {
		c := newComparison(t, server.URL)
		c.opts.Preview, c.opts.AcceptRedirects = redirectsTo(server.URL+tt.target), tt.accept
		c.opts.Targets = nil

		r := run(t, c, "get.acme.test"+tt.path)
		assert.Equal(t, []Verdict{tt.want}, verdictsOf(r), "%s to %s (redirects accepted: %t): verdicts", tt.path, tt.target, tt.accept)
		assert.Equal(t, tt.want == SameFailure, r.FailOnBothSides > 0, "%s to %s (redirects accepted: %t): whether both sides fail", tt.path, tt.target, tt.accept)
	}
}

func TestAPublicServerDoesNotLeadToPrivateAddresses(t *testing.T) {
	transport := newTargetTransport(new(connection).mayFollowTo)
	defer transport.CloseIdleConnections()

	redirect := Answer{Status: http.StatusFound, Location: storage(t).URL + "/file"}
	end := followOutside(t.Context(), transport, Request{Method: http.MethodGet, URL: "https://get.acme.test/"}, redirect)
	assert.True(t, end.refused, "the redirect must be refused, but ends with %s", end)
}

func TestAPrivateServerDoesNotLeadToLinkLocalAddresses(t *testing.T) {
	var c connection
	c.isPrivate.Store(true)

	for address, want := range map[string]bool{
		"10.0.0.7": true, "::1": true,
		"169.254.0.7": false, "::ffff:169.254.0.7": false, "64:ff9b::169.254.0.7": false, "fe80::7": false, "fe80::7%eth0": false,
	} {
		assert.Equal(t, want, c.mayFollowTo(netip.MustParseAddr(address)), "whether a redirect to %s may be followed", address)
	}
}

func TestAScriptIsNoPage(t *testing.T) {
	const script = "#!/bin/sh\n"
	got := compareHandlers(t, http.MethodGet, sends("text/html", script, false), sends("text/plain", script, false))
	assert.Equal(t, Same, got.Verdict, "Verdict")
}

func TestAnEndOmitsTheSignedURLsOnItsWay(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/hop", http.RedirectHandler("/file?signature=secret", http.StatusFound))
	mux.Handle("/file", sends("application/gzip", "rocket", false))

	request := Request{Method: http.MethodGet, URL: "https://get.acme.test/"}
	redirect := Answer{Status: http.StatusFound, Location: "https://storage.test/hop"}
	end := followOutside(t.Context(), otherHosts(mux.ServeHTTP), request, redirect)
	assert.True(t, end.isContent(), "the redirects must end with content, not with %s", end)
	assert.NotContains(t, end.String(), "secret", "description of the end")
}
