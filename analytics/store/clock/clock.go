// Package clock decides whether this machine's clock may be used to delete data, or to finish a day. After a resume, an empty
// battery or a wrong setting, a clock can be years ahead for a moment, and everything would be too old.
package clock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

const (
	// maxStep is the largest jump of the clock, forward or back, that is trusted: two days and some slack. The time for which the
	// node was off counts as a jump.
	maxStep = 50 * time.Hour
	// maxAhead is the largest lead over the other nodes' clocks that is ignored. A small lead is harmless, because data expires in
	// whole days.
	maxAhead = time.Hour
	// doubtPeriod is how long the node must run after a jump of more than maxStep before it deletes data again. That gives an
	// operator time to correct the clock.
	doubtPeriod = 24 * time.Hour
	// After the clock jumps forward or back by more than maxShift, no day counts as finished until the node has run for the
	// settling time. Otherwise, a clock that is hours ahead would end the current day early.
	maxShift = time.Hour
	settling = time.Hour

	checkInterval = time.Minute
	saveInterval  = 10 * time.Minute
)

// ErrDoubt is returned by [Guard.Time] while the clock may be wrong. Its text is for operators.
var ErrDoubt = errors.New("this machine's clock may be wrong")

// Options of a [Guard].
type Options struct {
	// File keeps the state over restarts. If it is empty, nothing is kept.
	File string
	// Last is when the node last ran, in case the file doesn't exist yet. Zero: unknown.
	Last time.Time
	// Ahead returns how far this node's clock is ahead of the other nodes' median. The second result is false if no other node
	// responds. Ahead may be nil.
	Ahead func(ctx context.Context) (off time.Duration, known bool)

	Logger *slog.Logger // nil: discarded
}

// Guard watches the clock. It is safe for concurrent use.
type Guard struct {
	opts  Options
	log   *slog.Logger
	start time.Time // includes a reading of the monotonic clock, which can't be set

	mu      sync.Mutex
	state   state
	ahead   time.Duration // lead over the other nodes' clocks; zero unless it exceeds maxAhead
	checked time.Duration // running time at the last check
	saved   time.Duration // running time when the state was last saved
	settled time.Duration // running time from which days may be finished again after a jump of the clock
	doubt   error
}

// state is what a [Guard] keeps across restarts. A machine that is switched off every night would otherwise never run for a whole
// doubtPeriod.
type state struct {
	Time   time.Time     `json:"time"`   // what the clock should show
	Waited time.Duration `json:"waited"` // how long the node has run with the clock in doubt
}

// Open returns a guard with the saved state. If there is neither a saved state nor [Options.Last], it trusts the clock.
func Open(o Options) *Guard {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	g := &Guard{opts: o, log: o.Logger.With("component", "clock"), start: time.Now()}

	g.state.Time = o.Last
	if o.File != "" {
		if err := durable.ReadJSON(o.File, &g.state); err != nil {
			g.log.Warn("cannot read when this node last ran", "err", err)
		}
	}
	if g.state.Time.IsZero() {
		g.state.Time = g.start
	}
	return g
}

// Serve compares the clock with the other nodes' clocks, and counts the running time, until ctx ends.
func (g *Guard) Serve(ctx context.Context) error {
	for range loop.NowAndEvery(ctx, checkInterval) {
		g.compareWithOthers(ctx)
		_, _ = g.Time(time.Now()) // Time logs the error
	}
	return ctx.Err()
}

// compareWithOthers records how far this clock is ahead of the other nodes' clocks. If no node responds, the last result stays.
func (g *Guard) compareWithOthers(ctx context.Context) {
	if g.opts.Ahead == nil {
		return
	}
	off, known := g.opts.Ahead(ctx)
	if !known {
		return
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.ahead = 0
	if off > maxAhead {
		g.ahead = off
	}
}

// Time returns the time to use when deciding which data is old enough to delete. That is the given time, or the other nodes' time
// if this clock is more than an hour ahead. After a jump of more than two days, Time returns an [ErrDoubt] until the clock is
// corrected or the node has run for a day.
func (g *Guard) Time(now time.Time) (time.Time, error) { return g.after(time.Since(g.start), now) }

// Settled is like [Guard.Time], for data that can't be changed once a day is over. It also returns an
// [ErrDoubt] if the clock has changed by more than an hour within the last hour of running time.
func (g *Guard) Settled(now time.Time) (time.Time, error) {
	return g.settledAfter(time.Since(g.start), now)
}

func (g *Guard) settledAfter(running time.Duration, now time.Time) (time.Time, error) {
	now, err := g.after(running, now)
	if err != nil {
		return now, err
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if running < g.settled {
		remaining := (g.settled - running).Round(time.Minute)
		return now, fmt.Errorf("%w: it has just changed by more than %v, or the node was off; no day ends for %v", ErrDoubt, maxShift, remaining)
	}
	return now, nil
}

// Doubt returns why nothing may be deleted now, or nil.
func (g *Guard) Doubt() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.doubt
}

// after implements [Guard.Time]. The parameter "running" is the time since the guard was opened.
func (g *Guard) after(running time.Duration, now time.Time) (time.Time, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now = now.Round(0).Add(-g.ahead)

	// Advance the expected time by the running time.
	passed := max(running-g.checked, 0)
	g.checked += passed
	g.state.Time = g.state.Time.Add(passed)

	step := now.Sub(g.state.Time).Abs()
	if step > maxShift {
		g.settled = running + settling
	}

	wasInDoubt := g.doubt != nil
	isInDoubt := step > maxStep && g.state.Waited+passed < doubtPeriod
	if isInDoubt {
		g.state.Waited += passed
		g.doubt = fmt.Errorf("%w: it went from %s to %s; if that is wrong, set it within %v", ErrDoubt,
			g.state.Time.UTC().Format(time.DateTime), now.UTC().Format(time.DateTime), (doubtPeriod - g.state.Waited).Round(time.Minute))
	} else {
		g.state = state{Time: now}
		g.doubt = nil
	}

	saveIsDue := g.saved == 0 || g.checked-g.saved >= saveInterval
	if saveIsDue || isInDoubt != wasInDoubt {
		g.save()
	}

	switch {
	case isInDoubt && !wasInDoubt:
		g.log.Warn("old data is kept for a day of running time", "err", g.doubt)
	case !isInDoubt && wasInDoubt:
		g.log.Info("old data is deleted again", "time", now)
	}
	return now, g.doubt
}

// save writes the state. The caller holds mu.
func (g *Guard) save() {
	g.saved = max(g.checked, 1) // zero means never
	if g.opts.File == "" {
		return
	}
	if err := durable.WriteJSON(g.opts.File, g.state); err != nil {
		g.log.Warn("cannot save when this node last ran; retrying", "err", err)
	}
}
