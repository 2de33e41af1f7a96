package access

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/oauth2"

	"github.com/tallygate/tallygate/cluster/access/providertest"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// identityProvider is a test provider for a [Control].
type identityProvider struct{ *providertest.Provider }

func newIdentityProvider(t *testing.T) identityProvider {
	return identityProvider{providertest.New(t)}
}

func (p identityProvider) options(o *Options) { p.with(p.Server.URL, false)(o) }

// with returns options with an issuer URL, and with or without trust in unverified addresses.
func (p identityProvider) with(issuer string, trust bool) func(*Options) {
	return func(o *Options) { o.Provider = p.provider(issuer, trust) }
}

func (p identityProvider) provider(issuer string, trust bool) *Provider {
	return NewProvider(ProviderOptions{
		Issuer: issuer, TrustEmail: trust, ClientID: providertest.ClientID, ClientSecret: providertest.ClientSecret,
		RedirectURL: func() string { return providertest.ReturnURL }, Client: &http.Client{Transport: p.Client.Transport},
	})
}

// signIn signs in as a user of the provider.
func (p identityProvider) signIn(c *Control, name string) (Opened, error) {
	p.T.Helper()
	target, kept, err := c.BeginProvider(p.T.Context(), "/packages")
	require.NoError(p.T, err)
	opened, next, err := c.FinishProvider(p.T.Context(), home, kept, p.SignIn(target, name))
	if err == nil && next != "/packages" {
		p.T.Errorf("got next page %q, want /packages", next)
	}
	return opened, err
}

// mustRefuse checks that err is a [*RefusedError] whose message contains a text.
func mustRefuse(t *testing.T, err error, message string) {
	t.Helper()
	var refused *RefusedError
	if assert.ErrorAs(t, err, &refused, "want a refusal with %q", message) {
		assert.Contains(t, refused.Message, message, "message of the refusal")
	}
}

func TestVerifiedEmailLinksTheSubject(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	t.Run("", func(t *testing.T) {
		tc, p := newTestCluster(t), newIdentityProvider(t)
		c := tc.node(p.options)
		user := tc.user(c, "kim")
		opened, err := p.signIn(c, "kim")
		require.NoError(t, err)
		id, ok := c.Session(opened.Secret)
		require.True(t, ok, "the session is valid")
		assert.Equal(t, user.ID, id.User.ID, "the session must be kim's")
		assert.Equal(t, catalog.SignInByProvider, id.Session.Method, "sign-in method")

		got := tc.store.View().Login(user.ID).Identity
		require.NotNil(t, got, "linked identity")
		assert.Equal(t, p.Server.URL, got.Issuer, "Issuer")
		assert.Equal(t, "1", got.Subject, "Subject")

		// Now the subject identifies the user, even if its e-mail address is another user's.
		p.Users["1"].Email, p.Users["1"].EmailVerified = "other@example.org", false
		tc.user(c, "other")
		again, err := p.signIn(c, "kim")
		require.NoError(t, err)
		id, _ = c.Session(again.Secret)
		require.NotNil(t, id.User, "user of the session after the address changed")
		assert.Equal(t, user.ID, id.User.ID, "the session must be kim's after the address changed")

		// Another subject with the same address is rejected.
		_, err = p.signIn(c, "kim2")
		mustRefuse(t, err, "linked to another account")
	})
}

