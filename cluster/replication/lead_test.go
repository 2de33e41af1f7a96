package replication

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBurstIsAnnouncedWithoutAllDeltas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t).add(200, 300)
		gossip := new(fakeGossip)
		r := mustOpen(t, Options{NodeID: "a", Sign: signer("a"), Gossip: gossip})
		defer startServing(t, r.Serve)()
		r.Lead(5)
		h.commitAll(t, r, 201)
		advance(10 * time.Second)
		deltas, last := 0, ""
		for _, key := range gossip.keys() {
			if key != "h" {
				deltas++
			}
			last = key
		}
		assert.NotZero(t, deltas, "broadcast deltas")
		assert.LessOrEqual(t, deltas, 10, "broadcast deltas")
		assert.LessOrEqual(t, len(gossip.keys()), 20, "broadcast messages")
		assert.Equal(t, "h", last, "the last message must be the head")

		head, err := DecodeDelta(gossip.sent()[len(gossip.sent())-1])
		require.NoError(t, err)
		assert.EqualValues(t, 201, head.Version, "version of the head")
		assert.EqualValues(t, 5, head.Term, "term of the head")
		assert.NoError(t, head.verify(testCluster, h.view()), "signature of the head")
	})
}

func TestNewLeaderRepeatsTheLastDelta(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t, "a", "b").add(9, 10)
		gossip := new(fakeGossip)
		r := mustOpen(t, Options{NodeID: "b", Sign: signer("b"), Gossip: gossip})
		defer startServing(t, r.Serve)()
		h.commitAll(t, r, 10)
		synctest.Wait()
		if gossip.count() != 0 {
			t.Errorf("a follower gossiped %v", gossip.keys())
		}
		r.Lead(9)
		synctest.Wait()
		require.Len(t, gossip.keys(), 2, "a new leader must broadcast a delta and the head")
		require.Equal(t, "h", gossip.keys()[1], "the second message must be the head")

		d, err := DecodeDelta(gossip.sent()[0])
		require.NoError(t, err)
		assert.EqualValues(t, 10, d.Version, "version of the repeated delta")
		assert.Equal(t, "b", d.Leader, "signer of the repeated delta")
		assert.EqualValues(t, 9, d.Term, "term of the repeated delta")
		assert.NoError(t, d.verify(testCluster, h.view()), "signature of the repeated delta")

		if answer, _ := NewServer(r.Log(), r.View).Deltas(t.Context(), DeltasRequest{From: 10}); len(answer.Deltas) != 1 {
			t.Error("a request for signed deltas doesn't get the signed delta")
		}
		if advance(time.Hour); !slices.Equal(gossip.keys()[1:], []string{"h", "h"}) {
			t.Errorf("broadcast %v, want the head to be repeated once", gossip.keys())
		}
		r.Follow()
		h.add(1, 10).commitAll(t, r, 11)
		if advance(time.Hour); gossip.count() != 3 {
			t.Errorf("a former leader gossiped %v", gossip.keys()[3:])
		}
	})
}

func TestLogDropsTheOldestDeltas(t *testing.T) {
	h := newHistory(t).add(50, 100)
	for name, l := range map[string]*Log{"by count": NewLog(10, 0), "by bytes": NewLog(0, 9*1000)} {
		t.Run(name, func(t *testing.T) {
			for v := uint64(1); v <= 51; v++ {
				l.add(h.all[v-1])
			}

			first, last := l.Range()
			assert.EqualValues(t, 51, last, "last version in the log")
			assert.GreaterOrEqual(t, first, uint64(38), "first version in the log")
			assert.LessOrEqual(t, first, uint64(45), "first version in the log")
			assert.Len(t, l.from(first), int(last-first+1), "deltas of versions %d to %d", first, last)
			assert.Nil(t, l.from(first-1), "deltas from a dropped version")

			l.add(h.all[9])
			assert.Len(t, l.from(10), 1, "deltas in the log after a gap")

			other := h.delta(10, "a")
			other.Digest[0]++
			for _, d := range []*Delta{h.delta(9, "a"), other, h.delta(11, "a")} {
				l.sign(d)
			}
			l.add(h.all[10])
			if !slices.Equal(l.from(10), h.all[9:11]) {
				t.Error("a delta was replaced by another one, or dropped too early")
			}
		})
	}
}
