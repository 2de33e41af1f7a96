package replication

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMembersWithoutAVoteProvideOnlySignedChanges(t *testing.T) {
	h := newHistory(t).add(4, 10)
	signed := func(v uint64) *Delta { return h.delta(v, "a") }
	all := []*Delta{signed(2), signed(3), signed(4), signed(5)}
	unsigned := []*Delta{signed(2), h.all[2], signed(4), signed(5)}
	forged := []*Delta{signed(2), h.delta(3, "edge"), signed(4), signed(5)}

	for name, tt := range map[string]struct {
		members [][]*Delta // what each sends, whatever is asked for
		voter   bool       // one responds, but is behind
		want    uint64
	}{
		"all are signed":                  {members: [][]*Delta{all}, want: 5},
		"a voter is behind too":           {members: [][]*Delta{all}, voter: true, want: 5},
		"one has no signature":            {members: [][]*Delta{unsigned}, want: 2},
		"one is signed by the member":     {members: [][]*Delta{forged}, want: 2},
		"one of many members has all":     {members: [][]*Delta{nil, forged, unsigned, nil, nil, all}, want: 5},
		"the first change is not in logs": {members: [][]*Delta{all[1:]}, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				peers, held := []Peer{{ID: "a", Voter: true}}, map[string][]*Delta{}
				for i, deltas := range tt.members {
					id := fmt.Sprint("edge-", i)
					peers, held[id] = append(peers, Peer{ID: id, Version: 5}), deltas
				}
				fetch := &fakeFetch{
					peers: func() []Peer { return peers },
					deltas: func(p Peer, req DeltasRequest) (DeltasAnswer, error) {
						if p.Voter && tt.voter {
							return DeltasAnswer{Version: 1}, nil
						}
						if p.Voter {
							return DeltasAnswer{}, errors.New("connection refused")
						}
						answer := DeltasAnswer{Version: 5}
						for _, d := range held[p.ID] {
							if d.Version >= req.From {
								answer.Deltas = append(answer.Deltas, d.Encode())
							}
						}
						return answer, nil
					},
					snapshot: func(p Peer) (io.ReadCloser, error) {
						t.Errorf("%s was asked for a snapshot", p.ID)
						return nil, io.EOF
					},
				}
				r := h.replicaAt(t, 1, Options{Fetch: fetch})
				defer startServing(t, r.Serve)()

				r.Announce(5, nil, "edge-0")
				advance(time.Hour)
				if got := r.View().Version(); got != tt.want {
					t.Errorf("got version %d, want %d", got, tt.want)
				}
			})
		})
	}
}

func TestFetchedChangesKeepTheSignaturesFromGossip(t *testing.T) {
	h := newHistory(t).add(1, 5000).add(2, 10)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		r := h.replicaAt(t, 1, Options{Dir: dir, Fetch: h.fetch(4)})
		defer startServing(t, r.Serve)()
		r.Receive(h.delta(2, "a").head().Encode(), "a")
		r.Receive(h.delta(3, "a").Encode(), "a")
		r.Receive(h.delta(4, "edge").Encode(), "edge")
		advance(time.Second)
	})

	r := openDir(t, dir, nil) // they survive a restart
	answer, err := NewServer(r.Log(), r.View).Deltas(t.Context(), DeltasRequest{From: 2, MaxBytes: fetchBytes})
	require.NoError(t, err)
	assert.EqualValues(t, 4, answer.Version, "catalog version after a restart")
	assert.Len(t, answer.Deltas, 2, "signed deltas after a restart")
}
