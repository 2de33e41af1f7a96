package catalog

import (
	"slices"
	"strings"
)

// Collection creates a package for each image that matches its pattern, at the first pull.
type Collection struct {
	ID       string `json:"id"`
	Owner    string `json:"owner"`
	Pattern  string `json:"pattern"` // "acme/*", "acme/{a, b}", "**"
	Domain   string `json:"domain"`  // default: OWNER.docker.BASE
	Registry string `json:"registry"`

	AlwaysProxy bool `json:"always_proxy,omitempty"`
	PlainHTTP   bool `json:"plain_http,omitempty"` // only operators may set it

	PrivatePulls

	Meta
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
