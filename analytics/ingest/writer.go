package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/event"
)

// Writer is a [Store] that commits the messages of several readers together. A transaction costs about 3 ms of CPU time, however
// few rows it has: fifty streams with ten transactions a second each would take more than a whole core. Writes wait while
// [Writer.Serve] doesn't run.
type Writer struct {
	store   Store
	log     *slog.Logger
	mailbox chan *writeRequest // not buffered: a batch grows until it is taken
	urgent  chan struct{}      // capacity 1; see Hurry

	writing sync.Mutex // held during a transaction; see Hold
}

// Hold waits for the current transaction, if any, and prevents the next from starting until
// release is called. Batches of readers that were stopped before are dropped, because the store
// may have been replaced by then.
func (w *Writer) Hold() (release func()) {
	w.writing.Lock()
	return w.writing.Unlock
}

// writeRequest is one reader's write.
type writeRequest struct {
	ctx        context.Context
	messages   []store.Message
	rows       int
	endsImport bool
	answer     chan outcome // capacity 1
}

type outcome struct {
	rows []store.Row
	err  error
}

func newWriteRequest(ctx context.Context) *writeRequest {
	return &writeRequest{ctx: ctx, answer: make(chan outcome, 1)}
}

func (r *writeRequest) add(m store.Message) {
	r.messages = append(r.messages, m)
	r.rows += len(m.Events)
	r.endsImport = r.endsImport || slices.ContainsFunc(m.Events, func(e *event.Event) bool { return e.ImportRecord != "" })
}

// maxGroupRows is the number of rows at which a group is complete.
const maxGroupRows = 20_000

// errInterrupted is returned for writes whose transaction ended with a panic. They are repeated.
var errInterrupted = errors.New("the write was interrupted")

// The minimum times between the starts of two transactions. After a quiet period, the first events are written immediately, and
// the next few writes follow quickly, so that a user who tries some downloads sees them right away.
const (
	firstInterval  = 250 * time.Millisecond // after each of the firstWrites
	firstWrites    = 4
	steadyInterval = time.Second
)

// Hurry ends the wait for the next transaction, because somebody waits for its events or a batch is full.
func (w *Writer) Hurry() { loop.Wake(w.urgent) }

// NewWriter returns a writer. A nil logger discards.
func NewWriter(s Store, log *slog.Logger) *Writer {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	return &Writer{store: s, log: log.With("component", "ingest"), mailbox: make(chan *writeRequest), urgent: make(chan struct{}, 1)}
}

// Offsets returns the underlying store's positions in a node's stream.
func (w *Writer) Offsets(ctx context.Context, node string) (map[[16]byte]uint64, error) {
	return w.store.Offsets(ctx, node)
}

// Write submits messages of one stream and waits for their transaction.
func (w *Writer) Write(ctx context.Context, messages []store.Message) (store.Result, error) {
	r := newWriteRequest(ctx)
	for _, m := range messages {
		r.add(m)
	}
	select {
	case w.mailbox <- r:
	case <-ctx.Done():
		return store.Result{}, ctx.Err()
	}
	select {
	case o := <-r.answer:
		return store.Result{Rows: o.rows}, o.err
	case <-ctx.Done():
		return store.Result{}, ctx.Err()
	}
}

// Serve writes until ctx ends.
func (w *Writer) Serve(ctx context.Context) error {
	for writes := 0; ; writes++ { // counts the writes since the last quiet period
		ready := time.Now()

		// Readers add to their batch until the writer receives it.
		var group []*writeRequest
		select {
		case r := <-w.mailbox:
			group = w.collect(r)
		case <-ctx.Done():
			return ctx.Err()
		}

		begun := time.Now()
		if begun.Sub(ready) >= steadyInterval {
			writes = 0
		}
		interval := steadyInterval
		if writes < firstWrites {
			interval = firstInterval
		}

		w.write(ctx, group)
		pause(ctx, interval-time.Since(begun), w.urgent)
	}
}

// groupWait is how long the first reader of a group waits for others that may be decoding.
const groupWait = time.Millisecond

func (w *Writer) collect(first *writeRequest) []*writeRequest {
	group, rows := []*writeRequest{first}, first.rows
	timer := time.NewTimer(groupWait)
	defer timer.Stop()
	for rows < maxGroupRows {
		select {
		case r := <-w.mailbox:
			group, rows = append(group, r), rows+r.rows
			continue
		case <-timer.C:
		}
		break
	}
	return group
}

// write stores a group in one transaction. If that fails, it stores each part separately,
// because only one stream may be at fault.
func (w *Writer) write(ctx context.Context, group []*writeRequest) {
	w.writing.Lock()
	defer w.writing.Unlock()
	group = slices.DeleteFunc(group, func(r *writeRequest) bool { return r.ctx.Err() != nil }) // drop parts whose reader has stopped
	answered := 0
	defer func() { // also after a panic
		for _, r := range group[answered:] {
			r.answer <- outcome{err: errInterrupted}
		}
	}()
	if len(group) > 1 {
		var all []store.Message
		for _, r := range group {
			all = append(all, r.messages...)
		}
		result, err := w.store.Write(ctx, all)
		if err == nil {
			split(group, result.Rows)
			answered = len(group)
			return
		}
		w.log.Warn("cannot store the events of several nodes at once; retrying each separately", "err", err, "streams", len(group))
	}
	for _, r := range group {
		result, err := w.store.Write(ctx, r.messages)
		if err != nil && ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", errInterrupted, err)
		}
		r.answer <- outcome{result.Rows, err}
		answered++
	}
}

// split distributes the rows of a transaction to its requests. Both are in the same order.
func split(group []*writeRequest, rows []store.Row) {
	for _, r := range group {
		n := 0
		for n < len(rows) && rows[n].Stream() == r.messages[0].Node {
			n++
		}
		r.answer <- outcome{rows: rows[:n]}
		rows = rows[n:]
	}
}
