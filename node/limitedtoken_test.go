package node

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Everything that the token must not see has "zeppelin" in its name. Requests name such objects only by their IDs.
const limitedCatalog = `
owner: acme
organizations: [{name: acme}, {name: zeppelin-inc}]
packages:
  - {id: p-own, name: rocket, type: file, incoming_path: "/dl/{version}.tgz", outgoing_url: "https://origin.example/{version}.tgz"}
  - {id: p-other, name: zeppelin, type: file, domains: [zeppelin.test], incoming_path: "/{version}.zip", outgoing_url: "https://origin.example/{version}.zip"}
  - {id: p-image, name: app, type: docker, backend_registry: registry.invalid, repository_name: app, serve_with_stored_credentials: true}
  - {id: p-far, owner: zeppelin-inc, name: zeppelin-ui, type: npm}
pixels: [{id: x-other, name: zeppelin-docs}]
`

// nodeWithLimitedToken returns a node with a download of each file package, and an operator's token for one package.
func nodeWithLimitedToken(t *testing.T, packageID string) (n *testNode, token string) {
	n = startTestNode(t)
	n.apply(limitedCatalog)
	n.post("/v1/tokens", `{"name":"zeppelin-laptop"}`)
	n.post("/v1/credentials", `{"owner":"acme","registry":"registry.invalid","username":"zeppelin","password":"hush","serve_private":true}`)
	n.post("/v2/organizations/acme/members", `{"username":"operator","role":"owner"}`)
	n.get(acmeHost, "/dl/1.tgz").expect(t, http.StatusFound, "")
	n.get("zeppelin.test", "/zeppelin.zip").expect(t, http.StatusFound, "")
	n.awaitEvents(2)
	return n, n.post("/v1/tokens", `{"name":"job","package_id":"`+packageID+`"}`).Secret
}

// describedOperations returns the operations of the OpenAPI document, as "METHOD /path".
func describedOperations(n *testNode) (list []string) {
	var document struct{ Paths map[string]map[string]any }
	require.NoError(n.t, json.Unmarshal([]byte(n.must("GET", "/openapi.json", "")), &document))

	for path, methods := range document.Paths {
		for method := range methods {
			list = append(list, strings.ToUpper(method)+" "+path)
		}
	}
	slices.Sort(list)
	return list
}

// adminOperations returns the patterns in the source of package admin, because a mux can't list them.
func adminOperations(t *testing.T) []string {
	files, err := filepath.Glob("api/admin/*.go")
	require.NoError(t, err)

	found := map[string]bool{}
	pattern := regexp.MustCompile(`"((?:GET|POST|PUT|PATCH|DELETE) /[^"]*)"`)
	for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range pattern.FindAllSubmatch(source, -1) {
			found[string(m[1])] = true
		}
	}
	require.Contains(t, found, "GET /metrics")
	return slices.Sorted(maps.Keys(found))
}

// requestFor returns an operation's method, and its path for a package of acme.
func requestFor(operation, packageID string) (method, path string) {
	known := strings.NewReplacer("{owner}", "acme", "{organization_name}", "acme", "{username}", "operator", "{tracking_pixel_id}", "x-other")
	method, path, _ = strings.Cut(known.Replace(operation), " ")
	return method, regexp.MustCompile(`\{[^}]*\}`).ReplaceAllString(path, packageID)
}

func TestALimitedTokenOfAnOperatorReachesOnlyItsPackage(t *testing.T) {
	t.Parallel()
	n, token := nodeWithLimitedToken(t, "p-own")
	before := n.cluster.View()

	for _, operation := range slices.Concat(describedOperations(n), adminOperations(t)) {
		for _, id := range []string{"p-own", "p-other"} {
			method, path := requestFor(operation, id)
			for _, query := range []string{"", "?owner=acme", "?package=" + id, "?package_id=" + id, "?by=package&dimension=package"} {
				// Without a proxy, /metrics is open to everyone who reaches the admin listener.
				got := n.request(token, method, path+query, "{}", "Content-Type", "application/json", "X-Forwarded-For", "192.0.2.1")
				assert.NotContains(t, got.text, "zeppelin", "%s %s", method, path+query)
				assert.NotEqual(t, http.StatusUnauthorized, got.StatusCode, "%s %s: the token has stopped working", method, path+query)
			}
		}
	}

	for e := range n.cluster.View().Audit(catalog.AuditQuery{}) {
		if e.Version > before.Version() && e.Actor.Kind == "token" {
			assert.Equal(t, "p-own", e.ID, "the token has changed the %s %s", e.Kind, e.Label)
		}
	}
}

