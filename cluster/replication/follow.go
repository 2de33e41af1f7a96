package replication

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const (
	// inboxSize limits the messages that wait. Further ones are dropped, and fetched later.
	inboxSize = 1024
	// maxAhead is how many versions a gossiped delta may be ahead of this node.
	maxAhead = 1024
	// applyBatch is the maximum number of deltas that lead to one new view.
	applyBatch = 256
	// fetchAfter is how long a node waits for gossip to deliver an announced version, plus or minus half. Most gossip arrives
	// within two rounds of 100 ms.
	fetchAfter = 150 * time.Millisecond
	// fetchMin and fetchMax limit the wait after a fetch that brought nothing; it doubles each
	// time.
	fetchMin = 250 * time.Millisecond
	fetchMax = 10 * time.Second
	// maxEmptyFetches is the number of fetches without a result after which an announced version is
	// considered false.
	maxEmptyFetches = 3
	// checkEvery is the minimum time between two snapshots fetched because a voter announced a
	// different digest.
	checkEvery = 30 * time.Second
)

// Reasons why a delta can't be applied.
var (
	errForged   = errors.New("invalid signature")
	errMismatch = errors.New("it doesn't lead from this node's catalog to its digest")
)

// follower receives and fetches changes while this node doesn't vote. It belongs to one run of
// Serve.
type follower struct {
	replica *Replica
	waiting map[uint64]*Delta // gossiped and not verified, because earlier ones are missing
	heads   map[uint64]*Delta // verified, of versions that this node doesn't have yet
	head    uint64            // the newest forwarded head
	delta   uint64            // the newest forwarded delta, on voters

	next     alarm  // the next fetch
	goal     uint64 // the newest announced version when the next fetch was scheduled
	calls    sync.WaitGroup
	fetching bool
	fetched  chan fetched
	backoff  time.Duration
	failures int
	more     bool // the last fetch brought something, and there is more

	mismatch bool      // the catalog here may be wrong, so a voter's snapshot replaces it
	checked  time.Time // when an announcement last set mismatch
	stalled  bool      // this build can't read the next command
}

func (f *follower) count(result string) { f.replica.metrics.deltas.WithLabelValues(result).Inc() }

// handle processes m and up to applyBatch more messages from the inbox, so that their changes can be applied together.
func (f *follower) handle(m message) {
	for range applyBatch {
		f.receive(m)
		select {
		case m = <-f.replica.inbox:
		default:
			return
		}
	}
	f.receive(m)
}

func (f *follower) receive(m message) {
	if m.gossip == nil {
		f.announced(m)
		return
	}
	d, err := DecodeDelta(m.gossip)
	if err != nil {
		f.count(resultDamaged)
		f.replica.logger.Debug("dropped an invalid catalog broadcast", "peer", m.from, "err", err)
		return
	}
	version := f.replica.View().Version()
	switch {
	case f.replica.voting.Load():
		f.forwardAsVoter(d)
	case d.Version <= version:
		f.count(resultDuplicate)
	case d.Command == nil:
		f.announcedHead(d)
	case f.waiting[d.Version] != nil:
		f.count(resultDuplicate)
	case d.Version > version+maxAhead:
		f.count(resultDropped)
		f.recordAnnounced(d.Version)
	default:
		f.waiting[d.Version] = d
		f.recordAnnounced(d.Version)
	}
}

// recordAnnounced records an announced version, which may be false.
func (f *follower) recordAnnounced(version uint64) {
	f.replica.heard.Store(max(version, f.replica.heard.Load()))
}

// forwardAsVoter forwards a message on a voter, which itself gets changes from raft.
func (f *follower) forwardAsVoter(d *Delta) {
	newest := &f.head
	if d.Command != nil {
		newest = &f.delta
	}
	if f.replica.term.Load() == 0 && d.Version > *newest && d.verify(f.replica.opts.ClusterID, f.replica.View()) == nil {
		*newest = d.Version
		f.forward(d)
	}
}

// announcedHead handles a signed announcement.
func (f *follower) announcedHead(d *Delta) {
	if d.Version <= f.head {
		f.count(resultDuplicate)
		return
	}
	switch err := d.verify(f.replica.opts.ClusterID, f.replica.View()); {
	case err == nil:
		f.head = d.Version
		if len(f.heads) < maxAhead {
			f.heads[d.Version] = d
		}
		f.recordAnnounced(d.Version)
		f.forward(d)
	case errors.Is(err, ErrSigner): // the signer may have become a voter in a version that this node lacks
		f.recordAnnounced(d.Version)
	default:
		f.count(resultForged)
	}
}

