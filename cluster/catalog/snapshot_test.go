package catalog

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"strconv"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// restored returns a copy of a store, made from a snapshot.
func restored(t *testing.T, s *Store) *Store {
	t.Helper()
	other := NewStore()
	require.NoError(t, other.Restore(bytes.NewReader(snapshotOf(t, s))))
	return other
}

// The header leaves out the last kinds while they have no objects, so that earlier releases can read it.
func TestSnapshotHasEachOfTheLastKindsAlone(t *testing.T) {
	alone := map[Kind]Op{
		KindAddress:   {Address: &Address{ID: AddressObject, Name: "a.example"}},
		KindSetup:     {Setup: &Setup{ID: SetupObject, FreeDatabases: true}},
		KindExclusion: {Exclusion: &Exclusion{ID: "x", Owner: "acme", Query: "version=spam"}},
		KindErasure:   {Erasure: &Erasure{ID: "e", PackageID: "p", Variable: "email"}},
	}
	for _, kind := range kinds[kindIndex(KindAddress):kindIndex(KindDeletion)] { // past_test.go has the rest
		s := NewStore()
		mustApply(t, s, org("acme"), Op{Package: &Package{ID: "p", Owner: "acme", Name: "p", Type: NPM}}, alone[kind])
		if got := restored(t, s).View().Count(kind); got != 1 {
			t.Errorf("%d objects of the kind %s were restored", got, kind)
		}
	}
}

func TestSnapshotRestoresEverything(t *testing.T) {
	s := NewStore()
	mustApply(t, s, everyKind()...)
	mustApply(t, s, Op{Secret: &Secret{ID: "large", Name: "large", Sealed: make([]byte, MaxSecretBytes)}}) // larger than the reader's buffer
	other := restored(t, s)

	want, got := s.View(), other.View()
	assert.Equal(t, want.Version(), got.Version(), "restored version")
	assert.Equal(t, want.Digest(), got.Digest(), "restored digest")
	assert.Equal(t, want.counts, got.counts, "restored counts of objects")
	assert.Equal(t, trail(want), trail(got), "restored audit trail")
	assert.True(t, bytes.Equal(snapshotOf(t, s), snapshotOf(t, other)), "the restored state has the same snapshot")

	r, changes := other.Apply(command("command-1", everything()...))
	require.NoError(t, r.Err(), "repeated command from before the snapshot")
	assert.EqualValues(t, 1, r.Version, "version of a repeated command from before the snapshot")
	assert.Nil(t, changes, "changes of a repeated command from before the snapshot")

	// Further commands have the same result.
	mustApply(t, s, remove(KindPackage, "package-acme-rocket"))
	mustApply(t, other, remove(KindPackage, "package-acme-rocket"))
	assert.Equal(t, s.View().Digest(), other.View().Digest(), "digest of the restored state after the next command")
	assert.True(t, bytes.Equal(snapshotOf(t, s), snapshotOf(t, other)), "the restored state has the same snapshot after the next command")
}

func TestSnapshotOfAnEmptyCatalog(t *testing.T) {
	if v := restored(t, NewStore()).View(); v.Version() != 0 {
		t.Errorf("got version %d, want 0", v.Version())
	}
}

func TestDamagedSnapshotChangesNothing(t *testing.T) {
	source := NewStore()
	mustApply(t, source, org("acme"), user("robot"), put(pkg("acme", "rocket")))
	whole := snapshotOf(t, source)
	s := NewStore()
	mustApply(t, s, org("kept"))
	before := s.View()
	check := func(what string, at int, b []byte) {
		t.Helper()
		err := s.Restore(bytes.NewReader(b))
		if !errors.Is(err, ErrSnapshotDamaged) && !errors.Is(err, ErrSnapshotFormat) {
			t.Fatalf("%s at byte %d: got %v, want ErrSnapshotDamaged or ErrSnapshotFormat", what, at, err)
		}
		if s.View() != before {
			t.Fatalf("%s at byte %d: the state changed", what, at)
		}
	}
	for i := range whole {
		check("truncated", i, whole[:i])
		for _, bit := range []byte{1, 0x80} {
			b := bytes.Clone(whole)
			b[i] ^= bit
			check("bit flipped", i, b)
		}
	}
}

// A node sets damaged data aside, but only needs an upgrade to read newer data.
func TestNewerSnapshotIsNotReportedAsDamaged(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"))
	whole := snapshotOf(t, s)
	organizations := []byte{recordObject + byte(kindIndex(KindOrganization))}
	for name, change := range map[string]func(body []byte) []byte{
		"newer format":  func(b []byte) []byte { b[len(snapshotMagic)] = snapshotFormat + 1; return b },
		"unknown field": func(b []byte) []byte { return bytes.Replace(b, []byte("updated_at"), []byte("upgraded_x"), 1) },
		"unknown kind":  func(b []byte) []byte { return bytes.Replace(b, organizations, []byte{200}, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			body := change(bytes.Clone(whole[:len(whole)-sha256.Size]))
			sum := sha256.Sum256(body)
			err := NewStore().Restore(bytes.NewReader(append(body, sum[:]...)))
			assert.ErrorIs(t, err, ErrSnapshotFormat)
			assert.NotErrorIs(t, err, ErrSnapshotDamaged)
		})
	}
}

