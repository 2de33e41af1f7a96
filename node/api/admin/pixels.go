package admin

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/routing/protocol/pixel"
)

// Pixel is a tracking pixel with the snippets for pages.
type Pixel struct {
	ID        string `json:"id"`
	Owner     string `json:"owner"`
	Name      string `json:"name,omitempty"`
	PackageID string `json:"package_id,omitempty"`
	URL       string `json:"url"`
	HTML      string `json:"html"`     // for pages and READMEs
	Markdown  string `json:"markdown"` // for places that don't allow HTML
	SPA       string `json:"spa"`      // a script for single-page applications
}

// Pixels returns the pixels of one owner, or of all for "", each with its snippets, sorted by
// owner and name. Pixels without their own domain are served on baseDomain's static host.
func Pixels(view *catalog.View, owner, baseDomain string) []Pixel {
	all := view.Pixels()
	if owner != "" {
		all = view.PixelsOf(owner)
	}
	out := slicesx.Map(slices.Collect(all), func(p *catalog.Pixel) Pixel { return withSnippets(p, baseDomain) })
	slices.SortFunc(out, func(x, y Pixel) int {
		return cmp.Or(cmp.Compare(x.Owner, y.Owner), cmp.Compare(x.Name, y.Name), cmp.Compare(x.ID, y.ID))
	})
	return out
}

func (a *API) pixels(c *api.Call, _ *none) (map[string]any, error) {
	view := a.opts.Catalog.View()
	owner := c.URL.Query().Get("owner")
	if owner != "" && !view.HasOwner(owner) {
		return nil, &api.Error{Status: http.StatusNotFound, Title: "owner not found", Message: "no organization or user is named " + owner}
	}
	return map[string]any{"pixels": Pixels(view, owner, view.Address().Base(a.opts.BaseDomain))}, nil
}

func withSnippets(p *catalog.Pixel, baseDomain string) Pixel {
	host := "static." + baseDomain
	if len(p.Domains) > 0 {
		host = p.Domains[0]
	}
	return Pixel{
		ID: p.ID, Owner: p.Owner, Name: p.Name, PackageID: p.PackageID,
		URL: pixel.URL(host, p.ID), HTML: pixel.HTML(host, p.ID),
		Markdown: pixel.Markdown(host, p.ID), SPA: pixel.SPA(host, p.ID),
	}
}
