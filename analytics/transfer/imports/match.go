package imports

import (
	"cmp"
	"slices"
	"strings"
)

// Match is an import whose body may be the same, with what is needed to compare it.
type Match struct {
	Import
	Tags []byte `json:"tags,omitempty"`    // only in states of an earlier release: see [run.hasTags]
	Key  []byte `json:"tag_key,omitempty"` // of the node that has the state; never written to another disk
}

// Matching returns the imports that a request may continue: those with one of its keys and
// those that extend them, or those whose body had the same first record.
func (m *Manager) Matching(q Request, first []byte) []Match {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.matching(&q, first)
}

// matching is [Manager.Matching] for a caller that holds mu.
func (m *Manager) matching(q *Request, first []byte) (list []Match) {
	var matches func(*Import) bool
	if q.Key != "" {
		matches = keyFilter(q)
	} else {
		matches = m.firstRecordFilter(q, first)
	}

	for _, i := range m.imports {
		if !i.AccessLog && matches(i) {
			list = append(list, Match{Import: *i, Tags: i.tags, Key: m.key})
		}
	}
	return q.withoutPreviousOwners(list)
}

// keyFilter accepts the imports that have one of a request's keys, and those that extend them.
func keyFilter(q *Request) func(*Import) bool {
	ids := map[string]bool{}
	for _, key := range append([]string{q.Key}, q.Continues...) {
		for _, id := range q.idsOf(strings.TrimSuffix(key, CutLine)) {
			ids[id] = true
		}
	}
	return func(i *Import) bool { return ids[i.ID] || ids[i.Extends] }
}

// firstRecordFilter accepts the imports with a request's owner and target whose own lines begin with the record first.
func (m *Manager) firstRecordFilter(q *Request, first []byte) func(*Import) bool {
	tag := tagOf(m.key, first)
	return func(i *Import) bool {
		sameDestination := slices.Contains(q.names(), i.Owner) && i.Target == q.Target
		return sameDestination && i.Tag == tag && i.From == 0
	}
}

// knownImports has the latest state of imports by their ID, because several nodes may know one.
type knownImports map[string]*Match

// add keeps the states that are newer than those known.
func (k knownImports) add(list []Match) {
	for _, i := range list {
		other := k[i.ID]
		if other == nil || i.UpdatedAt.After(other.UpdatedAt) {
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
func (r *run) lookUp() (all knownImports, away error) {
	all = knownImports{}
	for _, q := range r.queries() {
		all.add(r.m.Matching(q, r.body.first))
		if r.m.others != nil {
			list, err := r.m.others.Matching(r.ctx, q, r.body.first)
			all.add(q.withoutPreviousOwners(list))
			away = cmp.Or(away, err)
		}
	}
	r.dropUndone(all)
	return all, away
}

// withKey returns the import that has a key, or nil.
func (k knownImports) withKey(q *Request, key string) (found *Match) {
	for _, id := range q.idsOf(key) {
		i := k[id]
		if i != nil && (found == nil || i.UpdatedAt.After(found.UpdatedAt)) {
			found = i
		}
	}
	return found
}

// base returns the longest finished import among [Request.Continues], or nil. cut is true if the client
// says that its last line was incomplete.
func (k knownImports) base(q *Request) (longest *Match, cut bool) {
	for _, key := range q.Continues {
		key, isCut := strings.CutSuffix(key, CutLine)
		i := k.withKey(q, key)
		if i == nil || i.Status != Done {
			continue
		}
		if i.Imported+i.Missing == 0 { // logs that only share a heading are different ones
			continue
		}

		isLonger := longest == nil || cmp.Or(cmp.Compare(i.Size, longest.Size), cmp.Compare(i.Lines, longest.Lines)) > 0
		if isLonger {
			longest, cut = i, isCut
		}
	}
	return longest, cut
}

// followed reports whether another import has taken over all lines of i.
func (k knownImports) followed(i *Match) bool {
	for _, other := range k {
		if other.ID == i.ID {
			continue
		}
		if other.Follows == i.position() || (!other.Marked && other.tookOver(i)) {
			return true
		}
	}
	return false
}
