package node

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/config"
)

func TestVaultMayRead(t *testing.T) {
	store := localCatalog{catalog.NewStore()}
	apply := func(ops ...catalog.Op) {
		t.Helper()
		result, _ := store.Propose(t.Context(), catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, ops...))
		for _, err := range result.Errors {
			t.Fatal(err)
		}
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
	v := vault{view: store.View, access: access.New(store, nil)}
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
	n := startTestNode(t, func(n *Node) {
		n.settings.Proxies, n.settings.AllowPrivate = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, true
	})
	if _, err := n.call("POST", "/v1/apply?name=c.yaml", `
organizations: [{name: acme}]
packages: [{owner: acme, name: app, type: docker, backend_registry: "127.0.0.1:1", repository_name: app, serve_with_stored_credentials: true}]
`); err != nil {
		t.Fatal(err)
	}
	secret, err := n.access.NewToken(t.Context(), catalog.Actor{Kind: "local", Operator: true}, access.OperatorName, "build", []catalog.Scope{catalog.ScopeRead}, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	r, err := http.NewRequest(http.MethodGet, "http://"+n.GatewayAddress()+"/token?scope=repository:app:pull", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = "acme.docker.gateway.test"
	r.Header.Set("X-Forwarded-Proto", "https")
	r.SetBasicAuth("build", secret)
	client := newClient()
	defer client.CloseIdleConnections()
	if resp, err := client.Do(r); err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("login: %v %v", resp, err)
	}
	n.access.WriteUses(t.Context())
	if token := n.cluster.View().TokenByHash(access.Hash(secret)); token.LastUsedAt.IsZero() {
		t.Error("the use of the token was not recorded")
	}
}

func TestCredentialHelpers(t *testing.T) {
	n := startTestNode(t, func(n *Node) {
		n.settings.Helpers = []config.CredentialHelper{
			{Owner: "acme", Registry: "registry.example", Program: "/nonexistent/docker-credential-test"}, {Registry: "docker.io", Program: "/nonexistent/other"},
		}
	})
	v := vault{view: n.cluster.View, helpers: n.helpers}
	cr, ok := v.Credential("acme", "registry.example")
	if !ok || cr.Helper == nil || !cr.ServePrivate {
		t.Fatalf("owner's credential: got %+v", cr)
	}
	if cr, ok := v.Credential("globex", "registry.example"); ok {
		t.Errorf("another owner gets the credential %+v", cr)
	}
	if cr, ok := v.Credential("", "registry-1.docker.io"); !ok || cr.ServePrivate {
		t.Errorf("operator's credential: got %+v, want one that doesn't serve private images", cr)
	}
	if list := n.Status().Registries; len(list) != 0 {
		t.Errorf("problems before the first call: %+v", list)
	}
	if _, _, err := cr.Helper.Get(t.Context(), ""); err == nil {
		t.Fatal("no error from a missing program")
	}
	if list := n.Status().Registries; len(list) != 1 || list[0].Registry != "registry.example" || !strings.Contains(list[0].Detail, "docker-credential-test failed") {
		t.Errorf("got problems %+v, want the failed program", list)
	}
}
