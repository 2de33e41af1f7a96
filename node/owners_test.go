package node

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// ownersNode starts a node with three users: kim, an admin of acme; mia, a member; and lou, who owns one
// package that both can see and one that they can't.
func ownersNode(t *testing.T) *testNode {
	n := startTestNode(t)
	n.apply(othersCatalog + `
users: [{name: kim}, {name: mia}, {name: lou}]
`)
	n.apply(`
packages:
  - {id: p-shared, owner: lou, name: shared, type: file, incoming_path: "/shared/{version}", outgoing_url: "https://origin.example/{version}"}
  - {id: p-secret, owner: lou, name: zeppelin-secret, type: file, incoming_path: "/secret"}
`)
	n.post("/v2/organizations/acme/members", `{"username":"kim","role":"admin"}`)
	n.post("/v2/organizations/acme/members", `{"username":"mia","role":"member"}`)
	for user, level := range map[string]string{"kim": "admin", "mia": "member"} {
		n.post("/v2/packages/lou/p-shared/permissions", `{"username":"`+user+`","permission_level":"`+level+`"}`)
	}
	return n
}

func TestOwnersApplyAndExportTheirObjects(t *testing.T) {
	t.Parallel()
	n := ownersNode(t)
	kim, mia := n.token("kim", `"read","write"`), n.token("mia", `"read","write"`)
	catalogOf := func() string {
		_, out, _ := strings.Cut(n.must("GET", "/v1/export", ""), "\n") // the first line has the version
		return out
	}
	for _, tt := range []struct {
		name, token, file string
		status            int
		want              string
	}{
		{"new package", kim, `packages: [{owner: acme, name: cli, type: file, domains: [get.acme.test], routes: []}]`, 200, "+ package acme/file/cli"},
		{"settings", kim, `organizations: [{name: acme, variable_overrides: {build: version}}]`, 200, "variable_overrides.build"},
		{"member", mia, `packages: [{owner: acme, name: cli2, type: npm}]`, 422, "of which you are an admin"},
		{"token without the scope write", n.token("kim", `"read"`), `packages: []`, 403, "scope write"},
		{"another organization", kim, `packages: [{owner: orbit, name: x, type: npm}]`, 422, `no organization or user \"orbit\"`},
		{"missing organization", kim, `packages: [{owner: nobody, name: x, type: npm}]`, 422, `no organization or user \"nobody\"`},
		{"another organization's settings", kim, `organizations: [{name: orbit}]`, 422, `no organization or user \"orbit\"`},
		{"another organization's package", kim, `packages: [{owner: acme, id: p-orbit, name: x, type: npm}]`, 422, "not the id of anything that is yours"},
		{"pixel for another organization's package", kim, `pixels: [{owner: acme, name: x, package_id: p-orbit}]`, 422, "not the id of anything that is yours"},
		{"shared package", kim, `packages: [{owner: lou, id: p-shared, name: shared, type: file, short_description: Ours, routes: []}]`, 200, "Ours"},
		{"shared package of a member", mia, `packages: [{owner: lou, id: p-shared, name: shared, type: file, routes: []}]`, 422, "of which you are an admin"},
		{"domain of another organization", kim, `domains: [{owner: acme, name: air.example}]`, 200, "state: pending"},
		{"asserted domain", kim, `domains: [{owner: acme, name: x.example, state: asserted}]`, 422, "operator"},
		{"users", kim, `users: [{name: kim, operator: true}]`, 422, "users are changed by operators"},
		{"networks", kim, `networks: [{asn: 64500, network_type: isp}]`, 422, "networks are changed by operators"},
	} {
		before := catalogOf()
		got := n.request(tt.token, "POST", "/v1/apply?name=c.yaml&prune=false", tt.file)
		assert.Equal(t, tt.status, got.StatusCode, "%s: status; body: %s", tt.name, got.text)
		assert.Contains(t, got.text, tt.want, tt.name)
		assert.NotContains(t, got.text, "zeppelin", tt.name)

		if got.StatusCode != 200 && catalogOf() != before {
			t.Errorf("%s: the rejected file changed the catalog", tt.name)
		}
	}
	d := n.cluster.View().Claim("acme", "get.acme.test")
	require.NotNil(t, d, "acme's claim of get.acme.test")
	assert.False(t, d.State.Serves(), "the domain is served before its DNS records are verified; state: %s", d.State)

	file := n.request(kim, "GET", "/v1/export", "").expect(t, 200, "name: cli").expect(t, 200, "build: version").text
	for _, others := range []string{"orbit", "zeppelin", "lou", "users:"} {
		if strings.Contains(file, others) {
			t.Errorf("the export contains %s:\n%s", others, file)
		}
	}
	n.request(kim, "POST", "/v1/apply?name=c.yaml&prune=true", file).expect(t, 200, "no changes")
	got := n.request(mia, "GET", "/v1/export", "")
	assert.Equal(t, 200, got.StatusCode, "export by a member: status; body: %s", got.text)
	assert.NotContains(t, got.text, "name: cli", "export by a member")
}

// mia has a permission for p-shared, but not for lou's other package.
func TestReportsOfASharedPackage(t *testing.T) {
	t.Parallel()
	n := ownersNode(t)
	mia := n.token("mia", `"read","export"`)
	for _, report := range []string{"totals?", "series?", "top?by=version&", "breakdown?by=country&", "coverage?"} {
		for query, want := range map[string]int{"package=p-shared": 200, "package=shared": 200, "": 422, "package=p-secret": 422, "package=zeppelin-secret": 422, "package=p-shared&filter=package%3Dzeppelin-secret": 422} {
			got := n.request(mia, "GET", "/v1/reports/lou/"+report+query, "")
			assert.Equal(t, want, got.StatusCode, "%s%s: status; body: %s", report, query, got.text)
		}
	}
	const days = "?start_date=2026-11-01&end_date=2026-11-02"
	for path, want := range map[string]int{
		"/v2/packages/lou/p-shared": 200, "/v2/packages/lou": 200, "/v2/packages/lou/p-shared/events" + days: 200,
		"/v2/packages/lou/events" + days: 200, "/v2/packages/lou/aggregates" + days: 200, "/v2/packages/lou/company-rollup" + days: 200,
		"/v2/packages/lou/p-secret/events" + days: 404, "/v2/tracking-pixels/lou/events" + days: 404, "/v2/companies/lou/x.example/events" + days: 404,
		"/v2/packages/orbit/events" + days: 404, "/v1/reports/orbit/totals?package=p-orbit": 404,
	} {
		got := n.request(mia, "GET", path, "")
		assert.Equal(t, want, got.StatusCode, "%s: status; body: %s", path, got.text)
		assert.NotContains(t, got.text, "zeppelin", path)
	}
}
