package api

import (
	"context"
	"encoding/csv"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

func TestConflictingChangeReturnsTheCurrentPackage(t *testing.T) {
	env := newTestEnv(t)
	read := env.as("ann", "GET", acme+"/npm", "").Header().Get("ETag")
	if read == "" {
		t.Fatal("no ETag")
	}
	first := env.as("ann", "PUT", acme+"/npm", `{"type":"npm","name":"@acme/ui","website":"one.example"}`, "If-Match", read)
	require.Equal(t, 200, first.Code, "status; body: %s", first.Body)
	require.NotEqual(t, read, first.Header().Get("ETag"), "ETag after a change")

	second := env.as("bob", "PUT", acme+"/npm", `{"type":"npm","name":"@acme/ui","website":"two.example"}`, "If-Match", read)
	if second.expect(t, 409, `"code":"version-mismatch"`, `"website":"one.example"`); second.Header().Get("ETag") != first.Header().Get("ETag") {
		t.Fatalf("got %v, want the ETag of the current package", second.Header())
	}
	env.as("bob", "PUT", acme+"/npm", `{"type":"npm","name":"@acme/ui","website":"two.example"}`, "If-Match", "W/"+second.Header().Get("ETag")).expect(t, 200)
	gone := env.as("ann", "DELETE", acme+"/npm", "", "If-Match", read)
	assert.Equal(t, 409, gone.Code, "delete with an old ETag: status; body: %s", gone.Body)
	assert.NotNil(t, env.catalog.View().Package("npm"), "package after a deletion with an old ETag")

	env.as("ann", "DELETE", acme+"/npm", "", "If-Match", "yesterday's").expect(t, 422)
	env.as("ann", "DELETE", acme+"/npm", "", "If-Match", `"0"`).expect(t, 422)
	env.as("ann", "DELETE", acme+"/npm", "", "If-Match", "*").expect(t, 204)

	// Parts of a package have its ETag.
	for _, part := range []string{"/domains", "/domains/d1", "/routes", "/routes/route", "/notes/note"} {
		if got, want := env.as("ann", "GET", acme+"/file"+part, "").Header().Get("ETag"), etag(&env.catalog.View().Package("file").Meta); got != want {
			t.Errorf("%s: got ETag %s, want %s", part, got, want)
		}
	}
	for _, id := range []string{
		"createPackageDomain", "deletePackageDomain", "createPackageRoute", "updatePackageRoute", "deletePackageRoute", "createPackageNote", "deletePackageNote",
		"deletePublicCount", "deleteTrackingPixel", "deleteCollection", "deleteNetwork", "deleteOrganizationMember",
	} {
		op := slicesx.Find(env.api.operations, func(op operation) bool { return op.id == id })
		env.as("root", op.method, rights[id].path, rights[id].body, "If-Match", `"999"`).expect(t, 409)
	}
}

// lagging is a catalog with an outdated view until the first change, as on a slow follower.
type lagging struct {
	local
	mu    sync.Mutex
	stale *catalog.View
}

func (l *lagging) View() *catalog.View {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stale != nil {
		return l.stale
	}
	return l.local.View()
}

func (l *lagging) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	r, err := l.local.Propose(ctx, cmd)
	l.mu.Lock()
	l.stale = nil
	l.mu.Unlock()
	return r, err
}

func TestChangeIsRetriedIfTheNodeIsBehind(t *testing.T) {
	env := newTestEnv(t)
	behind := &lagging{local: env.catalog.(local), stale: env.catalog.View()}
	env.as("ann", "POST", acme+"/file/routes", `{"incoming_path":"/first"}`)
	env.api.opts.Catalog = behind
	env.as("bob", "POST", acme+"/file/routes", `{"incoming_path":"/second"}`).expect(t, 201)
	assert.Equal(t, "/dl/{version} /first /second", paths(env.catalog.View()), "routes")
}

// The node can't find the effects of an invalid change, so it can't ask for consent.
func TestAChangeThatOnlyTheLeaderWouldAcceptIsRefused(t *testing.T) {
	env := newTestEnv(t)
	behind := &lagging{local: env.catalog.(local), stale: env.catalog.View()}
	env.as("ann", "DELETE", acme+"/file2", "").expect(t, 204)

	env.api.opts.Catalog = behind
	env.as("ann", "PUT", acme+"/file", `{"name":"second"}`).expect(t, 422)
	assert.Equal(t, "rocket", env.catalog.View().Package("file").Name, "name of the package")
}

