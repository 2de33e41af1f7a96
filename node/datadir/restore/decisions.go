package restore

import (
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// A restore in place undoes mistakes. It must not undo what people have stopped on purpose since the backup: a withdrawn release,
// a revoked token, a user's access. The data directory's catalog still has these decisions.

// laterCatalog returns the latest readable catalog in the data directory that descends from the backup's, or nil. After a restore
// of an older backup, that is one which the restore has replaced. It lacks what was decided since, so isCurrent is false.
func (r *run) laterCatalog() (_ *catalog.View, isCurrent bool) {
	isCurrent = true
	for view, err := range cluster.StoredCatalogs(r.Dir) {
		if err == nil && view.DescendsFrom(r.restoredCatalog()) {
			return view, isCurrent
		}
		isCurrent = false
	}
	return nil, false
}

// decisions adds the decisions of a later catalog to a restored one.
type decisions struct {
	store *catalog.Store // the restored catalog
	later *catalog.View
	now   time.Time
	last  map[string]*catalog.AuditEntry // the later catalog's last entry for each ID
	notes []string
}

// keepDecisions returns the restored catalog with the decisions of a later one, and a sentence about each.
func keepDecisions(restored, later *catalog.View, now time.Time) (_ *catalog.View, notes []string) {
	d := &decisions{store: catalog.NewStore(), later: later, now: now, last: map[string]*catalog.AuditEntry{}}
	for e := range later.AuditAfter(0) {
		d.last[e.ID] = e
	}

	restored, withdrawals := restored.WithWithdrawalsOf(later)
	d.store.Reset(restored)
	for _, w := range withdrawals {
		d.notes = append(d.notes, fmt.Sprintf("version %s of %s/%s stays withdrawn", w.Version, w.Owner, w.Package))
	}

	for user := range restored.Users() {
		d.keepAccount(user)
		d.keepRoles(user)
		d.keepTokens(restored.TokensOf(user.ID), user.Name)
		d.keepShares(user.Name)
	}
	for org := range restored.Organizations() {
		d.keepTokens(restored.TokensOfOrganization(org.ID), org.Name)
		d.keepShares(org.Name)
	}
	for p := range restored.Packages() {
		d.keepEventTokens(p)
	}
	for secret := range restored.Secrets("") {
		end := d.last[secret.ID]
		if byPerson := end != nil && end.Actor.Kind != "node"; byPerson && notify.IsSubscription(secret) {
			d.keepEnded(catalog.KindSecret, secret.ID, "a notification stays removed")
		}
	}
	for i := range restored.Invitations() {
		if now.Before(i.ExpiresAt) {
			d.keepEnded(catalog.KindInvitation, i.ID, "an invitation stays used or revoked", i.PackageID, i.OrganizationID)
		}
	}
	return d.store.View(), d.notes
}

func (d *decisions) keepAccount(user *catalog.User) {
	login := func() *catalog.Login {
		if stored := d.store.View().Login(user.ID); stored != nil {
			return new(*stored)
		}
		return &catalog.Login{ID: user.ID}
	}
	later, laterLogin := d.later.User(user.ID), d.later.Login(user.ID)

	disabled := login()
	wasDisabled := disabled.Disabled
	disabled.Disabled = true
	switch {
	case wasDisabled:
	case later == nil:
		d.keep(catalog.Op{Login: disabled}, "the deleted user "+user.Name+" returns disabled")
	case d.later.IsDisabled(user.ID):
		d.keep(catalog.Op{Login: disabled}, "the user "+user.Name+" stays disabled")
	}

	if changed := login(); laterLogin != nil && changed.Password != "" && changed.Password != laterLogin.Password {
		changed.Password = laterLogin.Password
		d.keep(catalog.Op{Login: changed}, "the earlier password of "+user.Name+" stays invalid")
	}
	if changed := login(); laterLogin != nil && changed.Identity != nil && !reflect.DeepEqual(changed.Identity, laterLogin.Identity) {
		changed.Identity = laterLogin.Identity
		d.keep(catalog.Op{Login: changed}, "the earlier single sign-on account of "+user.Name+" stays unlinked")
	}
	if later != nil && user.Operator && !later.Operator {
		demoted := *user
		demoted.Operator = false
		d.keep(catalog.Op{User: &demoted}, user.Name+" stays without the rights of an operator")
	}
}

// keepRoles keeps a user's removal from organizations and packages, and lower roles in them.
func (d *decisions) keepRoles(user *catalog.User) {
	restored := d.store.View()
	for m := range restored.MembershipsOfUser(user.ID) {
		org := restored.OrganizationByID(m.OrganizationID)
		switch later := d.later.MembershipOf(org.ID, user.ID); {
		case later == nil:
			d.keepEnded(catalog.KindMembership, m.ID, user.Name+" stays removed from "+org.Name, org.ID)
		case !later.Role.Includes(m.Role):
			demoted := *m
			demoted.Role = later.Role
			d.keep(catalog.Op{Membership: &demoted}, fmt.Sprintf("%s keeps the role %s in %s", user.Name, later.Role, org.Name))
		}
	}

	laterLevels := map[string]catalog.Role{}
	for p := range d.later.PermissionsOfUser(user.ID) {
		laterLevels[p.PackageID] = p.Level
	}
	for p := range restored.PermissionsOfUser(user.ID) {
		name := nameOf(restored.Package(p.PackageID))
		switch level := laterLevels[p.PackageID]; {
		case level == "":
			d.keepEnded(catalog.KindPermission, p.ID, user.Name+" stays removed from "+name, p.PackageID, p.OrganizationID)
		case !level.Includes(p.Level):
			demoted := *p
			demoted.Level = level
			d.keep(catalog.Op{Permission: &demoted}, fmt.Sprintf("%s keeps the role %s in %s", user.Name, level, name))
		}
	}
}

func (d *decisions) keepTokens(tokens iter.Seq[*catalog.Token], holder string) {
	for t := range tokens {
		if t.ExpiresAt.IsZero() || d.now.Before(t.ExpiresAt) {
			d.keepEnded(catalog.KindToken, t.ID, fmt.Sprintf("the token %q of %s stays revoked", t.Name, holder), t.PackageID, t.OrganizationID)
		}
	}
}

func (d *decisions) keepShares(owner string) {
	restored := d.store.View()
	for s := range restored.SharesOf(owner) {
		d.keepEnded(catalog.KindShare, s.ID, "the shared link "+s.ID+" of "+owner+" stays revoked", s.PackageID, s.SegmentID, restored.OwnerID(owner))

		later := d.later.Share(s.ID)
		if later == nil {
			continue
		}
		narrowed := *s
		narrowed.Installations = s.Installations && later.Installations
		narrowed.PublicCounts = s.PublicCounts && later.PublicCounts
		if narrowed.Installations != s.Installations || narrowed.PublicCounts != s.PublicCounts {
			d.keep(catalog.Op{Share: &narrowed}, "what was hidden from the shared link "+s.ID+" of "+owner+" stays hidden")
		}
	}
}

func (d *decisions) keepEventTokens(p *catalog.Package) {
	later := d.later.Package(p.ID)
	if p.Events == nil || len(p.Events.TokenHashes) == 0 {
		return
	}
	if later == nil && d.changedEvents(p) {
		d.notes = append(d.notes, "not kept, so repeat it if you can: a change to the tokens for the events of "+nameOf(p)+" (it was deleted with them)")
	}
	if later == nil || later.Events == nil || !later.Events.Restricted {
		return
	}

	valid := slices.DeleteFunc(slices.Clone(p.Events.TokenHashes), func(hash string) bool { return !slices.Contains(later.Events.TokenHashes, hash) })
	if len(valid) < len(p.Events.TokenHashes) {
		changed := *p
		changed.Events = later.Events // with the tokens that have replaced them
		d.keep(catalog.Op{Package: &changed}, "the earlier tokens for the events of "+nameOf(p)+" stay revoked")
	}
}

// changedEvents reports whether the later catalog has changed the settings for the events of a restored package.
func (d *decisions) changedEvents(p *catalog.Package) bool {
	for e := range d.later.AuditAfter(0) {
		if e.ID == p.ID && e.Version > p.Version && strings.Contains(e.After, `"events":`) {
			return true
		}
	}
	return false
}

// keepEnded deletes an object that the later catalog lacks, unless it went with one of the parents. Their IDs may be empty.
func (d *decisions) keepEnded(kind catalog.Kind, id, note string, parents ...string) {
	hasEnded := d.later.Object(kind, id) == nil && d.store.View().Object(kind, id) != nil
	if hasEnded && !slices.ContainsFunc(parents, func(parent string) bool { return d.wentWith(id, parent) }) {
		d.keep(catalog.Op{Delete: &catalog.Ref{Kind: kind, ID: id}}, note)
	}
}

// wentWith reports whether the command that ended an object also deleted its parent, or gave that package to another owner.
// Undoing that may be the purpose of the restore.
func (d *decisions) wentWith(id, parent string) bool {
	end := d.last[id]
	if end == nil || parent == "" {
		return false
	}

	isEnd := func(e *catalog.AuditEntry) bool {
		return e.ID == parent && (e.After == "" || e.Kind == catalog.KindPackage && strings.Contains(e.After, `"owner":`))
	}
	for _, entries := range []iter.Seq[*catalog.AuditEntry]{d.later.AuditBefore(end.Number), d.later.AuditAfter(end.Number)} {
		for e := range entries {
			if e.Version != end.Version {
				break
			}
			if isEnd(e) {
				return true
			}
		}
	}
	return false
}

// keep applies the operation that repeats a decision, unless it would leave nobody in charge. note says what it does.
func (d *decisions) keep(op catalog.Op, note string) {
	before := d.store.View()
	result, _ := d.store.Apply(catalog.NewCommand(d.now, restoreActor, op))

	obstacle := d.leftWithout(before, d.store.View())
	if len(result.Errors) > 0 {
		obstacle = result.Errors[0].Error()
	}
	if obstacle != "" {
		d.store.Reset(before)
		note = "not kept, so repeat it if you can: " + note + " (" + obstacle + ")"
	}
	d.notes = append(d.notes, note)
}

// leftWithout names the cluster or organization that a change would lock everybody out of, or returns "". An organization that
// exists in the later catalog without such an owner doesn't count.
func (d *decisions) leftWithout(before, after *catalog.View) string {
	if hasOperator(before) && !hasOperator(after) {
		return "no operator would be left"
	}
	for org := range after.Organizations() {
		lacksOwnerLater := d.later.OrganizationByID(org.ID) != nil && !hasOwner(d.later, org.ID)
		if hasOwner(before, org.ID) && !hasOwner(after, org.ID) && !lacksOwnerLater {
			return org.Name + " would have no owner"
		}
	}
	return ""
}

func hasOperator(view *catalog.View) bool {
	for user := range view.Users() {
		if user.Operator && !view.IsDisabled(user.ID) {
			return true
		}
	}
	return false
}

func hasOwner(view *catalog.View, organizationID string) bool {
	for m := range view.MembershipsOf(organizationID) {
		if m.Role == catalog.RoleOwner && !view.IsDisabled(m.UserID) {
			return true
		}
	}
	return false
}
