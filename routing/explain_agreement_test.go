package routing_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/helm"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/routing/protocol/smallfile"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/unmatched"
)

// address is a request that the gateway, its explanations and its export must agree about.
type address struct {
	method, url string

	// exportDiffers is a part of what the nginx export must say at its top if it answers differently.
	exportDiffers string
}

func addresses() (list []address) {
	add := func(host, exportDiffers string, paths ...string) {
		for _, path := range paths {
			list = append(list, address{http.MethodGet, "http://" + host + path, exportDiffers})
		}
	}

	const host = "go.acme.com"
	add(host, "",
		"/dl/1.3.0/"+program, "/dl/1.4.0/"+program, "/dl/1.3.0/a%20b.tgz", "/named/rocket-1.4.0.tgz", "/named/rocket-1.3.0.tgz", "/safe/a.tgz",
		"/charts/rocket-1.4.0.tgz", "/ping", "/nothing", "/dll/1.3.0/"+program, "/simple/nothing/", "/v2/nothing/manifests/1")
	add(host, "a version must be spelled", "/dl/v1.3.0/"+program)
	add(host, "doubled slash", "//dl/1.3.0/"+program, "/dl//1.4.0/"+program, "/charts")
	add(host, `"latest" isn't replaced`, "/dl/latest/"+program, "/get")
	add(host, "leads to the host's latest release", "/newest")
	add(host, "serve a copy of the file", "/get.sh")
	add(host, "installer", "/install.sh", "/install.sh?system=linux/amd64&version=1.3.0&file="+program, "/install.sh?system=linux/amd64&version=1.4.0&file="+program)
	add(host, "apt repository", "/apt/dists/stable/InRelease", "/apt/pool/"+digestOfFile(goodVersion)+"/rocket_all.deb", "/apt/pool/"+digestOfFile(badVersion)+"/rocket_all.deb")
	add(host, "Helm indexes", "/charts/index.yaml", "/charts/index.yaml/charts.test/rocket-1.3.0.tgz", "/charts/index.yaml/charts.test/rocket-1.4.0.tgz")
	add(host, "installers get the files", "/simple/", "/simple/rocket/")
	add(host, "links to single files", "/simple/rocket/rocket-1.3.0-py3-none-any.whl", "/simple/rocket/rocket-1.4.0-py3-none-any.whl", "/simple/rocket/rocket-9.tar.gz")
	add(host, "/check", "/check")
	add(host, "events are not recorded", "/events")
	add(host, "Tracking pixels get no image", "/a.png?x-pxid=px-1")
	add(host, "no front pages", "/")
	add(host, notExported, "/q?v=..", "/v2/", "/v2/_catalog", "/v2/rocket/tags/list", "/v2/rocket/manifests/1.3.0", "/v2/rocket/manifests/1.4.0", "/v2/rocket/manifests/latest")
	add("acme.gateway.old.test", notExported, "/dl/1.3.0/"+program)
	add("acme.docker."+base, notExported, "/v2/rocket/manifests/1.3.0", "/file")
	add("static."+base, notExported, "/a.png?x-pxid=px-1", "/file")
	add(base, notExported, "/", "/nothing")
	add("192.0.2.1", notExported, "/healthz")
	add("stranger.test", notExported, "/")

	return append(list,
		address{http.MethodHead, "http://" + host + "/dl/1.3.0/" + program, ""},
		address{http.MethodPost, "http://" + host + "/dl/1.3.0/" + program, ""},
		address{http.MethodPost, "http://" + host + "/nothing", ""},
		address{http.MethodPost, "http://" + host + "/package-event/install", notExported},
		address{http.MethodTrace, "http://" + host + "/ping", notExported})
}

// notExported marks addresses that the test doesn't send to nginx: those of hosts that the export lacks, and those that nginx
// passes on to a registry.
const notExported = "-"

// needsHeaders lists the handlers that no plain request reaches, with the reason.
var needsHeaders = map[string]string{
	"Python page of links": "it needs the Accept header of an installer, which explanations don't send",
}

func TestExplanationsAgreeWithTheGateway(t *testing.T) {
	reached := map[string]bool{}
	for _, isWithdrawn := range []bool{false, true} {
		s := newSite(t, isWithdrawn)
		for _, a := range addresses() {
			e := s.explain(routing.Question{Method: a.method, URL: a.url})
			reached[e.Handler] = true
			if e.Handler == "npm install event" {
				continue // the answer depends on the body
			}

			status, location := s.answer(a)
			row := fmt.Sprintf("%s %s (withdrawn: %t): %s", a.method, a.url, isWithdrawn, e.Summary)
			assert.Equal(t, status, e.Status, row)
			assert.Equal(t, status >= http.StatusBadRequest && status != http.StatusUnauthorized, e.Fails, row)
			if status != http.StatusOK { // a file that the gateway sends has a location too
				assert.Equal(t, location, e.Location, row)
			}
		}
	}

	for _, name := range routing.HandlerNames() {
		assert.True(t, reached[name] || needsHeaders[name] != "", "add an address for the handler %q", name)
	}
}

// site is a gateway with the real protocols, and one package of each kind.
type site struct {
	*testGateway
	t         *testing.T
	rules     *table.Table
	previewer *routing.Previewer
	unmatched *unmatched.Counter
	asked     atomic.Int64 // requests for files, indexes and manifests
}

func (s *site) explain(q routing.Question) table.Explanation {
	return s.previewer.Explain(s.t.Context(), s.rules, q)
}

// answer returns what a client gets.
func (s *site) answer(a address) (status int, location string) {
	w, r := httptest.NewRecorder(), httptest.NewRequest(a.method, a.url, nil)
	if strings.HasPrefix(r.URL.Path, "/v2/") {
		r.Header.Set("Accept", container.AnyManifest())
	}

	s.ServeHTTP(w, r)
	return w.Code, w.Header().Get("Location")
}

