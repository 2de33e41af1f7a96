package imports

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Match is an import whose body may be the same, with what is needed to compare it.
type Match struct {
	Import
	Tags []byte `json:"tags,omitempty"`    // only in states of an earlier release: see [run.hasTags]
	Key  []byte `json:"tag_key,omitempty"` // of the node that made the marks
}

// Matching returns the imports that a request may continue: those with one of its keys and
// those that extend them, or those whose body had the same first record.
func (m *Manager) Matching(q Request, first []byte) []Match {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.matching(&q, first)
}

// matching is [Manager.Matching] for a caller that holds mu.
func (m *Manager) matching(q *Request, first []byte) []Match {
	var list []Match
	for _, i := range m.imports {
		if q.hasDestinationOf(i) {
			list = append(list, Match{Import: *i, Tags: i.tags, Key: m.key})
		}
	}
	return q.matching(list, first)
}

// matching is [Manager.Matching] for any states.
func (r *Request) matching(states []Match, first []byte) (list []Match) {
	matches := func(i *Match) bool { return i.From == 0 && i.Tag == tagOf(i.Key, first) }
	if r.Key != "" {
		matches = r.keyFilter(states)
	}

	for _, i := range states {
		if !i.AccessLog && r.hasDestinationOf(&i.Import) && matches(&i) {
			list = append(list, i)
		}
	}
	return list
}

// keyFilter accepts the imports that have one of a request's keys, and those that may extend them.
func (r *Request) keyFilter(states []Match) func(*Match) bool {
	ids := map[string]bool{}
	for _, key := range r.keys() {
		maps.Copy(ids, slicesx.Set(r.idsOf(key)))
	}

	hasKey := r.keyMatcher(r.keys()...)
	for at := range states {
		if hasKey(&states[at].Import) {
			ids[states[at].ID] = true
		}
	}

	// Another node may have the base of a running import, with an ID that doesn't follow from this request.
	return func(i *Match) bool { return ids[i.ID] || ids[i.Extends] || i.Status == Importing && i.Extends != "" }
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

// lookUp returns the imports of all nodes and of the store that the body may continue. If a node doesn't respond, it returns
// [ErrAway] with what the others know.
func (r *run) lookUp() (all knownImports, away error) {
	all = knownImports{}
	for _, q := range r.queries() {
		all.add(r.m.Matching(q, r.body.first))
		if r.m.others != nil {
			list, err := r.m.others.Matching(r.ctx, q, r.body.first)
			all.add(slices.DeleteFunc(list, func(i Match) bool { return !q.hasDestinationOf(&i.Import) }))
			away = cmp.Or(away, err)
		}
		all.add(q.matching(q.Records, r.body.first))
	}
	r.dropUndone(all)
	return all, away
}

// withKey returns the latest import that has a key, or nil.
func (k knownImports) withKey(q *Request, key string) (found *Match) {
	hasKey := q.keyMatcher(key)
	for _, i := range k {
		if hasKey(&i.Import) && (found == nil || i.UpdatedAt.After(found.UpdatedAt)) {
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
