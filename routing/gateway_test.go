package routing_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
)

const (
	base    = "gateway.test"
	ownHost = "Host: acme.gateway." + base
)

var (
	now        = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	validToken = "s3cret"
)

// testCatalog returns operations that add an organization with packages of each type, on its own
// hosts and on custom domains.
func testCatalog() []catalog.Op {
	sum := sha256.Sum256([]byte(validToken))
	route := func(id string, kind catalog.RouteKind, in string, out *string) catalog.Route {
		return catalog.Route{ID: id, Kind: kind, IncomingPath: in, OutgoingURL: out}
	}
	with := func(r catalog.Route, status int, failover ...string) catalog.Route {
		r.RedirectStatus, r.FailoverOrigins = status, failover
		return r
	}
	on := func(names ...string) (list []catalog.PackageDomain) {
		for _, n := range names {
			list = append(list, catalog.PackageDomain{ID: "pd-" + n, Name: n})
		}
		return list
	}
	return []catalog.Op{
		{Organization: &catalog.Organization{ID: "org-1", Name: "acme", VariableOverrides: map[string]string{"os": "platform", "release": "version", "screen": "page"}}},
		{Domain: &catalog.Domain{ID: "d-1", Name: "dl.acme.com", Owner: "acme", State: catalog.Asserted}},
		{Domain: &catalog.Domain{ID: "d-2", Name: "go.acme.com", Owner: "acme", State: catalog.Asserted}},
		{Domain: &catalog.Domain{ID: "d-3", Name: "px.acme.com", Owner: "acme", State: catalog.Asserted}},
		{Package: &catalog.Package{ID: "file-1", Owner: "acme", Name: "skates", Type: catalog.File, Routes: []catalog.Route{
			route("r1", catalog.TemplateRoute, "/files/{version}/skates-{platform}.tar.gz", new("https://origin.example/{platform}/skates-{version}.tar.gz")),
			route("r2", catalog.TemplateRoute, "/plain", new("https://origin.example/plain.txt")),
			with(route("r3", catalog.TemplateRoute, "/moved/{+path}", new("https://origin.example/new/{+path}")), 301),
			with(route("r4", catalog.TemplateRoute, "/safe/{file}", new("https://one.example/{file}")), 0, "https://two.example/{file}", "https://three.example:8443/{file}"),
			with(route("r4b", catalog.TemplateRoute, "/by-http/{file}", new("http://one.example/{file}")), 0, "https://two.example/{file}"),
			route("r5", catalog.TemplateRoute, "/ping/{version}", nil),
			route("r6", catalog.RegexpRoute, `/rx/(?<release>[0-9.]+)/(?<os>[a-z]+)`, new("https://origin.example/{os}/{release}")),
			route("r8", catalog.TemplateRoute, "/rpm/{version}/{file}", new("https://origin.example/{version}/{file}")),
			route("r7", catalog.TemplateRoute, "/q?file={file}", new("https://origin.example/by/{file}?fixed=1")),
		}}},
		{Package: &catalog.Package{ID: "file-2", Owner: "acme", Name: "site", Type: catalog.File, Domains: on("go.acme.com"), Routes: []catalog.Route{
			route("r1", catalog.CatchAllRoute, "/*", new("https://other.example/*")),
		}}},
		{Package: &catalog.Package{ID: "ev-1", Owner: "acme", Name: "telemetry", Type: catalog.Event, Events: &catalog.EventAccess{}, Routes: []catalog.Route{
			route("r1", catalog.TemplateRoute, "/collect/{app}", nil),
		}}},
		{Package: &catalog.Package{
			ID: "ev-2", Owner: "acme", Name: "closed", Type: catalog.Event,
			Events: &catalog.EventAccess{Restricted: true, TokenHashes: []string{hex.EncodeToString(sum[:])}},
			Routes: []catalog.Route{route("r1", catalog.TemplateRoute, "/closed", nil)},
		}},
		{Package: &catalog.Package{ID: "npm-1", Owner: "acme", Name: "rocket-skates", Type: catalog.NPM}},
		{Organization: &catalog.Organization{ID: "org-2", Name: "globex"}},
		{Package: &catalog.Package{ID: "npm-2", Owner: "globex", Name: "roller-skates", Type: catalog.NPM}},
		{Package: &catalog.Package{
			ID: "img-1", Owner: "acme", Name: "app", Type: catalog.Docker,
			Image: &catalog.Image{Registry: "registry.example", Repository: "acme/app"},
		}},
		{Package: &catalog.Package{
			ID: "py-1", Owner: "acme", Name: "pyskates", Type: catalog.Python, Domains: on("dl.acme.com"),
			Index: &catalog.PythonProject{Project: "pyskates", RepositoryURL: "https://pypi.example/simple/"},
		}},
		{Package: &catalog.Package{ID: "file-3", Owner: "acme", Name: "downloads", Type: catalog.File, Domains: on("dl.acme.com"), Routes: []catalog.Route{
			route("r1", catalog.TemplateRoute, "/simple/pyskates/extra.txt", new("https://origin.example/extra.txt")),
			route("r2", catalog.CatchAllRoute, "/*", new("https://origin.example/all/*")),
		}}},
		{Package: &catalog.Package{
			ID: "py-2", Owner: "acme", Name: "onlypy", Type: catalog.Python,
			Index: &catalog.PythonProject{Project: "onlypy", RepositoryURL: "https://pypi.example/simple/"},
		}},
		{Pixel: &catalog.Pixel{ID: "px-1", Owner: "acme", Name: "docs", PackageID: "file-1", Domains: []string{"px.acme.com"}}},
	}
}

