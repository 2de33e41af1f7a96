package node

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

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
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, found...)
	}
	mount := regexp.MustCompile(`mux\.Handle\("((?:GET|POST) /[^"]*)"`)
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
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

// create sends a POST request to the node's socket, for operations that return 201.
func (r *testNode) create(path, body string) {
	r.t.Helper()
	if _, err := r.call("POST", path, body); err != nil && !strings.Contains(err.Error(), "201") {
		r.t.Fatal(err)
	}
}

// An organization's owner requests every page and submits every form with the IDs and the name of another
// organization in every parameter. Being an admin of one of its packages reveals nothing else.
func TestPagesHideOtherOrganizations(t *testing.T) {
	n := startTestNode(t)
	if _, err := n.call("POST", "/v1/apply?name=c.yaml", othersCatalog); err != nil {
		t.Fatal(err)
	}
	n.create("/v1/users", `{"name":"kim","password":"`+sharedPassword+`"}`)
	n.create("/v2/organizations/acme/members", `{"username":"kim","role":"owner"}`)
	n.create("/v1/owners/orbit/segments", `{"name":"zeppelin-segment","query":"country=DE"}`)
	n.create("/v1/owners/orbit/shares", `{"package_id":"p-orbit"}`)
	n.create("/v2/collections/orbit", `{"type":"docker","pattern":"zeppelin/*","backend_domain":"ghcr.io"}`)
	n.create("/v2/organizations/orbit/invitations", `{"role":"member"}`)
	n.create("/v1/users", `{"name":"zeppelin-member"}`)
	n.create("/v2/organizations/orbit/members", `{"username":"zeppelin-member","role":"member"}`)
	n.create("/v2/organizations/orbit/notes", `{"date":"`+time.Now().UTC().AddDate(0, 0, -2).Format(time.DateOnly)+`","text":"zeppelin-note"}`)
	if _, err := n.call("POST", "/v2/packages/orbit/p-kite/permissions", `{"username":"kim","permission_level":"admin"}`); err != nil && !strings.Contains(err.Error(), "204") {
		t.Fatal(err)
	}
	client := newClient()
	defer client.CloseIdleConnections()
	r, err := http.NewRequest(http.MethodGet, "http://"+n.GatewayAddress()+"/air/1.tgz", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = "air.example"
	if resp, err := client.Do(r); err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusFound {
		t.Fatalf("download: %v %v", resp, err)
	}
	eventually(t, "the download to be counted", func() error {
		out, err := n.call("POST", "/v1/sql", `{"query":"select count(*)::VARCHAR as n from events","format":"csv"}`)
		if err == nil && !strings.Contains(out, "n\n1") {
			err = errors.New(out)
		}
		return err
	})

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
		url.Values{"q": {"air.example/air/1.tgz"}}, url.Values{"q": {"air.example/air/1"}, "url": {"air.example/air/1"}}, url.Values{"owner": {"kim"}})
	for _, id := range ids {
		places = append(places, url.Values{"id": {id}, "domain": {id}}, url.Values{"id": {id}, "owner": {"acme"}, "package": {id}})
	}
	wild := regexp.MustCompile(`\{[^}]*\}`)
	b := &browser{t: t}
	if p := b.signIn(n, "kim"); p.StatusCode != http.StatusSeeOther {
		t.Fatalf("sign in: %s", p.Status)
	}
	before := view.Version()
	var seen int
	for _, pattern := range pageRoutes(t) {
		method, path, _ := strings.Cut(pattern, " ")
		if path == "/live" || method == http.MethodPost && (strings.HasPrefix(path, "/sign-") || strings.HasPrefix(path, "/people") || path == "/theme") {
			continue // a stream, or only about the user
		}
		path = strings.ReplaceAll(path, "{$}", "")
		path = strings.NewReplacer("{dimension}", "package", "{organization}", "orbit", "{owner}", "orbit", "{type}", "file").Replace(path)
		paths := []string{path}
		if wild.MatchString(path) {
			paths = nil
			for _, id := range append(ids, "orbit", "kite") {
				paths = append(paths, wild.ReplaceAllString(path, id))
			}
		}
		for _, path := range paths {
			for _, v := range places {
				var got pageResponse
				if method == http.MethodGet {
					got = b.ask(n, method, path+"?"+v.Encode(), nil)
				} else {
					form := maps.Clone(v)
					form["name"], form["version"], form["role"], form["confirm"] = []string{"x"}, []string{"1"}, []string{"admin"}, []string{"orbit"}
					got = b.ask(n, method, path, form)
				}
				if got.StatusCode == http.StatusOK {
					seen++
				}
				if got.StatusCode >= 500 || strings.Contains(strings.ToLower(got.text+got.Header.Get("Location")), "zeppelin") {
					at := strings.Index(strings.ToLower(got.text), "zeppelin")
					t.Errorf("%s %s %s: %s ...%.200s", method, path, v.Encode(), got.Status, got.text[max(0, at-100):])
				}
			}
		}
	}
	today := time.Now().UTC().Format(time.DateOnly)
	for _, path := range []string{
		"/packages/orbit/file/kite", "/v2/packages/orbit", "/v2/packages/orbit/overview", "/v2/packages/orbit/events?start_date=" + today + "&end_date=" + today, "/v2/packages/orbit/p-kite/permissions",
		"/v1/reports/orbit/top?by=package&package=kite", "/sql?owner=orbit",
	} {
		if got := b.ask(n, http.MethodGet, path, nil); got.StatusCode != http.StatusOK || strings.Contains(got.text, "zeppelin") {
			t.Errorf("%s: %s %.500s", path, got.Status, got.text)
		}
	}
	if seen < 200 {
		t.Errorf("only %d requests were successful, want at least 200", seen)
	}
	for e := range n.cluster.View().Audit(catalog.AuditQuery{Owner: "orbit"}) {
		if e.Version > before && !strings.Contains(e.ID+e.After, "p-kite") {
			t.Errorf("orbit was changed: %+v", e)
		}
	}
}

