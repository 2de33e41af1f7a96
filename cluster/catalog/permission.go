package catalog

import (
	"iter"
	"slices"
)

// Permission grants a user a role for one package of another user. Packages of organizations have
// none, because members' roles apply.
type Permission struct {
	ID        string `json:"id"`
	PackageID string `json:"package_id"`
	UserID    string `json:"user_id"`
	Level     Role   `json:"level"`

	Meta
}

func (p *Permission) kind() Kind    { return KindPermission }
func (p *Permission) id() string    { return p.ID }
func (p *Permission) label() string { return p.UserID + "@" + p.PackageID }

func (p *Permission) check(c *checker, before object) {
	b, _ := before.(*Permission)
	c.user(p.UserID)
	c.role("level", p.Level)
	if b != nil && (b.PackageID != p.PackageID || b.UserID != p.UserID) {
		c.fail("user_id", CodeOperationInvalid, "the user and package of a permission can't be changed; create a new one")
		return
	}
	if other := c.tx.PermissionOf(p.PackageID, p.UserID); other != nil && other.ID != p.ID {
		c.fail("user_id", CodeDuplicate, "the user already has a permission: %s", quoted(other.ID))
	}
	pkg := c.tx.Package(p.PackageID)
	if pkg == nil {
		c.fail("package_id", CodePackageNotFound, "no package has the ID %s", quoted(p.PackageID))
		return
	}
	switch owner := c.tx.UserByName(pkg.Owner); {
	case owner == nil:
		c.fail("package_id", CodeInvalidPackageOwner, "permissions are for packages of users; %s is an organization, so add the user as a member", quoted(pkg.Owner))
		return
	case owner.ID == p.UserID:
		c.fail("user_id", CodeCannotRevokeOwnership, "%s owns the package; transfer it first", quoted(pkg.Owner))
	}
	was := Role("")
	if b != nil {
		was = b.Level
	}
	c.mayAppoint(c.tx.PackageRole(c.tx.actorUser(), pkg), p.UserID, was, p.Level)
}

func (p *Permission) checkDelete(c *checker) {
	if pkg := c.tx.Package(p.PackageID); pkg != nil {
		c.mayAppoint(c.tx.PackageRole(c.tx.actorUser(), pkg), p.UserID, p.Level, "")
	}
}

// Permission returns the permission with an ID, or nil.
func (v *View) Permission(id string) *Permission { return get[Permission](v, byID, id) }

// PermissionOf returns the permission of a user for a package, by their IDs, or nil.
func (v *View) PermissionOf(packageID, userID string) *Permission {
	return get[Permission](v, byPackage, join(packageID, userID))
}

// Permissions returns all permissions, ordered by package and user.
func (v *View) Permissions() iter.Seq[*Permission] { return list[Permission](v, byPackage, "") }

// PermissionsOf returns the permissions for a package, ordered by the user's ID.
func (v *View) PermissionsOf(packageID string) iter.Seq[*Permission] {
	return list[Permission](v, byPackage, join(packageID, ""))
}

// PermissionsOfUser returns the permissions of a user, ordered by the package's ID.
func (v *View) PermissionsOfUser(userID string) iter.Seq[*Permission] {
	return list[Permission](v, byUser, join(userID, ""))
}

