package cli

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/routing/table"
)

type localCatalog struct{ store *catalog.Store }

func (l localCatalog) View() *catalog.View { return l.store.View() }

func (l localCatalog) AwaitView(context.Context, uint64) error { return nil }

func (l localCatalog) Propose(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
	result, _ := l.store.Apply(cmd)
	return result, nil
}

// publicAPI starts a server with the public API and an operator's token "t".
func publicAPI(t *testing.T) (store *catalog.Store, url string) {
	t.Helper()
	store = catalog.NewStore()
	r, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local"},
		catalog.Op{User: &catalog.User{ID: "root", Name: "root", Operator: true}},
		catalog.Op{User: &catalog.User{ID: "ann", Name: "ann"}},
		catalog.Op{Token: &catalog.Token{ID: "t", UserID: "root", Name: "t", Hash: access.Hash("t"), Scopes: []catalog.Scope{catalog.ScopeRead, catalog.ScopeWrite}}}))
	require.NoError(t, r.Err())
	control := access.New(access.Options{Catalog: localCatalog{store}})
	server := httptest.NewServer(api.New(api.Options{
		AdminURL: "https://gate.example/admin", // its links have a path that requests to the node lack
		Catalog:  localCatalog{store}, BaseDomain: "base.test", Logger: slog.New(slog.DiscardHandler),
		Table: func() *table.Table {
			routes, _ := table.Build(store.View(), table.Options{BaseDomain: "base.test"})
			return routes
		},
		Identify: func(r *http.Request) access.Identity {
			r.Host = "gate.example"
			id, _ := control.Token(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
			return id
		},
	}))
	t.Cleanup(server.Close)
	return store, server.URL
}

// runner returns a function that runs a command on the node at a URL, checks its exit code and returns its output.
func runner(t *testing.T, url string) func(want int, args ...string) string {
	return func(want int, args ...string) string {
		t.Helper()
		code, stdout, stderr := runCLI(t, append(args, "--addr", url, "--token", "t")...)
		if code != want {
			t.Fatalf("%v: got exit code %d, want %d: %s", args, code, want, stderr)
		}
		return stdout + stderr
	}
}

func TestCreateGetUpdateDelete(t *testing.T) {
	store, url := publicAPI(t)
	run := runner(t, url)
	run(0, "create", "organization", "name=acme")
	run(0, "create", "member", "acme", "username=ann", "role=owner")
	run(0, "create", "package", "acme", "type=file", "name=rocket", "incoming_path=/dl/{v}", "outgoing_url:=null", "website=old.example")
	p := store.View().PackageByName("acme", catalog.File, "rocket")
	require.NotNil(t, p, "created package")
	require.Nil(t, p.Routes[0].OutgoingURL, "outgoing URL of its route")

	more := *p
	for i := range 31 { // more than one page
		more.Routes = append(more.Routes, catalog.Route{ID: fmt.Sprint("r", i), IncomingPath: fmt.Sprint("/x/", i)})
	}
	store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Package: &more}))
	out := run(0, "get", "routes", "acme", p.ID)
	assert.Equal(t, 31, strings.Count(out, "/x/"), "routes below /x/ in\n%s", out)

	out = run(0, "get", "package", "acme")
	assert.Contains(t, out, "ID")
	assert.Contains(t, out, "rocket")

	run(0, "update", "package", "acme", p.ID, "short_description=fast")
	updated := store.View().Package(p.ID)
	assert.Equal(t, "fast", updated.ShortDescription, "description after the update")
	assert.Equal(t, "old.example", updated.Website, "website after the update")
	assert.Len(t, updated.Routes, 32, "routes after the update")

	assert.Contains(t, run(0, "get", "package", "acme", p.ID, "-o", "yaml"), "short_description: fast")
	out = run(0, "get", "packages", "acme", "-o", "json", "--query", "type=docker")
	assert.Equal(t, "[]", strings.TrimSpace(out), "packages of the type docker")

	assert.Contains(t, run(0, "get", "audit", "--query", "kind=package"), "acme/rocket")
	assert.Contains(t, run(1, "create", "package", "acme", "type=npm"), "package-name-is-empty")

	run(0, "delete", "package", "acme", p.ID)
	run(1, "delete", "package", "acme", p.ID)

	assert.Contains(t, run(2, "get", "star", "acme"), "collection")
	run(2, "update", "package", "acme", "x=y")
	run(2, "update", "permission", "acme", "p", "r", "x=y")
	run(2, "create", "package", "acme", "name=x", "extra")
}

