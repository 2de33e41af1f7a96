package filter

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Packages finds the packages that somebody names in one request. It isn't safe for concurrent use.
type Packages struct {
	View    *catalog.View
	Owner   string // empty or [catalog.AllMine]: all owners
	Visible func(*catalog.Package) bool

	ids *catalog.IDs // read when first needed
}

// Find returns the visible package that the text names, or nil, by the rule of [catalog.PackageLookup]. An ID always names its
// package, because links and stored filters contain IDs.
func (ps *Packages) Find(text string) (*catalog.Package, error) {
	if p := ps.View.Package(text); ps.has(p) {
		return p, nil
	}
	return catalog.PackageLookup{ByName: ps.named}.Find(text)
}

// ID returns the ID of the package that [Packages.Find] finds, or an error if there is none.
func (ps *Packages) ID(text string) (string, error) {
	p, err := ps.Find(text)
	switch {
	case err != nil:
		return "", fmt.Errorf("%.60q: %w", text, err)
	case p == nil:
		return "", fmt.Errorf("%s has no package with this ID or name: %.60q", cmp.Or(catalog.OrAll(ps.Owner), "the gateway"), text)
	}
	return p.ID, nil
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

	isOfOwner := catalog.OrAll(ps.Owner) == "" || ps.Owner == p.Owner
	return isOfOwner && ps.Visible(p)
}

// named returns the visible packages that have a name.
func (ps *Packages) named(name string) (found []*catalog.Package) {
	if catalog.OrAll(ps.Owner) != "" {
		return slices.DeleteFunc(ps.View.PackagesNamed(ps.Owner, name), func(p *catalog.Package) bool { return !ps.has(p) })
	}

	for p := range ps.View.Packages() {
		if p.Name == name && ps.has(p) {
			found = append(found, p)
		}
	}
	return found
}
