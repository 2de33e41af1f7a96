package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
)

func TestUsers(t *testing.T) {
	f := newFixture(t)
	local := f.api.Local()
	made := f.do(local, "POST", "/v1/users", `{"name":"kim","email":"Kim@example.org","password":"correct horse battery"}`)
	require.Equal(t, http.StatusCreated, made.Code, "status; body: %s", made.Body)
	require.Equal(t, "application/json", made.Header().Get("Content-Type"), "Content-Type")

	var user wire.KnownUser
	require.NoError(t, json.Unmarshal(made.Body.Bytes(), &user))
	assert.Equal(t, "kim@example.org", user.Email, "Email")
	assert.True(t, user.Password, "the user must have a password")
	assert.False(t, user.Operator, "the user must not be an operator")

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
		{"e-mail address in use", "POST", "/v1/users", `{"name":"lou","email":"kim@example.org"}`, 422, `"field":"email"`},
		{"short password", "POST", "/v1/users", `{"name":"lou","password":"short"}`, 422, `"field":"password"`},
		{"unknown field", "POST", "/v1/users", `{"name":"lou","admin":true}`, 400, "admin"},
		{"update missing user", "PATCH", "/v1/users/lou", `{"disabled":true}`, 404, "user not found"},
		{"update with an invalid field", "PATCH", "/v1/users/kim", `{"disabled":true,"password":"short"}`, 422, "too short"},
		{"update", "PATCH", "/v1/users/kim", `{"email":"k@example.org","password":"another long one"}`, 200, "k@example.org"},
		{"reset", "POST", "/v1/users/kim/reset", ``, 200, "/sign-in/link?secret="},
		{"reset missing user", "POST", "/v1/users/lou/reset", ``, 404, "user not found"},
		{"operator", "POST", "/v1/users", `{"name":"max","operator":true}`, 201, `"operator": true`},
	} {
		t.Run(test.name, func(*testing.T) { f.expect(test.method, test.path, test.body, test.status, test.want) })
	}
	f.expect("GET", "/v1/users", "", 200, `"disabled": false`) // no part of the rejected update was applied
}

func TestSessionByTokenHasItsScopes(t *testing.T) {
	f := newFixture(t)
	session, _, err := f.access.RedeemToken(t.Context(), f.token(catalog.ScopeRead), "")
	require.NoError(t, err)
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
	require.NoError(t, f.access.ChangeLogin(t.Context(), catalog.Actor{Kind: "node", Operator: true}, access.OperatorName, access.LoginChange{Disabled: &yes}))
	if answer := f.do(f.api.Remote(), "GET", "/v1/status", "", "Authorization", "Bearer "+token); answer.Code != http.StatusUnauthorized {
		t.Errorf("got status %d, want 401", answer.Code)
	}
}

func TestDisablingAUserNamesOrganizationsWithoutAnOwner(t *testing.T) {
	f := newFixture(t)
	f.apply(`{users: [{name: kim}, {name: lou}], organizations: [{name: alone}, {name: both}, {name: guest}]}`, 200)
	for _, member := range []string{"alone kim owner", "both kim owner", "both lou owner", "guest lou owner", "guest kim admin"} {
		words := strings.Fields(member)
		f.expect("POST", "/v2/organizations/"+words[0]+"/members", `{"username":"`+words[1]+`","role":"`+words[2]+`"}`, 201)
	}
	f.expect("PATCH", "/v1/users/lou", `{"email":"lou@example.org"}`, 200) // a login that isn't disabled
	for _, step := range [][]string{{"kim", "alone"}, {"lou", "both", "guest"}} {
		var user wire.KnownUser
		require.NoError(t, json.Unmarshal([]byte(f.expect("PATCH", "/v1/users/"+step[0], `{"disabled":true}`, 200)), &user))
		slices.Sort(user.OnlyOwnerOf)
		assert.True(t, user.Disabled, "%s must be disabled", step[0])
		assert.Equal(t, step[1:], user.OnlyOwnerOf, "organizations whose only owner is %s", step[0])
	}
	f.expect("POST", "/v1/sign-in-links", `{"user":"kim"}`, 409)
}

func TestOnlyOperatorsGetLinksToTheListener(t *testing.T) {
	f := newFixture(t)
	f.api.opts.ListenerURL = func() string { return "http://listener.test" }
	f.apply(`users: [{name: kim}]`, 200)
	f.expect("POST", "/v1/sign-in-links", `{}`, 200, "http://admin.test/sign-in/link?secret=", "http://listener.test/sign-in/link?secret=")
	got := f.expect("POST", "/v1/sign-in-links", `{"user":"kim"}`, 200, `"user": "kim"`)
	assert.NotContains(t, got, "listener", "links of a user who is no operator")
}

func TestTokenExpires(t *testing.T) {
	f := newFixture(t)
	f.expect("POST", "/v1/tokens", `{"name":"ci","scopes":["sql"],"expires_at":"2101-01-01T00:00:00Z"}`, 200)
	f.expect("GET", "/v1/tokens", "", 200, `"name": "ci"`, `"user": "operator"`, `"sql"`, `"expires_at": "2101-01-01T00:00:00Z"`)
}

func TestUsersAreListedWithHowTheySignIn(t *testing.T) {
	f := newFixture(t)
	session := func(id string, pending bool) catalog.Op {
		return catalog.Op{Session: &catalog.Session{ID: id, UserID: "u", Hash: access.Hash(id), ExpiresAt: time.Now().Add(time.Hour), Pending: pending}}
	}
	for _, confirmed := range []bool{false, true} {
		result, err := f.api.opts.Catalog.Propose(t.Context(), catalog.NewCommand(time.Now(), catalog.Actor{Kind: "node", Operator: true},
			catalog.Op{User: &catalog.User{ID: "u", Name: "kim"}},
			catalog.Op{Login: &catalog.Login{ID: "u", Factor: &catalog.Factor{Sealed: []byte("x"), Confirmed: confirmed}, Identity: &catalog.Identity{Issuer: "https://id.example", Subject: "1"}}},
			session("a", false), session("b", false), session("c", true)))
		require.NoError(t, err)
		require.NoError(t, result.Err())
		f.expect("GET", "/v1/users", "", 200, `"password": false`, fmt.Sprint(`"second_factor": `, confirmed), `"identity": "https://id.example"`, `"sessions": 2`)
	}
}