func TestOverlappingRoutesCauseWarnings(t *testing.T) {
	_, url := publicAPI(t)
	run := func(args ...string) string {
		t.Helper()
		code, _, stderr := runCLI(t, append(args, "--addr", url, "--token", "t")...)
		require.Equal(t, exitDone, code, "%v: exit code; stderr: %s", args, stderr)
		return stderr
	}
	run("create", "organization", "name=acme")
	run("create", "package", "acme", "type=file", "name=rocket", "incoming_path=/check", "outgoing_url:=null")
	run("create", "package", "acme", "type=file", "name=orbit", "incoming_path=/orbit", "outgoing_url:=null")
	const warning = "warning: on acme.gateway.base.test, template /check of acme/orbit and template /check of acme/rocket both match"
	got := run("create", "route", "acme", "orbit", "incoming_path=/check")
	assert.Regexp(t, "^"+regexp.QuoteMeta(warning), got)
	assert.Contains(t, got, "template of acme/rocket serves it")

	// Warnings are only about changed routes.
	for _, args := range [][]string{{"create", "route", "acme", "orbit", "incoming_path=/free"}, {"update", "package", "acme", "orbit", "short_description=far"}} {
		if got := run(args...); got != "" {
			t.Errorf("%v: got %q, want no warning", args, got)
		}
	}
}

func TestExportOfFileWarnsAboutRoutesWithTheSamePath(t *testing.T) {
	file := tempFile(t, "catalog.yaml", `
organizations: [{name: acme}]
packages:
  - {owner: acme, name: rocket, type: file, routes: [{incoming_path: /a, outgoing_url: "https://origin.example/a"}]}
  - {owner: acme, name: orbit, type: file, routes: [{incoming_path: /a, outgoing_url: "https://origin.example/b"}]}
`)
	code, _, stderr := runCLI(t, "export", "--format", "caddy", "--file", file)
	assert.Equal(t, exitDone, code, "exit code; stderr: %s", stderr)
	assert.Equal(t, 1, strings.Count(stderr, "both match acme.gateway.gateway.localhost/a"), "warnings about the overlap in\n%s", stderr)

	for _, tt := range []struct {
		args, want string
		code       int
	}{
		{"--format nginx --base-domain new.test,old.test --file " + file, "acme.gateway.new.test", exitDone},
		{"--file " + file, "incoming_path: /a", exitDone},
		{"--file " + tempFile(t, "wrong.yaml", "packages: [{owner: nobody, name: a, type: npm}]"), "", exitRefused},
	} {
		code, stdout, stderr := runCLI(t, strings.Fields("export "+tt.args)...)
		assert.Equal(t, tt.code, code, "%s: exit code; stderr: %s", tt.args, stderr)
		assert.Contains(t, stdout, tt.want, "%s: stdout", tt.args)
	}
}