// SharedPackages returns the IDs of an owner's packages for which a user has a permission.
func (v *View) SharedPackages(userID, owner string) []string {
	ids := []string{}
	for perm := range v.PermissionsOfUser(userID) {
		if p := v.Package(perm.PackageID); p != nil && p.Owner == owner {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// MayGiveAway reports whether a user may transfer a package. Admins of another user's package
// may change it, but not transfer it.
func (v *View) MayGiveAway(userID string, p *Package) bool {
	return v.Role(userID, p.Owner).Includes(RoleAdmin) || v.PackageRole(userID, p) == RoleOwner
}

// MaySee reports whether a user may see a package. Operators see all packages, others those for
// which they have a role.
func (v *View) MaySee(user *User, p *Package) bool {
	return user.Operator || v.PackageRole(user.ID, p) != ""
}

// PackageRole returns a user's role for a package: that for its owner, or a higher one granted by a
// permission.
func (v *View) PackageRole(userID string, p *Package) Role {
	role := v.Role(userID, p.Owner)
	if userID == "" || role == RoleOwner {
		return role
	}
	if perm := v.PermissionOf(p.ID, userID); perm != nil && perm.Level.Level() > role.Level() {
		return perm.Level
	}
	return role
}

// authorize rejects changes that the actor may not make according to the current memberships and
// permissions. The node that received the request may not know yet that a role or a token was
// revoked. before or after may be nil.
func (c *checker) authorize(before, after object) {
	if c.trusted() {
		return
	}
	owner, may := "", true
	for _, o := range [...]object{before, after} {
		if o != nil && may {
			owner, may = c.tx.mayChange(o, before, after)
		}
	}
	if !may {
		c.fail("", CodeForbidden, "only admins and owners of %s can change this", quoted(owner))
	}
}

// actorGone returns the reason why the actor may no longer change anything, although the node
// that received the request didn't know yet, or "". Users who are just joining are created by
// the command itself.
func (tx *transaction) actorGone() string {
	a := tx.actor
	switch {
	case a.Kind != "user" && a.Kind != "token":
		return ""
	case a.Kind == "token" && tx.Token(a.ID) == nil:
		return "this token was revoked"
	case a.SessionID != "" && tx.Session(a.SessionID) == nil:
		return "this session has ended; sign in again"
	}
	user := tx.User(tx.actorUser())
	if a.Operator && (user == nil || !user.Operator) {
		return "you are no longer an operator"
	}
	if tx.IsDisabled(tx.actorUser()) {
		return "this user is disabled"
	}
	return ""
}

// mayChange reports whether the actor may change an object, and returns its owner.
func (tx *transaction) mayChange(o, before, after object) (owner string, ok bool) {
	user := tx.actorUser()
	admin := func(owner string) (string, bool) { return owner, tx.Role(user, owner).Includes(RoleAdmin) }
	switch o := o.(type) {
	case *Package:
		was, _ := before.(*Package)
		is, _ := after.(*Package)
		switch {
		case was == nil || was.Owner != o.Owner:
			return admin(o.Owner)
		case is != nil && is.Owner != was.Owner:
			return o.Owner, tx.MayGiveAway(user, was)
		}
		return o.Owner, tx.PackageRole(user, was).Includes(RoleAdmin)
	case *Domain:
		// Admins of another user's package can claim domains for it.
		return o.Owner, tx.Role(user, o.Owner).Includes(RoleAdmin) || tx.administersPackageOf(user, o.Owner)
	case *Pixel, *Collection, *Segment, *Share:
		return admin(*o.(owned).owner())
	case *Organization:
		need := RoleAdmin
		if after == nil {
			need = RoleOwner
		}
		was, _ := before.(*Organization)
		return o.Name, was == nil || tx.Role(user, was.Name).Includes(need)
	case *Token:
		return tx.auditOwner(o), o.UserID == user
	case *Session:
		return tx.auditOwner(o), o.UserID == user
	case *SignInLink:
		return tx.auditOwner(o), o.UserID == user
	case *User:
		return o.Name, before == nil || o.ID == user
	}
	return "", true // checked separately
}

// administersPackageOf reports whether a user is an admin of any package of another user.
func (tx *transaction) administersPackageOf(userID, owner string) bool {
	return slices.ContainsFunc(slices.Collect(tx.PermissionsOfUser(userID)), func(p *Permission) bool {
		pkg := tx.Package(p.PackageID)
		return pkg != nil && pkg.Owner == owner && p.Level.Includes(RoleAdmin)
	})
}
