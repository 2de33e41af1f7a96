package importexport

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/text/encoding/unicode"

	"github.com/tallygate/tallygate/analytics/enrich"
	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testEnv is a server for imports and exports with a catalog and an event store. Events are stored
// without a spool.
type testEnv struct {
	t       *testing.T
	catalog *catalog.Store
	store   *store.Store
	stores  *testStores
	imports *imports.Manager
	handler *Handler
	server  *httptest.Server

	mu       sync.Mutex
	sequence uint64
}

var nodeActor = catalog.Actor{Kind: "node", Operator: true}

func newTestEnv(t *testing.T) *testEnv {
	t.Helper()
	env := &testEnv{t: t, catalog: catalog.NewStore()}
	var err error
	env.store, err = store.Open(store.Options{Dir: t.TempDir(), Threads: 1, Retention: 400 * 24 * time.Hour})
	require.NoError(t, err)
	t.Cleanup(func() { _ = env.store.Close(context.Background()) })
	env.stores = &testStores{Store: env.store}
	salts, err := enrich.OpenSalts(t.TempDir(), nil, nil)
	require.NoError(t, err)
	env.handler = New(Options{
		View: env.catalog.View, Stores: env.stores, Expired: env.store.Expired, Enricher: enrich.New(salts, nil), Clients: useragent.New(),
		Exports: exports.New(exports.Options{Store: env.store, Dir: env.store.ExportDir()}), Node: "n1", Region: "test", IdleTimeout: time.Hour,
	})
	env.replaceNode()
	rest := http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(http.StatusTeapot) })
	env.server = httptest.NewServer(env.handler.Wrap(rest, func(r *http.Request) access.Identity {
		return env.identify(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	}))
	t.Cleanup(env.server.Close)
	org := &catalog.Organization{ID: "o1", Name: "acme", VariableOverrides: map[string]string{"os": "platform"}}
	env.apply(
		catalog.Op{Organization: org}, catalog.Op{Organization: &catalog.Organization{ID: "o2", Name: "other"}},
		catalog.Op{User: &catalog.User{ID: "u-admin", Name: "ada"}}, catalog.Op{User: &catalog.User{ID: "u-member", Name: "bob"}},
		catalog.Op{User: &catalog.User{ID: "u-stranger", Name: "eve"}}, catalog.Op{User: &catalog.User{ID: "u-op", Name: "op", Operator: true}},
		catalog.Op{Membership: &catalog.Membership{ID: "m0", OrganizationID: "o1", UserID: "u-op", Role: catalog.RoleOwner}},
		catalog.Op{Membership: &catalog.Membership{ID: "m1", OrganizationID: "o1", UserID: "u-admin", Role: catalog.RoleAdmin}},
		catalog.Op{Membership: &catalog.Membership{ID: "m2", OrganizationID: "o1", UserID: "u-member", Role: catalog.RoleMember}},
		catalog.Op{Package: &catalog.Package{ID: "p-file", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: []catalog.Route{{ID: "r1", IncomingPath: "/dl/{version}.tgz", OutgoingURL: new("https://origin.example/{version}.tgz")}}}},
		catalog.Op{Package: &catalog.Package{ID: "p-npm", Owner: "acme", Name: "left-pad", Type: catalog.NPM}},
		catalog.Op{Package: &catalog.Package{ID: "p-other", Owner: "other", Name: "theirs", Type: catalog.NPM}},
		catalog.Op{Pixel: &catalog.Pixel{ID: "11111111-1111-4111-8111-111111111111", Owner: "acme", Name: "docs", PackageID: "p-npm"}},
	)
	return env
}

func (env *testEnv) apply(ops ...catalog.Op) {
	env.t.Helper()
	result, _ := env.catalog.Apply(catalog.NewCommand(time.Now(), nodeActor, ops...))
	require.NoError(env.t, result.Err())
}

// identify returns the identity for a token of the form USER or USER/SCOPE,SCOPE.
func (env *testEnv) identify(token string) access.Identity {
	name, scopes, limited := strings.Cut(token, "/")
	user := env.catalog.View().UserByName(name)
	if user == nil {
		return access.Identity{}
	}
	id := access.Identity{User: user, Token: &catalog.Token{ID: "t", Scopes: []catalog.Scope{catalog.ScopeRead, catalog.ScopeWrite, catalog.ScopeExport}}}
	if limited {
		id.Token.Scopes = nil
		for s := range strings.SplitSeq(scopes, ",") {
			id.Token.Scopes = append(id.Token.Scopes, catalog.Scope(s))
		}
	}
	return id
}

func (env *testEnv) put(ctx context.Context, events []*event.Event) error {
	env.mu.Lock()
	defer env.mu.Unlock()
	env.sequence++
	_, err := env.store.Write(ctx, []store.Message{{Node: "n1", Incarnation: [16]byte{1}, Sequence: env.sequence, Events: slices.Clone(events)}})
	return err
}

func (env *testEnv) ask(method, path, token string, header map[string]string, body io.Reader) (int, http.Header, string) {
	env.t.Helper()
	req, err := http.NewRequestWithContext(env.t.Context(), method, env.server.URL+path, body)
	require.NoError(env.t, err)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	for name, value := range header {
		req.Header.Set(name, value)
	}
	resp, err := env.server.Client().Do(req)
	require.NoError(env.t, err)
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	require.NoError(env.t, err)
	return resp.StatusCode, resp.Header, string(data)
}

// importBody imports a body as ada, an admin of acme.
func (env *testEnv) importBody(path, text string, header map[string]string) wire.Import {
	env.t.Helper()
	status, _, answer := env.ask("POST", path, "ada", header, strings.NewReader(text))
	require.Equal(env.t, http.StatusOK, status, "status of the import; body: %s", answer)
	var i wire.Import
	require.NoError(env.t, json.Unmarshal([]byte(answer), &i))
	return i
}

func (env *testEnv) awaitRunning(count int) {
	env.t.Helper()
	testwait.For(env.t, "the running imports", func() error {
		if got := len(env.imports.List("acme", []imports.Status{imports.Importing}, 100)); got != count {
			return fmt.Errorf("number of running imports: got %d, want %d", got, count)
		}
		return nil
	})
}

