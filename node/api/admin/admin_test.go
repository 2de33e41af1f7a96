package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/certificates"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/table/publish"
	"github.com/tallygate/tallygate/routing/tools/draft"
	"github.com/tallygate/tallygate/routing/tools/serverconfig"
)

// local is a catalog without consensus.
type local struct{ store *catalog.Store }

func (l local) View() *catalog.View { return l.store.View() }

func (l local) AwaitView(context.Context, uint64) error { return nil }

func (l local) Propose(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
	result, _ := l.store.Apply(cmd)
	return result, nil
}

// fixture is the API of a node without other parts.
type fixture struct {
	t      *testing.T
	api    *API
	access *access.Control
	ready  []wire.Check
}

func newFixture(t *testing.T, configure ...func(*api.Options)) *fixture {
	t.Helper()
	c := local{catalog.NewStore()}
	f := &fixture{t: t, access: access.New(access.Options{Catalog: c}), ready: []wire.Check{{Name: "catalog", OK: true}}}
	built := func() *table.Table {
		built, err := table.Build(c.View(), table.Options{BaseDomain: "base.test"})
		assert.NoError(t, err)
		return built
	}
	unchecked := func(context.Context, *catalog.Package, string) ([]draft.Finding, error) { return nil, nil }
	public := api.Options{
		Catalog: c, Table: built, BaseDomain: "base.test", Logger: slog.New(slog.DiscardHandler),
		Previewer: routingtest.Previewer(t), CheckOrigins: unchecked,
	}
	for _, set := range configure {
		set(&public)
	}

	f.api = New(Options{
		Options: public,
		Access:  f.access, Routes: publish.Checker{Table: built},
		SQL: &sql.Runner{}, Status: func() wire.Status { return wire.Status{Name: "n1"} },
		Ready: func() []wire.Check { return f.ready },
		Pages: http.NotFoundHandler(),
		Session: func(r *http.Request) string {
			if c, err := r.Cookie("session"); err == nil {
				return c.Value
			}
			return ""
		},
		Certificates: certificates.NewStore(certificates.Options{View: c.View}), Backups: &fakeBackups{}, Cluster: &fakeCluster{view: c.View}, Sealer: reverser{},
		Safeguards: &safeguard.Manager{View: c.View},
		Gatherer:   prometheus.NewRegistry(),
		BaseURL:    func() string { return "http://admin.test" },
	})
	return f
}

