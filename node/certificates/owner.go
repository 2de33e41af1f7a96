package certificates

import (
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// isFor reports whether a certificate was uploaded for a claim, or for one that the same owner had before.
func (f facts) isFor(view *catalog.View, d *catalog.Domain) bool {
	return d.ID == f.claim || f.ownerID != "" && f.ownerID == view.OwnerID(d.Owner)
}

// claimTo returns the claim to a name that an uploaded certificate is for, in any state, or nil.
func (f facts) claimTo(view *catalog.View, name string) *catalog.Domain {
	if d := view.ServingDomain(name); d != nil && f.isFor(view, d) {
		return d
	}
	for d := range view.Claims(name) {
		if f.isFor(view, d) {
			return d
		}
	}
	return nil
}

// ownerIDAt returns the ID of the owner that had the given name at the given time, or "" if it is unknown. Certificates that were
// uploaded to version 0.6.0 or earlier record only their owner's name.
func ownerIDAt(view *catalog.View, name string, at time.Time) string {
	for _, former := range view.FormerOwners() {
		if former.Name == name && former.CreatedAt.After(at) {
			return former.OwnerID
		}
	}

	if org := view.Organization(name); org != nil && !org.CreatedAt.After(at) {
		return org.ID
	}
	if user := view.UserByName(name); user != nil && !user.CreatedAt.After(at) {
		return user.ID
	}
	return ""
}
