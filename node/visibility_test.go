package node

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// othersCatalog has two organizations. The names of all objects of orbit contain "zeppelin", except for
// the package kite, which it shares.
const othersCatalog = `
organizations: [{name: acme}, {name: orbit}]
packages:
  - {id: p-acme, owner: acme, name: rocket, type: file, routes: [{incoming_path: "/dl/{version}.tgz", outgoing_url: "https://origin.example/{version}.tgz"}]}
  - {id: p-orbit, owner: orbit, name: zeppelin-file, type: file, domains: [air.example], routes: [{incoming_path: "/air/{version}.tgz", outgoing_url: "https://zeppelin-origin.example/{version}.tgz"}]}
  - {id: p-kite, owner: orbit, name: kite, type: file, domains: [air.example], routes: [{incoming_path: "/air/{version}", outgoing_url: "https://origin.example/{version}"}]}
  - {id: p-image, owner: orbit, name: zeppelin-image, type: docker, domains: [zeppelin.example], backend_registry: registry.invalid, repository_name: zeppelin/image}
pixels: [{id: 11111111-1111-4111-8111-111111111111, owner: orbit, name: zeppelin-pixel}]
`

// pageRoutes returns the patterns that package ui serves. They are read from its source, so that new pages
// are included.
func pageRoutes(t *testing.T) (patterns []string) {
	var files []string
	for _, dir := range []string{"", "*/"} {
		found, err := filepath.Glob("../ui/" + dir + "*.go")
		require.NoError(t, err)
		files = append(files, found...)
	}
	mount := regexp.MustCompile(`mux\.Handle\("((?:GET|POST) /[^"]*)"`)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range mount.FindAllStringSubmatch(string(source), -1) {
			patterns = append(patterns, m[1])
		}
	}
	if len(patterns) < 70 {
		t.Fatalf("found only %d pages", len(patterns))
	}
	return append(patterns,
		"GET /panel/backlog", "GET /panel/cards", "GET /panel/series", "GET /panel/top/{dimension}",
		"GET /download/series", "GET /download/top/{dimension}", "GET /download/over/{dimension}", "GET /download/companies")
}

// pageRoute is a page or a form. Its path can have a [wildcard] for an ID.
type pageRoute struct{ method, path string }

var (
	wildcard = regexp.MustCompile(`\{[^}]*\}`)

	// computesReports matches the paths that take longest.
	computesReports = regexp.MustCompile(`^/($|panel/|download/|top/|companies|events$|packages/orbit/file/|notifications$|notifications/test$)`)
)

// pagesOfOrbit returns the routes that could show or change an organization, with orbit as the owner in their paths.
func pagesOfOrbit(t *testing.T) (pages []pageRoute) {
	fill := strings.NewReplacer("{$}", "", "{dimension}", "package", "{organization}", "orbit", "{owner}", "orbit", "{type}", "file")
	for _, pattern := range pageRoutes(t) {
		method, path, _ := strings.Cut(pattern, " ")

		isStream := path == "/live"
		changesOnlyTheUser := method == http.MethodPost && (strings.HasPrefix(path, "/sign-") || strings.HasPrefix(path, "/people") || path == "/theme")
		if !isStream && !changesOnlyTheUser {
			pages = append(pages, pageRoute{method, fill.Replace(path)})
		}
	}
	return pages
}

