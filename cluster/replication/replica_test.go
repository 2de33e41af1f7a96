package replication

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// replicaAt returns a replica of a nonvoter that has the given version of the history.
func (h *history) replicaAt(tb testing.TB, version uint64, opts Options) *Replica {
	tb.Helper()
	r := mustOpen(tb, opts)
	require.NoError(tb, r.Commit(h.views[version], nil, nil))
	r.Resume()
	return r
}

func TestDeltasReceivedOutOfOrderApplyInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t).add(6, 10)
		gossip := new(fakeGossip)
		var versions []uint64
		r := h.replicaAt(t, 1, Options{Gossip: gossip, OnCommit: func(v *catalog.View, _ []catalog.Change) { versions = append(versions, v.Version()) }})
		defer startServing(t, r.Serve)()
		for _, v := range []uint64{4, 3, 4, 7, 3, 2, 5, 2, 6, 7} {
			r.Receive(h.delta(v, "a").Encode(), "peer")
			synctest.Wait()
		}
		if r.View().Digest() != h.view().Digest() {
			t.Errorf("got version %d, want %d", r.View().Version(), h.view().Version())
		}
		if !slices.IsSorted(versions) {
			t.Errorf("published versions %v, want ascending ones", versions)
		}
		if gossip.count() != 6 {
			t.Errorf("relayed %v, want each delta once", gossip.keys())
		}
		if value(r.metrics.deltas.WithLabelValues(resultDuplicate)) != 4 {
			t.Error("duplicates were not counted")
		}
	})
}

func TestSignerMustBeAVoterAtThatVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t, "a")      // version 1
		h.commit(nodeOp("b", true))  // 2
		h.add(1, 10)                 // 3
		h.commit(nodeOp("b", false)) // 4
		h.add(1, 10)                 // 5
		gossip := new(fakeGossip)
		r := h.replicaAt(t, 1, Options{Gossip: gossip})
		defer startServing(t, r.Serve)()
		r.Receive(h.delta(3, "b").Encode(), "peer") // the replica doesn't know yet that b is a voter
		synctest.Wait()
		if gossip.count() != 0 {
			t.Error("relayed a delta before its signature was verified")
		}
		r.Receive(h.delta(2, "a").Encode(), "peer")
		synctest.Wait()
		assert.EqualValues(t, 3, r.View().Version(), "version after the signer has become a voter")
		assert.Len(t, gossip.keys(), 2, "relayed messages")

		r.Receive(h.delta(5, "b").Encode(), "peer") // b is a voter at version 3, but not at version 4
		r.Receive(h.delta(4, "a").Encode(), "peer")
		synctest.Wait()
		assert.EqualValues(t, 4, r.View().Version(), "version after a delta signed by a former voter")
		assert.Equal(t, 1.0, value(r.metrics.deltas.WithLabelValues(resultForged)), "deltas counted as forged")

		r.Receive(h.delta(5, "a").Encode(), "peer")
		synctest.Wait()
		if r.View().Version() != 5 {
			t.Errorf("got version %d, want 5", r.View().Version())
		}
	})
}

// A voter signed a delta whose digest doesn't match.
func TestDigestMismatchIsResolvedByAVotersSnapshot(t *testing.T) {
	for name, diverged := range map[string]bool{"wrong delta": false, "wrong local state": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHistory(t, "a", "b").add(5, 10)
				mine := h
				if diverged {
					mine = newHistory(t, "a", "b")
					mine.made = 100
					mine.add(2, 10)
				}
				r := mine.replicaAt(t, 3, Options{Fetch: h.fetch(5)})
				defer startServing(t, r.Serve)()
				wrong := h.delta(4, "a")
				if !diverged {
					wrong.Digest[0]++
					wrong = wrong.signed(testCluster, "b", 1, signer("b"))
				}
				r.Receive(wrong.Encode(), "peer")
				advance(5 * time.Second)
				if r.View().Digest() != h.views[5].Digest() {
					t.Errorf("version %d differs from the voter's snapshot", r.View().Version())
				}
				assert.Equal(t, 1.0, value(r.metrics.deltas.WithLabelValues(resultMismatch)), "deltas counted as mismatches")
				assert.Equal(t, 1.0, value(r.metrics.replaced), "counted replacements of the catalog")
			})
		})
	}
}

func TestRejectedDeltaLeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t, "a", "b").add(5, 10)
		r := h.replicaAt(t, 3, Options{})
		defer startServing(t, r.Serve)()
		wrong := h.delta(4, "a")
		wrong.Digest[0]++
		for _, d := range []*Delta{wrong.signed(testCluster, "b", 1, signer("b")), h.delta(4, "a")} {
			r.Receive(d.Encode(), "peer")
			advance(time.Second)
		}
		if r.View().Digest() != h.views[4].Digest() {
			t.Errorf("got version %d, want the voter's version 4", r.View().Version())
		}
	})
}

func TestFalseAnnouncementIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t).add(2, 10)
		calls := 0
		fetch := h.fetch(3)
		inner := fetch.deltas
		fetch.deltas = func(p Peer, req DeltasRequest) (DeltasAnswer, error) { calls++; return inner(p, req) }
		r := h.replicaAt(t, 3, Options{Fetch: fetch})
		defer startServing(t, r.Serve)()
		r.Announce(1_000_000, nil, "mallory")
		advance(time.Minute)
		assert.Zero(t, r.Behind(), "versions behind")
		assert.NotZero(t, calls, "calls of Deltas")
		assert.LessOrEqual(t, calls, 10, "calls of Deltas")
	})
}

func TestNewNodeStartsFromAVotersSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t).add(10, 10)
		r := mustOpen(t, Options{Fetch: h.fetch(8)})
		defer startServing(t, r.Serve)()
		advance(time.Second)
		if r.View().Version() != 8 {
			t.Fatalf("got version %d, want 8", r.View().Version())
		}
		r.Announce(11, nil, "a")
		r.Receive(h.delta(9, "a").Encode(), "a")
		advance(10 * time.Second)
		if r.View().Version() != 9 {
			t.Errorf("got version %d, want 9", r.View().Version())
		}
	})
}

func TestSnapshotReplacesMissingDeltas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t).add(10, 10)
		fetch := h.fetch(11)
		fetch.deltas = func(Peer, DeltasRequest) (DeltasAnswer, error) { return DeltasAnswer{First: 9, Version: 11}, nil }
		var everything bool
		r := h.replicaAt(t, 3, Options{Fetch: fetch, OnCommit: func(_ *catalog.View, changes []catalog.Change) { everything = changes == nil }})
		defer startServing(t, r.Serve)()
		r.Announce(11, nil, "a")
		advance(time.Second)
		assert.Equal(t, h.view().Digest(), r.View().Digest(), "digest of the replica, which has version %d", r.View().Version())
		assert.True(t, everything, "OnCommit must get nil changes after a snapshot")
	})
}

func TestSnapshotIsFetchedFromAnotherVoterIfOneLags(t *testing.T) {
	for name, tt := range map[string]struct {
		announced uint64 // version that the farther voter announced
		asked     []string
	}{
		"unknown versions":              {0, []string{"lags", "ahead"}},
		"one announced a newer version": {11, []string{"ahead"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHistory(t).add(10, 10)
				fetch, old := h.fetch(11), h.fetch(3)
				fetch.deltas = func(Peer, DeltasRequest) (DeltasAnswer, error) { return DeltasAnswer{First: 9, Version: 11}, nil }
				fetch.peers = func() []Peer {
					return []Peer{{ID: "lags", Voter: true}, {ID: "ahead", Voter: true, Version: tt.announced}}
				}
				var asked []string
				good := fetch.snapshot
				fetch.snapshot = func(p Peer) (io.ReadCloser, error) {
					asked = append(asked, p.ID)
					if p.ID == "lags" {
						return old.snapshot(p)
					}
					return good(p)
				}
				r := h.replicaAt(t, 3, Options{Fetch: fetch})
				defer startServing(t, r.Serve)()
				r.Announce(11, nil, "ahead")
				advance(time.Second)
				assert.EqualValues(t, 11, r.View().Version(), "catalog version")
				assert.Equal(t, tt.asked, asked, "voters asked for a snapshot")
			})
		})
	}
}

func TestStalledOrDamagedSnapshotIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t).add(3, 10)
		fetch := h.fetch(4)
		good := fetch.snapshot
		fetch.peers = func() []Peer {
			return []Peer{{ID: "stalls", Voter: true}, {ID: "damaged", Voter: true}, {ID: "edge"}, {ID: "a", Voter: true, Leader: true}}
		}
		var asked []string
		fetch.snapshot = func(p Peer) (io.ReadCloser, error) {
			asked = append(asked, p.ID)
			body, err := good(p)
			switch p.ID {
			case "stalls":
				_ = body.Close()
				r, _ := io.Pipe()
				return r, nil
			case "damaged":
				return struct {
					io.Reader
					io.Closer
				}{io.LimitReader(body, 100), body}, err
			}
			return body, err
		}
		r := mustOpen(t, Options{Fetch: fetch})
		defer startServing(t, r.Serve)()
		advance(20 * time.Second)
		assert.EqualValues(t, 4, r.View().Version(), "catalog version")
		assert.Equal(t, []string{"stalls", "damaged", "a"}, asked, "voters asked for a snapshot")
	})
}

func TestCommitNeverPublishesAnOlderVersion(t *testing.T) {
	h := newHistory(t).add(5, 10)
	type publication struct {
		version uint64
		changes int
	}
	var got []publication // changes is -1 if everything may have changed
	r := mustOpen(t, Options{OnCommit: func(v *catalog.View, changes []catalog.Change) {
		n := -1
		if changes != nil {
			n = len(changes)
		}
		got = append(got, publication{v.Version(), n})
	}})
	commit := func(version uint64, deltas ...*Delta) {
		t.Helper()
		require.NoError(t, r.Commit(h.views[version], h.changes[version-1], deltas))
	}
	commit(3)
	commit(1, h.all[0]) // a starting voter replays its log
	commit(3, h.all[1:3]...)
	commit(4, h.all[3])
	commit(6, h.all[3:6]...) // a batch that starts with a version already published
	if want := []publication{{0, -1}, {3, -1}, {4, 1}, {6, -1}}; !slices.Equal(got, want) {
		t.Errorf("published %v, want %v", got, want)
	}
	other := newHistory(t)
	other.made = 50
	other.add(5, 10)
	err := r.Commit(other.views[6], nil, other.all[5:])
	assert.ErrorIs(t, err, ErrDiverged, "Commit of another history")
	assert.Same(t, h.views[6], r.View(), "the served catalog must stay after a Commit of another history")

	if other.add(1, 10); !errors.Is(r.Commit(other.views[7], nil, other.all[5:]), ErrDiverged) {
		t.Error("a batch that passes the served version with another digest is accepted")
	}
}

// The changes of one command, applied to the other history, would result in a routing table and
// files that match neither.
func TestOnCommitGetsNilChangesAfterADivergence(t *testing.T) {
	served, group := newHistory(t).add(5, 10), newHistory(t)
	group.made = 50
	group.add(6, 10)
	dir := t.TempDir()
	var allChanged bool
	r, err := Open(Options{Dir: dir, ClusterID: testCluster, OnCommit: func(_ *catalog.View, changes []catalog.Change) { allChanged = changes == nil }})
	require.NoError(t, err)
	served.commitAll(t, r, 6)
	assert.ErrorIs(t, r.Commit(group.views[6], group.changes[5], group.all[5:6]), ErrDiverged, "Commit of the served version with another digest")

	allChanged = false
	err = r.Commit(group.views[7], group.changes[6], group.all[6:])
	require.NoError(t, err, "Commit of the next version")
	assert.Same(t, group.views[7], r.View(), "the replica must serve the group's version 7, and has version %d", r.View().Version())
	assert.True(t, allChanged, "OnCommit must get nil changes")

	if first, last := r.Log().Range(); last != 0 {
		t.Errorf("the log still has versions %d to %d of the other history", first, last)
	}
	require.NoError(t, r.Close())
	if again := openDir(t, dir, nil); again.View().Digest() != group.view().Digest() {
		t.Errorf("the disk has version %d, which differs from the group's", again.View().Version())
	}
}

