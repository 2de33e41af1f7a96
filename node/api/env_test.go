package api

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/change"
	"github.com/tallygate/tallygate/routing/domains"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/table/publish"
	"github.com/tallygate/tallygate/routing/tools/draft"
)

// local is a catalog without consensus.
type local struct{ store *catalog.Store }

func (l local) View() *catalog.View { return l.store.View() }

func (l local) AwaitView(context.Context, uint64) error { return nil }

func (l local) Propose(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
	b, err := catalog.EncodeCommand(cmd)
	if err != nil {
		return catalog.Result{}, err
	}
	if cmd, err = catalog.DecodeCommand(b); err != nil {
		return catalog.Result{}, err
	}
	result, _ := l.store.Apply(cmd)
	return result, nil
}

// testEnv is an API with a catalog of two organizations, acme and globex. ann, bob and cid are owner,
// admin and member of acme, and have the same roles for a package of joe. gil owns globex, kay belongs
// to no organization, and root is an operator.
type testEnv struct {
	tb      testing.TB
	catalog change.Catalog
	api     *API
	reports *reports
	client  *report.Client // of reports
}

const base = "base.test"

var allScopes = []catalog.Scope{catalog.ScopeRead, catalog.ScopeWrite, catalog.ScopeExport, catalog.ScopeSQL, catalog.ScopeCluster}

// tokenOf returns the secret of a user's token with one scope, or with all if none is given. Only root has the scope cluster.
func tokenOf(user string, scopes ...catalog.Scope) string {
	for _, s := range scopes {
		user += "-" + string(s)
	}
	return "tgt_" + user
}

// spare is the catalog of the last environment. The next one uses it, too, unless it was changed.
var spare struct {
	local
	version uint64
}

func newTestEnv(tb testing.TB) *testEnv {
	tb.Helper()
	if spare.store == nil || spare.View().Version() != spare.version {
		spare.store = catalog.NewStore()
		fill(tb, spare.local)
		spare.version = spare.View().Version()
	}
	return newTestEnvWith(tb, spare.local)
}

