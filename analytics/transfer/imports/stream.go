package imports

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/routing/event"
)

// A stream is a body that isn't compared with earlier ones, and has no spans: an access log, whose lines have
// unique IDs that are the same in each import, or any body in a dry run.

// Stream yields what the lines of a body lead to.
type Stream interface {
	// Next returns the next line, or [io.EOF].
	Next() (Line, error)
}

// Line is the result of one line of a [Stream]. It has an event, a reason why none is needed, or a problem.
type Line struct {
	Number int64

	Event   *event.Event
	LeftOut string
	Problem *Log

	// Retracted replaces the event of an earlier line, which no longer counts. It may be nil.
	Retracted *event.Event

	// Unmatched is the request of a line that is left out because no route matches. It may be nil.
	Unmatched *Unmatched
}

// Unmatched is a request that no route matches. Only a pattern of its path is kept.
type Unmatched struct {
	Host, Path string
}

// streamBatch is the number of events that are stored at once: one message of the spool.
const streamBatch = 1024

// RunStream imports an access log. It returns errors like [Manager.Run]. With [Request.DryRun], it stores nothing, and
// the import has no ID.
func (m *Manager) RunStream(ctx context.Context, q Request, body Stream) (Import, error) {
	r, release, err := m.begin(ctx, &q)
	if err != nil {
		return Import{}, err
	}
	defer release()

	if err := r.registerStream(); err != nil {
		return Import{ID: r.conflict}, err
	}

	m.metrics.running.Inc()
	defer m.metrics.running.Dec()
	err = r.importStream(body)
	r.warnOfRetention()
	if s, ok := body.(Summarizer); ok && err == nil {
		r.addLogs(s.Summary())
	}
	return m.finish(r, err), err
}

// registerStream begins the run's import, or continues the one that the request names, if this node has it.
func (r *run) registerStream() error {
	m := r.m
	m.mu.Lock()
	defer m.mu.Unlock()

	r.state = Import{Owner: r.q.Owner, Target: r.q.Target, AccessLog: r.q.AccessLog, CreatedAt: m.opts.Now().UTC()}
	if r.q.DryRun {
		return nil
	}

	r.state.ID = uuid.Must(uuid.NewV7()).String() // crypto/rand never fails
	if !r.q.Untraced {
		r.state.RecordedAs = r.state.ID
	}

	if i := m.imports[r.q.Appends]; i != nil && i.canBeAppendedBy(r.q) && m.running[i.ID] == nil {
		r.state, r.appends, r.earlier = *i, true, i.Summary
		r.state.Errors, r.state.Warnings = nil, nil
	}

	r.state.Status = Importing
	return r.announce()
}

func (i *Import) canBeAppendedBy(q *Request) bool {
	sameDestination := i.Owner == q.Owner && i.Target == q.Target && !i.CreatedAt.Before(q.Since[i.Owner])
	return i.AccessLog && sameDestination && !slices.Contains(q.Undone, i.RecordedAs)
}

// importStream stores the events of all lines. It keeps those that it has read before an error.
func (r *run) importStream(body Stream) error {
	ids := newEventIDs(r.q.LastUndo, r.m.opts.Now())

	for r.ctx.Err() == nil {
		line, err := body.Next()
		switch {
		case errors.Is(err, io.EOF):
			return r.storeStream()
		case err != nil:
			return errors.Join(cmp.Or(context.Cause(r.ctx), bodyError(err)), r.storeStream())
		}

		r.addLine(line, ids)
		if len(r.batch) >= streamBatch || r.pending.Records >= 16*streamBatch {
			if err := r.storeStream(); err != nil {
				return err
			}
		}
	}
	return errors.Join(context.Cause(r.ctx), r.storeStream())
}