func TestAnOutdatedVersionIsReportedBeforeOtherErrors(t *testing.T) {
	env := newTestEnv(t)
	tag := env.as("ann", "GET", acme+"/file", "").Header().Get("ETag")
	env.as("ann", "POST", acme+"/file/routes", `{"incoming_path":"/first"}`).expect(t, 201)

	for _, path := range []string{"rejected-by-the-catalog", "/rejected/by/the/gateway/{v}/{+v}"} {
		body := `{"incoming_path":"` + path + `"}`
		env.as("ann", "PUT", acme+"/file/routes/route", body).expect(t, 422)
		env.as("ann", "PUT", acme+"/file/routes/route", body, "If-Match", tag).expect(t, 409)
	}
}

func paths(v *catalog.View) string {
	var list []string
	for _, r := range v.Package("file").Routes {
		list = append(list, r.IncomingPath)
	}
	return strings.Join(list, " ")
}

func TestConcurrentlyAddedRoutesAreKept(t *testing.T) {
	env := newTestEnv(t)
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			user := []string{"ann", "bob"}[i%2]
			for j := range 10 {
				// After too many conflicts, the response is 409, and the client tries again.
				got := response{ResponseRecorder: &httptest.ResponseRecorder{Code: http.StatusConflict}}
				for got.Code == http.StatusConflict {
					got = env.as(user, "POST", acme+"/file/routes", fmt.Sprintf(`{"incoming_path":"/%d/%d"}`, i, j))
				}
				got.expect(t, http.StatusCreated)
			}
		})
	}
	wg.Wait()
	if n := len(env.catalog.View().Package("file").Routes); n != 41 {
		t.Errorf("got %d routes, want 41", n)
	}
}

func TestPaging(t *testing.T) {
	env := newTestEnv(t)
	env.as("ann", "POST", acme, `{"type":"npm","name":"rocket"}`).expect(t, 201) // the name of a file package
	env.as("ann", "POST", acme+"/file/routes", `{"incoming_path":"/more"}`).expect(t, 201)
	for _, first := range []string{
		"/v2/packages/acme", "/v2/packages/acme/overview", "/v2/tracking-pixels/acme", "/v2/collections/acme",
		"/v2/organizations/acme/members", "/v2/users/ann/organizations", acme + "/file/routes", "/v2/packages/joe/joes/permissions", "/v1/audit?owner=acme",
		"/v1/domains", "/v1/users/ann/tokens",
	} {
		whole := itemsOf(env.as("ann", "GET", first, "").json(t))
		var paged []string
		separator := "?"
		if strings.Contains(first, "?") {
			separator = "&"
		}
		next := first + separator + "per_page=1"
		for range 200 {
			if next == "" {
				break
			}
			got := env.as("ann", "GET", next, "")
			page := itemsOf(got.json(t))
			if len(page) > 1 {
				t.Fatalf("%s: got %d items, want at most 1", next, len(page))
			}
			paged = append(paged, page...)
			next = nextOf(got.json(t))
			if link := got.Header().Get("Link"); link != "" {
				next, _, _ = strings.Cut(strings.TrimPrefix(link, "<"), ">")
			}
			next = strings.TrimPrefix(next, "http://example.com")
		}
		if first == "/v1/audit?owner=acme" {
			paged = paged[:min(len(paged), defaultPerPage)]
		}
		require.NotEmpty(t, whole, "%s without paging", first)
		assert.Equal(t, whole, paged, "%s with paging", first)
	}
	got := env.as("ann", "GET", "/v2/packages/acme?after=acme%2Fapp&type=docker", "")
	list := itemsOf(got.json(t))
	require.Len(t, list, 1, "packages after the cursor acme/app")
	assert.Contains(t, list[0], "acme/other", "package after the cursor acme/app")

	env.as("ann", "GET", "/v2/users/ann/organizations?organization_id=org-acme", "").expect(t, 200, `"results":[]`)
	env.as("ann", "GET", "/v1/reports/acme/totals?package=rocket", "").expect(t, 422, "several packages")
}

