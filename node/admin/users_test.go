package admin

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestUsers(t *testing.T) {
	f := newFixture(t)
	local := f.api.Local()
	made := f.do(local, "POST", "/v1/users", `{"name":"kim","email":"Kim@example.org","password":"correct horse battery"}`)
	if made.Code != http.StatusCreated || made.Header().Get("Content-Type") != "application/json" {
		t.Fatalf("got status %d: %s", made.Code, made.Body)
	}
	var user KnownUser
	if err := json.Unmarshal(made.Body.Bytes(), &user); err != nil || user.Email != "kim@example.org" || !user.Password || user.Operator {
		t.Errorf("got user %+v, %v", user, err)
	}
	if strings.Contains(made.Body.String(), "argon2") {
		t.Error("the response contains the password's hash")
	}
	for _, test := range []struct {
		name, method, path, body string
		status                   int
		want                     string
	}{
		{"name in use", "POST", "/v1/users", `{"name":"kim"}`, 422, "another user already has this name"},
		{"invalid name", "POST", "/v1/users", `{"name":"Kim Doe"}`, 422, "invalid-user-name"},
		{"e-mail address in use", "POST", "/v1/users", `{"name":"lou","email":"kim@example.org"}`, 422, `"field": "email"`},
		{"short password", "POST", "/v1/users", `{"name":"lou","password":"short"}`, 422, `"field": "password"`},
		{"unknown field", "POST", "/v1/users", `{"name":"lou","admin":true}`, 400, "admin"},
		{"update missing user", "PATCH", "/v1/users/lou", `{"disabled":true}`, 404, "user not found"},
		{"update with an invalid field", "PATCH", "/v1/users/kim", `{"disabled":true,"password":"short"}`, 422, "too short"},
		{"update", "PATCH", "/v1/users/kim", `{"email":"k@example.org","password":"another long one"}`, 200, "k@example.org"},
		{"reset", "POST", "/v1/users/kim/reset", ``, 200, "/sign-in/link?secret="},
		{"reset missing user", "POST", "/v1/users/lou/reset", ``, 404, "user not found"},
	} {
		answer := f.do(local, test.method, test.path, test.body)
		body := answer.Body.String()
		if answer.Code == http.StatusUnprocessableEntity || answer.Code == http.StatusOK {
			var v any
			if err := json.Unmarshal([]byte(body), &v); err == nil {
				pretty, _ := json.MarshalIndent(v, "", "  ")
				body = string(pretty)
			}
		}
		if answer.Code != test.status || !strings.Contains(body, test.want) {
			t.Errorf("%s: got %d %s, want %d with %q", test.name, answer.Code, body, test.status, test.want)
		}
	}
	list := f.do(local, "GET", "/v1/users", "")
	if !strings.Contains(list.Body.String(), `"disabled": false`) {
		t.Errorf("a part of the rejected update was applied: %s", list.Body)
	}
}

func TestUserOperationsRequireTheScopeCluster(t *testing.T) {
	f := newFixture(t)
	token := f.token(catalog.ScopeRead, catalog.ScopeWrite)
	for _, test := range []struct{ method, path string }{
		{"POST", "/v1/users"}, {"PATCH", "/v1/users/operator"}, {"POST", "/v1/users/operator/reset"},
	} {
		if answer := f.do(f.api.Remote(), test.method, test.path, `{}`, "Authorization", "Bearer "+token); answer.Code != http.StatusForbidden {
			t.Errorf("%s %s without the scope: got status %d, want 403", test.method, test.path, answer.Code)
		}
		if answer := f.do(f.api.Remote(), test.method, test.path, `{}`); answer.Code != http.StatusUnauthorized {
			t.Errorf("%s %s without a token: got status %d, want 401", test.method, test.path, answer.Code)
		}
	}
}

func TestSessionByTokenHasItsScopes(t *testing.T) {
	f := newFixture(t)
	session, _, err := f.access.RedeemToken(t.Context(), f.token(catalog.ScopeRead), "")
	if err != nil {
		t.Fatal(err)
	}
	cookie := "session=" + session
	if answer := f.do(f.api.Remote(), "GET", "/v1/users", "", "Cookie", cookie); answer.Code != http.StatusOK {
		t.Errorf("read: got status %d, want 200", answer.Code)
	}
	if answer := f.do(f.api.Remote(), "POST", "/v1/users", `{"name":"kim"}`, "Cookie", cookie); answer.Code != http.StatusForbidden {
		t.Errorf("write: got status %d, want 403", answer.Code)
	}
}

func TestTokenOfDisabledOperatorIsRejected(t *testing.T) {
	f := newFixture(t)
	token := f.token(AllScopes...)
	yes := true
	if err := f.access.ChangeLogin(t.Context(), catalog.Actor{Kind: "node", Operator: true}, access.OperatorName, access.LoginChange{Disabled: &yes}); err != nil {
		t.Fatal(err)
	}
	if answer := f.do(f.api.Remote(), "GET", "/v1/status", "", "Authorization", "Bearer "+token); answer.Code != http.StatusUnauthorized {
		t.Errorf("got status %d, want 401", answer.Code)
	}
}
