package routing_test

import (
	"cmp"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
)

func TestLinksOfPythonPagesLeadThroughTheGateway(t *testing.T) {
	rules := withRoutes(t, catalog.Route{IncomingPath: "/whl/*", Kind: catalog.CatchAllRoute, OutgoingURL: new("https://origin.example/files/*")})
	g := newTestGateway(t, rules, func(o *routing.Options) {
		o.Python = fakePython{Python: o.Python, links: func(at string, change func(string) string) ([]byte, error) {
			if at != "https://origin.example/files/stable.html" {
				return nil, http.ErrMissingFile
			}
			return []byte(change("https://origin.example/files/cu118/rocket-1.0-py3-none-any.whl#sha256=1") + " " + change("https://other.example/x.whl")), nil
		}}
	})

	const accept = "Accept: application/vnd.pypi.simple.v1+json, application/vnd.pypi.simple.v1+html; q=0.1, text/html; q=0.01"
	for _, tt := range []struct {
		target  string
		headers []string
		want    string
	}{
		{target: "/whl/stable.html", headers: []string{accept}, want: "200 /whl/cu118/rocket-1.0-py3-none-any.whl#sha256=1 https://other.example/x.whl"},
		{target: "/whl/nothing/", headers: []string{accept}, want: "302 https://origin.example/files/nothing/"},
		// A browser.
		{target: "/whl/stable.html", headers: []string{"Accept: text/html"}, want: "302 https://origin.example/files/stable.html"},
		// It may be this gateway.
		{target: "/whl/stable.html", headers: []string{"Via: 1.1 tallygate", accept}, want: "302 https://origin.example/files/stable.html"},
	} {
		if got := g.get(t, tt.target, tt.headers...); got != tt.want {
			t.Errorf("%s %q: got %s, want %s", tt.target, tt.headers, got, tt.want)
		}
		for _, e := range g.recorder.take() {
			if e.Countable {
				t.Errorf("%s %q: got a download, want none", tt.target, tt.headers)
			}
		}
	}

	check(t, send(t, g, "GET", "/whl/stable.html", "", "Host: go.acme.com", accept), http.StatusOK, "",
		"Content-Type: text/html; charset=utf-8\nX-Content-Type-Options: nosniff\nCache-Control: no-store", "/whl/")
	if got := describeAll(g.recorder.take()); got != "binary-download package=rocket origin=origin.example 200" {
		t.Errorf("got the events %q", got)
	}
}

func TestLinksOfPythonPagesUseOtherRoutesOfThePackage(t *testing.T) {
	const origin = "https://origin.example"
	rules := withRoutes(t,
		catalog.Route{IncomingPath: "/whl/*", Kind: catalog.CatchAllRoute, OutgoingURL: new(origin + "/index/*")},
		catalog.Route{IncomingPath: "/dl/*", Kind: catalog.CatchAllRoute, OutgoingURL: new(origin + "/files/*")},
		catalog.Route{IncomingPath: "/dl/v/{version}/{file}", OutgoingURL: new(origin + "/tags/{version}/{file}")},
		catalog.Route{IncomingPath: "/short/{version}", OutgoingURL: new(origin + "/other/r-{version}.whl")},
	)

	for _, tt := range []struct{ name, link, want string }{
		{name: "a catch-all", link: "/files/r-1.whl#sha256=1", want: "/dl/r-1.whl#sha256=1"},
		{name: "a template", link: "/tags/1.0/r-1.0+cpu.whl#sha256=1", want: "/dl/v/1.0/r-1.0%2Bcpu.whl#sha256=1"},
		{name: "another route takes the path", link: "/files/v/1.0/r-1.whl"},
		{name: "the case differs", link: "/Files/r-1.whl"},
		{name: "the path lacks the file's name", link: "/other/r-1.0.whl"},
		{name: "the path means the newest version", link: "/tags/latest/r-1.whl"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := newTestGateway(t, rules, func(o *routing.Options) {
				o.Python = fakePython{Python: o.Python, links: func(_ string, change func(string) string) ([]byte, error) {
					return []byte(change(origin + tt.link)), nil
				}}
			})

			got := g.get(t, "/whl/r/", "Accept: application/vnd.pypi.simple.v1+html")
			if want := "200 " + cmp.Or(tt.want, origin+tt.link); got != want {
				t.Errorf("the project's page (status, link): got %s, want %s", got, want)
			}
		})
	}
}
