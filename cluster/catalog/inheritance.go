package catalog

import (
	"cmp"
	"slices"
)

// Deleting an owner removes its exclusions from the catalog, but its events stay. The next owner of the name inherits the events
// if the same people run it ([heirs]), and the exclusions follow the events. The exclusions return to the catalog when the heir
// gets a package ([withExclusions]).

// InheritedExclusions returns the exclusions of deleted owners that haven't returned to the catalog. In each exclusion, Owner is
// the owner to whom the deleted owner's counts belong today.
func (v *View) InheritedExclusions() (list []*Exclusion) {
	if !v.hasDeletedOwnerWithExclusions() {
		return nil
	}

	owners := v.FormerOwners()
	heirs := newHeirs(v, owners)
	for _, f := range slices.Backward(owners) {
		heir := heirs.before(f.OwnerID, f.Meta)
		for _, left := range f.Exclusions {
			x := left.Exclusion
			x.Owner = v.nameToday(heir, x.Owner)

			p := v.Package(x.PackageID)
			isTransferred := p != nil && p.Owner != x.Owner
			isRepeated := slices.ContainsFunc(left.RepeatedBy, func(o ownerAt) bool { return heirs.of(o) == heir })
			if !isTransferred && !isRepeated {
				list = append(list, &x)
			}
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

// hasDeletedOwnerWithExclusions is a quick test for [View.InheritedExclusions].
func (v *View) hasDeletedOwnerWithExclusions() bool {
	if v.recordsPast() {
		return hasAny(list[FormerOwner](v, byExclusion, ""))
	}
	return v.logsDeletedOwnerWithExclusions()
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
