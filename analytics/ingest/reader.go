package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/duckdb/duckdb-go/v2"
	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/metric"
)

// Store is what a reader writes to. *store.Store implements it.
type Store interface {
	Write(ctx context.Context, messages []store.Message) (store.Result, error)
	Offsets(ctx context.Context, node string) (map[[16]byte]uint64, error)
}

// Options of a [Reader]. Zero values take the defaults.
type Options struct {
	Node    string // owner of the stream
	Stream  string // name of the stream
	Connect func() (*nats.Conn, error)
	// Reader is the ID of the reading node, under which it reports its position to the owner of
	// the stream. If empty, nothing is reported.
	Reader string
	// Retention is reported with the position; see [spool.Position]. It may be nil.
	Retention func() (planned, inForce time.Duration)
	// Gap, if set, is called for messages that the stream no longer has, before they are
	// skipped. If it fails, reading stops.
	Gap func(Gap) error

	Writer *Writer // writes the events
	Store  Store   // provides the positions, and retries failed writes; default: Writer
	Feed   *Feed   // nil: none

	// Ahead is the number of messages to prefetch during a transaction; default 128. A message has
	// up to about 1,000 packed events.
	Ahead int

	Logger  *slog.Logger // nil: discarded
	Metrics *Metrics     // nil: none

	// Fault is called at named steps, for tests that make them panic or stall. It may be nil.
	Fault func(step string)
}

// Reader reads one stream.
type Reader struct {
	opts Options
	log  *slog.Logger

	mu     sync.Mutex // guards status
	status status.Stream

	stored chan struct{} // capacity 1; the position has changed
	wake   chan struct{} // capacity 1; skips the wait before the next connection

	// gap is the sequence at which messages were missing. They are considered lost if they are
	// still missing after a reconnect. Used only by Serve.
	gap uint64

	// unlisted is the last incarnation that has ended a session because the stream's history didn't list it.
	unlisted [16]byte
	// counted lists the losses that were already counted, so that the next session doesn't count them again. Used only by Serve.
	counted map[Gap]bool
	// offsets holds the stored positions at the start of the session, and deleted is [spool.History.Deleted] at that time. Used
	// only by Serve.
	offsets map[[16]byte]uint64
	deleted uint64

	batch []byte // buffer for unpacking a message; used only by Serve
}

