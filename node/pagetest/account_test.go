package pagetest

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/access/providertest"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/ui"
)

// enrolling begins to set up an authenticator app for the operator.
func enrolling(o *fake.World) {
	if err := o.Access.BeginFactor(context.Background(), access.Visit{}, o.SignIn(fake.Operator), fake.Password); err != nil {
		panic(err)
	}
}

// appCode returns the code that an authenticator app shows for a key (RFC 6238).
func appCode(t *testing.T, key string) string {
	t.Helper()
	secret, err := base32.StdEncoding.DecodeString(strings.ReplaceAll(key, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	mac := hmac.New(sha1.New, secret)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(fake.Clock().Unix()/30)))
	sum := mac.Sum(nil)
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[sum[19]&15:])&0x7fffffff%1e6)
}

func (s *site) signIn(name string) *site {
	s.t.Helper()
	if r := s.post("/sign-in", url.Values{"name": {name}, "password": {fake.Password}}); r.StatusCode != http.StatusSeeOther {
		s.t.Fatalf("sign in: %s", r.Status)
	}
	return s
}

func cookieNamed(r *http.Response, name string) *http.Cookie {
	for _, c := range r.Cookies() {
		if c.Name == name {
			return c
		}
	}
	return nil
}

func TestSignInWithAPassword(t *testing.T) {
	s := open(t, nil)
	answer := s.post("/sign-in", url.Values{"name": {"acme"}, "password": {fake.Password}, "next": {"/packages"}})
	if answer.StatusCode != http.StatusSeeOther || answer.Header.Get("Location") != "/packages" {
		t.Fatalf("%s to %q", answer.Status, answer.Header.Get("Location"))
	}
	for _, name := range []string{"tallygate", "tallygate-device"} {
		if c := cookieNamed(answer, name); c == nil || !c.HttpOnly || c.SameSite != http.SameSiteLaxMode || c.Path != "/" || c.Domain != "" {
			t.Errorf("cookie %s: %v", name, c)
		}
	}
	if who := s.page("/account", http.StatusOK).within(".site-end").text(".menu-name"); who != "acme" {
		t.Errorf("signed in as %s, want acme", who)
	}
}

func TestFailedSignInsGiveTheSameError(t *testing.T) {
	s := open(t, nil)
	message := ""
	for _, form := range []url.Values{
		{"name": {"acme"}, "password": {"wrong"}},
		{"name": {"nobody"}, "password": {fake.Password}},
		{"name": {"acme"}, "password": {""}},
	} {
		answer := s.post("/sign-in", form)
		d := parsed(t, answer)
		if answer.StatusCode != http.StatusForbidden || len(answer.Cookies()) > 0 {
			t.Errorf("%v: %s, cookies %v", form, answer.Status, answer.Cookies())
		}
		text := d.text("#refused")
		if message == "" {
			message = text
		}
		if text != message {
			t.Errorf("%q differs from %q", text, message)
		}
		if got := attr(d.all("#name")[0], "value"); got != form.Get("name") {
			t.Errorf("name %q became %q", form.Get("name"), got)
		}
		if attr(d.all("#password")[0], "value") != "" {
			t.Error("the page repeats the password")
		}
	}
}

func TestSignInAttemptsAreLimited(t *testing.T) {
	s := open(t, nil)
	for range 30 {
		answer := s.post("/sign-in", url.Values{"name": {"acme"}, "password": {"wrong"}})
		if answer.StatusCode == http.StatusTooManyRequests {
			if wait, err := strconv.Atoi(answer.Header.Get("Retry-After")); err != nil || wait < 1 || !parsed(t, answer).says("Too many attempts. Wait ") {
				t.Errorf("Retry-After %q", answer.Header.Get("Retry-After"))
			}
			return
		}
	}
	t.Error("30 attempts without a limit")
}

