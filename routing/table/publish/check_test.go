package publish

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

// route returns a route to an origin and its failover origins.
func route(path string, origins ...string) catalog.Route {
	return catalog.Route{
		ID: path + origins[0], Kind: catalog.TemplateRoute, IncomingPath: path, OutgoingURL: &origins[0], FailoverOrigins: origins[1:], CreatedAt: time.Unix(1, 0).UTC(),
	}
}

// filePackage returns a package of acme on a domain, or on the default host for "".
func filePackage(id, domain string, routes ...catalog.Route) *catalog.Package {
	p := &catalog.Package{ID: id, Owner: "acme", Name: id, Type: catalog.File, Routes: routes}
	for i := range routes {
		routes[i].ID = fmt.Sprint(id, i)
	}
	if domain != "" {
		p.Domains = []catalog.PackageDomain{{ID: id + domain, Name: domain}}
	}
	return p
}

func TestOnlyChangesThatCannotServeAreRefused(t *testing.T) {
	const a, b, origin = "a.example.org", "b.example.org", "https://origin.example/{v}"
	f := newFixture(t)
	f.apply("before",
		catalog.Op{Organization: &catalog.Organization{ID: "o2", Name: "orbit"}},
		catalog.Op{Domain: &catalog.Domain{ID: "a", Name: a, Owner: "acme", State: catalog.Asserted}},
		catalog.Op{Domain: &catalog.Domain{ID: "b", Name: b, Owner: "acme", State: catalog.Asserted}},
		catalog.Op{Package: filePackage("to-b", a, route("/x/{v}", "https://b.example.org/x/{v}"))},
		catalog.Op{Package: filePackage("to-own", a, route("/y/{v}", "https://acme.gateway.base.test/y/{v}"))},
		catalog.Op{Package: filePackage("to-orbit", "", route("/z/{v}", "https://orbit.gateway.base.test/z/{v}"))},
		catalog.Op{Package: filePackage("loop", a, route("/loop/{v}", "https://a.example.org/loop/{v}"))},
		catalog.Op{Package: filePackage("twice", a, route("/twice/{v}", origin), route("/twice/{v}", origin+"?2"))})
	routed, err := table.Build(f.store.View(), table.Options{BaseDomain: "base.test"})
	require.NoError(t, err)
	checker := Checker{Table: func() *table.Table { return routed }, Port: func(port string) bool { return port == "8080" }}
	first := catalog.Op{Organization: &catalog.Organization{ID: "o3", Name: "first"}}
	given := filePackage("to-orbit", "", route("/z/{v}", "https://orbit.gateway.base.test/z/{v}"))
	given.Owner = "orbit"
	limited := route("/n/{v}", origin)
	limited.Domain = a
	mirrored := route("/n/{v}", origin, origin+"?2")
	mirrored.Mirrors = []catalog.Mirror{{For: []string{"CN"}, Origin: "https://a.example.org/n/{v}"}}
	for name, tt := range map[string]struct {
		p    *catalog.Package
		want string // fields
	}{
		"route to an origin":              {filePackage("n", a, route("/n/{v}", origin)), ""},
		"route to itself":                 {filePackage("n", a, route("/n/{v}", "https://A.example.org./n/{v}")), "routes[0].outgoing_url"},
		"at the gateway's port":           {filePackage("n", a, route("/n/{v}", "http://a.example.org:8080/n/{v}")), "routes[0].outgoing_url"},
		"at the default port":             {filePackage("n", a, route("/n/{v}", "https://a.example.org:443/n/{v}")), "routes[0].outgoing_url"},
		"at port 80":                      {filePackage("n", a, route("/n/{v}", "http://a.example.org:80/n/{v}")), "routes[0].outgoing_url"},
		"with an unreadable outgoing URL": {filePackage("n", a, route("/n/{v}", "https://origin.example/{v")), "routes[0].outgoing_url"},
		"path twice, after a new origin":  {filePackage("twice", a, route("/twice/{v}", origin+"?3"), route("/twice/{v}", origin+"?2")), "routes[1].incoming_path"},
		"path on two domains":             {filePackage("n", a, route("/n/{v}", origin), limited), ""},
		"at another server's port":        {filePackage("n", a, route("/n/{v}", "http://a.example.org:8081/n/{v}")), ""},
		"through a failover origin":       {filePackage("n", a, route("/n/{v}", origin, "https://a.example.org/n/{v}")), "routes[0].failover_origins[0]"},
		"through a mirror":                {filePackage("n", a, mirrored), "routes[0].mirrors[0].origin"},
		"through another package":         {filePackage("n", b, route("/x/{v}", "https://a.example.org/x/{v}")), "routes[0].outgoing_url"},
		"moved to its origin's domain":    {filePackage("to-b", b, route("/x/{v}", "https://b.example.org/x/{v}")), "routes[0].outgoing_url"},
		"moved to the default host":       {filePackage("to-own", "", route("/y/{v}", "https://acme.gateway.base.test/y/{v}")), "routes[0].outgoing_url"},
		"given to its origin's owner":     {given, "routes[0].outgoing_url"},
		"loop that was there":             {filePackage("loop", a, route("/loop/{v}", "https://a.example.org/loop/{v}"), route("/n/{v}", origin)), ""},
		"path twice":                      {filePackage("n", a, route("/n/{v}", origin), route("/n/{v}", origin+"?2")), "routes[1].incoming_path"},
		"path twice, as it was":           {filePackage("twice", a, route("/twice/{v}", origin), route("/twice/{v}", origin+"?2")), ""},
		"path twice, with a new origin":   {filePackage("twice", a, route("/twice/{v}", origin), route("/twice/{v}", origin+"?3")), "routes[1].incoming_path"},
		"path that the table can't read":  {filePackage("n", a, route("/n/{v}/{+v}", origin)), "routes[0].incoming_path"},
	} {
		var got []string
		for _, e := range checker.Check(f.store.View(), catalog.NewCommand(time.Now(), operator, first, catalog.Op{Package: tt.p})) {
			assert.Equal(t, 1, e.Op, "%s: operation of the error", name)
			assert.Equal(t, tt.p.Owner+"/"+tt.p.Name, e.Object, "%s: object of the error", name)

			got = append(got, e.Field)
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: got errors of %q, want %q", name, got, tt.want)
		}
	}
	looping := catalog.Op{Package: filePackage("n", a, route("/n/{v}", "https://a.example.org/n/{v}"))}
	for _, later := range []catalog.Op{{Package: filePackage("n", a)}, {Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "n"}}} {
		if errs := checker.Check(f.store.View(), catalog.NewCommand(time.Now(), operator, looping, later)); len(errs) > 0 {
			t.Errorf("a loop that the same command removes: %v", errs)
		}
	}
	assert.Empty(t, checker.LoopWarnings(f.store.View(), nil, time.Time{}), "warnings after the deadline")
	for owner, want := range map[string]int{"acme": 1, "orbit": 0} {
		warnings := checker.LoopWarnings(f.store.View(), func(o string) bool { return o == owner }, time.Now().Add(time.Hour))

		got := strings.Join(warnings, "\n")
		assert.Equal(t, want, strings.Count(got, "of acme/loop redirects back"), "%s: warnings about the loop in %q", owner, got)
		assert.Len(t, warnings, want, "%s: warnings", owner)
	}
}

