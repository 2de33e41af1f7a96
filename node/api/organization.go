package api

import (
	"cmp"
	"fmt"
	"iter"
	"net/http"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// Organization is an organization.
type Organization struct {
	ID           string `json:"id"`
	Name         string `json:"name"`
	Description  string `json:"description,omitempty"`
	BillingEmail string `json:"billing_email,omitempty"`
	Website      string `json:"website,omitempty"`
	CreatedAt    Time   `json:"created_at"`
	UpdatedAt    Time   `json:"updated_at"`

	VariableOverrides map[string]string `json:"variable_overrides,omitempty" doc:"Variables that are counted as page, platform or version"`
	HideFrontPage     bool              `json:"hide_front_page,omitempty" doc:"Whether the page at the root of the organization's hosts is off"`
}

// OrganizationBody is the request body to create or update an organization.
type OrganizationBody struct {
	Name         *string `json:"name,omitempty" nullable:"true"`
	Description  *string `json:"description,omitempty" nullable:"true"`
	Website      *string `json:"website,omitempty" nullable:"true"`
	BillingEmail *string `json:"billing_email,omitempty" nullable:"true"`

	VariableOverrides *map[string]string `json:"variable_overrides,omitempty" doc:"Names of your variables, each with page, platform or version: what it is counted as. Replaces all; absent: they stay"`
	HideFrontPage     *bool              `json:"hide_front_page,omitempty" doc:"Turn off the page at the root of the organization's hosts. Absent: it stays as it is"`
}

// Member is a user in an organization.
type Member struct {
	UserID   string       `json:"user_id"`
	Username string       `json:"username"`
	Role     catalog.Role `json:"role" enum:"member,admin,owner"`
}

var (
	organizationCodes = []string{"invalid-organization-name", "entity-already-exists", "invalid-billing-email", "invalid-website-url"}
	memberCodes       = []string{"cannot-revoke-ownership"}
)

const organizationPath = "/v2/organizations/{organization_name}"

// organization describes the organizations of the catalog.
var organization = resource[catalog.Organization, Organization]{
	find: func(c *Call) *catalog.Organization { return c.view.OrganizationByID(c.organization.ID) },
	show: func(_ *Call, o *catalog.Organization) Organization {
		return Organization{
			ID: o.ID, Name: o.Name, Description: o.Description, BillingEmail: o.BillingEmail, Website: o.Website,
			CreatedAt: Time(o.CreatedAt), UpdatedAt: Time(o.UpdatedAt), VariableOverrides: o.VariableOverrides, HideFrontPage: o.HideFrontPage,
		}
	},
	put: func(o *catalog.Organization) catalog.Op { return catalog.Op{Organization: o} },
	key: func(o *catalog.Organization) string { return o.Name },
}

func (a *API) organizations() {
	const tag, all = "Organizations", "/v2/organizations"
	create(a, organization, operation{subject: nobody, path: all, id: "createOrganization", tag: tag, ours: true, summary: "Create an organization. The caller becomes its owner", codes: organizationCodes},
		func(c *Call, id string, b *OrganizationBody) (*catalog.Organization, []catalog.Op, error) {
			o := &catalog.Organization{ID: id}
			editOrganization(o, b)
			var owner []catalog.Op
			if c.Caller.User != nil { // a caller on the node's socket isn't a user
				owner = []catalog.Op{{Membership: &catalog.Membership{ID: id, OrganizationID: id, UserID: c.Caller.User.ID, Role: catalog.RoleOwner}}}
			}
			return o, owner, c.mayOwnAnother()
		})
	list(a, organization, operation{subject: nobody, path: all, id: "getOrganizations", tag: tag, ours: true, summary: "List the caller's organizations, or all for operators"},
		func(c *Call) iter.Seq[*catalog.Organization] {
			return only(c.view.Organizations(), func(o *catalog.Organization) bool { return c.Caller.Role(c.view, o.Name) != "" })
		})
	get(a, organization, operation{subject: ofOrganization, path: organizationPath, id: "getOrganization", summary: "Get an organization", tag: tag})
	update(a, organization, operation{subject: ofOrganization, path: organizationPath, id: "updateOrganization", summary: "Replace the fields of an organization. If its name changes, everything it owns follows", tag: tag, codes: organizationCodes},
		func(_ *Call, o *catalog.Organization, b *OrganizationBody) ([]catalog.Op, error) {
			// Existing clients must send a billing address.
			if value(b.BillingEmail) == "" {
				return nil, invalid(catalog.CodeInvalidBillingEmail, "billing_email", "must be an e-mail address, such as billing@example.com")
			}
			o.Name, o.Description, o.Website = "", "", ""
			editOrganization(o, b)
			return nil, nil
		})
	update(a, organization, operation{method: http.MethodPatch, subject: ofOrganization, path: organizationPath, id: "editOrganization", summary: "Update fields of an organization", tag: tag, ours: true, codes: organizationCodes},
		func(_ *Call, o *catalog.Organization, b *OrganizationBody) ([]catalog.Op, error) {
			editOrganization(o, b)
			return nil, nil
		})
	remove(a, organization, operation{
		subject: ofOrganization, need: catalog.RoleOwner, path: organizationPath, id: "deleteOrganization", summary: "Delete an organization. It must not own anything", tag: tag, ours: true,
		codes: []string{"owner-still-owns-objects"}, conditional: true,
	})
	a.members()
	a.invitations()
}

// editOrganization sets the fields that the body has.
func editOrganization(o *catalog.Organization, b *OrganizationBody) {
	o.Name, o.Description, o.Website = *cmp.Or(b.Name, &o.Name), *cmp.Or(b.Description, &o.Description), *cmp.Or(b.Website, &o.Website)
	o.BillingEmail, o.HideFrontPage = *cmp.Or(b.BillingEmail, &o.BillingEmail), *cmp.Or(b.HideFrontPage, &o.HideFrontPage)
	if b.VariableOverrides != nil {
		o.VariableOverrides = catalog.OverridesOf(*b.VariableOverrides)
	}
}

// mayOwnAnother returns an error if the caller already owns the maximum number of organizations. Operators have no limit, so they
// can create organizations for other users.
func (c *Call) mayOwnAnother() error {
	limit := c.api.opts.OrganizationsPerUser
	if limit == 0 || c.Caller.User == nil || c.Caller.Operator() {
		return nil
	}
	owned := 0
	for m := range c.view.MembershipsOfUser(c.Caller.User.ID) {
		if m.Role == catalog.RoleOwner {
			owned++
		}
	}
	if owned < limit {
		return nil
	}
	return invalid(catalog.CodeTooMany, "", fmt.Sprintf("you own %s, and the limit is %d; delete one that you don't need, or ask an operator to create this one for you", text.Count(owned, "organization", "organizations"), limit))
}

func (a *API) members() {
	const tag, path = "Members", organizationPath + "/members"
	members := resource[catalog.Membership, Member]{
		find: func(c *Call) *catalog.Membership { return c.memberNamed(c.PathValue("organization_member")) },
		show: func(c *Call, m *catalog.Membership) Member {
			out := Member{UserID: m.UserID, Role: m.Role}
			if u := c.view.User(m.UserID); u != nil {
				out.Username = u.Name
			}
			return out
		},
		put: func(m *catalog.Membership) catalog.Op { return catalog.Op{Membership: m} },
		key: func(m *catalog.Membership) string { return m.UserID },

		removalWarning: "if a catalog file lists this user under members, remove them there too, or applying the file will add them again",
	}
	list(a, members, operation{subject: ofOrganization, path: path, id: "getOrganizationMembers", summary: "List the members of an organization", tag: tag},
		func(c *Call) iter.Seq[*catalog.Membership] { return c.view.MembershipsOf(c.organization.ID) })
	register(a, operation{
		method: http.MethodPost, subject: ofOrganization, path: path, id: "addOrganizationMember", summary: "Add a member to an organization, or change a member's role", tag: tag,
		status: http.StatusCreated, codes: append([]string{string(catalog.CodeDuplicate)}, memberCodes...),
	}, func(c *Call, in *struct {
		NeverLower bool `query:"never_lower" doc:"Refuse the request if the user is already a member with a higher role"`

		Body struct {
			Username string       `json:"username,omitempty"`
			Role     catalog.Role `json:"role,omitempty" doc:"member, admin or owner"`
		}
	},
	) (*output[Member], error) {
		id, user := catalog.NewID(), c.view.UserByName(in.Body.Username)
		if user == nil {
			return nil, noUser(in.Body.Username)
		}
		err := c.change(nil, func() ([]catalog.Op, error) {
			// The catalog decides whether this is allowed, because it depends on both users' roles at that moment.
			m := &catalog.Membership{ID: id, OrganizationID: c.organization.ID, UserID: user.ID, Role: in.Body.Role}
			was := c.view.MembershipOf(c.organization.ID, user.ID)
			if was == nil {
				return []catalog.Op{{Membership: m}}, nil
			}

			isLower := m.Role.Level() > 0 && !m.Role.Includes(was.Role)
			if in.NeverLower && isLower {
				return nil, invalid(catalog.CodeDuplicate, "role", fmt.Sprintf("%s is already an %s of %s; to lower that role, run `tallygate update member %[3]s %[1]s role=%[4]s`",
					user.Name, was.Role, c.organization.Name, m.Role))
			}
			m.ID = was.ID
			return []catalog.Op{{Membership: m}}, nil
		})
		if err != nil {
			return nil, err
		}
		return members.respond(c, c.view.MembershipOf(c.organization.ID, user.ID))
	})
	get(a, members, operation{subject: ofOrganization, path: path + "/{organization_member}", id: "getOrganizationMember", summary: "Get a member", tag: tag})
	update(a, members, operation{
		subject: ofOrganization, need: catalog.RoleMember, path: path + "/{organization_member}", id: "updateOrganizationMemberRole", summary: "Change a member's role", tag: tag, codes: memberCodes,
		check: func(c *Call) error {
			if name := c.PathValue("organization_member"); c.view.UserByName(name) == nil {
				return noUser(name)
			}
			return nil
		},
	}, func(_ *Call, m *catalog.Membership, b *struct {
		Role catalog.Role `json:"role,omitempty" doc:"member, admin or owner"`
	},
	) ([]catalog.Op, error) {
		m.Role = b.Role
		return nil, nil
	})
	remove(a, members, operation{
		subject: ofOrganization, need: catalog.RoleMember, path: path + "/{organization_member}", id: "deleteOrganizationMember", summary: "Remove a member from an organization. Members can always remove themselves", tag: tag,
		codes: []string{"cannot-delete-owner"}, conditional: true,
	})
}

// memberNamed returns a member of the organization, or nil.
func (c *Call) memberNamed(username string) *catalog.Membership {
	if u := c.view.UserByName(username); u != nil {
		return c.view.MembershipOf(c.organization.ID, u.ID)
	}
	return nil
}

func noUser(name string) error {
	return &Error{Status: http.StatusNotFound, Code: string(catalog.CodeNotFound), Field: "username", Message: "no user is named " + strconv.Quote(name) + "; send new users an invitation link"}
}

// InvitationBody is the request body to create an invitation.
type InvitationBody struct {
	Role  catalog.Role `json:"role,omitempty" doc:"member, admin or owner"`
	Email string       `json:"email,omitempty" doc:"E-mail address of the invited person, as a note. No e-mail is sent"`
}

// Invitation is an invitation to an organization or to one package. The link is shown once.
type Invitation struct {
	ID        string       `json:"id"`
	Role      catalog.Role `json:"role,omitempty"`
	Email     string       `json:"email,omitempty"`
	Secret    string       `json:"secret,omitempty" doc:"Secret for the invitation link: /invitation?secret=…. Returned only when the invitation is created"`
	CreatedAt Time         `json:"created_at"`
	ExpiresAt Time         `json:"expires_at"`
}

// InvitationLifetime is how long an invitation is valid.
const InvitationLifetime = 7 * 24 * time.Hour

func (a *API) invitations() {
	a.invitationsTo(ofOrganization, organizationPath, "Invitation")
	a.invitationsTo(ofPackage, packagePath, "PackageInvitation")
}

// invitationsTo mounts the invitations to organizations, or to single packages. name is part of the operations' IDs.
func (a *API) invitationsTo(to subject, path, name string) {
	const tag = "Invitations"
	path += "/invitations"
	all := func(c *Call) iter.Seq[*catalog.Invitation] {
		if to == ofPackage {
			return c.view.InvitationsTo(c.pkg.ID)
		}
		return c.view.InvitationsOf(c.organization.ID)
	}
	invitations := resource[catalog.Invitation, Invitation]{
		find: func(c *Call) *catalog.Invitation {
			for i := range all(c) {
				if i.ID == c.PathValue("invitation_id") {
					return i
				}
			}
			return nil
		},
		show: func(_ *Call, i *catalog.Invitation) Invitation {
			return Invitation{ID: i.ID, Role: i.Role, Email: i.Email, CreatedAt: Time(i.CreatedAt), ExpiresAt: Time(i.ExpiresAt)}
		},
		put: func(i *catalog.Invitation) catalog.Op { return catalog.Op{Invitation: i} },
	}
	list(a, invitations, operation{subject: to, need: catalog.RoleAdmin, path: path, id: "get" + name + "s", summary: "List open invitations", tag: tag, ours: true}, all)
	createSecret(a, invitations, operation{subject: to, path: path, id: "create" + name, summary: "Create a single-use invitation link", tag: tag, ours: true}, "tgi_",
		func(c *Call, id, hash string, b *InvitationBody) (*catalog.Invitation, error) {
			i := &catalog.Invitation{ID: id, Role: b.Role, Email: b.Email, Hash: hash, ExpiresAt: a.opts.Now().Add(InvitationLifetime)}
			if to == ofPackage {
				i.PackageID = c.pkg.ID
			} else {
				i.OrganizationID = c.organization.ID
			}
			return i, nil
		},
		func(i *Invitation, secret string) { i.Secret = secret })
	remove(a, invitations, operation{subject: to, path: path + "/{invitation_id}", id: "delete" + name, summary: "Revoke an invitation", tag: tag, ours: true})
}