func TestSnapshotReturnsStreamErrors(t *testing.T) {
	broken := errors.New("broken disk")
	s := NewStore()
	mustApply(t, s, everything()...)
	err := NewStore().Restore(iotest.ErrReader(broken))
	assert.ErrorIs(t, err, broken, "restore from a failing reader")
	assert.NotErrorIs(t, err, ErrSnapshotDamaged, "restore from a failing reader")

	assert.ErrorIs(t, s.WriteSnapshot(failingWriter{broken}), broken, "snapshot to a failing writer")
	assert.NoError(t, NewStore().Restore(iotest.OneByteReader(bytes.NewReader(snapshotOf(t, s)))))
}

type failingWriter struct{ err error }

func (w failingWriter) Write([]byte) (int, error) { return 0, w.err }

func TestRenumberedStateKnowsEarlierCommands(t *testing.T) {
	s := NewStore()
	for i := range 300 {
		mustApply(t, s, org("acme-"+strconv.Itoa(i)))
	}
	next := restored(t, StoreAt(s.View().Renumbered()))
	v := next.View()
	assert.EqualValues(t, renumberedBy+300, v.Version(), "version after renumbering")
	assert.Equal(t, s.View().Digest(), v.Digest(), "digest after renumbering")
	assert.Equal(t, 300, v.Count(KindOrganization), "organizations after renumbering")

	r, changes := next.Apply(command("command-7", org("acme-6")))
	require.NoError(t, r.Err(), "repeated command from before the renumbering")
	assert.Nil(t, changes, "changes of a repeated command from before the renumbering")
	assert.EqualValues(t, renumberedBy+7, r.Version, "version of a repeated command from before the renumbering")

	mustApply(t, next, org("later"))
	if v := next.View().Version(); v != renumberedBy+301 {
		t.Errorf("the next version is %d, want %d", v, renumberedBy+301)
	}
}

func TestBranchKeepsOtherObjects(t *testing.T) {
	s := withPackages(t, 100)
	r, _ := s.Apply(command("nodes", Op{Node: node("a", "one")}, Op{Node: node("b", "two")}, Op{DataKey: &DataKey{ID: "k", Wrapped: []byte("old")}}))
	require.NoError(t, r.Err())
	v := s.View()
	branch := v.Branch([]byte("new"), func(obj any) any {
		switch o := obj.(type) {
		case *Node:
			return nil
		case *DataKey:
			other := *o
			other.Wrapped = []byte("new")
			return &other
		}
		return obj
	})
	assert.Zero(t, branch.Count(KindNode), "nodes in the branch")
	assert.Nil(t, branch.NodeByName("one"), "omitted node, looked up by name")
	assert.Equal(t, 100, branch.Count(KindPackage), "packages in the branch")
	assert.Equal(t, v.Count(KindOrganization), branch.Count(KindOrganization), "organizations in the branch")

	got := branch.DataKey("k")
	assert.Equal(t, "new", string(got.Wrapped), "replaced data key")
	assert.Equal(t, v.Version(), got.Version, "version of the replaced data key")
	assert.WithinDuration(t, testTime, got.CreatedAt, 0, "creation time of the replaced data key")

	assert.Equal(t, 2, v.Count(KindNode), "nodes in the original view")
	assert.Equal(t, "old", string(v.DataKey("k").Wrapped), "data key in the original view")

	_, ok := branch.Applied("nodes")
	assert.True(t, ok, "the branch remembers earlier commands")
	assert.Equal(t, v.Version(), branch.Version(), "version of the branch")

	same := v.Branch([]byte("new"), func(obj any) any { return obj })
	other := v.Branch([]byte("other"), func(obj any) any { return obj })
	assert.NotEqual(t, v.Digest(), same.Digest(), "digests of the original and of an unedited branch")
	assert.NotEqual(t, other.Digest(), same.Digest(), "digests of branches with different seeds")
	assert.Equal(t, branch.Digest(), same.Digest(), "digests of branches with the same seed")

	// A branch can be saved, restored and changed like any other state.
	var b bytes.Buffer
	require.NoError(t, branch.WriteSnapshot(&b))
	restored := NewStore()
	require.NoError(t, restored.Restore(&b))
	if restored.View().Digest() != branch.Digest() {
		t.Error("the restored branch has another digest")
	}
	r, _ = restored.Apply(command("next", Op{Node: node("c", "one")}))
	require.NoError(t, r.Err(), "next command")
	assert.Equal(t, v.Version()+1, r.Version, "version of the next command")
}

func TestBranchCannotChangeTheKindOfAnObject(t *testing.T) {
	s := withPackages(t, 1)
	defer func() {
		if recover() == nil {
			t.Error("Branch replaced an object by one of another kind")
		}
	}()
	s.View().Branch(nil, func(any) any { return node("a", "one") })
}

func TestBranchKnowsWhichDomainsAreInUse(t *testing.T) {
	branch := withEveryKind(t).View().Branch(nil, func(obj any) any { return obj })
	refuse(t, StoreAt(branch), []Code{CodeDomainStillInUse}, remove(KindDomain, "domain-1"))
}
