package catalog

import (
	"slices"
	"testing"
)

// Each case deletes a package of acme, then deletes acme, and then may give the name to a new owner.
// Before the deletion, user-owner owns acme, and user-admin is its admin.
func TestCountsOfADeletedOwnerContinueForTheSamePeople(t *testing.T) {
	again := Op{Organization: &Organization{ID: "org-2", Name: "acme"}}
	owned := func(userID string) Op {
		return Op{Membership: &Membership{ID: "m2-" + userID, OrganizationID: "org-2", UserID: userID, Role: RoleOwner}}
	}
	boss := Op{User: &User{ID: "boss", Name: "boss", Operator: true}}
	bossOwned := Op{Membership: &Membership{ID: "m-boss", OrganizationID: "org-acme", UserID: "boss", Role: RoleOwner}}
	for name, tt := range map[string]struct {
		before []Op // while acme exists
		after  []Op // each in a command of its own
		same   bool
	}{
		"a former owner":                   {nil, []Op{again, owned("user-owner")}, true},
		"a former admin":                   {nil, []Op{again, owned("user-admin")}, true},
		"a former member":                  {nil, []Op{again, owned("user-member")}, false},
		"others":                           {nil, []Op{again, owned("user-other")}, false},
		"others, and later a former owner": {nil, []Op{again, owned("user-other"), owned("user-owner")}, true},
		"a former owner, who left again": {nil, []Op{
			again, owned("user-owner"), owned("user-other"), remove(KindMembership, "m2-user-owner"),
		}, true},
		"an admin who had left before": {[]Op{remove(KindMembership, "m-admin")}, []Op{again, owned("user-admin")}, false},
		"others, with a former owner as admin": {nil, []Op{
			again, owned("user-other"), {Membership: &Membership{ID: "m2", OrganizationID: "org-2", UserID: "user-owner", Role: RoleAdmin}},
		}, false},
		"others, and both have no address": {[]Op{{Login: &Login{ID: "user-owner"}}, {Login: &Login{ID: "user-other"}}}, []Op{again, owned("user-other")}, false},
		"only operators":                   {[]Op{boss, bossOwned, remove(KindMembership, "m-owner"), remove(KindMembership, "m-admin")}, []Op{again}, true},
		"nobody yet":                       {nil, []Op{again}, false},
		"an operator for others":           {[]Op{boss, bossOwned}, []Op{again, owned("boss"), owned("user-other")}, false},
		"an operator for others, who steps down": {[]Op{boss, bossOwned}, []Op{
			again, owned("boss"), owned("user-other"), {User: &User{ID: "next", Name: "next", Operator: true}}, {User: &User{ID: "boss", Name: "boss"}},
		}, false},
		"an operator who owned it": {[]Op{boss, bossOwned}, []Op{again, owned("boss")}, true},
		"the same people, twice": {nil, []Op{
			again, owned("user-owner"), remove(KindOrganization, "org-2"),
			{Organization: &Organization{ID: "org-3", Name: "acme"}},
			{Membership: &Membership{ID: "m3", OrganizationID: "org-3", UserID: "user-owner", Role: RoleOwner}},
		}, true},
		"others in between": {nil, []Op{
			again, owned("user-other"), remove(KindOrganization, "org-2"),
			{Organization: &Organization{ID: "org-3", Name: "acme"}},
			{Membership: &Membership{ID: "m3", OrganizationID: "org-3", UserID: "user-owner", Role: RoleOwner}},
		}, false},
		"another organization, renamed": {nil, []Op{
			{Organization: &Organization{ID: "org-2", Name: "beta"}}, owned("user-other"), again,
		}, false},
		"a user": {nil, []Op{{User: &User{ID: "acme-user", Name: "acme"}}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := withMembers(t)
			mustApply(t, s, clusterWithFormat(Format), Op{Package: &Package{ID: "old", Owner: "acme", Name: "rocket", Type: NPM}})
			for _, op := range tt.before {
				mustApply(t, s, op)
			}
			mustApply(t, s, remove(KindPackage, "old"))
			mustApply(t, s, remove(KindOrganization, "org-acme"))
			for _, op := range tt.after {
				mustApply(t, s, op)
			}
			ids := s.View().IDs()
			want, id := "acme (deleted)", ""
			if tt.same {
				want, id = "acme", "old"
			}
			if owner, _ := ids.Deleted("old"); owner != want {
				t.Errorf("the counts belong to %q, want %q", owner, want)
			}
			if got := ids.Package(&Package{Owner: "acme", Name: "rocket", Type: NPM}); got != id {
				t.Errorf("the package, created again, gets ID %q, want %q", got, id)
			}
			for _, before := range []uint64{0, 16} { // the second page begins before the name was given
				entries := slices.Collect(s.View().Audit(AuditQuery{Owner: "acme", Before: before}))
				if sees := slices.ContainsFunc(entries, func(e *AuditEntry) bool { return e.ID == "old" }); sees != tt.same {
					t.Errorf("the audit log before %d contains the old package: %v, want %v", before, sees, tt.same)
				}
			}
		})
	}
}

// An operator deletes a user and creates it again, perhaps for someone else.
func TestCountsOfADeletedUserContinueForTheSameEmail(t *testing.T) {
	for email, want := range map[string]string{"kit@example.org": "kit", "other@example.org": "kit (deleted)"} {
		s := NewStore()
		mustApply(t, s, Op{User: &User{ID: "first", Name: "kit"}}, Op{Login: &Login{ID: "first", Email: "kit@example.org"}})
		mustApply(t, s, Op{Package: &Package{ID: "old", Owner: "kit", Name: "rocket", Type: NPM}})
		mustApply(t, s, remove(KindPackage, "old"))
		mustApply(t, s, remove(KindUser, "first"))
		mustApply(t, s, Op{User: &User{ID: "second", Name: "kit"}}, Op{Login: &Login{ID: "second", Email: email}})
		if owner, _ := s.View().IDs().Deleted("old"); owner != want {
			t.Errorf("%s: the counts belong to %q, want %q", email, owner, want)
		}
	}
}