func TestRejectedProviderSignIns(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	c := tc.node(p.options)
	_, err := p.signIn(c, "kim")
	mustRefuse(t, err, "No user has the e-mail address kim@example.org")
	tc.user(c, "lou")
	_, err = p.signIn(c, "lou")
	mustRefuse(t, err, "didn’t send a verified e-mail address")
	tc.user(c, "kim")
	_, err = p.signIn(c, "kim")
	require.NoError(t, err)
	require.NoError(t, tc.disable(c, "kim", true))
	_, err = p.signIn(c, "kim")
	mustRefuse(t, err, "disabled")
	if n := tc.store.View().Count(catalog.KindSession); n != 0 {
		t.Errorf("%d sessions were created", n)
	}
	require.NoError(t, tc.disable(c, "lou", true))
	_, err = c.recognise(t.Context(), home, claims{Issuer: "i", Subject: "2", Email: "lou@example.org", EmailVerified: true})
	mustRefuse(t, err, "No user has")
	mustRefuse(t, tokenRejected("token", &oidc.TokenExpiredError{}), "clocks")
	for text, want := range map[string]looseBoolean{`"true"`: true, `"false"`: false, "false": false} {
		var got looseBoolean
		err := json.Unmarshal([]byte(text), &got)
		require.NoError(t, err, "email_verified %s", text)
		assert.Equal(t, want, got, "email_verified %s", text)
	}
}

func TestProviderSignInRequiresSecondFactor(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	c := tc.node(p.options)
	tc.user(c, "kim")
	secret, _ := tc.factor(c, tc.signIn(c, "kim").Secret)
	opened, err := p.signIn(c, "kim")
	require.NoError(t, err)
	require.True(t, opened.Pending, "the sign-in waits for a second factor")

	tc.clock.at = tc.clock.at.Add(time.Minute)
	opened, err = c.SecondFactor(t.Context(), home, opened.Secret, tc.code(secret))
	require.NoError(t, err)
	id, ok := c.Session(opened.Secret)
	require.True(t, ok, "the session is valid after the second factor")
	assert.Equal(t, catalog.SignInByProvider, id.Session.Method, "sign-in method")
}

// Each case changes a valid response, or the state that the browser kept.
func TestForgedProviderResponses(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	c := tc.node(p.options)
	tc.user(c, "kim")
	changed := func(kept string, change func(*pendingSignIn)) string {
		text, err := unbase64(kept)
		require.NoError(t, err)
		var e pendingSignIn
		require.NoError(t, json.Unmarshal(text, &e))
		change(&e)
		text, err = json.Marshal(e)
		require.NoError(t, err)
		return base64of(text)
	}
	for _, test := range []struct {
		name   string
		kept   func(string) string
		answer func(url.Values)
		later  time.Duration
		want   string
	}{
		{name: "no kept state", kept: func(string) string { return "" }, want: "started in another browser"},
		{name: "invalid kept state", kept: func(string) string { return "!" }, want: "started in another browser"},
		{name: "invented state", answer: func(v url.Values) { v.Set("state", "x") }, want: "started in another browser"},
		{name: "no state", kept: func(k string) string { return changed(k, func(e *pendingSignIn) { e.State = "" }) }, answer: func(v url.Values) { v.Del("state") }, want: "started in another browser"},
		{name: "another provider's issuer", answer: func(v url.Values) { v.Set("iss", "https://evil.example") }, want: "a different identity provider"},
		{name: "another browser's verifier", kept: func(k string) string {
			return changed(k, func(e *pendingSignIn) { e.Verifier = strings.Repeat("x", 43) })
		}, want: "has expired at the identity provider"},
		{name: "another sign-in's nonce", kept: func(k string) string { return changed(k, func(e *pendingSignIn) { e.Nonce = "x" }) }, want: "a different sign-in"},
		{name: "invented code", answer: func(v url.Values) { v.Set("code", "x") }, want: "has expired at the identity provider"},
		{name: "error from the provider", answer: func(v url.Values) { v.Set("error", "access_denied") }, want: "“access_denied”"},
		{name: "no nonce", kept: func(k string) string { return changed(k, func(e *pendingSignIn) { e.Nonce = "" }) }, want: "started in another browser"},
		{name: "error with the provider's issuer", answer: func(v url.Values) {
			v["iss"], v["error"], v["error_description"] = []string{p.Server.URL}, []string{"server_error"}, []string{"Out\x1b of\norder"}
		}, want: "“Out of order”. Try again. If"},
		{name: "too late", later: PendingSignInLifetime, want: "took too long"},
	} {
		t.Run(test.name, func(t *testing.T) {
			target, kept, err := c.BeginProvider(t.Context(), "/")
			require.NoError(t, err)
			answer := p.SignIn(target, "kim")
			if test.kept != nil {
				kept = test.kept(kept)
			}
			if test.answer != nil {
				test.answer(answer)
			}
			tc.clock.at = tc.clock.at.Add(test.later)
			_, _, err = c.FinishProvider(t.Context(), home, kept, answer)
			mustRefuse(t, err, test.want)
			if problem := c.ProviderProblem(); problem != "" {
				t.Errorf("one user's failure is shown as everybody's: %s", problem)
			}
		})
	}
	if n := tc.store.View().Count(catalog.KindSession); n != 0 {
		t.Errorf("%d sessions were created", n)
	}
}

