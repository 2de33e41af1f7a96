package table

import (
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// mirrored returns a route with a mirror for one country.
func mirrored(r catalog.Route, origin string) catalog.Route {
	r.Mirrors = []catalog.Mirror{{For: []string{"CN"}, Origin: origin}}
	return r
}

func TestLoop(t *testing.T) {
	const a, b = "https://a.test", "https://b.test"
	for _, tt := range []struct {
		name   string
		routes []catalog.Route // of a package on a.test; the first is checked
		others []catalog.Route // of a package on b.test
		want   string          // the first URLs of the loop; empty: none
	}{
		{name: "to an origin", routes: routes(route("/dl/{v}", "https://origin.test/{v}"))},
		{name: "without an outgoing URL", routes: routes(route("/dl/{v}"))},
		{name: "to itself", routes: routes(route("/dl/{v}", a+"/dl/{v}")), want: "a.test/dl/x → a.test/dl/x"},
		{
			name: "to itself, written differently", routes: routes(route("/dl/{v}", "http://A.test:443/dl/{v}?x=1#y")),
			want: "a.test/dl/x → a.test/dl/x?x=1 → a.test/dl/x?x=1",
		},
		{
			name: "to one of its own files", routes: routes(route("/dl/{v}", a+"/dl/latest")),
			want: "a.test/dl/x → a.test/dl/latest → a.test/dl/latest",
		},
		{name: "to another port of the host", routes: routes(route("/dl/{v}", a+":8443/dl/{v}"))},
		{name: "to the root", routes: routes(route("/", a)), want: "a.test/ → a.test/"},
		{name: "to the root with a query", routes: routes(route("/", a+"?x=1")), want: "a.test/ → a.test/?x=1 → a.test/?x=1"},
		{name: "to the pixel", routes: routes(route("/{v}", a+"/a.png?x-pxid=1"))},
		{name: "to the package index", routes: routes(catchAll("/*", a+"/simple/*"))},
		{
			name: "to itself below the package index", routes: routes(route("/simple/{v}", a+"/simple/{v}")),
			want: "a.test/simple/x → a.test/simple/x",
		},
		{
			name:   "to a route with an ending dot in its host",
			routes: routes(route("/dl/{v}", a+"./dl/{v}")), want: "a.test/dl/x → a.test/dl/x",
		},
		{
			name:   "to another route with an external origin",
			routes: routes(route("/latest", a+"/dl/1.2"), route("/dl/{v}", "https://origin.test/{v}")),
		},
		{name: "to a more specific route", routes: routes(route("/{v}", a+"/{v}.zip"), route("/{v}.zip", "https://origin.test/{v}"))},
		{
			name: "to another route that leads back", routes: routes(route("/old/{v}", a+"/new/{v}"), route("/new/{v}", a+"/old/{v}")),
			want: "a.test/old/x → a.test/new/x → a.test/old/x",
		},
		{name: "to a path without a route", routes: routes(route("/dl/{v}", a+"/other/{v}"))},
		{name: "to a route without an outgoing URL", routes: routes(route("/dl/{v}", a+"/seen/{v}"), route("/seen/{v}"))},
		{
			name: "through a failover origin", routes: routes(route("/dl/{v}", "https://origin.test/{v}", a+"/dl/{v}")),
			want: "a.test/dl/x → a.test/dl/x",
		},
		{
			name: "through a mirror", routes: routes(mirrored(route("/dl/{v}", "https://origin.test/{v}"), a+"/dl/{v}")),
			want: "a.test/dl/x → a.test/dl/x",
		},
		{
			name: "through another domain", routes: routes(route("/dl/{v}", b+"/{v}")),
			others: routes(route("/{v}", a+"/dl/{v}")), want: "a.test/dl/x → b.test/x → a.test/dl/x",
		},
		{
			name:   "through another domain to a path without a route",
			routes: routes(route("/dl/{v}", b+"/{v}")), others: routes(route("/{v}", a+"/dl2/{v}")),
		},
		{
			name: "catch-all to a subfolder", routes: routes(catchAll("/*", a+"/files/*")),
			want: "a.test/x → a.test/files/x → a.test/files/files/x → …",
		},
		{
			name:   "catch-all to a subfolder that has another route",
			routes: routes(catchAll("/*", a+"/files/*"), route("/files/{v}/rocket-{p}.zip", "https://origin.test/{v}/{p}")),
		},
		{
			name:   "catch-all to itself on a host with another route",
			routes: routes(catchAll("/*", a+"/*"), route("/dl/{v}", "https://origin.test/{v}")), want: "a.test/x → a.test/x",
		},
		{
			name: "through another domain that has other routes", routes: routes(route("/dl/{v}", b+"/{v}")),
			others: routes(catchAll("/*", a+"/dl/*"), route("/files/{v}", "https://origin.test/{v}")), want: "a.test/dl/x → b.test/x → a.test/dl/x",
		},
		{
			name: "regular expression", routes: routes(regexpRoute("^/old/(?<v>[0-9.]+)$", a+"/old/{v}")), want: "a.test/old/1 → a.test/old/1",
		},
		{
			name:   "regular expression with a choice",
			routes: routes(regexpRoute("^/(old|former)/(?<v>[0-9]{2})$", a+"/old/{v}")), want: "a.test/old/11 → a.test/old/11",
		},
		{name: "to the registry", routes: routes(route("/v2/{+v}", a+"/v2/app/manifests/1"))},
		{name: "to itself beside the registry", routes: routes(route("/v2/{v}", a+"/v2/{v}")), want: "a.test/v2/x → a.test/v2/x"},
		{name: "regular expression to another path", routes: routes(regexpRoute("^/old/(?<v>[0-9.]+)$", a+"/new/{v}"))},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, domain := range []string{"served", "pending"} {
				p := file("p", tt.routes, "a.test")
				src := newFakeSource().add(p).add(file("q", tt.others, "b.test")).add(image("app", "a.test"))
				python := file("py", nil, "a.test")
				python.Type, python.Index = catalog.Python, &catalog.PythonProject{Project: "rocket"}
				src.add(python).pixels["px"] = &catalog.Pixel{ID: "px", Owner: "acme", Domains: []string{"a.test"}}
				if domain == "served" {
					src.addDomain("acme", "a.test").addDomain("acme", "b.test")
				}
				tab, got := mustBuild(t, src), ""
				for origin := range 2 {
					if urls := tab.Loop(p, &p.Routes[0], origin, func(port string) bool { return port == "" || port == "443" }); urls != nil {
						got = strings.Join(urls, " → ")
					}
				}
				if got != tt.want {
					t.Errorf("%s: got loop %q, want %q", domain, got, tt.want)
				}
			}
		})
	}
}

// Anyone can add any domain. Until it is verified, it must not make routes of others invalid.
func TestLoopIgnoresUnverifiedDomainsOfOthers(t *testing.T) {
	p := file("p", routes(route("/{v}", "https://origin.test/{v}")), "a.test")
	unverified := file("q", routes(route("/{v}", "https://a.test/{v}")), "origin.test")
	unverified.Owner = "mallory"
	tab := mustBuild(t, newFakeSource().add(p).add(unverified).addDomain("acme", "a.test"))
	if got := tab.Loop(p, &p.Routes[0], 0, func(string) bool { return true }); got != nil {
		t.Errorf("got loop %q, want none", got)
	}
}
