package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// A stream is a body that isn't compared with earlier ones, and has no spans: an access log, whose lines have
// unique IDs that are the same in each import, or any body in a dry run.

// Stream yields the result of each line of a body.
type Stream interface {
	// Next returns the next line, or [io.EOF].
	Next() (Line, error)
}

// Line is the result of one line of a [Stream]: an event, the reason why the line is left out, or a problem.
type Line struct {
	Number int64
	Text   []byte // of the record, until the next is read; only [Decoded] sets it

	Event   *event.Event
	LeftOut string
	Problem *Log

	// IsHeader is true for a line that belongs to the format, and has none of these results.
	IsHeader bool

	// Response is what the server has sent for the event.
	Response Response

	// Retracted holds replacements for the events of earlier lines that turn out not to count.
	Retracted []*event.Event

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

	first := &peeked{Stream: body}
	if err := r.registerStream(first.peek()); err != nil {
		return Import{ID: r.conflict}, err
	}

	m.metrics.running.Inc()
	defer m.metrics.running.Dec()
	err = r.importStream(first)
	r.warnOfEvents()
	r.warnOfTransfers()
	if s, ok := body.(Summarizer); ok && err == nil {
		r.addLogs(s.Summary())
	}
	return m.finish(r, err), err
}

// warnOfTransfers warns about each package of the import that was transferred to another owner. The importing owner's routes no
// longer match the package's lines, so a followed log would drop them silently.
func (r *run) warnOfTransfers() {
	for id, part := range r.tally.parts {
		if r.q.IsTransferred != nil && r.q.IsTransferred(id) {
			message := "the package " + cmp.Or(part.Package, id) + " has another owner, so its new lines are left out; import the log for that owner too"
			r.addLog(Log{Type: Ignored, Class: Warning, Message: message})
		}
	}
}

// peeked is a stream whose first lines can be looked at.
type peeked struct {
	Stream
	lines []Line
	err   error // returned after the buffered lines
}

// peek returns the unique ID of the first event, if it is among the first lines, or "".
func (p *peeked) peek() string {
	for len(p.lines) < headRecords {
		var line Line
		if line, p.err = p.Stream.Next(); p.err != nil {
			break
		}

		p.lines = append(p.lines, line)
		if line.Event != nil {
			return line.Event.UniqueID
		}
	}
	return ""
}

func (p *peeked) Next() (line Line, err error) {
	switch {
	case len(p.lines) > 0:
		line, p.lines = p.lines[0], p.lines[1:]
		return line, nil
	case p.err != nil:
		return line, p.err
	}
	return p.Stream.Next()
}

// registerStream begins a new import for the run, or continues an existing import. first is the unique ID of the
// stream's first event, or "".
func (r *run) registerStream(first string) error {
	m := r.m
	m.mu.Lock()
	defer m.mu.Unlock()

	r.state = Import{Owner: r.q.Owner, Target: r.q.Target, AccessLog: r.q.AccessLog, First: first, CreatedAt: m.opts.Now().UTC()}
	if r.q.DryRun {
		return nil
	}

	if err := r.chooseStreamID(); err != nil {
		return err
	}
	r.state.RecordedAs = r.state.ID

	r.state.Status = Importing
	return r.announce()
}

// chooseStreamID sets the run's import ID. A run that appends to an import or repeats an interrupted import reuses that
// import's ID, so that one exclusion undoes both. Any other run gets a new ID. The caller holds the manager's mu.
func (r *run) chooseStreamID() error {
	m, q := r.m, r.q

	known := knownImports{}
	for _, i := range m.imports {
		if i.ID == q.Appends || i.First != "" && i.First == r.state.First {
			known[i.ID] = &Match{Import: *i}
		}
	}
	known.add(q.Records)

	named := known[q.Appends]
	switch {
	case q.Appends == "" || slices.Contains(q.Undone, q.Appends):
	case named == nil: // another node began the import
		r.state.ID = q.Appends
		return nil
	case named.canBeContinuedBy(q) && m.running[named.ID] != nil:
		r.conflict = named.ID
		return ErrRunning
	case named.canBeContinuedBy(q):
		r.state, r.earlier = named.Import, named.Summary
		r.state.Summary, r.state.Errors, r.state.Warnings = nil, nil, nil
		maps.Copy(r.tally.parts, named.Parts)
		return nil
	}

	r.state.ID = uuid.Must(uuid.NewV7()).String() // crypto/rand never fails
	for _, i := range known {
		isInterrupted := i.Status == Aborted && m.running[i.ID] == nil
		sameFirstEvent := i.First != "" && i.First == r.state.First
		if isInterrupted && sameFirstEvent && i.canBeContinuedBy(q) {
			r.becomeRetryOf(i)
			break
		}
	}
	return nil
}

func (i *Import) canBeContinuedBy(q *Request) bool {
	return i.AccessLog && q.hasDestinationOf(i) && !slices.Contains(q.Undone, i.ID)
}

// importStream stores the events of all lines. After a read error, it still stores the events that it has read.
func (r *run) importStream(body Stream) error {
	ids := newEventIDs(r.m.opts.Now())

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
	if line.IsHeader {
		return
	}
	r.pending.Records++

	for _, e := range line.Retracted {
		ids.setReplacing(e)
		r.addEntry(entry{Event: e, ownID: true, retracts: true})
	}

	switch {
	case line.Event != nil:
		if r.q.AccessLog {
			ids.set(line.Event)
		}
		r.addEntry(entry{Event: line.Event, ownID: line.Event.UniqueID != "", response: line.Response})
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
	if err := r.dropServed(); err != nil {
		return err
	}

	knownParts := len(r.tally.parts)
	events, err := r.settle()
	if err != nil {
		return err
	}

	// Save new packages before writing their events, so that the state names them even if the node is killed.
	if len(r.tally.parts) > knownParts && !r.q.DryRun {
		if err := r.save(r.snapshot(), false); err != nil {
			return errors.Join(err, event.ErrUnavailable)
		}
	}
	if err := r.write(events); err != nil {
		return err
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

// dropServed takes the requests that the gateway has recorded itself out of the batch. The log of its proxy has them too.
func (r *run) dropServed() error {
	if r.q.FindServed == nil || len(r.batch) == 0 {
		return nil
	}

	var found []string
	err := r.retry(func(ctx context.Context) (err error) {
		found, err = r.q.FindServed(ctx, slicesx.Map(r.batch, func(e entry) *event.Event { return e.Event }))
		return err
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoStore, err)
	}

	isServed := slicesx.Set(found)
	r.batch = slices.DeleteFunc(r.batch, func(e entry) bool {
		if isServed[e.UniqueID] && !e.retracts {
			r.pending.Imported--
			r.tally.sum.LeftOut[Served]++
		}
		return isServed[e.UniqueID]
	})
	return nil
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
			return Line{Number: next.line, Text: next.text, Event: next.event, Problem: next.problem}, nil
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