func TestProviderResponseIsValidOnce(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	c := tc.node(p.options)
	tc.user(c, "kim")
	target, kept, err := c.BeginProvider(t.Context(), "/")
	require.NoError(t, err)
	assert.Contains(t, target, "code_challenge_method=S256")
	assert.Contains(t, target, "nonce=")

	answer := p.SignIn(target, "kim")
	_, _, err = c.FinishProvider(t.Context(), home, kept, answer)
	require.NoError(t, err)
	_, _, err = c.FinishProvider(t.Context(), home, kept, answer)
	mustRefuse(t, err, "has expired at the identity provider")
}

func TestProviderIsDiscoveredAgainAfterAFailure(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	handler := p.Server.Config.Handler
	unavailable := true
	p.Server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if unavailable {
			http.Error(w, "unavailable", http.StatusServiceUnavailable)
			return
		}
		handler.ServeHTTP(w, r)
	})
	c := tc.node(p.options)
	tc.user(c, "kim")
	if _, _, err := c.BeginProvider(t.Context(), "/"); err == nil {
		t.Fatal("no error while the provider is unavailable")
	}
	unavailable = false
	_, _, err := c.BeginProvider(t.Context(), "/")
	require.NoError(t, err, "once the provider is available")
	assert.Empty(t, c.ProviderProblem(), "problem once the provider is available")

	_, err = p.signIn(c, "kim")
	require.NoError(t, err)
}

// respond makes the provider's endpoint at path return the given status and body.
func (p identityProvider) respond(path string, status int, body string) {
	handler := p.Server.Config.Handler
	p.Server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != path {
			handler.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body))
	})
}