func TestALimitedTokenOfAnOperatorCannotOperate(t *testing.T) {
	t.Parallel()
	n, token := nodeWithLimitedToken(t, "p-own")
	open := []string{"GET /healthz", "GET /readyz", "POST /v1/apply", "GET /v1/export", "GET /v1/sql", "POST /v1/sql", "GET /v1/credentials"}

	for _, operation := range adminOperations(t) {
		if !slices.Contains(open, operation) {
			method, path := requestFor(operation, "p-own")
			got := n.request(token, method, path, `{"owner":"acme"}`, "Content-Type", "application/json", "X-Forwarded-For", "192.0.2.1")
			assert.Contains(t, []int{http.StatusForbidden, http.StatusNotFound}, got.StatusCode, "%s: %s", operation, got.text)
		}
	}

	new(browser{t: t}).submit(n, "/sign-in", "token", token).expect(t, http.StatusForbidden, "limited to one package")
}

func TestALimitedTokenQueriesOnlyItsPackage(t *testing.T) {
	t.Parallel()
	n, token := nodeWithLimitedToken(t, "p-own")
	const query = `{"query":"select string_agg(package) as seen from events","format":"csv","owner":%q}`

	got := n.request(token, "POST", "/v1/sql", fmt.Sprintf(query, "acme"), "Content-Type", "application/json")
	assert.Equal(t, "seen\nrocket\n", got.text)

	got = n.request(token, "POST", "/v1/sql", fmt.Sprintf(query, ""), "Content-Type", "application/json")
	assert.NotContains(t, got.text, "zeppelin")
}

func TestALimitedTokenExportsOnlyTheTotalsOfItsPackage(t *testing.T) {
	t.Parallel()
	n, token := nodeWithLimitedToken(t, "p-own")

	got := n.request(token, "GET", "/v3/insights/acme/aggregations/export?package_id=all&tracking_pixel_id=all", "")

	got.expect(t, http.StatusOK, `"artifact_name":"rocket"`)
	assert.NotContains(t, got.text, "zeppelin")
}

func TestALimitedTokenPullsNoPrivateImage(t *testing.T) {
	t.Parallel()
	n, token := nodeWithLimitedToken(t, "p-image")

	got := n.get("acme.docker.gateway.test", "/token?scope=repository:app:pull", "Authorization", basic("job", token))

	assert.Contains(t, []int{http.StatusUnauthorized, http.StatusForbidden}, got.StatusCode, got.text)
}

func TestALimitedTokenAppliesItsPackage(t *testing.T) {
	t.Parallel()
	n, token := nodeWithLimitedToken(t, "p-own")
	exported := n.request(token, "GET", "/v1/export", "").expect(t, http.StatusOK, "name: rocket").text

	for _, tt := range []struct {
		name, query, file string
		status            int
		want              string
	}{
		{"its export", "", exported, 200, "no changes"},
		{"with the organization's name", "", exported + "organizations: [{name: acme}]", 200, "no changes"},
		{"with the organization's settings", "", exported + "organizations: [{name: acme, website: acme.test}]", 422, "only single packages"},
		{"pruning", "prune=true", exported, 422, "leave out --prune"},
		{"another package's ID", "", strings.Replace(exported, "p-own", "p-other", 1), 422, "the token works only for"},
		{"another package's address", "", strings.Replace(exported, "domains: []", "domains: [zeppelin.test]", 1), 422, "its name, domains or paths"},
		{"a new package", "", `packages: [{owner: acme, name: new, type: npm}]`, 422, "the token works only for"},
		{"a new destination", "", strings.Replace(exported, "origin.example", "new.example", 1), 200, "new.example"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n.request(token, "POST", "/v1/apply?"+tt.query, tt.file).expect(t, tt.status, tt.want)
		})
	}
}

func TestABadNameOfATokenIsExplained(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, noStore)

	for name, want := range map[string]string{strings.Repeat("x", 300): "the limit is", `a\u0007b`: "control characters"} {
		_, err := n.call("POST", "/v1/tokens", `{"name":"`+name+`"}`)
		assert.ErrorContains(t, err, want)
	}
}