// fill adds the objects of a [testEnv] to an empty catalog.
func fill(tb testing.TB, in change.Catalog) {
	tb.Helper()
	var ops []catalog.Op
	for _, name := range []string{"ann", "bob", "cid", "gil", "joe", "kay", "root", "lee", "mia"} {
		id := "user-" + name
		ops = append(ops, catalog.Op{User: &catalog.User{ID: id, Name: name, Operator: name == "root"}})
		token := func(scopes ...catalog.Scope) {
			secret := tokenOf(name, scopes...)
			t := &catalog.Token{ID: secret, UserID: id, Name: secret, Hash: access.Hash(secret), Scopes: scopes}
			if len(scopes) == 0 {
				t.Scopes = allScopes
			}
			if name != "root" {
				t.Scopes = slices.DeleteFunc(slices.Clone(t.Scopes), func(s catalog.Scope) bool { return s == catalog.ScopeCluster })
			}
			ops = append(ops, catalog.Op{Token: t})
		}
		token()
		for _, s := range allScopes {
			token(s)
		}
	}
	member := func(org, user string, r catalog.Role) {
		ops = append(ops, catalog.Op{Membership: &catalog.Membership{ID: org + "-" + user, OrganizationID: "org-" + org, UserID: "user-" + user, Role: r}})
	}
	notes := []catalog.Note{{ID: "note", Date: "2026-11-30", Text: "Article"}}
	for _, org := range []string{"acme", "globex"} {
		ops = append(ops, catalog.Op{Organization: &catalog.Organization{ID: "org-" + org, Name: org, BillingEmail: "billing@" + org + ".dev", Notes: notes}})
	}
	member("acme", "ann", catalog.RoleOwner)
	member("acme", "lee", catalog.RoleOwner)
	member("acme", "bob", catalog.RoleAdmin)
	member("acme", "cid", catalog.RoleMember)
	member("acme", "mia", catalog.RoleMember)
	member("globex", "gil", catalog.RoleOwner)
	for _, name := range []string{"get.acme.dev", "dl.acme.dev"} {
		ops = append(ops, catalog.Op{Domain: &catalog.Domain{ID: "claim-" + name, Owner: "acme", Name: name, State: catalog.Verified}})
	}
	for _, p := range []*catalog.Package{
		{ID: "docker", Owner: "acme", Name: "acme/app", Type: catalog.Docker, Image: &catalog.Image{Registry: "ghcr.io", Repository: "acme/app"}},
		{ID: "docker2", Owner: "acme", Name: "acme/other", Type: catalog.Docker, Image: &catalog.Image{Registry: "ghcr.io", Repository: "acme/other"}},
		{ID: "file", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: []catalog.Route{{ID: "route", IncomingPath: "/dl/{version}", OutgoingURL: new("https://origin.example/{version}")}}, Domains: []catalog.PackageDomain{{ID: "d1", Name: "get.acme.dev"}, {ID: "d2", Name: "dl.acme.dev"}}, Notes: notes, PublicCounts: []string{"github:acme/rocket"}},
		{ID: "file2", Owner: "acme", Name: "second", Type: catalog.File, Domains: []catalog.PackageDomain{{ID: "d3", Name: "get.acme.dev"}}},
		{ID: "python", Owner: "acme", Name: "skates", Type: catalog.Python, Index: &catalog.PythonProject{Project: "skates", RepositoryURL: "https://pypi.org/simple/"}},
		{ID: "python2", Owner: "acme", Name: "wheels", Type: catalog.Python, Index: &catalog.PythonProject{Project: "wheels", RepositoryURL: "https://pypi.org/simple/"}},
		{ID: "npm", Owner: "acme", Name: "@acme/ui", Type: catalog.NPM},
		{ID: "hackage", Owner: "acme", Name: "acme-hs", Type: catalog.Hackage},
		{ID: "event", Owner: "acme", Name: "usage", Type: catalog.Event, Events: &catalog.EventAccess{}, Routes: []catalog.Route{{ID: "er", IncomingPath: "/usage"}}},
		{ID: "private", Owner: "globex", Name: "private", Type: catalog.File},
		{ID: "joes", Owner: "joe", Name: "tool", Type: catalog.File},
	} {
		ops = append(ops, catalog.Op{Package: p})
	}
	ops = append(ops,
		catalog.Op{Domain: &catalog.Domain{ID: "claim-globex", Owner: "globex", Name: "get.globex.dev", State: catalog.Verified}},
		catalog.Op{Domain: &catalog.Domain{ID: "claim-acme", Owner: "acme", Name: "unused.acme.dev", State: catalog.Verified}},
		catalog.Op{Pixel: &catalog.Pixel{ID: "pixel", Owner: "acme", Name: "docs", PackageID: "file"}},
		catalog.Op{Pixel: &catalog.Pixel{ID: "pixel2", Owner: "acme", Name: "blog"}},
		catalog.Op{Collection: &catalog.Collection{ID: "collection", Owner: "acme", Pattern: "acme/*", Registry: "ghcr.io"}},
		catalog.Op{Segment: &catalog.Segment{ID: "segment", Owner: "acme", Name: "France", Query: "country=FR"}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "exclusion", Owner: "acme", Query: "version=spam"}},
		catalog.Op{Share: &catalog.Share{ID: "share", Owner: "acme", PackageID: "file", Hash: access.Hash("share")}},
		catalog.Op{Collection: &catalog.Collection{ID: "collection2", Owner: "acme", Pattern: "tools/{a,b}", Registry: "ghcr.io"}},
		catalog.Op{Token: &catalog.Token{ID: "nightly", UserID: "user-lee", Name: "nightly", Hash: access.Hash("tgt_nightly"), Scopes: allScopes[:1], PackageID: "file"}},
		catalog.Op{Network: &catalog.Network{ID: "network", Number: 64500, Type: catalog.ISP}},
		permission("ann", catalog.RoleOwner), permission("bob", catalog.RoleAdmin), permission("cid", catalog.RoleMember), permission("mia", catalog.RoleMember),
		catalog.Op{Invitation: &catalog.Invitation{ID: "guest", PackageID: "file", Role: catalog.RoleMember, Hash: access.Hash("tgi_y"), ExpiresAt: time.Now().Add(time.Hour)}},
		catalog.Op{Invitation: &catalog.Invitation{ID: "invitation", OrganizationID: "org-acme", Role: catalog.RoleMember, Hash: access.Hash("tgi_x"), ExpiresAt: time.Now().Add(time.Hour)}},
	)
	sub, err := json.Marshal(notify.Subscription{ID: "notification", UserID: "user-ann", OwnerID: "org-acme", Channel: notify.Webhook, Address: "https://hook.example/s3cret", Kinds: []notify.Kind{notify.OriginFailure, notify.DomainFailure, notify.WeeklySummary}, Confirmed: true})
	require.NoError(tb, err)
	ops = append(ops, catalog.Op{Secret: &catalog.Secret{ID: "notification", Name: "notifications-2/user-ann/notification", Sealed: sub}})

	sub, err = json.Marshal(notify.Subscription{ID: "alerts", OrganizationID: "org-acme", OwnerID: "org-acme", Channel: notify.Webhook, Address: "https://team.example/s3cret", Confirmed: true})
	require.NoError(tb, err)
	ops = append(ops, catalog.Op{Secret: &catalog.Secret{ID: "alerts", Name: catalog.OrganizationNotifications + "org-acme/alerts", Sealed: sub}})
	(&testEnv{tb: tb, catalog: in}).apply(ops...)
}

