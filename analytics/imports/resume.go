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

// This file chooses the import that a body is compared with. A wrong choice, or one on old knowledge, can
// make lines count twice or refuse a body. It can't lose lines, because [run.follow] checks the marks.

const (
	// resendWindow is how long a body without a key can continue an interrupted import.
	resendWindow = 7 * 24 * time.Hour
	// A body without a key waits for at most runningWait until an import with the same first lines ends,
	// and looks at it every runningPoll.
	runningWait = 10 * time.Second
	runningPoll = 250 * time.Millisecond
)

// resume compares the body with the imports that it continues, and registers the run. If the body is that of a
// finished import and has nothing to add, it returns that import instead.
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

	// An earlier release imports a file, the node is upgraded, and the file is sent again. The state has no marks to
	// compare the body with. But the key is a hash of the body, so the same key means the same file.
	if finished && !same.Marked && r.q.hasContentKey() && !same.outdated(r.q) {
		return &same.Import, nil
	}

	// A node that is away may have stored a part of this body. That doesn't matter if we know the finished import.
	if away != nil && !(finished && keyIsUsed) {
		return nil, away
	}

	if err := r.findRelated(all); err != nil {
		return nil, err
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

	// The key leads to no lines that can be compared. The body may still begin like that of another import.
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

// repeat compares the body with the finished import that has its key, and returns that. If lines had to be stored
// again, the run is registered as their import instead.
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

// chooseID sets the IDs and the series that the run has unless it continues another import.
func (r *run) chooseID(all knownImports) {
	switch {
	case r.q.Key == "":
		r.state.ID = uuid.Must(uuid.NewV7()).String() // crypto/rand never fails
		r.state.Series = r.state.ID
	case r.q.hasContentKey():
		r.state.ID = r.q.idOf(r.q.Owner, r.q.Key)
		r.state.Series = r.state.ID
	default:
		// A file is imported with the key "nightly", that import is forgotten, and the key is used for another file.
		// If the key named the series, the new lines would replace the events of the old ones.
		r.state.ID = r.q.idOf(r.q.Owner, r.q.Key)
		r.state.Series = uuid.NewString()
	}

	r.state.ID = r.unusedID(r.state.ID, all)
	if !r.q.Untraced {
		r.state.RecordedAs = r.state.ID
	}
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

// checkSameEnd returns [ErrOtherBody] unless the body ends where that of a finished import did. The run has followed it.
func (r *run) checkSameEnd(same *Match) error {
	_, err := r.body.peek(0)
	if err == nil {
		return ErrOtherBody // it has more lines
	}
	if !errors.Is(err, io.EOF) {
		return err
	}

	// follow stops without an error at a cut that differs.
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

// extend follows the finished import with which the client says the body begins, and then the interrupted
// import that has the next lines. Both may be missing. It returns the states that it relied on.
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
		if err != nil {
			return nil, err
		}
	}
}

// followBase follows a finished import up to its cut, and returns the spans that remain. An interrupted import may have
// completed their lines since.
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

// awaitRunning waits for a running import that has the same first lines, because only its end shows whether this is the
// same log. It returns nil if that import is worth another look, and [ErrRunning] if not.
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

// recognize returns the longest unfinished import whose head the body has, or nil. It consumes no records.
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

	// Both must begin at the same line. A key that a person chose asks for a new import, unless the request names its base.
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

// hasHeadOf reports whether the next records are the first ones that an import didn't get from its base.
func (r *run) hasHeadOf(i *Match) (bool, error) {
	if i.Marked {
		return r.nextRecordsMatch(i, headSpans(spansAfter(i.Spans, r.state.From)))
	}

	// A state of an earlier release has tags, or nothing but the first record by which it was found.
	neitherHasKey := r.q.Key == "" && !i.keyed()
	if len(i.Tags) > 0 || neitherHasKey {
		return r.hasTags(i)
	}
	return false, nil
}

// takeOver follows an interrupted import that [run.recognize] returned.
func (r *run) takeOver(i *Match) error {
	if r.q.Key == "" && !i.keyed() { // a key stays with its own body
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

// awaitInterrupted waits until an import on this node whose client has disconnected has stored what it read.
// It returns false if i isn't such an import.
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

// register makes the run known, and saves its state for the first time. So a body that is refused or interrupted
// while it is compared changes no state. before has the states that it was compared with.
func (r *run) register(before knownImports) error {
	// The comparison may have taken long, so look again: at other nodes first, and at this one under the lock.
	current := knownImports{}
	if len(r.state.Spans) > 0 {
		current, _ = r.lookUp() // resume has decided about nodes that are away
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

// competesWith reports whether i has continued the same lines as the run since the states in before were read. Both would
// store the lines after these, each under its own IDs, so they would count twice.
func (r *run) competesWith(i *Import, before knownImports) bool {
	was := before[i.ID]
	if was != nil && !i.UpdatedAt.After(was.UpdatedAt) {
		return false // unchanged, so the run has taken it into account
	}
	ours := &r.state

	// The same request was sent twice, and the other one registered first.
	if i.ID == ours.ID {
		return true
	}

	// A log has grown, and two clients send it. While we skipped its old lines, the other one began with the new ones.
	// An import that we knew before has already been ruled out.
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