// do sends a request to h, which is the API's Local or Remote handler.
func (f *fixture) do(h http.Handler, method, target, body string, headers ...string) *httptest.ResponseRecorder {
	f.t.Helper()
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// expect sends a request to the socket. It fails unless the response has the status, and its body contains each wanted text.
func (f *fixture) expect(method, target, body string, status int, wanted ...string) string {
	f.t.Helper()
	w := f.do(f.api.Local(), method, target, body)
	assert.Equal(f.t, status, w.Code, "status of %s %s %.200s; body: %.3000s", method, target, body, w.Body)
	for _, want := range wanted {
		assert.Contains(f.t, w.Body.String(), want, "response to %s %s %.200s", method, target, body)
	}
	return w.Body.String()
}

func (f *fixture) apply(file string, status int, wanted ...string) string {
	f.t.Helper()
	return f.expect("POST", "/v1/apply?name=c.yaml", file, status, wanted...)
}

// as sends a request with a token.
func (f *fixture) as(token, method, target, body string) *httptest.ResponseRecorder {
	f.t.Helper()
	return f.do(f.api.Remote(), method, target, body, "Authorization", "Bearer "+token)
}

// tokenOf creates a user, and returns a token with all scopes.
func (f *fixture) tokenOf(user string) string {
	f.t.Helper()
	f.expect("POST", "/v1/users", `{"name":"`+user+`"}`, 201)
	var made wire.Token
	require.NoError(f.t, json.Unmarshal([]byte(f.expect("POST", "/v1/tokens", `{"name":"all","user":"`+user+`"}`, 200)), &made))
	return made.Secret
}

func (f *fixture) token(scopes ...catalog.Scope) string {
	f.t.Helper()
	secret, err := f.access.NewToken(f.t.Context(), catalog.Actor{Kind: "node", Operator: true}, access.OperatorName, access.TokenRequest{Name: "test", Scopes: scopes})
	require.NoError(f.t, err)
	return secret
}

const goodFile = `
organizations: [{name: acme}]
packages:
  - {owner: acme, name: rocket, type: file, routes: [{incoming_path: "/dl/{version}.tgz", outgoing_url: "https://origin.example/{version}.tgz"}]}
pixels: [{owner: acme, name: docs, id: px}]
`

func TestOperationsRequireAnOperatorWithTheirScope(t *testing.T) {
	f := newFixture(t)
	operations := map[catalog.Scope][]string{
		catalog.ScopeRead: {
			"GET /v1/export", "GET /v1/status", "GET /v1/explain", "GET /v1/pixels", "GET /v1/users", "GET /v1/tokens", "GET /v1/credentials", "GET /v1/certificates",
			"GET /v1/cluster", "GET /v1/address", "GET /v1/safeguards", "GET /v1/safeguards/{kind}",
		},
		catalog.ScopeWrite: {
			"POST /v1/apply", "POST /v1/commands", "POST /v1/credentials", "DELETE /v1/credentials/{id}", "POST /v1/apt-keys", "POST /v1/rpm-keys",
			"POST /v1/certificates", "POST /v1/certificates/{domain}/renew", "DELETE /v1/certificates/{domain}",
		},
		catalog.ScopeSQL: {"POST /v1/sql", "GET /v1/sql", "HEAD /v1/sql"},
		catalog.ScopeCluster: {
			"GET /debug/pprof/{name}", "POST /v1/sign-in-links", "POST /v1/tokens", "DELETE /v1/tokens/{id}", "PUT /v1/address", "PATCH /v1/setup",
			"POST /v1/users", "PATCH /v1/users/{name}", "POST /v1/users/{name}/reset",
			"POST /v1/cluster/drain", "POST /v1/cluster/leave", "POST /v1/cluster/remove", "POST /v1/cluster/key/rotate", "POST /v1/cluster/backup",
			"POST /v1/cluster/backup/saved", "POST /v1/archive/erase-sealed",
			"PUT /v1/safeguards/{kind}", "DELETE /v1/safeguards/{kind}", "POST /v1/safeguards/{kind}/test", "POST /v1/safeguards/resume",
		},
	}
	forMembers := []string{
		"POST /v1/apply", "GET /v1/export", "POST /v1/sql", "GET /v1/sql", "HEAD /v1/sql",
		"GET /v1/credentials", "POST /v1/credentials", "DELETE /v1/credentials/{id}",
	}
	member := f.tokenOf("kim")
	for scope, patterns := range operations {
		with, without := f.token(scope), f.token(slices.DeleteFunc(slices.Clone(AllScopes), func(s catalog.Scope) bool { return s == scope })...)
		for _, pattern := range patterns {
			method, path, _ := strings.Cut(pattern, " ")
			w := f.do(f.api.Remote(), method, path, "")
			assert.Equal(t, 401, w.Code, "%s without a token: status; body: %s", pattern, w.Body)
			assert.NotEmpty(t, w.Header().Get("WWW-Authenticate"), "%s without a token: WWW-Authenticate", pattern)

			if w := f.as(without, method, path, ""); w.Code != 403 {
				t.Errorf("%s without the scope %s: got status %d, want 403", pattern, scope, w.Code)
			}
			if w := f.as(member, method, path, ""); (w.Code == 403) == slices.Contains(forMembers, pattern) {
				t.Errorf("%s by a user who is no operator: got status %d", pattern, w.Code)
			}
			if pattern == "GET /v1/address" || pattern == "GET /v1/safeguards" {
				continue // needs a node
			}
			w = f.as(with, method, path, "")
			assert.NotContains(t, []int{401, 403}, w.Code, "%s with the scope %s: status; body: %s", pattern, scope, w.Body)
			assert.Less(t, w.Code, 500, "%s with the scope %s: status; body: %s", pattern, scope, w.Body)
		}
	}
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range regexp.MustCompile(`handle(?:\(a, |ForUsers\(a, |Stream\()"([^"]+)"`).FindAllStringSubmatch(string(source), -1) {
			if !strings.Contains(fmt.Sprintf("%q", operations), `"`+m[1]+`"`) {
				t.Errorf("%s is missing in this test", m[1])
			}
		}
	}
}