func itemsOf(v any) (list []string) {
	all, ok := v.([]any)
	if m, is := v.(map[string]any); is {
		all, ok = m["results"].([]any)
	}
	if !ok {
		return nil
	}
	for _, item := range all {
		list = append(list, fmt.Sprint(item))
	}
	return list
}

func nextOf(v any) string {
	m, _ := v.(map[string]any)
	links, _ := m["_links"].(map[string]any)
	next, _ := links["next"].(string)
	return next
}

func TestTransferPackage(t *testing.T) {
	env := newTestEnv(t)
	env.as("ann", "POST", acme+"/npm/transfer", `{"owner":"ann"}`).expect(t, 200)
	assert.Equal(t, "ann", env.catalog.View().Package("npm").Owner, "owner after the transfer")

	env.as("bob", "POST", acme+"/hackage/transfer", `{"owner":"bob"}`).expect(t, 200)
	for name, tt := range map[string]struct {
		user, path, to string
		status         int
	}{
		"to a missing owner":                       {user: "ann", path: acme + "/hackage", to: "nobody", status: 422},
		"to another organization":                  {user: "ann", path: acme + "/hackage", to: "globex", status: 422},
		"by an admin, to another user":             {user: "bob", path: acme + "/hackage", to: "ann", status: 422},
		"by the owner, to where they are a member": {user: "cid", path: "/v2/packages/cid/own", to: "acme", status: 403},
		"with a domain that another package uses":  {user: "ann", path: acme + "/file", to: "ann", status: 422},
	} {
		// Each case needs a new catalog, because a transfer would affect the next one.
		env := newTestEnv(t)
		env.apply(catalog.Op{Package: &catalog.Package{ID: "own", Owner: "cid", Name: "own", Type: catalog.NPM}})
		got := env.as(tt.user, "POST", tt.path+"/transfer", `{"owner":"`+tt.to+`"}`)
		assert.Equal(t, tt.status, got.Code, "%s: status; body: %s", name, got.Body)
	}
}

// The package second also uses get.acme.dev; only rocket uses dl.acme.dev.
func TestTransferDomainsOfAPackage(t *testing.T) {
	owner := func(env *testEnv, name string) string { return env.catalog.View().ServingDomain(name).Owner }
	env := newTestEnv(t)
	env.as("ann", "POST", acme+"/file/transfer", `{"owner":"ann"}`).expect(t, 422, "get.acme.dev also serves package acme/second")
	env.as("ann", "POST", acme+"/file/transfer", `{"owner":"ann","domains":["dl.acme.dev"]}`).expect(t, 200)
	assert.Equal(t, "ann", owner(env, "dl.acme.dev"), "owner of the transferred domain")
	assert.Equal(t, "acme", owner(env, "get.acme.dev"), "owner of the domain that another package uses")

	env.as("ann", "PUT", acme+"/file2", `{"name":"second","owner":"ann"}`).expect(t, 200)
	assert.Equal(t, "ann", owner(env, "get.acme.dev"), "owner of the domain after its last package has moved")

	for user, want := range map[string]int{"cid": 403, "gil": 404} {
		if got := newTestEnv(t).as(user, "PUT", acme+"/file2", `{"name":"second","owner":"`+user+`"}`); got.Code != want {
			t.Errorf("by %s: got %d %s, want %d", user, got.Code, got.Body, want)
		}
	}
	newTestEnv(t).as("ann", "PUT", acme+"/file2", `{"name":"second","owner":"globex"}`).expect(t, 422)
}

func TestConvertUser(t *testing.T) {
	env := newTestEnv(t)
	env.as("joe", "POST", "/v2/users/joe/convert", `{"new_username":"joe-smith"}`).expect(t, 403, "can't change an account")
	env.as("root", "POST", "/v2/users/joe/convert", `{"new_username":"Joe Smith"}`).expect(t, 422, `"new_username"`)
	env.as("root", "POST", "/v2/users/joe/convert", `{"new_username":"joe-smith"}`).expect(t, 200)
	env.as("joe", "GET", "/v2/packages/joe/joes", "").expect(t, 200)
	env.as("cid", "GET", "/v2/packages/joe/joes", "").expect(t, 404) // the permission has ended
}

