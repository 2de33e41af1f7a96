package api

import (
	"cmp"
	"iter"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Erasure permanently removes a variable from all events of a package or a pixel.
type Erasure struct {
	ID        string `json:"id"`
	PackageID string `json:"package_id" doc:"Empty for a pixel"`
	Package   string `json:"package" doc:"Name of the package"`
	PixelID   string `json:"pixel_id,omitempty"`
	Pixel     string `json:"pixel,omitempty" doc:"Name of the pixel"`
	Variable  string `json:"variable"`
	Note      string `json:"note" doc:"When the variable leaves the nodes, and which copies keep it"`
	CreatedAt Time   `json:"created_at"`
}

// ErasureBody is the request body to erase a variable.
type ErasureBody struct {
	Package  string `json:"package,omitempty" doc:"ID of the package, or its name if it is unique. It may be deleted"`
	Pixel    string `json:"pixel,omitempty" doc:"Instead of a package: ID or name of a pixel. It may be deleted"`
	Variable string `json:"variable,omitempty" doc:"Name of the variable, such as email. Referrers and pages lose the parameter of this name"`
}

var erasures = resource[catalog.Erasure, Erasure]{
	show: showErasure,
	put:  func(e *catalog.Erasure) catalog.Op { return catalog.Op{Erasure: e} },
}

func (a *API) erasures() {
	const tag, path = "Corrections", "/v1/owners/{owner}/erasures"
	list(a, erasures, operation{subject: ofOwner, path: path, id: "getErasures", summary: "List the variables that are erased from an owner's packages and pixels", tag: tag, ours: true}, erasuresOfOwner)
	register(a, operation{
		method: http.MethodPost, status: http.StatusCreated, subject: ofOwner, path: path, id: "createErasure", tag: tag, ours: true, deletedOwners: true, check: needPerson,
		summary: "Erase a variable from all events of a package or pixel. It can't be undone, so only a person can do it, on the package's page or on a node",
	}, createErasure)
	register(a, operation{
		method: http.MethodPost, scope: catalog.ScopeRead, subject: ofOwner, path: path + "/preview", id: "previewErasure", tag: tag, ours: true, deletedOwners: true,
		summary: "Count the stored events that have a variable, and list similar variables, without erasing it", statuses: []int{http.StatusServiceUnavailable},
	}, previewErasure)
}

func showErasure(c *Call, e *catalog.Erasure) Erasure {
	shown := Erasure{ID: e.ID, PackageID: e.PackageID, PixelID: e.PixelID, Variable: e.Variable, Note: display.ErasureNote, CreatedAt: Time(e.CreatedAt)}
	if p := c.erasedPackage(e); p != nil {
		shown.Package = p.Name
	}
	if px := c.ownPixel(e.PixelID); px != nil {
		shown.Pixel = px.Name
	}
	return shown
}

func erasuresOfOwner(c *Call) iter.Seq[*catalog.Erasure] {
	return only(c.view.Erasures(), func(e *catalog.Erasure) bool {
		if e.PixelID != "" {
			return c.ownPixel(e.PixelID) != nil
		}
		p := c.erasedPackage(e)
		return p != nil && p.Owner == c.owner
	})
}

// ownPixel returns the owner's pixel with an ID, or nil. It also finds deleted pixels, because their events may still be stored.
func (c *Call) ownPixel(id string) *catalog.Pixel {
	if id == "" {
		return nil
	}

	px := c.view.Pixel(id)
	if px == nil {
		px = c.view.IDs().DeletedPixel(id)
	}
	if px == nil || px.Owner != c.owner {
		return nil
	}
	return px
}

// erasablePixel returns the owner's pixel with an ID or a name. If no current pixel matches, it looks among the deleted pixels.
func erasablePixel(c *Call, named string) (*catalog.Pixel, error) {
	px := cmp.Or(c.ownPixel(named), c.view.PixelByName(c.owner, named))
	if px == nil {
		px = c.ownPixel(c.view.IDs().Pixel(c.owner, named))
	}

	switch {
	case px != nil:
		return px, nil
	case !c.view.HasOwner(c.owner):
		return nil, notFound()
	}
	return nil, invalidParameter("pixel", "names no pixel of "+c.owner+"; `tallygate get pixels "+c.owner+"` lists them")
}

// erasedPackage returns the package of an erasure, from the catalog or else from the owner's former packages. It returns nil if
// neither has the package, or if the erasure is for a pixel.
func (c *Call) erasedPackage(e *catalog.Erasure) *catalog.Package {
	if e.PackageID == "" {
		return nil
	}
	if p := c.view.Package(e.PackageID); p != nil {
		return p
	}
	for _, p := range c.formerPackages() {
		if p.ID == e.PackageID {
			return p
		}
	}
	return nil
}

// formerPackages returns the owner's packages that may have events, but aren't in the catalog.
func (c *Call) formerPackages() []*catalog.Package {
	if c.former != nil {
		return c.former
	}

	c.former = append([]*catalog.Package{}, c.view.IDs().DeletedPackages(c.owner)...)
	for _, o := range c.orphans().Find() {
		if o.Kind == catalog.KindPackage && o.Owner == c.owner {
			c.former = append(c.former, &catalog.Package{ID: o.ID, Owner: o.Owner, Name: o.Name, Type: o.Type})
		}
	}
	return c.former
}

// erasablePackage returns the owner's package with an ID or a name. If no current package matches, it looks among
// [Call.formerPackages].
func erasablePackage(c *Call, named string) (*catalog.Package, error) {
	found, err := c.filterReader().Packages.Find(named)
	if found == nil && err == nil {
		found, err = findFormerPackage(c.formerPackages(), named)
	}

	switch {
	case err != nil:
		return nil, invalidParameter("package", err.Error())
	case found != nil:
		return found, nil
	case !c.view.HasOwner(c.owner):
		return nil, notFound()
	}

	_, err = packageID(c, "package", named)
	return nil, err
}

// findFormerPackage returns the package that a word names among packages that aren't in the catalog, or nil.
func findFormerPackage(former []*catalog.Package, word string) (*catalog.Package, error) {
	if p := slicesx.Find(former, func(p *catalog.Package) bool { return p.ID == word }); p != nil {
		return p, nil
	}

	named := func(name string) []*catalog.Package {
		return slices.DeleteFunc(slices.Clone(former), func(p *catalog.Package) bool { return p.Name != name })
	}
	return catalog.PackageLookup{ByName: named}.Find(word)
}

// newErasure returns the erasure that a request describes.
func newErasure(c *Call, id string, body ErasureBody) (*catalog.Erasure, error) {
	switch {
	case body.Package == "" && body.Pixel == "":
		return nil, invalid(catalog.CodeFieldIsMissing, "package",
			"package is missing; set it to the name or ID of the package whose events have the variable, or set pixel")

	case body.Package != "" && body.Pixel != "":
		return nil, invalidParameter("pixel", "can't be set together with package; erase from each separately")

	case body.Pixel != "":
		px, err := erasablePixel(c, body.Pixel)
		if err != nil {
			return nil, err
		}
		return c.view.NewPixelErasure(id, px, body.Variable), nil
	}

	p, err := erasablePackage(c, body.Package)
	if err != nil {
		return nil, err
	}
	return c.view.NewErasure(id, p, body.Variable), nil
}

func createErasure(c *Call, in *struct{ Body ErasureBody }) (*output[Erasure], error) {
	e, err := erasures.create(c, func(id string) (*catalog.Erasure, []catalog.Op, error) {
		e, err := newErasure(c, id, in.Body)
		return e, nil, err
	})
	if err != nil {
		return nil, err
	}
	return erasures.respond(c, e)
}

// needPerson allows only requests through the node's socket, because a token or a session cookie may be stolen. The package's
// page doesn't use this operation: it asks for the user's password, and then changes the catalog directly.
func needPerson(c *Call) error {
	if c.Caller.Local {
		return nil
	}
	return forbidden("a person must do this, because it can't be undone; use the package's page, which asks for your password, or the command line on a node, without --addr")
}
