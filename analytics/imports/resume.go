package imports

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
)

// This file chooses the import that a body is compared with. A wrong choice, or a choice based on outdated states, can make
// lines count twice or refuse a body. It can't lose lines, because [run.follow] checks the marks.

const (
	// resendWindow is how long a body without a key can continue an interrupted import.
	resendWindow = 7 * 24 * time.Hour
	// A request without a key waits up to runningWait for a running import with the same first lines to end. It checks that
	// import every runningPoll.
	runningWait = 10 * time.Second
	runningPoll = 250 * time.Millisecond
)

// resume compares the body with the imports that it continues, and registers the run. If the body repeats a finished import and
// adds nothing, resume returns that import instead of registering the run.
func (r *run) resume() (repeated *Import, err error) {
	all, away := r.lookUp()
	for r.awaitInterrupted(all.withKey(r.q, r.q.Key)) {
		all, away = r.lookUp()
	}
	r.chooseID(all)

	same := all.withKey(r.q, r.q.Key)
	finished := same != nil && same.Status == Done
	keyIsUsed := same != nil && !same.empty()

	if same != nil && same.Status == Importing {
		r.conflict = same.ID
		return nil, ErrRunning
	}

	// 0.2.0 imports a file, the node is upgraded, and the file is sent again. The state has no marks to
	// compare the body with. But the key is a hash of the body, so the same key means the same file.
	if finished && !same.Marked && r.q.hasContentKey() && !same.outdated(r.q) {
		return &same.Import, nil
	}

	// An unreachable node may have stored a part of this body. That doesn't matter if we know that the import has finished.
	if away != nil && !(finished && keyIsUsed) {
		return nil, away
	}

	if err := r.checkNeedsKey(all); err != nil {
		return nil, err
	}
	if err := r.findRelated(all); err != nil {
		return nil, err
	}
	if r.q.Reread != nil && same == nil {
		if err := r.checkRepeats(all); err != nil {
			return nil, err
		}
	}

	if keyIsUsed && !r.earlierTable(same) {
		if finished && !same.outdated(r.q) {
			return r.repeat(same, all)
		}

		r.becomeRetryOf(same)
		r.state.RecordedAs = same.RecordedAs
		if err := r.followSameKey(same, all); err != nil {
			return nil, err
		}
		return nil, r.register(all)
	}

	// No import with this key has lines to compare. The body may still begin with the lines of another import.
	if same != nil {
		r.becomeRetryOf(same)
		r.state.RecordedAs = cmp.Or(same.RecordedAs, r.state.RecordedAs)
	}
	all, err = r.extend(all)
	if err != nil {
		return nil, err
	}
	return nil, r.register(all)
}

// repeat compares the body with the given finished import, which used the request's key, and returns that import. If a [recheck]
// had to store lines again, repeat returns nil and registers the run as the import of these lines.
func (r *run) repeat(same *Match, all knownImports) (repeated *Import, err error) {
	if err := r.followSameKey(same, all); err != nil {
		return nil, err
	}
	if r.retaken == 0 {
		return &same.Import, nil
	}

	r.state.Spans = uncounted(r.state.Spans)
	r.state.Errors, r.state.Warnings = nil, nil
	r.state.UpdatedAt = same.UpdatedAt
	return nil, r.register(all)
}

// chooseID sets the run's import ID, RecordedAs and series. They may be replaced later, if the run continues another import.
func (r *run) chooseID(all knownImports) {
	switch {
	case r.q.Key == "":
		r.state.ID = uuid.Must(uuid.NewV7()).String() // crypto/rand never fails
		r.state.Series = r.state.ID
	case r.q.hasContentKey():
		r.state.ID = r.q.idOf(r.q.Owner, r.q.Key)
		r.state.Series = r.state.ID
	default:
		// The series is random. Suppose that a file is imported with the key "nightly", that import is forgotten, and the key is used
		// for another file. If the series were derived from the key, the new file's events would replace the old file's events.
		r.state.ID = r.q.idOf(r.q.Owner, r.q.Key)
		r.state.Series = uuid.NewString()
	}

	r.state.ID = r.unusedID(r.state.ID, all)
	r.state.RecordedAs = r.state.ID
}

// becomeRetryOf makes the run a further attempt of an import, whose state it will replace.
func (r *run) becomeRetryOf(i *Match) {
	r.state.ID = i.ID
	r.state.CreatedAt = i.CreatedAt
	r.state.UpdatedAt = i.UpdatedAt
	r.state.Logged += i.Logged
	r.inherit(&i.Import)
}

