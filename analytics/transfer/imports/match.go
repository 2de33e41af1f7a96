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

// Match is an import whose body may be the same, with what is needed to compare it.
type Match struct {
	Import
	Tags []byte `json:"tags,omitempty"`    // only in states of an earlier release: see [run.hasTags]
	Key  []byte `json:"tag_key,omitempty"` // of the node that has the state; never written to another disk
}

// names returns the names of the owner, the current one first.
func (r *Request) names() []string { return append([]string{r.Owner}, r.Former...) }

// IDOf returns the ID of the import with a key.
func IDOf(owner, target, key string) string {
	return uuid.NewSHA1(uuid.Nil, []byte(owner+"\x00"+target+"\x00"+key)).String()
}

// idOf returns the ID for a key under one of the owner's names. It differs from the ID for other people
// who had the name before.
func (r *Request) idOf(owner, key string) string {
	if since, taken := r.Since[owner]; taken {
		owner += "@" + since.UTC().Format(time.RFC3339Nano)
	}
	return IDOf(owner, r.Target, key)
}

// idsOf returns the IDs that an import with a key may have.
func (r *Request) idsOf(key string) (ids []string) {
	for _, owner := range r.names() {
		ids = append(ids, r.idOf(owner, key), IDOf(owner, r.Target, key)) // released versions ignore Since
	}
	return slices.Compact(ids)
}

// own removes the imports of other people who had one of the owner's names before.
func (r *Request) own(list []Match) []Match {
	return slices.DeleteFunc(list, func(i Match) bool { return i.CreatedAt.Before(r.Since[i.Owner]) })
}

// Matching returns the imports that a request may continue: those with one of its keys and
// those that extend them, or those whose body had the same first record.
func (m *Manager) Matching(q Request, first []byte) []Match {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.matching(&q, first)
}

func (m *Manager) matching(q *Request, first []byte) (list []Match) {
	if q.Key != "" {
		ids := map[string]bool{}
		for _, key := range append([]string{q.Key}, q.Continues...) {
			for _, id := range q.idsOf(strings.TrimSuffix(key, CutLine)) {
				ids[id] = true
			}
		}
		for _, i := range m.imports {
			if ids[i.ID] || ids[i.Extends] {
				list = append(list, Match{*i, i.tags, m.key})
			}
		}
		return q.own(list)
	}
	tag := tagOf(m.key, first)
	for _, i := range m.imports {
		if slices.Contains(q.names(), i.Owner) && i.Target == q.Target && i.Tag == tag && i.From == 0 {
			list = append(list, Match{*i, i.tags, m.key})
		}
	}
	return q.own(list)
}

// known has the latest state of imports by their ID, because several nodes may know one.
type known map[string]*Match

// add keeps the states that are newer than those known.
func (k known) add(list []Match) {
	for _, i := range list {
		if other := k[i.ID]; other == nil || i.UpdatedAt.After(other.UpdatedAt) {
			k[i.ID] = &i
		}
	}
}

// queries returns the requests for [Manager.Matching]: one for the keys, and one for the first record.
func (r *run) queries() (list []Request) {
	if r.q.Key != "" {
		list = append(list, *r.q)
	}
	if r.body.count > 0 {
		keyless := *r.q
		keyless.Key, keyless.Continues = "", nil
		list = append(list, keyless)
	}
	return list
}

// lookUp returns the imports of all nodes that the body may continue. If a node doesn't respond, it returns
// [ErrAway] with what the others know.
func (r *run) lookUp() (all known, away error) {
	all = known{}
	for _, q := range r.queries() {
		all.add(r.m.Matching(q, r.body.first))
		if r.m.others != nil {
			list, err := r.m.others.Matching(r.ctx, q, r.body.first)
			all.add(q.own(list))
			away = cmp.Or(away, err)
		}
	}
	return all, away
}

// hashed reports whether the key is a hash of the body.
func (r *Request) hashed() bool { return strings.HasPrefix(r.Key, ContentKey) }

// byLines reports whether the request may continue an interrupted import that it doesn't name.
func (r *Request) byLines() bool { return r.Key == "" || r.hashed() }

// withKey returns the import that has a key, or nil.
func (k known) withKey(q *Request, key string) (found *Match) {
	for _, id := range q.idsOf(key) {
		if i := k[id]; i != nil && (found == nil || i.UpdatedAt.After(found.UpdatedAt)) {
			found = i
		}
	}
	return found
}