// The responses are those that the providers document.
func TestProviderErrorsNameTheCauseAndTheRemedy(t *testing.T) {
	const discovery, token = "/.well-known/openid-configuration", "/oauth/token"
	p := newIdentityProvider(t) // one for all, because creating its key takes long
	handler := p.Server.Config.Handler
	for name, test := range map[string]struct {
		path     string
		status   int
		body     string
		page     string // for the user
		operator string
		remedy   string
	}{
		"expired secret at Entra ID": {
			path: token, status: 401,
			body:     `{"error":"invalid_client","error_description":"AADSTS7000222: The provided client secret keys for app 'b7' are expired. Sent: a secret of two, for 192.0.2.7","error_codes":[7000222]}`,
			page:     "client secret, which may have expired",
			operator: "AADSTS7000222: The provided client secret keys for app 'b7' are expired. Sent: [secret], for [address]",
			remedy:   "--oidc-client-secret-file",
		},
		"wrong secret at Keycloak": {
			path: token, status: 401, body: `{"error":"unauthorized_client","error_description":"Invalid client or Invalid client credentials"}`,
			page: "client secret, which may have expired", operator: "Invalid client or Invalid client credentials", remedy: "--oidc-client-secret-file",
		},
		"wrong redirect URL at Google": {
			path: token, status: 400, body: `{"error":"redirect_uri_mismatch","error_description":"Bad Request"}`,
			page: "rejects the gateway’s request", operator: "redirect_uri_mismatch", remedy: "application's settings",
		},
		"wrong secret with status 400": {
			path: token, status: 400, body: `{"error":"invalid_client"}`,
			page: "client secret", operator: "invalid_client",
		},
		"unknown error with status 401": {
			path: token, status: 401, body: `{"error":"access_denied"}`,
			page: "client secret", operator: "access_denied",
		},
		"gateway timeout": {
			path: token, status: 504, body: "upstream timed out",
			page: "returned an error", operator: "504 Gateway Timeout for a token: upstream timed out",
		},
		"provider without OpenID Connect": {
			path: token, status: 200, body: `{"access_token":"a","token_type":"Bearer"}`,
			page: "isn’t valid", operator: "sent no ID token", remedy: "scope openid",
		},
		"authentik without a signing key": {
			path: token, status: 200,
			body: `{"access_token":"a","token_type":"Bearer","id_token":"` + base64of([]byte(`{"alg":"HS256","typ":"JWT"}`)) + `.e30.eA"}`,
			page: "isn’t valid", operator: "signs tokens with HS256", remedy: "choose a signing key",
		},
		"URL for all tenants of Entra ID": {
			path: discovery, status: 200, body: `{"issuer":"https://login.microsoftonline.com/{tenantid}/v2.0"}`,
			page: "one organization", operator: "is for all tenants", remedy: "ID of your tenant",
		},
		"URL of another version of Entra ID": {
			path: discovery, status: 200, body: `{"issuer":"https://sts.windows.net/72f9/"}`,
			page: "another URL", operator: "calls itself https://sts.windows.net/72f9/", remedy: "set --oidc-issuer",
		},
		"wrong path": {
			path: discovery, status: 404, body: `{"error":"Realm does not exist"}`,
			page: "isn’t available", operator: "Realm does not exist", remedy: "check --oidc-issuer",
		},
	} {
		t.Run(name, func(t *testing.T) {
			tc := newTestCluster(t)
			p.T, p.Server.Config.Handler = t, handler
			var log strings.Builder
			c := tc.node(func(o *Options) {
				p.options(o)
				o.Logger = slog.New(slog.NewTextHandler(&log, nil))
			})
			tc.user(c, "kim")
			p.respond(test.path, test.status, test.body)
			target, kept, err := c.BeginProvider(t.Context(), "/")
			if err == nil {
				_, _, err = c.FinishProvider(t.Context(), home, kept, p.SignIn(target, "kim"))
			}
			mustRefuse(t, err, test.page)

			got := c.ProviderProblem()
			assert.Contains(t, got, test.operator, "cause that operators see")
			assert.Contains(t, got, test.remedy, "remedy that operators see")

			assert.Contains(t, log.String(), strings.Fields(test.operator)[0], "log")
			assert.NotContains(t, log.String(), providertest.ClientSecret, "log")
		})
	}
}

// Entra ID uses up a code in a request that fails.
func TestSecondAttemptDoesNotHideTheProvidersError(t *testing.T) {
	answers := []string{`{"error":"invalid_request","error_description":"AADSTS9002327"}`, `{"error":"invalid_grant","error_description":"AADSTS54005"}`}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, answers[0])
		answers = answers[1:]
	}))
	defer server.Close()
	_, err := new(Provider).exchange(t.Context(), oauth2.Config{Endpoint: oauth2.Endpoint{TokenURL: server.URL}}, "code", "verifier")
	assert.ErrorContains(t, err, "AADSTS9002327", "want the error of the first attempt")
}

func TestProblemOfTheProviderEndsWithTheNextSignIn(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	c := tc.node(p.options)
	tc.user(c, "kim")
	handler := p.Server.Config.Handler
	p.respond("/oauth/token", http.StatusUnauthorized, `{"error":"invalid_client"}`)
	_, err := p.signIn(c, "kim")
	require.Error(t, err, "sign-in while the provider rejects the client")
	require.NotEmpty(t, c.ProviderProblem(), "problem after the failed sign-in")

	p.Server.Config.Handler = handler
	_, err = p.signIn(c, "kim")
	require.NoError(t, err)
	assert.Empty(t, c.ProviderProblem(), "problem after a successful sign-in")
}