// followSameKey follows the import that has the request's key. It returns [ErrOtherBody] if the body isn't the same.
func (r *run) followSameKey(same *Match, all knownImports) error {
	spans := same.Spans
	if !same.Marked {
		var err error
		spans, err = r.repeatEarlier(same, all)
		if err != nil {
			return err
		}
	}

	r.state.Extends = same.Extends
	r.state.From = same.From
	r.state.Settled = same.Settled
	r.state.Follows = same.Follows

	err := r.follow(same, spans)
	if errors.Is(err, ErrDiverged) {
		r.conflict = ""

		// An upload breaks off after 5,000 lines, and the next one ends after 3,000. That is probably the same file.
		beginsAlike := r.body.count == 0 || tagOf(same.Key, r.body.first) == same.Tag
		endsEarly := errors.Is(r.body.err, io.EOF) && r.body.line < same.end()
		if same.Status != Done && beginsAlike && endsEarly {
			return errShorter
		}
		return ErrOtherBody
	}
	if err != nil || same.Status != Done {
		return err
	}
	return r.checkSameEnd(same)
}

// checkSameEnd returns [ErrOtherBody] unless the body ends where the given finished import ended. The run must already have
// followed that import.
func (r *run) checkSameEnd(same *Match) error {
	_, err := r.body.peek(0)
	if err == nil {
		return ErrOtherBody // this body is longer
	}
	if !errors.Is(err, io.EOF) {
		return err
	}

	// [run.follow] returns no error if only the cut (the incomplete last record) differs, so check for that here.
	stoppedAtCut := same.Marked && r.state.end() < same.Spans[len(same.Spans)-1].Lines
	if stoppedAtCut {
		return ErrOtherBody
	}

	sizesAreKnown := same.Size > 0 && r.q.Size != nil
	if !r.q.hasContentKey() && sizesAreKnown && r.q.Size() != same.Size {
		return ErrOtherBody
	}
	return nil
}

// extend follows the base that the client names in [Request.Continues], and then an interrupted import that stored the next
// lines. Either import may be absent. extend returns the states that it relied on.
//
// A log of 100 lines is imported on Monday. On Tuesday it has 200, and that import breaks off at line 150. On Wednesday,
// the run follows Monday's import up to line 100 and Tuesday's up to 150. The rest is new.
func (r *run) extend(all knownImports) (knownImports, error) {
	base, cut := all.base(r.q)
	var cutSpans []Span
	if base != nil {
		var err error
		cutSpans, err = r.followBase(base, cut)
		if err != nil {
			return nil, err
		}
	}

	begun := time.Now()
	for {
		found, err := r.recognize(all)
		if err != nil {
			return nil, err
		}
		if found == nil {
			return all, r.follow(base, cutSpans)
		}
		if found.Status == Aborted {
			return all, r.takeOver(found)
		}

		if err := r.awaitRunning(found, begun); err != nil {
			return nil, err
		}
		all, err = r.lookUp()
		if err := cmp.Or(err, r.checkNeedsKey(all)); err != nil {
			return nil, err
		}
	}
}

// followBase follows a finished import up to its cut, and returns the cut spans without following them. An interrupted import
// may have stored the complete versions of these lines since.
func (r *run) followBase(base *Match, cut bool) (cutSpans []Span, err error) {
	spans := base.Spans
	if !base.Marked {
		spans = base.earlierSpans(base.linesBefore(cut), base.Missing > 0)
	}
	spans = uncounted(spans)

	whole := withoutCut(spans)
	if err := r.follow(base, whole); err != nil {
		return nil, err
	}

	r.state.Extends = base.ID
	r.state.From = r.state.end()
	r.joinSettled()
	return spans[len(whole):], nil
}

// awaitRunning waits briefly for a running import with the same first lines, because only its final state shows whether it read
// the same log. It returns nil if the caller should look up the imports again, and [ErrRunning] if the caller should give up.
func (r *run) awaitRunning(running *Match, since time.Time) error {
	if r.awaitInterrupted(running) {
		return nil
	}

	// A connection breaks, and the client sends the body again before the node has noticed.
	mayBeRetry := r.q.Key == "" && time.Since(since) < runningWait
	if !mayBeRetry {
		r.conflict = running.ID
		return ErrRunning
	}

	select {
	case <-time.After(runningPoll):
		return nil
	case <-r.ctx.Done():
		return r.body.interruption()
	}
}

// recognize returns the longest unfinished import whose head matches the next records, or nil. It consumes no records.
func (r *run) recognize(all knownImports) (*Match, error) {
	var candidates []*Match
	for _, i := range all {
		if r.mayContinue(i, all) {
			candidates = append(candidates, i)
		}
	}
	slices.SortFunc(candidates, func(a, b *Match) int {
		return cmp.Or(cmp.Compare(b.end(), a.end()), b.UpdatedAt.Compare(a.UpdatedAt))
	})

	for _, i := range candidates {
		ok, err := r.hasHeadOf(i)
		if ok || err != nil {
			return i, err
		}
	}
	return nil, nil
}

