package catalog

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"reflect"
	"strconv"
	"testing"
	"testing/iotest"
	"unsafe"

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
	if a, b := s.View(), other.View(); a.Version() != b.Version() || a.Digest() != b.Digest() || a.counts != b.counts {
		t.Errorf("version %d digest %x, restored version %d digest %x", a.Version(), a.Digest(), b.Version(), b.Digest())
	}
	if !bytes.Equal(snapshotOf(t, s), snapshotOf(t, other)) || !reflect.DeepEqual(trail(s.View()), trail(other.View())) {
		t.Error("the snapshot or the audit trail of the restored state differs")
	}
	r, changes := other.Apply(command("command-1", everything()...))
	if r.Version != 1 || r.Err() != nil || changes != nil {
		t.Errorf("a command from before the snapshot was applied again: %+v", r)
	}
	// Further commands have the same result.
	mustApply(t, s, remove(KindPackage, "package-acme-rocket"))
	mustApply(t, other, remove(KindPackage, "package-acme-rocket"))
	if s.View().Digest() != other.View().Digest() || !bytes.Equal(snapshotOf(t, s), snapshotOf(t, other)) {
		t.Error("the restored state differs after the next command")
	}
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
			t.Fatalf("%s at byte %d: %v", what, at, err)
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
			if err := NewStore().Restore(bytes.NewReader(append(body, sum[:]...))); !errors.Is(err, ErrSnapshotFormat) || errors.Is(err, ErrSnapshotDamaged) {
				t.Error(err)
			}
		})
	}
}

func TestSnapshotReturnsStreamErrors(t *testing.T) {
	broken := errors.New("broken disk")
	s := NewStore()
	mustApply(t, s, everything()...)
	if err := NewStore().Restore(iotest.ErrReader(broken)); !errors.Is(err, broken) || errors.Is(err, ErrSnapshotDamaged) {
		t.Error(err)
	}
	if err := s.WriteSnapshot(failingWriter{broken}); !errors.Is(err, broken) {
		t.Error(err)
	}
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
	if v := next.View(); v.Version() != renumberedBy+300 || v.Digest() != s.View().Digest() || v.Count(KindOrganization) != 300 {
		t.Errorf("got version %d, want %d, and the same objects", v.Version(), renumberedBy+300)
	}
	if r, changes := next.Apply(command("command-7", org("acme-6"))); r.Err() != nil || changes != nil || r.Version != renumberedBy+7 {
		t.Errorf("a command from before was applied again: %+v, %v", r, changes)
	}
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
	if branch.Count(KindNode) != 0 || branch.NodeByName("one") != nil || branch.Count(KindPackage) != 100 || branch.Count(KindOrganization) != v.Count(KindOrganization) {
		t.Errorf("the branch has %d nodes and %d packages, want 0 and 100", branch.Count(KindNode), branch.Count(KindPackage))
	}
	if got := branch.DataKey("k"); string(got.Wrapped) != "new" || got.Version != v.Version() || !got.CreatedAt.Equal(testTime) {
		t.Errorf("got data key %+v", got)
	}
	if v.Count(KindNode) != 2 || string(v.DataKey("k").Wrapped) != "old" {
		t.Error("Branch changed the view itself")
	}
	if _, ok := branch.Applied("nodes"); !ok || branch.Version() != v.Version() {
		t.Error("the branch has another version, or doesn't know earlier commands")
	}
	same := v.Branch([]byte("new"), func(obj any) any { return obj })
	other := v.Branch([]byte("other"), func(obj any) any { return obj })
	if same.Digest() == v.Digest() || same.Digest() == other.Digest() || same.Digest() != branch.Digest() {
		t.Error("the digest must depend on the seed only")
	}

	// A branch can be saved, restored and changed like any other state.
	var b bytes.Buffer
	require.NoError(t, branch.WriteSnapshot(&b))
	restored := NewStore()
	require.NoError(t, restored.Restore(&b))
	if restored.View().Digest() != branch.Digest() {
		t.Error("the restored branch has another digest")
	}
	if r, _ := restored.Apply(command("next", Op{Node: node("c", "one")})); r.Err() != nil || r.Version != v.Version()+1 {
		t.Errorf("next command: %+v", r)
	}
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

func TestRestoredPackagesShareTheNameOfTheirOwner(t *testing.T) {
	v := restored(t, withPackages(t, 1001)).View()
	a, b := v.PackageByName("owner-0", File, "rocket-0"), v.PackageByName("owner-0", File, "rocket-1000")
	if unsafe.StringData(a.Owner) != unsafe.StringData(b.Owner) {
		t.Error("each package has its own copy of the owner's name")
	}
}

func TestBranchKnowsWhichDomainsAreInUse(t *testing.T) {
	branch := withEveryKind(t).View().Branch(nil, func(obj any) any { return obj })
	refuse(t, StoreAt(branch), []Code{CodeDomainStillInUse}, remove(KindDomain, "domain-1"))
}