func TestSessionsAreRejectedFromOtherSites(t *testing.T) {
	f := newFixture(t)
	link, _, err := f.access.NewSignInLink(t.Context(), catalog.Actor{Kind: "node", Operator: true}, access.OperatorName)
	require.NoError(t, err)
	session, _, err := f.access.Redeem(t.Context(), link, "")
	require.NoError(t, err)
	cookie := "session=" + session
	if w := f.do(f.api.Remote(), "POST", "/v1/apply?name=c.yaml", goodFile, "Cookie", cookie, "Sec-Fetch-Site", "same-origin"); w.Code != 200 {
		t.Errorf("same-origin request: got %d %s, want 200", w.Code, w.Body)
	}
	if w := f.do(f.api.Remote(), "POST", "/v1/apply?name=c.yaml", goodFile, "Cookie", cookie, "Sec-Fetch-Site", "cross-site"); w.Code != 403 {
		t.Errorf("cross-site request: got status %d, want 403", w.Code)
	}
	f.api.opts.Origin = "https://gate.example"
	for origin, want := range map[string]int{"https://gate.example": 200, "https://other.example": 403} {
		if w := f.do(f.api.Remote(), "POST", "/v1/apply", goodFile, "Cookie", cookie, "Origin", origin); w.Code != want {
			t.Errorf("from %s through a proxy: got status %d, want %d", origin, w.Code, want)
		}
	}
	for secret, want := range map[string]int{session: 200, "": 401} {
		if w := f.do(f.api.Session(secret), "GET", "/v1/status", "", "Cookie", cookie); w.Code != want {
			t.Errorf("for a page with the session %q: got status %d, want %d", secret, w.Code, want)
		}
	}
}

func TestMetricsRequireATokenThroughAProxy(t *testing.T) {
	f := newFixture(t)
	f.api.opts.Origin = "https://gate.example.org"
	token := "Bearer " + f.token(catalog.ScopeRead)
	for _, tt := range []struct {
		name, target string
		headers      []string
		want         int
	}{
		{"direct", "http://127.0.0.1:8090/metrics", nil, http.StatusOK},
		{"direct over TLS", "https://gate.example.org/metrics", nil, http.StatusOK},
		{"proxy with X-Forwarded-For", "http://127.0.0.1:8090/metrics", []string{"X-Forwarded-For", "192.0.2.1"}, http.StatusUnauthorized},
		{"proxy with Forwarded", "http://127.0.0.1:8090/metrics", []string{"Forwarded", "for=192.0.2.1"}, http.StatusUnauthorized},
		{"proxy without headers", "http://gate.example.org/metrics", nil, http.StatusUnauthorized},
		{"proxy, with a token", "http://gate.example.org/metrics", []string{"Authorization", token}, http.StatusOK},
		{"proxy, with a token without the scope", "http://gate.example.org/metrics", []string{"Authorization", "Bearer " + f.token(catalog.ScopeSQL)}, http.StatusForbidden},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := f.do(f.api.Remote(), http.MethodGet, tt.target, "", tt.headers...); got.Code != tt.want {
				t.Errorf("got status %d, want %d", got.Code, tt.want)
			}
		})
	}
}