// newTestEnvWith returns an environment with a filled catalog.
func newTestEnvWith(tb testing.TB, in change.Catalog) *testEnv {
	env := &testEnv{tb: tb, catalog: in, reports: &reports{}}
	env.client = env.reports.client()
	control := access.New(access.Options{Catalog: env.catalog})
	routes := func() *table.Table {
		built, err := table.Build(env.catalog.View(), table.Options{BaseDomain: base})
		assert.NoError(tb, err)
		return built
	}
	opts := Options{
		Catalog: env.catalog,
		Identify: func(r *http.Request) access.Identity {
			secret, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
			id, _ := control.Token(secret)
			return id
		},
		Table:     routes,
		Previewer: routingtest.Previewer(tb),
		CheckOrigins: func(context.Context, *catalog.Package, string) ([]draft.Finding, error) {
			return []draft.Finding{{Origin: "origin.test", Found: true, Text: "File found."}}, nil
		},
		Releases:     downloaded,
		AwaitRelease: awaitRelease,
		Counters:     publiccounts.New(publiccounts.Options{Store: &webapi.Store{View: env.catalog.View, Sealer: plainSealer{}}, Logger: slog.New(slog.DiscardHandler)}).Of,
		Reports:      env.client, Notifications: notify.New(notify.Options{
			View: in.View, Propose: in.Propose, Sealer: plainSealer{}, Actor: catalog.Actor{Kind: "node", Operator: true},
			Transport: webhooks{}, BaseURL: func() string { return "https://gate.example" }, Logger: slog.New(slog.DiscardHandler),
		}),
		Domains: domainsWithoutDNS{domains.New(domains.Options{View: env.catalog.View, Base: base})},
		Check:   publish.Checker{Table: routes}.Check, BaseDomain: base, Version: "test", Logger: slog.New(slog.DiscardHandler), Now: time.Now,
	}
	if shared == nil {
		shared = New(opts)
	}
	shared.opts, env.api = opts, shared
	return env
}

// shared is the API of all environments and uses the catalog of the newest one, because registering the
// operations takes longer than most tests.
var shared *API

type plainSealer struct{}

func (plainSealer) Seal(_ *catalog.View, _ string, plain []byte) ([]byte, error) { return plain, nil }

func (plainSealer) Open(_ *catalog.View, _ string, sealed []byte) ([]byte, error) { return sealed, nil }

// webhooks is an HTTP transport that accepts all messages.
type webhooks struct{}

func (webhooks) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

// domainsWithoutDNS doesn't check DNS records.
type domainsWithoutDNS struct{ *domains.Verifier }

func (domainsWithoutDNS) Check(context.Context, string) error { return nil }

func permission(user string, level catalog.Role) catalog.Op {
	return catalog.Op{Permission: &catalog.Permission{ID: "perm-" + user, PackageID: "joes", UserID: "user-" + user, Level: level}}
}

// apply changes the catalog.
func (env *testEnv) apply(ops ...catalog.Op) {
	env.tb.Helper()
	r, err := env.catalog.Propose(env.tb.Context(), catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, ops...))
	require.NoError(env.tb, err)
	require.NoError(env.tb, r.Err())
}

// response is the recorded response to a request.
type response struct {
	*httptest.ResponseRecorder
	request string
}

// expect checks the status, and that the body contains each part. A part that begins with "!" must be absent instead.
func (a response) expect(tb testing.TB, status int, parts ...string) response {
	tb.Helper()
	body := a.Body.String()
	assert.Equal(tb, status, a.Code, "status of %.300s; body: %.3000s", a.request, body)

	for _, part := range parts {
		if unwanted, ok := strings.CutPrefix(part, "!"); ok {
			assert.NotContains(tb, body, unwanted, "response to %.300s", a.request)
		} else {
			assert.Contains(tb, body, part, "response to %.300s", a.request)
		}
	}
	return a
}

// field returns a field of the object in the body, as text.
func (a response) field(tb testing.TB, name string) string {
	tb.Helper()
	m, _ := a.json(tb).(map[string]any)
	text, _ := m[name].(string)
	return text
}

func (a response) json(tb testing.TB) any {
	tb.Helper()
	var v any
	if err := json.Unmarshal(a.Body.Bytes(), &v); err != nil {
		tb.Fatalf("%s: got %d %q, want JSON: %v", a.request, a.Code, a.Body, err)
	}
	return v
}

// do sends a request, with a token unless it is empty.
func (env *testEnv) do(token, method, target, body string, headers ...string) response {
	env.tb.Helper()
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	rec := httptest.NewRecorder()
	if env.api == shared && shared.opts.Reports != env.client {
		env.tb.Fatal("a newer environment uses the shared API")
	}
	env.api.ServeHTTP(rec, r)
	env.checkErrorIsDocumented(r, rec)
	return response{rec, method + " " + target + " " + body}
}

func (env *testEnv) as(user, method, target, body string, headers ...string) response {
	env.tb.Helper()
	if user == "" {
		return env.do("", method, target, body, headers...)
	}
	return env.do(tokenOf(user), method, target, body, headers...)
}
