package catalog

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A node that lags behind may let a request through. The catalog must still refuse it.
func TestApplyChecksCurrentRights(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), org("other"), user("ann"), user("bob"), user("cid"),
		Op{Membership: &Membership{ID: "ann", OrganizationID: "org-acme", UserID: "user-ann", Role: RoleOwner}},
		Op{Membership: &Membership{ID: "bob", OrganizationID: "org-acme", UserID: "user-bob", Role: RoleAdmin}},
		Op{Membership: &Membership{ID: "cid", OrganizationID: "org-acme", UserID: "user-cid", Role: RoleMember}},
		Op{Token: &Token{ID: "ci", UserID: "user-bob", Name: "ci", Hash: strings.Repeat("a", 64)}},
		org("cids"), Op{Membership: &Membership{ID: "own", OrganizationID: "org-cids", UserID: "user-cid", Role: RoleOwner}},
		put(pkg("acme", "rocket")), put(pkg("ann", "own")),
		Op{Permission: &Permission{ID: "p", PackageID: pkg("ann", "own").ID, UserID: "user-cid", Level: RoleAdmin}})
	try := func(actor Actor, ops ...Op) []Code {
		cmd := NewCommand(time.Now(), actor, ops...)
		var codes []Code
		for _, e := range Validate(s.View(), cmd) {
			codes = append(codes, e.Code)
		}
		return codes
	}
	site := pkg("acme", "rocket")
	site.Website = "https://acme.dev"
	moved := pkg("acme", "rocket")
	moved.Owner = "other"
	own := pkg("ann", "own")
	own.Website = "https://ann.dev"
	taken := pkg("ann", "own")
	taken.Owner = "cids"
	ci := Actor{Kind: "token", ID: "ci"}
	for name, c := range map[string]struct {
		actor Actor
		op    Op
		ok    bool
	}{
		"an admin changes a package":                           {asUser("bob"), put(site), true},
		"an admin's token changes a package":                   {ci, put(site), true},
		"a member changes a package":                           {asUser("cid"), put(site), false},
		"an actor without an ID changes a package":             {Actor{Kind: "user"}, put(site), false},
		"a member deletes a package":                           {asUser("cid"), remove(KindPackage, site.ID), false},
		"an admin moves a package to another organization":     {asUser("bob"), put(moved), false},
		"a member claims a domain":                             {asUser("cid"), claim("acme", "new.dev", Pending), false},
		"a member creates a pixel":                             {asUser("cid"), Op{Pixel: &Pixel{ID: "x", Owner: "acme", Name: "x"}}, false},
		"a user changes a package with a permission for it":    {asUser("cid"), put(own), true},
		"a user moves a package with a permission for it":      {asUser("cid"), put(taken), false},
		"a user creates a session of another user":             {asUser("ann"), Op{Session: &Session{ID: "x", UserID: "user-bob", Hash: strings.Repeat("c", 64), ExpiresAt: time.Now()}}, false},
		"a user renames another user":                          {asUser("ann"), Op{User: &User{ID: "user-bob", Name: "bobby"}}, false},
		"a user adds a domain with a permission for a package": {asUser("cid"), claim("ann", "ann.dev", Pending), true},
		"an admin deletes the organization":                    {asUser("bob"), remove(KindOrganization, "org-acme"), false},
		"a member renames the organization":                    {asUser("cid"), Op{Organization: &Organization{ID: "org-acme", Name: "cids"}}, false},
		"a user revokes another user's token":                  {asUser("ann"), remove(KindToken, "ci"), false},
		"a user revokes its own token":                         {asUser("bob"), remove(KindToken, "ci"), true},
		"a user creates a token of another user":               {asUser("ann"), Op{Token: &Token{ID: "t", UserID: "user-bob", Name: "t", Hash: strings.Repeat("b", 64)}}, false},
	} {
		codes := try(c.actor, c.op)
		if c.ok {
			assert.Empty(t, codes, "%s: want it accepted", name)
		} else if assert.NotEmpty(t, codes, "%s: want it forbidden", name) {
			assert.Equal(t, CodeForbidden, codes[0], "%s: first of the errors %v", name, codes)
		}
	}

	mustApply(t, s, remove(KindToken, "ci"), Op{Membership: &Membership{ID: "bob", OrganizationID: "org-acme", UserID: "user-bob", Role: RoleMember}})
	for name, actor := range map[string]Actor{"revoked token": ci, "former admin": asUser("bob")} {
		assert.Equal(t, []Code{CodeForbidden}, try(actor, put(site)), "a %s changes a package", name)
	}
}

