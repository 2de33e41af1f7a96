package important

import (
	"cmp"
	"fmt"
	"maps"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// grant is a membership or a permission, with the fields that the audit log has for either.
type grant struct {
	UserID         string       `json:"user_id"`
	OrganizationID string       `json:"organization_id"`
	PackageID      string       `json:"package_id"`
	Role           catalog.Role `json:"role"`  // of a membership
	Level          catalog.Role `json:"level"` // of a permission
}

func isGrant(e *catalog.AuditEntry) bool {
	return e.Kind == catalog.KindMembership || e.Kind == catalog.KindPermission
}

func (g grant) role() catalog.Role { return cmp.Or(g.Role, g.Level) }

// scope returns the package or the organization for which the role holds.
func (g grant) scope() catalog.Ref {
	if g.PackageID != "" {
		return catalog.Ref{Kind: catalog.KindPackage, ID: g.PackageID}
	}
	return catalog.Ref{Kind: catalog.KindOrganization, ID: g.OrganizationID}
}

// undoGrant reverts the change of a membership or a permission. It returns an important change if the old or the new role is admin
// or owner.
func (s *state) undoGrant(e *catalog.AuditEntry) []*Change {
	before, after := decode[grant](e.Before), decode[grant](e.After)
	if before.role() == after.role() {
		return nil
	}

	g := s.grantOf(e)
	s.rolesIn(g.scope())[g.UserID] = before.role()
	if !before.role().Includes(catalog.RoleAdmin) && !after.role().Includes(catalog.RoleAdmin) {
		return nil
	}

	where := e.Owner
	if g.PackageID != "" {
		where = "the package " + s.source(g.scope()).name
	}
	what := fmt.Sprintf("The role of %s for %s changed from %s to %s.", s.nameOf(g.UserID), where, cmp.Or(before.role(), "none"), cmp.Or(after.role(), "none"))
	return []*Change{{Owner: e.Owner, PackageID: g.PackageID, What: what}}
}

// grantOf returns the user and the scope of the membership or permission that an audit entry refers to. The entry of an update
// contains neither, so they are looked up.
func (s *state) grantOf(e *catalog.AuditEntry) grant {
	ref := catalog.Ref{Kind: e.Kind, ID: e.ID}
	if e.Action() != "update" {
		s.grants[ref] = decode[grant](e.Before + e.After) // one of them is empty
	}
	if g, ok := s.grants[ref]; ok {
		return g
	}

	if m := s.view.Membership(e.ID); m != nil && e.Kind == catalog.KindMembership {
		return grant{UserID: m.UserID, OrganizationID: m.OrganizationID}
	}
	if p := s.view.Permission(e.ID); p != nil {
		return grant{UserID: p.UserID, PackageID: p.PackageID}
	}
	return grant{}
}

// rolesIn returns the roles in an organization, or the permissions for a package. Changing the map changes the state.
func (s *state) rolesIn(scope catalog.Ref) map[string]catalog.Role {
	if roles, ok := s.roles[scope]; ok {
		return roles
	}

	roles := map[string]catalog.Role{}
	if scope.Kind == catalog.KindPackage {
		for p := range s.view.PermissionsOf(scope.ID) {
			roles[p.UserID] = p.Level
		}
	} else {
		for m := range s.view.MembershipsOf(scope.ID) {
			roles[m.UserID] = m.Role
		}
	}
	s.roles[scope] = roles
	return roles
}

// undoOperator reverts an entry that made a user an operator, or took that right away.
func (s *state) undoOperator(e *catalog.AuditEntry) {
	if e.Kind != catalog.KindUser {
		return
	}

	type user struct{ Operator bool }
	switch {
	case decode[user](e.Before).Operator:
		s.operators[e.ID] = true
	case decode[user](e.After).Operator:
		delete(s.operators, e.ID)
	}
}

// rolesFor returns the highest role of each user for an owner, or for one of its packages. Operators count as admins, because
// an organization that they created with a catalog file may have no members at all.
func (s *state) rolesFor(ownerID, packageID string) map[string]catalog.Role {
	roles := maps.Clone(s.rolesIn(catalog.Ref{Kind: catalog.KindOrganization, ID: ownerID}))
	if s.view.User(ownerID) != nil {
		roles[ownerID] = catalog.RoleOwner
	}
	for userID := range s.operators {
		if !roles[userID].Includes(catalog.RoleAdmin) {
			roles[userID] = catalog.RoleAdmin
		}
	}
	if packageID == "" {
		return roles
	}

	for userID, level := range s.rolesIn(catalog.Ref{Kind: catalog.KindPackage, ID: packageID}) {
		if level.Level() > roles[userID].Level() {
			roles[userID] = level
		}
	}
	return roles
}