func TestSignInWithACode(t *testing.T) {
	s := open(t, nil)
	s.opts.Store.RequireCode(fake.Operator)
	answer := s.post("/sign-in", url.Values{"name": {"operator"}, "password": {fake.Password}, "next": {"/cluster"}})
	if got := answer.Header.Get("Location"); got != "/sign-in/code?next=%2Fcluster" {
		t.Fatalf("%s to %q", answer.Status, got)
	}
	if cookieNamed(answer, "tallygate") != nil {
		t.Fatal("the password alone opened a session")
	}
	if answer := s.get("/account"); answer.StatusCode != http.StatusSeeOther {
		t.Errorf("page before entering the code: %s", answer.Status)
	}
	d := s.page("/sign-in/code?next=/cluster", http.StatusOK)
	if got := attr(d.all("#code")[0], "autocomplete"); got != "one-time-code" {
		t.Errorf("autocomplete %q, want \"one-time-code\"", got)
	}
	wrong := s.post("/sign-in/code", url.Values{"code": {"000000"}, "next": {"/cluster"}})
	if wrong.StatusCode != http.StatusForbidden || !parsed(t, wrong).says("That code is wrong") {
		t.Errorf("wrong code: %s", wrong.Status)
	}
	right := s.post("/sign-in/code", url.Values{"code": {strings.ReplaceAll(fake.RecoveryCode, "-", " ")}, "next": {"/cluster"}})
	if right.StatusCode != http.StatusSeeOther || right.Header.Get("Location") != "/cluster" || cookieNamed(right, "tallygate") == nil {
		t.Fatalf("right code: %s to %q", right.Status, right.Header.Get("Location"))
	}
	if c := cookieNamed(right, "tallygate-pending"); c == nil || c.MaxAge >= 0 {
		t.Errorf("the cookie for the second step isn't deleted: %v", c)
	}
	s.page("/cluster", http.StatusOK)
}

func TestCodePageRequiresThePasswordFirst(t *testing.T) {
	s := open(t, nil)
	for _, answer := range []*http.Response{s.get("/sign-in/code?next=/cluster"), s.post("/sign-in/code", url.Values{"code": {"123456"}, "next": {"/cluster"}})} {
		if got := answer.Header.Get("Location"); answer.StatusCode != http.StatusSeeOther || got != "/sign-in?next=%2Fcluster" {
			t.Errorf("%s to %q", answer.Status, got)
		}
	}
}

func TestSignInReplacesTheSession(t *testing.T) {
	for name, form := range map[string]url.Values{
		"by password": {"name": {"operator"}, "password": {fake.Password}},
		"by token":    {"token": {fake.OperatorToken}}, // which sets no device cookie
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, nil)
			planted, err := s.opts.Access.SignIn(t.Context(), access.Visit{}, "acme", fake.Password)
			if err != nil {
				t.Fatal(err)
			}
			r := s.request(http.MethodPost, "/sign-in", form.Encode())
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			r.AddCookie(&http.Cookie{Name: "tallygate", Value: planted.Secret})
			answer := s.do(r)
			if c := cookieNamed(answer, "tallygate"); c == nil || c.Value == planted.Secret {
				t.Errorf("the session wasn't replaced: %v", c)
			}
			if _, ok := s.opts.Access.Authenticate(planted.Secret); ok {
				t.Error("the old session is still valid")
			}
		})
	}
}

func TestCookiesAreSecureBehindATLSProxy(t *testing.T) {
	opts := fake.Sample()
	opts.Secure, opts.Origin = true, "https://gate.example.org"
	server := httptest.NewServer(ui.New(opts.Options))
	defer server.Close()
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL+"/sign-in", strings.NewReader(url.Values{"name": {"acme"}, "password": {fake.Password}}.Encode()))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Origin", "https://gate.example.org") // differs from Host behind the proxy
	answer, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusSeeOther {
		t.Fatalf("%s", answer.Status)
	}
	for _, c := range answer.Cookies() {
		if !strings.HasPrefix(c.Name, "__Host-") || !c.Secure || !c.HttpOnly {
			t.Errorf("cookie %v", c)
		}
	}
}

func TestSessionSecretsAreRotated(t *testing.T) {
	s := open(t, nil)
	answer := s.post("/sign-in", url.Values{"name": {"acme"}, "password": {fake.Password}})
	before := cookieNamed(answer, "tallygate").Value
	session := *s.opts.Store.View().SessionByHash(access.Hash(before))
	session.RotatedAt = session.RotatedAt.Add(-access.RotateAfter - time.Minute)
	s.opts.Store.Must(catalog.Op{Session: &session})
	page := s.get("/account")
	after := cookieNamed(page, "tallygate")
	if page.StatusCode != http.StatusOK || after == nil || after.Value == before {
		t.Fatalf("%s, cookie %v", page.Status, after)
	}
	if again := s.get("/account"); cookieNamed(again, "tallygate") != nil {
		t.Error("the secret changes with each request")
	}
}

