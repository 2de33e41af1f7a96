package catalog

import (
	"fmt"
	"slices"
)

// recordPast updates the records of past.go after the operations of a command. It may add errors.
func (tx *transaction) recordPast(ops []Op) {
	if !tx.recordsPast() {
		return
	}

	changes := tx.changes // the changes so far; writing the records appends more
	if !tx.before.recordsPast() {
		tx.migratePast()
	}

	// Names are given up first, because the same command may take them again.
	for i, ch := range changes {
		if name := ownerName(ch.Before); name != "" && name != ownerName(ch.After) {
			tx.recordFormerOwner(ch, changes[i:])
		}
	}
	for _, ch := range changes {
		if name := ownerName(ch.After); name != "" && name != ownerName(ch.Before) {
			tx.recordClaim(name, ch.ID)
		}
	}

	for _, ch := range changes {
		switch {
		case ch.isOfPackageOrPixel() && ch.Before != nil && ch.After == nil:
			tx.recordDeletion(ch.Before.(owned))
		case ch.Kind == KindMembership && ch.After != nil:
			tx.recordMembership(ch.After.(*Membership))
		case ch.Kind == KindExclusion && ch.Before == nil && ch.After != nil:
			tx.recordNewExclusion(ch.After.(*Exclusion))
		}
	}

	tx.returnKept(ops)
	for _, ch := range changes {
		if ch.isOfPackageOrPixel() && ch.After != nil {
			tx.endDeletion(ch.ID)
		}
	}
}

func (ch Change) isOfPackageOrPixel() bool { return ch.Kind == KindPackage || ch.Kind == KindPixel }

// ownerName returns the name of an organization or a user, and "" for anything else.
func ownerName(o any) string {
	switch o := o.(type) {
	case *Organization:
		return o.Name
	case *User:
		return o.Name
	}
	return ""
}

func newFormerOwner(kind Kind, id, name string, when Meta) *FormerOwner {
	return &FormerOwner{ID: fmt.Sprintf("%s@%d", name, when.Version), Kind: kind, OwnerID: id, Name: name, Fate: ownerRenamed, Meta: when}
}

// recordFormerOwner records that an owner gives up its name in ch. later is the rest of the command's changes, which includes the
// objects that are deleted with the owner.
func (tx *transaction) recordFormerOwner(ch Change, later []Change) {
	f := newFormerOwner(ch.Kind, ch.ID, ownerName(ch.Before), tx.newMeta())
	successor := tx.Organization(f.Name)
	isConverted := ch.Kind == KindUser && successor != nil && tx.before.OrganizationByID(successor.ID) == nil

	switch {
	case ch.After == nil:
		f.Fate = ownerDeleted
		f.keepRemains(later, tx.before.isOperator)
	case isConverted:
		f.Fate = ownerConverted
	}
	tx.set(f)
}

// keepRemains saves data from the objects that were deleted with an owner: the admins and the hash of the e-mail address, which
// identify an heir, and the exclusions, which the heir inherits.
func (f *FormerOwner) keepRemains(changes []Change, wasOperator func(userID string) bool) {
	for _, ch := range changes {
		if ch.After != nil {
			continue
		}

		switch was := ch.Before.(type) {
		case *Membership:
			if was.OrganizationID == f.OwnerID && was.Role.Includes(RoleAdmin) {
				f.Admins = append(f.Admins, was.UserID)
				if wasOperator(was.UserID) {
					f.Operators = append(f.Operators, was.UserID)
				}
			}
		case *Login:
			if was.ID == f.OwnerID {
				f.EmailHash = hashEmail(was.Email)
			}
		case *Exclusion:
			if was.Owner == f.Name {
				left := leftExclusion{Exclusion: *was}
				left.Exclusion.Meta = f.Meta
				f.Exclusions = append(f.Exclusions, left)
			}
		}
	}
}

