package node

import (
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/routing/protocol/container"
)

func TestVaultMayRead(t *testing.T) {
	store := localCatalog{catalog.NewStore()}
	apply := func(ops ...catalog.Op) {
		t.Helper()
		result, _ := store.Propose(t.Context(), catalog.NewCommand(time.Now(), localOperator, ops...))
		require.Empty(t, result.Errors, "errors of the setup")
	}
	apply(
		catalog.Op{Organization: &catalog.Organization{ID: "o1", Name: "acme"}}, catalog.Op{Organization: &catalog.Organization{ID: "o2", Name: "globex"}},
		catalog.Op{User: &catalog.User{ID: "wile", Name: "wile"}}, catalog.Op{User: &catalog.User{ID: "root", Name: "root", Operator: true}},
		catalog.Op{Membership: &catalog.Membership{ID: "m", OrganizationID: "o1", UserID: "wile", Role: catalog.RoleMember}},
	)
	token := func(id, user string, scopes ...catalog.Scope) {
		t.Helper()
		_, hash := access.NewSecret("tgt_")
		apply(catalog.Op{Token: &catalog.Token{ID: id, UserID: user, Name: id, Hash: hash, Scopes: scopes}})
	}
	token("reads", "wile", catalog.ScopeRead)
	token("writes", "wile", catalog.ScopeWrite)
	token("operates", "root", catalog.ScopeRead)
	v := vault{view: store.View, access: access.New(access.Options{Catalog: store})}
	expect := func(when, token string, want map[string]bool) {
		t.Helper()
		for owner, may := range want {
			if got := v.MayRead(token, owner); got != may {
				t.Errorf("%s: MayRead(%q, %q) = %v, want %v", when, token, owner, got, may)
			}
		}
	}
	expect("member", "reads", map[string]bool{"acme": true, "globex": false, "wile": true, "root": false, "nobody": false, "": false})
	expect("token without the scope read", "writes", map[string]bool{"acme": false, "wile": false})
	expect("operator", "operates", map[string]bool{"acme": true, "globex": true, "wile": true})
	expect("unknown token", "gone", map[string]bool{"acme": false})
	apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindMembership, ID: "m"}})
	expect("former member", "reads", map[string]bool{"acme": false, "wile": true})
}

// Owners must see that a token is in use, even if it is only used for pulls.
func TestPullRecordsTheUseOfItsToken(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, noStore, behindProxy)
	n.apply(`
organizations: [{name: acme}]
packages: [{owner: acme, name: app, type: docker, backend_registry: "127.0.0.1:1", repository_name: app, serve_with_stored_credentials: true}]
`)
	secret := n.token("operator", `"read"`)
	n.get("acme.docker.gateway.test", "/token?scope=repository:app:pull", "X-Forwarded-Proto", "https", "Authorization", basic("build", secret)).expect(t, http.StatusOK, "")
	n.access.WriteUses(t.Context())
	if token := n.cluster.View().TokenByHash(access.Hash(secret)); token.LastUsedAt.IsZero() {
		t.Error("the use of the token was not recorded")
	}
}

func TestCredentialsAreThoseOfOwnerAndRegistry(t *testing.T) {
	t.Parallel()
	settings := testSettings(t, noStore)
	settings.Helpers = []config.CredentialHelper{
		{Owner: "acme", Registry: "registry.example", Program: "/nonexistent/docker-credential-test"}, {Registry: "docker.io", Program: "/nonexistent/other"},
	}
	n := startWith(t, settings)
	n.apply(`organizations: [{name: acme}, {name: globex}]`)
	n.post("/v1/credentials", `{"owner": "acme", "registry": "registry.example", "username": "stored", "password": "replaced by the helper"}`)
	stored := n.post("/v1/credentials", `{"owner": "acme", "registry": "docker.io", "username": "kim", "password": "hush", "token_host": "tokens.example", "serve_private": true}`)
	v := vault{view: n.cluster.View, sealer: n.cluster.Sealer(), helpers: n.helpers}
	want := container.Credential{
		ID: stored.ID, Owner: "acme", Version: n.cluster.View().Credential(stored.ID).Version, Username: "kim", Password: "hush", TokenHost: "tokens.example", ServePrivate: true,
	}
	if got, _ := v.Credential("acme", "registry-1.docker.io"); got != want {
		t.Errorf("stored credential under an alias: got %+v, want %+v", got, want)
	}
	n.propose(catalog.Op{Credential: &catalog.Credential{ID: "c", Owner: "acme", Registry: "quay.io", Username: "kim", Sealed: []byte("with a key that was lost")}})
	got, ok := (vault{view: v.view, sealer: v.sealer, fault: n.logUnreadablePassword}).Credential("acme", "quay.io")
	assert.False(t, ok, "got %+v, although the password is unreadable", got)
	assert.Contains(t, n.log.String(), "cannot decrypt a stored password", "log")

	if got, ok := v.Credential("acm", "registry-1.docker.io"); ok {
		t.Errorf("an owner with a similar name gets the stored credential %+v", got)
	}
	if got, ok := v.Credential("acme", "ghcr.io"); ok {
		t.Errorf("another registry gets the credential %+v", got)
	}
	cr, ok := v.Credential("acme", "registry.example")
	require.True(t, ok, "the owner must have a credential")
	require.NotNil(t, cr.Helper, "helper of the owner's credential")
	require.True(t, cr.ServePrivate, "the owner's credential must serve private images")

	if cr, ok := v.Credential("globex", "registry.example"); ok {
		t.Errorf("another owner gets the credential %+v", cr)
	}

	ofOperator, ok := v.Credential("", "registry-1.docker.io")
	require.True(t, ok, "the operator must have a credential")
	assert.False(t, ofOperator.ServePrivate, "the operator's credential must not serve private images")

	if list := n.Status().Registries; len(list) != 0 {
		t.Errorf("problems before the first call: %+v", list)
	}
	if _, _, err := cr.Helper.Get(t.Context(), ""); err == nil {
		t.Fatal("no error from a missing program")
	}
	list := n.Status().Registries
	require.Len(t, list, 1, "problems of registries after the program failed")
	assert.Equal(t, "registry.example", list[0].Registry, "registry of the problem")
	assert.Contains(t, list[0].Detail, "docker-credential-test failed", "detail of the problem")
}

func basic(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

func TestAdminCertificateIsOnlyOrderedWithoutAFile(t *testing.T) {
	for tls, want := range map[*config.AdminTLS]string{nil: "", {Certificate: "cert.pem"}: "", {}: "gate.example"} {
		n := &process{settings: &config.Settings{AdminTLS: tls, SignIn: config.SignIn{Origin: "https://gate.example:8443"}}}
		if got := n.hostNames().Admin; got != want {
			t.Errorf("%+v: got the host %q, want %q", tls, got, want)
		}
	}
}

func TestPathsOfTheBaseDomain(t *testing.T) {
	base := http.NewServeMux()
	for _, pattern := range []string{"/status", "/healthz", "/readyz", "/installs-badge/{id}", "/other"} {
		base.Handle(pattern, http.NotFoundHandler())
	}
	for path, want := range map[string]bool{"/status": true, "/healthz": true, "/readyz": true, "/installs-badge/p": true, "/my-badge/p": false, "/assets/app.tgz": false, "/other": false} {
		assert.Equal(t, want, baseServes(base, httptest.NewRequest("GET", path, nil)), "whether the base domain serves %s", path)
	}
}