func TestSignInWithAnIdentityProvider(t *testing.T) {
	p := providertest.New(t)
	s := open(t, func(o *fake.World) {
		o.Access = o.Store.Control(access.ProviderOptions{
			Issuer: p.Server.URL, ClientID: providertest.ClientID, ClientSecret: providertest.ClientSecret,
			RedirectURL: func() string { return providertest.ReturnURL }, Client: &http.Client{Transport: p.Client.Transport},
		})
	})
	if got := s.page("/sign-in?next=/packages", http.StatusOK).link("Sign in with 127.0.0.1"); got != "/sign-in/openid?next=%2fpackages" {
		t.Errorf("the link is %q", got)
	}
	// The pages are open under another name than the one to which the provider redirects.
	const start = "/sign-in/openid?moved=1&next=%2Fpackages"
	if got := s.get("/sign-in/openid?next=/packages").Header.Get("Location"); got != "https://gate.example.org"+start {
		t.Errorf("sent to %q", got)
	}
	abandoned := s.get(start).Cookies()[0].Name
	for range 2 {
		s.get(start)
	}
	to := s.get(start)
	target := to.Header.Get("Location")
	if !strings.HasPrefix(target, p.Server.URL) {
		t.Fatalf("%s to %q", to.Status, target)
	}
	if c := to.Cookies()[0]; !c.HttpOnly || c.SameSite != http.SameSiteLaxMode || c.MaxAge < 300 {
		t.Errorf("cookie %v, want one that lasts while the user types a password", c)
	}
	otherTab := s.get(start)
	if c := cookieNamed(otherTab, abandoned); c == nil || c.MaxAge >= 0 {
		t.Errorf("the cookie of the oldest sign-in isn't deleted: %v", c)
	}
	back := "/sign-in/openid/return?" + p.SignIn(target, "kim").Encode()
	stolen := open(t, nil).get(back)
	if stolen.StatusCode != http.StatusForbidden || !parsed(t, stolen).says("started in another browser") {
		t.Errorf("response in another browser: %s", stolen.Status)
	}
	for _, back := range []string{back, "/sign-in/openid/return?" + p.SignIn(otherTab.Header.Get("Location"), "kim").Encode()} {
		if answer := s.get(back); answer.StatusCode != http.StatusSeeOther || answer.Header.Get("Location") != "/packages" {
			t.Fatalf("%s to %q", answer.Status, answer.Header.Get("Location"))
		}
	}
	if who := s.page("/account", http.StatusOK).within(".site-end").text(".menu-name"); who != "kim" {
		t.Errorf("signed in as %s, want kim", who)
	}
	if again := s.get(back); again.Header.Get("Location") != "/" {
		t.Errorf("response after the Back button: %s, want the first page", again.Status)
	}
}

func TestWithoutAnIdentityProvider(t *testing.T) {
	s := open(t, func(o *fake.World) { o.Access = access.New(o.Store, nil) })
	s.page("/sign-in/openid", http.StatusNotFound)
	s.page("/sign-in/openid/return?state=x", http.StatusNotFound)
	if s.page("/sign-in", http.StatusOK).says("Sign in with 127") {
		t.Error("the page has a link to an identity provider")
	}
}

