package notify

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

var (
	kimOnPages = catalog.Actor{Kind: "user", ID: "u-kim", Name: "kim"}
	leesToken  = catalog.Actor{Kind: "token", ID: "t-lee", Name: "lee"}
	kimsToken  = catalog.Actor{Kind: "token", ID: "t-kim", Name: "kim"}
)

// team is acme with the package rocket, and with lee as a second owner. kim listens at a webhook.
type team struct {
	*world
	hook *webhook
}

func newTeam(t *testing.T) *team {
	w := newTeamWithoutWebhook(t)
	w.hook = newWebhook(t)
	w.subscribeTo(w.node(), w.hook, WeeklySummary)
	return w
}

func newTeamWithoutWebhook(t *testing.T) *team {
	w := &team{world: newWorld(t)}
	token := func(user, digit string) catalog.Op {
		return catalog.Op{Token: &catalog.Token{ID: "t-" + user, UserID: "u-" + user, Name: "release", Hash: strings.Repeat(digit, 64), Scopes: []catalog.Scope{catalog.ScopeWrite}}}
	}
	w.must(catalog.Op{User: &catalog.User{ID: "u-lee", Name: "lee"}}, withRole("lee", catalog.RoleOwner), token("lee", "1"), token("kim", "2"))
	w.must(fileAt("rocket", "acme/rocket", "1.0"))

	w.round(w.node())
	return w
}

// listen subscribes a user to acme.
func (w *team) listen(user, webhookURL string) *Subscription {
	w.t.Helper()
	return w.mustSubscribe(w.node(), &Subscription{UserID: "u-" + user, OwnerID: "o-acme", Channel: Webhook, Address: webhookURL, Kinds: []Kind{WeeklySummary}})
}

func withRole(user string, role catalog.Role) catalog.Op {
	return catalog.Op{Membership: &catalog.Membership{ID: "m-" + user, OrganizationID: "o-acme", UserID: "u-" + user, Role: role}}
}

func fileAt(name, repository, version string) catalog.Op {
	url := "https://github.com/" + repository + "/releases/download/v" + version + "/a.tgz"
	routes := []catalog.Route{{ID: "r", IncomingPath: "/" + name, OutgoingURL: &url}}
	return catalog.Op{Package: &catalog.Package{ID: "p-" + name, Owner: "acme", Name: name, Type: catalog.File, Routes: routes}}
}

func deleting(kind catalog.Kind, id string) catalog.Op {
	return catalog.Op{Delete: &catalog.Ref{Kind: kind, ID: id}}
}

// change applies each operation as a command of its own.
func (w *team) change(by catalog.Actor, ops ...catalog.Op) {
	w.t.Helper()
	for _, op := range ops {
		result, _ := w.store.Apply(catalog.NewCommand(w.now, by, op))
		require.NoError(w.t, result.Err())
	}
}

// expect checks that kim gets one message with a text, or none for "". Each round has another leader, and the first one can't store.
func (w *team) expect(want string) {
	w.t.Helper()
	w.refused = errors.New("not the leader")
	w.round(w.node())
	w.refused = nil
	w.round(w.node())
	w.round(w.node())

	got := w.hook.received()
	if len(got) != min(len(want), 1) {
		w.t.Fatalf("got %d messages, want one with %q, if that isn't empty: %v", len(got), want, got)
	}
	if want != "" && !strings.Contains(fmt.Sprint(got[0]["kind"], " ", got[0]["title"], " ", got[0]["text"]), want) {
		w.t.Errorf("the webhook's message: got %v, want its kind, title and text to contain %q", got[0], want)
	}
}