func TestErrorsInFilesHaveLines(t *testing.T) {
	f := newFixture(t)
	w := f.do(f.api.Local(), "POST", "/v1/apply?name=wrong.yaml", `
organizations: [{name: acme}]
packages:
  - {owner: acme, name: a, type: nonsense}
  - {owner: acme, name: b, type: file, domains: [x.base.test], routes: [{incoming_path: "/b"}]}
`)
	require.Equal(t, http.StatusUnprocessableEntity, w.Code, "status; body: %s", w.Body)
	require.Equal(t, "application/problem+json", w.Header().Get("Content-Type"), "Content-Type")

	var p api.Error
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &p))
	var lines []int
	for _, e := range p.Errors {
		assert.Equal(t, "wrong.yaml", e.File, "file of the error %+v", e)
		assert.NotEmpty(t, e.Message, "message of the error %+v", e)
		lines = append(lines, e.Line)
	}
	assert.Subset(t, lines, []int{4, 5}, "lines with errors")
	assert.NotEmpty(t, p.RequestID, "RequestID")
}

func TestUnservableRouteIsRejected(t *testing.T) {
	newFixture(t).apply(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: a, type: file, routes: [{incoming_path: "/a/{v}/{+v}", outgoing_url: "https://origin.example/{v}"}]}
`, 422, `"line":4`, "routes[0].incoming_path")
}

func TestInvalidRequests(t *testing.T) {
	f := newFixture(t)
	tests := map[string]struct {
		method, target, body string
		status               int
		want                 string
	}{
		"unknown operation":               {"GET", "/v1/nothing", "", 404, "not part of this API"},
		"apply with an unknown format":    {"POST", "/v1/apply?format=toml", "", 400, "catalog or manifest"},
		"invalid boolean":                 {"POST", "/v1/apply?dry_run=maybe", "", 400, "true or false"},
		"explain without a URL":           {"GET", "/v1/explain", "", 400, "url"},
		"SQL with an unknown format":      {"POST", "/v1/sql", `{"query":"select 1","format":"xls"}`, 422, "xls"},
		"SQL without JSON":                {"POST", "/v1/sql", `select 1`, 400, "JSON"},
		"SQL without analytics":           {"POST", "/v1/sql", `{"query":"select 1"}`, 404, "analytics is disabled"},
		"token without a name":            {"POST", "/v1/tokens", `{}`, 422, "name"},
		"token with an unknown scope":     {"POST", "/v1/tokens", `{"name":"x","scopes":["root"]}`, 422, "root"},
		"token with a past expiry":        {"POST", "/v1/tokens", `{"name":"x","expires_at":"2001-01-01T00:00:00Z"}`, 422, "must be in the future"},
		"unknown field":                   {"POST", "/v1/tokens", `{"nam":"x"}`, 400, "nam"},
		"sign-in link for a missing user": {"POST", "/v1/sign-in-links", `{"user":"nobody"}`, 422, "nobody"},
		"token of a missing user":         {"POST", "/v1/tokens", `{"name":"x","user":"nobody"}`, 422, "no user is named nobody"},
		"revoke a missing token":          {"DELETE", "/v1/tokens/x", "", 404, "no token has the ID x"},
		"export in an unknown format":     {"GET", "/v1/export?format=toml", "", 400, "not a format"},
		"explain for an invalid client":   {"GET", "/v1/explain?url=x.test&client=%21", "", 400, "client is invalid"},
		"delete a missing certificate":    {"DELETE", "/v1/certificates/x.test", "", 404, "no certificate was uploaded"},
		"invalid certificate":             {"POST", "/v1/certificates", `{"domain":"x.test"}`, 422, "invalid certificate"},
		"renewal without an issuer":       {"POST", "/v1/certificates/x.test/renew", `{"revoke":true}`, 422, "set --acme-directory"},
		"credential of a missing owner":   {"POST", "/v1/credentials", `{"owner":"nobody","registry":"ghcr.io","username":"kim","password":"x"}`, 422, "nobody"},
		"body above 1 MiB":                {"POST", "/v1/tokens", strings.Repeat(" ", 1<<20) + "{}", 400, "too large"},
		"pixels of a missing owner":       {"GET", "/v1/pixels?owner=nobody", "", 404, "nobody"},
	}
	for name, tt := range tests {
		t.Run(name, func(*testing.T) { f.expect(tt.method, tt.target, tt.body, tt.status, tt.want) })
	}
}

func TestApplyChangesNothingIfADryRunMayBeMeant(t *testing.T) {
	f := newFixture(t)
	for _, query := range []string{
		"dry_run", "prune=true&dry_run", "dry%5Frun", "dry_run=&dry_run", "dry_run=false&dry_run", "dry-run", "dryRun", "dryRun=",
		"prune=true;dry_run=true", "dry_run=true%",
	} {
		f.expect("POST", "/v1/apply?"+query, goodFile, 400, "wrong dry_run")
	}
	f.expect("POST", "/v1/apply?dry_run=&dry-run=true", goodFile, 200)
	f.expect("GET", "/v1/pixels?owner=acme", "", 404)

	f.expect("POST", "/v1/apply?dry_run=&prune=", goodFile, 200)
	f.expect("GET", "/v1/pixels?owner=acme", "", 200)
}

func TestApplyExplainExportPixels(t *testing.T) {
	f := newFixture(t)
	f.expect("POST", "/v1/apply?name=c.yaml&dry_run=true", goodFile, 200, "+ package acme/file/rocket")
	f.expect("GET", "/v1/pixels?owner=acme", "", 404)
	f.apply(goodFile, 200)
	f.apply(`{owner: orbit, organizations: [{name: orbit}], pixels: [{name: own, id: py, domains: [px.orbit.test]}]}`, 200) // it prunes nothing
	f.expect("GET", "/v1/explain?format=text&url=http://acme.gateway.base.test/dl/1.2.tgz", "", 200, "https://origin.example/1.2.tgz", "✓ template", "version = 1.2")
	f.expect("GET", "/v1/export", "", 200, "/dl/{version}.tgz")
	f.expect("POST", "/v1/apply?owner=acme", `packages: [{name: m, type: file, routes: [{incoming_path: /m, outgoing_url: "https://o.example/", mirrors: [{for: [CN], origin: "https://cn.example/"}]}]}]`, 200)
	f.expect("GET", "/v1/explain?client=CN&method=head&url=http://acme.gateway.base.test/m", "", 200, `"method": "HEAD"`, `"location": "https://cn.example/"`)
	if got, want := f.do(f.api.Local(), "POST", "/v1/apply", goodFile).Header().Get("X-Catalog-Version"), fmt.Sprint(f.api.opts.Catalog.View().Version()); got != want {
		t.Errorf("got catalog version %s, want %s", got, want)
	}
	f.expect("GET", "/v1/pixels", "", 200, "https://px.orbit.test/a.png?x-pxid=py")
	w := f.do(f.api.Local(), "GET", "/v1/pixels?owner=acme", "")
	var list struct{ Pixels []Pixel }
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &list), "body: %s", w.Body)
	require.Len(t, list.Pixels, 1, "acme's pixels in %s", w.Body)

	p := list.Pixels[0]
	assert.Equal(t, "https://static.base.test/a.png?x-pxid=px", p.URL, "URL")
	assert.Contains(t, p.HTML, "<img", "HTML")
	assert.Contains(t, p.SPA, "px", "SPA")
}

func TestOverlappingRoutesCauseWarnings(t *testing.T) {
	f := newFixture(t)
	f.apply(`{organizations: [{name: acme}], packages: [{owner: acme, name: rocket, type: file, routes: [{incoming_path: "/dl/{file}"}]}]}`, 200)
	f.apply(`
packages:
  - {owner: acme, name: orbit, type: file, routes: [{incoming_path: "/dl/{file}"}]}
  - {owner: acme, name: special, type: file, routes: [{incoming_path: "/dl/rocket-{version}.tgz"}]}
`, 200, "warning", "/dl/{file}", "/dl/rocket-{version}.tgz", "acme/rocket", "acme/special")
	got := f.do(f.api.Local(), "GET", "/v1/export", "").Header()["Warning"]
	require.Len(t, got, 1, "warnings of the export")
	assert.Contains(t, got[0], "template of acme/rocket serves it", "warning of the export")

	for _, format := range serverconfig.Formats {
		w := f.as(f.tokenOf(format), "GET", "/v1/export?format="+format, "")
		assert.Equal(t, 200, w.Code, "export as %s by a stranger: status; body: %s", format, w.Body)
		assert.NotContains(t, fmt.Sprint(w.Header(), w.Body), "acme", "export as %s by a stranger: header and body", format)
	}
}

func TestReadiness(t *testing.T) {
	f := newFixture(t)
	if w := f.do(f.api.Remote(), "GET", "/readyz", ""); w.Code != 200 {
		t.Errorf("/readyz: got status %d, want 200", w.Code)
	}
	f.ready = append(f.ready, wire.Check{Name: "recording", Message: "disk full"})
	w := f.do(f.api.Remote(), "GET", "/readyz", "")
	assert.Equal(t, 503, w.Code, "/readyz with a failed check: status")
	assert.Contains(t, w.Body.String(), "disk full", "/readyz with a failed check: body")
	assert.Contains(t, w.Body.String(), `"ready": false`, "/readyz with a failed check: body")

	if w := f.do(f.api.Remote(), "GET", "/healthz", ""); w.Code != 200 {
		t.Errorf("/healthz with a failed check: got status %d, want 200", w.Code)
	}
}

func TestRateLimitPerAddress(t *testing.T) {
	h := Limit(1, []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	// rejected returns how many of a hundred requests are rejected. Ten are allowed at once, and one more per
	// second.
	rejected := func(remote, path, client string) (count int) {
		for range 100 {
			r := httptest.NewRequest("GET", path, nil)
			r.RemoteAddr = remote
			if client != "" {
				r.Header.Set("X-Forwarded-For", client)
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			if w.Code == http.StatusTooManyRequests && w.Header().Get("Retry-After") != "" {
				count++
			}
		}
		return count
	}
	for _, tt := range []struct {
		name, remote, path, client string
		limited                    bool
	}{
		{name: "remote client", remote: "203.0.113.1:1", path: "/v2/search", limited: true},
		{name: "export of totals", remote: "203.0.113.77:1", path: "/v3/insights/acme/aggregations/export", limited: true},
		{name: "same client, other path", remote: "203.0.113.1:1", path: "/v1/status", limited: true},
		{name: "X-Forwarded-For without a trusted proxy", remote: "203.0.113.2:1", path: "/v2/search", client: "203.0.113.3", limited: true},
		{name: "client behind a trusted proxy", remote: "10.0.0.1:1", path: "/v2/search", client: "203.0.113.4", limited: true},
		{name: "another client behind it", remote: "10.0.0.1:1", path: "/v2/search", client: "127.0.0.1"},
		{name: "health check", remote: "10.0.0.1:1", path: "/healthz", client: "203.0.113.5"},
		{name: "static file", remote: "203.0.113.6:1", path: "/static/app.js"},
		{name: "client on this machine", remote: "127.0.0.1:1", path: "/v2/search"},
	} {
		if got := rejected(tt.remote, tt.path, tt.client); (got > 0) != tt.limited {
			t.Errorf("%s: %d of 100 requests were rejected; want a limit: %v", tt.name, got, tt.limited)
		}
	}
}

func TestManyErrorsAreCounted(t *testing.T) {
	f := newFixture(t)
	for name, tt := range map[string]struct {
		entry string
		count int
	}{
		"few":          {"{owner: acme, name: p%d, type: dokcer}", 21},
		"unknown type": {"{owner: acme, name: p%d, type: dokcer}", 2500},
		"syntax":       {"{owner: acme, name: p%d, type: ]}", 2500},
		"catalog":      {"{owner: nobody, name: p%d, type: npm}", 2500},
	} {
		var file strings.Builder
		file.WriteString("organizations: [{name: acme}]\npackages:\n")
		for i := range tt.count {
			fmt.Fprintf(&file, "  - "+tt.entry+"\n", i)
		}
		var p api.Error
		require.NoError(t, json.Unmarshal(f.do(f.api.Local(), "POST", "/v1/apply?name=c.yaml", file.String()).Body.Bytes(), &p))
		require.Equal(t, fmt.Sprint(tt.count, " errors in the file"), p.Title, "%s: title", name)
		require.Len(t, p.Errors, 21, "%s: listed errors", name)

		assert.Equal(t, 3, p.Errors[0].Line, "%s: line of the first error", name)
		assert.Equal(t, 22, p.Errors[19].Line, "%s: line of the last listed error", name)
		assert.Equal(t, fmt.Sprintf("and %d more", tt.count-20), p.Errors[20].Message, "%s: end of the list", name)
	}
}

func TestLargeFilesAreRefused(t *testing.T) {
	r := httptest.NewRequest(http.MethodPost, "/v1/apply", iotest.ErrReader(errors.New("the file was read")))
	r.ContentLength = 600e6
	w := httptest.NewRecorder()
	newFixture(t).api.Local().ServeHTTP(w, r)
	assert.Equal(t, http.StatusRequestEntityTooLarge, w.Code, "status; body: %s", w.Body)
	assert.Contains(t, w.Body.String(), " MiB; split it", "body")

	f := newFixture(t)
	w = f.as(f.tokenOf("kim"), "POST", "/v1/apply", strings.Repeat("#", wire.MaxOwnersBytes+1))
	assert.Equal(t, http.StatusRequestEntityTooLarge, w.Code, "by a user who is no operator: status; body: %s", w.Body)
	assert.Contains(t, w.Body.String(), "ask an operator", "by a user who is no operator: body")

	const limit = 2 << 20
	for _, size := range []int{0, limit, limit + 1} { // unknown to the reader
		data, err := wire.ReadFile(strings.NewReader(strings.Repeat("x", size)), -1, wire.Limit{Bytes: limit})
		if size > limit {
			assert.Error(t, err, "a file of %d bytes is above the limit", size)
		} else if assert.NoError(t, err, "a file of %d bytes", size) {
			assert.Equal(t, size, len(data), "bytes read")
		}
	}
}

func TestNoTokenChangesAptKeys(t *testing.T) {
	f := newFixture(t)
	w := f.do(f.api.Remote(), "POST", "/v1/apt-keys", `{"owner":"acme"}`, "Authorization", "Bearer "+f.token(catalog.ScopeWrite))
	assert.Equal(t, http.StatusForbidden, w.Code, "status; body: %s", w.Body)
	assert.Contains(t, w.Body.String(), "a person must do this", "body")
}

func TestRedirectsStayBelowThePrefix(t *testing.T) {
	h := Below("/gate", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Hx-Redirect", r.URL.Path)
		http.Redirect(w, r, r.FormValue("to"), http.StatusSeeOther)
	}))
	for target, want := range map[string]string{
		"/gate": "/gate/ ", "/gate/a?to=/b": "/gate/b /gate/a", "/gateway?to=/b": "/gate/b /gate/gateway", "/a?to=https://id.example/": "https://id.example/ /gate/a",
	} {
		w := httptest.NewRecorder()
		if h.ServeHTTP(w, httptest.NewRequest("GET", target, nil)); w.Header().Get("Location")+" "+w.Header().Get("Hx-Redirect") != want {
			t.Errorf("%s: got %v, want %s", target, w.Header(), want)
		}
	}
}