func TestChangePassword(t *testing.T) {
	s := open(t, nil).signIn("acme")
	for _, test := range []struct {
		name, current, password, says, field string
	}{
		{"wrong current password", "", "a new long password", "not your current password", "current"},
		{"short password", fake.Password, "short", "too short", "new-password"},
	} {
		answer := s.post("/account/password", url.Values{"current": {test.current}, "password": {test.password}})
		d := parsed(t, answer)
		if answer.StatusCode != http.StatusUnprocessableEntity || !strings.Contains(d.text("#refused"), test.says) {
			t.Errorf("%s: %s, %q", test.name, answer.Status, d.text("#refused"))
		}
		if attr(d.all("#" + test.field)[0], "aria-invalid") != "true" {
			t.Errorf("%s: the field isn't marked as invalid", test.name)
		}
	}
	answer := s.post("/account/password", url.Values{"current": {fake.Password}, "password": {"a new long password"}})
	if answer.Header.Get("Location") != "/account?done=password" || cookieNamed(answer, "tallygate") == nil {
		t.Fatalf("%s to %q", answer.Status, answer.Header.Get("Location"))
	}
	if !s.page("/account?done=password", http.StatusOK).says("All other sessions have ended") {
		t.Error("missing notice that other sessions have ended")
	}
}

func TestAuthenticatorApp(t *testing.T) {
	s := open(t, nil).signIn("acme")
	if answer := s.post("/account/factor", url.Values{"current": {fake.Password}}); answer.Header.Get("Location") != "/account#factor" {
		t.Fatalf("%s to %q", answer.Status, answer.Header.Get("Location"))
	}
	d := s.page("/account", http.StatusOK)
	if len(d.text(".key")) != 39 || len(d.all(".qr")) != 1 {
		t.Error("the page lacks the key or the QR code")
	}
	if answer := s.post("/account/factor/confirm", url.Values{"code": {"1"}}); answer.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("wrong code: %s", answer.Status)
	}
	answer := s.post("/account/factor/confirm", url.Values{"code": {appCode(t, d.text(".key"))}})
	codes := strings.Fields(parsed(t, answer).text("#secret"))
	if answer.StatusCode != http.StatusOK || len(codes) != 10 {
		t.Fatalf("%s with the codes %q", answer.Status, codes)
	}
	if again := s.page("/account", http.StatusOK); again.says(codes[0]) || !again.says("On · 10 recovery codes left") {
		t.Error("recovery codes are shown again, or the state isn't shown")
	}
	s.post("/account/factor/remove", url.Values{"current": {fake.Password}})
	if !s.page("/account", http.StatusOK).says("Protect your account with a code") {
		t.Error("the app wasn't removed")
	}
}

func TestEndSessions(t *testing.T) {
	s := open(t, nil).signIn("acme")
	other, err := s.opts.Access.SignIn(t.Context(), access.Visit{UserAgent: "Mozilla/5.0 (iPhone) Version/19.0 Mobile Safari/604.1"}, "acme", fake.Password)
	if err != nil {
		t.Fatal(err)
	}
	d := s.page("/account", http.StatusOK)
	if !d.says("Unknown browser this browser") || !d.says("Safari on iPhone") {
		t.Error("the sessions have no distinct names")
	}
	if answer := s.post("/account/sessions/end", url.Values{"id": {"somebody's"}}); answer.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("unknown session: %s", answer.Status)
	}
	if answer := s.post("/account/sessions/end", nil); answer.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("missing session id: %s", answer.Status)
	}
	s.post("/account/sessions/end", url.Values{"id": {s.opts.Store.View().SessionByHash(access.Hash(other.Secret)).ID}})
	if s.page("/account", http.StatusOK).says("iPhone") {
		t.Error("the session is still listed")
	}
}

func TestTokensAreShownOnce(t *testing.T) {
	s := open(t, nil).signIn("acme")
	for _, form := range []url.Values{
		{"token_name": {""}, "scope": {"read"}, "days": {"30"}},
		{"token_name": {"ci"}, "days": {"30"}},
		{"token_name": {"ci"}, "scope": {"read"}, "days": {"-1"}},
		{"token_name": {"ci"}, "scope": {"read"}},
	} {
		if answer := s.post("/account/tokens", form); answer.StatusCode != http.StatusUnprocessableEntity {
			t.Errorf("%v: %s", form, answer.Status)
		}
	}
	r := s.request(http.MethodPost, "/account/tokens", url.Values{"token_name": {"ci"}, "scope": {"read", "write"}, "days": {"30"}}.Encode())
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Accept-Encoding", "gzip")
	answer := s.do(r)
	if answer.Header.Get("Content-Encoding") != "" || answer.Header.Get("Cache-Control") != "no-store" {
		t.Error("the page with the token is compressed or cacheable")
	}
	token := parsed(t, answer).text("#secret")
	if _, ok := s.opts.Access.Token(token); !ok {
		t.Errorf("invalid token on the page: %q", token)
	}
	if d := s.page("/account", http.StatusOK); d.says("tgt_") || !d.says("ci") {
		t.Error("the token is shown twice, or not listed")
	}
	id := s.opts.Store.View().TokenByHash(access.Hash(token)).ID
	s.post("/account/tokens/end", url.Values{"id": {id}})
	if answer := s.post("/account/tokens/end", url.Values{"id": {id}}); answer.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("revoking a token again: %s", answer.Status)
	}
}