// announced handles the version that a member announced. It isn't signed, so it only causes a
// fetch.
func (f *follower) announced(m message) {
	view := f.replica.View()
	switch {
	case f.replica.voting.Load():
		return
	case m.version > view.Version():
		f.recordAnnounced(m.version)
		return
	}
	conflicts := m.version == view.Version() && !prefixOf(view, m.digest)
	if !conflicts {
		return
	}

	// Only a voter's announcement casts doubt on this catalog, and not if this node votes too: a voter's catalog comes from raft.
	self, sender := view.NodeByID(f.replica.opts.NodeID), view.NodeByID(m.from)
	senderVotes := sender != nil && sender.Voter
	selfVotes := self != nil && self.Voter
	if !senderVotes || selfVotes {
		return
	}

	if now := time.Now(); f.checked.IsZero() || now.Sub(f.checked) >= checkEvery {
		f.checked = now
		f.mismatch = true
		f.replica.metrics.conflicts.Inc()
		f.replica.logger.Error("a voter's catalog differs from the one served by this node", "peer", m.from, "version", m.version)
	}
}

// forward gossips a delta again, because memberlist sends each node's own messages only.
func (f *follower) forward(d *Delta) {
	if f.replica.opts.Gossip == nil {
		return
	}
	if err := f.replica.opts.Gossip.Broadcast(d.key(), d.Encode()); err != nil {
		f.replica.logger.Debug("cannot forward a catalog broadcast", "err", err)
		return
	}
	f.replica.metrics.relayed.Inc()
}

// applyWaiting applies the gossiped deltas whose turn has come, and plans a fetch of missing ones.
func (f *follower) applyWaiting() {
	for !f.replica.voting.Load() && !f.stalled {
		var run []*Delta
		for v := f.replica.View().Version() + 1; len(run) < applyBatch && f.waiting[v] != nil; v++ {
			run = append(run, f.waiting[v])
		}
		if len(run) == 0 {
			break
		}
		for _, d := range run[:f.apply(run, true)] {
			f.forward(d)
		}
		for _, d := range run {
			delete(f.waiting, d.Version) // the deltas after an invalid delta are fetched instead
		}
	}

	version := f.replica.View().Version()
	applied := func(v uint64, _ *Delta) bool { return v <= version }
	maps.DeleteFunc(f.waiting, applied)
	maps.DeleteFunc(f.heads, applied)
	f.plan()
}

// apply applies consecutive deltas, counts and logs the result, and returns how many were applied.
// If they are unproven, they don't come from a voter, and each needs a valid signature.
func (f *follower) apply(run []*Delta, unproven bool) int {
	n, err := f.replica.advance(run, unproven)
	if n > 0 {
		f.backoff, f.failures = 0, 0
		f.replica.metrics.deltas.WithLabelValues(resultApplied).Add(float64(n))
	}
	switch {
	case err == nil:
	case errors.Is(err, errForged):
		f.count(resultForged)
		f.replica.logger.Warn("rejected an invalid catalog delta", "version", run[n].Version, "signer", run[n].Leader, "err", err)
	case errors.Is(err, catalog.ErrCommandFormat):
		f.stalled = true
		f.replica.logger.Error("cannot apply catalog changes of a newer version; upgrade this node", "version", run[n].Version)
	default:
		f.count(resultMismatch)
		f.mismatch = true
		f.replica.logger.Error("a voter's change doesn't fit the catalog served by this node; fetching a voter's snapshot",
			"version", run[n].Version, "signer", run[n].Leader, "err", err)
	}
	return n
}

// advance applies consecutive deltas to the view. It stops at the first
// invalid one, and never serves an invalid state.
func (r *Replica) advance(run []*Delta, unproven bool) (applied int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	view := r.View()
	if run[0].Version != view.Version()+1 {
		return 0, nil // Commit was called in the meantime
	}
	var changes []catalog.Change
	for _, d := range run {
		if unproven {
			if err = d.verify(r.opts.ClusterID, view); err != nil {
				err = errors.Join(errForged, err)
				break
			}
		}
		var made []catalog.Change
		var next *catalog.View
		if next, made, err = apply(r.store, view, d); err != nil {
			r.store = catalog.StoreAt(view) // the store may contain an invalid delta
			break
		}
		view = next
		changes = append(changes, made...)
		applied++
	}
	if applied == 0 {
		return 0, err
	}
	if applied > 1 {
		changes = catalog.MergeChanges(changes)
	}
	if changes == nil {
		changes = []catalog.Change{} // nil would mean everything
	}
	r.keep(run[:applied], view)
	r.setView(view, changes)
	return applied, err
}

// apply applies a delta to a store that is at a view, and checks the result. After an error, the
// store is in an unknown state.
func apply(store *catalog.Store, view *catalog.View, d *Delta) (*catalog.View, []catalog.Change, error) {
	if !d.follows(view) {
		return nil, nil, errMismatch
	}
	cmd, err := catalog.DecodeCommand(d.Command)
	if err != nil {
		return nil, nil, err
	}
	_, changes := store.ApplyEncoded(cmd, d.Command)
	next := store.View()
	if next.Version() != d.Version || next.Digest() != d.Digest { // a rejected command doesn't change the version
		return nil, nil, errMismatch
	}
	return next, changes, nil
}

