// Package retention decides how long a node and its archive keep events. A node remembers its retention, so a forgotten setting
// deletes nothing. A shorter retention applies only after a delay, so a mistyped setting can be taken back. The store and the
// archive do the deleting.
//
// A retention of zero means forever.
package retention

import (
	"cmp"
	"log/slog"
	"sync"
	"time"
)

const (
	// Default is the minimum retention of a node without --retention.
	Default = 400 * 24 * time.Hour
	// Forever deletes no events.
	Forever time.Duration = 0
)

// IsLonger reports whether a keeps events longer than b.
func IsLonger(a, b time.Duration) bool { return b != Forever && (a == Forever || a > b) }

// Longer returns the retention that keeps events longer.
func Longer(a, b time.Duration) time.Duration {
	if IsLonger(a, b) {
		return a
	}
	return b
}

// Settings are what the operator asks for. Nil means that a setting is absent.
type Settings struct {
	Node, Archive *time.Duration
	Delay         time.Duration // time until a shorter retention applies
}

// Options configure a [Keeper].
type Options struct {
	Settings

	Dir      string // the store's directory; it must exist
	NewStore bool   // there is no database yet
	// Reported is the retention that the node last reported to its spool, or nil. It is the fallback if [File] is missing or damaged.
	Reported *time.Duration

	// Clock returns the time with which the delay is measured, or an error while the clock may be wrong.
	Clock  func(now time.Time) (time.Time, error)
	Logger *slog.Logger // nil: discarded
}

// Keeper knows the retention in force. It is safe for concurrent use.
type Keeper struct {
	opts Options
	log  *slog.Logger

	mu           sync.Mutex
	state, saved state
	saveFails    bool
}

// Open reads the node's saved retention, and compares it with the settings.
func Open(o Options) *Keeper {
	k := &Keeper{opts: o, log: cmp.Or(o.Logger, slog.New(slog.DiscardHandler)).With("component", "retention")}

	var err error
	k.state, err = readState(o.Dir, o.Reported)
	if err != nil {
		k.log.Error("cannot read which retention this node had; set --retention to be sure", "err", err)
	}

	if k.state.Format == 0 || (o.NewStore && o.Node != nil) {
		k.state = state{Format: format, InForce: *cmp.Or(o.Node, new(Default))}
	}
	if o.Node == nil && o.Reported != nil { // the file has no checksum, so trust the longer of the two retentions
		k.state.inherit(*o.Reported)
	}
	k.state.Joining = o.Node == nil && (o.NewStore || k.state.Joining)
	if o.Archive == nil || *o.Archive != k.state.Archive.To {
		k.state.Archive = wait{}
	}

	k.update()
	return k
}

// InForce returns how long the node keeps events now.
func (k *Keeper) InForce() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.update()
	return k.state.InForce
}

// Planned returns how long the node keeps events once a shorter setting applies.
func (k *Keeper) Planned() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.planned()
}

func (k *Keeper) planned() time.Duration {
	if k.opts.Node != nil {
		return *k.opts.Node
	}
	return Longer(Default, k.state.InForce)
}

// OfArchive returns the archive's retention in force. The argument is the retention that is saved in the archive. Nil means that
// the archive keeps events as long as the node does.
func (k *Keeper) OfArchive(stored *time.Duration) *time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	defer k.save()

	wanted := k.opts.Archive
	if wanted == nil || stored == nil {
		k.state.Archive = wait{}
		return cmp.Or(wanted, stored)
	}
	return new(k.advance(&k.state.Archive, *stored, *wanted))
}

// Inherit takes over the retention of an earlier database of this node, if it is longer than the retention in force. It also
// restarts pending delays, because an old disk image may contain a shortening that was canceled later.
func (k *Keeper) Inherit(had time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.state.inherit(had)
	k.state.Node, k.state.Archive = wait{}, wait{}
	k.update()
}

// Join raises the retention of a new store without --retention to the longest retention among the other members. After a call with
// allAnswered set, further calls do nothing.
func (k *Keeper) Join(members []time.Duration, allAnswered bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.state.Joining {
		return
	}

	for _, kept := range members {
		k.state.inherit(kept)
	}
	k.state.Joining = !allAnswered
	k.update()
}

// Change is a shorter retention that doesn't apply yet.
type Change struct {
	From time.Duration `json:"from"`
	To   time.Duration `json:"to"`
	At   time.Time     `json:"at"` // the earliest time at which it applies
}

// Pending returns the shortenings of the node's and the archive's retention that don't apply yet. Either may be nil.
func (k *Keeper) Pending() (node, archive *Change) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.update()

	change := func(w wait) *Change {
		if w == (wait{}) {
			return nil
		}
		return &Change{From: w.From, To: w.To, At: cmp.Or(w.Since, time.Now()).Add(k.opts.Delay)}
	}
	return change(k.state.Node), change(k.state.Archive)
}

// update puts the planned retention into force unless it must still wait, and saves the state. The caller holds mu.
func (k *Keeper) update() {
	planned := k.planned()
	k.state.InForce = k.advance(&k.state.Node, k.state.InForce, planned)
	if k.state.InForce == planned {
		k.state.Node = wait{}
	}
	k.save()
}

// advance returns the retention that applies now. That is the wanted retention, unless it is shorter than the previous one and
// its delay hasn't passed yet. advance starts or cancels that delay in w.
func (k *Keeper) advance(w *wait, had, wanted time.Duration) time.Duration {
	if !IsLonger(had, wanted) || k.opts.Delay == 0 {
		*w = wait{}
		return wanted
	}

	if w.From != had || w.To != wanted {
		*w = wait{From: had, To: wanted}
		k.log.Warn("a shorter retention is set, and deletes events after --retention-delay; put the old value back to cancel it",
			"from", Flag(had), "to", Flag(wanted))
	}

	now, doubt := k.opts.Clock(time.Now())
	if doubt != nil {
		return had
	}
	if w.Since.IsZero() || w.Since.After(now) { // the clock may have been ahead
		w.Since = now.UTC()
	}
	if now.Sub(w.Since) < k.opts.Delay {
		return had
	}
	return wanted
}

// save writes the state if it has changed. After a failure, each later call tries again. The caller holds mu.
func (k *Keeper) save() {
	if k.state == k.saved {
		return
	}

	err := k.state.write(k.opts.Dir)
	if err == nil {
		k.saved = k.state
	} else if !k.saveFails {
		k.log.Warn("cannot save the retention; retrying", "err", err)
	}
	k.saveFails = err != nil
}
