package catalog

import (
	"iter"
	"slices"
)

// FormerName reserves the previous name of a renamed or deleted owner, because scripts still
// contain addresses with it, and reports contain its events. Only Apply creates these objects. They
// are deleted when an owner takes the name. The ID is the name.
type FormerName struct {
	ID      string   `json:"id"`
	OwnerID string   `json:"owner_id"`        // of the organization or user that had the name
	Heirs   []string `json:"heirs,omitempty"` // IDs of the users who owned the organization; they may use the name again

	Meta
}

func (f *FormerName) kind() Kind             { return KindFormerName }
func (f *FormerName) id() string             { return f.ID }
func (f *FormerName) label() string          { return f.ID }
func (f *FormerName) check(*checker, object) {}
func (f *FormerName) checkDelete(c *checker) { c.operatorOnly("", true) }

// reserveName reserves the name that an owner gives up.
func (tx *transaction) reserveName(name, ownerID string) {
	f := &FormerName{ID: name, OwnerID: ownerID, Meta: tx.newMeta()}
	for m := range tx.MembershipsOf(ownerID) {
		if m.Role == RoleOwner {
			f.Heirs = append(f.Heirs, m.UserID)
		}
	}
	tx.set(f)
}

// checkReservedName checks that an owner may take a reserved name, and that the number of names
// reserved for the owner stays below the limit. Otherwise, a user could block any number of names.
// Operators may assign any name.
func (c *checker) checkReservedName(field, name, ownerID string) {
	f := c.tx.FormerName(name)
	if f == nil {
		if !c.trusted() && c.tx.hasTooManyFormerNames(ownerID) {
			c.fail(field, CodeTooMany, "%d of your former names are still reserved for you; use one of them again, or ask an operator", MaxFormerNames)
		}
		return
	}

	mayTake := c.trusted() || f.OwnerID == ownerID || slices.Contains(f.Heirs, c.tx.actorUser())
	if !mayTake {
		c.fail(field, CodeEntityAlreadyExists, "%s was the name of another owner, and URLs with it are still in use; choose another one, or ask an operator", quoted(name))
		return
	}

	c.tx.remove(f) // if the command has errors, this has no effect
}

// hasTooManyFormerNames reports whether an owner or the actor has reached [MaxFormerNames].
func (tx *transaction) hasTooManyFormerNames(ownerID string) bool {
	return tx.reservedNames(ownerID) >= MaxFormerNames || tx.reservedNames(tx.actorUser()) >= MaxFormerNames
}

// FormerName returns the record of a name that an owner has given up. It returns nil if the
// name was never used, or is in use now.
func (v *View) FormerName(name string) *FormerName { return get[FormerName](v, byID, name) }

// CurrentName returns the current name of the owner who gave up a name, or "" if that owner was deleted or is unknown.
func (v *View) CurrentName(former string) string {
	f := v.FormerName(former)
	if f == nil {
		return ""
	}

	name, _ := v.ownerNameByID(f.OwnerID)
	return name
}

// NamesOf returns the names under which an owner's events may be recorded: its own, and its
// earlier ones that no other owner has taken since.
func (v *View) NamesOf(owner string) []string {
	names := []string{owner}
	for f := range v.formerNamesOf(v.OwnerID(owner)) {
		names = append(names, f.ID)
	}
	return names
}

// reservedFor returns an index key for everyone the name is reserved for: an organization and its former owners, or a user.
func (f *FormerName) reservedFor() []string {
	keys := []string{join(f.OwnerID, f.ID)}
	for _, userID := range f.Heirs {
		keys = append(keys, join(userID, f.ID))
	}
	return keys
}

// reservedNames returns the number of names that are reserved for a user or an organization.
func (v *View) reservedNames(id string) (n int) {
	for range list[FormerName](v, byUser, join(id, "")) {
		n++
	}
	return n
}

func (v *View) formerNamesOf(ownerID string) iter.Seq[*FormerName] {
	return list[FormerName](v, byOwner, join(ownerID, ""))
}
