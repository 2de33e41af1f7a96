package routing_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/helm"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/routing/protocol/smallfile"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
)

const (
	badVersion  = "1.4.0" // the newest release, which is withdrawn
	goodVersion = "1.3.0"

	releaseFolder = testProject + "/releases/download/v{version}/"
	latestFolder  = testProject + "/releases/latest/download/"
)

// channel is one way to get a release through a handler.
type channel struct {
	handler, variant string
	pkg              func(copies) catalog.Package
	accept           string

	// pinned names the withdrawn release, and must be refused. It is empty if the handler has no such request, and so is unpinned.
	pinned string

	// unpinned names no version. Its answer, after all redirects, must offer the previous release and not the withdrawn one.
	unpinned string
}

// copies says where a package has copies of its files.
type copies struct{ mirror, failover bool }

// route returns a route whose copies have the same path at another host.
func (c copies) route(incoming, outgoing string) catalog.Route {
	r := catalog.Route{IncomingPath: incoming, OutgoingURL: &outgoing}
	r.Mirrors, r.FailoverOrigins = c.at(strings.NewReplacer("git.test", "copy.test", "/releases/latest/download/", "/current/").Replace(outgoing))
	return r
}

func (c copies) at(origin string) (mirrors []catalog.Mirror, failovers []string) {
	if c.mirror {
		mirrors = []catalog.Mirror{{For: []string{"CN"}, Origin: origin}}
	}
	if c.failover {
		failovers = []string{origin}
	}
	return mirrors, failovers
}

func withRoute(incoming, outgoing string, change ...func(*catalog.Package)) func(copies) catalog.Package {
	return func(c copies) catalog.Package {
		p := catalog.Package{Type: catalog.File, Routes: []catalog.Route{c.route(incoming, outgoing)}}
		for _, f := range change {
			f(&p)
		}
		return p
	}
}

func channels() []channel {
	const (
		pip    = "application/vnd.pypi.simple.v1+html, text/html"
		folder = "https://git.test/files/"
	)
	proxied := func(p *catalog.Package) { p.Routes[0].AlwaysProxy = true }

	return []channel{
		{handler: "redirect", pkg: withRoute("/dl/{version}/{file}", releaseFolder+"{file}"), pinned: "/dl/1.4.0/" + program},
		{handler: "redirect", variant: "latest link", pkg: withRoute("/get", latestFolder+program), unpinned: "/get"},
		{handler: "redirect", variant: "small file", pkg: withRoute("/dl/{version}/{file}", releaseFolder+"{file}", proxied), pinned: "/dl/1.4.0/" + program},
		{handler: "redirect", variant: "small file behind a latest link", pkg: withRoute("/get", latestFolder+program, proxied), unpinned: "/get"},
		{handler: "latest version", pkg: withRoute("/dl/{version}/{file}", folder+"{version}/{file}"), unpinned: "/dl/latest/" + program},
		{
			handler: "short link", unpinned: "/get",
			pkg: withRoute("/get", folder+"{version}/"+program, func(p *catalog.Package) { p.Routes[0].Version = "latest" }),
		},
		{
			handler: "update check", unpinned: "/check",
			pkg: withRoute("/dl/{version}/{file}", folder+"{version}/{file}", func(p *catalog.Package) {
				p.Routes = append(p.Routes, catalog.Route{IncomingPath: "/check", Kind: catalog.CheckRoute, LatestVersion: badVersion})
			}),
		},

		{handler: "Helm index", pkg: withRoute("/charts/*", folder+"*"), unpinned: "/charts/index.yaml"},
		{handler: "Helm index", variant: "latest link", pkg: withRoute("/charts/index.yaml", latestFolder+"index.yaml"), unpinned: "/charts/index.yaml"},
		{handler: "Helm chart", pkg: withRoute("/charts/*", folder+"*"), pinned: "/charts/index.yaml/charts.test/rocket-1.4.0.tgz"},
		{
			handler: "Helm chart", variant: "latest link", pkg: withRoute("/charts/index.yaml", latestFolder+"index.yaml"),
			pinned:   "/charts/index.yaml/charts.test/rocket-1.4.0.tgz",
			unpinned: "/charts/index.yaml/charts.test/rocket-1.3.0.tgz", // the link in the index
		},

		{handler: "Python page of links", accept: pip, pkg: withRoute("/whl/*", folder+"*"), unpinned: "/whl/rocket/"},
		{handler: "Python page of links", variant: "latest link", accept: pip, pkg: withRoute("/whl/*", latestFolder+"*"), unpinned: "/whl/links.html"},
		{
			handler: "Python package index", accept: pip, pinned: "/simple/rocket/rocket-1.4.0-py3-none-any.whl", unpinned: "/simple/rocket/",
			pkg: func(c copies) catalog.Package {
				index := &catalog.PythonProject{Project: "rocket", RepositoryURL: "https://git.test/simple/"}
				index.Mirrors, index.FailoverIndexes = c.at("https://copy.test/simple/")
				return catalog.Package{Type: catalog.Python, Index: index}
			},
		},

		{
			handler: "images", pinned: "/v2/rocket/manifests/1.4.0", unpinned: "/v2/rocket/manifests/latest",
			pkg: func(c copies) catalog.Package {
				image := &catalog.Image{Name: "rocket", Registry: "git.test", Repository: "acme/rocket"}
				image.Mirrors, image.FailoverRegistries = c.at("copy.test")
				return catalog.Package{Type: catalog.Docker, Image: image}
			},
		},

		{
			handler: "install script", pinned: "/install.sh?system=linux/amd64&version=1.4.0&file=" + program, unpinned: "/install.sh?system=linux/amd64",
			pkg: withRoute("/dl/{version}/{file}", releaseFolder+"{file}", func(p *catalog.Package) { p.Installer = new(catalog.Installer) }),
		},
		{
			// The leader builds the index. TestIndexFollowsReleasesAndDecisions in package repository checks that it lacks the release.
			handler: "apt or rpm repository", pinned: "/apt/pool/" + digestOfFile(badVersion) + "/rocket_all.deb",
			unpinned: "/apt/pool/" + digestOfFile(goodVersion) + "/rocket_all.deb",
			pkg:      withRoute("/dl/{version}/{file}", releaseFolder+"{file}", func(p *catalog.Package) { p.Apt = true }),
		},
	}
}