func TestAuditLog(t *testing.T) {
	env := newTestEnv(t)
	made := env.as("bob", "POST", acme, `{"type":"event","name":"secret","incoming_path":"/s","access_tokens":["hunter2"]}`).expect(t, 201)
	env.as("ann", "GET", "/v1/audit?owner=acme&kind=package&by=bob&per_page=1", "").expect(t, 200,
		`"kind":"token"`, `"token_id":"tgt_bob"`, `"action":"create"`, `"name":"secret"`, made.Header().Get("X-Request-Id"), "!hunter2", "!token_hashes")
	env.as("ann", "PUT", acme+"/npm", `{"name":"@acme/ui","website":"new.example"}`).expect(t, 200)
	for query, want := range map[string][]string{
		"by=bob": {"secret", "!new.example"}, "id=npm": {`"after":{"website":"new.example"}`, "!secret"}, "kind=pixel": {"docs", "!secret"},
		"from=2101-01-01T00:00:00Z": {"!number"}, "to=2001-01-01T00:00:00Z": {"!number"}, "": {"secret", "!globex"},
	} {
		env.as("ann", "GET", "/v1/audit?per_page=1000&owner=acme&"+query, "").expect(t, 200, want...)
		env.as("ann", "GET", "/v1/audit/export?format=ndjson&owner=acme&"+query, "").expect(t, 200, want...)
	}
	for _, path := range []string{"/v1/audit", "/v1/audit/export"} {
		env.as("ann", "GET", path, "").expect(t, 403, "owner is required")
	}
	// Spreadsheets would run a formula.
	env.as("ann", "POST", "/v1/users/ann/tokens", `{"name":"=HYPERLINK(1)","scopes":["read"]}`).expect(t, 201)
	env.as("ann", "GET", "/v1/audit/export?owner=ann", "").expect(t, 200, ",'=HYPERLINK(1),", "!\uFEFF")
	env.as("ann", "GET", "/v1/audit/export?owner=ann&bom=true", "").expect(t, 200, "\uFEFFnumber,", "HYPERLINK", "!,=HYPERLINK")
	request := env.as("root", "PUT", acme+"/npm", `{"name":"@acme/ui","website":"last.example"}`).Header().Get("X-Request-Id")
	const before, after = `{"website":"new.example"}`, `{"website":"last.example"}`
	env.as("ann", "GET", "/v1/audit?owner=acme&per_page=1", "").expect(t, 200, fmt.Sprintf(`"version":%d,`, env.catalog.View().Version()),
		`"name":"root","token_id":"tgt_root","operator":true},"action":"update","kind":"package","id":"npm","name":"acme/@acme/ui","owner":"acme","before":`+before)
	file := env.as("ann", "GET", "/v1/audit/export?owner=acme", "")
	rows, err := csv.NewReader(file.Body).ReadAll()
	require.NoError(t, err)
	if want := []string{"root", "token", "true", "update", "package", "npm", "acme/@acme/ui", "acme", before, after, request}; !slices.Equal(rows[1][2:], want) {
		t.Errorf("got row %q, want %q", rows[1][2:], want)
	}
	for name, want := range map[string]string{
		"Content-Disposition": `attachment; filename="audit.csv"`, "Content-Type": "text/csv; charset=utf-8", "Cache-Control": "no-store", "X-Content-Type-Options": "nosniff",
	} {
		if got := file.Header().Get(name); got != want {
			t.Errorf("got %s %q, want %q", name, got, want)
		}
	}
}

