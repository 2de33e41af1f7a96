// Package ingest reads the streams of events into the store, with one reader and goroutine for each
// stream. The store saves the position together with the rows, so a reader can be stopped or killed
// at any time. One [Writer] commits the batches of all readers together.
package ingest

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/event"
)

// received is a message for the store, together with details that only the reader needs.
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
func (r *Reader) read(ctx context.Context, messages jetstream.MessagesContext, segments []status.Segment, next uint64) error {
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
		for range arrived { // ends when the goroutine above exits
		}
	}()

	var batch, writing []received
	var answer chan outcome   // for the batch that is being written
	p := newWriteRequest(ctx) // the request that will write batch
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
			if full || p.endsImport {
				r.opts.Writer.Hurry()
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
func (r *Reader) receive(msg jetstream.Msg, segments []status.Segment, next uint64) (received, error) {
	meta, err := msg.Metadata()
	if err != nil {
		return received{}, fmt.Errorf("read message: %w", err)
	}
	sequence := meta.Sequence.Stream
	incarnation, err := uuid.Parse(spool.IncarnationOf(msg.Headers()))
	if err != nil {
		incarnation = incarnationOf(segmentAt(segments, sequence))
	}
	if err := r.checkIncarnation(incarnation, segments, sequence); err != nil {
		return received{}, err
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
	r.update(func(s *status.Stream) {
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

// checkIncarnation returns errNewIncarnation if a message belongs to an incarnation that began after the session read the stream's
// history. The session's position may then be wrong. For example, the reader has stored 20 messages, the spool loses the last 10, and
// the reader connects before the spool has noted the loss. The reader waits for message 21, and would skip the new messages 11 to 20.
//
// Each incarnation ends only one session, so that a damaged history can't keep its messages from being read.
func (r *Reader) checkIncarnation(incarnation [16]byte, segments []status.Segment, sequence uint64) error {
	newest := segments[len(segments)-1]
	isKnown := sequence < newest.First || incarnation == incarnationOf(newest)
	if isKnown || incarnation == r.unlisted {
		return nil
	}

	r.unlisted = incarnation
	return errNewIncarnation
}
