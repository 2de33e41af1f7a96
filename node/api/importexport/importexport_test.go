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
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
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
		for _, s := range strings.Split(scopes, ",") {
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
	if status != http.StatusOK {
		env.t.Fatalf("status %d: %s", status, answer)
	}
	var i wire.Import
	require.NoError(env.t, json.Unmarshal([]byte(answer), &i))
	return i
}

func (env *testEnv) awaitRunning(count int) {
	env.t.Helper()
	for end := time.Now().Add(2 * time.Minute); len(env.imports.List("acme", []imports.Status{imports.Importing}, 100)) != count; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			env.t.Fatalf("timed out waiting for %d imports", count)
		}
	}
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
			env.t.Errorf("%s: %+v", record, why)
		}
	}
	if len(events) != 1 {
		env.t.Fatalf("%s: got %d events", body, len(events))
	}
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
	if i.Status != imports.Done || i.Total != 1 || i.Imported != 1 || i.Failed != 0 || i.Owner != "acme" {
		t.Errorf("import %+v", i)
	}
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
	if i.Total != 15 || i.Imported != 4 || i.Failed != 11 {
		t.Errorf("import %+v", i)
	}
	got := env.query(`SELECT concat_ws('|', time, type, coalesce(package_id, '-'), coalesce(pixel, '-'), coalesce(page, '-')) FROM events ORDER BY 1`)
	const want = `2026-11-01 00:00:00|pixel-fetch|p-npm|docs|-
2026-11-01 00:00:00|pixel-fetch|p-npm|docs|https://acme.com/docs
2026-11-01 10:00:00|mirror-sync|p-file|-|-
2026-11-01 10:00:01.5|package-install|p-npm|-|-`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	status, header, log := env.ask("GET", "/v2/imports/acme/"+i.ID+"/log", "bob", nil, nil)
	if status != 200 || header.Get("Content-Type") != "application/x-ndjson" || strings.Count(log, "\n") != 13 {
		t.Errorf("got log %d %s", status, log)
	}
	if strings.Contains(log, "203.0") || strings.Contains(log, "20010db8") || !strings.Contains(log, `"package_id":"0b0e4e1e-7d4c-4a9e-9b62-0a2f0c1d2e3f"`) {
		t.Errorf("the log contains an address or lacks the package's ID:\n%s", log)
	}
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
		if i.Imported != imported || i.Failed != failed {
			t.Errorf("got %+v, want %d imported, %d failed", i, imported, failed)
		}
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
		if len(i.Errors) != 1 || !strings.Contains(i.Errors[0].Message, want) {
			t.Errorf("%s: got %+v, want one error with %q", line, i.Errors, want)
		}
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
	if days, err := env.store.Expire(t.Context(), now.Add(25*time.Hour)); days != 1 || err != nil {
		t.Fatalf("%d days were deleted, %v; want 1", days, err)
	}
	i := env.importBody(path, old+`{"$time":"2020-03-01T10:00:00Z"}`+"\n", nil)
	if i.Imported != 1 || i.Failed != 1 || len(i.Errors) != 1 || i.Errors[0].Line != 1 || !strings.Contains(i.Errors[0].Message, "--retention") {
		t.Errorf("lines of JSON: %+v", i)
	}
	i = env.importBody(path, "id,time\na,2020-02-29T10:00:00Z\nb,2020-03-01T10:00:00Z\n", map[string]string{"Content-Type": "text/csv"})
	if i.Imported != 1 || i.Failed != 1 || !strings.Contains(i.Errors[0].Message, "--retention") {
		t.Errorf("table: %+v", i)
	}
}

