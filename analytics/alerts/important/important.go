// Package important searches the audit log for changes that affect what an owner's users install, or who has the right to control
// that. It compares each command with the catalog's state before the command, so it even finds changes that were undone
// immediately. Package notify sends the messages.
package important

import (
	"cmp"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Change is one important change.
type Change struct {
	OwnerID, Owner string
	PackageID      string // empty if it concerns the whole owner

	What  string // a sentence
	By    string // who made the change, including the token used or the inviter, if any
	Actor catalog.Actor
	Time  time.Time

	// Roles maps user IDs to the roles that the users had for the package or the owner before the change. Operators count
	// as admins.
	Roles map[string]catalog.Role

	origins *originChange // if set, What depends on which origins the owner has used
}

// Concerns reports whether a user should be notified of the change. Users are notified of changes made with their tokens, but not
// of changes that they made in person.
func (c *Change) Concerns(userID string) bool {
	isOwnChange := c.Actor.Kind == "user" && c.Actor.ID == userID
	return c.Roles[userID].Includes(catalog.RoleAdmin) && !isOwnChange
}

// After returns the important changes after the audit entry with the given number, oldest first. examined is false if no entry
// needed a closer look. The caller then needn't save its position in the log, because repeating the call is cheap.
func After(view *catalog.View, number uint64) (changes []*Change, examined bool) {
	commands := commandsAfter(view, number)
	if len(commands) == 0 {
		return nil, false
	}

	state := newState(view)
	for _, entries := range slices.Backward(commands) {
		found := state.undo(entries)
		slices.Reverse(found)
		changes = append(changes, found...)
	}
	slices.Reverse(changes)

	state.describeNewOrigins(changes)
	return slices.DeleteFunc(changes, func(c *Change) bool { return c.What == "" || !isPerson(c.Actor) }), true
}

// commandsAfter returns the audit entries after the given number, grouped by command. It starts at the first command that may
// contain an important change.
func commandsAfter(view *catalog.View, number uint64) (commands [][]*catalog.AuditEntry) {
	var first uint64
	for e := range view.AuditAfter(number) {
		isWatched := isSource(e) || isGrant(e) || automationChange(e) != nil
		if isWatched && isPerson(e.ByRequester().Actor) {
			first = e.Version
			break
		}
	}
	if first == 0 {
		return nil
	}

	for e := range view.AuditAfter(number) {
		e = e.ByRequester()
		switch last := len(commands) - 1; {
		case e.Version < first:
		case last >= 0 && commands[last][0].Version == e.Version:
			commands[last] = append(commands[last], e)
		default:
			commands = append(commands, []*catalog.AuditEntry{e})
		}
	}
	return commands
}

// isPerson reports whether an actor is a user, a token or the recipient of a message, and not a node or its socket.
func isPerson(a catalog.Actor) bool { return a.Kind == "user" || a.Kind == "token" || a.Kind == "link" }

// undo reverts the audit entries of one command in s, and returns the command's potentially important changes.
func (s *state) undo(entries []*catalog.AuditEntry) (changes []*Change) {
	for _, e := range entries {
		s.undoName(e)
		s.undoOperator(e)
	}

	// Revert packages before permissions, because the description of a permission may need the name of a deleted package.
	for _, e := range entries {
		if isSource(e) {
			changes = append(changes, s.undoSource(e)...)
		}
		if c := automationChange(e); c != nil {
			changes = append(changes, c)
		}
	}
	for _, e := range slices.Backward(entries) {
		if isGrant(e) {
			changes = append(changes, s.undoGrant(e)...)
		}
	}

	by := s.describeActor(entries)
	for _, c := range changes {
		c.Actor, c.Time, c.By = entries[0].Actor, entries[0].Time, by
		c.OwnerID = s.ownerID(c.Owner)
		c.Roles = s.rolesFor(c.OwnerID, c.PackageID)
	}
	return changes
}

// describeActor returns the name of the person who sent a command, with the token or the inviter if there is one.
func (s *state) describeActor(entries []*catalog.AuditEntry) string {
	actor := entries[0].Actor
	if actor.IsOrganizationToken() {
		return "the organization’s token “" + actor.Name + "”"
	}
	if actor.Kind == "token" {
		return actor.Name + " with the token “" + s.nameOf(actor.ID) + "”"
	}

	getsRole := slices.ContainsFunc(entries, func(e *catalog.AuditEntry) bool {
		return isGrant(e) && decode[grant](e.After).UserID == actor.ID
	})
	for _, e := range entries {
		if getsRole && e.Kind == catalog.KindInvitation && e.After == "" {
			inviter := s.nameOf(decode[catalog.Invitation](e.Before).InvitedBy)
			return actor.Name + ", invited by " + cmp.Or(inviter, "an operator")
		}
	}
	return actor.Name
}
