package api

import (
	"iter"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// maxFound is the maximum number of search results.
const maxFound = 50

// Found is a package or pixel in search results.
type Found struct {
	Type    string             `json:"type" enum:"package,tracking-pixel"`
	Package *PackageIdentifier `json:"package,omitempty"`
	Pixel   *FoundPixel        `json:"tracking-pixel,omitempty"`
}

// FoundPixel names a pixel.
type FoundPixel struct {
	ID      string             `json:"id"`
	Owner   string             `json:"owner"`
	Name    string             `json:"name"`
	Package *PackageIdentifier `json:"package,omitempty"`
}

// FoundList is the response to a search.
type FoundList struct {
	Results []Found `json:"results" nullable:"false"`
}

func (a *API) search() {
	register(a, operation{
		method: http.MethodPost, scope: catalog.ScopeRead, subject: nobody, path: "/v2/search", id: "search", tag: "Search", limitedTokens: true,
		summary: "Search the caller's packages and tracking pixels by part of their name",
	}, func(c *Call, in *struct {
		Body struct {
			Query   string `json:"query,omitempty" maxLength:"255"`
			Context string `json:"context,omitempty" doc:"Name of an owner. Return only what it owns"`
		}
	},
	) (*output[FoundList], error) {
		query := strings.ToLower(strings.TrimSpace(in.Body.Query))
		out := &output[FoundList]{Body: FoundList{Results: []Found{}}}
		add := func(f Found) bool {
			out.Body.Results = append(out.Body.Results, f)
			return len(out.Body.Results) < maxFound
		}
		for _, p := range c.packagesContaining(query, in.Body.Context) {
			if !add(Found{Type: "package", Package: identifier(p)}) {
				return out, nil
			}
		}
		for p := range visible(c, in.Body.Context, c.view.Pixels, c.view.PixelsOf) {
			if strings.Contains(strings.ToLower(p.Name), query) &&
				!add(Found{Type: "tracking-pixel", Pixel: &FoundPixel{ID: p.ID, Owner: p.Owner, Name: p.Name, Package: showPixel(c, p).Package}}) {
				return out, nil
			}
		}
		return out, nil
	})
}

// packagesContaining returns the visible packages whose names contain a lower-case text. Those with exactly that name come first,
// so that the limit on results doesn't hide them from commands that look up a name.
func (c *Call) packagesContaining(text, owner string) []*catalog.Package {
	var exact, others []*catalog.Package
	for p := range c.visiblePackages(owner) {
		switch name := strings.ToLower(p.Name); {
		case name == text:
			exact = append(exact, p)
		case len(others) < maxFound && strings.Contains(name, text):
			others = append(others, p)
		}
	}
	return append(exact, others...)
}

// visible returns the objects of every owner that the caller belongs to; operators see the objects of all owners. If owner isn't
// empty, the result is limited to that owner.
func visible[O any](c *Call, owner string, all func() iter.Seq[O], of func(owner string) iter.Seq[O]) iter.Seq[O] {
	if c.Caller.Limited() || owner != "" && c.Caller.Role(c.view, owner) == "" {
		return func(func(O) bool) {}
	}
	if owner != "" {
		return of(owner)
	}
	if c.Caller.Operator() {
		return all()
	}
	return func(yield func(O) bool) {
		for _, name := range c.Caller.OwnOwners(c.view) {
			for o := range of(name) {
				if !yield(o) {
					return
				}
			}
		}
	}
}

// visiblePackages returns the packages that [visible] selects, and the individual packages that are shared with the caller.
func (c *Call) visiblePackages(owner string) iter.Seq[*catalog.Package] {
	return func(yield func(*catalog.Package) bool) {
		for p := range visible(c, owner, c.view.Packages, c.view.PackagesOf) {
			if !yield(p) {
				return
			}
		}
		if c.Caller.Operator() {
			return
		}
		for _, p := range c.Caller.SinglePackages(c.view) {
			if owner != "" && p.Owner != owner {
				continue
			}
			if c.Caller.Role(c.view, p.Owner) != "" {
				continue // already listed above, with all packages of its owner
			}
			if !yield(p) {
				return
			}
		}
	}
}
