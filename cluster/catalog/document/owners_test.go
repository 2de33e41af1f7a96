package document

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// twoOwners has objects of all kinds of acme and of beta.
const twoOwners = `
organizations: [{name: acme}, {name: beta}]
users: [{name: kim}]
networks: [{asn: 64500, network_type: isp}]
packages:
  - {owner: acme, name: a, type: npm, id: package-a}
  - {owner: beta, name: b, type: npm, id: package-b}
collections:
  - {owner: acme, pattern: acme/*, backend_domain: ghcr.io, id: collection-a}
  - {owner: beta, pattern: beta/*, backend_domain: ghcr.io, id: collection-b}
pixels:
  - {owner: acme, name: a, id: pixel-a}
  - {owner: beta, name: b, id: pixel-b}
domains:
  - {owner: acme, name: acme.org, hsts: never}
  - {owner: beta, name: beta.org}
`

// checkProblems plans each key of files. The plan must have one problem that contains the key's value, or none if the value is empty.
func checkProblems(t *testing.T, w *testCatalog, files map[string]string) {
	t.Helper()
	for file, want := range files {
		plan, problems := w.plan(file)
		if want == "" {
			assert.NotNil(t, plan, "plan of the valid file %s; problems: %q", file, problems)
			continue
		}

		assert.Nil(t, plan, "plan of the invalid file %s", file)
		assertOneProblem(t, problems, want, file)
	}
}

// A plan shows the current values of what it changes, so it must not reach the objects of others.
func TestFilesOfUsersReachOnlyTheirOwners(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(twoOwners)
	w.opts.Owner, w.opts.Owns = "acme", func(owner string) bool { return owner == "acme" }
	const owner, id = `"beta" of which you are an admin`, "is not the id of anything that is yours"
	checkProblems(t, w, map[string]string{
		"organizations: [{name: acme}]\npackages: [{name: x, type: npm, id: package-a}]\npixels: [{name: x, id: pixel-a}]": "",

		"organizations: [{name: beta}]":                                            owner,
		"domains: [{owner: beta, name: beta.org}]":                                 owner,
		"packages: [{owner: beta, name: b, type: npm}]":                            owner,
		"collections: [{owner: beta, pattern: beta/*, backend_domain: ghcr.io}]":   owner,
		"pixels: [{owner: beta, name: b}]":                                         owner,
		"packages: [{name: x, type: npm, id: package-b}]":                          id,
		"collections: [{pattern: x/*, backend_domain: ghcr.io, id: collection-b}]": id,
		"pixels: [{name: x, id: pixel-b}]":                                         id,
		"users: [{name: kim}]":                                                     "users are changed by operators",
		"networks: [{asn: 64500, network_type: isp}]":                              "networks are changed by operators",
	})
	w.opts.Owner = "beta"
	checkProblems(t, w, map[string]string{"pixels: [{name: b}]": owner})

	w.opts.Owner = "acme"
	doc := &Document{Pixels: []*Pixel{{Name: "x", PackageID: "package-b"}}} // as in a manifest
	_, problems := doc.Plan(w.store.View(), w.opts)
	require.Len(t, problems, 1, "problems with a pixel of another owner's package")
	assert.Contains(t, problems[0].Message, id, "problems with a pixel of another owner's package")
}

func TestExportOfAnOwnerHasNothingOfOthers(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(twoOwners)
	var file strings.Builder
	require.NoError(t, Export(w.store.View(), &file, "acme"))
	require.NotRegexp(t, "beta|kim|64500", file.String(), "export of acme")

	diff := w.apply(file.String())
	assert.Equal(t, "no changes, 5 unchanged\n", diff, "diff after applying the export:\n%s", &file)
	assert.EqualValues(t, -1, w.store.View().Claim("acme", "acme.org").HSTS, "HSTS of acme.org after applying the export:\n%s", &file)
}

