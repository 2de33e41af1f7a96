package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOwnersManageOnlyTheirOwnCredentials(t *testing.T) {
	f := newFixture(t)
	f.apply("organizations: [{name: acme}, {name: beta}]", 200)
	person := func(name, organization, role string) string {
		token := f.tokenOf(name)
		w := f.do(f.api.Local(), "POST", "/v2/organizations/"+organization+"/members", `{"username":"`+name+`","role":"`+role+`"}`, "Content-Type", "application/json")
		require.Less(t, w.Code, 300, "adding %s to %s: status; body: %s", name, organization, w.Body)
		return token
	}
	admin, member, stranger := person("kim", "acme", "admin"), person("lou", "acme", "member"), person("lee", "beta", "owner")

	const path = "/v1/credentials"
	of := func(owner string) string {
		return `{"owner":"` + owner + `","registry":"r.test","username":"bot","password":"x"}`
	}
	f.expect("POST", path, of("acme"), 200)
	f.expect("POST", path, of(""), 200)
	view := f.api.opts.Catalog.View()
	acmes, operators := view.CredentialFor("acme", "r.test").ID, view.CredentialFor("", "r.test").ID

	for who, token := range map[string]string{"an admin": admin, "a member": member, "a stranger": stranger} {
		list := f.as(token, "GET", path, "").Body.String()
		assert.Equal(t, token == admin, strings.Contains(list, acmes), "whether %s sees acme's credential in %s", who, list)
		assert.NotContains(t, list, operators, "%s must not see the operator's credential", who)
	}

	for _, tt := range []struct {
		name, token, method, path, body string
		status                          int
	}{
		{"a stranger replaces it", stranger, "POST", path, of("acme"), 403},
		{"a stranger names a missing owner", stranger, "POST", path, of("nobody"), 403},
		{"a stranger deletes it", stranger, "DELETE", path + "/" + acmes, "", 404},
		{"a member replaces it", member, "POST", path, of("acme"), 403},
		{"a member deletes it", member, "DELETE", path + "/" + acmes, "", 404},
		{"an admin replaces the operator's", admin, "POST", path, of(""), 403},
		{"an admin deletes the operator's", admin, "DELETE", path + "/" + operators, "", 404},
		{"an admin replaces it", admin, "POST", path, of("acme"), 200},
		{"an admin deletes it", admin, "DELETE", path + "/" + acmes, "", 204},
	} {
		if w := f.as(tt.token, tt.method, tt.path, tt.body); w.Code != tt.status {
			t.Errorf("%s: got %d %s, want %d", tt.name, w.Code, w.Body, tt.status)
		}
	}
}

func TestOwnersStoreALimitedNumberOfCredentials(t *testing.T) {
	f := newFixture(t)
	token := f.tokenOf("kim")
	store := func(registry int) int {
		return f.as(token, "POST", "/v1/credentials", fmt.Sprintf(`{"owner":"kim","registry":"r%d.test","username":"bot","password":"x"}`, registry)).Code
	}
	for i := range maxCredentials {
		store(i)
	}

	if got := store(maxCredentials); got != 422 {
		t.Errorf("one more: got %d, want 422", got)
	}
	if got := store(maxCredentials - 1); got != 200 {
		t.Errorf("a replacement: got %d, want 200", got)
	}
}
