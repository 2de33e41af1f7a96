package admin

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// With only the scope write, a token's holder could otherwise become an operator.
func TestApplyingUsersRequiresTheScopeCluster(t *testing.T) {
	f := newFixture(t)
	write := []string{"Authorization", "Bearer " + f.token(catalog.ScopeWrite)}
	const users = "users: [{name: eve, operator: true}]"
	if w := f.do(f.api.Remote(), "POST", "/v1/apply?name=c.yaml", users, write...); w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), "scope cluster") {
		t.Errorf("got status %d: %s", w.Code, w.Body)
	}
	if w := f.do(f.api.Local(), "POST", "/v1/apply?name=c.yaml", users); w.Code != http.StatusOK {
		t.Fatalf("got status %d: %s", w.Code, w.Body)
	}
	if w := f.do(f.api.Remote(), "POST", "/v1/apply?name=c.yaml", users, write...); w.Code != http.StatusOK {
		t.Errorf("apply an unchanged user: %d %s", w.Code, w.Body)
	}
}

// Otherwise, someone with a stolen token could keep its rights after it was revoked.
func TestNewTokenHasNoMoreRightsThanItsCreator(t *testing.T) {
	f := newFixture(t)
	as := func(token string) []string { return []string{"Authorization", "Bearer " + token} }
	first := f.token(catalog.ScopeCluster, catalog.ScopeRead)
	if w := f.do(f.api.Remote(), "POST", "/v1/tokens", `{"name":"x","scopes":["sql"]}`, as(first)...); w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), "doesn't have the scope sql") {
		t.Errorf("got status %d: %s", w.Code, w.Body)
	}
	made := f.do(f.api.Remote(), "POST", "/v1/tokens", `{"name":"x"}`, as(first)...)
	var second Token
	if err := json.Unmarshal(made.Body.Bytes(), &second); err != nil || len(second.Scopes) != 2 {
		t.Fatalf("got status %d: %s", made.Code, made.Body)
	}
	id, _ := f.access.Token(first)
	if w := f.do(f.api.Local(), "DELETE", "/v1/tokens/"+id.Token.ID, ""); w.Code != http.StatusNoContent {
		t.Fatalf("got status %d: %s", w.Code, w.Body)
	}
	if _, ok := f.access.Token(second.Secret); !ok {
		t.Error("an operator's token ended with the one that it replaces")
	}
}
