package pagetest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/page"
)

func TestPagesRequireSignIn(t *testing.T) {
	s := open(t, nil)
	for path, want := range map[string]string{
		"/":                            "/sign-in",
		"/packages?q=x":                "/sign-in?next=" + url.QueryEscape("/packages?q=x"),
		"/packages/acme/docker/server": "/sign-in?next=" + url.QueryEscape("/packages/acme/docker/server"),
		"/cluster":                     "/sign-in?next=%2Fcluster",
	} {
		answer := s.get(path)
		if got := answer.Header.Get("Location"); answer.StatusCode != http.StatusSeeOther || got != want {
			t.Errorf("%s: %s to %q, want %q", path, answer.Status, got, want)
		}
	}
	if answer := s.get("/live"); answer.StatusCode != http.StatusUnauthorized {
		t.Errorf("/live: %s", answer.Status)
	}
}

func TestPanelsRedirectTheWholePageToSignIn(t *testing.T) {
	s := open(t, nil)
	r := s.request(http.MethodGet, "/panel/cards", "")
	r.Header.Set("HX-Request", "true")
	r.Header.Set("HX-Current-URL", s.server.URL+"/?country=DE")
	answer := s.do(r)
	if got, want := answer.Header.Get("HX-Redirect"), "/sign-in?next="+url.QueryEscape("/?country=DE"); got != want {
		t.Errorf("HX-Redirect %q, want %q", got, want)
	}
}

func TestSignInWithAToken(t *testing.T) {
	s := open(t, nil)
	answer := s.post("/sign-in", url.Values{"token": {" " + fake.OperatorToken + "\n"}, "next": {"/packages?q=x"}})
	if answer.StatusCode != http.StatusSeeOther || answer.Header.Get("Location") != "/packages?q=x" {
		t.Fatalf("%s to %q", answer.Status, answer.Header.Get("Location"))
	}
	cookie := answer.Cookies()[0]
	if cookie.Name != "tallygate" || !cookie.HttpOnly || cookie.SameSite != http.SameSiteLaxMode || cookie.Path != "/" || cookie.Secure {
		t.Errorf("cookie %v", cookie)
	}
	if cookie.Expires.Before(fake.Clock()) {
		t.Error("the cookie has already expired")
	}
	s.page("/", http.StatusOK)
	if answer := s.get("/sign-in?next=/cluster"); answer.Header.Get("Location") != "/cluster" {
		t.Errorf("the sign-in page doesn't redirect a signed-in user: %s", answer.Status)
	}
	if answer := s.post("/sign-out", nil); answer.Header.Get("Location") != "/sign-in" {
		t.Errorf("sign out: %s to %q", answer.Status, answer.Header.Get("Location"))
	}
	if answer := s.get("/"); answer.StatusCode != http.StatusSeeOther {
		t.Errorf("still signed in: %s", answer.Status)
	}
}

func TestCookiesOverTLS(t *testing.T) {
	opts := fake.Sample()
	server := httptest.NewTLSServer(ui.New(opts.Options))
	defer server.Close()
	client := server.Client()
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	answer, err := client.PostForm(server.URL+"/sign-in", url.Values{"token": {fake.OperatorToken}})
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if cookie := answer.Cookies()[0]; cookie.Name != "__Host-tallygate" || !cookie.Secure || cookie.Domain != "" {
		t.Errorf("cookie %v", cookie)
	}
}

func TestInvalidTokensAreRefused(t *testing.T) {
	s := open(t, nil)
	for _, token := range []string{"", "wrong", strings.Repeat("x", 20_000)} {
		answer := s.post("/sign-in", url.Values{"token": {token}})
		if answer.StatusCode != http.StatusForbidden || len(answer.Cookies()) > 0 {
			t.Fatalf("%s, cookies %v", answer.Status, answer.Cookies())
		}
		d := parsed(t, answer)
		if !d.says("This token is not valid") || attr(d.all("#token")[0], "aria-invalid") != "true" {
			t.Error("the page lacks the error")
		}
		if token != "" && strings.Contains(d.text("body"), token) {
			t.Error("the page repeats the token")
		}
	}
}

func TestSignInLinksWorkOnce(t *testing.T) {
	s := open(t, nil)
	path := "/sign-in/link?secret=" + fake.Link
	for range 3 { // link previews must not use it up
		d := s.page(path, http.StatusOK)
		if got := attr(d.within("form").all("input")[0], "value"); got != fake.Link {
			t.Fatalf("secret in the form: %q", got)
		}
	}
	if answer := s.post("/sign-in/link", url.Values{"secret": {fake.Link}}); answer.StatusCode != http.StatusSeeOther || answer.Header.Get("Location") != "/" {
		t.Fatalf("%s to %q", answer.Status, answer.Header.Get("Location"))
	}
	s.page("/", http.StatusOK)
	again := s.post("/sign-in/link", url.Values{"secret": {fake.Link}})
	if again.StatusCode != http.StatusForbidden || !parsed(t, again).says("tallygate user sign-in-link") {
		t.Errorf("used link: %s", again.Status)
	}
}