// The registry uses a token server on another host, which the image's owner has to allow.
func TestRegistryProblemsAreShownToOwners(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("WWW-Authenticate", `Bearer realm="http://tokens.example/token",service="x"`)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer registry.Close()
	host := registry.Listener.Addr().String()

	settings := testSettings(t)
	settings.Proxies, settings.AllowPrivate = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, true
	n := startWith(t, settings)
	if _, err := n.call("POST", "/v1/apply?name=c.yaml", `
organizations: [{name: acme}, {name: orbit}]
packages: [{owner: orbit, name: app, type: docker, backend_registry: "`+host+`", repository_name: app, plain_http: true, allow_private_pulls: true}]
`); err != nil {
		t.Fatal(err)
	}
	r, err := http.NewRequest(http.MethodGet, "http://"+n.GatewayAddress()+"/v2/app/manifests/1", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = "orbit.docker.gateway.test"
	r.Header.Set("X-Forwarded-Proto", "https")
	r.SetBasicAuth("alice", "secret")
	client := newClient()
	defer client.CloseIdleConnections()
	if resp, err := client.Do(r); err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusForbidden {
		t.Fatalf("pull: %v %v", resp, err)
	}
	for _, tt := range []struct {
		name, organization string
		operator, shown    bool
	}{{"kim", "acme", false, false}, {"lou", "orbit", false, true}, {"root", "acme", true, true}} {
		n.create("/v1/users", fmt.Sprintf(`{"name":%q,"password":%q,"operator":%t}`, tt.name, sharedPassword, tt.operator))
		n.create("/v2/organizations/"+tt.organization+"/members", fmt.Sprintf(`{"username":%q,"role":"member"}`, tt.name))
		b := &browser{t: t}
		b.signIn(n, tt.name)
		if p := b.ask(n, http.MethodGet, "/", nil); p.StatusCode != http.StatusOK || strings.Contains(p.text, "tokens.example") != tt.shown {
			t.Errorf("%s of %s: got %s, problem shown: %t, want %t", tt.name, tt.organization, p.Status, !tt.shown, tt.shown)
		}
	}
}