// New returns a reader. It reads while [Reader.Serve] runs.
func New(o Options) *Reader {
	o.Ahead = cmp.Or(o.Ahead, 128)
	if o.Store == nil && o.Writer != nil {
		o.Store = o.Writer
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	return &Reader{
		opts:    o,
		log:     o.Logger.With("component", "ingest", "stream", o.Stream),
		status:  status.Stream{Node: o.Node},
		counted: map[Gap]bool{},
		stored:  make(chan struct{}, 1),
		wake:    make(chan struct{}, 1),
	}
}

// Status returns the current state.
func (r *Reader) Status() status.Stream {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

func (r *Reader) String() string { return "ingest " + r.opts.Node }

const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = 2 * time.Second
	// The maximum pause between attempts to reach a stream. When the node is alive again,
	// [Reader.Wake] ends the pause.
	maxConnectBackoff = 15 * time.Second
	// failuresBeforeWarning is the number of failed sessions that a restart of the node can explain. They take about five seconds.
	failuresBeforeWarning = 8
)

// Wake tries immediately to reach a stream that couldn't be reached before.
func (r *Reader) Wake() { loop.Wake(r.wake) }

// Serve reads until ctx ends. After an error, it pauses and continues.
func (r *Reader) Serve(ctx context.Context) error {
	failures := 0
	for {
		before := r.Status().Sequence
		err := r.session(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if r.Status().Sequence != before {
			failures = 0
		}
		switch {
		case errors.Is(err, errGap), errors.Is(err, errNewIncarnation):
		case failures == 0:
			r.log.Info("cannot read a node's events; reconnecting", "err", err)
		case failures == failuresBeforeWarning:
			r.log.Warn("still cannot read a node's events; they wait on that node", "err", err)
		}
		r.update(func(s *status.Stream) { s.Error = fmt.Sprint(err) })
		if !pause(ctx, min(minBackoff<<min(failures, 10), maxConnectBackoff), r.wake) {
			return ctx.Err()
		}
		failures++
	}
}

// maxMessageTries is how often a single message is tried before it is set aside, if the store is
// otherwise working.
const maxMessageTries = 5

// commit writes messages, and repeats failed writes until ctx ends. After a failure it writes half as many at a time, down to one.
// If that message causes the error, it is set aside as unreadable. If the store is at fault, commit keeps retrying.
func (r *Reader) commit(ctx context.Context, batch []received) error {
	failures, size := 0, len(batch)
	for len(batch) > 0 {
		part := batch[:min(size, len(batch))]
		r.opts.reach("write")
		messages := make([]store.Message, len(part))
		for i := range part {
			messages[i] = part[i].message
		}
		result, err := r.opts.Store.Write(ctx, messages)
		r.opts.reach("wrote")
		if err == nil {
			if failures > 0 {
				r.log.Info("storing events again")
			}
			r.committed(part, result.Rows)
			batch, failures = batch[len(part):], 0
			continue
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		failures++
		if failures == 1 {
			r.log.Error("cannot store events; retrying", "err", err, "messages", len(part))
		}
		r.update(func(s *status.Stream) { s.Error = "write events: " + err.Error() })
		keepsFailingAlone := len(part) == 1 && failures >= maxMessageTries
		isAlreadyUnreadable := part[0].message.Unreadable != nil
		if keepsFailingAlone && !isAlreadyUnreadable && !isStoreError(err) {
			aside := part[0].message
			aside.Events, aside.Unreadable, aside.Reason = nil, part[0].payload, err.Error()
			if result, err := r.opts.Store.Write(ctx, []store.Message{aside}); err == nil {
				part[0].message = aside
				r.committed(part, result.Rows)
				batch, failures = batch[1:], 0
				continue
			}
		}
		size = max(1, len(part)/2)
		if !pause(ctx, min(minBackoff<<min(failures, 10), maxBackoff), nil) {
			return ctx.Err()
		}
	}
	return nil
}

// isStoreError reports whether the store, not the message, caused an error. If the disk or memory is
// nearly full, a message may not fit, while the smaller write that sets it aside still works.
func isStoreError(err error) bool {
	if errors.Is(err, store.ErrUnavailable) || errors.Is(err, errInterrupted) {
		return true
	}
	if fault, ok := errors.AsType[*duckdb.Error](err); ok {
		switch fault.Type {
		case duckdb.ErrorTypeIO, duckdb.ErrorTypeTransaction, duckdb.ErrorTypeOutOfMemory:
			return true
		}
	}
	text := err.Error()
	return strings.Contains(text, "Failed to commit") || strings.Contains(text, "No space left") || strings.Contains(text, "IO Error") ||
		strings.Contains(text, "Out of Memory")
}

// Metrics are shared by all readers of a node.
type Metrics struct {
	events, lost, unreadable prometheus.Counter
	delay                    prometheus.Histogram
}

// NewMetrics registers the metrics; nil registers none.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	set := metric.NewSet("ingest")
	m := &Metrics{
		events:     set.Counter("events_total", "Events stored."),
		lost:       set.Counter("lost_messages_total", "Messages that were deleted from a stream, or destroyed by damage, before they were read."),
		unreadable: set.Counter("unreadable_messages_total", "Messages set aside because they are not valid batches of events."),
		delay:      set.Histogram("delay_seconds", "Time from an event until it was stored, for the last event of each transaction.", 0.005, 2, 14),
	}
	set.MustRegister(reg)
	return m
}

func (r *Reader) update(f func(*status.Stream)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(&r.status)
}

// pause waits for a time, or until wake receives something. It returns false if ctx has ended.
func pause(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-time.After(d):
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// reach passes the name of a step to [Options.Fault], if that is set.
func (o *Options) reach(step string) {
	if o.Fault != nil {
		o.Fault(step)
	}
}
