package catalog

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRecreatedObjectsGetTheirOldID(t *testing.T) {
	s := withMembers(t)
	put := func(id, owner, name string, kind PackageType) {
		t.Helper()
		mustApply(t, s, Op{Package: &Package{ID: id, Owner: owner, Name: name, Type: kind}})
	}
	remove := func(kind Kind, id string) { t.Helper(); mustApply(t, s, Op{Delete: &Ref{Kind: kind, ID: id}}) }
	rename := func(id, name string) {
		t.Helper()
		mustApply(t, s, Op{Organization: &Organization{ID: id, Name: name}})
	}
	expect := func(when, owner, name, want string) {
		t.Helper()
		if got := s.View().IDs().Package(&Package{Owner: owner, Name: name, Type: NPM}); got != want {
			t.Errorf("%s: %s/%s gets ID %q, want %q", when, owner, name, got, want)
		}
	}
	put("first", "acme", "rocket", NPM)
	expect("name in use", "acme", "rocket", "")
	put("first", "acme", "skates", NPM)
	expect("former name of an existing package", "acme", "rocket", "")
	remove(KindPackage, "first")
	expect("name of a deleted package", "acme", "skates", "first")
	expect("former name of a deleted package", "acme", "rocket", "")
	if got := s.View().IDs().Package(&Package{Owner: "acme", Name: "skates", Type: Hackage}); got != "" {
		t.Errorf("a package of another type gets ID %q", got)
	}

	rename("org-acme", "apex")
	expect("after the organization was renamed", "apex", "skates", "first")
	rename("org-2", "acme")
	expect("after another organization took its former name", "acme", "skates", "")
	owner, name := s.View().IDs().Deleted("first")
	assert.Equal(t, "apex", owner, "owner of the deleted package")
	assert.Equal(t, "skates", name, "name of the deleted package")

	put("second", "apex", "skates", NPM)
	remove(KindPackage, "second")
	expect("name of two deleted packages", "apex", "skates", "second")

	mustApply(t, s, Op{Pixel: &Pixel{ID: "x", Owner: "apex", Name: "docs"}})
	remove(KindPixel, "x")
	if got := s.View().IDs().Pixel("apex", "docs"); got != "x" {
		t.Errorf("the pixel gets ID %q, want x", got)
	}
	rename("org-acme", "zenith")
	owner, name = s.View().IDs().Deleted("x")
	assert.Equal(t, "zenith", owner, "owner of the deleted pixel")
	assert.Equal(t, "docs", name, "name of the deleted pixel")
}

func TestOrganizationKeepsDeletedPackagesOfItsUser(t *testing.T) {
	s := NewStore()
	mustApply(t, s, user("old"))
	mustApply(t, s, Op{Package: &Package{ID: "early", Owner: "old", Name: "early", Type: NPM}})
	mustApply(t, s, Op{Delete: &Ref{Kind: KindPackage, ID: "early"}})
	mustApply(t, s, Op{User: &User{ID: "user-old", Name: "kim"}})
	mustApply(t, s, Op{Package: &Package{ID: "late", Owner: "kim", Name: "late", Type: NPM}})
	mustApply(t, s, Op{Delete: &Ref{Kind: KindPackage, ID: "late"}})
	mustApply(t, s, Op{Convert: &Conversion{UserID: "user-old", NewName: "kimmy", OrganizationID: "o", MembershipID: "m"}})
	mustApply(t, s, Op{Package: &Package{ID: "own", Owner: "kimmy", Name: "own", Type: NPM}})
	mustApply(t, s, Op{Delete: &Ref{Kind: KindPackage, ID: "own"}})
	ids := s.View().IDs()
	for id, want := range map[string]string{"early": "kim", "late": "kim", "own": "kimmy"} {
		if owner, _ := ids.Deleted(id); owner != want {
			t.Errorf("the deleted package %s belongs to %q, want %q", id, owner, want)
		}
		if got := ids.Package(&Package{Owner: want, Name: id, Type: NPM}); got != id {
			t.Errorf("%s/%s, created again, gets ID %q", want, id, got)
		}
	}
}