func TestNewTokenHasNoMoreRightsThanItsCreator(t *testing.T) {
	env := newTestEnv(t)
	write := tokenOf("ann", catalog.ScopeWrite)
	env.do(write, "POST", "/v1/users/ann/tokens", `{"name":"x","scopes":["write","cluster"]}`).expect(t, 403)
	got := env.do(write, "POST", "/v1/users/ann/tokens", `{"name":"x","scopes":["write"],"expires_at":"2099-01-01T00:00:00Z"}`)
	secret, id := got.expect(t, 201, `"expires_at":"2099-01-01T00:00:00Z"`).field(t, "secret"), got.field(t, "id")
	env.do(secret, "POST", "/v1/users/ann/tokens", `{"name":"y","scopes":["write"]}`).expect(t, 403, "expire later")
	env.do(secret, "POST", "/v1/users/ann/tokens", `{"name":"y","scopes":["write"],"expires_at":"2099-01-01T00:00:01Z"}`).expect(t, 403, "expire later")
	child := env.do(secret, "POST", "/v1/users/ann/tokens", `{"name":"y","scopes":["write"],"expires_at":"2099-01-01T00:00:00Z"}`).expect(t, 201).field(t, "secret")
	assert.Equal(t, 204, env.do(secret, "DELETE", "/v1/users/ann/tokens/"+id, "").Code, "status when a token deletes itself")
	assert.Equal(t, 401, env.do(secret, "DELETE", "/v1/users/ann/tokens/"+id, "").Code, "status of a request with the deleted token")

	env.do(child, "DELETE", acme+"/npm", "").expect(t, 401) // it has ended with its creator
	// A token for another user would stay valid after the operator's token is revoked.
	operator := tokenOf("root", catalog.ScopeWrite)
	env.do(operator, "POST", "/v1/users/ann/tokens", `{"name":"x","scopes":["write"]}`).expect(t, 403)
	env.do(operator, "POST", "/v1/users/root/tokens", `{"name":"x","scopes":["write"]}`).expect(t, 201)
	list := env.as("ann", "GET", "/v1/users/ann/tokens", "").Body.String()
	assert.NotContains(t, list, "secret", "the list contains a secret")
	assert.NotContains(t, list, access.Hash(tokenOf("ann")), "the list contains a secret")

	for _, body := range []string{`{"name":"x"}`, `{"scopes":["read"]}`, `{"name":"x","scopes":["king"]}`, `{"name":"x","scopes":["read"],"expires_at":"2001-01-01T00:00:00Z"}`} {
		got := env.as("ann", "POST", "/v1/users/ann/tokens", body)
		assert.Contains(t, []int{403, 422}, got.Code, "status for the invalid token %s", body)
	}
}

func TestSearchReturnsOnlyVisibleObjects(t *testing.T) {
	env := newTestEnv(t)
	for user, want := range map[string]int{"ann": 12, "gil": 1, "kay": 0, "joe": 1, "root": 13, "cid": 12} {
		got := itemsOf(env.as(user, "POST", "/v2/search", `{"query":""}`).json(t))
		if len(got) != want {
			t.Errorf("%s: got %d results, want %d", user, len(got), want)
		}
	}
	env.as("cid", "POST", "/v2/search", `{"context":"joe"}`).expect(t, 200, "tool", "!rocket")
	env.as("cid", "POST", "/v2/search", `{"context":"acme"}`).expect(t, 200, "rocket", "!tool")
	env.as("cid", "POST", "/v2/search", `{"context":"globex"}`).expect(t, 200, `"results":[]`)
	env.as("cid", "POST", "/v2/search", `{"query":" DOCS "}`).expect(t, 200, `"id":"pixel","owner":"acme","name":"docs","package":{"id":"file"`, "!blog", "!skates")
	env.as("ann", "POST", acme+"/file/permissions", `{"username":"cid","permission_level":"admin"}`).expect(t, 204)
	for i := range maxFound + 1 {
		env.apply(
			catalog.Op{Package: &catalog.Package{ID: fmt.Sprint("p", i), Owner: "acme", Name: fmt.Sprint("Many-", i), Type: catalog.NPM}},
			catalog.Op{Pixel: &catalog.Pixel{ID: fmt.Sprint("x", i), Owner: "acme", Name: fmt.Sprint("Lots-", i)}})
	}
	for query, want := range map[string]int{"rocket": 1, "many": maxFound, "lots": maxFound} {
		if got := itemsOf(env.as("cid", "POST", "/v2/search", `{"query":"`+query+`"}`).json(t)); len(got) != want {
			t.Errorf("%s: got %d results, want %d", query, len(got), want)
		}
	}
}

