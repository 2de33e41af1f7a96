package admin

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
)

func TestADryRunNeedsOnlyTheScopeRead(t *testing.T) {
	f := newFixture(t)
	f.apply(goodFile, http.StatusOK)
	f.apply("users: [{name: kim}, {name: lee}]\norganizations: [{name: acme, members: [{username: kim, role: admin}, {username: lee, role: member}]}]", http.StatusOK)
	readerOf := func(user string) string {
		var made wire.Token
		require.NoError(t, json.Unmarshal([]byte(f.expect("POST", "/v1/tokens", `{"name":"ci","user":"`+user+`","scopes":["read"]}`, http.StatusOK)), &made))
		return made.Secret
	}
	admin, member, operator := readerOf("kim"), readerOf("lee"), f.token(catalog.ScopeRead)
	writer, analyst := f.token(catalog.ScopeWrite), f.token(catalog.ScopeSQL)

	const pixel, user = "pixels: [{owner: acme, name: new}]", "users: [{name: new}]"
	before := f.api.opts.Catalog.View().Version()
	for name, c := range map[string]struct {
		token, query, file string
		status             int
	}{
		"an admin tries":              {admin, "dry_run=true", pixel, http.StatusOK},
		"an admin tries users":        {admin, "dry_run=true", user, http.StatusUnprocessableEntity},
		"an operator tries users":     {operator, "dry_run=true", user, http.StatusOK},
		"a member tries":              {member, "dry_run=true", pixel, http.StatusUnprocessableEntity},
		"the scope write is enough":   {writer, "dry_run=true", pixel, http.StatusOK},
		"another scope isn't":         {analyst, "dry_run=true", pixel, http.StatusForbidden},
		"no dry run":                  {admin, "", pixel, http.StatusForbidden},
		"dry_run is false":            {admin, "dry_run=false", pixel, http.StatusForbidden},
		"dry_run is empty":            {admin, "dry_run=", pixel, http.StatusForbidden},
		"the values disagree":         {admin, "dry_run=true&dryRun=false", pixel, http.StatusBadRequest},
		"force doesn't end a dry run": {admin, "dry_run=true&force=true", pixel, http.StatusOK},
	} {
		w := f.as(c.token, "POST", "/v1/apply?"+c.query, c.file)
		assert.Equal(t, c.status, w.Code, "%s: status; body: %s", name, w.Body)
		assert.Equal(t, before, f.api.opts.Catalog.View().Version(), "%s: version of the catalog", name)
	}
}

func TestApplyReportsItsChangesAsJSON(t *testing.T) {
	f := newFixture(t)
	f.apply(goodFile, http.StatusOK)

	got := f.expect("POST", "/v1/apply?dry_run=true&output=json", "organizations: [{name: acme}, {name: beta}]", http.StatusOK)
	assert.JSONEq(t, `{
		"dry_run": true, "refused": false, "unchanged": 1, "warnings": [],
		"changes": [{"action": "create", "kind": "organization", "name": "beta"}],
		"diff": "+ organization beta\n1 to create, 0 to update, 0 to delete, 1 unchanged\n"
	}`, got)

	f.expect("POST", "/v1/apply?output=json", goodFile, http.StatusOK, `"changes": []`, `"dry_run": false`)
	f.expect("POST", "/v1/apply?output=xml", goodFile, http.StatusBadRequest, "use text or json")
}
