package imports

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Match is an earlier import that may have had the same body as a request, with the data needed to compare the two bodies.
type Match struct {
	Import
	Tags []byte `json:"tags,omitempty"`    // only in states of 0.2.0 and older: see [run.hasTags]
	Key  []byte `json:"tag_key,omitempty"` // HMAC key of the node that computed the marks
}

// Matching returns the imports that a request may continue. For a request with a key, these are the imports that used one of
// the request's keys, and the imports that extend them. Without a key, they are the imports with the same first record.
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

// matching filters a list of states by the rules of [Manager.Matching].
func (r *Request) matching(states []Match, first []byte) (list []Match) {
	matches := func(i *Match) bool { return (i.From == 0 || i.Status == Done) && i.Tag == tagOf(i.Key, first) }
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

// keyFilter returns a filter that accepts an import if it used one of the request's keys, or may extend such an import.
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

	// Accept every running import that has a base. Perhaps only another node knows the base, under an ID that
	// can't be derived from this request.
	return func(i *Match) bool {
		isRunningWithBase := i.Status == Importing && i.Extends != ""
		return ids[i.ID] || ids[i.Extends] || isRunningWithBase
	}
}

// knownImports maps import IDs to their latest state. Several nodes may hold different states of the same import.
type knownImports map[string]*Match

// add adds each state, unless an equally new or newer state of its import is known.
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

// lookUp asks all nodes and the store's records for imports that the body may continue. If a node doesn't respond, lookUp
// returns [ErrAway] together with the imports that it found elsewhere.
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

// withKey returns the most recently updated import that used the given key, or nil.
func (k knownImports) withKey(q *Request, key string) (found *Match) {
	hasKey := q.keyMatcher(key)
	for _, i := range k {
		if hasKey(&i.Import) && (found == nil || i.UpdatedAt.After(found.UpdatedAt)) {
			found = i
		}
	}
	return found
}

// base returns the longest finished import among [Request.Continues], or nil. cut is true if the client marked
// that import's key with [CutLine].
func (k knownImports) base(q *Request) (longest *Match, cut bool) {
	for _, key := range q.Continues {
		key, isCut := strings.CutSuffix(key, CutLine)
		i := k.withKey(q, key)
		if i == nil || i.Status != Done {
			continue
		}
		if i.Imported+i.Missing == 0 { // sharing only a heading doesn't make two logs the same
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
