package document

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const (
	rocketOfAcme = "owner: acme\norganizations: [{name: acme}]\npackages: [{name: rocket, type: npm, id: p-rocket}]\n"

	someExclusions = `exclusions:
  - {query: version=cheap-watches&package!=rocket, reason: Spam}
  - {query: client=curl, package: rocket, from: 2026-12-01, to: 2026-12-02T14:00:00Z}
  - {import: an-import}
  - {cidr: 192.0.2.7/24, package: npm/rocket}
`
)

func (w *testCatalog) exclusions() (names []string) {
	for x := range w.store.View().Exclusions() {
		names = append(names, exclusionName(x))
	}
	slices.Sort(names)
	return names
}

func TestExclusionsAreIdentifiedByTheirEvents(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(rocketOfAcme + someExclusions)
	checkLines(t, w.exclusions(),
		"acme cidr=192.0.2.0/24 package_id=p-rocket",
		"acme import=an-import",
		"acme query=client=curl package_id=p-rocket from=2026-12-01 to=2026-12-02T14:00:00Z",
		"acme query=version=cheap-watches&package!=p-rocket")
	w.applyUnchanged(rocketOfAcme + someExclusions)

	diff := w.apply(rocketOfAcme + strings.Replace(someExclusions, "Spam", "Scanner", 1))
	checkLines(t, strings.Split(diff, "\n"), "~ exclusion acme query=version=cheap-watches&package!=p-rocket",
		"-   reason: Spam", "+   reason: Scanner", "0 to create, 1 to update, 0 to delete, 5 unchanged", "")
}

func TestExclusionsArePrunedOnlyIfTheFileHasTheirKey(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(rocketOfAcme + someExclusions)
	w.apply("organizations: [{name: globex}]\nexclusions: [{owner: globex, query: version=1}]")
	w.applyUnchanged(rocketOfAcme + "exclusions: []")

	w.opts.Prune = true
	w.applyUnchanged(rocketOfAcme)
	w.apply(rocketOfAcme + "exclusions: [{import: an-import}]")
	checkLines(t, w.exclusions(), "acme import=an-import", "globex query=version=1")
	w.apply(rocketOfAcme + "exclusions: []")
	checkLines(t, w.exclusions(), "globex query=version=1")
}

func TestExportedExclusionsApplyToBothClusters(t *testing.T) {
	const id = "01a20f00-0000-7000-8000-000000000001"
	w := newTestCatalog(t)
	w.apply(strings.Replace(rocketOfAcme, "p-rocket", id, 1) + someExclusions)
	w.opts.Prune = true
	w.applyUnchanged(w.export())

	other := newTestCatalog(t)
	other.apply(w.export())
	checkLines(t, other.exclusions(), w.exclusions()...)

	result, _ := w.store.Apply(catalog.NewCommand(now, operator, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: id}}))
	require.NoError(t, result.Err())
	w.applyUnchanged(w.export())

	other = newTestCatalog(t)
	other.opts.Prune = true
	other.apply(w.export())
	other.applyUnchanged(w.export())
	checkLines(t, other.exclusions(),
		"acme import=an-import",
		"acme query=client=curl&package="+id+" from=2026-12-01 to=2026-12-02T14:00:00Z",
		"acme query=version=cheap-watches&package!="+id)
}

func TestExclusionsFollowATransferredPackage(t *testing.T) {
	file := func(owner, reason string) string {
		return "organizations: [{name: acme}, {name: globex}]\nowner: " + owner +
			"\npackages: [{name: rocket, type: npm, id: p-rocket}]\nexclusions: [{package: rocket, query: version=1, reason: " + reason + "}]"
	}
	w := newTestCatalog(t)
	w.opts.Prune = true
	w.apply(file("acme", "Spam"))
	w.apply(file("globex", "Spam"))
	checkLines(t, w.exclusions(), "globex query=version=1 package_id=p-rocket")

	w.apply(file("acme", "Scanner"))
	w.applyUnchanged(file("acme", "Scanner"))
}

func TestErrorsInExclusions(t *testing.T) {
	for entries, want := range map[string]string{
		"{query: vresion=1}":                  `exclusions[0].query: "vresion" is not a filter`,
		"{query: package!=rockt}":             `exclusions[0].query: acme has no package named "rockt"`,
		"{package: rockt}":                    `exclusions[0].package: acme has no package named "rockt"`,
		"{from: 1 May}":                       `exclusions[0].from: "1 May" is not a date`,
		"{reason: Spam}":                      "select the events to exclude",
		"{filter: version=1}":                 "query",
		"{import: a}, {import: a, reason: b}": "this exclusion is already in line 4",
		"{owner: globex, import: a}":          "of which you are an admin",
	} {
		w := newTestCatalog(t)
		w.opts.Owns = func(owner string) bool { return owner == "acme" }
		if _, problems := w.plan(rocketOfAcme + "exclusions: [" + entries + "]"); !strings.Contains(strings.Join(problems, "\n"), want) {
			t.Errorf("%s: got %q, want %q", entries, problems, want)
		}
	}
}

func TestPruningKeepsTheCopiesOfATransfer(t *testing.T) {
	file := func(owner string) string {
		return "organizations: [{name: acme}, {name: globex}]\npackages: [{owner: " + owner + ", name: kite, type: npm, id: p-kite}]\n" +
			"exclusions: [{owner: acme, query: version=junk}]"
	}
	w := newTestCatalog(t)
	w.opts.Prune = true
	w.apply(file("acme"))
	w.apply(file("globex"))
	w.applyUnchanged(file("globex"))
	checkLines(t, w.exclusions(), "acme query=version=junk", "globex query=version=junk package_id=p-kite")
}

func TestAFileCreatesADeletedOwnerAgainWithItsCountsAndExclusions(t *testing.T) {
	const file = "owner: acme\norganizations: [{name: acme}]\npackages: [{name: kite, type: npm}]\n"
	w := newTestCatalog(t)
	w.apply(file + "exclusions: [{query: version=junk}, {import: march}]")
	id := w.store.View().PackageByName("acme", catalog.NPM, "kite").ID
	for _, ref := range []catalog.Ref{{Kind: catalog.KindPackage, ID: id}, {Kind: catalog.KindOrganization, ID: w.store.View().OwnerID("acme")}} {
		result, _ := w.store.Apply(catalog.NewCommand(now, operator, catalog.Op{Delete: &ref}))
		require.NoError(t, result.Err())
	}

	w.apply(file + "exclusions: [{import: march}]")
	checkLines(t, w.exclusions(), "acme import=march", "acme query=version=junk")
	view := w.store.View()
	assert.NotNil(t, view.Package(id), "recreated package under its old ID")
	assert.Empty(t, view.InheritedExclusions(), "inherited exclusions")
}

func TestExportsNameTheErasuresOfTheirOwners(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(rocketOfAcme)
	erasure := catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p-rocket", Variable: "login"}}
	result, _ := w.store.Apply(catalog.NewCommand(now, catalog.Actor{Kind: "local", Operator: true}, erasure))
	require.NoError(t, result.Err())

	w.applyUnchanged(w.export())
	warnings := strings.Join(ErasureWarnings(w.store.View(), "acme"), "")
	if !strings.Contains(warnings, `variable "login" of npm package "acme/rocket"`) {
		t.Errorf("the erasure is missing in %q", warnings)
	}
	checkLines(t, ErasureWarnings(w.store.View(), "globex"))
}
