package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// How often the state of a running import is saved while it finds no events, and how often its progress is logged.
const (
	saveEvery   = time.Second
	reportEvery = 10 * time.Second
)

// run is a running import. Only one goroutine uses it.
type run struct {
	m      *Manager
	q      *Request
	ctx    context.Context
	cancel context.CancelCauseFunc
	body   *reader
	ended  chan struct{} // closed when the state is final
	began  string        // see [event.Event.Imported]

	state    Import       // without a status until the run is registered
	conflict string       // ID of the import that caused the body to be refused
	undone   knownImports // undone imports, which the run doesn't follow
	related  related
	unsaved  []Log
	saved    time.Time
	reported time.Time

	tally   *tally
	earlier *Summary // summary of the import that a stream appends to; may be nil
	hasIDs  bool     // an event had its own unique ID
	latest  latestRecord

	retaken   int64           // lines that a [recheck] has stored again
	corrected map[uint64]bool // the events that replaced a row with different content, by [hashOf]

	batch   []entry
	pending Span // covers the batch's lines, and any lines without an event between them
}

// registered reports whether the run has passed [run.register], and hasn't ended.
func (r *run) registered() bool { return r.state.Status == Importing }

// importRest imports the lines that remain after the run has followed earlier imports.
func (r *run) importRest() error {
	if err := r.importLines(r.state.Series, math.MaxInt64, nil, nil); err != nil {
		return err
	}

	r.warnOfEvents()
	if d, ok := r.body.decoder.(Summarizer); ok {
		r.addLogs(d.Summary())
	}
	return nil
}

// importLines stores the events of the next lines, up to the given last line or the end of the body. Records in the "stored" set
// aren't stored again: they are counted and passed to the [recheck], which may be nil.
func (r *run) importLines(series string, last int64, stored bits, check *recheck) error {
	for n := 0; r.body.last.line < last; n++ {
		next, err := r.body.peek(0)
		if err != nil && !errors.Is(err, io.EOF) {
			// The import keeps the events that it has read, because the client can't know how many there were.
			return errors.Join(err, r.store())
		}
		if err != nil || next.line > last {
			break
		}

		if next.cut != r.pending.Cut { // a cut has a span of its own
			if err := r.store(); err != nil {
				return err
			}
		}

		r.body.consume()
		r.add(series, next, stored.has(n))
		if stored.has(n) {
			if err := check.add(next); err != nil {
				return err
			}
		}

		if r.batchIsFull() {
			if err := r.store(); err != nil {
				return err
			}
		}
	}

	if err := check.flush(); err != nil {
		return err
	}
	return r.store()
}

// batchIsFull reports whether it is time to store the batch. A look-up in the store takes about as long for few lines as for
// many, so a long body that needs look-ups gets larger batches.
func (r *run) batchIsFull() bool {
	if r.body.consumed > longBody && r.mayBeStored() {
		return r.pending.Records >= maxRecords || r.pending.Bytes >= maxHeld-MaxRecord
	}
	return len(r.batch) >= r.m.opts.MaxEvents || r.pending.Bytes >= r.m.opts.MaxBytes || r.pending.Records >= headRecords
}

// longBody is the number of records after which a body counts as long.
const longBody = 2 * maxRecords

// add counts a record in the pending span, and puts its event into the batch unless the event is already stored.
func (r *run) add(series string, next record, stored bool) {
	r.pending.Series, r.pending.Cut = series, next.cut
	r.pending.join(Span{Lines: next.line, Records: 1, Bytes: len(next.text)})

	switch {
	case stored:
		r.pending.Imported++
		r.pending.Stored.add(r.pending.Records - 1)
	case next.problem == Skip:
	case next.event != nil:
		ownID := next.event.UniqueID != ""
		if !ownID {
			next.event.UniqueID = event.LineID(series, next.line)
			r.latest.add(next)
		}
		r.addEntry(entry{Event: next.event, ownID: ownID})
		r.pending.Imported++
		r.pending.Stored.add(r.pending.Records - 1)
	default:
		r.pending.Failed++
		if next.problem.Type == ArtifactNotFound {
			r.pending.Missing++
		}
		next.problem.Line = next.line
		r.addLog(*next.problem)
	}

	// Publish each line of the first batch, so that concurrent runs can compare their bodies before any line is stored.
	inFirstBatch := r.state.end() == r.state.From
	if r.registered() && inFirstBatch {
		r.publish(r.snapshot())
	}
}

// addEntry puts an event into the batch.
func (r *run) addEntry(e entry) {
	r.trace(e.Event)
	r.hasIDs = r.hasIDs || e.ownID
	r.batch = append(r.batch, e)
}

// trace adds this import's ID and start time to an event. An event from an export also keeps its earlier import IDs.
func (r *run) trace(e *event.Event) {
	if e.ImportID != "" {
		series, _ := event.SplitLineID(e.UniqueID)
		r.state.Reimported = r.state.Reimported || series != ""
	}
	e.ImportID, e.Imported = event.AddImport(e.ImportID, r.state.RecordedAs), r.began
}

