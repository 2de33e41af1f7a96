package table

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// takenName returns the name that an operation gives to an owner, if that name used to belong to a different owner. Otherwise, it
// returns "".
func takenName(view *catalog.View, op *catalog.Op) string {
	var id, name string
	switch {
	case op.Organization != nil:
		id, name = op.Organization.ID, op.Organization.Name
	case op.User != nil:
		id, name = op.User.ID, op.User.Name
	default:
		return ""
	}

	renamed := view.CurrentName(name)
	if renamed == "" || view.OwnerID(renamed) == id {
		return ""
	}
	return name
}

// endedAtFormerName returns the addresses that end at the default hosts of an owner's former name. These hosts serve the renamed
// owner only until another owner takes the name. If the former name is empty, the result is nil.
func (t *Table) endedAtFormerName(view *catalog.View, after *Table, former string) (ended []EndedAddress) {
	if former == "" {
		return nil
	}
	owner := view.CurrentName(former)

	var objects []any
	for p := range view.PackagesOf(owner) {
		objects = append(objects, p)
	}
	for c := range view.CollectionsOf(owner) {
		objects = append(objects, c)
	}

	for _, object := range objects {
		host := t.defaultHostOf(object)
		if host == "" {
			continue
		}

		hosts := []string{former + strings.TrimPrefix(host, owner)}
		for _, a := range addressesAt(hosts, object) {
			if a.ends(t, after) {
				e := a.ended(object, "leave the name "+former+" unused")
				e.FormerHost = a.host
				ended = append(ended, e)
			}
		}
	}
	return ended
}