// An organization's owner requests every page and submits every form with the IDs and the name of another
// organization in every parameter. Being an admin of one of its packages reveals nothing else.
func TestPagesHideOtherOrganizations(t *testing.T) {
	t.Parallel()
	n := startTestNode(t)
	n.apply(othersCatalog)
	n.post("/v1/users", `{"name":"kim","password":"`+sharedPassword+`"}`)
	n.post("/v2/organizations/acme/members", `{"username":"kim","role":"owner"}`)
	n.post("/v1/owners/orbit/segments", `{"name":"zeppelin-segment","query":"country=DE"}`)
	n.post("/v1/owners/orbit/shares", `{"package_id":"p-orbit"}`)
	n.post("/v2/collections/orbit", `{"type":"docker","pattern":"zeppelin/*","backend_domain":"ghcr.io"}`)
	n.post("/v2/organizations/orbit/invitations", `{"role":"member"}`)
	n.post("/v1/users", `{"name":"zeppelin-member"}`)
	n.post("/v2/organizations/orbit/members", `{"username":"zeppelin-member","role":"member"}`)
	n.post("/v2/organizations/orbit/notes", `{"date":"`+time.Now().UTC().AddDate(0, 0, -2).Format(time.DateOnly)+`","text":"zeppelin-note"}`)
	n.post("/v2/packages/orbit/p-kite/permissions", `{"username":"kim","permission_level":"admin"}`)
	n.get("air.example", "/air/1.tgz").expect(t, http.StatusFound, "")
	n.awaitEvents(1)

	view := n.cluster.View()
	ids := []string{"p-orbit", "11111111-1111-4111-8111-111111111111", view.Organization("orbit").ID}
	for s := range view.SegmentsOf("orbit") {
		ids = append(ids, s.ID)
	}
	for s := range view.SharesOf("orbit") {
		ids = append(ids, s.ID)
	}
	for c := range view.CollectionsOf("orbit") {
		ids = append(ids, c.ID)
	}
	for d := range view.DomainsOf("orbit") {
		ids = append(ids, d.ID)
	}
	for i := range view.InvitationsOf(view.Organization("orbit").ID) {
		ids = append(ids, i.ID)
	}
	if len(ids) != 9 {
		t.Fatalf("got IDs %q of orbit, want 9", ids)
	}
	places := []url.Values{{}, {"owner": {"orbit"}}, {"organization": {"orbit"}}, {"in": {"p-orbit"}}, {"package": {"p-orbit"}}, {"package!": {"p-orbit"}}, {"from": {"orbit"}}, {"url": {"http://air.example/air/1.tgz"}, "sample": {"http://air.example/air/1.tgz"}, "type": {"file"}, "owner": {"acme"}}}
	places = append(places, url.Values{"package": {"p-kite"}}, url.Values{"in": {"p-kite"}}, url.Values{"in": {"p-kite"}, "package": {"p-orbit"}}, url.Values{"owner": {"orbit"}, "q": {"e"}, "person": {"kim"}},
		url.Values{"q": {"air.example/air/1.tgz"}}, url.Values{"q": {"air.example/air/1"}, "url": {"air.example/air/1"}}, url.Values{"owner": {"kim"}}, url.Values{"q": {"e"}})
	edges := []url.Values{ // the parameters that select statistics
		{"owner": {"orbit"}},
		{"q": {"e"}},
		{"in": {"p-orbit"}},
		{"package": {"p-orbit"}},
		{"owner": {"acme"}, "package": {"p-orbit"}},
		{"package": {"p-kite"}},
		{"in": {"p-kite"}, "package": {"p-orbit"}},
	}
	var byID []url.Values
	for _, id := range ids {
		byID = append(byID, url.Values{"id": {id}, "domain": {id}}, url.Values{"id": {id}, "owner": {"acme"}, "package": {id}})
	}
	b := n.signIn("kim")
	before := view.Version()

	var seen int
	try := func(t *testing.T, method, path string, values url.Values) {
		var got response
		if method == http.MethodGet {
			got = b.ask(n, method, path+"?"+values.Encode(), nil)
		} else {
			form := maps.Clone(values)
			form["name"], form["version"], form["role"], form["confirm"] = []string{"x"}, []string{"1"}, []string{"admin"}, []string{"orbit"}
			got = b.ask(n, method, path, form)
		}

		if got.StatusCode == http.StatusOK {
			seen++
		}
		if got.StatusCode >= 500 || strings.Contains(strings.ToLower(got.text+got.Header.Get("Location")), "zeppelin") {
			at := strings.Index(strings.ToLower(got.text), "zeppelin")
			t.Errorf("%s %s %s shows another organization's data: %s ...%.200s", method, path, values.Encode(), got.Status, got.text[max(0, at-100):])
		}
	}
	pages := pagesOfOrbit(t)

	t.Run("one visit to each page", func(t *testing.T) {
		for _, p := range pages {
			try(t, p.method, wildcard.ReplaceAllString(p.path, "kite"), url.Values{})
		}
	})

	t.Run("sweep", func(t *testing.T) {
		for _, p := range pages {
			paths := []string{p.path}
			if wildcard.MatchString(p.path) {
				paths = nil
				for _, id := range append(ids, "orbit", "kite") {
					paths = append(paths, wildcard.ReplaceAllString(p.path, id))
				}
			}

			for _, path := range paths {
				tried := slices.Concat(places, byID)
				// Only make e2e-full tries everything with everything.
				switch {
				case !testing.Short():
				case len(paths) > 1 && !strings.Contains(path, "kite"):
					tried = []url.Values{{}, {"owner": {"acme"}}, {"owner": {"orbit"}}}
				case computesReports.MatchString(path):
					tried = edges
				case p.method == http.MethodGet && b.ask(n, p.method, path+"?id=none&domain=none", nil).StatusCode == http.StatusOK:
					tried = places // it isn't about one object
				}
				for _, values := range tried {
					try(t, p.method, path, values)
				}
			}
		}
		if seen < 200 {
			t.Errorf("only %d requests were successful, want at least 200", seen)
		}
	})

	today := time.Now().UTC().Format(time.DateOnly)
	for _, path := range []string{
		"/packages/orbit/file/kite", "/v2/packages/orbit", "/v2/packages/orbit/overview", "/v2/packages/orbit/events?start_date=" + today + "&end_date=" + today, "/v2/packages/orbit/p-kite/permissions",
		"/v1/reports/orbit/top?by=package&package=kite", "/sql?owner=orbit",
	} {
		got := b.ask(n, http.MethodGet, path, nil)
		assert.Equal(t, http.StatusOK, got.StatusCode, "%s: status; body: %.500s", path, got.text)
		assert.NotContains(t, got.text, "zeppelin", path)
	}
	for e := range n.cluster.View().Audit(catalog.AuditQuery{Owner: "orbit"}) {
		if e.Version > before && !strings.Contains(e.ID+e.After, "p-kite") {
			t.Errorf("orbit was changed: %+v", e)
		}
	}
}