// store makes the batch durable. It first saves the batch's span as pending, so that the state covers every line that may be
// stored. A run that isn't registered yet saves no state, because the followed import's state covers its lines.
func (r *run) store() error {
	if r.pending.Records == 0 {
		return nil
	}

	events, err := r.settle()
	if err != nil {
		return err
	}

	if !r.q.AccessLog {
		for _, e := range events {
			markAsCopy(e)
		}
	}

	registered := r.registered()
	if registered && (len(r.batch) > 0 || r.m.opts.Now().Sub(r.saved) >= saveEvery) {
		i := r.snapshot()
		r.publish(i)
		// With a content key, the state needs no sync: even if a power failure loses it, the same body gets the same series again.
		if err := r.save(i, !r.q.hasContentKey()); err != nil {
			return errors.Join(err, event.ErrUnavailable)
		}
	}

	if err := r.write(events); err != nil {
		return err
	}

	r.m.metrics.events.Add(float64(r.pending.Imported))
	r.m.metrics.failed.Add(float64(r.pending.Failed))
	r.appendSpan(r.pending)
	clear(r.batch)
	r.batch, r.pending = r.batch[:0], Span{}

	if registered {
		r.reported = cmp.Or(r.reported, r.state.UpdatedAt)
		if r.state.UpdatedAt.Sub(r.reported) >= reportEvery {
			r.logProgress()
		}
		r.publish(r.snapshot())
	}
	return nil
}

// write passes events to [Options.Store]. It waits if the spool is full.
func (r *run) write(events []*event.Event) error {
	if len(events) == 0 || r.q.DryRun {
		return nil
	}

	if err := r.retry(func(ctx context.Context) error { return r.m.opts.Store(ctx, events) }); err != nil {
		return fmt.Errorf("store a batch of imported events: %w", errors.Join(err, event.ErrUnavailable))
	}
	return nil
}

// retry calls attempt until it succeeds, for up to [Options.BatchTimeout]. An interrupted run still makes one attempt, but doesn't retry.
func (r *run) retry(attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), r.m.opts.BatchTimeout)
	defer cancel()

	for wait := 50 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		err := attempt(ctx)
		if err == nil {
			return nil
		}

		r.m.metrics.retries.Inc()
		select {
		case <-time.After(wait):
			continue
		case <-r.ctx.Done(): // the client has disconnected
		case <-ctx.Done():
		}
		return err
	}
}

// snapshot returns a copy of the state with current counts. Its UpdatedAt is later than in all previous states of the import,
// even if a node with a different clock wrote them.
func (r *run) snapshot() *Import {
	now := r.m.opts.Now().UTC()
	if now.After(r.state.UpdatedAt) {
		r.state.UpdatedAt = now
	} else {
		r.state.UpdatedAt = r.state.UpdatedAt.Add(time.Microsecond)
	}

	i := r.state
	i.Parts, i.shared = maps.Clone(r.tally.parts), false
	if i.AccessLog || r.q.DryRun { // a stream counts directly in the state, without spans
		return &i
	}

	var sum Span
	for _, s := range i.Spans {
		sum.join(s)
	}
	i.Lines = sum.Lines
	i.Imported = sum.Imported + r.retaken
	i.Failed = sum.Failed
	i.Missing = sum.Missing
	i.Total = i.Imported + i.Failed
	if i.Status == Done {
		i.Lines = r.body.line
	}

	i.Spans = slices.Clone(i.Spans)
	if r.pending.Records > 0 {
		s := r.marked(r.pending)
		s.Pending, s.Stored = true, nil
		i.Spans = append(i.Spans, s)
	}
	return &i
}

// publish makes a snapshot visible to other imports and to the API.
func (r *run) publish(i *Import) {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	r.m.imports[i.ID] = i
}

// save writes a snapshot and the new entries of the log.
func (r *run) save(i *Import, durable bool) error {
	log := r.unsaved
	r.saved, r.unsaved = i.UpdatedAt, nil
	if err := r.m.save(i, log, durable); err != nil {
		return fmt.Errorf("save the state of an import: %w", err)
	}
	return nil
}

// finish saves the final state of a run.
func (m *Manager) finish(r *run, err error) Import {
	if err != nil {
		r.state.Status = Aborted
		r.addLog(Log{Type: Progress, Class: Failure, Line: r.body.line, Message: abortReason(err)})
	} else {
		r.state.Status = Done
		if r.q.Appends == "" { // with --follow, an entry for each request would fill the log
			r.logProgress()
		}
	}

	r.state.Summary = r.tally.summary(r.earlier)
	r.state.LatestTag = r.latest.tagAt(r.state.Summary.To, m.key)
	if r.q.DryRun {
		return *r.snapshot()
	}
	m.metrics.imports.WithLabelValues(string(r.state.Status)).Inc()

	i := r.snapshot()
	if err := r.save(i, true); err != nil {
		// The events are stored. After a restart, the import will appear to have been interrupted in its last batch.
		m.log.Error("cannot save the state of an import", "err", err)
	}

	final := *i
	m.mu.Lock()
	m.imports[i.ID] = i
	delete(m.running, i.ID)
	close(r.ended)
	m.mu.Unlock()

	// Share the state at once, because the client may make a backup next. After an error, [Manager.Serve] tries again.
	_ = m.share(context.WithoutCancel(r.ctx), final)
	return final
}
