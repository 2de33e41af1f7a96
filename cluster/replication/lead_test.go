package replication

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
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
		if deltas == 0 || deltas > 10 || len(gossip.keys()) > 20 || last != "h" {
			t.Errorf("%d messages, %d of them deltas; want at most 20 and 10, and the head last", len(gossip.keys()), deltas)
		}
		head, err := DecodeDelta(gossip.sent()[len(gossip.sent())-1])
		if err != nil || head.Version != 201 || head.Term != 5 || head.verify(testCluster, h.view()) != nil {
			t.Errorf("got head %+v, %v", head, err)
		}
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
		if gossip.count() != 2 || gossip.keys()[1] != "h" {
			t.Fatalf("broadcast %v, want a delta and the head", gossip.keys())
		}
		d, err := DecodeDelta(gossip.sent()[0])
		if err != nil || d.Version != 10 || d.Leader != "b" || d.Term != 9 || d.verify(testCluster, h.view()) != nil {
			t.Errorf("got delta %+v, %v", d, err)
		}
		if answer, _ := NewServer(r.Log(), r.View).Deltas(t.Context(), DeltasRequest{From: 10}); len(answer.Deltas) != 1 {
			t.Error("earlier releases can't fetch the signed delta")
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
		for v := uint64(1); v <= 51; v++ {
			l.add(h.all[v-1])
		}
		first, last := l.Range()
		if last != 51 || first < 38 || first > 45 || len(l.from(first)) != int(last-first+1) || l.from(first-1) != nil {
			t.Errorf("%s: the log has versions %d to %d", name, first, last)
		}
		if l.add(h.all[9]); len(l.from(10)) != 1 {
			t.Errorf("%s: deltas from before a gap are kept", name)
		}
		other := h.delta(10, "a")
		other.Digest[0]++
		for _, d := range []*Delta{h.delta(9, "a"), other, h.delta(11, "a")} {
			l.sign(d)
		}
		if l.add(h.all[10]); !slices.Equal(l.from(10), h.all[9:11]) {
			t.Errorf("%s: a delta was replaced by another one, or dropped too early", name)
		}
	}
}
