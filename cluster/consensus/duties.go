package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// Duty is a task that only the leader performs. It must not be copied after it was passed to
// [Consensus.RunDuties].
type Duty struct {
	Name string // for logs and metrics; from a closed list

	// Run works until ctx ends, which happens when leadership is lost. All entries committed
	// before the term began have been applied when it is called. If it returns earlier, or
	// panics, it is called again after a pause.
	//
	// Another node may already be the leader while it still runs. Its writes must use ProposeAs
	// with its term, which rejects them in that case.
	Run func(ctx context.Context, term uint64) error

	current atomic.Pointer[dutyCall] // nil while it doesn't run
}

// dutyCall is a call of Duty.Run.
type dutyCall struct {
	ended  chan struct{}             // closed when it has returned
	toStop atomic.Pointer[time.Time] // when its context ended, or nil
}

// begin waits until the previous call has returned, and starts the next one. It returns nil if ctx ended
// first.
func (d *Duty) begin(ctx context.Context) *dutyCall {
	next := &dutyCall{ended: make(chan struct{})}
	for !d.current.CompareAndSwap(nil, next) {
		if before := d.current.Load(); before != nil {
			select {
			case <-before.ended:
			case <-ctx.Done():
				return nil
			}
		}
	}
	return next
}

func (d *Duty) end(call *dutyCall) {
	d.current.Store(nil)
	close(call.ended)
}

// StoppingSince returns when the duty should have ended, if it is still running. Otherwise, it returns
// the zero time.
func (d *Duty) StoppingSince() time.Time {
	if call := d.current.Load(); call != nil {
		if at := call.toStop.Load(); at != nil {
			return *at
		}
	}
	return time.Time{}
}

// Pauses before a duty is started again.
const (
	dutyMinPause = 100 * time.Millisecond
	dutyMaxPause = 30 * time.Second
	dutySettled  = time.Minute // after which the next pause is the shortest again
)

// dutyStopTimeout is how long RunDuties waits at its end for duties that ignore their context.
const dutyStopTimeout = 5 * time.Second

// RunDuties runs the duties whenever this node is the leader, until ctx ends or Close is called. A
// duty that doesn't return when it should delays only itself: it never runs twice at once, not even
// for two groups that get the same slice. At its end, RunDuties waits a few seconds for all duties.
// Errors: ctx's, [ErrClosed].
func (c *Consensus) RunDuties(ctx context.Context, duties []Duty) error {
	var running sync.WaitGroup
	defer c.awaitDuties(&running)

	for {
		now, changed := c.Leadership()
		if now.Leader == string(c.id) {
			c.runTerm(ctx, now, duties, &running)
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-c.closing:
			return ErrClosed
		case <-changed:
		}
	}
}

func (c *Consensus) awaitDuties(running *sync.WaitGroup) {
	ended := make(chan struct{})
	go func() { running.Wait(); close(ended) }()
	select {
	case <-ended:
	case <-time.After(dutyStopTimeout):
		c.log.Error("a leader duty doesn't end; continuing without it")
	}
}

// runTerm runs the duties until the leadership changes.
func (c *Consensus) runTerm(ctx context.Context, own Leadership, duties []Duty, running *sync.WaitGroup) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	running.Go(func() {
		if !c.awaitApplied(ctx) {
			return
		}
		c.log.Info("leader duties started", "term", own.Term)
		for i := range duties {
			running.Go(func() { c.runDuty(ctx, own.Term, &duties[i]) })
		}
	})

	for {
		now, changed := c.Leadership()
		if now != own {
			return
		}

		select {
		case <-changed:
		case <-c.closing:
			return
		case <-ctx.Done():
			return
		}
	}
}