// base returns the longest finished import among [Request.Continues], or nil. cut is true if the client
// says that its last line was incomplete.
func (k known) base(q *Request) (longest *Match, cut bool) {
	for _, key := range q.Continues {
		key, isCut := strings.CutSuffix(key, CutLine)
		i := k.withKey(q, key)
		if i == nil || i.Status != Done || i.Imported+i.Missing == 0 { // logs that only share a heading are different ones
			continue
		}
		if longest == nil || cmp.Or(cmp.Compare(i.Size, longest.Size), cmp.Compare(i.Lines, longest.Lines)) > 0 {
			longest, cut = i, isCut
		}
	}
	return longest, cut
}

// followed reports whether another import has taken over all lines of i.
func (k known) followed(i *Match) bool {
	for _, other := range k {
		if other.ID != i.ID && (other.Follows == i.position() || !other.Marked && other.tookOver(i)) {
			return true
		}
	}
	return false
}

// resume compares the body with the imports that it continues, and registers the run. If the body is that of a
// finished import and has nothing to add, it returns that import instead.
func (r *run) resume() (repeated *Import, err error) {
	all, away := r.lookUp()
	for r.awaitInterrupted(all.withKey(r.q, r.q.Key)) {
		all, away = r.lookUp()
	}
	// A key that a person chose may be used for another body after its import is forgotten, so it
	// can't name the series.
	r.state.ID, r.state.Series = r.q.idOf(r.q.Owner, r.q.Key), uuid.NewString()
	if r.q.hashed() {
		r.state.Series = r.state.ID
	} else if r.q.Key == "" {
		r.state.ID = uuid.Must(uuid.NewV7()).String() // crypto/rand never fails
		r.state.Series = r.state.ID
	}
	same := all.withKey(r.q, r.q.Key)
	switch {
	case same != nil && same.Status == Importing:
		r.conflict = same.ID
		return nil, ErrRunning
	case same != nil && same.Status == Done && !same.Marked && r.q.hashed() && !same.outdated(r.q):
		return &same.Import, nil // the key is all the evidence there is
	case away != nil && (same == nil || same.Status != Done || same.empty()):
		return nil, away
	case same != nil && !same.empty() && !r.earlierTable(same):
		if err := r.repeat(same, all); err != nil {
			return nil, err
		}
		if same.Status == Done && !same.outdated(r.q) {
			return &same.Import, nil
		}
	default:
		if same != nil {
			r.replace(same)
		}
		if all, err = r.extend(all); err != nil {
			return nil, err
		}
	}
	return nil, r.begin(all)
}

// replace makes the run a further attempt of an import.
func (r *run) replace(i *Match) {
	r.state.ID, r.state.CreatedAt, r.state.UpdatedAt = i.ID, i.CreatedAt, i.UpdatedAt
	r.state.Logged += i.Logged
}

// repeat follows the import that has the request's key. It returns [ErrOtherBody] if the body isn't the same.
func (r *run) repeat(same *Match, all known) error {
	r.replace(same)
	spans := same.Spans
	if !same.Marked {
		var err error
		if spans, err = r.repeatEarlier(same, all); err != nil {
			return err
		}
	}
	r.state.Extends, r.state.From, r.state.Settled, r.state.Follows = same.Extends, same.From, same.Settled, same.Follows
	err := r.follow(same, spans)
	if errors.Is(err, ErrDiverged) {
		r.conflict = ""
		begins := r.body.count == 0 || tagOf(same.Key, r.body.first) == same.Tag
		if same.Status != Done && begins && errors.Is(r.body.err, io.EOF) && r.body.line < same.end() {
			return errShorter
		}
		return ErrOtherBody
	}
	if err != nil || same.Status != Done {
		return err
	}
	switch _, err := r.body.peek(0); {
	case err == nil:
		return ErrOtherBody
	case !errors.Is(err, io.EOF):
		return err
	case same.Marked && r.state.end() < same.Spans[len(same.Spans)-1].Lines: // the lines after a cut are missing
		return ErrOtherBody
	case !r.q.hashed() && same.Size > 0 && r.q.Size != nil && r.q.Size() != same.Size:
		return ErrOtherBody
	}
	return nil
}