// The node that receives a request may not know yet that its user was disabled or has signed out.
func TestDisabledAndSignedOutUsersAreRefused(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), user("ann"), user("bob"), Op{User: &User{ID: "user-root", Name: "root", Operator: true}},
		Op{Token: &Token{ID: "t", UserID: "user-root", Name: "t", Hash: strings.Repeat("a", 64)}},
		Op{Session: &Session{ID: "s", UserID: "user-root", Hash: strings.Repeat("b", 64), ExpiresAt: time.Now()}},
		Op{Login: &Login{ID: "user-bob", Disabled: true}})
	root := Actor{Kind: "user", ID: "user-root", Operator: true, SessionID: "s"}
	token := Actor{Kind: "token", ID: "t", Operator: true}
	allowed := func(a Actor, op Op) bool {
		cmd := NewCommand(time.Now(), a, op)
		return len(Validate(s.View(), cmd)) == 0
	}
	for _, a := range []Actor{root, token} {
		if !allowed(a, org("new")) {
			t.Errorf("%+v is refused", a)
		}
	}
	assert.False(t, allowed(asUser("bob"), org("new")), "a disabled user may create an organization")
	assert.False(t, allowed(Actor{Kind: "user", ID: "user-ann", Operator: true}, org("new")), "a user who claims to be an operator may create an organization")

	mustApply(t, s, remove(KindToken, "t"), remove(KindSession, "s"))
	for _, a := range []Actor{root, token} {
		if allowed(a, org("new")) {
			t.Errorf("%+v is still allowed", a)
		}
	}
	root.SessionID = ""
	mustApply(t, s, Op{User: &User{ID: "user-root", Name: "root"}})
	if allowed(root, org("new")) {
		t.Error("a former operator is still allowed")
	}
}

func TestInvitationsEndWithTheRoleOfTheirCreator(t *testing.T) {
	for name, tt := range map[string]struct {
		op   Op
		left int
	}{
		"removed":      {remove(KindMembership, "m-admin"), 1},
		"demoted":      {member("admin", RoleMember), 1},
		"promoted":     {member("admin", RoleOwner), 2},
		"user deleted": {remove(KindUser, "user-admin"), 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := withMembers(t)
			for i, actor := range []Actor{asUser("admin"), asUser("owner")} {
				cmd := command("i"+actor.ID, Op{Invitation: &Invitation{ID: actor.ID, OrganizationID: "org-acme", Role: RoleAdmin, Hash: strings.Repeat([]string{"a", "b"}[i], 64), ExpiresAt: testTime}})
				cmd.Actor = actor
				r, _ := s.Apply(cmd)
				require.NoError(t, r.Err())
			}
			mustApply(t, s, tt.op)
			if n := length(s.View().InvitationsOf("org-acme")); n != tt.left {
				t.Errorf("%d invitations remain, want %d", n, tt.left)
			}
		})
	}
}

