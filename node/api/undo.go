package api

import (
	"context"
	"slices"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// Admins of a package may import into it, so they may also undo those imports. Their exclusions must name the package, because the
// catalog checks the caller's rights again, and doesn't know which packages an import affected.

// administers reports whether the caller may import into a package of the owner.
func (c *Call) administers(packageID string) bool {
	p := c.view.Package(packageID)
	return p != nil && p.Owner == c.owner && c.Caller.PackageRole(c.view, p).Includes(catalog.RoleAdmin)
}

// administersSome reports whether the caller is an admin of a package of the owner.
func (c *Call) administersSome() bool {
	return c.Caller.ManagesPackages(c.view, c.owner) || slices.ContainsFunc(c.Caller.SharedPackages(c.view, c.owner), c.administers)
}

// mayChangeExclusion reports whether the caller may create or delete an exclusion of the owner.
func (c *Call) mayChangeExclusion(x *catalog.Exclusion) bool {
	return c.role.Includes(catalog.RoleAdmin) || x.Import != "" && c.administers(x.PackageID)
}

func (c *Call) onlyUndoing() error {
	return forbidden("admins of a package can only undo imports into it; ask an admin of " + c.owner)
}

// permittedExclusions returns the exclusion if the caller may create it. If an admin of single packages undoes an import, it
// returns one exclusion for each package that received events from the import. The first exclusion keeps the ID of x.
func (c *Call) permittedExclusions(x *catalog.Exclusion) (list []*catalog.Exclusion, err error) {
	switch {
	case c.mayChangeExclusion(x):
		return []*catalog.Exclusion{x}, nil
	case x.Import == "" || x.PackageID+x.Query+x.CIDR != "":
		return nil, c.onlyUndoing()
	case c.api.opts.Reports == nil:
		return nil, noFigures()
	}

	ctx, cancel := context.WithTimeout(c.Context(), reportTimeout)
	defer cancel()
	affected, err := c.api.opts.Reports.Packages(ctx, corrections.Selection(x))
	if err != nil {
		return nil, c.reportError(err)
	}
	if len(affected) == 0 {
		return nil, invalid(catalog.CodeFieldIsMissing, "package", "no stored event is from this import, so its package is unknown; set package")
	}

	for _, id := range affected {
		if !c.administers(id) {
			return nil, forbidden("this import has events outside the packages that you may import into; set package to undo only that part, or ask an admin of " + c.owner)
		}
		part := *x
		part.ID, part.PackageID = catalog.NewID(), id
		list = append(list, &part)
	}
	list[0].ID = x.ID
	return list, nil
}
