package document

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Member is a desired member of an organization.
type Member struct {
	Username string       `json:"username"`
	Role     catalog.Role `json:"role"`
}

// members reads the key members. The result is nil if the key is missing. An element with errors is still returned, so that the
// indexes are those of the file.
func (e entry) members() (members []Member) {
	if !e.omits("members") {
		members = []Member{}
	}

	e.each("members", func(e entry) {
		var m Member
		if e.Mapping != nil {
			e.Required("username", "set it to the name with which the user signs in")
			e.Required("role", "set it to member, admin or owner")
			e.read(&m, "username", "role")
			if m.Role != "" && m.Role.Level() == 0 {
				e.Report("role", fmt.Sprintf("%q is not a role", m.Role), "use member, admin or owner")
			}
		}

		m.Username = strings.ToLower(strings.TrimSpace(m.Username)) // as in the forms; no user's name has capitals
		members = append(members, m)
	})
	return members
}

// roster is an organization whose entry lists its members.
type roster struct {
	*Organization
	id string
}

// planMembers plans the memberships of the organizations that list them. The users must have been planned, because a member may be
// a user that the same file creates.
func (p *planner) planMembers() {
	for _, r := range p.rosters {
		roles := make(map[string]catalog.Role, len(r.Members)) // by the user's ID
		for i, m := range r.Members {
			field := indexed("members", i)
			userID := p.resolveMember(r, m, field+".username")
			if userID != "" && m.Role.Level() > 0 {
				roles[userID] = m.Role
				p.planMember(r, m, userID, field+".role")
			}
		}

		// A member whose element has errors would look as if the file had left them out.
		if p.opts.Prune && len(roles) == len(r.Members) {
			p.pruneMembers(r, roles)
		}
	}
}

// resolveMember returns the ID of a member's user. It returns "" if an error was reported.
func (p *planner) resolveMember(r roster, m Member, field string) (userID string) {
	if m.Username == "" {
		return ""
	}

	position := r.Position
	_, position.Line, _ = r.Position.Find(field)
	unique := p.register(&position, field, "member", r.Name, m.Username)
	if !unique {
		return ""
	}

	if u := cmp.Or(p.view.UserByName(m.Username), p.newUsers[m.Username]); u != nil {
		return u.ID
	}
	if !p.incomplete {
		p.report(&r.Position, field, fmt.Sprintf("no user is named %q", m.Username), "correct the name, or send that person an invitation link first")
	}
	return ""
}

func (p *planner) planMember(r roster, m Member, userID, field string) {
	desired := catalog.Membership{OrganizationID: r.id, UserID: userID, Role: m.Role}
	s := step{pos: &r.Position, field: field, rank: rankAppoint}

	current := p.view.MembershipOf(r.id, userID)
	if current != nil {
		desired.ID, desired.Meta = current.ID, current.Meta
	} else {
		desired.ID = p.opts.NewID()
	}

	isLowered := current != nil && !m.Role.Includes(current.Role)
	switch {
	case isLowered && userID == p.view.UserOf(p.opts.Actor):
		s.rank = rankStepDown
	case isLowered:
		s.rank = rankDismiss
	}
	p.put(catalog.Op{Membership: &desired}, r.Name+"/"+m.Username, current, &desired, desired.Version, s)
}

// pruneMembers removes the members that aren't in roles, which has the desired role of each listed user by ID. It keeps the actor.
// If no other owner would be left, it keeps all owners, because nothing says which of them should stay.
func (p *planner) pruneMembers(r roster, roles map[string]catalog.Role) {
	actor := p.view.UserOf(p.opts.Actor)
	_, listsActor := roles[actor]
	keepsOwner := !listsActor && p.view.Role(actor, r.Name) == catalog.RoleOwner
	for userID, role := range roles {
		keepsOwner = keepsOwner || role == catalog.RoleOwner && !p.view.IsDisabled(userID)
	}

	for _, m := range membersOf(p.view, r.id) {
		user := p.view.UserByName(m.Username)
		current := p.view.MembershipOf(r.id, user.ID)
		_, isListed := roles[user.ID]

		switch {
		case isListed:
		case user.ID == actor:
			p.warn("%s stays in %s as %s, because a file never removes the person who applies it; add them to members, or run `tallygate delete member %[2]s %[1]s`",
				m.Username, r.Name, m.Role)
		case m.Role == catalog.RoleOwner && !keepsOwner:
			p.warn("%s stays an owner of %s, because the file names no owner who can sign in; give a member the role owner", m.Username, r.Name)
		default:
			p.drop(catalog.KindMembership, current.ID, r.Name+"/"+m.Username, current, current.Version)
		}
	}
}

// membersOf returns the members of an organization, ordered by name.
func membersOf(view *catalog.View, organizationID string) (members []Member) {
	for m := range view.MembershipsOf(organizationID) {
		if u := view.User(m.UserID); u != nil {
			members = append(members, Member{Username: u.Name, Role: m.Role})
		}
	}

	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Username, b.Username) })
	return members
}

// members sets the key members, even if there are none, because only a file with that key prunes them.
func (ks *keys) members(members []Member) {
	if len(members) == 0 {
		ks.set("members", word("[]"))
	}
	list(ks, "members", members, func(ks *keys, m *Member) {
		ks.text("username", m.Username)
		ks.text("role", string(m.Role))
	})
}