// decode returns the only event of a body, without storing it.
func (env *testEnv) decode(body string) *event.Event {
	env.t.Helper()
	in, err := env.handler.newUpload(env.t.Context(), http.Header{}, strings.NewReader(body), "acme", artifact{})
	require.NoError(env.t, err)
	require.NoError(env.t, in.open())
	var events []*event.Event
	for record, _, err := in.Next(); err == nil; record, _, err = in.Next() {
		if e, why := in.Decode(record); e != nil {
			events = append(events, e)
		} else if why != imports.Skip {
			env.t.Errorf("cannot decode %s: %+v", record, why)
		}
	}
	require.Len(env.t, events, 1, "events in %s", body)
	return events[0]
}

// query returns the result of a query as text.
func (env *testEnv) query(sql string) string {
	env.t.Helper()
	rows, err := env.store.QueryContext(env.t.Context(), sql)
	require.NoError(env.t, err)
	defer rows.Close()
	var out []string
	for rows.Next() {
		var s string
		require.NoError(env.t, rows.Scan(&s))
		out = append(out, s)
	}
	return strings.Join(out, "\n")
}

func TestImportedEvent(t *testing.T) {
	env := newTestEnv(t)
	line := `{"$time":"2026-11-01T10:00:00Z","$version":"1.2","$remote_address":"203.0.113.7","$user_agent":"npm/10.2.4 node/v20.11.1 linux x64 workspaces/false","$domain":"Dl.Acme.com:443","$referrer":"https://acme.com/x","$headers":[{"name":"Accept-Language","value":"de"}],"plan":"pro","os":"darwin","n":{"a":1}}`
	i := env.importBody("/v2/packages/acme/p-npm/import", line+"\n", map[string]string{"Content-Type": "application/x-ndjson"})
	assert.Equal(t, imports.Done, i.Status, "status")
	assert.EqualValues(t, 1, i.Total, "all lines")
	assert.EqualValues(t, 1, i.Imported, "imported lines")
	assert.Zero(t, i.Failed, "failed lines: %+v", i.Errors)
	assert.Equal(t, "acme", i.Owner, "owner")

	got := env.query(`SELECT concat_ws('|', time, type, owner, package_id, package, package_type, version, domain, referer, page, client, platform, variables, counted, node, region, origin_id IS NOT NULL, endpoint_id IS NOT NULL, status IS NULL) FROM events`)
	const want = "2026-11-01 10:00:00|package-install|acme|p-npm|left-pad|npm|1.2|dl.acme.com|https://acme.com/x|https://acme.com/x|npm|macos|{n.a=1, node_version=20.11.1, os=darwin, plan=pro}|true|n1|test|true|true|true"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestImportOfSeveralArtifacts(t *testing.T) {
	env := newTestEnv(t)
	i := env.importBody("/v2/acme/import", strings.Join([]string{
		`{"$time":1793527200,"$package":"p-file","$type":"mirror-sync"}`,
		`{"$time":1793527201.5,"$package":"left-pad"}`,
		`{"$time":"2026-11-01","$tracking_pixel":"11111111-1111-4111-8111-111111111111","page":"https://acme.com/docs"}`,
		`{"$time":"2026-11-01","$pixel":"docs"}`,
		`{"$time":"2026-11-01","$package":"theirs"}`,
		`{"$time":"2026-11-01","$package":"0b0e4e1e-7d4c-4a9e-9b62-0a2f0c1d2e3f"}`,
		`{"$time":"2026-11-01","$package":"203.0.113.9"}`,
		`{"$time":"2026-11-01","$tracking_pixel":"20010db8-0000-0000-0000-000000000001"}`,
		`{"$time":"2026-11-01"}`,
		`{"$package":"p-file"}`,
		`{"$time":"2026-11-01","$package":"p-file","$headers":[{"name":"DNT","value":"1"}]}`,
		`[{"$time":"2026-11-01","$package":"p-file"},{"$time":"2026-11-01","$package":"p-file"}]`,
		`{"$time":"203.0.113.10","$package":"p-file"}`,
		`{"$time":"2026-11-01","$package":"p-file","$remote_address":"203.0.113.11 or so"}`,
		`not JSON 203.0.113.12`,
	}, "\n"), nil)
	assert.EqualValues(t, 15, i.Total, "all lines")
	assert.EqualValues(t, 4, i.Imported, "imported lines")
	assert.EqualValues(t, 11, i.Failed, "failed lines: %+v", i.Errors)

	got := env.query(`SELECT concat_ws('|', time, type, coalesce(package_id, '-'), coalesce(pixel, '-'), coalesce(page, '-')) FROM events ORDER BY 1`)
	const want = `2026-11-01 00:00:00|pixel-fetch|p-npm|docs|-
2026-11-01 00:00:00|pixel-fetch|p-npm|docs|https://acme.com/docs
2026-11-01 10:00:00|mirror-sync|p-file|-|-
2026-11-01 10:00:01.5|package-install|p-npm|-|-`
	assert.Equal(t, want, got)
	status, header, log := env.ask("GET", "/v2/imports/acme/"+i.ID+"/log", "bob", nil, nil)
	assert.Equal(t, 200, status, "status of the log")
	assert.Equal(t, "application/x-ndjson", header.Get("Content-Type"), "Content-Type of the log")
	assert.Equal(t, 12, strings.Count(log, "\n"), "lines of the log:\n%s", log)

	assert.NotContains(t, log, "203.0", "the log must have no IPv4 address")
	assert.NotContains(t, log, "20010db8", "the log must have no IPv6 address")
	assert.Contains(t, log, `"package_id":"0b0e4e1e-7d4c-4a9e-9b62-0a2f0c1d2e3f"`, "the log must name the package's ID")
}

// If the missing package and pixel were created since, repeating the import only adds their events.
func TestRepeatedImportAddsMissingEvents(t *testing.T) {
	env := newTestEnv(t)
	var text strings.Builder
	for _, to := range []string{`"$package":"rocket"`, `"$package":"late"`, `"$tracking_pixel":"late-pixel"`} {
		fmt.Fprintf(&text, `{"$time":"2026-11-01T12:00:00Z",%s}`+"\n", to)
	}
	again := func(imported, failed int64, packages string) {
		t.Helper()
		i := env.importBody("/v2/acme/import", text.String(), map[string]string{wire.KeyHeader: "history"})
		assert.Equal(t, imported, i.Imported, "imported lines")
		assert.Equal(t, failed, i.Failed, "failed lines: %+v", i.Errors)

		if got := env.query("SELECT string_agg(coalesce(package, pixel), ' ' ORDER BY coalesce(package, pixel)) FROM events"); got != packages {
			t.Errorf("got events of %s, want %s", got, packages)
		}
	}
	again(1, 2, "rocket")
	env.apply(catalog.Op{Package: &catalog.Package{ID: "p-late", Owner: "acme", Name: "late", Type: catalog.NPM}})
	again(2, 1, "late rocket")
	env.apply(catalog.Op{Pixel: &catalog.Pixel{ID: "x-late", Owner: "acme", Name: "late-pixel"}})
	again(3, 0, "late late-pixel rocket")
	again(3, 0, "late late-pixel rocket")
}

func TestErrorsOfInvalidLines(t *testing.T) {
	env := newTestEnv(t)
	for line, want := range map[string]string{
		`[{"$time":1795521600},{"$time":1795521600}]`: "`jq -c '.[]'`",
		`{`: "`jq -c .`", `{"$time":1795521600}{"$time":1795521600}{"$time":1795521600}`: "each line must be one JSON object", `"x"`: "each line must be one JSON object",
		`{"$time":1795521600,"$version":{}}`: "at byte 32 of the line",
		"id,time\n,2026-11-02 09:30:00":      "id is missing", "id,time\n" + strings.Repeat("x", 129) + ",2026-11-02 09:30:00": "longer than 128 bytes",
		"id,time,gpc\n1,2026-11-02 09:30:00,maybe": "must be true or false",
	} {
		i := env.importBody("/v2/packages/acme/p-file/import", line+"\n", nil)
		require.Len(t, i.Errors, 1, "errors of %s", line)
		assert.Contains(t, i.Errors[0].Message, want, "error of %s", line)
	}
}

// If an old year is imported in parts over some days, the first parts may already be deleted. The import
// must not report such events as imported.
func TestEventsOlderThanRetentionFail(t *testing.T) {
	env := newTestEnv(t)
	const path = "/v2/packages/acme/p-file/import"
	old := `{"$time":"2020-02-29T10:00:00Z"}` + "\n"
	if i := env.importBody(path, old, nil); i.Imported != 1 {
		t.Fatalf("import before the day was deleted: %+v", i)
	}
	now := time.Now()
	for {
		if rolled, err := env.store.Roll(t.Context(), now); err != nil {
			t.Fatal(err)
		} else if !rolled {
			break
		}
	}
	days, err := env.store.Expire(t.Context(), now.Add(25*time.Hour))
	require.NoError(t, err)
	require.Equal(t, 1, days, "deleted days")

	i := env.importBody(path, old+`{"$time":"2020-03-01T10:00:00Z"}`+"\n", map[string]string{wire.KeyHeader: "all lines again"})
	assert.EqualValues(t, 1, i.Imported, "JSON: imported lines")
	assert.EqualValues(t, 1, i.Failed, "JSON: failed lines")
	require.Len(t, i.Errors, 1, "JSON: errors")
	assert.EqualValues(t, 1, i.Errors[0].Line, "JSON: line of the error")
	assert.Contains(t, i.Errors[0].Message, "--retention", "JSON: error")

	i = env.importBody(path, "id,time\na,2020-02-29T10:00:00Z\nb,2020-03-01T10:00:00Z\n", map[string]string{"Content-Type": "text/csv"})
	assert.EqualValues(t, 1, i.Imported, "table: imported rows")
	assert.EqualValues(t, 1, i.Failed, "table: failed rows")
	require.NotEmpty(t, i.Errors, "table: errors")
	assert.Contains(t, i.Errors[0].Message, "--retention", "table: error")
}

func TestCompressedBody(t *testing.T) {
	env := newTestEnv(t)
	i := env.importBody("/v2/tracking-pixels/acme/docs/import", gzipped(t, strings.Repeat(`{"$time":"2026-11-01T10:00:00Z"}`+"\n", 1000)), map[string]string{"Content-Encoding": "gzip"})
	if i.Imported != 1000 {
		t.Errorf("got import %+v, want 1000 events", i)
	}
	status, _, answer := env.ask("POST", "/v2/packages/acme/p-npm/import", "ada", map[string]string{"Content-Encoding": "gzip"}, strings.NewReader("no gzip at all"))
	assert.Equal(t, http.StatusBadRequest, status, "invalid gzip: status")
	assert.Contains(t, answer, `"status":"aborted"`, "invalid gzip")

	if status, _, _ = env.ask("POST", "/v2/packages/acme/p-npm/import", "ada", map[string]string{"Content-Encoding": "br"}, strings.NewReader("x")); status != http.StatusUnsupportedMediaType {
		t.Errorf("brotli: got status %d, want 415", status)
	}
	if status, _, _ = env.ask("POST", "/v2/packages/acme/p-npm/import", "ada", map[string]string{"Content-Type": "image/png"}, strings.NewReader("x")); status != http.StatusUnsupportedMediaType {
		t.Errorf("image: got status %d, want 415", status)
	}
}

func TestPermissions(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Pixel: &catalog.Pixel{ID: "x-other", Owner: "other", Name: "theirs"}})
	const dates = "?start_date=2026-11-01&end_date=2026-11-02"
	id := env.importBody("/v2/packages/acme/p-npm/import", "", nil).ID
	paths := []struct {
		method, path                        string
		anonymous, other, member, admin, op int
		scope                               string
	}{
		{method: "POST", path: "/v2/packages/acme/p-npm/import", anonymous: 401, other: 404, member: 403, admin: 200, op: 200, scope: "write"},
		{method: "POST", path: "/v2/packages/acme/nothing/import", anonymous: 401, other: 404, member: 403, admin: 404, op: 404, scope: "write"},
		{method: "POST", path: "/v2/packages/acme/p-other/import", anonymous: 401, other: 404, member: 403, admin: 404, op: 404, scope: "write"},
		{method: "POST", path: "/v2/tracking-pixels/acme/docs/import", anonymous: 401, other: 404, member: 403, admin: 200, op: 200, scope: "write"},
		{method: "POST", path: "/v2/tracking-pixels/acme/x-other/import", anonymous: 401, other: 404, member: 403, admin: 404, op: 404, scope: "write"},
		{method: "POST", path: "/v2/acme/import", anonymous: 401, other: 404, member: 403, admin: 200, op: 200, scope: "write"},
		{method: "POST", path: "/v2/nobody/import", anonymous: 401, other: 404, member: 404, admin: 404, op: 404, scope: "write"},
		{method: "GET", path: "/v2/imports/acme", anonymous: 401, other: 404, member: 200, admin: 200, op: 200, scope: "read or write"},
		{method: "GET", path: "/v2/imports/acme/" + id, anonymous: 401, other: 404, member: 200, admin: 200, op: 200, scope: "read"},
		{method: "GET", path: "/v2/imports/acme/" + id[1:], anonymous: 401, other: 404, member: 404, admin: 404, op: 404, scope: "read"},
		{method: "GET", path: "/v2/imports/other/" + id, anonymous: 401, other: 404, member: 404, admin: 404, op: 404, scope: "read"},
		{method: "GET", path: "/v2/imports/acme/" + id + "/log", anonymous: 401, other: 404, member: 200, admin: 200, op: 200, scope: "read"},
		{method: "POST", path: "/v2/imports/acme/" + id + "/abort", anonymous: 401, other: 404, member: 403, admin: 204, op: 204, scope: "write"},
		{method: "POST", path: "/v2/imports/acme/nothing/abort", anonymous: 401, other: 404, member: 403, admin: 404, op: 404, scope: "write"},
		{method: "GET", path: "/v2/packages/acme/events" + dates, anonymous: 401, other: 404, member: 200, admin: 200, op: 200, scope: "export"},
		{method: "GET", path: "/v2/packages/acme/p-npm/events" + dates, anonymous: 401, other: 404, member: 200, admin: 200, op: 200, scope: "export"},
		{method: "GET", path: "/v2/packages/acme/p-other/events" + dates, anonymous: 401, other: 404, member: 404, admin: 404, op: 404, scope: "export"},
		{method: "GET", path: "/v2/packages/other/events" + dates, anonymous: 401, other: 404, member: 404, admin: 404, op: 200, scope: "export"},
		{method: "GET", path: "/v2/tracking-pixels/acme/events" + dates, anonymous: 401, other: 404, member: 200, admin: 200, op: 200, scope: "export"},
		{method: "GET", path: "/v2/companies/acme/widgets.com/events" + dates, anonymous: 401, other: 404, member: 200, admin: 200, op: 200, scope: "export"},
		{method: "GET", path: "/v2/packages/acme/aggregates" + dates, anonymous: 401, other: 404, member: 200, admin: 200, op: 200, scope: "export"},
		{method: "GET", path: "/v3/insights/acme/aggregations/export", anonymous: 401, other: 404, member: 200, admin: 200, op: 200, scope: "export"},
		{method: "GET", path: "/v2/packages/acme/company-rollup", anonymous: 401, other: 404, member: 200, admin: 200, op: 200, scope: "export"},
		{method: "GET", path: "/v2/packages/acme/p-npm", anonymous: 418, other: 418, member: 418, admin: 418, op: 418, scope: "anything"}, // forwarded to the next handler
	}
	for _, p := range paths {
		for token, want := range map[string]int{"": p.anonymous, "forged": p.anonymous, "eve": p.other, "bob": p.member, "ada": p.admin, "op": p.op} {
			if got, _, body := env.ask(p.method, p.path, token, nil, nil); got != want {
				t.Errorf("%s %s by %q: got status %d, want %d: %s", p.method, p.path, token, got, want, body)
			}
		}
		if p.admin == 200 {
			lacking := slices.DeleteFunc([]string{"read", "write", "export", "sql"}, func(s string) bool { return strings.Contains(p.scope, s) })
			for scope := range strings.SplitSeq(p.scope, " or ") {
				if got, _, _ := env.ask(p.method, p.path, "ada/"+scope, nil, nil); got != 200 {
					t.Errorf("%s %s with only the scope %s: got status %d, want 200", p.method, p.path, scope, got)
				}
			}
			if got, _, _ := env.ask(p.method, p.path, "ada/"+strings.Join(lacking, ","), nil, nil); got != 403 {
				t.Errorf("%s %s without the scope %s: got status %d, want 403", p.method, p.path, p.scope, got)
			}
		}
	}
}

