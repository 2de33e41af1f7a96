package catalog

import (
	"fmt"
	"slices"
	"testing"
	"time"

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
	if owner, name := s.View().IDs().Deleted("first"); owner != "apex" || name != "skates" {
		t.Errorf("the deleted package belongs to %s/%s", owner, name)
	}
	put("second", "apex", "skates", NPM)
	remove(KindPackage, "second")
	expect("name of two deleted packages", "apex", "skates", "second")

	mustApply(t, s, Op{Pixel: &Pixel{ID: "x", Owner: "apex", Name: "docs"}})
	remove(KindPixel, "x")
	if got := s.View().IDs().Pixel("apex", "docs"); got != "x" {
		t.Errorf("the pixel gets ID %q, want x", got)
	}
	rename("org-acme", "zenith")
	if owner, name := s.View().IDs().Deleted("x"); owner != "zenith" || name != "docs" {
		t.Errorf("the deleted pixel belongs to %s/%s", owner, name)
	}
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
	if again := s.View().IDs().Image("acme", "acme/rocket"); id == "" || again != id || s.View().IDs().Image("acme", "acme/other") == id {
		t.Fatalf("got IDs %q and %q, want the same one, and another for another image", id, again)
	}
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
	if next := s.View().IDs().Image("acme", "acme/rocket"); next == id || next == "" {
		t.Errorf("after the package was renamed, the image still has its ID %q", next)
	}
	mustApply(t, s, Op{Package: image("own", "acme/rocket", "")})
	if got := s.View().IDs().Image("acme", "acme/rocket"); got != "own" {
		t.Errorf("the image has ID %q, want that of its package", got)
	}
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
		"a stranger after a rename":              {[]Op{renamed}, asUser("other"), again, CodeEntityAlreadyExists},
		"a stranger after a deletion":            {leave, asUser("other"), again, CodeEntityAlreadyExists},
		"a new user":                             {leave, Actor{Kind: "user", ID: "u"}, Op{User: &User{ID: "u", Name: "acme"}}, CodeEntityAlreadyExists},
		"a member":                               {leave, asUser("member"), again, CodeEntityAlreadyExists},
		"a user who converts to an organization": {leave, asUser("other"), Op{Convert: &Conversion{UserID: "user-other", NewName: "acme", OrganizationID: "x", MembershipID: "x"}}, CodeEntityAlreadyExists},
		"a former owner":                         {leave, asUser("owner"), again, ""},
		"the same organization":                  {[]Op{renamed}, asUser("owner"), Op{Organization: &Organization{ID: "org-acme", Name: "acme"}}, ""},
		"an operator":                            {leave, operator(), again, ""},
		"an owner before the last one":           {append(leave, again, Op{Organization: &Organization{ID: "org-2", Name: "next"}}), asUser("owner"), Op{Organization: &Organization{ID: "org-3", Name: "acme"}}, CodeEntityAlreadyExists},
	} {
		t.Run(name, func(t *testing.T) {
			s := withMembers(t)
			mustApply(t, s, tt.before...)
			r := applyAs(t, s, tt.actor, tt.op)
			if tt.code == "" {
				if r.Err() != nil || s.View().FormerName("acme") != nil {
					t.Errorf("got %v; former name %+v", r.Err(), s.View().FormerName("acme"))
				}
				return
			}
			if len(r.Errors) == 0 || r.Errors[0].Code != tt.code {
				t.Errorf("got %v, want %s", r.Errors, tt.code)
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
			if kept := s.View().Count(KindFormerName); len(refused) == 0 || refused[0].Code != CodeTooMany || kept > MaxFormerNames+1 {
				t.Fatalf("%d former names are reserved, errors %v", kept, refused)
			}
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
	if names := s.View().NamesOf("zenith"); !slices.Equal(names, []string{"zenith", "acme", "apex"}) {
		t.Errorf("names of zenith: %v", names)
	}
	rename("acme")
	mustApply(t, s, Op{Organization: &Organization{ID: "org-2", Name: "apex"}})
	if names := s.View().NamesOf("acme"); !slices.Equal(names, []string{"acme", "zenith"}) {
		t.Errorf("names of acme: %v", names)
	}
	// The former names of a converted user belong to the organization.
	mustApply(t, s, Op{User: &User{ID: "user-new", Name: "newer"}})
	mustApply(t, s, Op{Convert: &Conversion{UserID: "user-new", NewName: "kim", OrganizationID: "o", MembershipID: "o"}})
	if names := s.View().NamesOf("newer"); !slices.Equal(names, []string{"newer", "new"}) {
		t.Errorf("names of newer: %v", names)
	}
	if names := s.View().NamesOf("kim"); len(names) != 1 {
		t.Errorf("names of kim: %v", names)
	}
}

func TestAuditLogFollowsARenamedOwner(t *testing.T) {
	s := withMembers(t)
	before := len(slices.Collect(s.View().Audit(AuditQuery{Owner: "acme"})))
	mustApply(t, s, Op{Organization: &Organization{ID: "org-acme", Name: "apex"}})
	if n := len(slices.Collect(s.View().Audit(AuditQuery{Owner: "apex"}))); n != before+1 || before == 0 {
		t.Errorf("%d entries after the rename, %d before", n, before)
	}
}

// Events without a package belong to the owner who had the name at their time.
func TestEventsBeforeANameWasTakenBelongToOthers(t *testing.T) {
	s := withMembers(t)
	mustApply(t, s, remove(KindOrganization, "org-acme"))
	if ids := s.View().IDs(); ids.Unknown("acme") != "acme" || !ids.Since("acme").IsZero() {
		t.Errorf("before anyone took the name: %q since %v", ids.Unknown("acme"), ids.Since("acme"))
	}
	taken := testTime.Add(time.Hour)
	s.Apply(NewCommand(taken, operator(), user("acme")))
	if ids := s.View().IDs(); ids.Unknown("acme") != "acme (deleted)" || !ids.Since("acme").Equal(taken) || ids.Unknown("owner") != "owner" {
		t.Errorf("after others took the name: %q since %v", ids.Unknown("acme"), ids.Since("acme"))
	}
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
	if got := v.ConvertedTo("user-owner", testTime); got == nil || got.ID != "o" {
		t.Errorf("got %+v", got)
	}
	if v.ConvertedTo("user-owner", testTime.Add(1)) != nil || v.ConvertedTo("user-admin", testTime) != nil {
		t.Error("found an earlier conversion, or an organization that was simply created")
	}
}