func TestImageHasAnIDBeforeItsPackageExists(t *testing.T) {
	s := withMembers(t)
	id := s.View().IDs().Image("acme", "acme/rocket")
	require.NotEmpty(t, id, "ID of the image")
	require.Equal(t, id, s.View().IDs().Image("acme", "acme/rocket"), "ID of the same image, requested again")
	require.NotEqual(t, id, s.View().IDs().Image("acme", "acme/other"), "ID of another image")

	image := func(id, name, public string) *Package {
		return &Package{ID: id, Owner: "acme", Name: name, Type: Docker, Image: &Image{Registry: "quay.io", Repository: "acme/rocket", Name: public}}
	}
	if got := s.View().IDs().Package(image("", "rocket", "")); got != "" {
		t.Errorf("without a collection, the package gets ID %q, want a new one", got)
	}
	mustApply(t, s, Op{Collection: &Collection{ID: "c", Owner: "acme", Pattern: "acme/*", Registry: "quay.io"}})
	if got := s.View().IDs().Package(image("", "rocket", "")); got != id {
		t.Errorf("the package gets ID %q, so that it loses earlier pulls", got)
	}
	mustApply(t, s, Op{Package: image(id, "rocket", "")})
	mustApply(t, s, Op{Package: image(id, "rocket", "acme/renamed")})
	next := s.View().IDs().Image("acme", "acme/rocket")
	assert.NotEqual(t, id, next, "ID of the image after its package was renamed")
	assert.NotEmpty(t, next, "ID of the image after its package was renamed")

	mustApply(t, s, Op{Package: image("own", "acme/rocket", "")})
	assert.Equal(t, "own", s.View().IDs().Image("acme", "acme/rocket"), "the image must have its package's ID")
	if mustApply(t, s, remove(KindPackage, "own")); s.View().IDs().Image("acme", "acme/rocket") != "own" {
		t.Error("the image doesn't keep the ID of its deleted package")
	}
}

// Otherwise, a stranger who takes the name would get the downloads and the statistics of the
// previous owner.
func TestFormerNamesAreReserved(t *testing.T) {
	renamed := Op{Organization: &Organization{ID: "org-acme", Name: "apex"}}
	again := Op{Organization: &Organization{ID: "org-2", Name: "acme"}}
	leave := []Op{remove(KindOrganization, "org-acme")}
	for name, tt := range map[string]struct {
		before []Op
		actor  Actor
		op     Op
		code   Code // empty if accepted
	}{
		"a stranger after a rename":   {before: []Op{renamed}, actor: asUser("other"), op: again, code: CodeEntityAlreadyExists},
		"a stranger after a deletion": {before: leave, actor: asUser("other"), op: again, code: CodeEntityAlreadyExists},
		"a new user":                  {before: leave, actor: Actor{Kind: "user", ID: "u"}, op: Op{User: &User{ID: "u", Name: "acme"}}, code: CodeEntityAlreadyExists},
		"a member":                    {before: leave, actor: asUser("member"), op: again, code: CodeEntityAlreadyExists},
		"a user who converts to an organization": {
			before: leave,
			actor:  asUser("other"),
			op:     Op{Convert: &Conversion{UserID: "user-other", NewName: "acme", OrganizationID: "x", MembershipID: "x"}},
			code:   CodeEntityAlreadyExists,
		},
		"a former owner":        {before: leave, actor: asUser("owner"), op: again},
		"the same organization": {before: []Op{renamed}, actor: asUser("owner"), op: Op{Organization: &Organization{ID: "org-acme", Name: "acme"}}},
		"an operator":           {before: leave, actor: operator(), op: again},
		"an owner before the last one": {
			before: append(leave, again, Op{Organization: &Organization{ID: "org-2", Name: "next"}}),
			actor:  asUser("owner"),
			op:     Op{Organization: &Organization{ID: "org-3", Name: "acme"}},
			code:   CodeEntityAlreadyExists,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := withMembers(t)
			mustApply(t, s, tt.before...)
			r := applyAs(t, s, tt.actor, tt.op)
			assertFirstCode(t, tt.code, r.Errors)
			if tt.code == accepted {
				assert.Nil(t, s.View().FormerName("acme"), "reservation of a name that was taken again")
			}
		})
	}
}

func TestReservedNamesAreLimited(t *testing.T) {
	created := func(name string) []Op {
		return []Op{
			{Organization: &Organization{ID: "o-" + name, Name: name}},
			{Membership: &Membership{ID: "o-" + name, OrganizationID: "o-" + name, UserID: "user-owner", Role: RoleOwner}},
		}
	}
	renamed := func(name string) []Op { return []Op{{Organization: &Organization{ID: "org-acme", Name: name}}} }
	for name, tt := range map[string]struct {
		actor Actor
		take  func(name string) []Op
		leave func(name string) []Op // nil if taking the next name releases the previous one
	}{
		"renaming an organization":            {asUser("owner"), renamed, nil},
		"renaming as an admin":                {asUser("admin"), renamed, nil},
		"creating and deleting organizations": {asUser("owner"), created, func(name string) []Op { return []Op{remove(KindOrganization, "o-"+name)} }},
		"renaming a user":                     {asUser("other"), func(name string) []Op { return []Op{{User: &User{ID: "user-other", Name: name}}} }, nil},
		"two names in one command":            {asUser("owner"), func(name string) []Op { return append(renamed(name), renamed(name+"-b")...) }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := withMembers(t)
			apply := func(actor Actor, ops []Op) Result {
				return applyAs(t, s, actor, ops...)
			}
			var refused []*Error
			for i := 0; refused == nil && i < 2*MaxFormerNames; i++ {
				next := fmt.Sprint("name-", i)
				if refused = apply(tt.actor, tt.take(next)).Errors; refused == nil && tt.leave != nil {
					r := apply(tt.actor, tt.leave(next))
					require.NoError(t, r.Err())
				}
			}
			assertFirstCode(t, CodeTooMany, refused)
			require.LessOrEqual(t, s.View().Count(KindFormerName), MaxFormerNames+1, "reserved former names")

			if r := apply(tt.actor, tt.take("name-0")); r.Err() != nil {
				t.Errorf("taking a reserved name again: %v", r.Err())
			}
			if r := apply(operator(), tt.take("wanted")); r.Err() != nil {
				t.Errorf("as an operator: %v", r.Err())
			}
		})
	}
}

