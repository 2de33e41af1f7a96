package document

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// This file exports helpers for schema_test.go, which is an external test because package schema imports this package.

const FullFile = fullFile

// ProblemsOf returns the errors of applying a file to a catalog with one organization, which is the default owner.
func ProblemsOf(t *testing.T, file string) []string {
	w := newTestCatalog(t)
	w.apply("organizations: [{name: acme}]")
	w.opts.Owner = "acme"

	_, problems := w.plan(file)
	return problems
}

// ExportAfter returns the export of a new catalog to which a file was applied.
func ExportAfter(t *testing.T, file string) string {
	w := newTestCatalog(t)
	w.apply(file)

	var exported strings.Builder
	require.NoError(t, Export(w.store.View(), &exported))
	return exported.String()
}

// StayingKeys returns the names of the keys that stay in a kind of entry.
func StayingKeys(kind string) (names []string) {
	stated := map[string][]statedKey{
		"organization": statedOfOrganizations, "domain": statedOfDomains, "pixel": statedOfPixels,
		"collection": statedOfCollections, "package": statedOfPackages,
	}[kind]
	for _, k := range stated {
		if staysIfOmitted(catalog.Kind(kind), k.name, stated) {
			names = append(names, k.name)
		}
	}
	return names
}