func TestImportantChangesAreAnnounced(t *testing.T) {
	elsewhere, back := fileAt("rocket", "other/rocket", "1.0"), fileAt("rocket", "acme/rocket", "1.0")
	transferred, mirrored := fileAt("rocket", "acme/rocket", "1.0"), fileAt("rocket", "acme/rocket", "1.0")
	transferred.Package.Owner = "lee"
	mirrored.Package.Routes[0].Mirrors = []catalog.Mirror{{For: []string{"DE"}, Origin: "https://mirror.example/a.tgz"}}
	image := catalog.Op{Package: &catalog.Package{ID: "p-app", Owner: "acme", Name: "app", Type: catalog.Docker, Image: &catalog.Image{Registry: "cr.example", Repository: "acme/app"}}}
	collection := catalog.Op{Collection: &catalog.Collection{ID: "c", Owner: "acme", Pattern: "acme/*", Registry: "cr.example"}}
	guest := catalog.Op{Permission: &catalog.Permission{ID: "g", PackageID: "p-rocket", OrganizationID: "o-acme", UserID: "u-eve", Level: catalog.RoleAdmin}}
	renamed := catalog.Op{Organization: &catalog.Organization{ID: "o-acme", Name: "apex"}}

	withWebsite, changedOutside := fileAt("rocket", "acme/rocket", "1.0"), fileAt("rocket", "other/rocket", "1.0")
	withWebsite.Package.Website, withWebsite.Package.Installer = "https://github.com/other/rocket", new(catalog.Installer)
	changedOutside.Package.Owner = "lee"
	withoutRoute := catalog.Op{Package: new(*withWebsite.Package)}
	withoutRoute.Package.Routes = nil

	var tenReleases []catalog.Op
	for i := range 10 {
		tenReleases = append(tenReleases, fileAt("rocket", "acme/rocket", fmt.Sprint("2.", i)))
	}

	type ops = []catalog.Op
	for _, tt := range []struct {
		name string
		by   catalog.Actor
		ops  ops
		want string
	}{
		{
			name: "another repository, undone at once", by: leesToken, ops: ops{elsewhere, back, deleting(catalog.KindToken, "t-lee")},
			want: "important-change acme: 1 important change. The package rocket was pointed at github.com/other/rocket, which acme wasn't using. " +
				"Until then, it used github.com/acme/rocket.\nBy lee with the token “release” on 16 December 2026, 12:00 UTC.",
		},
		{name: "a mirror", by: leesToken, ops: ops{mirrored}, want: "pointed at mirror.example,"},
		{name: "a new image", by: leesToken, ops: ops{image}, want: "The new package app was pointed at cr.example/acme/app,"},
		{name: "a collection", by: leesToken, ops: ops{collection}, want: "pointed at cr.example/acme/*,"},
		{name: "a transfer", by: leesToken, ops: ops{transferred}, want: "The package rocket was transferred from acme to lee."},
		{name: "a transfer out and back", by: leesToken, ops: ops{transferred, changedOutside, elsewhere}, want: "pointed at github.com/other/rocket, which acme"},
		{name: "an installer falls back to the website", by: leesToken, ops: ops{withWebsite, withoutRoute}, want: "pointed at github.com/other/rocket,"},
		{name: "a deletion", by: leesToken, ops: ops{deleting(catalog.KindPackage, "p-rocket")}, want: "The package rocket was deleted."},
		{name: "a promotion", by: leesToken, ops: ops{withRole("eve", catalog.RoleMember), withRole("eve", catalog.RoleAdmin)}, want: "eve for acme changed from member to admin."},
		{name: "an admin of a package", by: leesToken, ops: ops{guest}, want: "eve for the package rocket changed from none to admin."},
		{name: "the recipient's removal", by: leesToken, ops: ops{deleting(catalog.KindMembership, "m-kim"), elsewhere}, want: "1 important change. The role of kim for acme changed from owner to none."},
		{name: "before a new name", by: leesToken, ops: ops{elsewhere, image, renamed}, want: "2 important changes"},
		{name: "the recipient's own token", by: kimsToken, ops: ops{elsewhere}, want: "By kim with the token"},

		{name: "the recipient on the pages", by: kimOnPages, ops: ops{elsewhere}},
		{name: "a node's socket", by: catalog.Actor{Kind: "local", Operator: true}, ops: ops{elsewhere}},
		{name: "ten releases", by: leesToken, ops: tenReleases},
		{name: "the origin of another package", by: leesToken, ops: ops{fileAt("skates", "acme/rocket", "1.0")}},
		{name: "a website in addition to a route", by: leesToken, ops: ops{withWebsite}},
		{name: "a new member", by: leesToken, ops: ops{withRole("eve", catalog.RoleMember)}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newTeam(t)
			w.change(tt.by, tt.ops...)
			w.expect(tt.want)
		})
	}
}

