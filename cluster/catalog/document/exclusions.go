package document

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// Exclusion is a desired exclusion. It has no ID, because the events that it selects identify it.
type Exclusion struct {
	catalog.Exclusion
	Position Position

	// Package is as in [Pixel].
	Package string
}

func (p *parser) exclusion(m *syntax.Mapping) {
	x := new(Exclusion)
	p.owners = append(p.owners, &x.Owner)
	e := p.begin(m, &x.Position)
	e.read(&x.Exclusion, "owner", "query", "import", "cidr", "package_id", "from", "to", "reason")
	if cidr, err := catalog.CanonicalCIDR(x.CIDR); err == nil {
		x.CIDR = cidr // the catalog reports errors in other ranges
	}

	x.Package = e.packageName(x.PackageID)
	e.end(map[string]string{"filter": "query", "filters": "query", "network": "cidr", "since": "from", "until": "to"})
	p.doc.Exclusions = append(p.doc.Exclusions, x)
}

// planExclusions plans the file's exclusions. Unlisted exclusions are pruned only if the file contains the key exclusions.
// Otherwise, an author who doesn't know about them would bring excluded events back.
func (p *planner) planExclusions() {
	existing := p.existingExclusions()
	var listed []*catalog.Exclusion
	for _, x := range p.doc.Exclusions {
		desired := x.Exclusion
		desired.Owner = p.addOwner(x.Owner, &x.Position)
		valid := desired.Owner != "" && p.resolvePackages(x, &desired) && p.readQuery(&desired, existing[desired.Owner], &x.Position)
		if valid {
			p.planExclusion(&desired, &x.Position)
			listed = append(listed, &desired)
		}
	}

	if !p.opts.Prune || !p.doc.sections["exclusions"] {
		return
	}
	for _, owner := range slices.Sorted(maps.Keys(p.owners)) {
		for x := range p.view.ExclusionsOf(owner) {
			if !copiesOneOf(x, listed) {
				p.drop(catalog.KindExclusion, x.ID, exclusionName(x), x, x.Version)
			}
		}
	}
}

// copiesOneOf reports whether x is the copy that a package's transfer makes of another owner's entry. If the copy were pruned,
// applying the same file a second time would bring the excluded events back.
func copiesOneOf(x *catalog.Exclusion, entries []*catalog.Exclusion) bool {
	if x.PackageID == "" || x.Reason != "" {
		return false
	}
	return slices.ContainsFunc(entries, func(entry *catalog.Exclusion) bool {
		if entry.Owner == x.Owner || entry.PackageID != "" {
			return false
		}
		copied := entry.CopyFor(x.Owner, x.PackageID)
		return copied != nil && copied.SameEvents(x)
	})
}

func (p *planner) planExclusion(desired *catalog.Exclusion, pos *Position) {
	current := p.currentExclusion(desired)

	// The file is from another cluster, where the package was deleted. Its events may still be restored here.
	lacksPackage := desired.PackageID != "" && p.plannedOwner(desired.PackageID) != desired.Owner
	if current == nil && lacksPackage {
		moved := movePackageToQuery(desired)
		if !moved {
			p.unchanged++
			return
		}
		current = p.currentExclusion(desired)
	}

	unique := p.register(pos, "", "exclusion", exclusionName(desired))
	if !unique {
		return
	}

	if current != nil {
		desired.ID, desired.Meta, desired.QueryFormat = current.ID, current.Meta, current.QueryFormat
		desired.Followed, desired.PendingNames = current.Followed, current.PendingNames
	} else {
		desired.ID, desired.QueryFormat = p.opts.NewID(), catalog.QueryFormat(desired.Query)
	}
	p.put(catalog.Op{Exclusion: desired}, exclusionName(desired), current, desired, desired.Version, step{pos: pos, rank: rankExclusion})
}

// currentExclusion returns the stored exclusion that selects the same events as desired, or nil. If the exclusion follows its
// package to another owner, it is returned with the new owner.
func (p *planner) currentExclusion(desired *catalog.Exclusion) *catalog.Exclusion {
	owner := desired.Owner
	k := p.view.Package(desired.PackageID)
	followsPackage := k != nil && desired.CIDR == "" && p.plannedOwner(k.ID) == owner
	if followsPackage {
		owner = k.Owner
	}

	for x := range p.view.ExclusionsOf(owner) {
		moved := *x
		moved.Owner = desired.Owner
		if moved.SameEvents(desired) {
			return &moved
		}
	}
	return nil
}

// plannedOwner returns the owner that a package has after the plan, or "" if it is unknown.
func (p *planner) plannedOwner(packageID string) string {
	k := cmp.Or(p.packagesByID[packageID], p.view.Package(packageID))
	if k == nil {
		return ""
	}
	return k.Owner
}

// movePackageToQuery replaces the exclusion's PackageID by a filter in its query, because a filter may name a deleted package. It
// returns false if the exclusion can't have such a filter.
func movePackageToQuery(x *catalog.Exclusion) bool {
	filters, _ := url.ParseQuery(x.Query) // the catalog reports errors
	if x.Import != "" || x.CIDR != "" || filters.Has("package") {
		return false
	}

	x.Query = strings.TrimPrefix(x.Query+"&package="+url.QueryEscape(x.PackageID), "&")
	x.PackageID = ""
	return true
}

// resolvePackages replaces the names of packages by their IDs, also in the query. It returns false after an error.
func (p *planner) resolvePackages(x *Exclusion, desired *catalog.Exclusion) (ok bool) {
	if x.Package != "" {
		desired.PackageID, ok = p.resolvePackage(desired.Owner, x.Package, &x.Position, "package_id")
		if !ok {
			return false
		}
	}

	var err error
	desired.Query, err = catalog.ReplaceFilterValues(desired.Query, func(name, value string) (string, error) {
		if name != "package" || value == "" || p.isPackageID(desired.Owner, value) {
			return value, nil
		}
		id, ok := p.resolvePackage(desired.Owner, value, &x.Position, "query")
		if !ok {
			return "", errUnresolved
		}
		return id, nil
	})
	return err == nil
}

// errUnresolved ends the resolution of a query. [planner.resolvePackage] has reported the cause.
var errUnresolved = errors.New("unresolved package name")

// isPackageID reports whether a value is the ID of one of an owner's packages, which may have been deleted.
func (p *planner) isPackageID(owner, value string) bool {
	if uuid.Validate(value) == nil || p.plannedOwner(value) == owner {
		return true
	}
	lastOwner, _ := p.ids().Deleted(value)
	return lastOwner == owner
}

// exclusionName returns a name made of the exclusion's owner and the fields that select its events.
func exclusionName(x *catalog.Exclusion) string {
	name := x.Owner
	for _, k := range keysOf(x) {
		if k.name != "owner" && k.name != "reason" {
			name += fmt.Sprintf(" %s=%s", k.name, k.value)
		}
	}
	return name
}