// tableOf compiles a table from operations on an empty catalog.
func tableOf(tb testing.TB, ops []catalog.Op) *table.Table {
	tb.Helper()
	store := catalog.NewStore()
	result, _ := store.Apply(&catalog.Command{
		Format: catalog.Format, ID: "c-1", Time: now, Actor: catalog.Actor{Kind: "local", Operator: true}, Ops: ops,
	})
	for _, err := range result.Errors {
		tb.Fatal(err)
	}

	t, err := table.Build(store.View(), table.Options{BaseDomain: base})
	require.NoError(tb, err)
	return t
}

// recorder keeps events in memory. Store fails if full is set, and blocks if stuck is set.
type recorder struct {
	mu       sync.Mutex
	events   []*event.Event
	stored   int
	full     bool
	stuck    bool
	recorded int
}

func (r *recorder) Record(e *event.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, e.Clone())
	r.recorded++
}

func (r *recorder) Store(ctx context.Context, events []*event.Event) error {
	if r.stuck {
		<-ctx.Done()
		return ctx.Err()
	}
	if r.full {
		return fmt.Errorf("spool: %w", routing.ErrUnavailable)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, events...)
	r.stored += len(events)
	return nil
}

func (r *recorder) take() []*event.Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	events := r.events
	r.events = nil
	return events
}

// enricher records the sources of events.
type enricher struct {
	mu      sync.Mutex
	sources []routing.Source
}

func (n *enricher) Enrich(e *event.Event, src routing.Source) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sources = append(n.sources, src)
	e.Country = "NL"
}

type clients struct{}

func (clients) Recognize(ua string) useragent.Client {
	switch {
	case strings.HasPrefix(ua, "curl/"):
		return useragent.Client{Name: "curl", Version: ua[5:], Platform: "linux", Arch: "amd64", Class: useragent.Tool}
	case strings.HasPrefix(ua, "pip/"):
		return useragent.Client{Name: "pip", Class: useragent.Tool, Extra: []event.Variable{{Name: "ci", Value: "true"}, {Name: "python", Value: "3.12"}}}
	case strings.Contains(ua, "bot"):
		return useragent.Client{Name: "Examplebot", Class: useragent.Bot, Bot: true}
	}
	return useragent.Client{}
}

type origins map[string]bool // true: down

func (o origins) Up(host string) bool { return !o[host] }

func (o origins) Lacks(_, url string) bool { return o[url] }

func (o origins) Problem(packageID, host string) string {
	if o.Up(host) && o.Serves(packageID, host) {
		return ""
	}
	return "is down"
}

func (o origins) Serves(packageID, host string) bool { return !o[packageID+" "+host] }

// fakeHandler replaces the handlers of images and Python packages.
type fakeHandler string

func (p fakeHandler) ServeHTTP(w http.ResponseWriter, r *http.Request, host *table.Host, record table.RecordFunc) {
	rule := &table.Rule{Package: &catalog.Package{ID: "p", Owner: "acme", Name: string(p), Type: catalog.Docker}, Overrides: map[string]string{"os": "platform"}}
	record(rule, func(e *event.Event) {
		e.Type, e.Reference, e.Status = event.ManifestFetch, "latest", http.StatusTeapot
		e.Variables = []event.Variable{{Name: "os", Value: "darwin"}}
	})
	record(nil, func(*event.Event) { panic("an event without a rule must not be filled") })

	w.Header().Set("X-Part", string(p))
	w.WriteHeader(http.StatusTeapot)
	_, _ = w.Write([]byte(host.Name()))
}

// fakePython serves indexes with a [fakeHandler]. If links or part is set, it replaces the method of that name.
type fakePython struct {
	routing.Python
	links func(at string, change func(string) string) ([]byte, error)
	part  func(w http.ResponseWriter, at string) int
}

func (fakePython) ServeHTTP(w http.ResponseWriter, r *http.Request, host *table.Host, record table.RecordFunc) {
	fakeHandler("python").ServeHTTP(w, r, host, record)
}

func (p fakePython) Links(r *http.Request, at string, rules python.LinkRules) ([]byte, error) {
	if p.links != nil {
		return p.links(at, rules.Change)
	}
	return p.Python.Links(r, at, rules)
}

func (p fakePython) Part(w http.ResponseWriter, r *http.Request, at string) int {
	if p.part != nil {
		return p.part(w, at)
	}
	return p.Python.Part(w, r, at)
}

// testGateway is a gateway with the fakes that tests inspect.
type testGateway struct {
	*routing.Gateway
	recorder *recorder
	enricher *enricher
	origins  origins
	registry *prometheus.Registry
}