// servesNoReleases lists the other handlers, each with the reason why a withdrawal doesn't concern it.
var servesNoReleases = map[string]string{
	"unsupported method":       "it always answers with an error",
	"npm install event":        "it only records an installation; npm's registry serves the package",
	"gateway's own page":       "it serves pages, badges and the status",
	"health check":             "it reports the node's state",
	"unknown host":             "it always answers with an error",
	"tracking pixel":           "it serves an empty image",
	"collected events":         "it only receives events",
	"front page, or not found": "it shows commands, and serves no file",
}

func TestEveryHandlerKeepsTheLawsOfAWithdrawal(t *testing.T) {
	for _, name := range routing.HandlerNames() {
		isCovered := slices.ContainsFunc(channels(), func(c channel) bool { return c.handler == name })
		assert.True(t, isCovered || servesNoReleases[name] != "", "add the handler %q to channels, or to servesNoReleases with a reason", name)
	}

	for _, c := range channels() {
		for place, where := range map[string]copies{"plain": {}, "mirror": {mirror: true}, "failover": {failover: true}} {
			t.Run(path.Join(c.handler, c.variant, place), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { checkLaws(t, c, where) })
			})
		}
	}
}

// yankedLink matches a link that installers pass over.
var yankedLink = regexp.MustCompile(`<a [^>]*data-yanked[^>]*>[^<]*</a>`)

func checkLaws(t *testing.T, c channel, where copies) {
	g := gatewayAfterWithdrawal(t, c.pkg(where), where)
	get := func(target string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(http.MethodGet, "https://go.acme.com"+target, nil)
		r.Header.Set("Accept", cmp.Or(c.accept, "*/*"))
		require.Equal(t, c.handler, g.HandlerOf(r), "handler of %s", target)

		answer := httptest.NewRecorder()
		g.ServeHTTP(answer, r)
		if location := answer.Header().Get("Location"); location != "" {
			answer = httptest.NewRecorder()
			serveReleases(answer, httptest.NewRequest(http.MethodGet, location, nil))
		}
		return answer
	}

	if c.pinned != "" {
		answer := get(c.pinned)
		assert.Contains(t, []int{http.StatusGone, http.StatusForbidden}, answer.Code, "status for the withdrawn release")
		assert.Contains(t, answer.Body.String(), "was withdrawn: Broken")
	}
	if c.unpinned != "" {
		offered := yankedLink.ReplaceAllString(get(c.unpinned).Body.String(), "")
		assert.Contains(t, offered, goodVersion, "the answer must offer the previous release")
		assert.NotContains(t, offered, badVersion, "the answer must not offer the withdrawn release")
	}
}

const program = "rocket-linux-amd64.tgz"