func TestCommitReplacesAnEqualCatalog(t *testing.T) {
	h, voter := newHistory(t).add(5, 10), newHistory(t).add(5, 10)
	r := h.replicaAt(t, 6, Options{})
	require.NoError(t, r.Commit(voter.views[6], nil, nil))
	if r.View() != voter.views[6] {
		t.Error("the replica kept its own copy of the catalog")
	}
}

func TestLeaderIsAskedLast(t *testing.T) {
	h := newHistory(t)
	var asked []string
	fetch := &fakeFetch{
		peers: func() []Peer {
			return []Peer{{ID: "leader", Voter: true, Leader: true, Version: 9}, {ID: "edge"}, {ID: "near", Voter: true}, {ID: "ahead", Voter: true, Version: 9}}
		},
		deltas: func(p Peer, _ DeltasRequest) (DeltasAnswer, error) {
			asked = append(asked, p.ID)
			return DeltasAnswer{}, errors.New("connection refused")
		},
	}
	h.replicaAt(t, 1, Options{Fetch: fetch}).fetch(t.Context(), 1, false)
	assert.Equal(t, []string{"ahead", "near", "leader"}, asked, "peers asked for deltas")
}

func TestServerLimits(t *testing.T) {
	h := newHistory(t).add(20, 1000)
	server := NewServer(NewLog(0, 0), h.view)
	for v := uint64(3); v <= 21; v++ {
		server.log.add(h.all[v-1])
	}
	server.log.sign(h.delta(21, "a"))
	for name, c := range map[string]struct {
		req          DeltasRequest
		count, first int
	}{
		"all deltas":                 {req: DeltasRequest{From: 3, MaxBytes: 1 << 20, Unsigned: true}, count: 19, first: 3},
		"deltas up to MaxBytes":      {req: DeltasRequest{From: 3, MaxBytes: 3000, Unsigned: true}, count: 2, first: 3},
		"at least one delta":         {req: DeltasRequest{From: 3, MaxBytes: -1, Unsigned: true}, count: 1, first: 3},
		"version older than the log": {req: DeltasRequest{From: 2, MaxBytes: 1 << 20, Unsigned: true}, count: 0, first: 3},
		"version not committed yet":  {req: DeltasRequest{From: 22, MaxBytes: 1 << 20, Unsigned: true}, count: 0, first: 3},
		"only signed deltas":         {req: DeltasRequest{From: 21, MaxBytes: 1 << 20}, count: 1, first: 3},
		"no signed delta":            {req: DeltasRequest{From: 3, MaxBytes: 1 << 20}, count: 0, first: 0},
	} {
		t.Run(name, func(t *testing.T) {
			answer, err := server.Deltas(context.Background(), c.req)
			require.NoError(t, err)
			assert.Equal(t, c.count, len(answer.Deltas), "number of deltas")
			assert.Equal(t, uint64(c.first), answer.First, "first available version")
			assert.EqualValues(t, 21, answer.Version, "catalog version")
		})
	}

	for range maxSnapshots + 1 { // each frees its slot
		require.NoError(t, server.Snapshot(t.Context(), io.Discard))
	}
	for range maxSnapshots {
		server.slots <- struct{}{}
	}
	assert.ErrorIs(t, server.Snapshot(context.Background(), io.Discard), ErrBusy, "snapshot while all slots are taken")
}