func TestUnverifiedAddressesRequireTrust(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	strict, trusting := tc.node(p.options), tc.node(p.with(p.Server.URL, true))
	lou := tc.user(strict, "lou")
	_, err := p.signIn(strict, "lou")
	mustRefuse(t, err, "--oidc-trust-email")
	opened, err := p.signIn(trusting, "lou")
	require.NoError(t, err)
	id, _ := trusting.Session(opened.Secret)
	require.NotNil(t, id.User, "user of the session")
	assert.Equal(t, lou.ID, id.User.ID, "the session must be lou's")
}

// Entra ID sends no address for users without a mailbox. Their user name has the same form.
func TestUserNameReplacesAMissingAddress(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	p.Users["2"].Email, p.Users["2"].Username = "", "lou@example.org"
	strict, trusting := tc.node(p.options), tc.node(p.with(p.Server.URL, true))
	tc.user(strict, "lou")
	_, err := p.signIn(strict, "lou@example.org")
	mustRefuse(t, err, "didn’t send your e-mail address")
	_, err = p.signIn(trusting, "lou@example.org")
	assert.NoError(t, err)
}

func TestPrincipalNameOfADFSReplacesAMissingAddress(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	c := tc.node(p.with(p.Server.URL, true))
	tc.user(c, "lou")
	var who claims
	err := json.Unmarshal([]byte(`{"iss":"https://adfs.example.org/adfs","sub":"1","email":7,"upn":["Lou@example.org","l@example.org"]}`), &who)
	if err == nil {
		_, err = c.recognise(t.Context(), home, who)
	}
	assert.NoError(t, err)
}

func TestFinalSlashOfTheIssuerDoesNotMatter(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	c := tc.node(p.with(p.Server.URL+"/", false))
	tc.user(c, "kim")
	_, err := p.signIn(c, "kim")
	assert.NoError(t, err)
}

func TestSettingTheAddressAgainLinksAnotherAccount(t *testing.T) {
	tc, p := newTestCluster(t), newIdentityProvider(t)
	c := tc.node(p.options)
	kim := tc.user(c, "kim")
	_, err := p.signIn(c, "kim")
	require.NoError(t, err)
	_, err = p.signIn(c, "kim2") // has the same address
	mustRefuse(t, err, "tallygate user email kim kim@example.org")
	address := "kim@example.org"
	require.NoError(t, c.ChangeLogin(t.Context(), catalog.Actor{Kind: "local", Operator: true}, "kim", LoginChange{Email: &address}))
	opened, err := p.signIn(c, "kim2")
	require.NoError(t, err)
	id, _ := c.Session(opened.Secret)
	require.NotNil(t, id.User, "user of the session")
	assert.Equal(t, kim.ID, id.User.ID, "the session must be kim's")

	if n := len(slices.Collect(tc.store.View().SessionsOf(kim.ID))); n != 2 {
		t.Errorf("kim has %d sessions, want the one from before, too", n)
	}
}

func TestUserInfoCompletesTheToken(t *testing.T) {
	for name, test := range map[string]struct {
		status          int
		body, page, log string
	}{
		"verified": {status: 200, body: `{"sub":"2","email":"Lou@example.org","email_verified":true}`},
		"another subject": {
			status: 200, body: `{"sub":"1","email":"lou@example.org","email_verified":true}`,
			page: "can’t read your profile", log: "another user",
		},
		"refused": {
			status: 403, body: `{"error":"insufficient_scope"}`,
			page: "can’t read your profile", log: "insufficient_scope",
		},
	} {
		t.Run(name, func(t *testing.T) {
			tc, p := newTestCluster(t), newIdentityProvider(t)
			var log strings.Builder
			c := tc.node(func(o *Options) {
				p.options(o)
				o.Logger = slog.New(slog.NewTextHandler(&log, nil))
			})
			tc.user(c, "lou")
			p.respond("/userinfo", test.status, test.body)
			if _, err := p.signIn(c, "lou"); test.page != "" {
				mustRefuse(t, err, test.page)
			} else {
				assert.NoError(t, err)
			}
			assert.Contains(t, log.String(), test.log, "log")
		})
	}
}