func TestUnknownOwner(t *testing.T) {
	env := newTestEnv(t)
	for _, owner := range []string{"acmee", "acme"} { // eve may not see acme, so both must look missing
		_, _, got := env.ask("POST", "/v2/"+owner+"/import", "eve", nil, nil)
		if want := "no organization or user is named " + owner + ", or you don't have access to it"; !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", owner, got, want)
		}
	}
}

func TestActiveImportsAreLimited(t *testing.T) {
	env := newTestEnv(t)
	var running sync.WaitGroup
	var writers []*io.PipeWriter
	for i := range 15 {
		r, pipe := io.Pipe()
		writers = append(writers, pipe)
		running.Go(func() {
			if status, _, body := env.ask("POST", "/v2/packages/acme/p-npm/import", "ada", nil, r); status != http.StatusOK {
				t.Errorf("import within the limit: got status %d, want 200: %s", status, body)
			}
		})
		fmt.Fprintf(pipe, `{"$time":"2026-11-01","i":%d}`+"\n", i)
	}
	env.awaitRunning(15)
	status, _, body := env.ask("POST", "/v2/packages/acme/p-npm/import", "ada", nil, strings.NewReader(`{}`))
	assert.Equal(t, http.StatusUnprocessableEntity, status, "import above the limit: status")
	assert.Contains(t, body, "too many active imports", "import above the limit")

	// Imports can be aborted while the client sends nothing.
	id := env.imports.List("acme", nil, 1)[0].ID
	if status, _, _ := env.ask("POST", "/v2/imports/acme/"+id+"/abort", "ada", nil, nil); status != http.StatusNoContent {
		t.Errorf("abort: got status %d, want 204", status)
	}
	env.awaitRunning(14)
	_, _, list := env.ask("GET", "/v2/imports/acme?status=aborted&per_page=5", "bob", nil, nil)
	assert.Contains(t, list, id, "list of aborted imports")
	assert.Equal(t, 1, strings.Count(list, `"id"`), "number of aborted imports in %s", list)

	for _, p := range writers {
		_ = p.Close()
	}
	running.Wait()
}

