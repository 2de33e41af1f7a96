package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/alerts/important"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// maxChangesText is the length in bytes at which a message stops listing changes and only counts the rest. Chats truncate long texts.
const maxChangesText = 3000

// announceChanges queues messages about new important changes for their recipients. It saves how far the audit log has been
// read together with the messages, so a change of leader loses none. See [Service.storeAnnounced].
func (s *Service) announceChanges(ctx context.Context, term uint64, view *catalog.View) error {
	var recipients []*Subscription

	record := view.SecretByName(catalog.AnnouncedChanges)
	if record == nil { // after an upgrade or a restore, all entries are old
		record = &catalog.Secret{ID: catalog.NewID(), Name: catalog.AnnouncedChanges}
		recipients = s.dropPendingChanges()
	} else {
		var announced uint64
		if err := s.open(view, record, &announced); err != nil {
			return err
		}

		changes, examined := important.After(view, announced)
		if !examined {
			return nil
		}
		recipients = s.addPendingChanges(view, changes)
	}

	var newest uint64
	for e := range view.AuditBefore(0) {
		newest = e.Number
		break
	}
	return s.storeAnnounced(ctx, term, record, newest, recipients)
}

// dropPendingChanges removes pending messages about important changes, which a restored backup may contain. It returns the
// subscriptions that it modified.
func (s *Service) dropPendingChanges() (changed []*Subscription) {
	isAboutChanges := func(m Message) bool { return m.Kind == kindImportantChange }
	for _, sub := range s.list("") {
		if slices.ContainsFunc(sub.Pending, isAboutChanges) {
			sub.Pending = slices.DeleteFunc(sub.Pending, isAboutChanges)
			changed = append(changed, sub)
		}
	}
	return changed
}

// addPendingChanges queues one message per recipient and owner, and returns the subscriptions that received a message.
func (s *Service) addPendingChanges(view *catalog.View, changes []*important.Change) (recipients []*Subscription) {
	// Of several subscriptions with the same address, the first one carries the message.
	type destination struct{ ownerID, address string }
	type letter struct {
		carrier *Subscription
		changes []*important.Change
	}
	letters := map[destination]*letter{}

	byHolder := map[string][]*Subscription{}
	for _, sub := range s.list("") {
		byHolder[sub.HolderID()] = append(byHolder[sub.HolderID()], sub)
	}

	for _, c := range changes {
		for _, sub := range s.recipientsOfChange(view, c, byHolder) {
			to := destination{c.OwnerID, sub.destination()}
			if letters[to] == nil {
				letters[to] = &letter{carrier: sub}
			}
			letters[to].changes = append(letters[to].changes, c)
		}
	}

	for _, l := range letters {
		l.carrier.Pending = append(l.carrier.Pending, s.changesMessage(slices.Compact(l.changes)))
		if !slices.Contains(recipients, l.carrier) {
			recipients = append(recipients, l.carrier)
		}
	}
	return recipients
}

// recipientsOfChange returns the subscriptions to notify of a change. An owner without a matching subscription gets an automatic
// e-mail subscription.
func (s *Service) recipientsOfChange(view *catalog.View, c *important.Change, byHolder map[string][]*Subscription) (list []*Subscription) {
	covering := func(holderID string) []*Subscription {
		return slices.DeleteFunc(slices.Clone(byHolder[holderID]), func(sub *Subscription) bool { return !sub.covers(view, c.OwnerID, c.PackageID) })
	}
	if view.OrganizationByID(c.OwnerID) != nil {
		list = covering(c.OwnerID)
	}

	for userID, role := range c.Roles {
		if !c.Concerns(userID) || view.IsDisabled(userID) {
			continue
		}

		own := covering(userID)
		list = append(list, own...)
		if len(own) > 0 || role != catalog.RoleOwner {
			continue
		}

		if sub := s.automatic(view, userID); sub != nil {
			sub.PackageID = c.PackageID
			if c.PackageID == "" {
				sub.OwnerID = c.OwnerID
			}
			list = append(list, sub)
		}
	}
	return list
}

// covers reports whether the subscription includes changes of a package or, if packageID is empty, changes that affect the whole
// owner. It doesn't check that the user can still see the package or owner, because the change may have removed the user's access.
func (sub *Subscription) covers(view *catalog.View, ownerID, packageID string) bool {
	switch {
	case !sub.Confirmed || sub.SegmentID != "":
		return false
	case sub.PackageID == "":
		return sub.ownerNow(view) == ownerID
	case packageID != "":
		return sub.PackageID == packageID
	}

	p := view.Package(sub.PackageID)
	return p != nil && view.OwnerID(p.Owner) == ownerID
}

// changesMessage returns the message about some changes of one owner.
func (s *Service) changesMessage(changes []*important.Change) Message {
	owner := changes[len(changes)-1].Owner
	m := newMessage(kindImportantChange, subject{name: owner, path: display.URL("/audit", [][2]string{{"owner", owner}})}, s.opts.Now())
	m.Title = owner + ": " + display.Plural(int64(len(changes)), "important change", "important changes") + "."

	var text strings.Builder
	for i, c := range changes {
		if text.Len() > maxChangesText {
			fmt.Fprintf(&text, "The audit log has %d more.\n\n", len(changes)-i)
			break
		}
		fmt.Fprintf(&text, "%s\nBy %s on %s.\n\n", c.What, c.By, formatTime(c.Time))
	}

	m.Text = text.String() + "If you didn't expect this, ask an operator to reset the account that made the change. Then check the audit log, and undo what is wrong."
	return m
}

// UnreachedOwners returns the names of an organization's owners who would miss an important change, such as a new package.
func (s *Service) UnreachedOwners(org *catalog.Organization) (names []string) {
	view := s.opts.View()
	coversAll := func(sub *Subscription) bool { return sub.PackageID == "" && sub.covers(view, org.ID, "") }

	for m := range view.MembershipsOf(org.ID) {
		if m.Role != catalog.RoleOwner || view.IsDisabled(m.UserID) {
			continue
		}
		if s.automatic(view, m.UserID) == nil && !slices.ContainsFunc(s.Of(m.UserID), coversAll) {
			names = append(names, view.OwnerName(m.UserID))
		}
	}
	slices.Sort(names)
	return names
}