func TestNamesOfIncludesFormerNames(t *testing.T) {
	s := withMembers(t)
	rename := func(name string) { mustApply(t, s, Op{Organization: &Organization{ID: "org-acme", Name: name}}) }
	rename("apex")
	rename("zenith")
	assert.Equal(t, []string{"zenith", "acme", "apex"}, s.View().NamesOf("zenith"), "names after two renames")

	rename("acme")
	mustApply(t, s, Op{Organization: &Organization{ID: "org-2", Name: "apex"}})
	assert.Equal(t, []string{"acme", "zenith"}, s.View().NamesOf("acme"), "names after another organization took apex")

	// The former names of a converted user belong to the organization.
	mustApply(t, s, Op{User: &User{ID: "user-new", Name: "newer"}})
	mustApply(t, s, Op{Convert: &Conversion{UserID: "user-new", NewName: "kim", OrganizationID: "o", MembershipID: "o"}})
	assert.Equal(t, []string{"newer", "new"}, s.View().NamesOf("newer"), "names of the organization after a conversion")
	assert.Len(t, s.View().NamesOf("kim"), 1, "names of the user after a conversion")
}

func TestAuditLogFollowsARenamedOwner(t *testing.T) {
	s := withMembers(t)
	before := len(slices.Collect(s.View().Audit(AuditQuery{Owner: "acme"})))
	require.NotZero(t, before, "audit entries of the owner before the rename")

	mustApply(t, s, Op{Organization: &Organization{ID: "org-acme", Name: "apex"}})
	after := len(slices.Collect(s.View().Audit(AuditQuery{Owner: "apex"})))
	assert.Equal(t, before+1, after, "audit entries of the owner after the rename")
}

// Events without a package belong to the owner who had the name at their time.
func TestEventsBeforeANameWasTakenBelongToOthers(t *testing.T) {
	s := withMembers(t)
	mustApply(t, s, remove(KindOrganization, "org-acme"))
	ids := s.View().IDs()
	assert.Equal(t, "acme", ids.Unknown("acme"), "owner shown for unknown packages while the name is free")
	assert.True(t, ids.Since("acme").IsZero(), "a name that wasn't taken again has no start time; got %v", ids.Since("acme"))

	taken := testTime.Add(time.Hour)
	s.Apply(NewCommand(taken, operator(), user("acme")))
	ids = s.View().IDs()
	assert.Equal(t, "acme (deleted)", ids.Unknown("acme"), "owner shown for unknown packages after a user took the name")
	assert.WithinDuration(t, taken, ids.Since("acme"), 0, "time when the name was taken")
	assert.Equal(t, "owner", ids.Unknown("owner"), "owner shown for a name that never changed hands")
}

func TestFormerNamesLeadToTheirOwner(t *testing.T) {
	s := withMembers(t)
	mustApply(t, s, Op{Organization: &Organization{ID: "org-acme", Name: "apex"}}, Op{User: &User{ID: "user-new", Name: "newer"}}, remove(KindUser, "user-other"))
	for former, want := range map[string]string{"acme": "apex", "new": "newer", "other": "", "apex": ""} {
		if got := s.View().CurrentName(former); got != want {
			t.Errorf("%s is now %q, want %q", former, got, want)
		}
	}
}

func TestConversionIsFoundAfterwards(t *testing.T) {
	s := withMembers(t)
	mustApply(t, s, Op{Convert: &Conversion{UserID: "user-owner", NewName: "kim", OrganizationID: "o", MembershipID: "o"}})
	v := s.View()
	got := v.ConvertedTo("user-owner", testTime)
	require.NotNil(t, got, "organization that the user was converted to")
	assert.Equal(t, "o", got.ID, "ID of the organization")

	assert.Nil(t, v.ConvertedTo("user-owner", testTime.Add(1)), "a conversion before the given time must not be found")
	assert.Nil(t, v.ConvertedTo("user-admin", testTime), "a user who wasn't converted must have no conversion")
}