func TestEntriesThatContradictEachOtherOrTheCatalog(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(twoOwners)
	w.opts.Owner = "acme"
	const twice, fixed = "is already in line 1", "which can't be changed"
	checkProblems(t, w, map[string]string{
		"organizations: [{name: x}, {name: x}]":                                                                   twice,
		"users: [{name: x}, {name: x}]":                                                                           twice,
		"domains: [{name: x.org}, {name: x.org}]":                                                                 twice,
		"pixels: [{name: x}, {name: x}]":                                                                          twice,
		"pixels: [{name: x, id: i}, {name: z, id: i}]":                                                            twice,
		"packages: [{name: x, type: npm, id: i}, {name: z, type: npm, id: i}]":                                    twice,
		"networks: [{asn: 1, network_type: isp}, {asn: 1, network_type: hosting}]":                                twice,
		"collections: [{pattern: x/*, backend_domain: a.io}, {pattern: x/*, backend_domain: b.io}]":               twice,
		"collections: [{pattern: x/*, backend_domain: a.io, id: i}, {pattern: z/*, backend_domain: a.io, id: i}]": twice,

		"packages: [{name: a, type: npm, id: i}]":                          fixed,
		"pixels: [{name: a, id: i}]":                                       fixed,
		"collections: [{pattern: acme/*, backend_domain: ghcr.io, id: i}]": fixed,

		"packages: [{name: a, type: hackage}]\npixels: [{name: x, package: a}]":     "has several packages named",
		"packages: [{name: a, type: hackage}]\npixels: [{name: x, package: npm/a}]": "",
		"domains: [{name: x.org, hsts: 1ms}]":                                       "hsts",

		"packages: [{name: x, type: event, incoming_path: /a, routes: []}]":                     "also has routes",
		"packages: [{name: x, type: python, mirrors: [{origin: 'https://a.example/simple/'}]}]": "list the clients",
		"packages: [{name: x, type: event, access_tokens: [a, a]}]":                             "",
		"pixels: [{name: x, package: a, package_id: package-a}]":                                "can't be used together",
		"pixels: [{name: x, package: b}]":                                                       "acme has no package named",
	})
	w.opts.Check = func(cmd *catalog.Command, _ []*catalog.Error) []*catalog.Error {
		return []*catalog.Error{{Op: len(cmd.Ops) - 1, Field: "name", Message: "reserved for " + cmd.Actor.Kind}}
	}
	checkProblems(t, w, map[string]string{"pixels: [{name: x}, {name: z}]": "pixels[1].name: reserved for local"})
	w.opts.Prune = true
	checkProblems(t, w, map[string]string{"organizations: [{name: acme}]": "deleting domain acme/acme.org: reserved"})
}

func TestPlanFailsIfTheCatalogChangedMeanwhile(t *testing.T) {
	for _, file := range []string{"organizations: [{name: acme, website: new.org}]", "owner: acme\npixels: [{name: a, id: pixel-a}]"} {
		w := newTestCatalog(t)
		w.apply(twoOwners)
		w.opts.Prune = !strings.Contains(file, "website")
		plan, _ := w.plan(file)
		w.opts.Prune = false
		w.apply("organizations: [{name: acme, website: other.org}]\npackages: [{owner: acme, name: a, type: npm, website: other.org}]")
		result, _ := w.store.Apply(plan.Commands(0, w.newID)[0])
		require.Len(t, result.Errors, 1, "errors of the outdated plan for %s", file)
		assert.Equal(t, catalog.CodeVersionMismatch, result.Errors[0].Code, "outdated plan for %s: %v", file, result.Err())
	}
}

// Imports name objects by the IDs of another service, which may have been reused there.
func TestSoftIDsYieldToNames(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(twoOwners)
	soft := func(id, name string) *Package {
		return &Package{ID: id, Owner: "acme", Name: name, Type: catalog.NPM, SoftID: true}
	}
	doc := &Document{
		Organizations: []Organization{{Name: "kim", IfMissing: true}},
		Packages:      []*Package{soft("package-a", "new"), soft("other", "a")},
	}
	plan, problems := doc.Plan(w.store.View(), w.opts)
	require.Empty(t, problems, "problems")
	require.Len(t, plan.Changes, 1, "planned changes")
	assert.Equal(t, Create, plan.Changes[0].Action, "planned action")
	assert.Equal(t, "acme/npm/new", plan.Changes[0].Name, "name of the created package")
	assert.Equal(t, 1, plan.Unchanged, "unchanged objects")
}

func TestDiffShowsAChangedOrderAndIsSafeForTerminals(t *testing.T) {
	w := newTestCatalog(t)
	file := func(first, second, description string) string {
		return fmt.Sprintf("organizations: [{name: acme, description: %q}]\npackages: [{owner: acme, name: a, type: event, routes: [{incoming_path: %s}, {incoming_path: %s}]}]", description, first, second)
	}
	w.apply(file("/a", "/b", ""))
	plan, _ := w.plan(file("/b", "/a", "a\n"+strings.Repeat("é", 200)))
	var diff strings.Builder
	require.NoError(t, plan.WriteDiff(&diff))
	checkLines(t, strings.Split(diff.String(), "\n"),
		"~ organization acme",
		"+   description: \"a\\n"+strings.Repeat("é", 156)+"…",
		"~ package acme/event/a",
		"-   order of routes, domains or files: previous order",
		"+   order of routes, domains or files: order in the file",
		"0 to create, 2 to update, 0 to delete, 0 unchanged", "")
}
