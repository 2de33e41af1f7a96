package catalog

import (
	"cmp"
	"iter"
	"strings"
)

// Erasure removes a variable from all events of a package, stored and new ones. It is never changed or deleted, not even
// with its package, because events may return from a spool, another node or a backup.
type Erasure struct {
	ID        string `json:"id"`
	PackageID string `json:"package_id"`
	Variable  string `json:"variable"`

	// LastOwner is the owner of a package that was deleted before the erasure. Apply doesn't know such a package, so
	// [View.NewErasure] sets this and Paths. Since format 8.
	LastOwner string `json:"last_owner,omitempty"`

	// Apply sets these from the catalog of that moment, so that all nodes erase the same, whenever they do it.
	CountedAs string   `json:"counted_as,omitempty"` // its entry in [Organization.VariableOverrides]
	Paths     []string `json:"paths,omitempty"`      // the incoming paths of routes that may have the variable

	Meta
}

// NewErasure returns the erasure of a variable from a package, which may be one of [IDs.DeletedPackage].
func (v *View) NewErasure(id string, p *Package, variable string) *Erasure {
	e := &Erasure{ID: id, PackageID: p.ID, Variable: variable}
	if v.Package(p.ID) == nil {
		e.LastOwner = p.Owner
		e.Paths = p.pathsWith(variable)
	}
	return e
}

// pathsWith returns [Erasure.Paths].
func (p *Package) pathsWith(variable string) (paths []string) {
	for _, r := range p.Routes {
		if r.Kind != RegexpRoute && strings.Contains(r.IncomingPath, variable) {
			paths = append(paths, r.IncomingPath)
		}
	}
	return paths
}

// Column returns the name under which the variable fills a column of events, if it is one of theirs: its own, or its override.
func (e *Erasure) Column() string { return cmp.Or(e.CountedAs, e.Variable) }

// filledFilters are the filters whose values a variable fills, by [Erasure.Column].
var filledFilters = map[string][]string{
	"version":  {"version", "major_version", "minor_version"},
	"page":     {"page"},
	"platform": {"platform", "arch"},
	"os":       {"platform", "arch"},
	"arch":     {"arch"},
}

func (e *Erasure) kind() Kind    { return KindErasure }
func (e *Erasure) id() string    { return e.ID }
func (e *Erasure) label() string { return e.Variable }

func (e *Erasure) checkDelete(c *checker) {
	c.fail("", CodeOperationInvalid, "an erasure can't be undone")
}

func (e *Erasure) check(c *checker, before object) {
	if before != nil {
		c.fail("", CodeOperationInvalid, "an erasure can't be changed")
	}
	if !c.tx.actor.isPerson() {
		c.fail("", CodeForbidden, "a token can't erase a variable; use the package's page, or the command line on a node")
	}
	c.required("variable", e.Variable, MaxNameBytes)

	p := c.tx.Package(e.PackageID)
	switch {
	case p != nil:
		e.LastOwner = ""
		e.Paths = p.pathsWith(e.Variable)
	case e.LastOwner != "":
		c.text("last_owner", e.LastOwner, MaxNameBytes)
		p = &Package{ID: e.PackageID, Owner: e.LastOwner, Name: e.PackageID}
	default:
		c.fail("package_id", CodePackageNotFound, "no package has the ID %s", quoted(e.PackageID))
		return
	}

	e.CountedAs = ""
	if org := c.tx.Organization(p.Owner); org != nil {
		e.CountedAs = org.VariableOverrides[e.Variable]
	}

	e.checkOthers(c, p)
}

// checkOthers compares a new erasure with the other corrections of its package.
func (e *Erasure) checkOthers(c *checker, p *Package) {
	count := 1
	for other := range c.tx.ErasuresOf(p.ID) {
		count++
		if other.Variable == e.Variable && other.ID != e.ID {
			c.fail("variable", CodeDuplicate, "is already erased from %s", quoted(p.label()))
		}
	}
	c.count("", count, MaxErasures, "erased variables", "stop sending such variables, or use a new package")

	for x := range c.tx.ExclusionsOf(p.Owner) {
		if e.breaks(x, p) {
			c.fail("variable", CodeOperationInvalid, "exclusion %s filters by this variable or by what it fills, and would exclude other events without it; delete that exclusion first", quoted(x.ID))
		}
	}
}

// Erasure returns the erasure with an ID, or nil.
func (v *View) Erasure(id string) *Erasure { return get[Erasure](v, byID, id) }

// Erasures returns those of all packages, ordered by ID.
func (v *View) Erasures() iter.Seq[*Erasure] { return list[Erasure](v, byID, "") }

// ErasuresOf returns the erasures of a package, ordered by ID.
func (v *View) ErasuresOf(packageID string) iter.Seq[*Erasure] {
	return list[Erasure](v, byPackage, join(packageID, ""))
}
