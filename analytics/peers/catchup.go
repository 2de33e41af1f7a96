package peers

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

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

// CatchUp copies events that this node's store lacks. A node that is new, or was down for longer than streams keep messages,
// lacks rows that no stream has. It copies the whole database of another analytics node, with rows and positions from the same
// moment, merges its own store into the copy, and continues reading the streams from there. Because of the merge, installing a
// copy never loses the store's own events.
type CatchUp struct {
	opts CatchUpOptions
	log  *slog.Logger

	mu          sync.Mutex // guards the fields below
	status      status.CatchUp
	lastAnswers map[string]lastAnswer // by node
	storeless   map[string]bool       // nodes that had no store when they were last heard of
	unproven    []ingest.Gap          // see Unproven

	surveyed   atomic.Bool // the store was compared with the others since the start
	outOfReach atomic.Bool // at the last survey, another store was ahead in a stream that this node can't read

	copies chan struct{} // capacity 1; held while another node copies this store

	verifying chan struct{} // capacity 1; guards verified
	verified  time.Time     // see VerifyFiles

	// Used by Serve alone:
	unknownSince map[string]time.Time   // when each unknown node or incarnation first appeared in another store
	failed       map[string]copyFailure // by node, the last attempt to copy its store, if that failed
	compared     map[string]comparison  // by node, the last comparison of expired days
	sourceBusy   bool                   // the last attempt was refused, because the source was sending another copy
	beforeDamage *Coverage              // this store's coverage when it last lost a month file
}

// copyFailure delays the next attempt to copy a store, because each one transfers a whole database.
type copyFailure struct {
	err   error
	at    time.Time
	pause time.Duration
}

// NewCatchUp returns a service. Serve its [CatchUp.Handlers] to other nodes.
func NewCatchUp(o CatchUpOptions) *CatchUp {
	c := &CatchUp{
		opts:         o,
		log:          o.Logger.With("component", "catch-up"),
		lastAnswers:  map[string]lastAnswer{},
		storeless:    map[string]bool{},
		copies:       make(chan struct{}, 1),
		verifying:    make(chan struct{}, 1),
		unknownSince: map[string]time.Time{},
		failed:       map[string]copyFailure{},
		compared:     map[string]comparison{},
	}

	// An empty store is incomplete until a survey shows that the other stores contain no additional events.
	positions, err := o.Store.Positions(context.Background())
	if err == nil && len(positions) == 0 {
		c.setLacks("events recorded before this node started storing events")
	}
	return c
}

func (c *CatchUp) setLacks(lacks string) {
	if err := c.opts.Gaps.SetLacks(lacks); err != nil {
		c.log.Warn("cannot save whether the store is complete", "err", err)
	}
}

// Lacks returns the events that no stream will give this store.
func (c *CatchUp) Lacks() Lack {
	lack := Lack{Months: c.opts.Store.SkippedMonths()}
	if !HasOthers(c.opts.Peers.Nodes(), c.opts.Self) {
		return lack
	}

	if c.opts.Store.Err() != nil {
		return Lack{Unknown: "all events, because the database can't be read"}
	}
	lack.Gaps = c.opts.Gaps.Lacks()
	return lack
}

func (c *CatchUp) String() string { return "catch-up" }

// Status returns the current state.
func (c *CatchUp) Status() status.CatchUp {
	c.mu.Lock()
	defer c.mu.Unlock()

	status := c.status
	status.Gaps = len(c.opts.Gaps.List())
	status.Lacks = c.Lacks().String()
	return status
}

func (c *CatchUp) updateStatus(f func(*status.CatchUp)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.status)
}

const (
	unknownFor = 30 * time.Second // how long an unknown node is assumed to have just joined, rather than been removed
	// A reader notices within two heartbeats that its connection is dead, and then reads the stream's history again.
	unlistedFor = 10 * time.Second // how long an incarnation that a stream doesn't list counts as new, and not as lost
	awayFor     = 10 * time.Minute // how long the stream of a node that is down is awaited
	maxPause    = 10 * time.Minute // between attempts to copy a store
	// Merging rows into a copy is much slower than copying them, so the store that is further behind should copy first. We let the
	// other store go first if it lacks more than farBehind of our messages, and more messages than we lack.
	farBehind = 10_000
)

