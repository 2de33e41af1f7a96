package catalog

import (
	"cmp"
	"encoding/json"
	"slices"
)

// Deleting an owner removes its exclusions from the catalog, but its events stay. The audit log decides whose these are
// ([IDs.Deleted]), and the answer changes with the people of the name's next owner. So the same log decides about the
// exclusions. They return to the catalog when that owner gets a package ([withExclusions]).

// InheritedExclusions returns the exclusions of deleted owners that aren't in the catalog again. Each has the owner
// to whom the deleted one's counts belong today.
func (v *View) InheritedExclusions() (list []*Exclusion) {
	if !v.hasDeletedOwnerWithExclusions() {
		return nil
	}

	ids := v.IDs()
	for _, left := range ids.exclusions.left {
		x := left.Exclusion
		x.Owner = ids.nameToday(left.ownerID, x.Owner)

		p := v.Package(x.PackageID)
		if p == nil || p.Owner == x.Owner {
			list = append(list, &x)
		}
	}
	return list
}

// ExclusionsInForce returns the stored and the inherited exclusions of an owner, or of all for "", ordered by ID.
func (v *View) ExclusionsInForce(owner string) []*Exclusion {
	list, stored := v.InheritedExclusions(), v.Exclusions()
	if owner != "" {
		list = slices.DeleteFunc(list, func(x *Exclusion) bool { return x.Owner != owner })
		stored = v.ExclusionsOf(owner)
	}

	list = slices.AppendSeq(list, stored)
	slices.SortFunc(list, func(a, b *Exclusion) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// hasDeletedOwnerWithExclusions is much faster than [View.IDs], because it decodes nothing.
func (v *View) hasDeletedOwnerWithExclusions() bool {
	var version uint64 // of the command that deleted an exclusion
	for e := range v.AuditBefore(0) {
		if e.After != "" {
			continue // not a deletion
		}

		if e.Kind == KindExclusion {
			version = e.Version
		}
		if e.Version == version && e.concernsOwner() {
			return true
		}
	}
	return false
}

// ConcernsOwners reports whether a change may rename an owner, or decide who inherits from a deleted one.
func (ch Change) ConcernsOwners() bool {
	isOwner := func(membership any) bool {
		m, ok := membership.(*Membership)
		return ok && m.Role == RoleOwner
	}
	email := func(login any) string {
		if l, ok := login.(*Login); ok {
			return l.Email
		}
		return ""
	}

	switch ch.Kind {
	case KindOrganization, KindUser, KindFormerName:
		return true
	default:
		return isOwner(ch.Before) || isOwner(ch.After) || email(ch.Before) != email(ch.After)
	}
}

// exclusionHistory finds the exclusions that were deleted with their owners. It reads the audit log from the newest to
// the oldest entry.
type exclusionHistory struct {
	left []leftExclusion

	seen    map[string]bool          // IDs of exclusions with a later entry
	created map[string][]*AuditEntry // later creations, by the ID of the owner or its heir
	deleted map[uint64][]*AuditEntry // deletions of exclusions that never returned, by version
}

type leftExclusion struct {
	Exclusion
	ownerID string // of the deleted owner, or its heir
}

func newExclusionHistory() *exclusionHistory {
	return &exclusionHistory{seen: map[string]bool{}, created: map[string][]*AuditEntry{}, deleted: map[uint64][]*AuditEntry{}}
}

// read reads an entry about an exclusion.
func (h *exclusionHistory) read(e *AuditEntry, ownerID string) {
	switch {
	case e.Before == "":
		h.created[ownerID] = append(h.created[ownerID], e)
	case e.After == "" && !h.seen[e.ID]:
		h.deleted[e.Version] = append(h.deleted[e.Version], e)
	}
	h.seen[e.ID] = true
}

// readDeletedOwner reads the deletion of an owner. An exclusion that its heir has created again, as from a catalog file,
// isn't inherited: it would outlast the deletion of the new one.
func (h *exclusionHistory) readDeletedOwner(owner *AuditEntry, heirID string) {
	var recreated []*Exclusion
	for _, e := range h.created[heirID] {
		x := new(Exclusion)
		_ = json.Unmarshal([]byte(e.After), x) // written by auditJSON
		x.Owner = owner.Owner
		recreated = append(recreated, x)
	}

	for _, e := range h.deleted[owner.Version] {
		x := Exclusion{ID: e.ID, Meta: Meta{CreatedAt: e.Time, UpdatedAt: e.Time, Version: e.Version}}
		_ = json.Unmarshal([]byte(e.Before), &x)
		if x.Owner == owner.Owner && !slices.ContainsFunc(recreated, x.SameEvents) {
			h.left = append(h.left, leftExclusion{x, heirID})
		}
	}
}