func TestSignInLinkPageIsNotCompressed(t *testing.T) {
	s := open(t, nil)
	r := s.request(http.MethodGet, "/sign-in/link?secret="+strings.Repeat("x", 2000), "")
	r.Header.Set("Accept-Encoding", "gzip")
	if got := s.do(r).Header.Get("Content-Encoding"); got != "" {
		t.Errorf("Content-Encoding %q", got)
	}
}

func TestSignInWithoutALeader(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	s.opts.Store.Fail = errors.New("no leader")
	for path, form := range map[string]url.Values{
		"/sign-in":      {"token": {fake.OperatorToken}},
		"/sign-in/link": {"secret": {fake.Link}},
		"/sign-out":     nil,
	} {
		if answer := s.post(path, form); answer.StatusCode != http.StatusServiceUnavailable || !parsed(t, answer).says("can’t be changed right now") {
			t.Errorf("%s: %s", path, answer.Status)
		}
	}
	// Signing out removes the cookie anyway.
	if answer := s.get("/"); answer.StatusCode != http.StatusSeeOther {
		t.Errorf("still signed in: %s", answer.Status)
	}
}

func TestRedirectsAreLocal(t *testing.T) {
	s := open(t, nil)
	for _, next := range []string{"https://evil.example/", "//evil.example", `/\evil.example`, "javascript:alert(1)", "evil", "/\t/evil.example", "/%zz"} {
		answer := s.post("/sign-in", url.Values{"token": {fake.OperatorToken}, "next": {next}})
		if got := answer.Header.Get("Location"); got != "/" {
			t.Errorf("%q redirects to %q", next, got)
		}
	}
}

func FuzzRedirects(f *testing.F) {
	for _, s := range []string{"/", "/packages?q=x", "//evil", "/\\\\evil", "https:/evil", "/%2f/evil", "/..//evil"} {
		f.Add(s)
	}
	base, _ := url.Parse("https://here.example/sign-in")
	f.Fuzz(func(t *testing.T, next string) {
		got := page.LocalPath(next)
		to, err := base.Parse(got)
		if err != nil || to.Host != base.Host || to.Scheme != base.Scheme {
			t.Fatalf("%q leads to %v, %v", next, to, err)
		}
	})
}

func TestOtherSitesCannotPost(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for name, value := range map[string]string{"Sec-Fetch-Site": "cross-site", "Origin": "https://evil.example"} {
		r := s.request(http.MethodPost, "/sign-out", "")
		r.Header.Set(name, value)
		if answer := s.do(r); answer.StatusCode != http.StatusForbidden || !parsed(t, answer).says("another site") {
			t.Errorf("%s: %s", name, answer.Status)
		}
	}
	s.page("/", http.StatusOK)
}

// A proxy that replaces the Host makes the site's own forms look like those of another one.
func TestRefusedFormsNameTheSettingForAProxy(t *testing.T) {
	tests := map[string]struct {
		secure       bool
		origin, site string // headers
		want, not    string
	}{
		"the proxy replaces the host":  {origin: "http://gate.lan", want: "--admin-url http://gate.lan, or have the proxy keep the host, in nginx with: proxy_set_header Host $host;"},
		"with a port":                  {origin: "http://gate.lan:8443", want: "proxy_set_header Host $http_host;"},
		"the browser knows better":     {origin: "https://evil.example", site: "cross-site", want: "another site", not: "--admin-url"},
		"cookies need HTTPS":           {secure: true, origin: "http://gate.lan", want: "Open https://gate.lan instead"},
		"local sites don't need HTTPS": {secure: true, origin: "http://127.0.0.1:8090", want: "another site", not: "over HTTPS"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			s := open(t, func(w *fake.World) { w.Secure = tt.secure })
			r := s.request(http.MethodPost, "/sign-in", "name=kim&password=x")
			r.Header.Set("Origin", tt.origin)
			if tt.site != "" {
				r.Header.Set("Sec-Fetch-Site", tt.site)
			}
			if tt.secure && tt.not == "" {
				r.Host = "gate.lan"
			}
			answer := s.do(r)
			page := parsed(t, answer)
			if answer.StatusCode != http.StatusForbidden || !page.says(tt.want) || tt.not != "" && page.says(tt.not) {
				t.Errorf("got %s: %s", answer.Status, page.text("main"))
			}
		})
	}
}