func TestRevokingATokenRevokesTokensItCreated(t *testing.T) {
	s := withMembers(t)
	newToken := func(id, by, hash string) Op {
		return Op{Token: &Token{ID: id, UserID: "user-admin", Name: id, MadeBy: by, Hash: strings.Repeat(hash, 64)}}
	}
	mustApply(t, s, newToken("t2", "t", "1"), newToken("t3", "t2", "2"), newToken("other", "", "3"))
	refuse(t, s, []Code{CodeNotFound}, Op{Token: &Token{ID: "x", UserID: "user-owner", Name: "x", MadeBy: "t", Hash: strings.Repeat("4", 64)}})
	mustApply(t, s, remove(KindToken, "t"))
	v := s.View()
	assert.Equal(t, 1, v.Count(KindToken), "remaining tokens")
	assert.NotNil(t, v.Token("other"), "the unrelated token must remain")
}

func TestAccessToOnePackageOfAnOrganization(t *testing.T) {
	s := withMembers(t)
	rocket := pkg("acme", "rocket")
	mustApply(t, s, put(rocket), put(pkg("acme", "secret")), claim("acme", "get.acme.dev", Verified))
	grant := func(name string, role Role) Op {
		return Op{Permission: s.View().NewPermission("p-"+name, rocket, "user-"+name, role)}
	}
	changed := func(edit func(*Package)) Op {
		p := *rocket
		edit(&p)
		return put(&p)
	}
	invite := Op{Invitation: &Invitation{ID: "i", PackageID: rocket.ID, Role: RoleMember, Hash: hashOf(RoleMember), ExpiresAt: time.Now().Add(time.Hour)}}
	taken, joined := grant("other", RoleMember), member("other", RoleMember)
	taken.Permission.InvitationID, joined.Membership.InvitationID = "i", "i"
	for i, step := range []struct {
		by   string
		op   Op
		want Code
	}{
		{"member", grant("new", RoleMember), CodeForbidden},
		{"owner", grant("new", RoleOwner), CodeRoleInvalid},
		{"admin", grant("new", RoleAdmin), ""},
		{"new", changed(func(p *Package) { p.Website = "https://acme.dev" }), ""},
		{"new", changed(func(p *Package) { p.Name = "secret" }), CodeForbidden},
		{"new", changed(func(p *Package) { p.Domains = []PackageDomain{{ID: "d", Name: "get.acme.dev"}} }), CodeForbidden},
		{"new", changed(func(p *Package) { p.Routes = []Route{{ID: "r", IncomingPath: "/secret"}} }), CodeForbidden},
		{"new", changed(func(p *Package) { p.Owner = "new" }), CodeForbidden},
		{"new", claim("acme", "new.acme.dev", Pending), CodeForbidden},
		{"new", invite, ""},
		{"other", joined, CodeInvitationInvalid},
		{"admin", remove(KindPermission, "p-new"), ""},
		{"other", taken, CodeInvitationInvalid}, // its author has lost access
		{"admin", grant("new", RoleAdmin), ""},
		{"other", taken, ""},
		{"admin", grant("member", RoleAdmin), ""},
		{"admin", grant("admin", RoleMember), ""},
		{"admin", changed(func(p *Package) { p.Routes = []Route{{ID: "r", IncomingPath: "/new"}} }), ""}, // a permission takes nothing from an admin
		{"admin", remove(KindMembership, "m-member"), ""},
		{"member", put(rocket), CodeForbidden}, // the permission ended with the membership
	} {
		r, _ := s.Apply(recoded(t, NewCommand(time.Now(), asUser(step.by), step.op)))
		got := append(codes(r.Errors), "")
		require.Equal(t, step.want, got[0], "step %d, by %s: code of the first error in %v", i, step.by, r.Errors)
		if step.op.Package != nil {
			require.LessOrEqual(t, len(r.Errors), 1, "step %d, by %s: number of errors in %v", i, step.by, r.Errors)
		}
	}

	v := s.View()
	assert.True(t, v.MaySee(v.User("user-other"), rocket), "the invited user may see the package")
	assert.Empty(t, v.Role("user-other", "acme"), "role of the invited user in the organization")
	assert.Nil(t, v.Invitation("i"), "accepted invitation")
}