func TestReservedPathsConcernOnlyNewRoutes(t *testing.T) {
	const gate, other, origin = "gate.example.org", "other.example.org", "https://origin.example/"
	admin := func(id, domain string) *catalog.Package { return filePackage(id, domain, route("/admin", origin)) }
	f := newFixture(t)
	f.apply("before",
		catalog.Op{Domain: &catalog.Domain{ID: "a", Name: gate, Owner: "acme", State: catalog.Asserted}},
		catalog.Op{Domain: &catalog.Domain{ID: "b", Name: other, Owner: "acme", State: catalog.Asserted}},
		catalog.Op{Package: admin("old", gate)}, catalog.Op{Package: admin("elsewhere", other)},
		catalog.Op{Package: filePackage("all", gate, route("/{name}", origin))})
	f.apply("address", catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: gate}})
	routed, err := table.Build(f.store.View(), table.Options{BaseDomain: "base.test", Reserved: func(_ *catalog.Address, path string) bool { return path == "/admin" }})
	require.NoError(t, err)
	checker := Checker{Table: func() *table.Table { return routed }}
	limited := admin("n", gate)
	limited.Domains, limited.Routes[0].Domain = append(limited.Domains, catalog.PackageDomain{ID: "second", Name: other}), other
	for name, tt := range map[string]struct {
		p    *catalog.Package
		want int
	}{
		"new":                       {admin("n", gate), 1},
		"new, with a query":         {filePackage("n", gate, route("/admin?v={v}", origin)), 1},
		"moved":                     {admin("elsewhere", gate), 1},
		"as it was":                 {admin("old", gate), 0},
		"on another domain":         {admin("n", other), 0},
		"limited to another domain": {limited, 0},
	} {
		if errs := checker.reserved(f.store.View(), &catalog.Command{Ops: []catalog.Op{{Package: tt.p}}}); len(errs) != tt.want {
			t.Errorf("%s: got %v, want %d errors", name, errs, tt.want)
		}
	}
}