// AwaitApplied returns when this leader has applied everything that earlier leaders committed. Until then, its catalog may lack
// acknowledged changes. After it has succeeded in a term, it writes nothing to the log. Errors: [ErrNotLeader], [ErrClosed], the
// error in [Status.Err], and ctx's error.
func (c *Consensus) AwaitApplied(ctx context.Context) error {
	now, _ := c.Leadership()
	if now.Leader != string(c.id) {
		return ErrNotLeader
	}
	if c.appliedIn.Load() != now.Term {
		if err := c.within(ctx, func() error { return c.raft.Barrier(0).Error() }); err != nil {
			return err
		}
		c.appliedIn.Store(now.Term)
	}
	return c.fsm.failure()
}

// awaitApplied repeats AwaitApplied until it succeeds. It returns false if ctx ended first.
func (c *Consensus) awaitApplied(ctx context.Context) bool {
	for pause := dutyMinPause; ctx.Err() == nil; pause = min(2*pause, time.Second) {
		err := c.AwaitApplied(ctx)
		if err == nil {
			return ctx.Err() == nil
		}
		c.log.Debug("leader duties waiting", "err", err)
		_ = loop.Sleep(ctx, pause)
	}
	return false
}

// runDuty runs one duty until ctx ends.
func (c *Consensus) runDuty(ctx context.Context, term uint64, d *Duty) {
	call := d.begin(ctx)
	if call == nil {
		return
	}
	defer d.end(call)
	stopWatching := context.AfterFunc(ctx, func() { call.toStop.Store(new(time.Now())) })
	defer stopWatching()

	c.metrics.restarts.WithLabelValues(d.Name) // a rate needs a zero to start from
	pause := dutyMinPause
	for {
		started := time.Now()
		err := runRecovered(ctx, term, d)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			err = errors.New("it returned while this node is the leader")
		}

		if time.Since(started) >= dutySettled {
			pause = dutyMinPause
		}
		c.metrics.restarts.WithLabelValues(d.Name).Inc()
		c.log.Error("leader duty failed; restarting it", "duty", d.Name, "term", term, "pause", pause, "err", err)
		_ = loop.Sleep(ctx, pause)
		pause = min(2*pause, dutyMaxPause)
	}
}

// runRecovered turns a panic into an error.
func runRecovered(ctx context.Context, term uint64, d *Duty) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v\n%s", r, debug.Stack())
		}
	}()
	return d.Run(ctx, term)
}

// ProposeAs is like Propose for leader duties: the command takes effect only if this node
// appended it to the log while it was the leader in term. Otherwise it returns [ErrNotLeader],
// as Propose does if leadership is lost.
//
// Checking the term before proposing is not sufficient: raft appends an entry in its term at
// that moment, which may be a later one of this node. So the entry contains the term, and every
// member rejects it if it was appended in another one.
//
// This separates the duties of successive leaders. A successor may still commit an entry of the
// previous leader's term, but it precedes all entries of the successor's term, and the
// successor's duties start after it was applied. The log never gets another entry of the old
// term after them (raft's election safety and leader completeness).
func (c *Consensus) ProposeAs(ctx context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error) {
	if now, _ := c.Leadership(); now != (Leadership{Leader: string(c.id), Term: term}) {
		return catalog.Result{}, fmt.Errorf("%w in term %d", ErrNotLeader, term)
	}
	encoded, err := catalog.EncodeCommand(cmd)
	if err != nil {
		return catalog.Result{}, err
	}
	return c.propose(ctx, encoded, fence(term))
}

// An entry of [Consensus.ProposeAs] has an extension: fenceMark and the term that it must be
// appended in, as uvarint.
const fenceMark = 1

func fence(term uint64) []byte { return binary.AppendUvarint([]byte{fenceMark}, term) }

var errExtension = errors.New("the log entry has an extension of a newer version")

// inRequiredTerm reports whether an entry was appended in the term that it requires, if any.
func inRequiredTerm(l *raft.Log) (bool, error) {
	if len(l.Extensions) == 0 {
		return true, nil
	}
	if l.Extensions[0] != fenceMark {
		return false, errExtension
	}
	term, n := binary.Uvarint(l.Extensions[1:])
	if n <= 0 || n != len(l.Extensions)-1 {
		return false, errExtension
	}
	return term == l.Term, nil
}