// An exported file can be imported. Importing it again changes nothing.
func TestExportCanBeImported(t *testing.T) {
	env := newTestEnv(t)
	const head = "id,type,package,pixel,version,time,referer,user_agent,platform,variables,origin_id,origin_latitude,origin_longitude,origin_country,origin_city,origin_postal,origin_connection_type,origin_company,origin_domain,dnt,confidence,endpoint_id,origin_state,mtc_quota_exceeded"
	const row1 = `6fa459ea-ee8a-4ca4-894e-db77e160355e,binary-download,p-file,,1.0,2026-10-01 08:00:00.5,https://a.example/,curl/8.5,linux,"{""os"":""linux"",""a"":[1]}",2b1f0b3e-8a5b-4f1e-9d35-0d6a1d6b8f00,48.1,11.5,DE,München,80331,business,Widgets,widgets.com,false,0.9,ep-1,BY,false`
	const row2 = "x-2,pixel-fetch,,docs,,2026-10-01T09:00:00Z,,\"agent\nwith a line break\",,{},,,,,,,,,,false,,,,false"
	const invalid = `x-3,binary-download,unknown,,,2026-10-01 08:00:00,,,,,,,,,,,,,,,,,,`
	const dnt = `x-4,binary-download,p-file,,,2026-10-01 08:00:00,,,,,,,,,,,,,,true,,,,`
	csvText := strings.Join([]string{head, row1, row2, row1, invalid, dnt}, "\n") + "\n"
	for range 2 {
		i := env.importBody("/v2/acme/import", csvText, map[string]string{"Content-Type": "text/csv"})
		assert.EqualValues(t, 3, i.Imported, "imported rows")
		assert.EqualValues(t, 2, i.Failed, "failed rows: %+v", i.Errors)
		assert.EqualValues(t, 5, i.Total, "all rows")
		require.NotEmpty(t, i.Errors, "errors")
		assert.EqualValues(t, 6, i.Errors[0].Line, "line of the first error")
	}

	viewID := env.query(`SELECT id::VARCHAR FROM events WHERE pixel = 'docs'`)
	want := "6fa459ea-ee8a-4ca4-894e-db77e160355e|2026-10-01 08:00:00.5|binary-download|rocket|true|DE|Widgets|0.9|48.1\n" +
		viewID + "|2026-10-01 09:00:00|pixel-fetch|left-pad|true"
	got := env.query(`SELECT concat_ws('|', id, time, type, coalesce(package, pixel), counted, country, company, confidence, latitude) FROM events ORDER BY time`)
	assert.Equal(t, want, got, "stored events")

	_, header, out := env.ask("GET", "/v2/packages/acme/events?start_date=2026-10-01&end_date=2026-10-01", "ada", nil, nil)
	rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	require.NoError(t, err)
	require.Len(t, rows, 2, "exported rows, including the header")

	columns, _, _ := strings.Cut(out, "\n")
	require.Equal(t, head, columns, "exported columns")
	assert.Equal(t, "6fa459ea-ee8a-4ca4-894e-db77e160355e", rows[1][0], "exported id")
	assert.Equal(t, `{"a":"[1]","os":"linux"}`, rows[1][9], "exported variables")
	assert.Equal(t, "0.9", rows[1][20], "exported confidence")
	assert.Equal(t, "2b1f0b3e-8a5b-4f1e-9d35-0d6a1d6b8f00", rows[1][10], "exported origin_id")

	assert.Equal(t, `attachment; filename="acme-events-2026-10-01-2026-10-01.csv"`, header.Get("Content-Disposition"), "Content-Disposition")
	assert.Regexp(t, `^text/csv`, header.Get("Content-Type"), "Content-Type")

	i := env.importBody("/v2/acme/import", "a,b\n1,2\n", map[string]string{"Content-Type": "text/csv"})
	assert.Zero(t, i.Imported, "table of another kind: imported rows")
	assert.EqualValues(t, 2, i.Failed, "table of another kind: failed rows")
}