// The registry uses a token server on another host, which the image's owner has to allow.
func TestRegistryProblemsAreShownToOwners(t *testing.T) {
	t.Parallel()
	registry := startServer(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("WWW-Authenticate", `Bearer realm="http://tokens.example/token",service="x"`)
		w.WriteHeader(http.StatusUnauthorized)
	})
	host := strings.TrimPrefix(registry, "http://")
	n := startTestNode(t, behindProxy)
	n.apply(`
organizations: [{name: acme}, {name: orbit}]
packages: [{owner: orbit, name: app, type: docker, backend_registry: "` + host + `", repository_name: app, plain_http: true, allow_private_pulls: true}]
`)
	n.get("orbit.docker.gateway.test", "/v2/app/manifests/1", "X-Forwarded-Proto", "https", "Authorization", basic("alice", "secret")).expect(t, http.StatusForbidden, "")
	for _, tt := range []struct {
		name, organization string
		operator, shown    bool
	}{{name: "kim", organization: "acme"}, {name: "lou", organization: "orbit", shown: true}, {name: "root", organization: "acme", operator: true, shown: true}} {
		n.post("/v1/users", fmt.Sprintf(`{"name":%q,"password":%q,"operator":%t}`, tt.name, sharedPassword, tt.operator))
		n.post("/v2/organizations/"+tt.organization+"/members", fmt.Sprintf(`{"username":%q,"role":"member"}`, tt.name))
		p := n.signIn(tt.name).ask(n, http.MethodGet, "/", nil)
		assert.Equal(t, http.StatusOK, p.StatusCode, "%s of %s: status", tt.name, tt.organization)
		assert.Equal(t, tt.shown, strings.Contains(p.text, "tokens.example"), "whether %s of %s sees the problem of orbit's registry", tt.name, tt.organization)
	}
}
