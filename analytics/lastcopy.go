package analytics

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// LastCopy describes the events that would be lost with a node. The zero value means none.
type LastCopy struct {
	// Batches is the number of batches in the node's spool that no other node has stored.
	Batches uint64 `json:"batches,omitempty"`
	// Awaited is the name of a node that must store these batches, because the other nodes have a shorter retention. It may be empty.
	Awaited string `json:"awaited,omitempty"`
	// Unopened is true if the spool has files, but couldn't be opened, so Batches is unknown.
	Unopened bool `json:"unopened,omitempty"`
	// Unused is true if the node has a database from before --no-analytics, which can't be compared with others.
	Unused bool `json:"unused,omitempty"`
	// Held is true if the node holds old events that its archive may not have copied yet. Other nodes don't keep such events.
	Held bool `json:"held,omitempty"`
	// Stored is true if no other running node has everything in the node's store. Events is then the number of rows in the store.
	// Events is zero if only totals of expired days would be lost, or if the store is Unreadable.
	Stored     bool  `json:"stored,omitempty"`
	Events     int64 `json:"events,omitempty"`
	Unreadable bool  `json:"unreadable,omitempty"`
}

// LastCopy returns the events that only this node has. It asks the running analytics nodes, because a node that is down
// may have lost its disk. Only stored events count as a copy; those in a stream don't. If another analytics node is
// running, LastCopy waits until one has all events, or until ctx ends.
func (a *Analytics) LastCopy(ctx context.Context) LastCopy {
	only := LastCopy{Unused: a.unusedStore, Held: a.store != nil && a.store.HoldsRows()}
	spooled, err := a.manager.RecordedBy(ctx, a.self)
	if err == nil {
		only.Batches = spooled.Unread(nil)
	} else {
		only.Unopened = a.spool.Unopened() || a.spool.Status().Last > 0
	}
	var stored peers.Coverage
	if a.catchUp != nil {
		stored, err = a.catchUp.Coverage(ctx)
		only.Stored, only.Unreadable = err != nil || len(stored.Positions) > 0, err != nil
		if s, err := a.store.Status(ctx); err == nil && only.Stored {
			only.Events = s.Events
		}
	}

	survey := peers.Survey
	if only.Stored {
		survey = peers.SurveyVerified
	}
	for a.readElsewhere() {
		for _, other := range survey(ctx, a.caller, a.peers.Nodes(), a.self) {
			if longer := a.manager.Awaited(other.ID, other.Longer, a.self); longer == "" {
				only.Batches = min(only.Batches, spooled.Unread(other.Positions))
			} else {
				only.Awaited = longer
			}
			if only.Stored && !only.Unreadable && other.Planned().Contains(stored.Planned()) {
				only.Stored, only.Events = !a.catchUp.TotalsAreIn(ctx, stored, other), 0
			}
		}
		awaitsCopyOfStore := only.Stored && !only.Unreadable // an unreadable store can't be copied
		if only.Batches == 0 && !awaitsCopyOfStore {
			break
		}
		if err := loop.Sleep(ctx, 100*time.Millisecond); err != nil {
			break
		}
	}
	if only.Batches == 0 {
		only.Awaited = ""
	}
	return only
}

// Unshared reports whether this node may have events that no other node has. [Analytics.LastCopy] gives the definite answer.
func (a *Analytics) Unshared() bool {
	if a.spool.Status().Messages > 0 || a.spool.Unopened() || a.unusedStore {
		return true
	}
	if a.store == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	positions, err := a.store.Positions(ctx)
	return err != nil || len(positions) > 0
}

// HandOver is called before the node leaves. It waits like [Analytics.LastCopy], while new events are still accepted. Then it
// refuses events until resume is called, so that the final check before the departure covers every acknowledged event.
func (a *Analytics) HandOver(ctx context.Context) (resume func()) {
	a.LastCopy(ctx)
	resume = a.recorder.Refuse()
	_ = a.recorder.Flush(ctx) // events that can't be flushed were never acknowledged
	return resume
}

// copyElsewhere reports whether another live node has a complete copy of the events.
func (a *Analytics) copyElsewhere() bool {
	return a.peers != nil && peers.HasComplete(a.peers.Nodes(), a.self)
}

// readElsewhere reports whether another live node stores events at all.
func (a *Analytics) readElsewhere() bool {
	return a.peers != nil && len(peers.Nearest(a.peers.Nodes(), a.self)) > 0
}

// HasAllOf reports whether this node's store is complete and has every event that another node is known to
// have recorded or stored. That node may have recorded more while it was unreachable. A true result is
// also recorded with [peers.CatchUp.Vouch], which affects only later calls of HasAllOf. The result is false
// if a third node has a longer retention than this one.
func (a *Analytics) HasAllOf(ctx context.Context, node string) bool {
	if a.catchUp == nil || a.catchUp.VerifyFiles(ctx) != nil {
		return false
	}
	if a.catchUp.Lacks().Any() || a.manager.Awaited(a.self, nil, node) != "" || !a.catchUp.HasStoreOf(ctx, node) {
		return false
	}
	for _, s := range a.manager.Streams() {
		if s.Node == node && s.Segments != nil && s.Pending == 0 {
			a.catchUp.Vouch(node)
			return true
		}
	}
	return false
}