// Spreadsheets save exports with other separators, encodings and line endings.
func TestTablesOfSpreadsheets(t *testing.T) {
	const head, row = "id,type,package,time,version", "x-1,binary-download,p-file,2026-10-01 08:00:00,1.0"
	text := head + "\n" + row + "\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(text, ",", "\t"))
	require.NoError(t, err)
	env := newTestEnv(t)
	for name, body := range map[string]string{
		"semicolons":          strings.ReplaceAll(text, ",", ";"),
		"tabs in UTF-16":      utf16,
		"spaces after commas": strings.ReplaceAll(text, ",", ", "),
		"byte order mark":     "\uFEFF" + text,
		"empty rows":          "\n" + text + ",,,,\n",
		"CR line endings":     strings.ReplaceAll(text, "\n", "\r"),
	} {
		e := env.decode(body)
		t.Run(name, func(t *testing.T) {
			assert.Equal(t, "export:x-1", e.UniqueID, "unique ID")
			assert.Equal(t, "2026-10-01T08:00:00Z", e.Time.UTC().Format(time.RFC3339Nano), "time")
			assert.Equal(t, "binary-download", e.Type, "type")
			assert.Equal(t, "rocket", e.Package, "package")
			assert.Equal(t, "1.0", e.Version, "version")
		})
	}
}

// The files of the API, of pages and of SQL have the same events, in other forms.
func TestOwnExportsCanBeImported(t *testing.T) {
	const id = "6fa459ea-ee8a-4ca4-894e-db77e160355e"
	from := newTestEnv(t)
	from.importBody("/v2/acme/import", "id,type,package,time,version,platform,variables,origin_country,dnt\n"+id+`,binary-download,p-file,2026-10-01 08:00:00.5,1.10,linux,"{""plan"":""=pro""}",DE,false`+"\n", nil)
	const dates = "?start_date=2026-10-01&end_date=2026-10-01&format="
	_, _, lines := from.ask("GET", "/v2/packages/acme/events"+dates+"ndjson", "ada", nil, nil)
	_, _, table := from.ask("GET", "/v2/packages/acme/events"+dates+"csv", "ada", nil, nil)
	for name, body := range map[string]string{
		"NDJSON": lines,
		"CSV":    table,
		"page":   "\uFEFFtime (Europe/Berlin),id,package,type,version,platform,variables,country,country_name\n" + `2026-10-01 10:00:00.5,` + id + `,rocket,binary-download,"=""1.10""",linux,"{""plan"":""=pro""}",DE,Germany` + "\n",
		"SQL":    "[\n" + `{"id":"` + id + `","time":"2026-10-01T08:00:00.5","type":"binary-download","package":"rocket","version":"1.10","platform":"linux","variables":{"plan":"=pro"},"country":"DE","asn":null}` + "\n]\n",
	} {
		e := from.decode(body)
		t.Run(name, func(t *testing.T) {
			assert.Equal(t, id, uuid.UUID(e.ID).String(), "ID")
			assert.Equal(t, "2026-10-01T08:00:00.5Z", e.Time.UTC().Format(time.RFC3339Nano), "time")
			assert.Equal(t, "rocket", e.Package, "package")
			assert.Equal(t, "1.10", e.Version, "version")
			assert.Equal(t, "linux", e.Platform, "platform")
			assert.Equal(t, []event.Variable{{Name: "plan", Value: "=pro"}}, e.Variables, "variables")
			assert.Equal(t, "DE", e.Country, "country")
		})
	}
}

