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

// With only the scope write, a token's holder could otherwise become an operator.
func TestApplyingUsersRequiresTheScopeCluster(t *testing.T) {
	f := newFixture(t)
	write := []string{"Authorization", "Bearer " + f.token(catalog.ScopeWrite)}
	const users = "users: [{name: eve, operator: true}]"
	w := f.do(f.api.Remote(), "POST", "/v1/apply?name=c.yaml", users, write...)
	assert.Equal(t, http.StatusUnprocessableEntity, w.Code, "status; body: %s", w.Body)
	assert.Contains(t, w.Body.String(), "scope cluster", "body")

	f.apply(users, 200)
	w = f.do(f.api.Remote(), "POST", "/v1/apply?name=c.yaml", users, write...)
	assert.Equal(t, http.StatusOK, w.Code, "status for an unchanged user; body: %s", w.Body)
}

// Otherwise, someone with a stolen token could keep its rights after it was revoked.
func TestNewTokenHasNoMoreRightsThanItsCreator(t *testing.T) {
	f := newFixture(t)
	first := f.token(catalog.ScopeCluster, catalog.ScopeRead)
	w := f.as(first, "POST", "/v1/tokens", `{"name":"x","scopes":["sql"]}`)
	assert.Equal(t, http.StatusUnprocessableEntity, w.Code, "status; body: %s", w.Body)
	assert.Contains(t, w.Body.String(), "doesn't have the scope sql", "body")

	made := f.as(first, "POST", "/v1/tokens", `{"name":"x"}`)
	var second wire.Token
	require.NoError(t, json.Unmarshal(made.Body.Bytes(), &second), "response: %d %s", made.Code, made.Body)
	require.Equal(t, []catalog.Scope{catalog.ScopeRead}, second.Scopes, "scopes of the new token; response: %d %s", made.Code, made.Body)

	id, _ := f.access.Token(first)
	f.expect("DELETE", "/v1/tokens/"+id.Token.ID, "", http.StatusNoContent)
	if _, ok := f.access.Token(first); ok {
		t.Error("the token was not revoked")
	}
	if _, ok := f.access.Token(second.Secret); !ok {
		t.Error("an operator's token ended with the one that it replaces")
	}
}
