package document

import (
	"fmt"
	"slices"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// A catalog file has no erasures: they can't be undone, so they need a person, and files are applied by programs.
// An export warns of them instead.

// maxNamedErasures limits the warnings, which must fit into the header of a response.
const maxNamedErasures = 20

// ErasureWarnings returns a warning for each erasure that the export for these owners, or for all, leaves out.
func ErasureWarnings(view *catalog.View, owners ...string) (warnings []string) {
	erased := erasedVariables(view, owners)
	more := len(erased) - maxNamedErasures
	if more > 0 {
		erased = append(erased[:maxNamedErasures], fmt.Sprintf("%d more, which `tallygate get erasures OWNER` lists", more))
	}

	for _, which := range erased {
		warnings = append(warnings, "a catalog file has no erasures, so another installation would record "+which+"; run `tallygate create erasure` there")
	}
	return warnings
}

// erasedVariables describes the erasures of the owners' packages, also of deleted ones.
func erasedVariables(view *catalog.View, owners []string) (lines []string) {
	ofAllOwners := len(owners) == 0
	ids := sync.OnceValue(view.IDs)

	for e := range view.Erasures() {
		p := view.Package(e.PackageID)
		if p == nil {
			p = ids().DeletedPackage(e.PackageID)
		}

		switch {
		case p == nil && ofAllOwners:
			lines = append(lines, fmt.Sprintf("variable %q of the package with the ID %q", e.Variable, e.PackageID))
		case p == nil:
			// Its owner is unknown.
		case ofAllOwners || slices.Contains(owners, p.Owner):
			lines = append(lines, fmt.Sprintf("variable %q of %s package %q", e.Variable, p.Type, p.Owner+"/"+p.Name))
		}
	}
	return lines
}
