package catalog

import "slices"

// Some rights depend on a role of their holder: an invitation on that of its author, and the scope cluster on being an operator.
// They stop working when the role is lost. Nodes then delete them, so that they don't return with the role.

// MayStillInvite reports whether the author of an invitation could create it now. Otherwise, someone who lost access could return
// with an invitation.
func (v *View) MayStillInvite(i *Invitation) bool {
	if i.InvitedBy == "" {
		return true
	}

	author := v.User(i.InvitedBy)
	if author == nil || v.IsDisabled(author.ID) {
		return false
	}

	var role Role
	if p := v.Package(i.PackageID); p != nil {
		role = v.GrantingRole(author.ID, p)
	} else if org := v.OrganizationByID(i.OrganizationID); org != nil {
		role = v.Role(author.ID, org.Name)
	}
	return author.Operator || MayAppoint(role, false, "", i.Role)
}

// LapsedRights returns the operations that end the rights whose role is lost.
func (v *View) LapsedRights() (ops []Op) {
	for i := range v.Invitations() {
		if !v.MayStillInvite(i) {
			ops = append(ops, Op{Delete: &Ref{Kind: KindInvitation, ID: i.ID}})
		}
	}

	for t := range v.Tokens() {
		if slices.Contains(t.Scopes, ScopeCluster) && !v.User(t.UserID).Operator {
			reduced := *t
			reduced.Scopes = slices.DeleteFunc(slices.Clone(t.Scopes), func(s Scope) bool { return s == ScopeCluster })
			ops = append(ops, Op{Token: &reduced, IfVersion: &t.Version})
		}
	}
	return ops[:min(len(ops), MaxOps)]
}

// ChangesRoles reports whether operations may give or take a role.
func ChangesRoles(ops []Op) bool {
	return slices.ContainsFunc(ops, func(op Op) bool {
		ref, _ := op.Target()
		return slices.Contains([]Kind{KindUser, KindLogin, KindMembership, KindPermission}, ref.Kind)
	})
}
