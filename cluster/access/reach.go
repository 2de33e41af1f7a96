package access

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Reach returns what [catalog.AllMine] means for the identity. Operators need none, because they see all owners.
func (id Identity) Reach(v *catalog.View) (r catalog.Reach) {
	r.Owners = id.OwnOwners(v)
	slices.Sort(r.Owners)

	for _, p := range id.SinglePackages(v) {
		if !r.Has(p.Owner, "") {
			r.Packages = append(r.Packages, p.ID)
		}
	}
	slices.Sort(r.Packages)
	return r
}