// mayContinue reports whether i is an unfinished import that the run would continue if their lines were the same.
func (r *run) mayContinue(i *Match, all knownImports) bool {
	expired := r.q.Key == "" && r.m.opts.Now().Sub(i.UpdatedAt) >= resendWindow

	// Both imports must extend the same base, or none. A key that a person chose asks for a new import, unless
	// the request names a base.
	sameBase := i.Extends == r.state.Extends
	related := sameBase && (i.Extends != "" || r.q.matchesByLines())
	if !related {
		return false
	}

	if i.Status == Aborted {
		return !expired && !i.empty() && !all.followed(i)
	}
	return i.Status == Importing
}

// hasHeadOf reports whether the next records match the first records that i read after its base.
func (r *run) hasHeadOf(i *Match) (bool, error) {
	if i.Marked {
		return r.nextRecordsMatch(i, headSpans(spansAfter(i.Spans, r.state.From)))
	}

	// A state of 0.2.0 or older is compared by its tags. Without tags, the only evidence is the first record,
	// by which the state was found.
	neitherHasKey := r.q.Key == "" && !i.keyed()
	if len(i.Tags) > 0 || neitherHasKey {
		return r.hasTags(i)
	}
	return false, nil
}

// takeOver follows an interrupted import that [run.recognize] returned.
func (r *run) takeOver(i *Match) error {
	if r.q.Key == "" && !i.keyed() { // an ID that is derived from a key must keep identifying the same body
		r.becomeRetryOf(i)
		r.state.Follows = i.Follows
	} else {
		r.state.Follows = i.position()
	}
	r.state.RecordedAs = i.RecordedAs

	if !i.Marked {
		return r.follow(i, r.takeOverEarlier(i))
	}
	return r.follow(i, spansAfter(i.Spans, r.state.From))
}

// awaitInterrupted waits for i to end, if i is running on this node and its client has disconnected. Such an import still
// stores the lines that it has read. awaitInterrupted reports whether i has ended, so that its state must be looked up again.
func (r *run) awaitInterrupted(i *Match) bool {
	if i == nil || i.Status != Importing {
		return false
	}

	r.m.mu.Lock()
	other, own := r.m.running[i.ID], r.m.imports[i.ID]
	r.m.mu.Unlock()

	if other == nil {
		return own != nil && own.UpdatedAt.After(i.UpdatedAt) // it has just ended
	}
	if !other.body.interrupted() {
		return false
	}

	select {
	case <-other.ended:
		return true
	case <-r.ctx.Done():
		return false
	}
}

// register lists the run as running, and saves its state for the first time. A body that is refused or interrupted earlier,
// during the comparison, therefore changes no state. The argument holds the states that the body was compared with.
func (r *run) register(before knownImports) error {
	// The comparison may have taken long, so look up the imports again: first on other nodes, then on this node under the lock.
	current := knownImports{}
	if len(r.state.Spans) > 0 {
		current, _ = r.lookUp() // resume has already handled unreachable nodes
	}

	m := r.m
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, q := range r.queries() {
		current.add(m.matching(&q, r.body.first))
	}
	r.dropUndone(current)
	for _, i := range current {
		idIsRunning := i.ID == r.state.ID && m.running[i.ID] != nil
		if idIsRunning || r.competesWith(&i.Import, before) {
			r.conflict = i.ID
			return ErrRunning
		}
	}

	r.state.Owner = r.q.Owner
	r.state.Target = r.q.Target
	r.state.KeyID = KeyID(r.q.Key)
	r.state.Checked = r.q.Checked
	r.state.Artifacts = r.q.Artifacts
	r.state.Status = Importing
	r.state.Marked = true
	r.state.Tag = tagOf(m.key, r.body.first)
	r.state.CreatedAt = cmp.Or(r.state.CreatedAt, m.opts.Now().UTC())
	return r.announce()
}

// announce saves the first state of a run, and lists it as running. The caller holds the manager's mu.
func (r *run) announce() error {
	state := r.snapshot()
	if err := r.save(state, true); err != nil {
		return err
	}

	r.m.imports[state.ID] = state
	r.m.running[state.ID] = r
	r.m.prune()
	return nil
}

// competesWith reports whether i has begun to continue the same lines as this run, since this run read the states in the map
// "before". Both imports would store the following lines, each under its own IDs, so these lines would count twice.
func (r *run) competesWith(i *Import, before knownImports) bool {
	was := before[i.ID]
	if was != nil && !i.UpdatedAt.After(was.UpdatedAt) {
		return false // unchanged, so the run has taken it into account
	}
	ours := &r.state

	// The same request was sent twice, and the other request registered first.
	if i.ID == ours.ID {
		return true
	}

	// A log has grown, and two clients send it. While this run skipped the old lines, the other import began to store the new
	// lines. An import that this run knew of when it compared the body has already been ruled out.
	sameBase := ours.Extends != "" && i.Extends == ours.Extends
	if sameBase && was == nil {
		return true
	}

	// We take over the interrupted import X. Meanwhile, another body has taken it over, or X itself was sent again.
	if ours.Follows == "" {
		return false
	}
	followsSame := i.Follows == ours.Follows
	isFollowed := strings.HasPrefix(ours.Follows, i.ID)
	return followsSame || isFollowed
}
