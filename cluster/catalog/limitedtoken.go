package catalog

import (
	"iter"
	"slices"
)

// A release job needs to change one package, so its token can be limited to that package. What such a token may change is
// listed here, and everything else is refused. That way, a new kind of object is closed to it until somebody decides otherwise.

// TokensOfPackage returns the tokens of all users that are limited to a package, ordered by ID.
func (v *View) TokensOfPackage(packageID string) iter.Seq[*Token] {
	return list[Token](v, byPackage, join(packageID, ""))
}

// LimitedRole returns the role of a limited token for a package. For its own package, that is its user's current role, but
// at most admin. It has no role for other packages, or for any owner.
func (v *View) LimitedRole(t *Token, p *Package) Role {
	user := v.User(t.UserID)
	if user == nil || p.ID != t.PackageID {
		return ""
	}

	role := v.PackageRole(user.ID, p)
	if user.Operator || role == RoleOwner {
		return RoleAdmin
	}
	return role
}

// LimitedToken returns the actor's token if it is limited to a package, and otherwise nil.
func (v *View) LimitedToken(a Actor) *Token {
	if a.Kind != "token" {
		return nil
	}

	t := v.Token(a.ID)
	if t == nil || t.PackageID == "" {
		return nil
	}
	return t
}

// checkLimit checks the package to which a token is limited, if any. was is the stored token, or nil.
func (t *Token) checkLimit(c *checker, was *Token) {
	if was != nil && was.PackageID != t.PackageID {
		c.fail("package_id", CodeOperationInvalid, "the package of a token can't be changed; create a new token")
		return
	}
	if t.PackageID == "" {
		return
	}

	// The message is the same in both cases, so that it reveals no package.
	p := c.tx.Package(t.PackageID)
	if p == nil || c.tx.LimitedRole(t, p) == "" {
		c.fail("package_id", CodePackageNotFound, "the token's user has no access to a package with the ID %s; check the package, or give the user access first",
			quoted(t.PackageID))
	}
	if slices.Contains(t.Scopes, ScopeCluster) {
		c.fail("scopes", CodeScopeInvalid, "a token of one package can't have the scope cluster; leave it out")
	}
}

const onlyItsPackage = "can only change that package's settings, releases and imports"

func (c *checker) refuseLimited(limit string) {
	c.fail("", CodeForbidden, "this token is limited to one package, and %s; use the pages or a token without that limit", limit)
}

// authorizeLimited is [checker.authorize] for a limited token.
func (c *checker) authorizeLimited(before, after object) {
	if p, ok := before.(*Package); ok && after == nil && p.ID == c.tx.limited.PackageID {
		c.refuseLimited("can't delete it")
		return
	}

	for _, o := range [...]object{before, after} {
		if o != nil && !c.tx.limitedMayChange(o, before == nil) {
			c.refuseLimited(onlyItsPackage)
			return
		}
	}
}

// limitedMayChange reports whether the actor's limited token may change an object.
func (tx *transaction) limitedMayChange(o object, isNew bool) bool {
	limited := tx.limited
	own := tx.Package(limited.PackageID)
	administers := own != nil && tx.LimitedRole(limited, own) == RoleAdmin

	switch o := o.(type) {
	case *Package:
		return administers && o.ID == own.ID && o.Owner == own.Owner

	case *Exclusion:
		undoesImport := o.Import != ""
		return administers && undoesImport && o.PackageID == own.ID && o.Owner == own.Owner

	case *Token:
		hasSameLimit := o.UserID == limited.UserID && o.PackageID == limited.PackageID
		return hasSameLimit && (!isNew || o.MadeBy == limited.ID)
	}
	return false
}

// checkLimitedChange is [checker.checkAddressChange] for a limited token. It reports whether the change is allowed.
func (c *checker) checkLimitedChange(before, after *Package) bool {
	if before == nil || before.ID != c.tx.limited.PackageID || before.Owner != after.Owner {
		return false // already refused, and further errors could reveal other packages
	}

	// Unlike a person who administers the package, a job can't end an address either.
	if !keepsAddresses(before, after) || !keepsAddresses(after, before) {
		c.refuseLimited("can't change its name, domains or paths")
		return false
	}
	return true
}