func TestOnlyOperatorsChangeWhatTheClusterKeeps(t *testing.T) {
	s := withEveryKind(t)
	mustApply(t, s, user("gone"), remove(KindUser, "user-gone"))
	v := s.View()
	checkCases(t, s, asUser("ann"), []refusalCase{
		{"the cluster", Op{Cluster: v.Cluster()}, CodeOperatorOnly, "id"},
		{"a data key", Op{DataKey: v.DataKey("key")}, CodeOperatorOnly, "id"},
		{"a secret", Op{Secret: v.SecretByName("tls/key")}, CodeOperatorOnly, "id"},
		{"the check of a domain", Op{DomainCheck: v.DomainCheck("unused")}, CodeOperatorOnly, "id"},
		{"deleting that check", remove(KindDomainCheck, "unused"), CodeOperatorOnly, ""},
		{"releasing a former name", remove(KindFormerName, "gone"), CodeOperatorOnly, ""},
		{"the use of a token", Op{Used: &TokenUse{At: testTime}}, CodeOperatorOnly, "used"},
		{"becoming an operator", Op{User: &User{ID: "user-ann", Name: "ann", Operator: true}}, CodeOperatorOnly, "operator"},
		{"a sign-in link of another user", Op{SignInLink: v.SignInLink("link-1")}, CodeForbidden, ""},
		{"an own sign-in link", Op{SignInLink: &SignInLink{ID: "x", UserID: "user-ann", Hash: hashA}}, accepted, ""},
		{"keeping plain HTTP of an index", put(v.Package("package-python")), accepted, ""},
		{"keeping plain HTTP of a collection", Op{Collection: v.Collection("col-1")}, accepted, ""},
		{"widening a collection", Op{Collection: edited(v.Collection("col-1"), func(c *Collection) { c.Pattern = "**" })}, CodeOperatorOnly, "pattern"},
	})
	plain := v.Collection("col-1")
	mustApply(t, s, Op{Collection: edited(plain, func(c *Collection) { c.PlainHTTP = false })})
	checkCases(t, s, asUser("ann"), []refusalCase{{"enabling plain HTTP of a collection", Op{Collection: plain}, CodeOperatorOnly, "plain_http"}})
}

func TestMembersChangeNothingOfTheirOrganization(t *testing.T) {
	s := withEveryKind(t)
	for _, op := range []Op{
		remove(KindPixel, "pixel-1"), remove(KindCollection, "col-1"), remove(KindSegment, "segment"), remove(KindShare, "share-package"),
		remove(KindPermission, "permission"), remove(KindInvitation, "to-acme"), remove(KindInvitation, "to-rocket"),
		put(pkg("acme", "new")), org("acme"),
		{Pixel: &Pixel{ID: "pixel-1", Owner: "robot", Name: "taken"}},
	} {
		ref, _ := op.Target()
		r := applyAs(t, StoreAt(s.View()), asUser("robot"), op)
		assert.Equal(t, []Code{CodeForbidden}, codes(r.Errors), "%v, by a member", ref)
	}
	mustApply(t, s, member("robot", RoleAdmin), member("robot2", RoleAdmin))
	checkCases(t, s, asUser("robot"), []refusalCase{
		{"an admin changes the organization", org("acme"), accepted, ""},
		{"an admin deletes a link", remove(KindShare, "share-package"), accepted, ""},
		{"an admin gives a package away", putWith(pkg("acme", "rocket"), func(p *Package) { p.Owner = "robot" }), accepted, ""},
		{"an admin removes another admin", remove(KindMembership, "m-robot2"), CodeForbidden, "role"},
		{"a reader of a package adds a domain of its owner", claim("robot2", "new.dev", Pending), CodeForbidden, ""},
	})
}

