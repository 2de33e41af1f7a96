// Package ingest reads the streams of events into the store, with one reader and goroutine for each
// stream. The store saves the position together with the rows, so a reader can be stopped or killed
// at any time.
//
// This file has the way of a message to the store. A reader connects and finds its position in
// session.go, counts missing messages in loss.go, and recovers from failures in reader.go.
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

	"github.com/google/uuid"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/event"
)

// received is a message with data that the store doesn't need.
type received struct {
	message store.Message
	payload []byte // as received
	size    int    // unpacked, in bytes
	pending uint64
}

// A batch is complete at one of these limits. Both bound memory to about twenty times maxBatchBytes,
// because one batch is collected while another is written.
const (
	maxBatchRows  = 10_000
	maxBatchBytes = 8 << 20 // of encoded events
)

// read collects a batch and offers it to the writer until it is accepted. While one batch is
// being written, it collects the next.
func (r *Reader) read(ctx context.Context, messages jetstream.MessagesContext, segments []spool.Segment, next uint64) error {
	// Next blocks, so another goroutine calls it.
	ctx, stop := context.WithCancel(ctx)
	arrived := make(chan jetstream.Msg, 16)
	var failed error // set before arrived is closed
	go func() {
		defer close(arrived)
		for {
			var msg jetstream.Msg
			if msg, failed = messages.Next(jetstream.NextContext(ctx)); failed != nil {
				return
			}
			arrived <- msg
		}
	}()
	defer func() {
		stop()
		messages.Stop()
		for range arrived { // ends when the goroutine does
		}
	}()

	var batch, writing []received
	var answer chan outcome   // for the batch that is being written
	p := newWriteRequest(ctx) // the content of batch
	size := 0
	var end error // why reading ends, after the remaining messages are written
	for {
		if end != nil && len(batch) == 0 && answer == nil {
			return end
		}
		full := p.rows >= maxBatchRows || size >= maxBatchBytes
		var from <-chan jetstream.Msg
		if end == nil && !full {
			from = arrived
		}
		var offer chan<- *writeRequest
		if len(batch) > 0 && answer == nil {
			offer = r.opts.Writer.mailbox
			if full {
				loop.Wake(r.opts.Writer.urgent)
			}
		}
		select {
		case msg, open := <-from:
			if !open {
				end = failed
				continue
			}
			m, err := r.receive(msg, segments, next)
			if err != nil {
				end = err
			} else if m.message.Sequence >= next {
				next = m.message.Sequence + 1
				batch, size = append(batch, m), size+m.size
				p.add(m.message)
			}
		case offer <- p:
			r.opts.reach("write")
			answer, writing = p.answer, batch
			batch, size, p = nil, 0, newWriteRequest(ctx)
		case o := <-answer:
			r.opts.reach("wrote")
			if o.err == nil {
				r.committed(writing, o.rows)
			} else if err := r.commit(ctx, writing); err != nil {
				return err
			}
			answer, writing = nil, nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// receive reads one message. JetStream doesn't report gaps: it delivers the next message that
// it has. At the first gap, the session ends and a new one checks again; messages that are
// still missing then are lost.
func (r *Reader) receive(msg jetstream.Msg, segments []spool.Segment, next uint64) (received, error) {
	meta, err := msg.Metadata()
	if err != nil {
		return received{}, fmt.Errorf("read message: %w", err)
	}
	sequence := meta.Sequence.Stream
	incarnation, err := uuid.Parse(spool.IncarnationOf(msg.Headers()))
	if err != nil {
		incarnation = incarnationOf(segmentAt(segments, sequence))
	}
	if sequence > next {
		if r.gap != sequence {
			r.gap = sequence
			return received{}, errGap
		}
		if err := r.reportGap(incarnation, next, sequence); err != nil {
			return received{}, err
		}
		r.countLost(next, sequence)
	}
	m := received{
		message: store.Message{Node: r.opts.Node, Incarnation: incarnation, Sequence: sequence},
		payload: msg.Data(),
		pending: meta.NumPending,
	}
	if r.batch, err = event.AppendUnpacked(r.batch[:0], msg.Data()); err == nil {
		m.size = len(r.batch)
		m.message.Events, err = event.DecodeBatch(r.batch)
	}
	if err != nil {
		m.message.Unreadable, m.message.Reason = msg.Data(), err.Error()
	}
	return m, nil
}

// committed notifies everything that depends on stored events.
func (r *Reader) committed(part []received, rows []store.Row) {
	last := part[len(part)-1]
	unreadable := 0
	for _, m := range part {
		if m.message.Unreadable != nil {
			unreadable++
			r.log.Error("set aside an unreadable batch of events", "sequence", m.message.Sequence, "err", m.message.Reason)
		}
	}
	r.opts.Metrics.events.Add(float64(len(rows)))
	r.opts.Metrics.unreadable.Add(float64(unreadable))
	now := time.Now()
	if n := len(rows); n > 0 {
		r.opts.Metrics.delay.Observe(now.Sub(rows[n-1].Time).Seconds())
	}
	r.update(func(s *Status) {
		s.Sequence, s.Pending, s.Updated, s.Error = last.message.Sequence, last.pending, now, ""
		s.Events += int64(len(rows))
		s.Unreadable += int64(unreadable)
		if unreadable > 0 {
			s.Destroyed, s.DestroyedAt = s.Destroyed+int64(unreadable), now
		}
	})
	loop.Wake(r.stored)
	if feed := r.opts.Feed; feed != nil && feed.subscribed.Load() > 0 {
		feed.send(rows)
	}
}

func (r *Reader) update(f func(*Status)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(&r.status)
}

// Writer is a [Store] that commits the messages of several readers together. A transaction costs
// about 3 ms of CPU time, however few rows it has: with one for each of fifty streams, ten times a
// second, nothing would be left for anything else. Writes wait while [Writer.Serve] doesn't run.
type Writer struct {
	store   Store
	log     *slog.Logger
	mailbox chan *writeRequest // not buffered: a batch grows until it is taken
	urgent  chan struct{}      // capacity 1; a reader has enough for a transaction: skip the interval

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
	ctx      context.Context
	messages []store.Message
	rows     int
	answer   chan outcome // holds one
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
}

// maxGroupRows is the number of rows at which a group is complete.
const maxGroupRows = 20_000

// errInterrupted is returned for writes whose transaction ended with a panic. They are repeated.
var errInterrupted = errors.New("the write was interrupted")

// writeInterval is the minimum time between the starts of two transactions. After a quiet period,
// events are written immediately.
const writeInterval = 100 * time.Millisecond

// NewWriter returns a writer. A nil logger discards.
func NewWriter(s Store, log *slog.Logger) *Writer {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	return &Writer{store: s, log: log.With("component", "ingest"), mailbox: make(chan *writeRequest), urgent: make(chan struct{}, 1)}
}

// Offsets asks the store.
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
	for {
		// Readers add to their batch until the writer receives it.
		select {
		case r := <-w.mailbox:
			group := w.collect(r)
			next := time.Now().Add(writeInterval)
			w.write(ctx, group)
			pause(ctx, time.Until(next), w.urgent)
		case <-ctx.Done():
			return ctx.Err()
		}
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