// plan schedules the next fetch, if something is missing.
func (f *follower) plan() {
	version, heard := f.replica.View().Version(), f.replica.heard.Load()
	urgent := version == 0 || f.mismatch // only a snapshot helps
	if f.replica.voting.Load() {
		f.backoff, f.failures = 0, 0 // raft has brought what the fetches didn't
	}

	mayFetch := f.replica.opts.Fetch != nil && !f.replica.voting.Load() && !f.stalled
	needsFetch := heard > version || urgent
	if !mayFetch || !needsFetch {
		f.next.stop()
		return
	}
	if f.fetching || f.next.set() {
		return
	}
	delay := jitter(fetchAfter)
	switch {
	case f.more:
		delay = 0
	case f.backoff > 0:
		delay = jitter(f.backoff)
	case urgent:
		delay = 0
	}
	f.more = false
	f.goal = heard
	f.next.at(time.Now().Add(delay))
}

// jitter returns a random duration between half and one and a half times d.
func jitter(d time.Duration) time.Duration {
	return time.Duration((0.5 + rand.Float64()) * float64(d))
}

// start starts the planned fetch, unless gossip was faster.
func (f *follower) start(ctx context.Context) {
	f.next.fired()
	version := f.replica.View().Version()
	snapshot := f.mismatch || version == 0
	if f.fetching || f.replica.voting.Load() || !snapshot && version >= f.goal {
		f.plan() // a newer version may have been announced
		return
	}
	f.fetching = true
	f.calls.Go(func() { f.fetched <- f.replica.fetch(ctx, version, snapshot) }) // has room for the result, because only one fetch runs at a time
}

// applyFetched applies the result of a fetch.
func (f *follower) applyFetched(got fetched) {
	f.fetching = false
	version := f.replica.View().Version()
	progress := false
	if got.view != nil {
		progress = f.replica.install(got.view, f.mismatch, got.peer)
		f.mismatch = f.mismatch && !progress
	}
	for len(got.deltas) > 0 && got.deltas[0].Version <= version { // gossip was faster
		got.deltas = got.deltas[1:]
	}
	if len(got.deltas) > 0 && !f.replica.voting.Load() && !f.stalled {
		f.addSignatures(got.deltas)
		progress = f.apply(got.deltas, got.unproven) == len(got.deltas)
		f.more = progress && got.more
	}
	if progress || f.replica.View().Version() > version {
		f.backoff, f.failures = 0, 0
	} else {
		f.backoff = min(max(2*f.backoff, fetchMin), fetchMax)
		f.failures++
		if got.latest && f.failures >= maxEmptyFetches {
			f.head = version
			f.replica.heard.Store(version) // forget the announced version; if it really exists, it will be announced again
		}
	}
	if got.err != nil {
		f.replica.logger.Debug("cannot fetch catalog changes", "peer", got.peer, "err", got.err)
	}
	f.applyWaiting()
}

// addSignatures gives fetched deltas the signatures that gossip has brought for them, so that other members can get them from
// this node. Voters other than the leader send their deltas unsigned.
func (f *follower) addSignatures(deltas []*Delta) {
	for i, d := range deltas {
		gossiped := cmp.Or(f.heads[d.Version], f.waiting[d.Version])
		if gossiped == nil || len(d.Signature) > 0 {
			continue
		}

		signed := *d
		signed.Term, signed.Leader, signed.Signature = gossiped.Term, gossiped.Leader, gossiped.Signature
		if signed.verify(f.replica.opts.ClusterID, f.replica.View()) == nil {
			deltas[i] = &signed
		}
	}
}

// install sets the view to a voter's snapshot. If mismatch is true, the state here may be wrong, and a
// snapshot of the same version replaces it too. It returns false if the snapshot is too old.
func (r *Replica) install(view *catalog.View, mismatch bool, from string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.View()
	switch {
	case r.voting.Load() || view.Version() < at.Version():
		return false
	case view.Version() == at.Version() && (view.Digest() == at.Digest() || !mismatch):
		return view.Digest() == at.Digest()
	case mismatch:
		r.metrics.replaced.Inc()
		r.logger.Error("catalog replaced by a voter's snapshot because its digest was wrong",
			"peer", from, "version", view.Version(), "was", at.Version())
	default:
		r.logger.Info("catalog loaded from a voter's snapshot", "peer", from, "version", view.Version(), "was", at.Version())
	}
	r.keepSnapshot(view)
	r.store = catalog.StoreAt(view)
	r.setView(view, nil)
	return true
}
