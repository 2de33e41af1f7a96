package document

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// bareFile has entries with as few keys as possible.
const bareFile = `
owner: acme
organizations: [{name: acme}]
domains: [{name: a.example}, {name: b.example}]
packages:
  - {name: usage, id: usage, type: event, incoming_path: /usage}
  - {name: cli, id: cli, type: file, routes: [{incoming_path: /check, kind: check, latest_version: 1}]}
  - {name: py, id: py, type: python, files: [{file_name: py-1.whl, version: 1, url: "https://o.example/py-1.whl"}]}
pixels: [{name: home, id: home}]
collections: [{pattern: acme/*, id: all, backend_domain: r.example}]
`

// closedFile is bareFile with a value for each key that stays, except withdrawn and state.
const closedFile = `
owner: acme
organizations: [{name: acme, hide_front_page: true, notes: [{date: 2026-11-01, text: Talk}]}]
domains: [{name: a.example, hsts: 4320h}, {name: b.example, hsts: never}]
packages:
  - {name: usage, id: usage, type: event, routes: [{incoming_path: /usage, domain: a.example}], domains: [a.example, default_host],
     access_tokens: [secret], installation_id: instance, variables: [nodes], opt_out: Ask us}
  - {name: cli, id: cli, type: file, routes: [{incoming_path: /check, kind: check, latest_version: 1, domain: b.example}], domains: [a.example, b.example],
     notes: [{date: 2026-11-01, text: Talk}], public_counts: ["npm:cli"], hidden_public_counts: ["pypi:cli"], variables: [],
     advisories: [{id: A-1, affected: "< 1"}], installer: {main: false}, apt: true, rpm: true, latest_of_host: true}
  - {name: py, id: py, type: python, domains: [a.example, b.example],
     files: [{file_name: py-1.whl, version: 1, url: "https://o.example/py-1.whl", domain: a.example}]}
pixels: [{name: home, id: home, domains: [a.example]}]
collections: [{pattern: acme/*, id: all, backend_domain: r.example, public_domain: b.example}]
`

func closedCatalog(t *testing.T) *testCatalog {
	w := newTestCatalog(t)
	w.apply(closedFile)
	return w
}

func TestKeysThatAFileLeavesOut(t *testing.T) {
	withoutIDs := strings.NewReplacer("id: usage, ", "", "id: cli, ", "", "id: py, ", "", ", id: home", "", "id: all, ", "")
	withNulls := strings.NewReplacer(
		"{name: acme", "{name: acme, hide_front_page: ~, notes: ~",
		"{name: a.example", "{name: a.example, hsts: ~, state: ~",
		"type: event", "type: event, domains: ~, access_tokens: ~, token_hashes: ~, restricted: ~, installation_id: ~, opt_out: ~, public_page: ~",
		"type: file", "type: file, notes: ~, public_counts: ~, hidden_public_counts: ~, advisories: ~, installer: ~, apt: ~",
		"kind: check", "kind: check, domain: ~",
		"id: home", "id: home, domains: ~",
		"id: all", "id: all, public_domain: ~",
	)

	for name, file := range map[string]string{"with IDs": bareFile, "without IDs": withoutIDs.Replace(bareFile), "as null": withNulls.Replace(bareFile)} {
		t.Run(name, func(t *testing.T) {
			w := closedCatalog(t)
			w.opts.Prune = true
			w.applyUnchanged(file)
		})
	}
}

// The tests above and below only cover the keys that closedFile sets.
func TestClosedFileSetsEveryKeyThatStays(t *testing.T) {
	view := closedCatalog(t).store.View()
	for _, objects := range [][]any{
		{view.Organization("acme")},
		{view.Claim("acme", "a.example")},
		{view.Pixel("home")},
		{view.Collection("all")},
		{view.Package("usage"), view.Package("cli")},
	} {
		for _, object := range objects {
			ref, _ := catalog.RefOf(object)
			for _, name := range StayingKeys(string(ref.Kind)) {
				assert.True(t, slices.ContainsFunc(objects, func(o any) bool { return keysOf(o).has(name) }), "%s of %T", name, object)
			}
		}
	}
}

func TestExportUndoesLaterChanges(t *testing.T) {
	onAllDomains := strings.NewReplacer(", domain: a.example", "", ", domain: b.example", "")
	for name, files := range map[string][2]string{
		"keys were set":       {bareFile, closedFile},
		"keys were removed":   {closedFile, bareFile},
		"routes were limited": {onAllDomains.Replace(closedFile), closedFile},
	} {
		t.Run(name, func(t *testing.T) {
			exported, changed := newTestCatalog(t), newTestCatalog(t)
			exported.apply(files[0])
			changed.apply(files[1])

			changed.apply(exported.export())

			assert.Equal(t, exported.export(), changed.export())
		})
	}
}

