package routing_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

func TestExplanationsAgreeWithTheGatewayAboutReleases(t *testing.T) {
	const download = testProject + "/releases/download/"
	p := catalog.Package{
		Withdrawn: []catalog.Withdrawal{{Version: "1.4.2", Reason: "Broken"}},
		Routes: []catalog.Route{
			{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new(download + "v{version}/{file}")},
			{IncomingPath: "/named/{file}", OutgoingURL: new("https://files.test/{file}")},
			{IncomingPath: "/stable.tgz", OutgoingURL: new(download + "v1.4.2/linux.tgz")},
			{IncomingPath: "/newest.tgz", OutgoingURL: new(testProject + "/releases/latest/download/linux.tgz")},
			{IncomingPath: "/site/*", OutgoingURL: new("https://acme.test/*")},
			{IncomingPath: "/feed/{version}", Kind: catalog.CheckRoute, OutgoingURL: new("https://acme.test/feed")},
		},
	}
	files := []releases.File{{Name: "linux.tgz"}}
	g := gatewayWithReleases(t, p, &releases.List{
		Marked:   "v1.4.2",
		Releases: []releases.Release{{Tag: "v1.4.2", Files: files}, {Tag: "v1.4.1", Files: files}},
	})

	previewer, err := routing.NewPreviewer(g.Gateway)
	require.NoError(t, err)
	rules, err := table.Build(storeWith(p).View(), table.Options{})
	require.NoError(t, err)
	explain := func(path string) table.Explanation {
		return previewer.Explain(t.Context(), rules, routing.Question{Method: http.MethodGet, URL: "go.acme.com" + path})
	}

	for _, tt := range []struct{ name, path string }{
		{name: "in a variable", path: "/dl/1.4.2/linux.tgz"},
		{name: "in the query", path: "/named/linux.tgz?version=1.4.2"},
		{name: "in the file name", path: "/named/rocket-1.4.2-linux-amd64.tgz"},
		{name: "with a revision", path: "/site/pool/rocket_1.4.2-1_amd64.deb"},
		{name: "in a folder", path: "/site/1.4.2/rocket-cuda12.1.tgz"},
		{name: "in the outgoing URL", path: "/stable.tgz"},
	} {
		t.Run("withdrawn version "+tt.name, func(t *testing.T) {
			assert.Regexp(t, "^410 ", g.ask(t, http.MethodGet, tt.path), "the gateway's response")

			e := explain(tt.path)
			assert.Contains(t, e.Failure, "The response is 410 Gone, because rocket 1.4.2 was withdrawn: Broken", "explained failure")
		})
	}

	for _, tt := range []struct{ name, path, location string }{
		{name: "another version", path: "/dl/1.4.1/linux.tgz", location: download + "v1.4.1/linux.tgz"},
		{name: "another spelling", path: "/dl/v1.4.1/linux.tgz", location: download + "v1.4.1/linux.tgz"},
		{name: "the host's latest link", path: "/newest.tgz", location: download + "v1.4.1/linux.tgz"},
		{name: "the manual of a withdrawn version", path: "/site/docs/1.4.2/index.html", location: "https://acme.test/docs/1.4.2/index.html"},
		{name: "the Helm index of a withdrawn release", path: "/dl/1.4.2/index.yaml", location: download + "v1.4.2/index.yaml"},
		{name: "an update check", path: "/feed/1.4.2", location: "https://acme.test/feed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			assert.Contains(t, g.ask(t, http.MethodGet, tt.path), "302 "+tt.location, "the gateway's response")

			e := explain(tt.path)
			assert.Empty(t, e.Failure, "explained failure")
			assert.Equal(t, tt.location, e.Location, "explained location")
		})
	}
}

func TestSummaries(t *testing.T) {
	s := newSite(t, true)
	s.origins["down.test"] = true

	for address, want := range map[string]string{
		"GET go.acme.com/dl/latest/" + program: "The latest version is 1.3.0.",
		"GET go.acme.com/get":                  "The route fills in the version 1.3.0.",
		"GET go.acme.com/newest":               "The host's latest release was withdrawn, so clients get an earlier one.",
		"GET go.acme.com/get.sh":               "The gateway sends the file itself, unless it is too large.",
		"GET go.acme.com/safe/a.tgz":           "down.test is down. Clients from CN get a mirror.",
		"GET go.acme.com/q?v=..":               "The request can't be redirected",
		"GET go.acme.com/install.sh":           "This is the install script of rocket.",
		"GET go.acme.com/":                     "the front page of go.acme.com.",
		"GET go.acme.com/dll/1.3.0/a.tgz":      "so the response is 404. The nearest is /dl/{version}/{file}.",
		"GET go.acme.com/simple/rockit/":       "The nearest is /simple/rocket/.",
		"GET go.acme.com/v2/rockit/tags/list":  "NAME_UNKNOWN. The nearest is rocket.",
		"GET og.acme.com/get":                  "Did you mean the host go.acme.com?",
		"GET pending.test/":                    "acme has packages there, but the domain is neither verified nor added by an operator.",
		"GET Bücher.test/":                     "xn--bcher-kva.test is not served",
		"GET http://%zz/":                      "This is not a URL.",

		"GET go.acme.com/v2/rocket/manifests/1.4.0":  "was withdrawn: Broken",
		"GET go.acme.com/v2/private/manifests/1.4.0": "was withdrawn: Broken",
		"GET go.acme.com/v2/private/manifests/1.3.0": "Clients without credentials get 401",

		"POST go.acme.com/events":                "The event /events of acme/usage serves it.",
		"POST go.acme.com/package-event/install": "This is an npm install event",
	} {
		method, url, _ := strings.Cut(address, " ")
		assert.Contains(t, s.explain(routing.Question{Method: method, URL: url}).Summary, want, address)
	}
}

