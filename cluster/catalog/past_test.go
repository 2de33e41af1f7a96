package catalog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func clusterWithFormat(format int) Op {
	return Op{Cluster: &Cluster{ID: ClusterObject, ClusterID: "c", Format: format, Authorities: [][]byte{{1}}}}
}

var pastNames = []string{"acme", "apex", "kim", "eve"}

// randomOwnerOp returns an operation on a few owners, their people, packages and exclusions. It may be invalid.
func randomOwnerOp(r *rand.Rand, v *View) Op {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	name, other, id := pick(pastNames...), pick(pastNames...), fmt.Sprint("id", v.Version())
	ownerID, thing := v.OwnerID(name), pick("p", "q")
	kind := KindOrganization
	if v.User(ownerID) != nil {
		kind = KindUser
	}

	put := func(kind Kind, id, name string) Op {
		if kind == KindUser {
			return Op{User: &User{ID: id, Name: name, Operator: r.IntN(4) == 0}}
		}
		return Op{Organization: &Organization{ID: id, Name: name}}
	}
	if ownerID == "" {
		return put(Kind(pick("user", "organization")), id, name)
	}

	membership := ownerID + "-" + v.OwnerID(other)
	ops := []Op{
		put(kind, ownerID, other),
		remove(kind, ownerID),
		{Convert: &Conversion{UserID: ownerID, NewName: other, OrganizationID: id, MembershipID: id + "-" + ownerID}},
		{Login: &Login{ID: ownerID, Email: pick("a", "b") + "@example.org"}},
		{Membership: &Membership{ID: membership, OrganizationID: ownerID, UserID: v.OwnerID(other), Role: Role(pick("owner", "admin", "member"))}},
		remove(KindMembership, membership),
		{Package: &Package{ID: thing + ownerID, Owner: name, Name: thing, Type: NPM}},
		remove(KindPackage, "p"+ownerID),
		remove(KindPackage, "q"+ownerID),
		{Exclusion: &Exclusion{ID: pick(id, "x"), Owner: name, Query: "version=" + thing}},
		remove(KindExclusion, "x"),
	}
	return ops[r.IntN(len(ops))]
}

// describePast returns, as text, the deleted packages, exclusions and name histories that determine counts and access.
func describePast(v *View) string {
	var b strings.Builder
	ids := v.IDs()
	for _, p := range ids.DeletedPackages("") {
		fmt.Fprintln(&b, "deleted", p.ID, p.Owner, p.Name)
	}
	for _, x := range v.ExclusionsInForce("") {
		fmt.Fprintln(&b, "excluded", x.ID, x.Owner, x.Query)
	}
	for _, name := range pastNames {
		fmt.Fprintln(&b, ids.Unknown(name), ids.Since(name), ids.Package(&Package{Owner: name, Name: "p", Type: NPM}))
	}
	return b.String()
}

// Two catalogs apply the same commands. One reads the past from its audit log. The other migrates to records at a random step,
// and then loses its audit log after each command. Both must describe the same past.
func TestRecordsSayWhatACompleteAuditLogWould(t *testing.T) {
	const steps = 200
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		logged, recorded, migration := NewStore(), NewStore(), r.IntN(steps)

		for step := range steps {
			if step == migration {
				mustApply(t, logged, clusterWithFormat(PastFormat-1))
				mustApply(t, recorded, clusterWithFormat(PastFormat))
			}

			cmd := NewCommand(testTime.Add(time.Duration(step)*time.Hour), operator(), randomOwnerOp(r, logged.View()))
			logged.Apply(recoded(t, cmd))
			recorded.Apply(recoded(t, cmd))
			if step < migration {
				continue
			}

			recorded.View().audit = auditTrail{}
			got, want := describePast(recorded.View()), describePast(logged.View())
			require.Equal(t, want, got, "seed %d, step %d", seed, step)
		}

		got, want := describePast(restored(t, recorded).View()), describePast(logged.View())
		require.Equal(t, want, got, "seed %d, from a snapshot", seed)

		if logged.View().recordsPast() {
			t.Fatalf("seed %d: an earlier release can't read the catalog", seed)
		}
	}
}

