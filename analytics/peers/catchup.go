package peers

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/store"
)

// CatchUpStatus describes what the store lacks, and what is done about it.
type CatchUpStatus struct {
	Gaps    int       `json:"gaps"`              // parts of streams that were skipped
	From    string    `json:"from,omitempty"`    // the node whose database is being copied
	Copied  time.Time `json:"copied,omitzero"`   // time of the last copy
	Problem string    `json:"problem,omitempty"` // why missing events can't be copied
	Lacks   string    `json:"lacks,omitempty"`   // events that other nodes have, or may have, and this store doesn't
}

// CatchUpOptions configure a [CatchUp].
type CatchUpOptions struct {
	Self    string
	Peers   Peers
	Caller  Caller
	Store   *store.Store
	Gaps    *Gaps
	Manager *Manager // paused while a copy replaces the store
	// Announce tells the other nodes whether this store is complete. If nil, no node is
	// notified.
	Announce func(complete bool)
	Logger   *slog.Logger
}

// CatchUp copies events that this node's store lacks. A node that is new, or was down for longer than
// streams keep messages, lacks rows that no stream has. It copies the whole database of another
// analytics node, with rows and positions from the same moment, adds what only its own has, and
// continues reading the streams from there. So a store never loses events by a copy.
type CatchUp struct {
	opts CatchUpOptions
	log  *slog.Logger

	mu     sync.Mutex // guards the fields below
	status CatchUpStatus
	seen   map[string]sighting // by node
	// storeless has the nodes that had no store when they were last heard of.
	storeless map[string]bool

	copies chan struct{} // capacity 1; held while another node copies this store

	// Used by Serve alone:
	unknown      map[string]time.Time  // nodes that only others have events of, by the time when that was first seen
	failed       map[string]failure    // the last copy from a node, if it failed
	compared     map[string]comparison // of expired days, by node
	queued       bool                  // waiting for the copy of another node, which was logged
	beforeDamage *Coverage             // of this store when files of old events were first missing
}

// sighting is what another store had when it last answered.
type sighting struct {
	Coverage
	// settled has the nodes that can't have handed their events to that store since: they were gone
	// before, or were still running after it had stopped. Or this store has their events.
	settled map[string]bool
}

// failure delays the next attempt, because each one transfers a whole database.
type failure struct {
	err   error
	at    time.Time
	pause time.Duration
}

// NewCatchUp returns a service. Serve its [CatchUp.Handlers] to other nodes.
func NewCatchUp(o CatchUpOptions) *CatchUp {
	c := &CatchUp{
		opts: o, log: o.Logger.With("component", "catch-up"), copies: make(chan struct{}, 1),
		seen: map[string]sighting{}, storeless: map[string]bool{}, unknown: map[string]time.Time{}, failed: map[string]failure{},
		compared: map[string]comparison{},
	}
	if positions, err := o.Store.Positions(context.Background()); err == nil && len(positions) == 0 {
		c.setLacks("events recorded before this node started storing events")
	}
	return c
}

func (c *CatchUp) setLacks(lacks string) {
	if err := c.opts.Gaps.SetLacks(lacks); err != nil {
		c.log.Warn("cannot save whether the store is complete", "err", err)
	}
}

// Lacks describes events that other nodes have, or may have, and this store doesn't.
func (c *CatchUp) Lacks() string {
	if c.opts.Store.Partial() {
		return "files of old events"
	}
	if !HasOthers(c.opts.Peers.Nodes(), c.opts.Self) {
		return ""
	}
	if c.opts.Store.Err() != nil {
		return "all events, because the database can't be read"
	}
	return c.opts.Gaps.Lacks()
}

func (c *CatchUp) String() string { return "catch-up" }

// Status returns the current state.
func (c *CatchUp) Status() CatchUpStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	st := c.status
	st.Gaps, st.Lacks = len(c.opts.Gaps.List()), c.Lacks()
	return st
}

func (c *CatchUp) update(f func(*CatchUpStatus)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.status)
}

const (
	unknownFor = 30 * time.Second // how long an unknown node counts as new, and not as removed
	awayFor    = 10 * time.Minute // how long the stream of a node that is down is awaited
	maxPause   = 10 * time.Minute // between attempts to copy a store
	// Adding rows to a copy is much slower than copying them. So a store that lacks more than farBehind
	// messages of ours, and more than we lack of its, copies ours first.
	farBehind = 10_000
)

