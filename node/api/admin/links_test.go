package admin

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
)

// With only the scope write, a token's holder could otherwise become an operator.
func TestApplyingUsersRequiresTheScopeCluster(t *testing.T) {
	f := newFixture(t)
	write := []string{"Authorization", "Bearer " + f.token(catalog.ScopeWrite)}
	const users = "users: [{name: eve, operator: true}]"
	if w := f.do(f.api.Remote(), "POST", "/v1/apply?name=c.yaml", users, write...); w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), "scope cluster") {
		t.Errorf("got status %d: %s", w.Code, w.Body)
	}
	f.apply(users, 200)
	if w := f.do(f.api.Remote(), "POST", "/v1/apply?name=c.yaml", users, write...); w.Code != http.StatusOK {
		t.Errorf("apply an unchanged user: %d %s", w.Code, w.Body)
	}
}

// Otherwise, someone with a stolen token could keep its rights after it was revoked.
func TestNewTokenHasNoMoreRightsThanItsCreator(t *testing.T) {
	f := newFixture(t)
	first := f.token(catalog.ScopeCluster, catalog.ScopeRead)
	if w := f.as(first, "POST", "/v1/tokens", `{"name":"x","scopes":["sql"]}`); w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), "doesn't have the scope sql") {
		t.Errorf("got status %d: %s", w.Code, w.Body)
	}
	made := f.as(first, "POST", "/v1/tokens", `{"name":"x"}`)
	var second wire.Token
	if err := json.Unmarshal(made.Body.Bytes(), &second); err != nil || len(second.Scopes) != 2 {
		t.Fatalf("got status %d: %s", made.Code, made.Body)
	}
	id, _ := f.access.Token(first)
	f.expect("DELETE", "/v1/tokens/"+id.Token.ID, "", http.StatusNoContent)
	if _, ok := f.access.Token(first); ok {
		t.Error("the token was not revoked")
	}
	if _, ok := f.access.Token(second.Secret); !ok {
		t.Error("an operator's token ended with the one that it replaces")
	}
}