func TestExportQueries(t *testing.T) {
	env := newTestEnv(t)
	env.importBody("/v2/acme/import", `{"$time":"2026-11-01","$package":"p-file"}
{"$time":"2026-11-02T23:59:59.999999Z","$package":"p-npm"}
{"$time":"2026-11-03","$package":"p-npm"}`, nil)
	const dates = "start_date=2026-11-01&end_date=2026-11-02"
	tests := []struct {
		path   string
		status int
		want   string // in the response
		lines  int    // of a successful response; not checked if negative
	}{
		{path: "packages/acme/events", status: 400, want: `"code":"invalid-package-query"`},
		{path: "packages/acme/events?start_date=2026-11-02&end_date=2026-11-01", status: 400, want: "start_date must not be after end_date"},
		{path: "packages/acme/events?start_date=2000-01-01&end_date=2026-11-01", status: 400, want: `"code":"range-too-long"`},
		{path: "packages/acme/events?start_date=2016-10-25&end_date=2026-11-01", status: 200, want: "p-file", lines: 2},
		{path: "packages/acme/events?start_date=2016-10-24&end_date=2026-11-01", status: 400, want: "at most 3660 days"},
		{path: "packages/acme/events?start_date=yesterday&end_date=2026-11-01", status: 400, want: "start_date is not a date"},
		{path: "packages/acme/events?format=xml&" + dates, status: 400, want: "format"},
		{path: "packages/acme/events?" + dates, status: 200, want: "p-npm", lines: 3},
		{path: "packages/acme/events?format=ndjson&" + dates, status: 200, want: `"package":"p-npm"`, lines: 2},
		{path: "packages/acme/events?format=parquet&" + dates, status: 200, want: "PAR1", lines: -1},
		{path: "packages/acme/events?query=rocket&" + dates, status: 200, want: "p-file", lines: 2},
		{path: "packages/acme/events?query=type:npm,nothing&" + dates, status: 200, want: "p-npm", lines: 2},
		{path: "packages/acme/events?query=*e*t&" + dates, status: 200, want: "p-file", lines: 2},
		{path: "packages/acme/events?query=nothing&" + dates, status: 200, want: "", lines: 1},
		{path: "packages/acme/events?query=%5Ba&" + dates, status: 400, want: `"code":"invalid-package-query"`},
		{path: "packages/acme/events?query=type:x&" + dates, status: 400, want: `"code":"invalid-package-query"`},
		{path: "packages/acme/rocket/events?" + dates, status: 200, want: "p-file", lines: 2},
		{path: "packages/acme/11111111-1111-4111-8111-111111111111/events?" + dates, status: 200, want: "", lines: 1},
		{
			path:   "packages/acme/aggregates?" + dates + "&breakdown=by-total&rollup=monthly",
			status: 200,
			want:   `"date":"2026-11-01","artifact":"p-file","rollup":"monthly","breakdown":"by-total"`,
			lines:  2,
		},
		{
			path:   "packages/acme/aggregates?" + dates + "&breakdown=by-total&breakdown=by-version,by-country&rollup=daily",
			status: 200,
			want:   "by-version",
			lines:  6,
		},
		{path: "packages/acme/aggregates?" + dates + "&breakdown=by-shoe-size", status: 400, want: "breakdown"},
		{path: "packages/acme/aggregates?" + dates + "&rollup=hourly", status: 400, want: "rollup"},
		{path: "packages/acme/company-rollup?" + dates, status: 200, want: "company_name,company_domain", lines: 1},
		{path: "packages/acme/company-rollup?start_date=2026-11-01", status: 200, want: "company_name", lines: 1},
		{path: "packages/acme/company-rollup?end_date=soon", status: 400, want: "end_date is not a date"},
	}
	for _, tt := range tests {
		status, _, body := env.ask("GET", "/v2/"+tt.path, "bob", nil, nil)
		assert.Equal(t, tt.status, status, "%s: status; body: %q", tt.path, body)
		assert.Contains(t, body, tt.want, tt.path)
		if tt.status == 200 && tt.lines >= 0 {
			assert.Equal(t, tt.lines, strings.Count(body, "\n"), "%s: lines of\n%s", tt.path, body)
		}
	}
}

// FuzzLines checks that the decoders return either a valid event or an error, and that errors don't quote
// the line.
func FuzzLines(f *testing.F) {
	for _, s := range []string{
		`{"$time":"2026-11-01","$package":"p","a":1}`, `{"$time":1}`, `[]`, `{"$headers":[{"name":"a"}]}`, "a,b\n", `"`,
		`{"$time":"2026-11-01","$package":"0b0e4e1e-7d4c-4a9e-9b62-0a2f0c1d2e3f"}`,
	} {
		f.Add([]byte(s))
	}
	c := catalog.NewStore()
	c.Apply(catalog.NewCommand(time.Now(), nodeActor, catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "p", Type: catalog.NPM}}))
	salts, err := enrich.OpenSalts(f.TempDir(), nil, nil)
	require.NoError(f, err)
	h := New(Options{View: c.View, Clients: useragent.New(), Enricher: enrich.New(salts, nil)})
	f.Fuzz(func(t *testing.T, line []byte) {
		for name, body := range map[string]string{"lines": "{}\n" + string(line), "rows": "id,time,package,variables\n" + string(line)} {
			in, _ := h.newUpload(t.Context(), http.Header{}, strings.NewReader(body), "acme", artifact{})
			if in.open() != nil || in.hasLogs() {
				continue
			}
			for {
				record, _, err := in.Next()
				if err != nil {
					break
				}
				e, why := in.Decode(record)
				if (e == nil) == (why == nil) {
					t.Fatalf("%s: got %v, %v; want an event or an error", name, e, why)
				}
				if e != nil {
					require.False(t, e.Time.IsZero(), "%s: the event has no time", name)
					require.Equal(t, "p", e.PackageID, "%s: package of the event", name)
					require.NotZero(t, e.ID, "%s: ID of the event", name)
				}
				if why != nil && len(line) > 40 && bytes.Contains(line, []byte(why.Message)) {
					t.Fatalf("%s: the error quotes the line: %q", name, why.Message)
				}
			}
		}
	})
}

