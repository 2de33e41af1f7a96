package document

import (
	"fmt"
	"slices"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// A catalog file has no erasures: they can't be undone, so they need a person, and files are applied by programs.
// An export names them instead.

// ErasureWarnings returns a warning if the export for these owners, or for all, leaves erasures out.
func ErasureWarnings(view *catalog.View, owners ...string) []string {
	erased := erasedVariables(view, owners)
	if len(erased) == 0 {
		return nil
	}

	which := erased[0]
	if len(erased) > 1 {
		which += fmt.Sprintf(" and %d more, which the comment at the file's end lists", len(erased)-1)
	}
	return []string{"a catalog file has no erasures, so another installation would record " + which + "; run `tallygate create erasure` there"}
}

// erasures writes a comment with the erased variables.
func (e *exporter) erasures(erased []string) {
	if len(erased) == 0 {
		return
	}

	e.print("\n# Applying this file doesn't erase variables. In another installation, run \"tallygate create erasure\" for:\n")
	for _, line := range erased {
		e.print("#   ", line, "\n")
	}
}

// erasedVariables describes the erasures of the owners' packages, also of deleted ones.
func erasedVariables(view *catalog.View, owners []string) (lines []string) {
	ids := sync.OnceValue(view.IDs)
	for e := range view.Erasures() {
		p := view.Package(e.PackageID)
		if p == nil {
			p = ids().DeletedPackage(e.PackageID)
		}

		switch {
		case p == nil && len(owners) == 0:
			lines = append(lines, fmt.Sprintf("variable %q of the package with the ID %q", e.Variable, e.PackageID))
		case p != nil && (len(owners) == 0 || slices.Contains(owners, p.Owner)):
			lines = append(lines, fmt.Sprintf("variable %q of %s package %q", e.Variable, p.Type, p.Owner+"/"+p.Name))
		}
	}
	return lines
}
