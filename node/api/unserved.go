package api

import (
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// whyUnserved returns what an owner's domain lacks, and the next step. It returns "" if the domain is served, or
// if the owner hasn't added it.
func (c *Call) whyUnserved(owner, name string) string {
	claim := c.view.Claim(owner, name)
	if claim == nil || claim.State.Serves() {
		return ""
	}
	return fmt.Sprintf("%s is not served, because its DNS records aren't verified; `tallygate domain check %[1]s --owner %s` shows the records that it needs", name, owner)
}

// warnOfDomains adds a header field Warning for each domain that a change has given to an object, but that
// isn't served.
func (c *Call) warnOfDomains(before *catalog.View, ops []catalog.Op) {
	for i := range ops {
		ref, owner := ops[i].Target()
		former := domainsOf(before.Object(ref.Kind, ref.ID))
		for _, name := range domainsOf(c.view.Object(ref.Kind, ref.ID)) {
			lack := c.whyUnserved(owner, name)
			if lack != "" && !slices.Contains(former, name) && len(c.response["Warning"]) < maxWarnings {
				c.Warn(lack)
			}
		}
	}
}

// domainsOf returns the domains of a package, pixel or collection, and nil for anything else.
func domainsOf(object any) []string {
	switch o := object.(type) {
	case *catalog.Package:
		return slicesx.Map(o.Domains, func(d catalog.PackageDomain) string { return d.Name })
	case *catalog.Pixel:
		return o.Domains
	case *catalog.Collection:
		if o.Domain != "" {
			return []string{o.Domain}
		}
	}
	return nil
}