func TestRepeatedImportCountsOnceAfterARename(t *testing.T) {
	env := newTestEnv(t)
	const events = `{"$time":"2026-10-05T08:30:00Z","$package":"rocket"}` + "\n" + `{"$time":"2026-10-06T08:30:00Z","$package":"rocket"}` + "\n"
	key := map[string]string{wire.KeyHeader: "october"}
	before := env.importBody("/v2/acme/import", events, key)
	renamed := *env.catalog.View().Organization("acme")
	renamed.Name = "zenith"
	env.apply(catalog.Op{Organization: &renamed})
	env.importBody("/v2/zenith/import", events, key)
	if got := env.query("SELECT count(*) FROM events"); got != "2" {
		t.Errorf("%s events are stored, want 2", got)
	}
	for _, path := range []string{"", "/" + before.ID} {
		if _, _, text := env.ask("GET", "/v2/imports/zenith"+path, "bob", nil, nil); !strings.Contains(text, before.ID) {
			t.Errorf("%q: the earlier import is missing in %s", path, text)
		}
	}
}

func TestImportsOfADeletedOrganizationAreHiddenFromOthersWithItsName(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Membership: &catalog.Membership{ID: "m4", OrganizationID: "o2", UserID: "u-admin", Role: catalog.RoleOwner}})
	old := env.importBody("/v2/other/import", `{"$time":"2026-10-05T08:30:00Z","$package":"theirs"}`+"\n", map[string]string{wire.KeyHeader: "october"})
	env.apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "p-other"}})
	env.apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindOrganization, ID: "o2"}})
	env.apply(
		catalog.Op{Organization: &catalog.Organization{ID: "o3", Name: "other"}},
		catalog.Op{Membership: &catalog.Membership{ID: "m3", OrganizationID: "o3", UserID: "u-member", Role: catalog.RoleOwner}},
	)
	for path, want := range map[string]int{"": http.StatusOK, "/" + old.ID: http.StatusNotFound, "/" + old.ID + "/log": http.StatusNotFound} {
		status, _, text := env.ask("GET", "/v2/imports/other"+path, "bob", nil, nil)
		assert.Equal(t, want, status, "/v2/imports/other%s: status; body: %s", path, text)
		assert.NotContains(t, text, old.ID, "/v2/imports/other%s must not show the old import", path)
	}
	status, _, text := env.ask("POST", "/v2/other/import", "bob", map[string]string{wire.KeyHeader: "october"}, strings.NewReader("{}\n"))
	assert.Equal(t, http.StatusOK, status, "import with the key of the old one: status; body: %s", text)
	assert.NotContains(t, text, old.ID, "import with the key of the old one")
}

// exportsFunc implements [Exports].
type exportsFunc func(exports.Query) error

func (f exportsFunc) Write(_ context.Context, _ io.Writer, q exports.Query) (exports.Result, error) {
	return exports.Result{}, f(q)
}

func TestExportsSelectWhatWasAskedFor(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Permission: &catalog.Permission{ID: "shared", OrganizationID: "o1", PackageID: "p-npm", UserID: "u-stranger", Level: catalog.RoleMember}})
	var got exports.Query
	var failure error
	env.handler.opts.Exports = exportsFunc(func(q exports.Query) error { got = q; return failure })
	const dates = "start_date=2026-11-01&end_date=2026-11-02"
	for _, tt := range []struct {
		user, path, accept string
		want               exports.Query
	}{
		{
			user:   "bob",
			path:   "packages/acme/events?counted=true&",
			accept: "application/x-ndjson",
			want:   exports.Query{Scope: exports.Packages, Format: exports.NDJSON, CountedOnly: true},
		},
		{
			user:   "bob",
			path:   "packages/acme/events?bots=false&",
			accept: "application/vnd.apache.parquet",
			want:   exports.Query{Scope: exports.Packages, Format: exports.Parquet, NoBots: true},
		},
		{
			user: "bob",
			path: "packages/acme/events?query=p-file&",
			want: exports.Query{Scope: exports.Packages, Packages: true, PackageIDs: []string{"p-file"}},
		},
		{
			user:   "bob",
			path:   "packages/acme/events?query=nothing+ROCK*&",
			accept: "text/csv, application/x-ndjson",
			want:   exports.Query{Scope: exports.Packages, Packages: true, PackageIDs: []string{"p-file"}},
		},
		{user: "eve", path: "packages/acme/left-pad/events?", want: exports.Query{PackageIDs: []string{"p-npm"}}},
		{user: "bob", path: "packages/acme/aggregates?rollup=weekly,&", accept: "", want: exports.Query{
			Kind: exports.Aggregates, Scope: exports.Packages, Format: exports.NDJSON, Rollups: []exports.Rollup{"weekly"}, Kept: true,
			Breakdowns: slices.DeleteFunc(slices.Clone(exports.Breakdowns()), func(b exports.Breakdown) bool { return b == exports.ByDoNotTrack }),
		}},
		{user: "eve", path: "packages/acme/events?", want: exports.Query{Scope: exports.Packages, Packages: true, PackageIDs: []string{"p-npm"}}},
		{
			user: "eve",
			path: "packages/acme/events?query=rocket&",
			want: exports.Query{Scope: exports.Packages, Packages: true, PackageIDs: []string{}},
		},
		{
			user: "eve",
			path: "packages/acme/company-rollup?",
			want: exports.Query{Kind: exports.Companies, Packages: true, PackageIDs: []string{"p-npm"}},
		},
		{user: "bob", path: "packages/acme/docs/events?", want: exports.Query{PixelID: "11111111-1111-4111-8111-111111111111"}},
		{user: "bob", path: "tracking-pixels/acme/events?", want: exports.Query{Scope: exports.Pixels}},
		{user: "bob", path: "tracking-pixels/acme/events?counted=false&", want: exports.Query{Scope: exports.Pixels}},
		{user: "bob", path: "tracking-pixels/acme/events?counted=true&bots=true&", want: exports.Query{Scope: exports.Pixels, CountedOnly: true}},
		{user: "bob", path: "companies/acme/widgets.com/events?", want: exports.Query{Company: "widgets.com"}},
		{user: "eve", path: "packages/acme/aggregates?breakdown=by-total&", accept: "", want: exports.Query{
			Kind: exports.Aggregates, Scope: exports.Packages, Format: exports.NDJSON, Packages: true, PackageIDs: []string{"p-npm"},
			Rollups: []exports.Rollup{exports.Daily}, Breakdowns: []exports.Breakdown{"by-total"},
		}},
	} {
		tt.want.SeesOwner = tt.user != "eve" // she is a guest
		want := tt.want
		want.Owner, want.Kind, want.Format = "acme", cmp.Or(want.Kind, exports.Events), cmp.Or(want.Format, exports.CSV)
		if want.Kind == exports.Events && want.Format == exports.CSV && !strings.Contains(tt.path, "counted=") {
			want.CountedOnly, want.NoBots = true, true
		}
		want.From, want.To = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC), time.Date(2026, 11, 3, 0, 0, 0, 0, time.UTC)
		status, _, _ := env.ask("GET", "/v2/"+tt.path+dates, tt.user, map[string]string{"Accept": tt.accept}, nil)
		assert.Equal(t, http.StatusOK, status, "%s by %s: status", tt.path, tt.user)
		assert.Equal(t, want, got, "%s by %s: query of the export", tt.path, tt.user)
	}
	for _, path := range []string{"packages/acme/rocket/events?", "packages/acme/docs/events?", "tracking-pixels/acme/events?", "companies/acme/widgets.com/events?", "imports/acme?"} {
		if status, _, _ := env.ask("GET", "/v2/"+path+dates, "eve", nil, nil); status != http.StatusNotFound {
			t.Errorf("%s with access to another package: got status %d, want 404", path, status)
		}
	}
	for err, want := range map[error]string{exports.ErrBusy: "503 30", exports.ErrDisabled: "503 30", store.ErrUnavailable: "503 30", report.ErrMemory: "503 ", exports.ErrQuery: "400 ", io.ErrClosedPipe: "500 "} {
		failure = err
		if status, header, _ := env.ask("GET", "/v2/packages/acme/events?"+dates, "bob", nil, nil); fmt.Sprint(status, " ", header.Get("Retry-After")) != want {
			t.Errorf("%v: got status %d and %v, want %s", err, status, header, want)
		}
	}
}