// A node that was cut off for long must soon have the current catalog again.
func TestPausesBetweenFailedFetchesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t).add(3, 10)
		fetch, back := h.fetch(4), time.Now().Add(time.Hour)
		good := fetch.deltas
		var fetches atomic.Int64
		fetch.deltas = func(p Peer, req DeltasRequest) (DeltasAnswer, error) {
			fetches.Add(1)
			if time.Now().Before(back) {
				return DeltasAnswer{}, errors.New("down")
			}
			return good(p, req)
		}
		r := h.replicaAt(t, 1, Options{Fetch: fetch})
		defer startServing(t, r.Serve)()
		r.Announce(4, nil, "a")
		advance(time.Hour - 1)
		calls := fetches.Load()
		assert.GreaterOrEqual(t, calls, int64(240), "fetches in an hour, with pauses of at most 15 s")
		assert.LessOrEqual(t, calls, int64(730), "fetches in an hour, with pauses of at least 5 s")
		assert.EqualValues(t, 3, r.Behind(), "versions behind")
		assert.Equal(t, float64(calls), value(r.metrics.fetches.WithLabelValues("error")), "fetches counted as errors")

		if advance(15 * time.Second); r.View().Version() != 4 {
			t.Errorf("got version %d after the voter returned", r.View().Version())
		}
	})
}

func TestFormerVoterDoesNotPauseForEarlierFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t).add(3, 10)
		fetch, voted := h.fetch(4), time.Now().Add(time.Minute)
		good := fetch.deltas
		fetch.deltas = func(p Peer, req DeltasRequest) (DeltasAnswer, error) {
			if time.Now().Before(voted) {
				return DeltasAnswer{}, errors.New("down")
			}
			return good(p, req)
		}
		r := h.replicaAt(t, 1, Options{Fetch: fetch})
		defer startServing(t, r.Serve)()
		r.Announce(4, nil, "a")
		advance(time.Minute - 1)
		require.NoError(t, r.Commit(r.View(), nil, nil))
		r.Announce(4, nil, "a")
		advance(1)
		r.Resume()
		r.Announce(4, nil, "a")
		if advance(2 * fetchAfter); r.View().Version() != 4 {
			t.Errorf("got version %d, want 4", r.View().Version())
		}
	})
}

func TestLongGapIsFetchedWithoutPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t).add(19, 10)
		fetch := h.fetch(20)
		good := fetch.deltas
		fetch.deltas = func(p Peer, req DeltasRequest) (DeltasAnswer, error) {
			req.MaxBytes = 1
			return good(p, req)
		}
		r := h.replicaAt(t, 1, Options{Fetch: fetch})
		defer startServing(t, r.Serve)()
		r.Announce(20, nil, "a")
		advance(2 * fetchAfter)

		first, last := r.Log().Range()
		assert.EqualValues(t, 2, first, "first version in the log")
		assert.EqualValues(t, 20, last, "last version in the log")
		assert.EqualValues(t, 20, r.View().Version(), "catalog version")
	})
}

func TestOnlyAVotersAnnouncementReplacesTheCatalog(t *testing.T) {
	for _, tt := range []struct {
		self, from string
		replaced   bool
	}{{"edge", "a", true}, {"edge", "edge", false}, {"edge", "unknown", false}, {"b", "a", false}} {
		synctest.Test(t, func(t *testing.T) {
			mine, voters := newHistory(t, "a", "b"), newHistory(t, "a", "b")
			mine.commit(nodeOp("edge", false))
			voters.add(1, 10)
			dir := t.TempDir()
			r := mine.replicaAt(t, 2, Options{Dir: dir, NodeID: tt.self, Fetch: voters.fetch(2)})
			stop := startServing(t, r.Serve)
			digest := voters.view().Digest()
			r.Announce(2, digest[:8], tt.from)
			advance(time.Minute)
			stop()
			require.NoError(t, r.Close())

			replaced := openDir(t, dir, nil).View().Digest() == digest
			assert.Equal(t, tt.replaced, replaced, "whether node %q replaces its catalog after an announcement by %q", tt.self, tt.from)
			if tt.replaced {
				assert.Equal(t, 1.0, value(r.metrics.fetches.WithLabelValues("snapshot")), "fetched snapshots")
			}
		})
	}
}

