package catalog

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Pixel is a tracking pixel: an image whose requests are counted as page views.
type Pixel struct {
	ID        string   `json:"id"`
	Owner     string   `json:"owner" memory:"shared"`
	Name      string   `json:"name,omitempty"`       // unique within an owner
	PackageID string   `json:"package_id,omitempty"` // optional; a package of the same owner
	Domains   []string `json:"domains,omitempty"`    // custom pixel domains in addition to static.BASE

	Meta
}

// Collection creates a package for each image that matches its pattern, at the first pull.
type Collection struct {
	ID       string `json:"id"`
	Owner    string `json:"owner" memory:"shared"`
	Pattern  string `json:"pattern"` // "acme/*", "acme/{a, b}", "**"
	Domain   string `json:"domain"`  // default: OWNER.docker.BASE
	Registry string `json:"registry" memory:"shared"`

	AlwaysProxy bool `json:"always_proxy,omitempty"`
	PlainHTTP   bool `json:"plain_http,omitempty"` // only operators may set it

	PrivatePulls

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

func (col *Collection) kind() Kind    { return KindCollection }
func (col *Collection) id() string    { return col.ID }
func (col *Collection) label() string { return col.Owner + "/" + col.Pattern }

func (col *Collection) attached() []string {
	if col.Domain == "" {
		return nil
	}
	return []string{join(col.Owner, col.Domain)}
}

func (col *Collection) check(c *checker, before object) {
	was, _ := before.(*Collection)
	col.Owner = c.owner(col.Owner)
	c.imagePattern("pattern", col.Pattern)
	if col.Domain != "" {
		col.Domain = c.attach("domain", col.Owner, col.Domain, publicCodes)
	}
	col.Registry = c.registry("registry", col.Registry)
	col.PrivatePulls.check(c, "")

	selectsOtherImages := was == nil || was.Pattern != col.Pattern || was.Registry != col.Registry
	if selectsOtherImages && !c.trusted() && matchesMostOwners(col.Pattern) {
		c.fail("pattern", CodeOperatorOnly, "%s matches every image of the registry, which only an operator can set; start the pattern with a name, such as acme/*", quoted(col.Pattern))
	}

	wasPlain := was != nil && was.PlainHTTP
	c.operatorOnly("plain_http", col.PlainHTTP && !wasPlain)

	col.checkPatternIsUnique(c)
}

// checkPatternIsUnique rejects a pattern that another collection has on the same host, in any spelling.
func (col *Collection) checkPatternIsUnique(c *checker) {
	other := get[Collection](c.tx.View, byOwner, join(col.Owner, col.Domain, col.Pattern))
	if other != nil && other.ID != col.ID {
		c.fail("pattern", CodePatternIsDuplicated, "collection %s already has this pattern on the same host", quoted(other.ID))
		return
	}

	canonical := canonicalPattern(col.Pattern)
	for other := range c.tx.CollectionsOf(col.Owner) {
		if other.ID != col.ID && other.Domain == col.Domain && canonicalPattern(other.Pattern) == canonical {
			c.fail("pattern", CodeCollectionConflict, "collection %s matches the same images on the same host, with the pattern %s", quoted(other.ID), quoted(other.Pattern))
			return
		}
	}
}

// canonicalPattern returns the same text for equivalent patterns that only differ in spaces or the
// order of alternatives.
func canonicalPattern(pattern string) string {
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(pattern, "{")
		out.WriteString(before)
		if !found {
			return out.String()
		}

		inside, after, _ := strings.Cut(rest, "}")
		alternatives := strings.Split(inside, ",")
		for i := range alternatives {
			alternatives[i] = strings.TrimSpace(alternatives[i])
		}
		slices.Sort(alternatives)

		out.WriteString("{" + strings.Join(slices.Compact(alternatives), ",") + "}")
		pattern = after
	}
}