func TestANewAdminIsNamedWithTheInviter(t *testing.T) {
	eve := catalog.Actor{Kind: "user", ID: "u-eve", Name: "eve"}
	for name, actor := range map[string]catalog.Actor{"with a password": eve, "through the identity provider": eve.Delegated()} {
		t.Run(name, func(t *testing.T) {
			w := newTeam(t)
			w.change(leesToken, catalog.Op{Invitation: &catalog.Invitation{ID: "i", OrganizationID: "o-acme", Role: catalog.RoleAdmin, Hash: strings.Repeat("3", 64), ExpiresAt: w.now.Add(time.Hour)}})

			accepts := withRole("eve", catalog.RoleAdmin)
			accepts.Membership.InvitationID = "i"
			w.change(actor, accepts)
			w.expect("By eve, invited by lee")
		})
	}
}

func TestMembersHearOfNoImportantChange(t *testing.T) {
	w := newTeam(t)
	w.must(withRole("kim", catalog.RoleMember))
	w.change(leesToken, fileAt("rocket", "other/rocket", "1.0"), withRole("kim", catalog.RoleAdmin))
	w.expect("")
}

func TestOperatorsWhoSubscribeCountAsAdmins(t *testing.T) {
	operator := func(is bool) catalog.Op {
		return catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim", Operator: is}}
	}
	elsewhere := fileAt("rocket", "other/rocket", "1.0")
	asOperator := func(a catalog.Actor) catalog.Actor {
		a.Operator = true
		return a
	}
	const told = "1 important change. The package rocket was pointed at github.com/other/rocket,"

	for name, tt := range map[string]struct {
		act  func(*team)
		want string
	}{
		"another user's change":    {func(w *team) { w.change(leesToken, elsewhere) }, told},
		"the operator's token":     {func(w *team) { w.change(asOperator(kimsToken), elsewhere) }, told},
		"the operator in person":   {func(w *team) { w.change(asOperator(kimOnPages), elsewhere) }, ""},
		"an operator until then":   {func(w *team) { w.change(leesToken, elsewhere); w.must(operator(false)) }, told},
		"no longer an operator":    {func(w *team) { w.must(operator(false)); w.change(leesToken, elsewhere) }, ""},
		"an operator and a member": {func(w *team) { w.must(withRole("kim", catalog.RoleMember)); w.change(leesToken, elsewhere) }, told},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTeam(t)
			w.must(operator(true), catalog.Op{User: &catalog.User{ID: "u-eve", Name: "eve", Operator: true}}, deleting(catalog.KindMembership, "m-kim"))

			tt.act(w)
			w.expect(tt.want)
		})
	}
}

func TestLongOriginsAreCutOff(t *testing.T) {
	w := newTeam(t)
	w.change(leesToken, fileAt("rocket", "other/"+strings.Repeat("x", 1900), "1.0"))
	w.expect("xxx…, which acme wasn't using.")
}

func TestASubscriptionEndsAfterTheMessageAboutItsEnd(t *testing.T) {
	w := newTeam(t)
	w.change(leesToken, deleting(catalog.KindMembership, "m-kim"))
	w.expect("from owner to none")

	if left := w.node().Of("u-kim"); len(left) > 0 {
		t.Errorf("the subscription is still there: %+v", left[0])
	}
}

// A catalog has no position in the audit log after an upgrade or a restore.
func TestWithoutAPositionNothingOldIsAnnounced(t *testing.T) {
	w := newTeam(t)
	w.change(leesToken, fileAt("rocket", "other/rocket", "1.0"))
	// this message is still pending
	require.NoError(t, w.node().announceChanges(t.Context(), 1, w.store.View()))
	w.change(leesToken, withRole("eve", catalog.RoleAdmin))

	w.must(deletion(w.store.View().SecretByName(catalog.AnnouncedChanges).ID))
	w.expect("")

	w.change(leesToken, deleting(catalog.KindPackage, "p-rocket"))
	w.expect("1 important change. The package rocket was deleted.")
}

func TestOwnersWithoutANotificationAreUnreached(t *testing.T) {
	w := newTeam(t)
	if got := w.node().UnreachedOwners(w.store.View().Organization("acme")); !slices.Equal(got, []string{"lee"}) {
		t.Errorf("got %q, want only lee", got)
	}
}