func TestOnlySignedHeadsAreForwardedAndOnlyOnce(t *testing.T) {
	for voting, behind := range map[bool]uint64{false: 2, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			h, gossip := newHistory(t).add(3, 10), new(fakeGossip)
			r := h.replicaAt(t, 1, Options{Gossip: gossip})
			r.voting.Store(voting)
			defer startServing(t, r.Serve)()
			head := h.delta(3, "a").head()
			for _, d := range []*Delta{h.all[3].signed(testCluster, "a", 1, signer("mallory")).head(), head, head} {
				r.Receive(d.Encode(), "peer")
			}
			synctest.Wait()
			assert.Equal(t, [][]byte{head.Encode()}, gossip.sent(), "voting=%t: forwarded messages", voting)
			assert.Equal(t, behind, r.Behind(), "voting=%t: versions behind", voting)

			r.Receive(h.delta(2, "a").Encode(), "peer")
			synctest.Wait()
			assert.Equal(t, voting, r.View().Version() == 1, "whether a replica with voting=%t stays at version 1 after a gossiped delta", voting)
			assert.Len(t, gossip.keys(), 2, "voting=%t: forwarded messages after a delta", voting)
		})
	}
}

func TestCommandOfANewerBuildStopsTheFetching(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t).add(2, 10)
		r := h.replicaAt(t, 1, Options{Fetch: h.fetch(3)})
		defer startServing(t, r.Serve)()
		before := r.View().Digest()
		newer := &Delta{Version: 2, Command: must(catalog.EncodeCommand(&catalog.Command{Format: catalog.Format + 1}))}
		newer.Digest = sha256.Sum256(append(before[:], newer.Command...))
		r.Receive(newer.signed(testCluster, "a", 1, signer("a")).Encode(), "peer")
		advance(time.Minute)
		assert.EqualValues(t, 1, r.View().Version(), "catalog version")
		assert.EqualValues(t, 1, r.Behind(), "versions behind")
	})
}

// A lagging voter must not take a node back, and a voter's own catalog comes from raft.
func TestSnapshotReplacesNoNewerCatalog(t *testing.T) {
	h := newHistory(t).add(3, 10)
	r := h.replicaAt(t, 3, Options{})
	assert.False(t, r.install(h.views[2], true, "a"), "an older snapshot must be refused")

	require.NoError(t, r.Commit(h.views[3], nil, nil))
	assert.False(t, r.install(h.views[4], false, "a"), "a voter must refuse a snapshot")
	assert.EqualValues(t, 3, r.View().Version(), "catalog version")

	// A snapshot of the same version only replaces a catalog that may be wrong.
	other := newHistory(t, "b").add(2, 10).view()
	r = h.replicaAt(t, 2, Options{})
	r.advance(h.all[2:3], false)
	assert.False(t, r.install(other, false, "a"), "without a digest mismatch, a different snapshot of the same version must be refused")
	assert.True(t, r.install(h.views[3], true, "a"), "a snapshot that equals the catalog must be accepted")
	assert.Zero(t, value(r.metrics.replaced), "counted replacements of the catalog")
	assert.Len(t, r.Log().from(3), 1, "deltas of the unchanged catalog")

	assert.True(t, r.install(other, true, "a"), "after a digest mismatch, a different snapshot of the same version must be accepted")
	assert.Same(t, other, r.View(), "the replica must serve the snapshot")
	assert.Nil(t, r.Log().from(3), "deltas of the replaced catalog")
}