func TestInvitationsCreateAccounts(t *testing.T) {
	s := open(t, nil)
	path := "/invitation?secret=" + fake.InvitationLink
	for range 3 { // link previews must not use it up
		if !s.page(path, http.StatusOK).says("Join nova") {
			t.Fatal("the page doesn't name the organization")
		}
	}
	for _, test := range []struct{ name, password, field string }{
		{"acme", "a long enough one", "name"}, {"lou", "short", "password"},
	} {
		answer := s.post("/invitation", url.Values{"secret": {fake.InvitationLink}, "name": {test.name}, "password": {test.password}})
		d := parsed(t, answer)
		if answer.StatusCode != http.StatusUnprocessableEntity || attr(d.all("#" + test.field)[0], "aria-invalid") != "true" || attr(d.all("#name")[0], "value") != test.name {
			t.Errorf("%v: %s", test, answer.Status)
		}
	}
	answer := s.post("/invitation", url.Values{"secret": {fake.InvitationLink}, "name": {"lou"}, "password": {"a long enough one"}})
	if answer.StatusCode != http.StatusSeeOther {
		t.Fatalf("%s", answer.Status)
	}
	if who := s.page("/account", http.StatusOK).within(".site-end").text(".menu-name"); who != "lou" {
		t.Errorf("signed in as %s, want lou", who)
	}
	if d := s.page(path, http.StatusOK); !d.says("no longer valid") {
		t.Error("the invitation is still valid")
	}
}

func TestAcceptInvitationWhileSignedIn(t *testing.T) {
	s := open(t, nil).signIn("acme")
	if !s.page("/invitation?secret="+fake.InvitationLink, http.StatusOK).says("Join as acme") {
		t.Fatal("the page doesn't name the user")
	}
	if answer := s.post("/invitation", url.Values{"secret": {fake.InvitationLink}}); answer.StatusCode != http.StatusSeeOther || answer.Header.Get("Location") != "/" {
		t.Errorf("%s to %q", answer.Status, answer.Header.Get("Location"))
	}
	if answer := s.post("/invitation", url.Values{"secret": {fake.InvitationLink}}); answer.StatusCode != http.StatusForbidden {
		t.Errorf("used invitation: %s", answer.Status)
	}
}

func TestAccountFormsRequireASessionAndTheSameOrigin(t *testing.T) {
	paths := []string{
		"/account/password", "/account/factor", "/account/factor/confirm", "/account/factor/remove",
		"/account/sessions/end", "/account/tokens", "/account/tokens/end",
	}
	visitor := open(t, nil)
	member := open(t, nil).signIn("acme")
	for _, path := range paths {
		if answer := visitor.post(path, nil); answer.StatusCode != http.StatusSeeOther || answer.Header.Get("Location") != "/sign-in?next=%2Faccount" {
			t.Errorf("%s without signing in: %s to %q", path, answer.Status, answer.Header.Get("Location"))
		}
		if answer := member.get(path); answer.StatusCode == http.StatusOK {
			t.Errorf("GET %s: %s", path, answer.Status)
		}
	}
	for _, path := range append(paths, "/sign-in", "/sign-in/code", "/invitation", "/sign-in/link") {
		r := member.request(http.MethodPost, path, "")
		r.Header.Set("Sec-Fetch-Site", "cross-site")
		if answer := member.do(r); answer.StatusCode != http.StatusForbidden || !parsed(t, answer).says("another site") {
			t.Errorf("%s from another site: %s", path, answer.Status)
		}
	}
}
