package important

import (
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
)

// websiteUse holds the settings that decide whether a package's website counts as an origin. If no route leads to releases,
// installers and repositories use the website's releases. See [releases.Products].
type websiteUse struct {
	url           string
	installers    int // number of installers and package repositories
	releaseRoutes int
}

func websiteUseOf(p *catalog.Package) websiteUse {
	use := websiteUse{url: p.Website, installers: len(p.Repositories())}
	if p.Installer != nil {
		use.installers++
	}
	for i := range p.Routes {
		if len(releases.Products(&catalog.Package{Routes: p.Routes[i : i+1]})) > 0 {
			use.releaseRoutes++
		}
	}
	return use
}

// before returns the websiteUse as it was before a change. Its arguments are the old and the new package from an audit entry,
// which contain only the fields and routes that changed.
func (u websiteUse) before(was, is *catalog.Package) websiteUse {
	removed, added := websiteUseOf(was), websiteUseOf(is)
	if removed.url != added.url {
		u.url = removed.url
	}
	u.installers += removed.installers - added.installers
	u.releaseRoutes += removed.releaseRoutes - added.releaseRoutes
	return u
}

// origin returns the website's origin if users install from there, or "".
func (u websiteUse) origin() string {
	hasReleases := len(releases.Products(&catalog.Package{Website: u.url})) > 0
	if hasReleases && u.installers > 0 && u.releaseRoutes == 0 {
		return originOfURL(u.url)
	}
	return ""
}