func TestExplanationNamesTheClientsMirror(t *testing.T) {
	s := newSite(t, false)
	from := func(place catalog.Place) table.Explanation {
		return s.explain(routing.Question{Method: http.MethodGet, URL: "go.acme.com/safe/a.tgz", Client: &place})
	}

	assert.Equal(t, "https://copy.test/a.tgz", from(catalog.Place{Country: "CN"}).Location)
	assert.Contains(t, from(catalog.Place{Country: "CN"}).Summary, "This client gets the mirror for CN.")
	assert.Contains(t, from(catalog.Place{Country: "DE"}).Summary, "No mirror is for this client.")
	assert.Contains(t, from(catalog.Place{Addr: netip.IPv6Loopback()}).Summary, "whose country is unknown.")

	s.origins["https://copy.test/a.tgz"] = true
	assert.Contains(t, from(catalog.Place{Country: "CN"}).Summary, "copy.test lacks this file. So this client gets the general origin.")
}

func TestPrivateImageIsNotCalledFailing(t *testing.T) {
	e := newSite(t, false).explain(routing.Question{Method: http.MethodGet, URL: "go.acme.com/v2/private/manifests/1.3.0"})
	assert.False(t, e.Fails, e.Summary)
}

func TestStrangersLearnNothingFromAnExplanation(t *testing.T) {
	s := newSite(t, true)
	stranger := func(string, *catalog.Package) bool { return false }

	for _, a := range addresses() {
		e := s.explain(routing.Question{Method: a.method, URL: a.url, Viewer: stranger})
		told := strings.ReplaceAll(fmt.Sprint(e.Summary, e.Failure, e.Location, e.Candidates, e.NearestHosts), e.Host, "")

		assert.NotRegexp(t, `rocket|usage|Broken|git\.test|\{file\}|acme`, told, a.url)
		assert.Nil(t, e.Package, a.url)
	}
	assert.Zero(t, s.asked.Load(), "requests to origins")
}

func TestExplanationsRecordNothing(t *testing.T) {
	s := newSite(t, true)
	for _, a := range addresses() {
		s.explain(routing.Question{Method: a.method, URL: a.url})
	}

	assert.Empty(t, s.recorder.take(), "events")
	assert.Empty(t, s.unmatched.All(), "patterns of 404s")
}

func TestDraftFetchesNoContent(t *testing.T) {
	s := newSite(t, false)
	for _, a := range addresses() {
		s.explain(routing.Question{Method: a.method, URL: a.url, IsDraft: true})
	}
	assert.Zero(t, s.asked.Load(), "requests for files, indexes and manifests")
}

func TestDraftHoldsNoReleaseBackForClients(t *testing.T) {
	// The newest release lacks a file that only the draft has a route for.
	host := func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/releases/latest"):
			http.Redirect(w, r, testProject+"/releases/tag/v"+badVersion, http.StatusFound)
		case strings.HasSuffix(path, ".atom"):
			const entry = `<entry><link rel="alternate" href="` + testProject + `/releases/tag/v%s"/></entry>`
			fmt.Fprintf(w, "<feed>"+entry+entry+"</feed>", badVersion, goodVersion)
		case strings.HasSuffix(path, goodVersion+"/retired.zip"), strings.HasSuffix(path, "0/"+program):
		default:
			http.NotFound(w, r)
		}
	}
	tableWith := func(file string) *table.Table {
		route := catalog.Route{IncomingPath: "/dl/{version}", OutgoingURL: new(releaseFolder + file)}
		rules, err := table.Build(storeWith(catalog.Package{Routes: []catalog.Route{route}}).View(), table.Options{})
		require.NoError(t, err)
		return rules
	}

	saved := tableWith(program)
	g := newTestGateway(t, withLatest(t, host), func(o *routing.Options) { o.Table = func() *table.Table { return saved } })
	previewer, err := routing.NewPreviewer(g.Gateway)
	require.NoError(t, err)

	draft := previewer.Explain(t.Context(), tableWith("retired.zip"), routing.Question{Method: http.MethodGet, URL: "go.acme.com/dl/latest", IsDraft: true})
	require.Contains(t, draft.Location, goodVersion, "the draft's latest release")
	assert.Contains(t, g.ask(t, http.MethodGet, "/dl/latest"), badVersion, "the clients' latest release")
}