// newTestGateway returns a gateway for [testCatalog], after some changes of its options.
func newTestGateway(tb testing.TB, changes ...func(*routing.Options)) *testGateway {
	tb.Helper()
	g := &testGateway{
		recorder: &recorder{},
		enricher: &enricher{},
		origins:  origins{},
		registry: prometheus.NewRegistry(),
	}

	opts := routingtest.Options(tb, tableOf(tb, testCatalog()))
	opts.Recorder = g.recorder
	opts.Enricher = g.enricher
	opts.Clients = clients{}
	opts.Origins = g.origins
	opts.Containers = fakeHandler("containers")
	opts.Python = fakePython{Python: opts.Python}
	opts.Registerer = g.registry
	opts.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	opts.Node = "node-1"
	opts.Region = "eu"
	opts.Now = func() time.Time { return now }
	for _, change := range changes {
		change(&opts)
	}

	var err error
	g.Gateway, err = routing.New(opts)
	require.NoError(tb, err)
	return g
}

// withCatalog returns an option for another catalog than the test catalog.
func withCatalog(t *testing.T, ops []catalog.Op) func(*routing.Options) {
	rules := tableOf(t, ops)
	return func(o *routing.Options) { o.Table = func() *table.Table { return rules } }
}

// withRocket returns an option for the test catalog with the package p as acme/rocket on go.acme.com.
func withRocket(t *testing.T, p catalog.Package) func(*routing.Options) {
	return withCatalog(t, rocketCatalog(p))
}

func rocketCatalog(p catalog.Package) []catalog.Op {
	ops := testCatalog()
	site := &ops[slices.IndexFunc(ops, func(op catalog.Op) bool { return op.Package != nil && op.Package.Name == "site" })]

	p.ID, p.Owner, p.Name, p.Type, p.Domains = site.Package.ID, "acme", "rocket", cmp.Or(p.Type, catalog.File), site.Package.Domains
	for i := range p.Routes {
		r := &p.Routes[i]
		r.ID, r.Kind = fmt.Sprint("r", i), r.Kind.For(r.IncomingPath)
	}

	site.Package = &p
	return ops
}

// withRoutes is [withRocket] for a package that only has routes.
func withRoutes(t *testing.T, routes ...catalog.Route) func(*routing.Options) {
	return withRocket(t, catalog.Package{Routes: routes})
}

// withLatest returns an option to look up the latest versions at some hosts.
func withLatest(t *testing.T, h routingtest.Transport) func(*routing.Options) {
	versions := latest.New(h, filepath.Join(t.TempDir(), "latest.json"), slog.New(slog.DiscardHandler))
	t.Cleanup(func() { versions.Close(context.Background()) })
	return func(o *routing.Options) { o.Latest = versions }
}

// get requests a target from go.acme.com, and returns the response in the form of [exchange.want].
func (g *testGateway) get(t *testing.T, target string, headers ...string) string {
	t.Helper()
	return g.ask(t, http.MethodGet, target, headers...)
}

// ask is like [testGateway.get] for any method. An empty one is GET.
func (g *testGateway) ask(t *testing.T, method, target string, headers ...string) string {
	t.Helper()
	headers = append(slices.Clone(headers), "Host: go.acme.com")
	resp := send(t, g, cmp.Or(method, http.MethodGet), target, "", headers...)
	return fmt.Sprint(resp.StatusCode, " ", cmp.Or(resp.Header.Get("Location"), read(t, resp)))
}

// exchange is a request to go.acme.com, and what it should cause.
type exchange struct {
	method  string // empty for GET
	target  string
	headers []string // "Name: value"

	// want is the beginning of the response: its status, a space, and the location or else the body.
	want string

	// events are the recorded events, in the form of [describe]. If it is empty, they are not compared,
	// unless noEvents is set or the status is an error. Then there must be none, or one that doesn't count for a withdrawn version.
	events   string
	noEvents bool
}

// expect sends requests, and compares their responses and events.
func (g *testGateway) expect(t *testing.T, exchanges []exchange) {
	t.Helper()
	for _, x := range exchanges {
		request := fmt.Sprintf("%s %s %q", cmp.Or(x.method, http.MethodGet), x.target, x.headers)

		got := g.ask(t, x.method, x.target, x.headers...)
		if !strings.HasPrefix(got, x.want) {
			t.Errorf("%s: got %.200q, want %q", request, got, x.want)
		}

		recorded := g.recorder.take()
		if strings.Contains(x.want, "was withdrawn") && x.events == "" {
			if assert.Len(t, recorded, 1, "%s: want one refusal among the events %q", request, describeAll(recorded)) {
				assert.Equal(t, event.Withdrawn, recorded[0].Uncounted, "%s: reason for not counting", request)
				assert.False(t, recorded[0].Countable, "%s: a refusal must not count", request)
			}
			continue
		}

		events := describeAll(recorded)
		isError := x.want[0] >= '4'
		compared := x.events != "" || x.noEvents || isError
		if compared && events != x.events {
			t.Errorf("%s: got the events %q, want %q", request, events, x.events)
		}
	}
}