func TestFieldsFromFiles(t *testing.T) {
	store, url := publicAPI(t)
	create := func(kind, file string, words ...string) string {
		t.Helper()
		path := tempFile(t, "fields.yaml", file)
		_, _, stderr := runCLI(t, append([]string{"create", kind, "-f", path, "--addr", url, "--token", "t"}, words...)...)
		return stderr
	}
	for _, object := range [][]string{
		{"organization", "name: acme\ndescription: 2026-11-01\n"},
		{"package", "name: 1.10\ntype: npm\nshort_description: “Rocket” by acme\n", "acme"},
		{"package", "\uFEFF{\"name\": 7, \"type\": \"event\", \"incoming_path\": \"/e\", \"access_tokens\": [1.10, \"x\"]}", "acme"},
		{"network", "asn: AS64500\r\nnetwork_type: isp\r\n"},
		{"network", "network_type: isp", "asn=64501"},
	} {
		assert.Empty(t, create(object[0], object[1], object[2:]...), "error when creating %q", object)
	}

	view := store.View()
	o := view.Organization("acme")
	require.NotNil(t, o, "organization acme")
	assert.Equal(t, "2026-11-01", o.Description, "description of acme")

	p := view.PackageByName("acme", catalog.NPM, "1.10")
	require.NotNil(t, p, "package 1.10")
	assert.Equal(t, "“Rocket” by acme", p.ShortDescription, "description of the package 1.10")

	p = view.PackageByName("acme", catalog.Event, "7")
	require.NotNil(t, p, "package 7")
	assert.Len(t, p.Events.TokenHashes, 2, "tokens of the package 7")

	assert.NotNil(t, view.NetworkByName("AS64500"), "network AS64500")
	assert.NotNil(t, view.NetworkByName("AS64501"), "network AS64501")

	for file, want := range map[string]string{
		"name: K\xF6ln":       "save the file as UTF-8",
		"name: “acme”":        "typographic quotes",
		"name: {a: b}":        "name: expected text, found a mapping",
		"description: [a, b]": "expected string",
	} {
		if message := create("organization", file); !strings.Contains(message, want) {
			t.Errorf("%q: got %q, want %q", file, message, want)
		}
	}
}

// Objects may have fields that would be rejected now, because they are empty or were set before the base
// domain changed. Their other fields must still be editable.
func TestUpdateChecksOnlyChangedFields(t *testing.T) {
	store, url := publicAPI(t)
	const own = "get.base.test"
	domains := []catalog.PackageDomain{{ID: "d", Name: own}}
	r, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local"},
		catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		catalog.Op{Domain: &catalog.Domain{ID: "c", Owner: "acme", Name: own, State: catalog.Asserted}},
		catalog.Op{Package: &catalog.Package{ID: "file", Owner: "acme", Name: "rocket", Type: catalog.File, Domains: domains}},
		catalog.Op{Package: &catalog.Package{ID: "docker", Owner: "acme", Name: "acme/app", Type: catalog.Docker, Domains: domains, Image: &catalog.Image{Registry: "ghcr.io", Repository: "acme/app"}}},
		catalog.Op{Package: &catalog.Package{ID: "python", Owner: "acme", Name: "skates", Type: catalog.Python, Domains: domains, Index: &catalog.PythonProject{
			Project: "skates", Files: []catalog.PythonFile{{FileName: "skates-1.0.tar.gz", Version: "1.0", URL: "https://origin.example/skates-1.0.tar.gz"}},
		}}},
		catalog.Op{Pixel: &catalog.Pixel{ID: "pixel", Owner: "acme", Name: "docs", Domains: []string{own}}},
		catalog.Op{Collection: &catalog.Collection{ID: "collection", Owner: "acme", Pattern: "acme/*", Registry: "ghcr.io", Domain: own}},
		catalog.Op{Network: &catalog.Network{ID: "network", Number: 64500, Type: catalog.ISP}}))
	require.NoError(t, r.Err())
	for _, words := range []string{
		"organization acme website=https://acme.test", "package acme file website=https://acme.test", "package acme docker website=https://acme.test",
		"package acme python website=https://acme.test", "pixel acme pixel name=home", "collection acme collection backend_domain=quay.io", "network network network_type=hosting",
	} {
		args := append([]string{"update"}, strings.Fields(words)...)
		code, stdout, stderr := runCLI(t, append(args, "-o", "json", "--addr", url, "--token", "t")...)
		assert.Equal(t, exitDone, code, "%s: exit code; stderr: %s", words, stderr)
		assert.Contains(t, stdout, words[strings.Index(words, "=")+1:], "%s: stdout", words)
	}

	code, _, stderr := runCLI(t, "update", "organization", "acme", "billing_email=x", "--addr", url, "--token", "t")
	assert.Equal(t, 1, code, "invalid value: exit code")
	assert.Contains(t, stderr, "e-mail", "invalid value")
}