func TestCompressedBody(t *testing.T) {
	env := newTestEnv(t)
	i := env.importBody("/v2/tracking-pixels/acme/docs/import", gzipped(t, strings.Repeat(`{"$time":"2026-11-01T10:00:00Z"}`+"\n", 1000)), map[string]string{"Content-Encoding": "gzip"})
	if i.Imported != 1000 {
		t.Errorf("got import %+v, want 1000 events", i)
	}
	status, _, answer := env.ask("POST", "/v2/packages/acme/p-npm/import", "ada", map[string]string{"Content-Encoding": "gzip"}, strings.NewReader("no gzip at all"))
	if status != http.StatusBadRequest || !strings.Contains(answer, `"status":"aborted"`) {
		t.Errorf("invalid gzip: got %d %s, want 400 and an aborted import", status, answer)
	}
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
		{"POST", "/v2/packages/acme/p-npm/import", 401, 404, 403, 200, 200, "write"},
		{"POST", "/v2/packages/acme/nothing/import", 401, 404, 403, 404, 404, "write"},
		{"POST", "/v2/packages/acme/p-other/import", 401, 404, 403, 404, 404, "write"},
		{"POST", "/v2/tracking-pixels/acme/docs/import", 401, 404, 403, 200, 200, "write"},
		{"POST", "/v2/tracking-pixels/acme/x-other/import", 401, 404, 403, 404, 404, "write"},
		{"POST", "/v2/acme/import", 401, 404, 403, 200, 200, "write"},
		{"POST", "/v2/nobody/import", 401, 404, 404, 404, 404, "write"},
		{"GET", "/v2/imports/acme", 401, 404, 200, 200, 200, "read or write"},
		{"GET", "/v2/imports/acme/" + id, 401, 404, 200, 200, 200, "read"},
		{"GET", "/v2/imports/acme/" + id[1:], 401, 404, 404, 404, 404, "read"},
		{"GET", "/v2/imports/other/" + id, 401, 404, 404, 404, 404, "read"},
		{"GET", "/v2/imports/acme/" + id + "/log", 401, 404, 200, 200, 200, "read"},
		{"POST", "/v2/imports/acme/" + id + "/abort", 401, 404, 403, 204, 204, "write"},
		{"POST", "/v2/imports/acme/nothing/abort", 401, 404, 403, 404, 404, "write"},
		{"GET", "/v2/packages/acme/events" + dates, 401, 404, 200, 200, 200, "export"},
		{"GET", "/v2/packages/acme/p-npm/events" + dates, 401, 404, 200, 200, 200, "export"},
		{"GET", "/v2/packages/acme/p-other/events" + dates, 401, 404, 404, 404, 404, "export"},
		{"GET", "/v2/packages/other/events" + dates, 401, 404, 404, 404, 200, "export"},
		{"GET", "/v2/tracking-pixels/acme/events" + dates, 401, 404, 200, 200, 200, "export"},
		{"GET", "/v2/companies/acme/widgets.com/events" + dates, 401, 404, 200, 200, 200, "export"},
		{"GET", "/v2/packages/acme/aggregates" + dates, 401, 404, 200, 200, 200, "export"},
		{"GET", "/v2/packages/acme/company-rollup", 401, 404, 200, 200, 200, "export"},
		{"GET", "/v2/packages/acme/p-npm", 418, 418, 418, 418, 418, "anything"}, // forwarded to the next handler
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
				t.Errorf("status %d: %s", status, body)
			}
		})
		fmt.Fprintf(pipe, `{"$time":"2026-11-01","i":%d}`+"\n", i)
	}
	env.awaitRunning(15)
	status, _, body := env.ask("POST", "/v2/packages/acme/p-npm/import", "ada", nil, strings.NewReader(`{}`))
	if status != http.StatusUnprocessableEntity || !strings.Contains(body, "too many active imports") {
		t.Errorf("import above the limit: got %d %s, want 422", status, body)
	}
	// Imports can be aborted while the client sends nothing.
	id := env.imports.List("acme", nil, 1)[0].ID
	if status, _, _ := env.ask("POST", "/v2/imports/acme/"+id+"/abort", "ada", nil, nil); status != http.StatusNoContent {
		t.Errorf("abort: got status %d, want 204", status)
	}
	env.awaitRunning(14)
	_, _, list := env.ask("GET", "/v2/imports/acme?status=aborted&per_page=5", "bob", nil, nil)
	if !strings.Contains(list, id) || strings.Count(list, `"id"`) != 1 {
		t.Errorf("got list %s, want only the aborted import", list)
	}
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
		if i.Imported != 3 || i.Failed != 2 || i.Total != 5 || i.Errors[0].Line != 6 {
			t.Errorf("got import %+v, want 3 imported and 2 failed", i)
		}
	}
	if got := env.query(`SELECT concat_ws('|', id, time, type, coalesce(package, pixel), counted, country, company, confidence, latitude) FROM events ORDER BY time`); got !=
		"6fa459ea-ee8a-4ca4-894e-db77e160355e|2026-10-01 08:00:00.5|binary-download|rocket|true|DE|Widgets|0.9|48.1\n"+
			env.query(`SELECT id::VARCHAR FROM events WHERE pixel = 'docs'`)+"|2026-10-01 09:00:00|pixel-fetch|left-pad|true" {
		t.Errorf("got %s", got)
	}
	_, header, out := env.ask("GET", "/v2/packages/acme/events?start_date=2026-10-01&end_date=2026-10-01", "ada", nil, nil)
	rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	if err != nil || len(rows) != 2 {
		t.Fatalf("got rows %q, %v; want a header and one row", rows, err)
	}
	if !strings.HasPrefix(out, head+"\n") {
		t.Errorf("got the columns %q, want those of the imported file", rows[0])
	}
	if rows[1][0] != "6fa459ea-ee8a-4ca4-894e-db77e160355e" || rows[1][9] != `{"a":"[1]","os":"linux"}` || rows[1][20] != "0.9" || rows[1][10] != "2b1f0b3e-8a5b-4f1e-9d35-0d6a1d6b8f00" {
		t.Errorf("got row %q", rows[1])
	}
	if header.Get("Content-Disposition") != `attachment; filename="acme-events-2026-10-01-2026-10-01.csv"` || !strings.HasPrefix(header.Get("Content-Type"), "text/csv") {
		t.Errorf("got header %v", header)
	}
	i := env.importBody("/v2/acme/import", "a,b\n1,2\n", map[string]string{"Content-Type": "text/csv"})
	if i.Imported != 0 || i.Failed != 2 {
		t.Errorf("table of another kind: %+v", i)
	}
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
		if e := env.decode(body); fmt.Sprint(e.UniqueID, " ", e.Time.UTC(), " ", e.Type, " ", e.Package, " ", e.Version) != "export:x-1 2026-10-01 08:00:00 +0000 UTC binary-download rocket 1.0" {
			t.Errorf("%s: got %+v", name, e)
		}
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
		if got := fmt.Sprintf("%s|%s|%s|%s|%s|%v|%s", uuid.UUID(e.ID), e.Time.UTC().Format(time.RFC3339Nano), e.Package, e.Version, e.Platform, e.Variables, e.Country); got != id+"|2026-10-01T08:00:00.5Z|rocket|1.10|linux|[{plan =pro}]|DE" {
			t.Errorf("%s: got %s", name, got)
		}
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
		lines  int
	}{
		{"packages/acme/events", 400, `"code":"invalid-package-query"`, 0},
		{"packages/acme/events?start_date=2026-11-02&end_date=2026-11-01", 400, "start_date must not be after end_date", 0},
		{"packages/acme/events?start_date=2000-01-01&end_date=2026-11-01", 400, `"code":"range-too-long"`, 0},
		{"packages/acme/events?start_date=2016-10-25&end_date=2026-11-01", 200, "p-file", 2},
		{"packages/acme/events?start_date=2016-10-24&end_date=2026-11-01", 400, "at most 3660 days", 0},
		{"packages/acme/events?start_date=yesterday&end_date=2026-11-01", 400, "start_date is not a date", 0},
		{"packages/acme/events?format=xml&" + dates, 400, "format", 0},
		{"packages/acme/events?" + dates, 200, "p-npm", 3},
		{"packages/acme/events?format=ndjson&" + dates, 200, `"package":"p-npm"`, 2},
		{"packages/acme/events?format=parquet&" + dates, 200, "PAR1", -1},
		{"packages/acme/events?query=rocket&" + dates, 200, "p-file", 2},
		{"packages/acme/events?query=type:npm,nothing&" + dates, 200, "p-npm", 2},
		{"packages/acme/events?query=*e*t&" + dates, 200, "p-file", 2},
		{"packages/acme/events?query=nothing&" + dates, 200, "", 1},
		{"packages/acme/events?query=%5Ba&" + dates, 400, `"code":"invalid-package-query"`, 0},
		{"packages/acme/events?query=type:x&" + dates, 400, `"code":"invalid-package-query"`, 0},
		{"packages/acme/rocket/events?" + dates, 200, "p-file", 2},
		{"packages/acme/11111111-1111-4111-8111-111111111111/events?" + dates, 200, "", 1},
		{"packages/acme/aggregates?" + dates + "&breakdown=by-total&rollup=monthly", 200, `"date":"2026-11-01","artifact":"p-file","rollup":"monthly","breakdown":"by-total"`, 2},
		{"packages/acme/aggregates?" + dates + "&breakdown=by-total&breakdown=by-version,by-country&rollup=daily", 200, "by-version", 6},
		{"packages/acme/aggregates?" + dates + "&breakdown=by-shoe-size", 400, "breakdown", 0},
		{"packages/acme/aggregates?" + dates + "&rollup=hourly", 400, "rollup", 0},
		{"packages/acme/company-rollup?" + dates, 200, "company_name,company_domain", 1},
		{"packages/acme/company-rollup?start_date=2026-11-01", 200, "company_name", 1},
		{"packages/acme/company-rollup?end_date=soon", 400, "end_date is not a date", 0},
	}
	for _, tt := range tests {
		status, _, body := env.ask("GET", "/v2/"+tt.path, "bob", nil, nil)
		if status != tt.status || !strings.Contains(body, tt.want) || tt.status == 200 && tt.lines >= 0 && strings.Count(body, "\n") != tt.lines {
			t.Errorf("%s: got status %d, want %d with %q in %d lines\n%s", tt.path, status, tt.status, tt.want, tt.lines, body)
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
				if e != nil && (e.Time.IsZero() || e.PackageID != "p" || e.ID == [16]byte{}) {
					t.Fatalf("%s: got invalid event %+v", name, e)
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
		if status, _, text := env.ask("GET", "/v2/imports/other"+path, "bob", nil, nil); status != want || strings.Contains(text, old.ID) {
			t.Errorf("%q: status %d, %s; want %d and no old import", path, status, text, want)
		}
	}
	status, _, text := env.ask("POST", "/v2/other/import", "bob", map[string]string{wire.KeyHeader: "october"}, strings.NewReader("{}\n"))
	if status != http.StatusOK || strings.Contains(text, old.ID) {
		t.Errorf("import with the key of the old one: status %d, %s", status, text)
	}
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
		{"bob", "packages/acme/events?counted=true&", "application/x-ndjson", exports.Query{Scope: exports.Packages, Format: exports.NDJSON, CountedOnly: true}},
		{"bob", "packages/acme/events?bots=false&", "application/vnd.apache.parquet", exports.Query{Scope: exports.Packages, Format: exports.Parquet, NoBots: true}},
		{"bob", "packages/acme/events?query=p-file&", "", exports.Query{Scope: exports.Packages, Packages: true, PackageIDs: []string{"p-file"}}},
		{"bob", "packages/acme/events?query=nothing+ROCK*&", "text/csv, application/x-ndjson", exports.Query{Scope: exports.Packages, Packages: true, PackageIDs: []string{"p-file"}}},
		{"eve", "packages/acme/left-pad/events?", "", exports.Query{PackageIDs: []string{"p-npm"}}},
		{"bob", "packages/acme/aggregates?rollup=weekly,&", "", exports.Query{
			Kind: exports.Aggregates, Scope: exports.Packages, Format: exports.NDJSON, Rollups: []exports.Rollup{"weekly"}, Kept: true,
			Breakdowns: slices.DeleteFunc(slices.Clone(exports.Breakdowns()), func(b exports.Breakdown) bool { return b == exports.ByDoNotTrack }),
		}},
		{"eve", "packages/acme/events?", "", exports.Query{Scope: exports.Packages, Packages: true, PackageIDs: []string{"p-npm"}}},
		{"eve", "packages/acme/events?query=rocket&", "", exports.Query{Scope: exports.Packages, Packages: true, PackageIDs: []string{}}},
		{"eve", "packages/acme/company-rollup?", "", exports.Query{Kind: exports.Companies, Packages: true, PackageIDs: []string{"p-npm"}}},
		{"bob", "packages/acme/docs/events?", "", exports.Query{PixelID: "11111111-1111-4111-8111-111111111111"}},
		{"bob", "tracking-pixels/acme/events?", "", exports.Query{Scope: exports.Pixels}},
		{"bob", "companies/acme/widgets.com/events?", "", exports.Query{Company: "widgets.com"}},
		{"eve", "packages/acme/aggregates?breakdown=by-total&", "", exports.Query{
			Kind: exports.Aggregates, Scope: exports.Packages, Format: exports.NDJSON, Packages: true, PackageIDs: []string{"p-npm"},
			Rollups: []exports.Rollup{exports.Daily}, Breakdowns: []exports.Breakdown{"by-total"},
		}},
	} {
		tt.want.SeesOwner = tt.user != "eve" // she is a guest
		want := tt.want
		want.Owner, want.Kind, want.Format = "acme", cmp.Or(want.Kind, exports.Events), cmp.Or(want.Format, exports.CSV)
		want.From, want.To = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC), time.Date(2026, 11, 3, 0, 0, 0, 0, time.UTC)
		if status, _, _ := env.ask("GET", "/v2/"+tt.path+dates, tt.user, map[string]string{"Accept": tt.accept}, nil); status != http.StatusOK || !reflect.DeepEqual(got, want) {
			t.Errorf("%s by %s: got status %d for %+v, want %+v", tt.path, tt.user, status, got, want)
		}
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
	for row, want := range map[string]string{
		"a,b,BY,Passau,-90,180,business,Widgets,widgets.com,0.9": "BY Passau -90 180 business Widgets|Widgets|widgets.com|0.9",
		"a,b,,,1,181,isp,Cable,cable.com,0.9":                    "  0 0 isp Cable|||",
		"a,b,,,,,hosting,Cloud,cloud.com,0.9":                    "  0 0 hosting Cloud|||",
	} {
		e := env.decode(head + "r1,2026-11-02 09:30:00,rocket," + row + "\n")
		if got := fmt.Sprintf("%s %s %v %v %s %s|%s|%s|%s", e.State, e.City, e.Latitude, e.Longitude, e.NetworkType, e.NetworkOwner, e.Company, e.CompanyDomain, e.Confidence); got != want {
			t.Errorf("%s: got %q, want %q", row, got, want)
		}
		if e.SourceID != pseudonym("a") || e.EndpointID != pseudonym("b") || e.SourceID == e.EndpointID {
			t.Errorf("%s: got the pseudonyms %x and %x", row, e.SourceID, e.EndpointID)
		}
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
	if !e.Bot || e.Referer != "https://a.example/" || e.Sender != event.Automation {
		t.Errorf("got %+v, want a bot with its referrer", e)
	}
	if e = env.decode(`{"$time":"2026-11-01","$package":"docs","$user_agent":"docker/24.0.7 go/go1.20.10 os/linux arch/arm64"}`); e.ClientVersion+" "+e.Platform+" "+e.Arch != "24.0.7 linux arm64" || e.ClientClass == "" {
		t.Errorf("got %+v, want the version, platform and class of the client", e)
	}

	// A package and a pixel can have the same name.
	i := env.importBody("/v2/acme/import", `{"$time":"2026-11-01","$package":"docs"}
{"$time":"2026-11-01","$pixel":"docs"}
{"$time":"2026-11-01","$package":"docs","$pixel":"docs"}`, nil)
	if got := env.query("SELECT package_id FROM events ORDER BY 1"); got != "p-image\np-npm" || i.Failed != 1 {
		t.Errorf("got events of %q after %+v", got, i)
	}
}
