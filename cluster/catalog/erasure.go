package catalog

import (
	"cmp"
	"iter"
	"strings"
)

// Erasure removes a variable from all stored and future events of a package or a pixel. It also removes the query parameter of the
// same name from the events' referrers and pages. An erasure is never changed or deleted, even when its package is deleted,
// because events may come back from a spool, another node or a backup.
type Erasure struct {
	ID        string `json:"id"`
	PackageID string `json:"package_id"`         // empty for a pixel
	PixelID   string `json:"pixel_id,omitempty"` // empty for a package
	Variable  string `json:"variable"`

	// LastOwner is the owner of a package or pixel that was deleted before the erasure. Apply can't look up a deleted package, so
	// [View.NewErasure] sets LastOwner and Paths in advance.
	LastOwner string `json:"last_owner,omitempty"`

	// Apply sets these fields from the catalog at that moment, so that all nodes erase the same data, however late they do it.
	CountedAs string   `json:"counted_as,omitempty"` // the variable's entry in [Organization.VariableOverrides]
	Paths     []string `json:"paths,omitempty"`      // the incoming paths of routes that may have the variable

	Meta
}

// NewErasure returns an erasure of a package's variable. p may be a deleted package from [IDs.DeletedPackage].
func (v *View) NewErasure(id string, p *Package, variable string) *Erasure {
	e := &Erasure{ID: id, PackageID: p.ID, Variable: variable}
	if v.Package(p.ID) == nil {
		e.LastOwner = p.Owner
		e.Paths = p.pathsWith(variable)
	}
	return e
}

// NewPixelErasure returns an erasure of a pixel's variable. px may be a deleted pixel from [IDs.DeletedPixel].
func (v *View) NewPixelErasure(id string, px *Pixel, variable string) *Erasure {
	e := &Erasure{ID: id, PixelID: px.ID, Variable: variable}
	if v.Pixel(px.ID) == nil {
		e.LastOwner = px.Owner
	}
	return e
}

// erasedObject is the package or pixel of an erasure.
type erasedObject struct {
	owner, label string
	packageID    string // may be empty for a pixel
}

// objectOf returns the package or pixel of an erasure, or nil if the catalog lacks it.
func (v *View) objectOf(e *Erasure) *erasedObject {
	if px := v.Pixel(e.PixelID); px != nil {
		return &erasedObject{px.Owner, px.label(), px.PackageID}
	}
	if p := v.Package(e.PackageID); p != nil {
		return &erasedObject{p.Owner, p.label(), p.ID}
	}
	return nil
}

// pathsWith returns the package's incoming paths that may contain a variable, for [Erasure.Paths].
func (p *Package) pathsWith(variable string) (paths []string) {
	for _, r := range p.Routes {
		if r.Kind != RegexpRoute && strings.Contains(r.IncomingPath, variable) {
			paths = append(paths, r.IncomingPath)
		}
	}
	return paths
}

// Column returns the name that decides which column of events the variable fills, if any: the variable's
// override, or else its own name.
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

	object := c.tx.objectOf(e)
	switch {
	case e.PackageID != "" && e.PixelID != "":
		c.fail("pixel_id", CodeOperationInvalid, "can't be set together with a package; erase from each separately")
		return
	case object != nil:
		e.LastOwner = ""
	case e.LastOwner != "":
		c.text("last_owner", e.LastOwner, MaxNameBytes)
		object = &erasedObject{e.LastOwner, e.PackageID + e.PixelID, e.PackageID}
	case e.PixelID != "":
		c.fail("pixel_id", CodeNotFound, "no pixel has the ID %s", quoted(e.PixelID))
		return
	default:
		c.fail("package_id", CodePackageNotFound, "no package has the ID %s", quoted(e.PackageID))
		return
	}

	if p := c.tx.Package(e.PackageID); p != nil {
		e.Paths = p.pathsWith(e.Variable)
	}
	e.CountedAs = ""
	if org := c.tx.Organization(object.owner); org != nil {
		e.CountedAs = org.VariableOverrides[e.Variable]
	}

	e.checkOthers(c, object)
}

// checkOthers compares a new erasure with the other corrections of its package or pixel.
func (e *Erasure) checkOthers(c *checker, object *erasedObject) {
	count := 1
	for other := range c.tx.erasuresOfSameObject(e) {
		count++
		if other.Variable == e.Variable && other.ID != e.ID {
			c.fail("variable", CodeDuplicate, "is already erased from %s", quoted(object.label))
		}
	}
	c.count("", count, MaxErasures, "erased variables", "stop sending such variables, or use a new package")

	const needed = "exclusion %s filters by this variable or by what it fills, and would exclude other events without it; delete that exclusion first"
	for x := range c.tx.ExclusionsOf(object.owner) {
		switch {
		case e.breaksByName(x, object):
			c.fail("variable", CodeOperationInvalid, needed, quoted(x.ID))
		case e.breaks(x, object):
			c.failFrom(listMembersFormat, "variable", CodeOperationInvalid, needed, quoted(x.ID))
		}
	}
}

// Erasure returns the erasure with an ID, or nil.
func (v *View) Erasure(id string) *Erasure { return get[Erasure](v, byID, id) }

// Erasures returns the erasures of all packages and pixels, ordered by ID.
func (v *View) Erasures() iter.Seq[*Erasure] { return list[Erasure](v, byID, "") }

// ErasuresOf returns the erasures of a package, ordered by ID.
func (v *View) ErasuresOf(packageID string) iter.Seq[*Erasure] {
	return list[Erasure](v, byPackage, join(packageID, ""))
}

// ErasuresOfPixel returns the erasures that name a pixel, ordered by ID. The erasures of the pixel's package also apply to the
// pixel, but aren't included.
func (v *View) ErasuresOfPixel(pixelID string) iter.Seq[*Erasure] {
	return list[Erasure](v, byPackage, join("", pixelID, ""))
}

// erasuresOfSameObject returns the erasures of the same package or pixel as e.
func (v *View) erasuresOfSameObject(e *Erasure) iter.Seq[*Erasure] {
	if e.PixelID != "" {
		return v.ErasuresOfPixel(e.PixelID)
	}
	return v.ErasuresOf(e.PackageID)
}

// objectKey orders erasures by their package or pixel.
func (e *Erasure) objectKey() string {
	if e.PixelID != "" {
		return join("", e.PixelID, e.ID)
	}
	return join(e.PackageID, e.ID)
}