func (s *site) Up(host string) bool { return s.origins.Up(host) }

// Transport answers for all hosts outside the gateway.
func (s *site) Transport() http.RoundTripper {
	return routingtest.Transport(func(w http.ResponseWriter, r *http.Request) {
		s.asked.Add(1)
		switch {
		case strings.HasPrefix(r.URL.Path, "/v2/acme/private/"):
			w.WriteHeader(http.StatusUnauthorized)
		case strings.Contains(r.URL.Path, "/manifests/") && !strings.Contains(r.Header.Get("Accept"), "vnd.oci."):
			w.WriteHeader(http.StatusNotFound) // as the reference registry does
		default:
			serveReleases(w, r)
		}
	})
}

func sitePackages() []catalog.Package {
	const folder = "https://git.test/files/"
	routes := []catalog.Route{
		{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new(releaseFolder + "{file}")},
		{IncomingPath: "/named/{file}", OutgoingURL: new(folder + "{file}")},
		{IncomingPath: "/get", Version: "latest", OutgoingURL: new(releaseFolder + program)},
		{IncomingPath: "/newest", OutgoingURL: new(latestFolder + program)},
		{IncomingPath: "/get.sh", AlwaysProxy: true, OutgoingURL: new(folder + "get.sh")},
		{IncomingPath: "/charts/*", Kind: catalog.CatchAllRoute, OutgoingURL: new(folder + "*")},
		{IncomingPath: "/q{?v}", OutgoingURL: new(folder + "{v}")},
		{IncomingPath: "/check", Kind: catalog.CheckRoute},
		{IncomingPath: "/ping"},
		{
			IncomingPath: "/safe/{file}", OutgoingURL: new("https://down.test/{file}"), FailoverOrigins: []string{"https://spare.test/{file}"},
			Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: "https://copy.test/{file}"}},
		},
	}

	private := &catalog.Image{Name: "private", Registry: "git.test", Repository: "acme/private"}
	private.AllowPrivatePulls = true
	return []catalog.Package{
		{Name: "rocket", Type: catalog.File, Routes: routes, Apt: true, Installer: &catalog.Installer{Main: new(true)}},
		{Name: "rocket", Type: catalog.Python, Index: &catalog.PythonProject{Project: "rocket", RepositoryURL: "https://git.test/simple/"}},
		{Name: "rocket", Type: catalog.Docker, Image: &catalog.Image{Name: "rocket", Registry: "git.test", Repository: "acme/rocket"}},
		{Name: "private", Type: catalog.Docker, Image: private},
		{Name: "usage", Type: catalog.Event, Routes: []catalog.Route{{IncomingPath: "/events"}}},
	}
}

// siteStore returns the catalog and the releases of a [site].
func siteStore(t *testing.T, isWithdrawn bool) *webapi.Store {
	ops := []catalog.Op{
		{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		{Domain: &catalog.Domain{ID: "served", Owner: "acme", Name: "go.acme.com", State: catalog.Asserted}},
		{Domain: &catalog.Domain{ID: "pending", Owner: "acme", Name: "pending.test", State: catalog.Pending}},
		{Pixel: &catalog.Pixel{ID: "px-1", Owner: "acme", Name: "site", Domains: []string{"go.acme.com"}}},
	}
	for i, p := range sitePackages() {
		p.ID, p.Owner = fmt.Sprint("p", i), "acme"
		p.ListsDefaultHost = true
		for k, name := range []string{"go.acme.com", "pending.test"} {
			p.Domains = append(p.Domains, catalog.PackageDomain{ID: fmt.Sprint(p.ID, "d", k), Name: name})
		}
		for k := range p.Routes {
			p.Routes[k].ID = fmt.Sprint(p.ID, "r", k)
		}
		if isWithdrawn && p.Type != catalog.Event {
			p.Withdrawn = []catalog.Withdrawal{{Version: badVersion, Previous: goodVersion, Reason: "Broken"}}
		}
		ops = append(ops, catalog.Op{Package: &p})
	}

	store := storeOf(ops)
	require.NoError(t, store.Save(t.Context(), 1, catalog.ReleaseLists+testProject, badAndGoodReleases()))
	return store
}

func newSite(t *testing.T, isWithdrawn bool) *site {
	store := siteStore(t, isWithdrawn)
	rules, err := table.Build(store.View(), table.Options{BaseDomain: base})
	require.NoError(t, err)

	s := &site{t: t, rules: rules, unmatched: new(unmatched.Counter)}
	logger := slog.New(slog.DiscardHandler)
	lists := releases.NewLists(store, func(context.Context, releases.Question) (time.Duration, error) { return time.Hour, nil })
	index := python.New(python.Options{Transport: s.Transport(), Logger: logger})
	t.Cleanup(func() {
		index.Close()
		lists.Close(context.Background())
	})

	s.testGateway = newTestGateway(t, withLatest(t, serveReleases), func(o *routing.Options) {
		o.Table, o.FormerBases, o.Unmatched = func() *table.Table { return rules }, []string{"old.test"}, s.unmatched
		o.Releases, o.Latest.Lists, o.Repositories, o.Python = lists, lists, repository.New(store), index
		o.Helm, o.SmallFiles = helm.New(s.Transport(), logger), smallfile.New(s.Transport(), logger)
		o.Containers = container.New(container.Options{Origins: s})
		o.Front = func(*table.Host) http.Handler { return http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}) }
	})
	s.previewer, err = routing.NewPreviewer(s.Gateway)
	require.NoError(t, err)
	return s
}