func digestOfFile(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

func badAndGoodReleases() *releases.List {
	list := &releases.List{Marked: "v" + badVersion}
	for _, version := range []string{badVersion, goodVersion} {
		list.Releases = append(list.Releases, releases.Release{Tag: "v" + version, Files: []releases.File{
			{Name: program, SHA256: digestOfFile(program + version)},
			{Name: "rocket.deb", SHA256: digestOfFile(version)},
			{Name: "index.yaml"},
			{Name: "links.html"},
		}})
	}
	return list
}

// gatewayAfterWithdrawal returns a gateway with the real protocols. Its client is in China, and the first origin is down if there
// is a failover.
func gatewayAfterWithdrawal(t *testing.T, p catalog.Package, where copies) *testGateway {
	p.Withdrawn = []catalog.Withdrawal{{Version: badVersion, Previous: goodVersion, Reason: "Broken"}}
	if p.Type == catalog.Docker {
		p.Withdrawn[0].Digests = map[string]string{badVersion: "sha256:" + digestOfFile(manifestAt("git.test", badVersion))}
	}
	store := storeWith(p)

	require.NoError(t, store.Save(t.Context(), 1, catalog.ReleaseLists+testProject, badAndGoodReleases()))
	lists := releases.NewLists(store, func(context.Context, releases.Question) (time.Duration, error) { return time.Hour, nil })

	rules, err := table.Build(store.View(), table.Options{BaseDomain: base})
	require.NoError(t, err)

	hosts := releaseHosts{origins{"git.test": where.failover}}
	logger := slog.New(slog.DiscardHandler)
	inChina := func(*http.Request) catalog.Place { return catalog.Place{Country: "CN"} }
	index := python.New(python.Options{Transport: hosts.Transport(), Locate: inChina, Logger: logger})
	t.Cleanup(func() {
		index.Close()
		lists.Close(context.Background())
	})

	return newTestGateway(t, withLatest(t, serveReleases), func(o *routing.Options) {
		o.Table, o.Origins, o.Locate = func() *table.Table { return rules }, hosts, inChina
		o.Releases, o.Repositories, o.Python = lists, repository.New(store), index
		o.Helm, o.SmallFiles = helm.New(hosts.Transport(), logger), smallfile.New(hosts.Transport(), logger)
		o.Containers = container.New(container.Options{Origins: hosts, Locate: inChina})
	})
}

// releaseHosts are all hosts outside the gateway.
type releaseHosts struct{ origins }

func (h releaseHosts) Transport() http.RoundTripper {
	return routingtest.Transport(func(w http.ResponseWriter, r *http.Request) {
		needsFailover := !h.Up(r.URL.Host) && !strings.Contains(r.URL.Path, "/releases/") // only the host has its earlier releases
		if needsFailover {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		serveReleases(w, r)
	})
}

// manifestAt returns the manifest of a version. Each registry has other digests.
func manifestAt(host, version string) string {
	return fmt.Sprintf(`{"schemaVersion": 2, "annotations": {"version": %q, "registry": %q}}`, version, host)
}

// serveReleases answers for hosts that haven't heard of the withdrawal: a path without a version has the withdrawn release.
func serveReleases(w http.ResponseWriter, r *http.Request) {
	version := badVersion
	if strings.Contains(r.URL.Path, goodVersion) {
		version = goodVersion
	}

	// The index in a release lists only that release.
	listed := []string{version}
	if strings.HasPrefix(r.URL.Path, "/files/") || strings.HasPrefix(r.URL.Path, "/simple/") {
		listed = []string{badVersion, goodVersion}
	}

	switch name := path.Base(r.URL.Path); {
	case strings.Contains(r.URL.Path, "/files/latest/"), name == "1.4.1": // no fix is released yet
		http.NotFound(w, r)
	case strings.Contains(r.URL.Path, "/manifests/"):
		manifest := manifestAt(r.URL.Host, version)
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		w.Header().Set("Docker-Content-Digest", "sha256:"+digestOfFile(manifest))
		fmt.Fprint(w, manifest)
	case name == "index.yaml":
		fmt.Fprint(w, "apiVersion: v1\nentries:\n  rocket:\n")
		for _, v := range listed {
			fmt.Fprintf(w, "  - name: rocket\n    version: %[1]s\n    urls:\n    - https://charts.test/rocket-%[1]s.tgz\n", v)
		}
	case name == "rocket", name == "links.html":
		w.Header().Set("Content-Type", "text/html")
		for _, v := range listed {
			fmt.Fprintf(w, `<a href="rocket-%[1]s-py3-none-any.whl">rocket-%[1]s-py3-none-any.whl</a>`, v)
		}
	default:
		fmt.Fprint(w, version) // a file, or latest.txt
	}
}