func TestObjectsByName(t *testing.T) {
	store, url := publicAPI(t)
	run := runner(t, url)
	run(0, "create", "organization", "name=acme")
	run(0, "create", "package", "acme", "type=file", "name=rocket", "incoming_path=/dl/{v}", "outgoing_url:=null")
	rocket := store.View().PackageByName("acme", catalog.File, "rocket").ID
	run(0, "create", "pixel", "acme", "name=home", "package_id="+rocket)
	for _, date := range []string{"2026-11-01", "2026-11-02"} {
		run(0, "create", "note", "acme", "rocket", "text=Moved", "shared=True", "date="+date)
	}
	run(exitUsage, "delete", "note", "acme", "rocket", "Moved") // two have the name
	run(0, "create", "collection", "acme", "pattern=tools/*", "backend_domain=ghcr.io")
	for _, object := range [][]string{{"pixel", "acme", "home"}, {"collection", "acme", "tools/*"}, {"route", "acme", "rocket", "/dl/{v}"}} {
		name := object[len(object)-1]
		assert.Contains(t, run(0, append([]string{"get"}, object...)...), name, "get %v", object)
	}
	run(0, "update", "route", "acme", "rocket", "/dl/{v}", "kind=check", "latest_version=1.10")
	assert.Contains(t, run(0, "get", "route", "acme", "rocket", "/dl/{v}", "-o", "yaml"), `latest_version: "1.10"`, "updated route")
	if got := run(0, "update", "pixel", "acme", "home", "name=start"); !strings.Contains(got, "rocket") {
		t.Errorf("the pixel has lost its package: %s", got)
	}
	run(1, "get", "pixel", "acme", "home")
	run(0, "delete", "pixel", "acme", "start")
	run(0, "delete", "collection", "acme", "tools/*")
	if n := store.View().Count(catalog.KindPixel) + store.View().Count(catalog.KindCollection); n != 0 {
		t.Errorf("%d objects were not deleted", n)
	}
}

func TestUpdateOverwritesNoOtherChange(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"7"`)
		fmt.Fprintf(w, `{"company":%q}`, r.Header.Get("If-Match")+r.Header.Get("Prefer"))
	}))
	defer node.Close()
	if got := runner(t, node.URL)(0, "update", "network", "n", "company=x"); !strings.Contains(got, `"7"handling=strict`) {
		t.Errorf("got %s, want the ETag and strict handling", got)
	}
}

func TestCreateByNameShowsAddresses(t *testing.T) {
	_, url := publicAPI(t)
	run := runner(t, url)
	run(0, "create", "organization", "name=acme")

	for _, tt := range []struct{ name, fields, want string }{
		{"acme/slash", "type=file incoming_path=/dl/{v} outgoing_url=https://o.test/{v}", "acme.gateway.base.test/dl/{v}"},
		{"acme/tools/app", "type=docker image=ghcr.io/tools/app domains=cr.acme.test", "cr.acme.test/tools/app"},
		{"acme/python/Skates", "", "acme.gateway.base.test/simple/skates/"},
	} {
		for _, args := range []string{"create package " + tt.name + " " + tt.fields, "get package " + tt.name} {
			got := strings.Join(strings.Fields(run(0, strings.Fields(args)...)), " ")
			assert.Regexp(t, `^ID TYPE NAME WEBSITE UPDATED AT ADDRESSES `, got, "%s: columns", args)
			assert.Regexp(t, regexp.QuoteMeta(" "+tt.want)+"$", got, "%s: address", args)
		}
	}

	run(0, "create", "collection", "acme/more/*", "backend_domain=ghcr.io")
	run(0, "get", "collection", "acme/more/*")
	run(exitUsage, "create", "package", "acme/one", "type=npm", "name=other")
	run(exitUsage, "create", "member", "acme/ann", "role=owner")
}
