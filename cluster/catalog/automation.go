package catalog

import (
	"iter"
	"slices"
	"strings"
)

// An organization's tokens and notifications belong to no user, so they keep working when their creator leaves.
// limitedtoken.go lists what such a token may change.

// OrganizationNotifications is the name prefix of the secrets that hold the notifications of organizations. The organization's ID,
// a slash and the notification's ID follow.
const OrganizationNotifications = "organization-notifications/"

// notifiedOrganization returns the ID of the organization whose notification a secret holds, or "".
func (s *Secret) notifiedOrganization() string {
	rest, ok := strings.CutPrefix(s.Name, OrganizationNotifications)
	if !ok {
		return ""
	}
	return strings.TrimSuffix(rest, "/"+s.ID)
}

// TokensOfOrganization returns the tokens that belong to an organization, ordered by ID.
func (v *View) TokensOfOrganization(organizationID string) iter.Seq[*Token] {
	return list[Token](v, byOwner, join(organizationID, ""))
}

// HolderName returns the name of the user or organization to which a token belongs.
func (v *View) HolderName(t *Token) string {
	if org := v.OrganizationByID(t.OrganizationID); org != nil {
		return org.Name
	}
	if user := v.User(t.UserID); user != nil {
		return user.Name
	}
	return ""
}

// maxOrganizationTokenName leaves room for the organization in [Organization.ActorName].
const maxOrganizationTokenName = MaxNameBytes - MaxOwnerBytes - len("/")

// ActorName returns the name under which the audit log records the changes of one of the organization's tokens, such as
// "acme/release". It remains readable after the token is revoked, and no user can have it.
func (o *Organization) ActorName(t *Token) string { return o.Name + "/" + t.Name }

// IsOrganizationToken reports whether the actor is a token of an organization, even a revoked one.
func (a Actor) IsOrganizationToken() bool { return a.Kind == "token" && strings.Contains(a.Name, "/") }

// checkHolder checks the user or organization to which a token belongs, and records its creator. was is the stored token, or nil.
func (t *Token) checkHolder(c *checker, was *Token) {
	if was != nil && was.OrganizationID != t.OrganizationID {
		c.fail("organization_id", CodeOperationInvalid, "the organization of a token can't be changed; create a new token")
	}

	c.text("created_by", t.CreatedBy, MaxIDBytes)
	t.CreatedBy = ""
	if t.OrganizationID == "" {
		c.user(t.UserID)
		c.required("name", t.Name, MaxNameBytes)
		return
	}

	t.CreatedBy = c.tx.actorUser()
	if was != nil {
		t.CreatedBy = was.CreatedBy
	}

	c.organization(t.OrganizationID)
	c.required("name", t.Name, maxOrganizationTokenName)
	if t.UserID != "" || t.MadeBy != "" {
		c.fail("user_id", CodeOperationInvalid, "a token of an organization can't also belong to a user, or end with another token")
	}
	if slices.Contains(t.Scopes, ScopeCluster) {
		c.fail("scopes", CodeScopeInvalid, "a token of an organization can't have the scope cluster; leave it out")
	}
}
