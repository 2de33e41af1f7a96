package routing_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/protocol/helm"
	"github.com/tallygate/tallygate/routing/routingtest"
)

// withCharts returns an option for Helm repositories at /charts/ of each host. Their charts are on git.HOST.
func withCharts(o *routing.Options) {
	o.Locate = inCountry
	o.Helm = helm.New(routingtest.Transport(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/down/index.yaml":
			w.WriteHeader(http.StatusBadGateway)
		case "/charts/index.yaml":
			fmt.Fprintf(w, "entries:\n  rocket:\n  - urls:\n    - https://git.%s/rocket-1.2.0.tgz\n    - https://go.acme.com/rocket-1.2.0.tgz\n    - https://old.test/rocket-1.1.0.tgz\n", r.URL.Host)
		default:
			fmt.Fprint(w, "title: not a repository\n")
		}
	}), slog.New(slog.DiscardHandler))
}

func TestHelmCharts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			index    = "/charts/index.yaml"
			origin   = "302 https://o.test"
			download = "binary-download package=rocket "
		)
		preflight := []string{"Access-Control-Request-Method: GET"}
		g := newTestGateway(t, withCharts, withRocket(t, catalog.Package{
			Withdrawn: []catalog.Withdrawal{{Version: "1.1.0", Reason: "Broken"}},
			Routes:    []catalog.Route{{IncomingPath: "/*", OutgoingURL: new("https://o.test/*")}, {IncomingPath: "/t/{+path}", OutgoingURL: new("https://o.test/t/{+path}")}},
		}))

		resp := send(t, g, "GET", index, "", "Host: go.acme.com", "DNT: 1")
		check(t, resp, http.StatusOK, "", "Cache-Control: public, max-age=60\nContent-Type: application/yaml\nX-Content-Type-Options: nosniff", "entries:")
		etag := resp.Header.Get("Etag")

		g.expect(t, []exchange{
			{target: index, want: "200 entries:", events: download + "origin=o.test 200"},
			{method: "HEAD", target: index, want: "200 ", events: download + "origin=o.test 200"},
			{target: index, headers: []string{"If-None-Match: " + etag}, want: "304 ", events: download + "origin=o.test 304"},
			{
				target: index + "/git.o.test/rocket-1.2.0.tgz",
				want:   "302 https://git.o.test/rocket-1.2.0.tgz",
				events: download + "version=1.2.0 origin=git.o.test counted 302 {package_name:rocket}",
			},
			{
				target: index + "/git.o.test/rocket-1.2.0.tgz.prov",
				want:   "302 https://git.o.test/rocket-1.2.0.tgz.prov",
				events: download + "version=1.2.0 origin=git.o.test 302",
			},
			{target: index + "/go.acme.com/rocket-1.2.0.tgz", want: "302 https://go.acme.com/rocket-1.2.0.tgz", noEvents: true}, // it counts there
			{target: index + "/old.test/rocket-1.1.0.tgz", want: "410 # rocket 1.1.0 was withdrawn"},
			{
				target: index + "/unlisted.test/x.tgz",
				want:   origin + index + "/unlisted.test/x.tgz",
				events: download + "origin=o.test counted 302",
			},
			{target: index, headers: []string{"Via: 1.1 tallygate-helm"}, want: origin + index, events: download + "origin=o.test 302"}, // another gateway changes the links itself
			{target: index + "?token=secret", want: origin + index + "?token=secret"},
			{method: "POST", target: index, want: "307 "},
			{method: "OPTIONS", target: index, headers: preflight, want: "204 ", noEvents: true},
			{method: "OPTIONS", target: index + "/git.o.test/rocket-1.2.0.tgz", headers: preflight, want: "204 ", noEvents: true},
			{target: "/t/../index.yaml", want: "404 "},
			{target: "/docs/index.yaml", want: origin + "/docs/index.yaml", events: download + "origin=o.test 302"},
			{target: "/down/index.yaml", want: origin + "/down/index.yaml"},
			{target: "/down/index.yaml/git.test/x.tgz", want: "503 "},
		})
	})
}

func TestHelmMirrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestGateway(t, withCharts, withRoutes(t, catalog.Route{
			IncomingPath: "/*", OutgoingURL: new("https://o.test/*"), Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: "https://m.test/*"}},
		}))
		for country, chart := range map[string]string{"CN": "git.m.test/rocket-1.2.0.tgz", "DE": "git.o.test/rocket-1.2.0.tgz"} {
			resp := send(t, g, "GET", "/charts/index.yaml", "", "Host: go.acme.com", "Country: "+country)
			check(t, resp, http.StatusOK, "", "Cache-Control: private, max-age=60\nAccess-Control-Allow-Origin: *", "index.yaml/"+chart)
			for _, from := range []string{"CN", "DE"} { // links also work from other countries
				g.expect(t, []exchange{
					{target: "/charts/index.yaml/" + chart, headers: []string{"Country: " + from}, want: "302 https://" + chart},
				})
			}
		}
	})
}

func TestRoutesWithoutAnOriginFetchNothing(t *testing.T) {
	parts := func(o *routing.Options) {
		o.Python = fakePython{Python: o.Python, part: func(http.ResponseWriter, string) int { panic("no origin") }}
	}
	g := newTestGateway(t, withCharts, parts, withRoutes(t, catalog.Route{IncomingPath: "/ping/{+path}"}))
	g.expect(t, []exchange{
		{target: "/ping/index.yaml", want: `200 {"stored":1`},
		{target: "/ping/index.yaml/x.tgz", want: `200 {"stored":1`},
		{target: "/ping/x.whl", headers: []string{"Range: bytes=-9"}, want: `200 {"stored":1`},
		{target: "/other/index.yaml/x.tgz", want: "404 "},
	})
}