// Serve checks periodically until ctx ends.
func (c *CatchUp) Serve(ctx context.Context) error {
	for {
		select {
		case <-time.After(pollInterval): // also after a start, for the streams to be opened
			c.copyFromPeer(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// copyFromPeer asks the other analytics nodes what they have, and copies from the first one with events
// that no stream provides.
func (c *CatchUp) copyFromPeer(ctx context.Context) {
	nodes := c.opts.Peers.Nodes()
	if !slices.ContainsFunc(nodes, func(p Peer) bool { return p.ID == c.opts.Self }) {
		return // this node hasn't joined its cluster yet
	}
	defer c.announce()
	// The store is complete if a complete one, or no other one, has more events.
	others := Survey(ctx, c.opts.Caller, nodes, c.opts.Self)
	complete, unsure := false, c.silent(nodes, others) != ""
	c.remember(nodes, others)
	streams := c.opts.Manager.Streams() // first, so that no reader is ahead of our positions
	var ours Coverage
	if len(others) > 0 {
		var err error
		if ours, err = c.Coverage(ctx); err != nil {
			c.log.Debug("cannot read this node's positions", "err", err) // the store reports the cause
			return
		}
	}
	problem, lacks, waiting := "", "", false
	slices.SortStableFunc(others, longestFirst)
	for _, p := range others {
		reason, known := needs(ours, p.Coverage, streams, func(node string) bool { return c.gone(nodes, node) })
		if reason == "" {
			reason = c.needsExpiredDays(ctx, ours, p)
		}
		if reason == "" {
			complete, waiting = complete || p.Complete, waiting || !known
			continue
		}
		lacks = reason
		c.setLacks(lacks)
		c.announce() // the copy may take hours
		err := c.checkCopy(ours, p.Coverage)
		if err == nil {
			_, err = c.checkLastResort(ours, p, nodes, others, streams)
		}
		if err == nil {
			if messages(p.missing(ours)) > max(farBehind, messages(ours.missing(p.Coverage))) {
				continue
			}
			var copied bool
			if copied, err = c.attempt(ctx, p, reason); copied {
				return
			}
		}
		if err != nil && problem == "" { // later ones may only wait for this one
			problem = fmt.Sprintf("cannot copy %s from node %s: %v", reason, p.ID, err)
		}
	}
	if lacks == "" && !waiting && (complete || !unsure) {
		c.setLacks("")
	}
	c.update(func(s *CatchUpStatus) {
		if problem != "" && s.Problem != problem {
			c.log.Warn("events are missing; retrying", "detail", problem)
		}
		s.Problem = problem
	})
}

// attempt copies another store, unless that failed a moment ago or another node is copying it.
func (c *CatchUp) attempt(ctx context.Context, from Other, reason string) (copied bool, err error) {
	last := c.failed[from.ID]
	if time.Since(last.at) < last.pause {
		return false, last.err
	}
	if !c.queued {
		c.log.Info("events are missing that are no longer in any stream; copying the database of another node", "peer", from.ID, "detail", reason)
	}
	c.update(func(s *CatchUpStatus) { s.From = from.ID })
	start := time.Now()
	err = c.copyFrom(ctx, from)
	c.update(func(s *CatchUpStatus) { s.From = "" })
	busy := isCopying(err)
	if busy && !c.queued {
		c.log.Info("another node is already copying that database; waiting", "peer", from.ID)
	}
	switch c.queued = busy; {
	case busy:
		return false, nil
	case err != nil:
		c.failed[from.ID] = failure{err, time.Now(), min(2*last.pause+time.Since(start), maxPause)}
		return false, err
	}
	delete(c.failed, from.ID)
	for node, last := range c.compared {
		c.compared[node] = comparison{at: last.at} // the store has changed
	}
	c.update(func(s *CatchUpStatus) { s.Copied, s.Problem = time.Now(), "" })
	return true, nil
}

// needs describes events that another store has, and that ours will get from no stream. known is false if
// that depends on a stream that can't be read now. gone reports whether a node's stream is no longer awaited.
func needs(ours, theirs Coverage, streams []ingest.Status, gone func(node string) bool) (reason string, known bool) {
	if ours.Partial && !theirs.Partial {
		return "files of old events", true
	}
	known = true
	for _, g := range ours.missing(theirs) {
		i := openStream(streams, g.Node)
		skipped := slices.ContainsFunc(ours.Gaps, func(gap ingest.Gap) bool { _, ok := overlap(gap, g); return ok })
		switch {
		case skipped, i >= 0 && !willRead(streams[i], g), i < 0 && gone(g.Node):
			return "events of node " + g.Node, true
		case i < 0:
			known = false
		}
	}
	return "", known
}

// openStream returns the index of a node's stream, or -1 if it can't be read now.
func openStream(streams []ingest.Status, node string) int {
	return slices.IndexFunc(streams, func(s ingest.Status) bool { return s.Node == node && s.Segments != nil && s.Error == "" })
}

// willRead reports whether a reader has the end of a range ahead of it. If the stream has lost that, the next
// incarnation begins at or before it.
func willRead(s ingest.Status, g ingest.Gap) bool {
	i := slices.IndexFunc(s.Segments, func(s spool.Segment) bool { return s.Incarnation == g.Incarnation })
	return i >= 0 && s.Sequence+1 < g.To && (i == len(s.Segments)-1 || g.To <= s.Segments[i+1].First)
}

// gone reports whether a node's stream is no longer awaited.
func (c *CatchUp) gone(nodes []Peer, node string) bool {
	if i := slices.IndexFunc(nodes, func(p Peer) bool { return p.ID == node }); i >= 0 {
		p := nodes[i]
		return !p.readable() || !p.Alive && !p.Since.IsZero() && time.Since(p.Since) > awayFor
	}
	if _, seen := c.unknown[node]; !seen {
		c.unknown[node] = time.Now()
	}
	return time.Since(c.unknown[node]) > unknownFor
}

// silent returns the name of a member that may have a store and isn't among those that answered, or "". A missing
// node that never announced an address may store events, too.
func (c *CatchUp) silent(nodes []Peer, answered []Other) string {
	for _, p := range nodes {
		if p.ID != c.opts.Self && !p.gone() && (p.Analytics || !p.Alive && p.NATSAddress == "") &&
			!slices.ContainsFunc(answered, func(o Other) bool { return o.ID == p.ID }) {
			return p.label()
		}
	}
	return ""
}

// Other is the store of another node.
type Other struct {
	Peer
	Coverage
}

// surveyTimeout is the timeout of requests for the coverage or totals of other stores.
const surveyTimeout = 10 * time.Second

// Survey asks the live analytics nodes other than self what they have, and returns those that answer, nearest first.
func Survey(ctx context.Context, caller Caller, nodes []Peer, self string) (list []Other) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	nearest := Nearest(nodes, self)
	answers, errs := make([]Coverage, len(nearest)), make([]error, len(nearest))
	var calls sync.WaitGroup
	for i, p := range nearest {
		calls.Go(func() { answers[i], errs[i] = ask[Coverage](ctx, caller, p.ID, PathPositions, nil, io.Discard) })
	}
	calls.Wait()
	for i, p := range nearest {
		if errs[i] == nil {
			list = append(list, Other{p, answers[i]})
		}
	}
	return list
}

// remember keeps the answers of a survey, which was made after the nodes were listed.
func (c *CatchUp) remember(nodes []Peer, others []Other) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range others {
		c.seen[o.ID] = sighting{o.Coverage, map[string]bool{}}
		for _, p := range nodes {
			c.seen[o.ID].settled[p.ID] = p.gone()
		}
	}
	for _, p := range nodes {
		if !p.Unheard {
			c.storeless[p.ID] = !p.Analytics
		}
	}
	for _, down := range nodes {
		if last, ok := c.seen[down.ID]; ok && (!down.Alive || !down.Analytics) {
			for _, p := range nodes {
				last.settled[p.ID] = last.settled[p.ID] || p.Alive
			}
		}
	}
}

// HasStoreOf reports whether this store contains that of a node which can't be asked, or that node has none. It goes by
// the node's last answer, unless a node has gone since then and may have handed its events to it.
func (c *CatchUp) HasStoreOf(ctx context.Context, node string) bool {
	ours, err := c.Coverage(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	last, seen := c.seen[node]
	return err == nil && (!seen || ours.Contains(last.Coverage)) && !slices.ContainsFunc(c.opts.Peers.Nodes(), func(p Peer) bool {
		if p.ID == node {
			return (p.Analytics || p.Unheard && !c.storeless[node]) && !seen
		}
		return seen && p.gone() && !last.settled[p.ID]
	})
}

// Vouch notes that this store has the events of a node that is about to be removed. So they are no reason
// to keep another node that is down.
func (c *CatchUp) Vouch(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, last := range c.seen {
		last.settled[node] = true
	}
}

func (c *CatchUp) announce() {
	if c.opts.Announce != nil {
		c.opts.Announce(c.Lacks() == "")
	}
}

// Coverage returns which events this node's store has.
func (c *CatchUp) Coverage(ctx context.Context) (ours Coverage, err error) {
	s, now := c.opts.Store, time.Now()
	// Positions first: a gap is saved before they pass it.
	if ours.Positions, err = s.Positions(ctx); err != nil {
		return ours, err
	}
	ours.Gaps, ours.Partial, ours.DeletesUntil = c.opts.Gaps.List(), s.Partial(), s.DeletesUntil(now)
	ours.RetainsFrom, ours.Totals = s.RetainsFrom(now), true
	ours.Longer = c.opts.Manager.Longer(c.opts.Self)
	ours.Expired, _ = s.ExpiredPeriods() // the database was open just now
	since, err := s.KeptSince(ctx, now)
	ours.KeptSince = cmp.Or(since, now)
	return ours, err
}