func TestColumnsOfARow(t *testing.T) {
	env := newTestEnv(t)
	const head = "id,time,package,origin_id,endpoint_id,state,city,lat,lon,connection_type,company,company_domain,confidence\n"
	type network struct {
		state, city                 string
		latitude, longitude         float64
		kind, owner                 string
		company, domain, confidence string
	}
	for row, want := range map[string]network{
		"a,b,BY,Passau,-90,180,business,Widgets,widgets.com,0.9": {
			state: "BY", city: "Passau", latitude: -90, longitude: 180,
			kind: "business", owner: "Widgets", company: "Widgets", domain: "widgets.com", confidence: "0.9",
		},
		"a,b,,,1,181,isp,Cable,cable.com,0.9": {kind: "isp", owner: "Cable"},
		"a,b,,,,,hosting,Cloud,cloud.com,0.9": {kind: "hosting", owner: "Cloud"},
	} {
		e := env.decode(head + "r1,2026-11-02 09:30:00,rocket," + row + "\n")
		got := network{e.State, e.City, e.Latitude, e.Longitude, e.NetworkType, e.NetworkOwner, e.Company, e.CompanyDomain, e.Confidence}
		assert.Equal(t, want, got, row)

		assert.Equal(t, pseudonym("a"), e.SourceID, "%s: SourceID", row)
		assert.Equal(t, pseudonym("b"), e.EndpointID, "%s: EndpointID", row)
		assert.NotEqual(t, e.EndpointID, e.SourceID, "%s: the two pseudonyms must differ", row)
	}
}

func TestTypesAndClientsOfImportedEvents(t *testing.T) {
	env := newTestEnv(t)
	env.apply(
		catalog.Op{Package: &catalog.Package{ID: "p-image", Owner: "acme", Name: "docs", Type: catalog.Docker, Image: &catalog.Image{Registry: "ghcr.io", Repository: "docs"}}},
		catalog.Op{Package: &catalog.Package{ID: "p-event", Owner: "acme", Name: "usage", Type: catalog.Event}})
	for fields, want := range map[string]string{
		`"$package":"docs"`: event.ManifestFetch, `"$package":"usage"`: event.Custom, `"$package":"rocket"`: event.BinaryDownload,
		`"$package":"rocket","$type":"download"`: event.BinaryDownload, `"$package":"usage","$type":"download"`: "download",
	} {
		if e := env.decode(`{"$time":"2026-11-01",` + fields + `}`); e.Type != want {
			t.Errorf("%s: got type %s, want %s", fields, e.Type, want)
		}
	}
	e := env.decode(`{"$time":"2026-11-01","$package":"rocket","$headers":{"User-Agent":"Googlebot/2.1","Referer":"https://a.example/"}}`)
	assert.True(t, e.Bot, "Googlebot must be a bot")
	assert.Equal(t, "https://a.example/", e.Referer, "Referer")
	assert.Equal(t, event.Automation, e.Sender, "Sender")

	e = env.decode(`{"$time":"2026-11-01","$package":"docs","$user_agent":"docker/24.0.7 go/go1.20.10 os/linux arch/arm64"}`)
	assert.Equal(t, "24.0.7", e.ClientVersion, "ClientVersion")
	assert.Equal(t, "linux", e.Platform, "Platform")
	assert.Equal(t, "arm64", e.Arch, "Arch")
	assert.NotEmpty(t, e.ClientClass, "ClientClass")

	// A package and a pixel can have the same name.
	i := env.importBody("/v2/acme/import", `{"$time":"2026-11-01","$package":"docs"}
{"$time":"2026-11-01","$pixel":"docs"}
{"$time":"2026-11-01","$package":"docs","$pixel":"docs"}`, nil)
	got := env.query("SELECT package_id FROM events ORDER BY 1")
	assert.Equal(t, "p-image\np-npm", got, "packages of the stored events")
	assert.EqualValues(t, 1, i.Failed, "failed lines: %+v", i.Errors)
}
