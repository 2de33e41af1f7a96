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

// erasedVariables describes the erasures of the owners' packages and pixels, also of deleted ones.
func erasedVariables(view *catalog.View, owners []string) (lines []string) {
	ofAllOwners := len(owners) == 0
	ids := sync.OnceValue(view.IDs)

	for e := range view.Erasures() {
		owner, object := describeErased(view, ids, e)
		if ofAllOwners || slices.Contains(owners, owner) {
			lines = append(lines, fmt.Sprintf("variable %q of %s", e.Variable, object))
		}
	}
	return lines
}

// describeErased names the package or pixel of an erasure. Its owner is empty if it is unknown.
func describeErased(view *catalog.View, ids func() *catalog.IDs, e *catalog.Erasure) (owner, object string) {
	if e.PixelID != "" {
		px := view.Pixel(e.PixelID)
		if px == nil {
			px = ids().DeletedPixel(e.PixelID)
		}
		if px == nil {
			return "", fmt.Sprintf("the pixel with the ID %q", e.PixelID)
		}
		return px.Owner, fmt.Sprintf("pixel %q", px.Owner+"/"+px.Name)
	}

	p := view.Package(e.PackageID)
	if p == nil {
		p = ids().DeletedPackage(e.PackageID)
	}
	if p == nil {
		return "", fmt.Sprintf("the package with the ID %q", e.PackageID)
	}
	return p.Owner, fmt.Sprintf("%s package %q", p.Type, p.Owner+"/"+p.Name)
}