func TestGuestsKeepTheAddressesOfAPackage(t *testing.T) {
	s := withEveryKind(t)
	rocket := s.View().Package("package-acme-rocket")
	route := func(edit func(*Route)) Op {
		return put(edited(rocket, func(p *Package) { p.Routes = []Route{*edited(&p.Routes[0], edit)} }))
	}
	checkCases(t, s, asUser("robot2"), []refusalCase{
		{"another origin", route(func(r *Route) { r.OutgoingURL, r.Kind = new("https://new.dev/"), "" }), accepted, ""},
		{"a path on more domains", route(func(r *Route) { r.Domain = "" }), CodeForbidden, ""},
		{"another kind of path", route(func(r *Route) { r.Kind = RegexpRoute }), CodeForbidden, ""},
		{"another type", put(edited(rocket, func(p *Package) { p.Type = Event })), CodeForbidden, ""},
		{"an installer", put(edited(rocket, func(p *Package) { p.Installer = new(Installer) })), CodeForbidden, ""},
	})
}

func TestInvitationToAPackageGivesWhatItOffers(t *testing.T) {
	s := withEveryKind(t)
	mustApply(t, s, user("new"), user("other"))
	take := func(name, packageID string, level Role) Op {
		p := s.View().NewPermission("x", s.View().Package(packageID), "user-"+name, level)
		p.InvitationID = "to-rocket"
		return Op{Permission: p}
	}
	const rocket = "package-acme-rocket"
	checkCases(t, s, asUser("new"), []refusalCase{
		{"as offered", take("new", rocket, RoleMember), accepted, ""},
		{"a higher level", take("new", rocket, RoleAdmin), CodeInvitationInvalid, "invitation_id"},
		{"another package", take("new", "package-python", RoleMember), CodeInvitationInvalid, "invitation_id"},
		{"for another user", take("other", rocket, RoleMember), CodeForbidden, "invitation_id"},
	})
	checkCases(t, s, asUser("robot2"), []refusalCase{{"with more access already", take("robot2", rocket, RoleMember), CodeDuplicate, "user_id"}})
	errs := Validate(s.View(), NewCommand(testTime.Add(time.Hour), asUser("new"), take("new", rocket, RoleMember)))
	assert.Equal(t, []Code{CodeInvitationInvalid}, codes(errs), "accepting an expired invitation: %v", errs)

	mustApply(t, s, Op{User: &User{ID: "root", Name: "root", Operator: true}}, Op{Login: &Login{ID: "user-robot", Disabled: true}})
	for by, want := range map[string]bool{"": true, "user-ann": true, "root": true, "user-robot": false, "user-new": false, "deleted": false} {
		if v := s.View(); v.MayStillInvite(&Invitation{PackageID: rocket, InvitedBy: by, Role: RoleMember}) != want {
			t.Errorf("an invitation by %q: want valid=%t", by, want)
		}
	}
	checkCases(t, s, operator(), []refusalCase{{"by an operator", take("other", rocket, RoleMember), accepted, ""}})
	mustApply(t, s, remove(KindInvitation, "to-rocket"))
	checkCases(t, s, asUser("new"), []refusalCase{{"revoked", take("new", rocket, RoleMember), CodeInvitationInvalid, "invitation_id"}})
}

func TestHigherRoleOfOrganizationAndPackageCounts(t *testing.T) {
	s := withEveryKind(t)
	rocket := s.View().Package("package-acme-rocket")
	mustApply(t, s, user("new"), member("robot2", RoleMember), member("robot", RoleAdmin),
		Op{Permission: s.View().NewPermission("x", rocket, "user-robot", RoleMember)})
	v := s.View()
	for name, want := range map[string]Role{"ann": RoleOwner, "robot": RoleAdmin, "robot2": RoleAdmin, "new": ""} {
		assert.Equal(t, want, v.PackageRole("user-"+name, rocket), "role of %s for the package", name)
		assert.Equal(t, want != "", v.MaySee(v.User("user-"+name), rocket), "%s may see the package", name)
	}
	if !v.MaySee(&User{ID: "root", Operator: true}, rocket) {
		t.Error("an operator can't see the package")
	}
}
