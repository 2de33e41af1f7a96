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
		const index, origin, event = "/charts/index.yaml", "302 https://o.test", " => binary-download package=rocket "
		const preflight = "|Access-Control-Request-Method: GET"
		g := newTestGateway(t, withCharts, withRocket(t, catalog.Package{
			Withdrawn: []catalog.Withdrawal{{Version: "1.1.0", Reason: "Broken"}},
			Routes:    []catalog.Route{{IncomingPath: "/*", OutgoingURL: new("https://o.test/*")}, {IncomingPath: "/t/{+path}", OutgoingURL: new("https://o.test/t/{+path}")}},
		}))
		resp := send(t, g, "GET", index, "", "Host: go.acme.com", "DNT: 1")
		check(t, resp, http.StatusOK, "", "Cache-Control: public, max-age=60\nContent-Type: application/yaml\nX-Content-Type-Options: nosniff", "entries:")
		etag := resp.Header.Get("Etag")
		g.expect(t, map[string]string{
			index:                                                           "200 entries:" + event + "origin=o.test 200",
			"HEAD " + index:                                                 "200 " + event + "origin=o.test 200",
			index + "|If-None-Match: " + etag:                               "304 " + event + "origin=o.test 304",
			index + "/git.o.test/rocket-1.2.0.tgz":                          "302 https://git.o.test/rocket-1.2.0.tgz" + event + "version=1.2.0 origin=git.o.test counted 302 {package_name:rocket}",
			index + "/git.o.test/rocket-1.2.0.tgz.prov":                     "302 https://git.o.test/rocket-1.2.0.tgz.prov" + event + "version=1.2.0 origin=git.o.test 302",
			index + "/go.acme.com/rocket-1.2.0.tgz":                         "302 https://go.acme.com/rocket-1.2.0.tgz => ", // it counts there
			index + "/old.test/rocket-1.1.0.tgz":                            "410 # rocket 1.1.0 was withdrawn",
			index + "/unlisted.test/x.tgz":                                  origin + index + "/unlisted.test/x.tgz" + event + "origin=o.test counted 302",
			index + "|Via: 1.1 tallygate-helm":                              origin + index + event + "origin=o.test 302", // another gateway changes the links itself
			index + "?token=secret":                                         origin + index + "?token=secret",
			"POST " + index:                                                 "307 ",
			"OPTIONS " + index + preflight:                                  "204  => ",
			"OPTIONS " + index + "/git.o.test/rocket-1.2.0.tgz" + preflight: "204  => ",
			"/t/../index.yaml":                                              "404 ",
			"/docs/index.yaml":                                              origin + "/docs/index.yaml" + event + "origin=o.test 302",
			"/down/index.yaml":                                              origin + "/down/index.yaml",
			"/down/index.yaml/git.test/x.tgz":                               "503 ",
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
				g.expect(t, map[string]string{"/charts/index.yaml/" + chart + "|Country: " + from: "302 https://" + chart})
			}
		}
	})
}

func TestRoutesWithoutAnOriginFetchNothing(t *testing.T) {
	parts := func(o *routing.Options) {
		o.Python = fakePython{Python: o.Python, part: func(http.ResponseWriter, string) int { panic("no origin") }}
	}
	g := newTestGateway(t, withCharts, parts, withRoutes(t, catalog.Route{IncomingPath: "/ping/{+path}"}))
	g.expect(t, map[string]string{
		"/ping/index.yaml": `200 {"stored":1`, "/ping/index.yaml/x.tgz": `200 {"stored":1`, "/ping/x.whl|Range: bytes=-9": `200 {"stored":1`, "/other/index.yaml/x.tgz": "404 ",
	})
}