func TestOriginsAreWatchedWhileAPackageCanFailOver(t *testing.T) {
	f := newFixture(t)
	var watched []string
	failover := NewFailover(func(hosts []string) { watched = slices.Sorted(slices.Values(hosts)) })
	image := &catalog.Package{ID: "i", Owner: "acme", Name: "i", Type: catalog.Docker, Image: &catalog.Image{
		Registry: "docker.io", Repository: "acme/i", Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: "cn.example"}},
	}}
	remove := func(id string) catalog.Op { return catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: id}} }
	for i, step := range []struct {
		op    catalog.Op
		reset bool // as after a snapshot
		want  string
	}{
		{catalog.Op{Package: filePackage("one", "", route("/1/{v}", "https://only.example/{v}"))}, false, ""},
		{catalog.Op{Package: filePackage("p", "", route("/p/{v}", "https://a.example/{v}", "http://b.example:81/{v}"))}, false, "http://b.example:81 https://a.example"},
		{catalog.Op{Package: filePackage("q", "", route("/q/{v}", "https://a.example/{v}", "https://c.example/{v}"))}, true, "http://b.example:81 https://a.example https://c.example"},
		{remove("p"), false, "https://a.example https://c.example"},
		{catalog.Op{Package: filePackage("q", "", route("/q/{v}", "https://a.example/{v}"))}, false, ""},
		{catalog.Op{Package: image}, false, "https://cn.example/v2/ https://registry-1.docker.io/v2/"},
		{remove("i"), true, ""},
		{catalog.Op{Package: &catalog.Package{ID: "i", Owner: "acme", Name: "i", Type: catalog.Docker, Image: &catalog.Image{
			Registry: "a.example", Repository: "acme/i", PlainHTTP: true, FailoverRegistries: []string{"b.example"},
		}}}, false, "http://a.example/v2/ http://b.example/v2/"},
		{catalog.Op{Package: &catalog.Package{ID: "i", Owner: "acme", Name: "i", Type: catalog.Docker, Image: &catalog.Image{Registry: "a.example", Repository: "acme/i"}}}, false, ""},
		{catalog.Op{Package: &catalog.Package{ID: "py", Owner: "acme", Name: "py", Type: catalog.Python, Index: &catalog.PythonProject{
			Project: "py", RepositoryURL: "https://a.example/simple/", Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: "https://cn.example/"}},
		}}}, false, "https://a.example https://cn.example"},
	} {
		changes := f.apply(fmt.Sprint(i), step.op)
		if step.reset {
			changes = nil
		}
		if failover.Commit(f.store.View(), changes); strings.Join(watched, " ") != step.want {
			t.Errorf("step %d: got %q, want %s", i, watched, step.want)
		}
	}
	changes := f.apply("two at once", catalog.Op{Package: image}, remove("py"))
	if failover.Commit(f.store.View(), changes); strings.Join(watched, " ") != "https://cn.example/v2/ https://registry-1.docker.io/v2/" {
		t.Errorf("after two changes in one commit: got %q", watched)
	}
}