// recordClaim records who takes a name that another owner had.
func (tx *transaction) recordClaim(name, ownerID string) {
	f := get[FormerOwner](tx.View, byName, name)
	if f == nil {
		return
	}

	returnsToItsName := f.Kind == KindOrganization && f.Fate == ownerRenamed && f.OwnerID == ownerID
	if returnsToItsName {
		tx.remove(f)
		return
	}

	f = clone(f)
	f.Next = nameClaim{By: ownerAt{ownerID, tx.next}, Time: tx.now, Owners: tx.usersWhoOwn(ownerID)}
	tx.set(f)
}

// usersWhoOwn returns the IDs of the users who own an organization. If ownerID is a user, it returns that user's ID.
func (v *View) usersWhoOwn(ownerID string) (userIDs []string) {
	if v.User(ownerID) != nil {
		return []string{ownerID}
	}

	for m := range v.MembershipsOf(ownerID) {
		if m.Role == RoleOwner {
			userIDs = append(userIDs, m.UserID)
		}
	}
	return userIDs
}

// predecessors returns the records of the former owners whose names an owner has taken.
func (v *View) predecessors(ownerID string) []*FormerOwner {
	return slices.Collect(list[FormerOwner](v, byOwner, join(ownerID, "")))
}

func (tx *transaction) recordMembership(m *Membership) {
	if m.Role != RoleOwner {
		return
	}

	for _, f := range tx.predecessors(m.OrganizationID) {
		if !slices.Contains(f.Next.Owners, m.UserID) {
			f = clone(f)
			f.Next.Owners = append(slices.Clone(f.Next.Owners), m.UserID)
			tx.set(f)
		}
	}
}

func (tx *transaction) recordDeletion(was owned) {
	d := newDeletion(was, tx.before.OwnerID(*was.owner()), tx.newMeta())
	if p, ok := was.(*Package); ok && tx.recordsKept() {
		d.Kept = keptOf(p)
		if tx.Cluster().Format >= deletedTokensFormat {
			d.Events = p.Events
		}
	}
	tx.set(d)
}

// endDeletion removes the record of an ID that is in use again.
func (tx *transaction) endDeletion(id string) {
	if d := get[Deletion](tx.View, byID, id); d != nil {
		tx.remove(d)
	}
}

func newDeletion(o owned, ownerID string, when Meta) *Deletion {
	d := &Deletion{ID: o.id(), Kind: o.kind(), Owner: *o.owner(), OwnerID: ownerID, Meta: when}
	switch o := o.(type) {
	case *Pixel:
		d.Name = o.Name
	case *Package:
		d.Name, d.Type, d.Paths = o.Name, o.Type, o.pathsWith("{")
	}
	return d
}

// recordNewExclusion records that an exclusion of a deleted owner has returned to the catalog, or was repeated.
func (tx *transaction) recordNewExclusion(x *Exclusion) {
	if f := get[FormerOwner](tx.View, byExclusion, x.ID); f != nil {
		f = clone(f)
		f.Exclusions = slices.DeleteFunc(slices.Clone(f.Exclusions), func(l leftExclusion) bool { return l.Exclusion.ID == x.ID })
		tx.set(f)
	}

	creator := ownerAt{tx.OwnerID(x.Owner), tx.next}
	mayInherit := len(tx.predecessors(creator.ID)) > 0
	if !mayInherit {
		return
	}

	for _, f := range slices.Collect(list[FormerOwner](tx.View, byID, "")) {
		if changed := f.withRepetition(x, creator); changed != f {
			tx.set(changed)
		}
	}
}

// withRepetition checks whether the new exclusion x duplicates one of the former owner's exclusions. If so, it returns a copy of f
// with creator added to that exclusion's RepeatedBy. If not, or if creator is already listed, it returns f itself.
func (f *FormerOwner) withRepetition(x *Exclusion, creator ownerAt) *FormerOwner {
	i := slices.IndexFunc(f.Exclusions, func(l leftExclusion) bool { return l.isRepeatedIn(*x) })
	if i < 0 || slices.ContainsFunc(f.Exclusions[i].RepeatedBy, func(o ownerAt) bool { return o.ID == creator.ID }) {
		return f
	}

	f = clone(f)
	f.Exclusions = slices.Clone(f.Exclusions)
	f.Exclusions[i].RepeatedBy = append(slices.Clone(f.Exclusions[i].RepeatedBy), creator)
	return f
}
