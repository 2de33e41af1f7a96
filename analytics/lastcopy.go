package analytics

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/bucket"
	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/peers"
)

// LastCopy describes events that only one node of the cluster has. The zero value means none.
type LastCopy struct {
	// Batches of events are in the node's spool, and no other node has stored them.
	Batches uint64 `json:"batches,omitempty"`
	// Unopened is true if the spool has files, but couldn't be opened, so Batches is unknown.
	Unopened bool `json:"unopened,omitempty"`
	// Unused is true if the node has a database from before --no-analytics, which can't be compared with others.
	Unused bool `json:"unused,omitempty"`
	// Stored is true if no other live node has a complete copy of the events in the node's
	// store. Events is their number, or zero if the store can't be read.
	Stored bool  `json:"stored,omitempty"`
	Events int64 `json:"events,omitempty"`
}

// LastCopy returns which of the events recorded until now only this node has. While another node
// may be copying them, it waits until ctx ends.
func (a *Analytics) LastCopy(ctx context.Context) LastCopy {
	unopened := a.spool.Unopened()
	_, newest := a.spool.Shared()
	events, stored := a.stored(ctx)
	copied := a.copyElsewhere
	if a.catchUp != nil {
		positions, _ := a.store.Positions(ctx) // none if it can't be read
		copied = func() bool { return a.catchUp.CopiedElsewhere(ctx, positions) }
	}
	for {
		only := LastCopy{Unopened: unopened, Unused: a.unusedStore}
		if shared, _ := a.spool.Shared(); shared < newest {
			only.Batches = newest - shared
		}
		if stored && !copied() {
			only.Stored, only.Events = true, events
		}
		if only == (LastCopy{}) || unopened || only.Unused || !a.readElsewhere() || !pause(ctx) {
			return only
		}
	}
}

// stored returns the number of stored events, and whether there may be any.
func (a *Analytics) stored(ctx context.Context) (events int64, some bool) {
	if a.store == nil {
		return 0, false
	}
	s, err := a.store.Status(ctx)
	return s.Events, err != nil || s.Events > 0
}

// Unshared reports whether this node may have events that no other node has. [Analytics.LastCopy] finds out.
func (a *Analytics) Unshared() bool {
	if shared, newest := a.spool.Shared(); shared < newest || a.spool.Unopened() {
		return true
	}
	if a.store == nil {
		return false // no node would copy a store that isn't open
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	positions, err := a.store.Positions(ctx)
	return err != nil || len(positions) > 0
}

// HandOver is called before the node leaves. It returns when other nodes have stored the events recorded until now, when
// no other node can, or when ctx ends. Until resume is called, no event is acknowledged, because nobody would read it.
func (a *Analytics) HandOver(ctx context.Context) (resume func()) {
	a.awaitShared(ctx) // most of them, while new ones are still accepted
	resume = a.recorder.Refuse()
	if a.recorder.Flush(ctx) == nil {
		a.awaitShared(ctx)
	}
	return resume
}

func (a *Analytics) awaitShared(ctx context.Context) {
	_, newest := a.spool.Shared()
	for a.readElsewhere() {
		if shared, _ := a.spool.Shared(); shared >= newest || !pause(ctx) {
			return
		}
	}
}

func pause(ctx context.Context) bool {
	select {
	case <-time.After(100 * time.Millisecond):
		return true
	case <-ctx.Done():
		return false
	}
}

// copyElsewhere reports whether another live node has a complete copy of the events.
func (a *Analytics) copyElsewhere() bool {
	return a.peers != nil && peers.HasComplete(a.peers.Nodes(), a.self)
}

// readElsewhere reports whether another live node stores events at all.
func (a *Analytics) readElsewhere() bool {
	return a.peers != nil && len(peers.Nearest(a.peers.Nodes(), a.self)) > 0
}

// HasAllOf reports whether this node's store is complete and has every event that another node is
// known to have recorded. It may have recorded more while it was unreachable.
func (a *Analytics) HasAllOf(node string) bool {
	if a.catchUp == nil || a.catchUp.Lacks() != "" || a.catchUp.KeptLonger(node) {
		return false
	}
	for _, s := range a.manager.Streams() {
		if s.Node == node {
			return s.Segments != nil && s.Pending == 0
		}
	}
	return false
}

// manyBatches is how many messages of a stream may wait to be read before a store counts as
// incomplete: under load there are always some.
const manyBatches = 1000

// Incomplete describes which of the events recorded until now this node's store lacks. It
// is empty if the store is complete, or if the node has none.
func (a *Analytics) Incomplete() string {
	if a.catchUp == nil {
		return ""
	}
	if lacks := a.catchUp.Lacks(); lacks != "" {
		return lacks
	}
	for _, s := range a.manager.Streams() {
		if s.Pending > manyBatches {
			return fmt.Sprintf("%d batches of events of node %s that are not stored yet", s.Pending, s.Node)
		}
	}
	return ""
}

// recordedPatience is how long [Analytics.AwaitRecorded] waits for events that are in a stream.
const recordedPatience = time.Minute

// AwaitRecorded waits until exports include every event that was acknowledged by now, and returns exports
// that fail rather than lack one of them. It returns an error if some are still missing after a minute. If
// only nodes that can't be reached may have more, it returns the exports and a [bucket.ErrAway].
func (a *Analytics) AwaitRecorded(ctx context.Context) (bucket.Exports, error) {
	remote, shared := a.exports.(peers.RemoteExports)
	if !shared && a.store == nil {
		return nil, exports.ErrDisabled
	}
	stored := func(ctx context.Context) (c peers.Coverage, err error) {
		if shared {
			return remote.Stored(ctx)
		}
		c.Positions, err = a.store.Positions(ctx)
		return c, err
	}
	recorded := a.manager.Recorded(ctx)
	waiting, cancel := context.WithTimeout(ctx, recordedPatience)
	defer cancel()
	for {
		has, err := stored(waiting)
		if err != nil {
			return nil, fmt.Errorf("find out which events are stored: %w", err)
		}
		missing := recorded.Missing(has.Positions)
		if missing == "" {
			recorded.Gaps = has.Gaps
			break
		}
		if !pause(waiting) {
			return nil, errors.New("events are missing: " + missing)
		}
	}
	if lacks := a.ReportsLack(); lacks != "" {
		return nil, errors.New("events are missing: " + lacks)
	}
	from := bucket.Exports(a.exports)
	if shared {
		from = remote.With(recorded)
	}
	if len(recorded.Away) > 0 {
		return from, fmt.Errorf("%w: %s", bucket.ErrAway, strings.Join(recorded.Away, ", "))
	}
	return from, nil
}

// ReportsLack describes which events are missing from the results of [Analytics.Reports], or
// returns "". While this node's store is incomplete, a node with a complete one answers, if
// there is one.
func (a *Analytics) ReportsLack() string {
	switch {
	case a.peers == nil:
		return ""
	case a.store != nil && (a.catchUp.Lacks() == "" || !a.copyElsewhere()):
		return a.Incomplete()
	}
	if list := peers.Nearest(a.peers.Nodes(), a.self); len(list) > 0 && list[0].Incomplete {
		return "events that node " + list[0].Name + " lacks"
	}
	return ""
}