// The routing table is recompiled only for the objects that OnCommit reports as changed.
func TestOnCommitGetsEachChangedObjectOnce(t *testing.T) {
	h := newHistory(t)
	for i, n := range []int{1, 2, 1, 3, 4, 5} {
		h.commit(organizationOp(n, i))
	}
	var got []catalog.Change
	r := h.replicaAt(t, 1, Options{OnCommit: func(_ *catalog.View, changes []catalog.Change) { got = changes }})
	for _, want := range []int{3, 0} { // the second time, the deltas are outdated
		n, err := r.advance(h.all[1:4], false)
		require.NoError(t, err)
		assert.Equal(t, want, n, "applied deltas")
		assert.Len(t, got, 2, "changes passed to OnCommit")
	}

	require.NoError(t, r.Commit(h.views[7], h.changes[4], h.all[4:6]))
	_, last := r.Log().Range()
	assert.Nil(t, got, "changes passed to OnCommit when a delta is missing")
	assert.Zero(t, last, "last version in the log when a delta is missing")
}

func TestOnlyConsecutiveDeltasOfAnAnswerAreUsed(t *testing.T) {
	h := newHistory(t).add(4, 10)
	two, three, four := h.all[1].Encode(), h.all[2].Encode(), h.all[3].Encode()
	for name, tt := range map[string]struct {
		answer               DeltasAnswer
		deltas               int
		more, latest, behind bool
	}{
		"all":                   {answer: DeltasAnswer{[][]byte{two, three}, 1, 3}, deltas: 2},
		"a gap":                 {answer: DeltasAnswer{[][]byte{two, four}, 1, 4}, deltas: 1, more: true},
		"a damaged one":         {answer: DeltasAnswer{[][]byte{two, {1}, three}, 1, 3}, deltas: 1, more: true},
		"nothing newer":         {answer: DeltasAnswer{nil, 1, 1}, latest: true},
		"an empty log":          {answer: DeltasAnswer{nil, 0, 4}, behind: true},
		"a log that is too new": {answer: DeltasAnswer{nil, 3, 4}, behind: true},
		"a log that has them":   {answer: DeltasAnswer{nil, 2, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			r := mustOpen(t, Options{Fetch: &fakeFetch{deltas: func(p Peer, _ DeltasRequest) (DeltasAnswer, error) {
				if p.ID == "down" {
					return DeltasAnswer{}, errors.New("down")
				}
				return tt.answer, nil
			}}})

			got, behind := r.fetchDeltas(t.Context(), 1, []Peer{{ID: "down"}, {ID: "a"}})
			require.NoError(t, got.err)
			assert.Len(t, got.deltas, tt.deltas, "usable deltas")
			assert.Equal(t, tt.more, got.more, "whether more deltas are available")
			assert.Equal(t, tt.latest, got.latest, "whether the replica has the latest version")
			assert.Equal(t, tt.behind, behind, "whether the replica needs a snapshot")
		})
	}
}

func TestConflictsCauseASnapshotEveryThirtySeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHistory(t).add(1, 10).replicaAt(t, 2, Options{})
		f := &follower{replica: r}
		for i, tt := range []struct {
			after   time.Duration
			version uint64
			want    bool
		}{{0, 1, false}, {0, 2, true}, {checkEvery - 1, 2, false}, {1, 2, true}} {
			time.Sleep(tt.after)
			f.mismatch = false
			if f.announced(message{version: tt.version, digest: []byte("other"), from: "a"}); f.mismatch != tt.want {
				t.Errorf("step %d: got %t", i, f.mismatch)
			}
		}
	})
}

// slowReader returns a few bytes shortly before the transfer would count as stalled.
type slowReader struct{ io.ReadCloser }

func (s slowReader) Read(b []byte) (int, error) {
	time.Sleep(stallTimeout - 1)
	return s.ReadCloser.Read(b[:min(len(b), 100)])
}

func TestSlowSnapshotIsNotAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fetch := newHistory(t).add(3, 10).fetch(4)
		fast := fetch.snapshot
		fetch.snapshot = func(p Peer) (io.ReadCloser, error) {
			body, err := fast(p)
			return slowReader{body}, err
		}
		got := mustOpen(t, Options{Fetch: fetch}).fetch(t.Context(), 0, true)
		assert.NotNil(t, got.view, "fetched catalog; the error is %v", got.err)
	})
}
