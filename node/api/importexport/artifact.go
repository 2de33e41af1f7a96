package importexport

import (
	"net/http"

	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// artifact is the package or pixel of an event, or neither if it is unknown.
type artifact struct {
	pkg   *catalog.Package
	pixel *catalog.Pixel

	ambiguity error // why it is unknown, if its name has several meanings
}

func (a artifact) name() string {
	switch {
	case a.pkg != nil:
		return "package " + a.pkg.ID
	case a.pixel != nil:
		return "pixel " + a.pixel.ID
	}
	return ""
}

// known reports whether the artifact is known.
func (a artifact) known() bool { return a.pkg != nil || a.pixel != nil }

// visibleTo returns the test for the packages that the caller may see. Only those can make a name ambiguous, so a token for one
// package can use the name that this package shares with another.
func visibleTo(view *catalog.View, r *http.Request) func(*catalog.Package) bool {
	caller := identityOf(r.Context())
	return func(p *catalog.Package) bool { return caller.PackageRole(view, p) != "" }
}

// callersPackage returns the owner's package that a word in an export names, or nil. It fails if the word has several meanings.
func callersPackage(view *catalog.View, r *http.Request, owner, word string) (*catalog.Package, error) {
	packages := filter.Packages{View: view, Owner: owner, Visible: visibleTo(view, r)}
	return packages.Find(word)
}

// ambiguous returns the error for a name that several packages have.
func ambiguous(message string) error { return refuse(http.StatusNotFound, "ambiguous-name", message) }

// unknownInPath returns the error for a path that names no single package or pixel. ambiguity may be nil.
func unknownInPath(ambiguity error) error {
	if ambiguity != nil {
		return ambiguous(ambiguity.Error() + "; in a URL, write %2F for a slash")
	}
	return notFound("the owner has no package or tracking pixel with this ID")
}

// pixelOf returns a pixel of the owner by its ID or name.
func pixelOf(view *catalog.View, owner, id string) *catalog.Pixel {
	if p := view.Pixel(id); p != nil && p.Owner == owner {
		return p
	}
	return view.PixelByName(owner, id)
}

// mark sets the owner, the artifact and the default type of an event.
func (a artifact) mark(e *event.Event, view *catalog.View) {
	switch {
	case a.pkg != nil:
		e.Owner, e.PackageID, e.Package, e.PackageType = a.pkg.Owner, a.pkg.ID, a.pkg.Name, string(a.pkg.Type)
		switch a.pkg.Type {
		case catalog.Docker:
			e.Type = event.ManifestFetch
		case catalog.NPM:
			e.Type = event.PackageInstall
		case catalog.Event:
			e.Type = event.Custom
		default:
			e.Type = event.BinaryDownload
		}
	case a.pixel != nil:
		e.Owner, e.PixelID, e.Pixel = a.pixel.Owner, a.pixel.ID, a.pixel.Name
		if p := view.Package(a.pixel.PackageID); a.pixel.PackageID != "" && p != nil {
			e.PackageID, e.Package, e.PackageType = p.ID, p.Name, string(p.Type)
		}
		e.Type = event.PixelFetch
	}
}