func FuzzBodies(f *testing.F) {
	env := newTestEnv(f)
	for _, body := range []string{`{"type":"file","name":"x","incoming_path":"/x/{v}","outgoing_url":null}`, `{"name":5}`, `[]`, `{"type":"python","name":"\u0000"}`, `{"access_tokens":[1]}`, "\xff", `{"role":"owner","username":"kay"}`} {
		for i, op := range env.api.operations {
			if rights[op.id].body != "" {
				f.Add(uint8(i), body)
			}
		}
	}
	f.Fuzz(func(t *testing.T, n uint8, body string) {
		env := newTestEnv(t)
		op := env.api.operations[int(n)%len(env.api.operations)]
		got := env.as("ann", op.method, rights[op.id].path, body)
		require.Less(t, got.Code, 500, "%s: status; body: %s", got.request, got.Body)
		if got.Code >= 400 {
			got.json(t)
		}
	})
}

func TestLinksUseTheProxyURL(t *testing.T) {
	env := newTestEnv(t)
	env.api.opts.AdminURL = "https://gate.example"
	for want, headers := range map[string][]string{
		"https://gate.example/v2/": {"X-Forwarded-Proto", "https"},
		"http://example.com/v2/":   nil, // the node's own address
	} {
		if got := nextOf(env.as("ann", "GET", acme+"?per_page=1", "", headers...).json(t)); !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want a link below %s", got, want)
		}
	}
	env.as("ann", "GET", "http://GATE.example"+acme+"/npm", "").expect(t, 200, `"self":"https://gate.example/v2/packages/acme/npm"`)
	env.as("ann", "GET", "https://node.example"+acme+"/npm", "").expect(t, 200, `"domains":"https://node.example/v2/packages/acme/npm/domains"`)
}

// bob is an admin of joe's package and of acme, and ann is an owner of both.
func TestPackageAdminCannotTransferIt(t *testing.T) {
	env := newTestEnv(t)
	env.as("bob", "POST", "/v2/packages/joe/joes/transfer", `{"owner":"acme"}`).expect(t, 403)
	assert.Equal(t, "joe", env.catalog.View().Package("joes").Owner, "owner after the refused transfer")

	env.as("ann", "POST", "/v2/packages/joe/joes/transfer", `{"owner":"acme"}`).expect(t, 200)
}

func TestRedirectLoopsAreRejected(t *testing.T) {
	env := newTestEnv(t)
	for _, tt := range []struct{ path, body, want string }{
		{"/file/routes", `{"incoming_path":"/new/{v}","outgoing_url":"https://get.acme.dev/new/{v}"}`, "get.acme.dev/new/x → get.acme.dev/new/x"},
		{"/file2/routes", `{"incoming_path":"/new/{v}","outgoing_url":"https://get.acme.dev/new/{v}"}`, "get.acme.dev/new/x → get.acme.dev/new/x"},
		{"/file/routes", `{"incoming_path":"/latest","outgoing_url":"https://get.acme.dev/dl/1.2"}`, ""},
		{"/npm/domains", `{"name":"www.acme.dev"}`, ""},
		// Adding a domain to which a route already redirects.
		{"/file/routes", `{"incoming_path":"/there/{v}","outgoing_url":"https://new.acme.dev/there/{v}"}`, ""},
		{"/file/domains", `{"name":"new.acme.dev"}`, "get.acme.dev/there/x → new.acme.dev/there/x → new.acme.dev/there/x"},
	} {
		got := env.as("ann", "POST", acme+tt.path, tt.body)
		if tt.want == "" {
			got.expect(t, 201)
			continue
		}
		assert.NotEqual(t, 201, got.Code, "%s: status", got.request)
		assert.Contains(t, got.Body.String(), tt.want, got.request)
	}
}

