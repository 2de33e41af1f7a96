package catalog

import (
	"cmp"
	"slices"
)

// heirs determines who owns the events of a former owner today. A deleted owner's events go to the next owner of its name if the
// same people run both owners. Otherwise, the next owner can't see them.
type heirs struct {
	view   *View
	former map[string][]*FormerOwner // by OwnerID, the oldest first
}

func newHeirs(v *View, owners []*FormerOwner) *heirs {
	h := &heirs{view: v, former: map[string][]*FormerOwner{}}
	for _, f := range owners {
		h.former[f.OwnerID] = append(h.former[f.OwnerID], f)
	}
	return h
}

// of returns the ID of the owner to whom the given owner's events belong today. This may be the given owner itself.
func (h *heirs) of(owner ownerAt) string {
	for _, f := range h.former[owner.ID] {
		if f.Version > owner.Version && h.passesOn(f) {
			return h.of(f.Next.By)
		}
	}
	return owner.ID
}

// before is like [heirs.of], for the owner as it was just before the command that wrote record.
func (h *heirs) before(ownerID string, record Meta) string {
	return h.of(ownerAt{ownerID, record.Version - 1})
}

// passesOn reports whether the next owner of the name gets the events.
func (h *heirs) passesOn(f *FormerOwner) bool {
	isTaken := f.Next.By.ID != ""
	return isTaken && (f.Fate == ownerConverted || f.Fate == ownerDeleted && h.areSamePeople(f))
}

// areSamePeople reports whether one of the deleted owner's last owners and admins has also owned its successor,
// the next holder of the name. Operators belong to many organizations, which they create for others, so
// operators count only if the successor has no other owners.
func (h *heirs) areSamePeople(f *FormerOwner) bool {
	before, after := f.Admins, f.Next.Owners
	if f.Kind == KindUser {
		before = []string{f.OwnerID}
	}

	// An operator who steps down must not turn strangers into heirs.
	isOrdinary := func(id string) bool { return !h.view.isOperator(id) && !slices.Contains(f.Operators, id) }
	onlyOperatorsAfter := !slices.ContainsFunc(after, isOrdinary)
	if onlyOperatorsAfter && !slices.ContainsFunc(before, isOrdinary) {
		return true
	}

	personsAfter := map[string]bool{}
	for _, id := range after {
		personsAfter[h.person(id)] = true
	}
	return slices.ContainsFunc(before, func(id string) bool {
		counts := onlyOperatorsAfter || isOrdinary(id)
		return counts && personsAfter[h.person(id)]
	})
}

func (v *View) isOperator(userID string) bool {
	u := v.User(userID)
	return u != nil && u.Operator
}

// person identifies a user, also after an operator deleted the user and created it again with the same
// e-mail address.
func (h *heirs) person(userID string) string {
	if l := h.view.Login(userID); l != nil && l.Email != "" {
		return hashEmail(l.Email)
	}

	person := userID
	for _, f := range h.former[userID] {
		person = cmp.Or(f.EmailHash, person)
	}
	return person
}
