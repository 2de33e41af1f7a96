package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const (
	// fetchBytes is how much is requested at a time.
	fetchBytes = 4 << 20
	// stallTimeout aborts a snapshot when no data arrives any more.
	stallTimeout = 15 * time.Second
	// maxMembers is how many members without a vote are asked in one fetch.
	maxMembers = 3
)

// errNoPeers is returned if there was no voter to fetch from.
var errNoPeers = errors.New("no voter to fetch from")

// Peer is another member, with the state that it last announced.
type Peer struct {
	ID      string
	Voter   bool
	Leader  bool   // asked last, so that a thousand nodes don't all ask it
	Version uint64 // of its catalog, as it last announced; zero: unknown
}

// Fetch asks other members. Connections must prove who the peer is.
type Fetch interface {
	// Peers returns the members that are alive, without this node, nearest first.
	Peers() []Peer
	// Deltas calls [Server.Deltas]. It fails when the peer stops sending, not because a slow
	// link takes long.
	Deltas(ctx context.Context, peer Peer, req DeltasRequest) (DeltasAnswer, error)
	// Snapshot returns what [Server.Snapshot] writes.
	Snapshot(ctx context.Context, voter Peer) (io.ReadCloser, error)
}

// fetched is the result of one fetch.
type fetched struct {
	peer   string
	deltas []*Delta
	view   *catalog.View
	more   bool // the peer has further deltas
	latest bool // a voter knows nothing newer
	err    error

	unproven bool // the peer has no vote, so only signatures prove the deltas
}

// fetch gets the changes after a version. It gets a snapshot if snapshot is true or no voter has
// these changes any more. If the voters provide nothing, it asks other members. It runs concurrently
// with Serve and shares no state with it.
func (r *Replica) fetch(ctx context.Context, version uint64, snapshot bool) fetched {
	var voters, members []Peer
	for _, p := range r.opts.Fetch.Peers() {
		if p.Voter {
			voters = append(voters, p)
		} else if p.Version > version {
			members = append(members, p)
		}
	}
	slices.SortStableFunc(voters, func(a, b Peer) int {
		return cmp.Or(compareBool(a.Leader, b.Leader), compareBool(b.Version > version, a.Version > version))
	})

	var got fetched
	if snapshot {
		got = r.fetchSnapshot(ctx, max(version, 1), voters)
	} else {
		got = r.fetchChanges(ctx, version, voters, members)
	}

	r.metrics.fetches.WithLabelValues(got.result()).Inc()
	return got
}

// result returns the label of a fetch in metrics.
func (got fetched) result() string {
	switch {
	case got.err != nil:
		return "error"
	case got.view != nil:
		return "snapshot"
	case len(got.deltas) > 0:
		return "deltas"
	}
	return "nothing"
}

// fetchChanges gets what follows a version: a voter's deltas, or else a voter's snapshot, or else
// another member's signed deltas.
func (r *Replica) fetchChanges(ctx context.Context, version uint64, voters, members []Peer) fetched {
	got, behind := r.fetchDeltas(ctx, version, voters)
	if behind {
		got = r.fetchSnapshot(ctx, version+1, voters)
	}
	if got.view != nil || len(got.deltas) > 0 {
		return got
	}

	if signed, ok := r.fetchSigned(ctx, version, members); ok {
		return signed
	}
	return got
}

// fetchSigned asks a few members for the signed deltas after a version. It picks the members at random, so that it doesn't keep
// asking the same members whose signatures are missing or wrong.
func (r *Replica) fetchSigned(ctx context.Context, version uint64, members []Peer) (got fetched, ok bool) {
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	for _, peer := range members[:min(len(members), maxMembers)] {
		answer, err := r.opts.Fetch.Deltas(ctx, peer, DeltasRequest{From: version + 1, MaxBytes: fetchBytes})
		if err != nil {
			r.logger.Debug("cannot fetch signed catalog changes", "peer", peer.ID, "err", err)
			continue
		}

		got = deltasOf(peer, answer, version)
		if len(got.deltas) > 0 {
			return got, true
		}
	}
	return fetched{}, false
}

// deltasOf returns the deltas of an answer that follow a version without a gap.
func deltasOf(peer Peer, answer DeltasAnswer, version uint64) fetched {
	got := fetched{peer: peer.ID, unproven: !peer.Voter}
	for _, b := range answer.Deltas {
		d, err := DecodeDelta(b)
		if err != nil || d.Command == nil || d.Version != version+1 {
			break
		}
		got.deltas = append(got.deltas, d)
		version++
	}

	got.more = answer.Version > version
	return got
}

// compareBool sorts false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// fetchDeltas asks voters until one has the deltas after a version. The result "behind" is true if no voter has the deltas,
// although a voter's catalog is newer.
func (r *Replica) fetchDeltas(ctx context.Context, version uint64, voters []Peer) (got fetched, behind bool) {
	got.err = errNoPeers
	for _, peer := range voters {
		answer, err := r.opts.Fetch.Deltas(ctx, peer, DeltasRequest{From: version + 1, MaxBytes: fetchBytes, Unsigned: true})
		if err != nil {
			got.peer, got.err = peer.ID, err
			if ctx.Err() != nil {
				return got, false
			}
			continue
		}
		got.err = nil
		found := deltasOf(peer, answer, version)
		if len(found.deltas) > 0 {
			return found, false
		}
		if answer.Version <= version {
			got.latest = true
		} else if answer.First == 0 || answer.First > version+1 {
			behind = true
		}
	}
	return got, behind
}

// fetchSnapshot asks one voter after another until it gets a snapshot of the given version or a newer one.
func (r *Replica) fetchSnapshot(ctx context.Context, least uint64, voters []Peer) fetched {
	got := fetched{err: errNoPeers}
	for _, peer := range voters {
		view, err := r.askSnapshot(ctx, peer)
		switch {
		case err != nil:
			got = fetched{peer: peer.ID, err: fmt.Errorf("fetch a snapshot: %w", err)}
		case view.Version() >= least:
			return fetched{peer: peer.ID, view: view}
		default:
			got = fetched{peer: peer.ID}
		}
		if ctx.Err() != nil {
			return got
		}
	}
	return got
}

func (r *Replica) askSnapshot(ctx context.Context, peer Peer) (*catalog.View, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	defer stalled.Stop()
	body, err := r.opts.Fetch.Snapshot(ctx, peer)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	stop := context.AfterFunc(ctx, func() { _ = body.Close() }) // reading the body ignores ctx
	defer stop()
	return ReadSnapshot(progress{body, stalled})
}

var errStalled = errors.New("the transfer stalled")

// progress restarts a timer whenever data arrives.
type progress struct {
	io.Reader
	timer *time.Timer
}

func (p progress) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	if n > 0 {
		p.timer.Reset(stallTimeout)
	}
	return n, err
}
