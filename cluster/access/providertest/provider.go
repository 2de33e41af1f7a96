// Package providertest runs an identity provider for tests.
package providertest

import (
	"crypto/sha256"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/op"
)

// Users has the users of the identity provider, by ID.
type Users map[string]*storage.User

// GetUserByID implements storage.UserStore.
func (u Users) GetUserByID(id string) *storage.User { return u[id] }

// ExampleClientID implements storage.UserStore.
func (u Users) ExampleClientID() string { return "service" }

// GetUserByUsername implements storage.UserStore.
func (u Users) GetUserByUsername(name string) *storage.User {
	for _, user := range u {
		if user.Username == name {
			return user
		}
	}
	return nil
}

// Provider is a real OpenID provider, made with zitadel/oidc.
type Provider struct {
	T      *testing.T
	Server *httptest.Server
	Store  *storage.Storage
	Users  Users
	Client *http.Client // follows no redirects
}

// The client's registration at the provider.
const (
	ClientID     = "tallygate"
	ClientSecret = "a secret of two"
	ReturnURL    = "https://gate.example.org/sign-in/openid/return"
)

// New starts a provider that ends with the test.
func New(t *testing.T) *Provider {
	t.Helper()
	p := &Provider{T: t, Users: Users{
		"1": {ID: "1", Username: "kim", Password: "pw", Email: "Kim@Example.org", EmailVerified: true},
		"2": {ID: "2", Username: "lou", Password: "pw", Email: "lou@example.org"},
		"3": {ID: "3", Username: "kim2", Password: "pw", Email: "kim@example.org", EmailVerified: true},
	}}

	p.Server = httptest.NewUnstartedServer(nil)
	issuer := "http://" + p.Server.Listener.Addr().String()
	p.Store = storage.NewStorageWithClients(p.Users, map[string]*storage.Client{ClientID: storage.WebClient(ClientID, ClientSecret, ReturnURL)})
	provider, err := op.NewProvider(&op.Config{CryptoKey: sha256.Sum256([]byte("test")), CodeMethodS256: true},
		p.Store, op.StaticIssuer(issuer), op.WithAllowInsecure(), op.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(t, err)
	p.Server.Config.Handler = provider
	p.Server.Start()

	p.Client = &http.Client{
		Transport:     &http.Transport{},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	t.Cleanup(func() {
		p.Client.CloseIdleConnections()
		p.Server.Close()
	})
	return p
}

// SignIn signs in at the provider like a browser, and returns the parameters of its response.
func (p *Provider) SignIn(target, name string) url.Values {
	p.T.Helper()
	follow := func(address string) *url.URL {
		answer, err := p.Client.Get(address)
		require.NoError(p.T, err)
		answer.Body.Close()
		to, err := url.Parse(answer.Header.Get("Location"))
		require.NoError(p.T, err, "redirect of %s", address)
		require.Equal(p.T, http.StatusFound, answer.StatusCode, "status of %s, with the location %q", address, to)

		return to
	}

	id := follow(target).Query().Get("authRequestID")
	require.NoError(p.T, p.Store.CheckUsernamePassword(name, "pw", id))

	back := follow(p.Server.URL + "/authorize/callback?id=" + url.QueryEscape(id))
	if !strings.HasPrefix(back.String(), ReturnURL+"?") {
		p.T.Fatalf("sent back to %s", back)
	}
	return back.Query()
}