// addLine counts a line, and puts its events into the batch.
func (r *run) addLine(line Line, ids *eventIDs) {
	r.body.line = line.Number
	r.pending.Records++

	if e := line.Retracted; e != nil {
		e.ID = ids.replacement()
		r.tally.retract(e)
		r.addEvent(e)
	}

	switch {
	case line.Event != nil:
		line.Event.ID = ids.next()
		r.count(line.Event)
		r.addEvent(line.Event)
		r.pending.Imported++
	case line.Problem != nil:
		line.Problem.Line = line.Number
		r.addLog(*line.Problem)
		r.pending.Failed++
	default:
		r.tally.sum.LeftOut[line.LeftOut]++
	}

	if u := line.Unmatched; u != nil {
		r.tally.unmatched.Add(u.Host, u.Path, time.Time{})
	}
}

// storeStream makes the batch durable.
func (r *run) storeStream() error {
	if !r.q.DryRun && len(r.batch) > 0 {
		if err := r.write(); err != nil {
			return err
		}
	}

	r.state.Lines += int64(r.pending.Records)
	r.state.Imported += r.pending.Imported
	r.state.Failed += r.pending.Failed
	r.state.Total = r.state.Lines
	if !r.q.DryRun {
		r.m.metrics.events.Add(float64(r.pending.Imported))
		r.m.metrics.failed.Add(float64(r.pending.Failed))
	}
	clear(r.batch)
	r.batch, r.pending = r.batch[:0], Span{}

	if r.q.DryRun {
		return nil
	}
	i := r.snapshot()
	r.publish(i)
	if i.UpdatedAt.Sub(r.saved) >= reportEvery {
		if err := r.save(i, false); err != nil {
			return errors.Join(err, event.ErrUnavailable)
		}
	}
	return nil
}

// eventIDs makes the IDs of an access log's events. Of events with the same unique ID, the store keeps the one with the
// greatest ID. Here the first import of a line has to win: a later one may lack the lines before it, which decide whether it
// counts, and would move it to another import. But a line must replace that of an import which was undone.
//
// So an ID is a UUID of version 8 that rises with the time of the owner's last undo, and then falls with the time of the
// import and with each line.
type eventIDs struct {
	undo    uint64 // Unix time in seconds
	began   uint64 // falls with the time in milliseconds; 44 bits
	counter uint64 // 46 bits
}

const maxBegan = 1<<44 - 1

func newEventIDs(lastUndo, now time.Time) *eventIDs {
	return &eventIDs{
		undo:    uint64(max(lastUndo.Unix(), 0)),
		began:   maxBegan - uint64(now.UnixMilli()),
		counter: 1<<45 + rand.Uint64N(1<<45), // so that imports which begin together have different IDs
	}
}

// next returns the ID for the event of a line.
func (s *eventIDs) next() [16]byte { return s.make(s.began) }

// replacement returns an ID that wins over the events of lines.
func (s *eventIDs) replacement() [16]byte { return s.make(maxBegan) }

func (s *eventIDs) make(began uint64) (id [16]byte) {
	const version, variant = 0x8000, 1 << 63
	s.counter--
	binary.BigEndian.PutUint64(id[:8], s.undo<<32|began>>28<<16|version|began>>16&0xfff)
	binary.BigEndian.PutUint64(id[8:], variant|began&0xffff<<46|s.counter)
	return id
}

// Decoded returns the records of a body as a stream, for a dry run.
func Decoded(records Records, decoder Decoder) Stream {
	return decoded{newReader(context.Background(), records, decoder)}
}

type decoded struct{ body *reader }

func (d decoded) Next() (Line, error) {
	for {
		next, err := d.body.peek(0)
		if err != nil {
			return Line{}, err
		}

		d.body.consume()
		if next.problem != Skip {
			return Line{Number: next.line, Event: next.event, Problem: next.problem}, nil
		}
	}
}

// Summary implements [Summarizer].
func (d decoded) Summary() []Log {
	if s, ok := d.body.decoder.(Summarizer); ok {
		return s.Summary()
	}
	return nil
}