func TestResetKeyGivesEveryKeyItsDefault(t *testing.T) {
	w := closedCatalog(t)
	view := w.store.View()

	for section, objects := range map[string][]any{
		"packages": {view.Package("usage"), view.Package("cli")}, "pixels": {view.Pixel("home")}, "collections": {view.Collection("all")},
	} {
		for _, object := range objects {
			entry := ExportEntry(view, object)
			for _, k := range statedKeysOf(object) {
				ResetKey(object, entry, k.name)
			}
			if routes, ok := entry["routes"].([]any); ok {
				delete(routes[0].(map[string]any), "domain")
			}

			file, err := json.Marshal(map[string]any{section: []any{entry}})
			require.NoError(t, err)
			plan, problems := w.plan(string(file))
			require.Empty(t, problems, "problems of %s", file)
			require.Len(t, plan.Changes, 1, "changes of %s", file)

			left := slices.Collect(maps.Keys(keysOf(plan.Changes[0].After).asJSON()))
			assert.Subset(t, []string{"owner", "name", "id", "type", "routes", "pattern", "backend_domain"}, left, "keys after %s", file)
		}
	}
}

func TestOnlyAssertedSkipsTheCheckOfAnExistingDomain(t *testing.T) {
	const uses = "packages: [{owner: acme, name: p, type: file, routes: [], domains: [a.example]}]\n"
	w := newTestCatalog(t)
	state := func() catalog.DomainState { return w.store.View().Claim("acme", "a.example").State }
	w.apply("organizations: [{name: acme}]\ndomains: [{owner: acme, name: a.example, state: pending}]")

	w.apply(uses)
	assert.Equal(t, catalog.Pending, state(), "after a package uses it")
	w.apply("domains: [{owner: acme, name: a.example}]")
	assert.Equal(t, catalog.Pending, state(), "after an entry without state")

	served := newTestCatalog(t)
	served.apply("organizations: [{name: acme}]\ndomains: [{owner: acme, name: a.example}]")
	w.apply(served.export())
	assert.Equal(t, catalog.Asserted, state(), "after the export of a catalog that serves it")
}

func TestEntriesThatDontSayEnoughAreRefused(t *testing.T) {
	const start = `
owner: acme
organizations: [{name: acme}]
packages:
  - {name: p, type: file, domains: [a.example, b.example, c.example], routes: [{incoming_path: /x, domain: a.example}, {incoming_path: /x, domain: b.example}]}
collections:
  - {pattern: acme/*, backend_domain: r.example, public_domain: a.example}
  - {pattern: acme/*, backend_domain: r.example, public_domain: b.example}
`
	w := newTestCatalog(t)
	w.apply(start)

	for entry, want := range map[string]string{
		"packages: [{name: p, type: file, incoming_path: /x}]":                        "/x is served only on a.example and b.example",
		"packages: [{name: p, type: file, incoming_path: /y}]":                        "/y may replace /x, which is served only on a.example",
		"collections: [{pattern: acme/*, backend_domain: r.example}]":                 "set public_domain to one of them",
		"packages: [{name: e, type: event, restricted: true}]":                        "needs a list of tokens",
		"packages: [{name: e, type: event, restricted: false, access_tokens: [abc]}]": "can't have tokens",
	} {
		_, problems := w.plan("owner: acme\n" + entry)
		assertOneProblem(t, problems, want, entry)
	}
}

func TestPruneKeepsTheImagesOfACollectionThatKeepsItsDomain(t *testing.T) {
	w := closedCatalog(t)
	w.apply("packages: [{owner: acme, name: acme/app, type: docker, backend_registry: r.example, domains: [b.example]}]")

	w.opts.Prune = true
	w.applyUnchanged(bareFile)
}

func TestExportWithAnotherOwnerTransfersDomains(t *testing.T) {
	w := closedCatalog(t)
	file := strings.ReplaceAll(w.export(), "owner: acme", "owner: beta")
	w.apply("organizations: [{name: beta}]")

	w.apply(file)

	assert.EqualValues(t, -1, w.store.View().Claim("beta", "b.example").HSTS, "HSTS of the transferred domain")
	w.applyUnchanged(file)
}

func TestARouteKeepsHidingItsOutgoingURL(t *testing.T) {
	const file = "{organizations: [{name: acme}], packages: [{owner: acme, id: p, name: p, type: file, %s}]}"
	for route, want := range map[string]bool{
		`incoming_path: /a, outgoing_url: "https://o.example/b?key=secret"`:                      true,
		`routes: [{incoming_path: /b, outgoing_url: "https://o.example/a?key=secret"}]`:          true,
		`incoming_path: /a, outgoing_url: "https://o.example/a?key=secret", always_proxy: false`: false,
		`incoming_path: /b, outgoing_url: "https://o.example/b"`:                                 false,
		`incoming_path: /a`: false,
	} {
		w := newTestCatalog(t)
		w.apply(fmt.Sprintf(file, `incoming_path: /a, outgoing_url: "https://o.example/a?key=secret", always_proxy: true`))
		w.apply(fmt.Sprintf(file, route))
		assert.Equal(t, want, w.store.View().Package("p").Routes[0].AlwaysProxy, route)
	}
}

func TestADeletedLineClosesAPage(t *testing.T) {
	const file = "{organizations: [{name: acme}], packages: [{owner: acme, id: p, name: p, type: file, incoming_path: /check, kind: check, latest_version: 1, %s}]}"
	for _, left := range []string{"", "listed: ~, public_page: ~"} {
		w := newTestCatalog(t)
		w.apply(fmt.Sprintf(file, "listed: true, public_page: true"))

		w.apply(fmt.Sprintf(file, left))

		p := w.store.View().Package("p")
		assert.False(t, p.Listed, "listed after %q", left)
		assert.False(t, p.TelemetrySettings().PublicPage, "public_page after %q", left)
	}
}
