package catalog

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	harbor = Op{Organization: &Organization{ID: "harbor-1", Name: "harbor"}}
	meadow = Op{Organization: &Organization{ID: "meadow-1", Name: "meadow"}}
)

func kiteOf(owner string) Op {
	return Op{Package: &Package{ID: "kite", Owner: owner, Name: "kite", Type: NPM}}
}

func ofHarbor(id string, x Exclusion) Op {
	x.ID, x.Owner = id, "harbor"
	return Op{Exclusion: &x}
}

func deleting(kind Kind, id string) Op { return Op{Delete: &Ref{Kind: kind, ID: id}} }

func applyCompleted(t *testing.T, s *Store, ops ...Op) {
	t.Helper()
	ops, _, errs := Transfers(s.View(), ops)
	require.Empty(t, errs, "errors of the transfer")

	mustApply(t, s, ops...)
}

func wantInForce(t *testing.T, s *Store, owner string, want ...string) {
	t.Helper()
	var got []string
	for _, x := range s.View().ExclusionsInForce(owner) {
		got = append(got, strings.Join(strings.Fields(fmt.Sprintln(x.PackageID, x.Query, x.Import, x.CIDR, x.From, x.To, x.Reason)), " "))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("%s has %q, want %q", owner, got, want)
	}
}

func TestTransfersCopyTheExclusionsThatApply(t *testing.T) {
	s := NewStore()
	mustApply(t, s, harbor, meadow, kiteOf("harbor"),
		ofHarbor("a", Exclusion{Query: "version=junk", From: "2026-03-01", To: "2026-03-31", Reason: "private"}),
		ofHarbor("b", Exclusion{Import: "march"}),
		ofHarbor("c", Exclusion{Query: "package=sail&client=wget&package=kite"}),
		ofHarbor("d", Exclusion{Query: "client=wget&package!=sail"}),
		ofHarbor("e", Exclusion{Query: "package!=kite"}),
		ofHarbor("f", Exclusion{Query: "package=sail"}),
		ofHarbor("g", Exclusion{CIDR: "192.0.2.0/24"}),
		ofHarbor("h", Exclusion{Query: "version=0", PackageID: "kite"}),
		ofHarbor("i", Exclusion{Query: "version=deleted"}),
	)
	want := []string{"kite client=wget", "kite march", "kite version=0", "kite version=junk 2026-03-01 2026-03-31"}

	applyCompleted(t, s, deleting(KindExclusion, "i"), kiteOf("meadow"))
	wantInForce(t, s, "meadow", want...)

	applyCompleted(t, s, kiteOf("harbor"))
	wantInForce(t, s, "meadow")
	applyCompleted(t, s, kiteOf("meadow"))
	wantInForce(t, s, "meadow", want...)
}

func TestTransfersAreRefusedIfTheCopiesDoNotFit(t *testing.T) {
	s := NewStore()
	mustApply(t, s, harbor, meadow, kiteOf("harbor"), ofHarbor("a", Exclusion{Import: "march"}))
	for i := range MaxExclusions {
		mustApply(t, s, Op{Exclusion: &Exclusion{ID: fmt.Sprint(i), Owner: "meadow", Query: fmt.Sprint("version=", i)}})
	}
	_, _, errs := Transfers(s.View(), []Op{kiteOf("meadow")})
	assert.Equal(t, []Code{CodeTooMany}, codes(errs), "transfer to an owner at the limit of exclusions: %v", errs)

	mustApply(t, s, deleting(KindExclusion, "0"))
	applyCompleted(t, s, kiteOf("meadow"))
}

func TestOwnersRegainExclusionsWithTheirCounts(t *testing.T) {
	owning := func(user, org string) Op {
		return Op{Membership: &Membership{ID: user + org, OrganizationID: org, UserID: user, Role: RoleOwner}}
	}
	s := NewStore()
	check := func(heir string) {
		t.Helper()
		if owner, _ := s.View().IDs().Deleted("kite"); owner != heir {
			t.Errorf("%s has the counts, want %s", owner, heir)
		}
		wantInForce(t, s, heir, "kite march", "version=junk private")
	}

	mustApply(t, s, Op{User: &User{ID: "ida", Name: "ida"}}, Op{User: &User{ID: "ned", Name: "ned"}}, harbor, owning("ida", "harbor-1"), kiteOf("harbor"),
		ofHarbor("a", Exclusion{Query: "version=junk", Reason: "private"}),
		ofHarbor("b", Exclusion{Import: "march", PackageID: "kite"}),
		ofHarbor("c", Exclusion{Query: "version=deleted"}))
	mustApply(t, s, deleting(KindPackage, "kite"), deleting(KindExclusion, "c"))
	mustApply(t, s, deleting(KindOrganization, "harbor-1"))
	check("harbor")

	mustApply(t, s, Op{Organization: &Organization{ID: "harbor-2", Name: "harbor"}}, owning("ned", "harbor-2"))
	check("harbor" + DeletedSuffix)
	wantInForce(t, s, "harbor")

	mustApply(t, s, owning("ida", "harbor-2"))
	check("harbor")

	applyCompleted(t, s, kiteOf("harbor"))
	if left := s.View().InheritedExclusions(); len(left) > 0 {
		t.Errorf("%d exclusions still depend on the audit log", len(left))
	}
	mustApply(t, s, deleting(KindExclusion, "a"))
	wantInForce(t, s, "harbor", "kite march")
}

func TestOrphansAreContinuedOnlyIfTheMatchIsCertain(t *testing.T) {
	s := NewStore()
	mustApply(t, s, harbor, meadow, kiteOf("harbor"))
	mustApply(t, s, Op{Organization: &Organization{ID: "meadow-1", Name: "field"}})
	mustApply(t, s, Op{Organization: &Organization{ID: "meadow-2", Name: "meadow"}})

	sail := func(id, owner string, t PackageType) Orphan { return Orphan{KindPackage, id, owner, "sail", t} }
	for name, tt := range map[string]struct {
		orphans []Orphan
		want    string
	}{
		"one of this type":          {[]Orphan{sail("1", "harbor", File), sail("2", "harbor", NPM), sail("3", "field", NPM)}, "2"},
		"two":                       {[]Orphan{sail("1", "harbor", NPM), sail("2", "harbor", NPM)}, ""},
		"an unknown type":           {[]Orphan{sail("1", "harbor", "")}, ""},
		"an ID in use":              {[]Orphan{sail("kite", "harbor", NPM)}, ""},
		"a name that changed hands": {[]Orphan{sail("1", "meadow", NPM)}, ""},
	} {
		ids := s.View().IDs().WithOrphans(func() []Orphan { return tt.orphans })
		if got := ids.Package(&Package{Owner: tt.orphans[0].Owner, Name: "sail", Type: NPM}); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestAnOwnerWithoutMembersRegainsItsCountsEachTime(t *testing.T) {
	s := NewStore()
	mustApply(t, s, harbor, kiteOf("harbor"))
	mustApply(t, s, deleting(KindPackage, "kite"))

	for _, ids := range [][2]string{{"harbor-1", "harbor-2"}, {"harbor-2", "harbor-3"}} {
		mustApply(t, s, deleting(KindOrganization, ids[0]))
		mustApply(t, s, Op{Organization: &Organization{ID: ids[1], Name: "harbor"}})
		if owner, _ := s.View().IDs().Deleted("kite"); owner != "harbor" {
			t.Errorf("as %s: %s has the counts, want harbor", ids[1], owner)
		}
	}
}