// extend follows the finished import with which the client says the body begins, and then the interrupted
// import that has the next lines. Both may be missing. It returns the states that it relied on.
func (r *run) extend(all known) (known, error) {
	base, cut := all.base(r.q)
	var rest []Span
	if base != nil {
		spans := base.Spans
		if !base.Marked {
			spans = base.earlierSpans(base.linesBefore(cut), base.Missing > 0)
		}
		spans = uncounted(spans)
		whole := complete(spans)
		if err := r.follow(base, whole); err != nil {
			return nil, err
		}
		rest = spans[len(whole):]
		r.state.Extends, r.state.From = base.ID, r.state.end()
		r.collapse()
	}
	for begun := time.Now(); ; {
		found, err := r.recognize(all)
		switch {
		case err != nil:
			return nil, err
		case found == nil:
			return all, r.follow(base, rest)
		case found.Status == Aborted:
			return all, r.takeOver(found)
		case r.awaitInterrupted(found):
		case r.q.Key == "" && time.Since(begun) < runningWait: // its client may have disconnected unnoticed
			select {
			case <-time.After(runningPoll):
			case <-r.ctx.Done():
				return nil, r.body.interruption()
			}
		default:
			r.conflict = found.ID
			return nil, ErrRunning // only its end shows whether this is the same log
		}
		if all, err = r.lookUp(); err != nil {
			return nil, err
		}
	}
}

// recognize returns the longest unfinished import whose head the body has, or nil. It consumes no records.
func (r *run) recognize(all known) (*Match, error) {
	var open []*Match
	for _, i := range all {
		expired := r.q.Key == "" && r.m.opts.Now().Sub(i.UpdatedAt) >= resendWindow
		related := i.Extends == r.state.Extends && (i.Extends != "" || r.q.byLines())
		if related && (i.Status == Importing || i.Status == Aborted && !expired && !i.empty() && !all.followed(i)) {
			open = append(open, i)
		}
	}
	slices.SortFunc(open, func(a, b *Match) int {
		return cmp.Or(cmp.Compare(b.end(), a.end()), b.UpdatedAt.Compare(a.UpdatedAt))
	})
	for _, i := range open {
		var ok bool
		var err error
		if i.Marked {
			ok, err = r.has(i, head(after(i.Spans, r.state.From)))
		} else if len(i.Tags) > 0 || r.q.Key == "" && !i.keyed() {
			ok, err = r.hasTags(i)
		}
		if ok || err != nil {
			return i, err
		}
	}
	return nil, nil
}

// takeOver follows an interrupted import that [run.recognize] returned.
func (r *run) takeOver(i *Match) error {
	if r.q.Key == "" && !i.keyed() { // a key stays with its own body
		r.replace(i)
		r.state.Follows = i.Follows
	} else {
		r.state.Follows = i.position()
	}
	if !i.Marked {
		return r.follow(i, r.takeOverEarlier(i))
	}
	return r.follow(i, after(i.Spans, r.state.From))
}

// keyed reports whether the import's ID is from a key. Others are random.
func (i *Import) keyed() bool {
	id, err := uuid.Parse(i.ID)
	return err == nil && id.Version() != 7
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

// rival reports whether i has continued the same lines as the run since the states in before were read.
func (r *run) rival(i *Import, before known) bool {
	if was := before[i.ID]; was != nil && !i.UpdatedAt.After(was.UpdatedAt) {
		return false
	}
	s := &r.state
	return i.ID == s.ID || s.Extends != "" && i.Extends == s.Extends && before[i.ID] == nil ||
		s.Follows != "" && (i.Follows == s.Follows || strings.HasPrefix(s.Follows, i.ID))
}

// begin registers the run, and saves its state for the first time. So a body that is refused or interrupted
// while it is compared changes no state.
func (r *run) begin(before known) error {
	now := known{}
	if len(r.state.Spans) > 0 { // the comparison may have taken long
		now, _ = r.lookUp() // resume has decided about nodes that are away
	}
	m := r.m
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, q := range r.queries() {
		now.add(m.matching(&q, r.body.first))
	}
	for _, i := range now {
		if r.rival(&i.Import, before) || i.ID == r.state.ID && m.running[i.ID] != nil {
			r.conflict = i.ID
			return ErrRunning
		}
	}
	s := &r.state
	s.Owner, s.Target, s.Artifacts, s.Status, s.Marked = r.q.Owner, r.q.Target, r.q.Artifacts, Importing, true
	s.Tag = tagOf(m.key, r.body.first)
	s.CreatedAt = cmp.Or(s.CreatedAt, m.opts.Now().UTC())
	kept := r.snapshot()
	if err := r.save(kept, true); err != nil {
		return err
	}
	m.imports[kept.ID], m.running[kept.ID] = kept, r
	m.forget()
	return nil
}
