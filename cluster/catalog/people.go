package catalog

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
)

// people finds out whether the next owner of a name consists of the same people as the deleted one. If so, the counts of
// the deleted owner continue; otherwise they are hidden. It reads the audit log from the newest to the oldest entry.
type people struct {
	view    *View
	members map[string]Membership      // by ID, as far as they are known
	owners  map[string]map[string]bool // IDs of users who owned an organization after the entry, by its ID
	left    map[departure][]string     // IDs of the admins and owners who left an organization in one change
	emails  map[string]string          // by user ID
}

type departure struct {
	organizationID string
	version        uint64
}

func newPeople(v *View) *people {
	return &people{
		view:    v,
		members: map[string]Membership{},
		owners:  map[string]map[string]bool{},
		left:    map[departure][]string{},
		emails:  map[string]string{},
	}
}

// readLogin records the last e-mail address of a user.
func (p *people) readLogin(e *AuditEntry) {
	for _, value := range []string{e.After, e.Before} {
		var login struct{ Email string }
		err := json.Unmarshal([]byte(value), &login)
		if err == nil && p.emails[e.ID] == "" {
			p.emails[e.ID] = login.Email
		}
	}
}

// readMembership records who owned an organization, and who left it.
func (p *people) readMembership(e *AuditEntry) {
	var was, is struct {
		OrganizationID string `json:"organization_id"`
		UserID         string `json:"user_id"`
		Role           Role   `json:"role"`
	}
	_ = json.Unmarshal([]byte(e.Before), &was) // one of the values may be empty
	_ = json.Unmarshal([]byte(e.After), &is)

	// An update has only the changed fields, so the IDs come from a later entry or the catalog.
	m, known := p.members[e.ID]
	if stored := p.view.Membership(e.ID); !known && stored != nil {
		m = *stored
	}
	m.OrganizationID = cmp.Or(m.OrganizationID, was.OrganizationID, is.OrganizationID)
	m.UserID = cmp.Or(m.UserID, was.UserID, is.UserID)
	p.members[e.ID] = m

	if was.Role == RoleOwner || is.Role == RoleOwner {
		if p.owners[m.OrganizationID] == nil {
			p.owners[m.OrganizationID] = map[string]bool{}
		}
		p.owners[m.OrganizationID][m.UserID] = true
	}

	if e.After == "" && was.Role.Includes(RoleAdmin) {
		from := departure{m.OrganizationID, e.Version}
		p.left[from] = append(p.left[from], m.UserID)
	}
}

// same reports whether the next owner of a name is the same people as the one that an entry deletes: one
// of the last owners and admins has owned the next one. Operators are in many organizations, which they
// create for others, so they only count if the next one has no other owners.
func (p *people) same(deleted *AuditEntry, nextKind Kind, nextID string) bool {
	before := []string{deleted.ID} // a user
	if deleted.Kind == KindOrganization {
		before = p.left[departure{deleted.ID, deleted.Version}]
	}

	after := []string{nextID} // a user
	if nextKind == KindOrganization {
		after = p.ownersOf(nextID)
	}

	onlyOperatorsAfter := p.areOperators(after...)
	if onlyOperatorsAfter && p.areOperators(before...) {
		return true
	}

	personsAfter := map[string]bool{}
	for _, id := range after {
		personsAfter[p.person(id)] = true
	}
	return slices.ContainsFunc(before, func(id string) bool {
		counts := onlyOperatorsAfter || !p.areOperators(id)
		return counts && personsAfter[p.person(id)]
	})
}

// ownersOf returns the IDs of the users who have owned an organization after the entry, in no order and perhaps repeated.
func (p *people) ownersOf(organizationID string) []string {
	ids := slices.Collect(maps.Keys(p.owners[organizationID]))
	for m := range p.view.MembershipsOf(organizationID) {
		if m.Role == RoleOwner {
			ids = append(ids, m.UserID)
		}
	}
	return ids
}

// areOperators reports whether all of the users exist and are operators.
func (p *people) areOperators(userIDs ...string) bool {
	for _, id := range userIDs {
		if u := p.view.User(id); u == nil || !u.Operator {
			return false
		}
	}
	return true
}

// person identifies a user, also after an operator deleted the user and created it again with the same
// e-mail address.
func (p *people) person(userID string) string {
	if l := p.view.Login(userID); l != nil && l.Email != "" {
		return l.Email
	}
	return cmp.Or(p.emails[userID], userID)
}
