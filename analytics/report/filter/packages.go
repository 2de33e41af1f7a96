package filter

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Packages finds the packages that somebody names in one request. It isn't safe for concurrent use.
type Packages struct {
	View    *catalog.View
	Owner   string // empty: all owners
	Visible func(*catalog.Package) bool

	ids *catalog.IDs // read when first needed
}

// Matching returns the visible packages that the text can refer to: as an ID, or else as a name, or else as TYPE/NAME.
func (ps *Packages) Matching(text string) []*catalog.Package {
	if p := ps.View.Package(text); ps.has(p) {
		return []*catalog.Package{p}
	}

	found := ps.named(text, catalog.PackageTypes()...)
	kind, name, hasType := strings.Cut(text, "/")
	if hasType && len(found) == 0 {
		found = ps.named(name, catalog.PackageType(kind))
	}
	return found
}

// ID returns the ID of the visible package that the text refers to. The text may be an ID, a unique name, or TYPE/NAME.
func (ps *Packages) ID(text string) (string, error) {
	found := ps.Matching(text)
	switch len(found) {
	case 0:
		return "", fmt.Errorf("%s has no package with this ID or name: %.60q", cmp.Or(ps.Owner, "the gateway"), text)
	case 1:
		return found[0].ID, nil
	}
	return "", fmt.Errorf("%q is the name of several packages; use the ID of one, or TYPE/NAME if their types differ", text)
}

// filterID is like [Packages.ID], but also accepts the ID of a deleted package. Filters may refer to such a package, because its
// events remain.
func (ps *Packages) filterID(text string) (string, error) {
	if ps == nil || uuid.Validate(text) == nil {
		return text, nil
	}

	id, err := ps.ID(text)
	if err != nil && ps.wasDeleted(text) {
		return text, nil
	}
	return id, err
}

func (ps *Packages) wasDeleted(id string) bool {
	if ps.ids == nil {
		ps.ids = ps.View.IDs()
	}

	owner, _ := ps.ids.Deleted(id)
	return owner != "" && ps.has(&catalog.Package{ID: id, Owner: owner})
}

// has reports whether a package may be named. p may be nil.
func (ps *Packages) has(p *catalog.Package) bool {
	if p == nil {
		return false
	}

	isOfOwner := ps.Owner == "" || ps.Owner == p.Owner
	return isOfOwner && ps.Visible(p)
}

// named returns the visible packages that have the given name and one of the given types.
func (ps *Packages) named(name string, types ...catalog.PackageType) (found []*catalog.Package) {
	if ps.Owner == "" {
		for p := range ps.View.Packages() {
			if p.Name == name && slices.Contains(types, p.Type) && ps.has(p) {
				found = append(found, p)
			}
		}
		return found
	}

	for _, t := range types {
		p := ps.View.PackageByName(ps.Owner, t, name)
		if ps.has(p) {
			found = append(found, p)
		}
	}
	return found
}
