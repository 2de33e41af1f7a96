package container

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// scopedRegistry has acme/app, and lists its tags only for a token with the action metadata_read. Alice may have
// that, and Bob may only pull.
type scopedRegistry struct {
	*httptest.Server
	public    bool   // anonymous clients get tokens, too
	listScope string // in the challenge for lists

	mu     sync.Mutex
	scopes []string // that the token server was asked for
}

func newScopedRegistry(t *testing.T, public bool, listScope string) *scopedRegistry {
	v := &scopedRegistry{public: public, listScope: listScope}
	v.Server = httptest.NewServer(v)
	t.Cleanup(v.Close)
	return v
}

func (v *scopedRegistry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/token" {
		v.serveToken(w, r)
		return
	}

	action, scope, body := "pull", "repository:acme/app:pull", `{"schemaVersion":2}`
	if strings.Contains(r.URL.Path, "/tags/") || strings.Contains(r.URL.Path, "/referrers/") {
		action, scope, body = "metadata_read", v.listScope, `{"name":"acme/app","tags":["1.0"]}`
	}
	if !strings.Contains(r.Header.Get("Authorization"), action) {
		w.Header().Set("Www-Authenticate", fmt.Sprintf(`Bearer realm="%s/token",scope=%q`, v.URL, scope))
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
	fmt.Fprint(w, body)
}

func (v *scopedRegistry) serveToken(w http.ResponseWriter, r *http.Request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	scopes := r.URL.Query()["scope"]
	v.scopes = append(v.scopes, scopes...)

	user, _, _ := r.BasicAuth()
	token := "t." + strings.Join(scopes, ".")
	if user == "" && !v.public || user == "bob" && strings.Contains(token, "metadata_read") {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	_ = json.NewEncoder(w).Encode(tokenAnswer{Token: token})
}

// asked returns the different scopes that the token server was asked for.
func (v *scopedRegistry) asked() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(v.scopes)))
}

// gateway serves acme/app as "app", with user's password as the stored credential.
func (v *scopedRegistry) gateway(t *testing.T, pulls catalog.PrivatePulls, user string) *gateway {
	vault := newMemoryVault(t)
	vault.addToken(gatewayToken, "acme")
	vault.store("acme", hostPort(v.Server), Credential{ID: "c", Username: user, Password: "secret", ServePrivate: true})

	g := newSecureGateway(t, host(catalog.Image{Name: "app", Registry: hostPort(v.Server), Repository: "acme/app", PlainHTTP: true, PrivatePulls: pulls}))
	g.vault = vault
	return g
}

// answerOneChallenge requests a path of "app" as Helm does, and returns the status.
func (g *gateway) answerOneChallenge(t *testing.T, path, user, password string) int {
	resp := g.doTLS(t, http.MethodGet, "/v2/app/"+path)
	text(t, resp)
	if scope := regexp.MustCompile(`scope="([^"]+)"`).FindStringSubmatch(resp.Header.Get("Www-Authenticate")); scope != nil {
		answer, _ := g.login(t, "scope="+scope[1], "Authorization", basicHeader(user, password))
		resp = g.doTLS(t, http.MethodGet, "/v2/app/"+path, "Authorization", "Bearer "+answer.Token)
		text(t, resp)
	}
	return resp.StatusCode
}

func TestListsGetTheReadActionsThatTheRegistryRequires(t *testing.T) {
	// The challenge also asks for writing, and for other repositories.
	const challenge = "repository:acme/app:push,metadata_read,delete,metadata_write,* repository:acme/other:content_read registry:catalog:*"
	allowed := []string{"repository:acme/app:pull", "repository:acme/app:pull,metadata_read"}

	for way, tt := range map[string]struct {
		pulls          catalog.PrivatePulls
		user, password string
	}{
		"anonymous":           {},
		"stored credential":   {catalog.PrivatePulls{ServeStored: true}, "me", gatewayToken},
		"client's credential": {catalog.PrivatePulls{AllowPrivatePulls: true}, "alice", "secret"},
	} {
		for client, lists := range map[string]func(*testing.T, *gateway) bool{
			"crane": func(t *testing.T, g *gateway) bool {
				tags, _ := crane.ListTags(g.host()+"/app", append(g.craneOptions(tt.user, tt.password), crane.WithContext(t.Context()))...)
				return slices.Equal(tags, []string{"1.0"})
			},
			"one challenge": func(t *testing.T, g *gateway) bool {
				return g.answerOneChallenge(t, "tags/list", tt.user, tt.password) == http.StatusOK
			},
			"referrers": func(t *testing.T, g *gateway) bool {
				return g.answerOneChallenge(t, "referrers/"+someSHA256, tt.user, tt.password) == http.StatusOK
			},
			"password without a token": func(t *testing.T, g *gateway) bool {
				return strings.Contains(text(t, g.doTLS(t, http.MethodGet, "/v2/app/tags/list", "Authorization", basicHeader(tt.user, tt.password))), "1.0")
			},
		} {
			t.Run(way+", "+client, func(t *testing.T) {
				v := newScopedRegistry(t, tt.user == "", challenge)
				assert.True(t, lists(t, v.gateway(t, tt.pulls, "alice")), "the client got no list")
				if asked := v.asked(); slices.ContainsFunc(asked, func(scope string) bool { return !slices.Contains(allowed, scope) }) {
					t.Errorf("asked for tokens with %q", asked)
				}
			})
		}
	}
}

func TestActionsForAnotherRepositoryAreNotRequested(t *testing.T) {
	v := newScopedRegistry(t, false, "repository:acme/other:metadata_read")
	g := v.gateway(t, catalog.PrivatePulls{ServeStored: true}, "alice")
	got := g.answerOneChallenge(t, "tags/list", "me", gatewayToken)
	assert.NotEqual(t, http.StatusOK, got, "status of the tag list")
	assert.Equal(t, []string{"repository:acme/app:pull"}, v.asked(), "scopes of the requested tokens")
}

func TestAccountThatMayNotListCanStillPull(t *testing.T) {
	for password, pulls := range map[string]catalog.PrivatePulls{gatewayToken: {ServeStored: true}, "secret": {AllowPrivatePulls: true}} {
		g := newScopedRegistry(t, false, "repository:acme/app:metadata_read").gateway(t, pulls, "bob")
		list := g.answerOneChallenge(t, "tags/list", "bob", password)
		_, problems := g.problems.Size()
		pull := g.answerOneChallenge(t, "manifests/1.0", "bob", password)
		assert.NotEqual(t, http.StatusOK, list, "%+v: status of the tag list", pulls)
		assert.Equal(t, http.StatusOK, pull, "%+v: status of the pull", pulls)
		assert.Zero(t, problems, "%+v: reported problems", pulls)
	}
}