func TestRecordsSurviveARestoreAndHaveNoAddress(t *testing.T) {
	s := NewStore()
	mustApply(t, s, clusterWithFormat(Format), user("kim"), Op{Login: &Login{ID: "user-kim", Email: "kim@example.org"}},
		Op{Pixel: &Pixel{ID: "x", Owner: "kim", Name: "docs"}})
	mustApply(t, s, remove(KindPixel, "x"), remove(KindUser, "user-kim"))

	s.Reset(s.View().Branch(nil, func(o any) any {
		if _, isCluster := o.(*Cluster); isCluster {
			return nil
		}
		return o
	}))
	s.View().audit = auditTrail{}
	if bytes.Contains(snapshotOf(t, s), []byte("example.org")) {
		t.Error("the catalog has the address of a deleted user")
	}

	mustApply(t, s, Op{User: &User{ID: "again", Name: "kim"}})
	for email, want := range map[string]string{"other@example.org": "kim" + DeletedSuffix, "kim@example.org": "kim"} {
		mustApply(t, s, Op{Login: &Login{ID: "again", Email: email}})
		if owner, _ := s.View().IDs().Deleted("x"); owner != want {
			t.Errorf("%s: the pixel belongs to %q, want %q", email, owner, want)
		}
	}
}

// applyInCatalogsFormat is like mustApply, but also works in a cluster with an earlier format.
func applyInCatalogsFormat(t *testing.T, s *Store, ops ...Op) {
	t.Helper()
	cmd := NewCommand(testTime, operator(), ops...)
	cmd.Format = min(cmd.Format, s.View().Format())
	result, _ := s.Apply(cmd)
	require.NoError(t, result.Err())
}

func TestOwnersThatAreDeletedTogetherKeepTheirOwnExclusions(t *testing.T) {
	for _, format := range []int{PastFormat - 1, PastFormat} {
		s := NewStore()
		mustApply(t, s, clusterWithFormat(format), harbor, meadow, ofHarbor("a", Exclusion{Query: "version=1"}),
			Op{Exclusion: &Exclusion{ID: "b", Owner: "meadow", Query: "version=2"}})
		applyInCatalogsFormat(t, s, remove(KindOrganization, "harbor-1"), remove(KindOrganization, "meadow-1"))

		wantInForce(t, s, "harbor", "version=1")
		wantInForce(t, s, "meadow", "version=2")
	}
}

func TestAnErasureKnowsThePathsOfADeletedPackage(t *testing.T) {
	for _, format := range []int{PastFormat - 1, PastFormat} {
		s, p := NewStore(), pkg("acme", "rocket")
		p.Routes = []Route{{ID: "a", IncomingPath: "/for/{email}"}, {ID: "b", IncomingPath: "/get/{version}"}}
		mustApply(t, s, clusterWithFormat(format), org("acme"), put(p))
		applyInCatalogsFormat(t, s, remove(KindPackage, p.ID))

		erasure := s.View().NewErasure("e", s.View().IDs().DeletedPackage(p.ID), "email")
		if got := strings.Join(erasure.Paths, " "); got != "/for/{email}" {
			t.Errorf("format %d: the erasure has the paths %q", format, got)
		}
	}
}

func TestRecordsCannotBeDeleted(t *testing.T) {
	s := NewStore()
	mustApply(t, s, clusterWithFormat(Format), harbor, kiteOf("harbor"))
	mustApply(t, s, remove(KindPackage, "kite"), remove(KindOrganization, "harbor-1"))

	refuse(t, s, []Code{CodeOperationInvalid}, remove(KindDeletion, "kite"))
	refuse(t, s, []Code{CodeOperationInvalid}, remove(KindFormerOwner, s.View().FormerOwners()[0].ID))
}

func TestAnExclusionWhoseQueryTheAuditLogOmitsIsNotMigrated(t *testing.T) {
	const filter = "version="
	s := NewStore()
	mustApply(t, s, clusterWithFormat(PastFormat-1), harbor, ofHarbor("short", Exclusion{Query: filter + "1"}),
		ofHarbor("long", Exclusion{Query: filter + strings.Repeat("2", MaxAuditValueBytes-len(filter))}))
	applyInCatalogsFormat(t, s, remove(KindOrganization, "harbor-1"))

	applyInCatalogsFormat(t, s, clusterWithFormat(PastFormat))
	wantInForce(t, s, "harbor", "version=1")
}