// Serve checks periodically until ctx ends.
func (c *CatchUp) Serve(ctx context.Context) error {
	for {
		select {
		case <-time.After(pollInterval): // also before the first check, so that the readers can open their streams
			c.copyFromPeer(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// copyFromPeer surveys the other analytics nodes, and copies the first store with events that this store lacks and no stream can
// provide. If no copy is needed, it decides whether this store is complete.
func (c *CatchUp) copyFromPeer(ctx context.Context) {
	nodes := c.opts.Peers.Nodes()
	if _, joined := findPeer(nodes, c.opts.Self); !joined {
		return
	}
	defer c.announce()

	others := Survey(ctx, c.opts.Caller, nodes, c.opts.Self)
	allAnswered := c.silentMember(nodes, others) == ""
	c.recordSurvey(nodes, others)
	retentions := slicesx.Map(others, func(o Other) time.Duration { return o.Retention })
	c.opts.Manager.opts.Retention.Join(retentions, allAnswered)

	streams := c.opts.Manager.Streams() // first, so that no reader is ahead of our positions
	var ours Coverage
	if len(others) > 0 {
		var err error
		ours, err = c.Coverage(ctx)
		if err != nil {
			c.log.Debug("cannot read this node's positions", "err", err) // the store reports the cause
			return
		}
	}

	var (
		needed          bool   // another store has events that only a copy can bring
		undecided       bool   // whether a copy is needed depends on a stream that can't be read at the moment
		matchesComplete bool   // we need nothing from a store that is known to be complete
		problem         string // why the first copy failed; later failures may only be consequences of it
	)
	abandoned := func(node string) bool { return c.streamAbandoned(nodes, node) }
	slices.SortStableFunc(others, longestFirst)
	for _, other := range others {
		reason, known := needsCopy(ours, other.Coverage, streams, abandoned, c.incarnationLost)
		needsFiles := ours.needsFilesOf(other.Coverage)
		if reason == "" && !needsFiles {
			reason = c.needsExpiredDays(ctx, ours, other)
		}
		if reason == "" && !needsFiles {
			matchesComplete = matchesComplete || other.Complete
			undecided = undecided || !known
			continue
		}

		needed = true
		if reason != "" {
			c.setLacks(reason)
		}
		reason = cmp.Or(reason, lacksFiles)
		c.announce() // the copy may take hours

		err := c.checkCopy(ours, other.Coverage)
		if err == nil {
			_, err = c.checkLastResort(ours, other, nodes, others, streams)
		}
		if err == nil && !copiesOursFirst(ours, other.Coverage) {
			var copied bool
			copied, err = c.tryCopy(ctx, other, reason)
			if copied {
				return
			}
		}
		if err != nil && problem == "" {
			problem = fmt.Sprintf("cannot copy %s from node %s: %v", reason, other.ID, err)
		}
	}

	c.outOfReach.Store(undecided)

	// Needing nothing from the stores that answered proves completeness only if one of them is complete, or if all members
	// answered. Otherwise, the only node with the old events may just be down.
	if !needed && !undecided && (matchesComplete || allAnswered) {
		c.setLacks("")
	}

	c.updateStatus(func(s *status.CatchUp) {
		if problem != "" && s.Problem != problem {
			c.log.Warn("events are missing; retrying", "detail", problem)
		}
		s.Problem = problem
	})
}

// copiesOursFirst reports whether the other store should copy our store before we copy it. See farBehind.
func copiesOursFirst(ours, theirs Coverage) bool {
	theyLack := countMessages(theirs.missing(ours))
	weLack := countMessages(ours.missing(theirs))
	return theyLack > max(farBehind, weLack)
}

// tryCopy copies another store. During the pause after a failure, it only returns that failure again.
//
// A store sends one copy at a time. If B and C join together and B is copying A, then A refuses C. This doesn't count as a
// failure: C asks again at each check, without a growing pause, and logs only once that it waits.
func (c *CatchUp) tryCopy(ctx context.Context, from Other, reason string) (copied bool, err error) {
	last := c.failed[from.ID]
	if time.Since(last.at) < last.pause {
		return false, last.err
	}

	wasBusy := c.sourceBusy
	if !wasBusy {
		c.log.Info("events are missing that are no longer in any stream; copying the database of another node", "peer", from.ID, "detail", reason)
	}

	c.updateStatus(func(s *status.CatchUp) { s.From = from.ID })
	start := time.Now()
	err = c.copyFrom(ctx, from)
	c.updateStatus(func(s *status.CatchUp) { s.From = "" })

	c.sourceBusy = isCopying(err)
	if c.sourceBusy {
		if !wasBusy {
			c.log.Info("another node is already copying that database; waiting", "peer", from.ID)
		}
		return false, nil
	}
	if err != nil {
		c.failed[from.ID] = copyFailure{
			err:   err,
			at:    time.Now(),
			pause: min(2*last.pause+time.Since(start), maxPause),
		}
		return false, err
	}

	// The store has changed, so what earlier comparisons found is outdated.
	delete(c.failed, from.ID)
	for node, outdated := range c.compared {
		c.compared[node] = comparison{at: outdated.at}
	}
	c.updateStatus(func(s *status.CatchUp) {
		s.Copied = time.Now()
		s.Problem = ""
	})
	return true, nil
}

// needsCopy describes the events that another store contains, and that no stream will deliver to our store. The reason is empty
// if there are no such events. The second result is false if the answer depends on a stream that can't be read at present. The
// two callbacks are [CatchUp.streamAbandoned] and [CatchUp.incarnationLost].
func needsCopy(ours, theirs Coverage, streams []status.Stream, abandoned, lost func(id string) bool) (reason string, known bool) {
	known = true
	for _, missing := range ours.missing(theirs) {
		stream, open := openStream(streams, missing.Node)
		listed := segmentOf(stream, missing) >= 0

		var onlyByCopy bool
		switch {
		case overlapsAny(ours.Gaps, missing): // our reader has skipped them
			onlyByCopy = true
		case listed:
			onlyByCopy = !willRead(stream, missing)
		case open:
			onlyByCopy = lost(missing.Incarnation)
		default:
			onlyByCopy = abandoned(missing.Node)
		}

		if onlyByCopy {
			return "events of node " + missing.Node, true
		}
		if !listed {
			known = false
		}
	}
	return "", known
}

// openStream returns the status of a node's stream. ok is false if it can't be read now.
func openStream(streams []status.Stream, node string) (_ status.Stream, ok bool) {
	for _, s := range streams {
		if s.Node == node && s.Segments != nil && s.Error == "" {
			return s, true
		}
	}
	return status.Stream{}, false
}

// segmentOf returns the position of a range's incarnation among the segments of a stream, or -1.
func segmentOf(s status.Stream, g ingest.Gap) int {
	return slices.IndexFunc(s.Segments, func(s status.Segment) bool { return s.Incarnation == g.Incarnation })
}

// willRead reports whether our reader will still receive the last message of a range: the reader hasn't passed that message, and
// the stream hasn't lost it.
//
// For example, node B reads node A's stream up to message 100. A loses power, and with it the messages after 90, so its next
// incarnation begins at 91. Our reader, which is at 80, will never get 91 to 100 of the old incarnation: only B has them.
func willRead(s status.Stream, g ingest.Gap) bool {
	i := segmentOf(s, g)
	if i < 0 {
		return false
	}

	endIsAhead := s.Sequence+1 < g.To
	endIsLost := i+1 < len(s.Segments) && s.Segments[i+1].First < g.To
	return endIsAhead && !endIsLost
}

// streamAbandoned reports whether this node has stopped waiting for a node's stream, so that its events must come
// from a copy.
func (c *CatchUp) streamAbandoned(nodes []Peer, node string) bool {
	if p, ok := findPeer(nodes, node); ok {
		downTooLong := !p.Alive && !p.Since.IsZero() && time.Since(p.Since) > awayFor
		return !p.readable() || downTooLong
	}

	// Another store has events of a node that isn't in our list of peers. That node has either just joined, or was removed.
	return c.unknownTime(node) > unknownFor
}

// incarnationLost reports whether an open stream that doesn't list an incarnation has really lost it.
//
// The incarnation may just be new. For example, node A loses power and restarts. Node B reconnects first, and reads the new
// incarnation, while our reader still waits on its dead connection with the old history. Copying B would be needless, and would
// send our queries to B meanwhile.
func (c *CatchUp) incarnationLost(incarnation string) bool {
	return c.unknownTime(incarnation) > unlistedFor
}

// unknownTime returns how long the ID of a node or an incarnation has been unknown, counted from the first call with that ID.
func (c *CatchUp) unknownTime(id string) time.Duration {
	if _, ok := c.unknownSince[id]; !ok {
		c.unknownSince[id] = time.Now()
	}
	return time.Since(c.unknownSince[id])
}

// announce makes the result of a survey known: it tells the other nodes whether this store is complete.
func (c *CatchUp) announce() {
	c.surveyed.Store(true)
	if c.opts.Announce != nil {
		c.opts.Announce(!c.Incomplete().Any())
	}
}
