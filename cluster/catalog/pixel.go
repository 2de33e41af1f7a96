package catalog

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Pixel is a tracking pixel: an image whose requests are counted as page views.
type Pixel struct {
	ID        string   `json:"id"`
	Owner     string   `json:"owner"`
	Name      string   `json:"name,omitempty"`       // unique within an owner
	PackageID string   `json:"package_id,omitempty"` // optional; a package of the same owner
	Domains   []string `json:"domains,omitempty"`    // custom pixel domains in addition to static.BASE

	Meta
}

func (p *Pixel) kind() Kind    { return KindPixel }
func (p *Pixel) id() string    { return p.ID }
func (p *Pixel) label() string { return p.Owner + "/" + p.Name }

func (p *Pixel) attached() []string {
	return slicesx.Map(p.Domains, func(name string) string { return join(p.Owner, name) })
}

func (p *Pixel) check(c *checker, _ object) {
	p.Owner = c.owner(p.Owner)

	if p.Name == "" {
		c.fail("name", CodeNameIsEmpty, "must not be empty")
	} else {
		c.text("name", p.Name, MaxNameBytes)
	}
	if other := c.tx.PixelByName(p.Owner, p.Name); other != nil && other.ID != p.ID {
		c.fail("name", CodeNameAlreadyExists, "%s already has a tracking pixel with this name: pixel %s", quoted(p.Owner), quoted(other.ID))
	}

	if p.PackageID != "" {
		pkg := c.tx.Package(p.PackageID)
		switch {
		case pkg == nil:
			c.fail("package_id", CodePackageNotFound, "no package has the ID %s", quoted(p.PackageID))
		case pkg.Owner != p.Owner:
			c.fail("package_id", CodeInvalidPackageOwner, "package %s belongs to %s; choose a package of the pixel's owner", quoted(p.PackageID), quoted(pkg.Owner))
		default:
			p.PackageID = pkg.ID
		}
	}

	if !c.count("domains", len(p.Domains), MaxDomains, "domains", "move some to another pixel") {
		return
	}
	p.Domains = slices.Clone(p.Domains)
	for i, name := range p.Domains {
		p.Domains[i] = c.attach(at("domains", i, ""), p.Owner, name, publicCodes)
		if slices.Contains(p.Domains[:i], name) {
			c.fail(at("domains", i, ""), CodeDuplicate, "%s is listed twice", quoted(name))
		}
	}
}