func TestMembersSeeOnlyTheirPackages(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	overview := s.page("/?owner=orbit", http.StatusOK)
	if overview.says("orbit") {
		t.Error("the overview shows another owner's packages")
	}
	if nav := overview.text(".nav"); strings.Contains(nav, "Cluster") {
		t.Errorf("navigation %q", nav)
	}
	if overview.says("worker") || !overview.says("acme-cli") {
		t.Error("the list shows another owner's packages")
	}
	for path, want := range map[string]int{
		"/packages/orbit/docker/worker":                    http.StatusNotFound,
		"/panel/cards?in=p-worker":                         http.StatusNotFound,
		"/top/country?in=p-worker":                         http.StatusNotFound,
		"/cluster":                                         http.StatusForbidden,
		"/explain?url=acme.gateway.tallygate.example/ping": http.StatusOK,
		"/packages/acme/docker/server?owner=evil":          http.StatusOK,
	} {
		s.page(path, want)
	}
	explained := s.page("/explain?url=acme.gateway.tallygate.example/ping", http.StatusOK)
	if explained.says("orbit/site") || !explained.says("acme/agent") {
		t.Error("the explanation shows routes of another owner")
	}
}

func TestExplainRequiresAccessToTheHost(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	if d := s.page("/explain?url=get.orbit.example/x", http.StatusOK); d.says("Redirects to") || !d.says("You don’t have access") {
		t.Error("routes of another owner are shown")
	}
}

func TestThemeIsStoredInACookie(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	theme := func() string { return attr(s.page("/", http.StatusOK).within("html").root, "data-theme") }
	if got := theme(); got != "" {
		t.Errorf("theme %q before choosing one", got)
	}
	if answer := s.post("/theme", url.Values{"theme": {"dark"}, "next": {"/packages"}}); answer.Header.Get("Location") != "/packages" {
		t.Errorf("%s to %q", answer.Status, answer.Header.Get("Location"))
	}
	if got := theme(); got != "dark" {
		t.Errorf("theme %q, want \"dark\"", got)
	}
	if answer := s.post("/theme", url.Values{"theme": {`"><script>`}}); answer.StatusCode != http.StatusBadRequest {
		t.Errorf("invalid theme: %s", answer.Status)
	}
}

func TestUnsupportedMethods(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	answer := s.do(s.request(http.MethodDelete, "/packages", ""))
	if answer.StatusCode != http.StatusMethodNotAllowed || answer.Header.Get("Allow") == "" {
		t.Errorf("DELETE: %s", answer.Status)
	}
	if answer := s.do(s.request(http.MethodHead, "/", "")); answer.StatusCode != http.StatusOK {
		t.Errorf("HEAD: %s", answer.Status)
	}
}

// copiedCatalog is a node's copy of the catalog, which is older until the node refreshes it.
type copiedCatalog struct {
	*fake.Store
	copied atomic.Pointer[catalog.View]
}

func (c *copiedCatalog) View() *catalog.View { return c.copied.Load() }

func (c *copiedCatalog) refresh(context.Context) error {
	c.copied.Store(c.Store.View())
	return nil
}

func TestChangesAreVisibleOnOtherNodesAtOnce(t *testing.T) {
	here := open(t, nil).signIn(fake.Operator)
	late := &copiedCatalog{Store: here.opts.Store}
	late.copied.Store(late.Store.View())
	there := open(t, func(o *fake.World) {
		o.Catalog = late.View
		o.Access = access.NewControl(access.Options{Catalog: late, Refresh: late.refresh, Now: fake.Clock, Logger: quiet})
	})
	there.client = here.client
	if r := here.post("/people/organizations", url.Values{"name": {"balanced"}}); r.StatusCode != http.StatusSeeOther {
		t.Fatalf("create an organization: %s", r.Status)
	}
	if r := there.get("/organizations/balanced"); r.StatusCode != http.StatusOK {
		t.Errorf("its page on another node: %s", r.Status)
	}
}

// If the browser's clock is ahead, it would delete a cookie that only has an expiry date.
func TestCookiesIgnoreTheClockOfTheBrowser(t *testing.T) {
	s := open(t, func(o *fake.World) { o.Store.RequireCode(fake.Operator) })
	r := s.post("/sign-in", url.Values{"name": {fake.Operator}, "password": {fake.Password}})
	if c := cookieNamed(r, page.PendingCookie); c == nil || c.MaxAge <= 0 {
		t.Errorf("got the cookie %v, want one with Max-Age", c)
	}
}