// A package may have invalid routes from an earlier release, or loops because of a new base domain.
// Its other fields must still be editable.
func TestStoredRoutesAreNotCheckedAgain(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Package: &catalog.Package{
		ID: "old", Owner: "acme", Name: "old", Type: catalog.File, Domains: []catalog.PackageDomain{{ID: "d9", Name: "get.acme.dev"}},
		Routes: []catalog.Route{
			{ID: "r1", IncomingPath: "/loop", OutgoingURL: new("https://get.acme.dev/loop")},
			{ID: "r2", IncomingPath: "/a/../{v}", OutgoingURL: new("https://origin.example/{v}")},
		},
	}})
	for _, tt := range []struct {
		method, path, body string
		want               int
	}{
		{"PUT", "/old", `{"name":"old","short_description":"fast"}`, 200},
		{"POST", "/old/routes", `{"incoming_path":"/more","outgoing_url":"https://origin.example/more"}`, 201},
		{"POST", "/old/routes", `{"incoming_path":"/b/../{w}","outgoing_url":"https://origin.example/{w}"}`, 422},
		{"DELETE", "/old/routes/r1", "", 204},
	} {
		env.as("ann", tt.method, acme+tt.path, tt.body).expect(t, tt.want)
	}
}

func TestMirrorsAreKeptUnlessSent(t *testing.T) {
	env := newTestEnv(t)
	const put = `{"type":"docker","name":"acme/app","backend_registry":"quay.io"`
	for _, tt := range []struct {
		body string
		code int
		want string // in the response
	}{
		{put + `,"mirrors":[{"for":["cn","asn 64500"],"origin":"cn.example/x/app"}]}`, 200, `"mirrors":[{"for":["CN","AS64500"],"origin":"cn.example/x/app"}]`},
		{put + `}`, 200, `"mirrors":[{"for":["CN"`},
		{put + `,"mirrors":[{"for":["China"],"origin":"cn.example"}]}`, 422, `mirrors[0].for[0]`},
		{put + `,"mirrors":[]}`, 200, ""},
	} {
		got := env.as("bob", "PUT", acme+"/docker", tt.body).expect(t, tt.code, tt.want)
		if tt.want == "" {
			assert.NotContains(t, got.Body.String(), "mirrors", got.request)
		}
	}
	const python = `{"name":"skates","repository_url":"https://pypi.org/simple/"`
	env.as("bob", "PUT", acme+"/python", python+`,"mirrors":[{"for":["CN"],"origin":"https://cn.example/simple/"}]}`).expect(t, 200)
	env.as("bob", "PUT", acme+"/python", python+`}`).expect(t, 200, "cn.example")
}

// contested is a catalog in which another user always changes the package npm first.
type contested struct {
	local
	changes int
}

func (c *contested) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	c.changes++
	p := *c.View().Package("npm")
	p.ShortDescription = fmt.Sprint("change ", c.changes)
	c.store.Apply(catalog.NewCommand(cmd.Time, cmd.Actor, catalog.Op{Package: &p}))
	return c.local.Propose(ctx, cmd)
}

func TestChangeGivesUpIfOthersAreAlwaysFirst(t *testing.T) {
	env := newTestEnv(t)
	env.api.opts.Catalog = &contested{local: env.catalog.(local)}
	// The second time shows that other requests can be retried afterwards.
	for _, times := range []int{1, 2} {
		env.as("ann", "PUT", acme+"/npm", `{"name":"late"}`).expect(t, 409, fmt.Sprintf(`"change %d"`, times*(retries+1)))
	}
}

func TestTimesOfTokens(t *testing.T) {
	env := newTestEnv(t)
	used := time.Date(2026, 11, 24, 15, 0, 0, 0, time.UTC)
	got := showToken(&Call{view: catalog.NewStore().View()}, &catalog.Token{LastUsedAt: used})
	assert.Nil(t, got.ExpiresAt, "ExpiresAt")
	require.NotNil(t, got.LastUsed, "LastUsed")
	assert.WithinDuration(t, used, time.Time(*got.LastUsed), 0, "LastUsed")

	// A token that is created in a session has no parent token whose deletion would revoke it.
	ann := env.signIn("ann")
	env.api.opts.Identify = func(*http.Request) access.Identity { return ann }
	id := env.as("", "POST", "/v1/users/ann/tokens", `{"name":"ci","scopes":["sql"]}`).expect(t, 201, `"name":"ci","user":"ann","scopes":["sql"]`, "!expires_at", "!last_used_at").field(t, "id")
	token, _ := env.catalog.View().Object(catalog.KindToken, id).(*catalog.Token)
	require.NotNil(t, token, "stored token")
	assert.Empty(t, token.MadeBy, "parent of a token that a person created")
}
