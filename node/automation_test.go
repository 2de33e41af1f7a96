package node

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestAnOrganizationsTokenReachesOnlyItsOrganization(t *testing.T) {
	t.Parallel()
	n, _ := nodeWithLimitedToken(t, "p-own")
	token := n.post("/v1/organizations/acme/tokens", `{"name":"ci","scopes":["read","write","export","sql"]}`).Secret
	before := n.cluster.View()

	const query = `{"query":"select count(*) as n from events","format":"csv","owner":%q}`
	sql := func(owner string) string {
		return n.request(token, "POST", "/v1/sql", fmt.Sprintf(query, owner), "Content-Type", "application/json").text
	}
	assert.Equal(t, "n\n2\n", sql("acme"))
	assert.NotContains(t, sql("zeppelin-inc"), "n\n0")

	exported := n.request(token, "GET", "/v1/export", "").expect(t, http.StatusOK, "name: rocket").text
	n.request(token, "POST", "/v1/apply", exported).expect(t, http.StatusOK, "no changes")
	n.request(token, "POST", "/v1/apply", `packages: [{owner: acme, name: new, type: npm}]`).expect(t, http.StatusOK, "new")
	n.request(token, "POST", "/v1/apply", `organizations: [{name: acme, website: acme.test}]`).expect(t, http.StatusUnprocessableEntity, "belongs to an organization")

	reader := n.post("/v1/organizations/acme/tokens", `{"name":"drift","scopes":["read"]}`).Secret
	n.request(reader, "POST", "/v1/apply?dry_run=true", `packages: [{owner: acme, name: next, type: npm}]`).expect(t, http.StatusOK, "next")
	new(browser{t: t}).submit(n, "/sign-in", "token", token).expect(t, http.StatusForbidden, "belongs to an organization")

	// Backwards, so that the package is deleted last.
	for _, operation := range slices.Backward(slices.Concat(describedOperations(n), adminOperations(t))) {
		for _, id := range []string{"p-own", "p-far"} {
			method, path := requestFor(operation, id)
			got := n.request(token, method, path, "{}", "Content-Type", "application/json", "X-Forwarded-For", "192.0.2.1")

			for _, hidden := range []string{"zeppelin-inc", "zeppelin-ui", "zeppelin-laptop"} {
				assert.NotContains(t, got.text, hidden, "%s %s", method, path)
			}
			assert.NotContains(t, []int{http.StatusUnauthorized, http.StatusInternalServerError}, got.StatusCode, "%s %s", method, path)
		}
	}

	for e := range n.cluster.View().Audit(catalog.AuditQuery{}) {
		wentWithPackage := e.Kind == catalog.KindToken && e.Label == "job" && e.Action() == "delete"
		if e.Version > before.Version() && e.Actor.Kind == "token" && !wentWithPackage {
			assert.Equal(t, "acme/ci changed a package of acme", fmt.Sprintf("%s changed a %s of %s", e.Actor.Name, e.Kind, e.Owner))
		}
	}
}

func TestLeavingNamesWhatStopsAndWhatStays(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string][3]string{
		"disabled": {"PATCH", "/v1/users/kim", `{"disabled":true}`},
		"removed":  {"DELETE", "/v2/organizations/acme/members/kim", ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := startTestNode(t, noStore)
			n.apply(limitedCatalog)
			operator := n.post("/v1/tokens", `{"name":"admin","scopes":["read","write","cluster"]}`).Secret
			n.post("/v1/users", `{"name":"kim"}`)
			n.post("/v2/organizations/acme/members", `{"username":"kim","role":"admin"}`)
			kim := n.post("/v1/tokens", `{"name":"laptop","user":"kim"}`).Secret
			send := func(path, body string) {
				n.request(kim, "POST", path, body, "Content-Type", "application/json").expect(t, http.StatusCreated, "")
			}
			send("/v1/organizations/acme/tokens", `{"name":"release","scopes":["read"]}`)
			send("/v1/users/kim/notifications", `{"owner":"acme","channel":"slack","address":"https://own.invalid/s3cret"}`)
			send("/v1/organizations/acme/notifications", `{"package_id":"p-own","channel":"slack","address":"https://team.invalid/s3cret"}`)

			got := n.request(operator, leave[0], leave[1], leave[2], "Content-Type", "application/json")

			warnings := strings.Join(got.Header.Values("Warning"), "\n")
			assert.Regexp(t, `tokens of kim stop working.*laptop`, warnings)
			assert.Regexp(t, `notifications of kim stop: acme to own.invalid`, warnings)
			assert.Regexp(t, `tokens keep working.*release`, warnings)
			assert.Regexp(t, `notifications continue.*acme/rocket to team.invalid`, warnings)
			assert.NotContains(t, warnings, "s3cret")
		})
	}
}
