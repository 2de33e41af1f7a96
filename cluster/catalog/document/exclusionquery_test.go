package document

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func refuseFilters(string) (string, error) { return "", errors.New("no such value") }

func TestEntriesOfExistingExclusionsAreNotReadAgain(t *testing.T) {
	file := func(owner, entries string) string {
		return "organizations: [{name: acme}, {name: globex}]\nowner: " + owner +
			"\npackages: [{name: kite, type: npm, id: p-kite}]\nexclusions: [" + entries + "]"
	}
	const (
		ofAcme    = "{owner: acme, query: arch=x64}"
		ofPackage = "{package: kite, query: arch=x64}"
		ofDeleted = "{package_id: 01a20f00-0000-7000-8000-000000000001, query: arch=x64}"
	)

	for name, c := range map[string]struct{ before, owner, after string }{
		"unchanged":                  {"{query: arch=x64&package=kite}", "acme", "{query: arch=x64&package=kite}"},
		"with another reason":        {ofAcme, "acme", "{query: arch=x64, reason: Tests}"},
		"of a deleted package":       {ofDeleted, "acme", ofDeleted},
		"following its package":      {ofPackage, "globex", ofPackage},
		"following all packages":     {"{query: arch=x64}", "globex", "{query: arch=x64}"},
		"copied by a transfer":       {ofAcme, "globex", ofAcme},
		"listed along with its copy": {ofAcme, "globex", ofAcme + ", " + ofPackage},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestCatalog(t)
			w.apply(file("acme", c.before))

			w.opts.ReadFilters, w.opts.Prune = refuseFilters, true
			w.apply(file(c.owner, c.after))
			w.applyUnchanged(file(c.owner, c.after))
			w.applyUnchanged(w.export())
		})
	}

	for _, entry := range []string{ofPackage, "{query: arch=x64, to: 2026-01-31}", "{owner: globex, query: arch=x64}"} {
		w := newTestCatalog(t)
		w.apply(file("acme", ofAcme))

		w.opts.ReadFilters = refuseFilters
		_, problems := w.plan(file("acme", entry))
		assertOneProblem(t, problems, "exclusions[0].query: no such value", "the new exclusion "+entry)
	}
}

func TestEntriesOfInheritedExclusionsAreNotReadAgain(t *testing.T) {
	const file = rocketOfAcme + "exclusions: [{query: arch=x64}]"
	w := newTestCatalog(t)
	w.apply(file)
	for _, ref := range []catalog.Ref{{Kind: catalog.KindPackage, ID: "p-rocket"}, {Kind: catalog.KindOrganization, ID: w.store.View().OwnerID("acme")}} {
		result, _ := w.store.Apply(catalog.NewCommand(now, operator, catalog.Op{Delete: &ref}))
		require.NoError(t, result.Err())
	}

	w.opts.ReadFilters = refuseFilters
	w.apply(file)
	checkLines(t, w.exclusions(), "acme query=arch=x64")
}