func TestUserInfoVerifiesOnlyTheAddressInTheToken(t *testing.T) {
	p := newIdentityProvider(t)
	p.respond("/userinfo", http.StatusOK, `{"sub":"2","email":"Lou@example.org","email_verified":true}`)
	ctx := oidc.ClientContext(t.Context(), p.Client)
	provider, err := oidc.NewProvider(ctx, p.Server.URL)
	require.NoError(t, err)
	for email, want := range map[string]looseBoolean{"lou@example.org": true, "kim@example.org": false} {
		who := claims{Subject: "2", Email: looseText(email)}
		err := who.addUserInfo(ctx, provider, &oauth2.Token{AccessToken: "t0ken"})
		require.NoError(t, err, email)
		assert.Equal(t, want, who.EmailVerified, "%s is verified", email)
	}
}

// silent is the transport to a provider that never answers.
type silent struct{ requests atomic.Int32 }

func (s *silent) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests.Add(1)
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestPeopleWaitTogetherForAProviderThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var transport silent
		p := NewProvider(ProviderOptions{Issuer: "https://id.example.org", Client: &http.Client{Transport: &transport, Timeout: time.Minute}})
		var people sync.WaitGroup
		for range 3 {
			people.Go(func() {
				_, _, err := p.endpoints(t.Context())
				mustRefuse(t, err, "isn’t available")
			})
		}
		people.Wait()
		if n := transport.requests.Load(); n != 1 {
			t.Errorf("%d requests, want 1", n)
		}
	})
}

func TestSpellingsOfAnIssuer(t *testing.T) {
	for issuer, want := range map[string]bool{
		"HTTPS://ID.example.org:443/us/": true, "https://id.example.org/US": false, "https://id.example.org:8443/us": false, "http://id.example.org/us": false,
	} {
		assert.Equal(t, want, sameIssuer(issuer, "https://id.example.org/us"), "%s is the issuer https://id.example.org/us", issuer)
	}
}

func FuzzErrands(f *testing.F) {
	f.Add("", "state=x")
	f.Add("e30", "state=&code=x")
	f.Add(base64of([]byte(`{"s":"x","n":"y","v":"z","x":"/","u":99999999999}`)), "state=y&code=1")
	f.Fuzz(func(t *testing.T, kept, query string) {
		answer, err := url.ParseQuery(query)
		if err != nil || answer.Get("state") == "x" {
			return // this state is valid
		}
		c := New(Options{Catalog: local{catalog.NewStore()}, Provider: NewProvider(ProviderOptions{Issuer: "http://127.0.0.1:1", RedirectURL: func() string { return "" }})})
		if _, _, err := c.FinishProvider(t.Context(), home, kept, answer); err == nil {
			t.Fatalf("%q with %q signs in", kept, query)
		}
	})
}

func TestProviderReturnsToTheCurrentAddress(t *testing.T) {
	p := newIdentityProvider(t)
	at := "https://old.example.org/admin/sign-in/openid/return"
	c := New(Options{Provider: NewProvider(ProviderOptions{
		Issuer: p.Server.URL, ClientID: providertest.ClientID, ClientSecret: providertest.ClientSecret,
		RedirectURL: func() string { return at }, Client: &http.Client{Transport: p.Client.Transport},
	})})
	for range 2 {
		target, _, err := c.BeginProvider(t.Context(), "/")
		require.NoError(t, err)
		u, _ := url.Parse(target)
		if got := u.Query().Get("redirect_uri"); got != c.ProviderReturnURL() {
			t.Errorf("redirect_uri %s, want %s", got, c.ProviderReturnURL())
		}
		at = "https://new.example.org/admin/sign-in/openid/return"
	}
}
