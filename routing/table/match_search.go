package table

import (
	"strings"

	"github.com/tallygate/tallygate/routing/table/template"
)

// search looks for the first rule of a finder, in the order of [Rule.compare], that matches. It
// is part of a Match, so that it needs no allocation.
type search struct {
	path     string
	segments int                    // the number of segments in path
	ends     [maxSegment + 1]uint32 // ends[i] is the end of segment i-1; segment i starts one byte later
	hashes   [maxSegment]uint64     // of segments
	hashed   uint64                 // bit i is set if hashes[i] has been computed

	subject  *template.Subject
	captures [2]template.Captures // one set for the best rule so far, and one for the rule being tried
	current  uint8                // the index of the best rule's captures
	best     *patternRule

	// each is an optional callback. If set, it is called for every matching rule, in no order, until it returns true. The search
	// then selects no best rule. A rule may be passed more than once.
	each   func(*patternRule) (enough bool)
	except *patternRule // a rule to skip, or nil

	tried int // number of rules tried against a path, summed over all searches
}

// reset prepares a search for another path.
func (q *search) reset(s *template.Subject) {
	q.subject = s
	q.path = s.Path()
	q.hashed = 0
	q.segments = 0

	for at := 0; ; {
		q.segments++
		i := strings.IndexByte(q.path[at+1:], '/')
		end := at + 1 + i
		if i < 0 {
			end = len(q.path)
		}

		if q.segments <= maxSegment {
			q.ends[q.segments] = uint32(end)
		}
		if i < 0 {
			return
		}
		at = end
	}
}

// segment returns the i-th segment. i must be less than both maxSegment and q.segments.
func (q *search) segment(i int) string { return q.path[q.ends[i]+1 : q.ends[i+1]] }

func (q *search) hash(i int) uint64 {
	if q.hashed&(1<<i) == 0 {
		q.hashes[i] = hashOf(q.segment(i))
		q.hashed |= 1 << i
	}
	return q.hashes[i]
}

// find returns the best rule in f that matches.
func (q *search) find(f finder) *patternRule {
	q.best = nil
	q.visit(f)
	return q.best
}

func (q *search) visit(f finder) {
	if f.rule != nil {
		q.try(f.rule)
		return
	}

	b := f.bucket
	if b == nil {
		return
	}
	for _, r := range b.rules {
		if q.try(r) {
			return // the following ones are less specific
		}
	}

	// Compute all keys first, so that their slots are fetched from memory at the same time.
	var keys [16]uint64
	for from := 0; from < len(b.tuples); from += len(keys) {
		tuples := b.tuples[from:min(from+len(keys), len(b.tuples))]
		for i := range tuples {
			keys[i] = q.key(&tuples[i])
			if keys[i] != 0 && b.slots.vacant(keys[i]) {
				keys[i] = 0
			}
		}

		for i := range tuples {
			t := &tuples[i]
			switch {
			case b.level == 0 && q.beaten(t):
				continue
			case keys[i] == 0:
				q.visitEachKey(b, t)
			default:
				f := b.slots.get(keys[i])
				if f.ready() {
					q.visit(f)
				}
			}
		}
	}
}

// visitEachKey visits the rules of a tuple for which a request can have several keys.
func (q *search) visitEachKey(b *bucket, t *tuple) {
	switch t.kind {
	case inner:
		n := int(t.n)
		for at := 0; at+n <= len(q.path); at++ {
			q.visit(b.slots.get(nonZero(mix(t.initialHash(), hashOf(q.path[at:at+n])))))
		}
	case param:
		q.subject.Params(func(name, value string) {
			q.visit(b.slots.get(nonZero(mix(t.initialHash(), mix(hashOf(name), hashOf(value))))))
		})
	}
}

// key returns the path's key in a tuple, or 0 if it has none or can have several.
func (q *search) key(t *tuple) uint64 {
	switch t.kind {
	case shape, tailShape:
		return q.shape(t)
	case prefix, suffix, tailPrefix, tailSuffix:
		if text, ok := q.end(t); ok {
			return nonZero(mix(t.initialHash(), hashOf(text)))
		}
	case start:
		if len(q.path) >= int(t.n) {
			return nonZero(mix(t.initialHash(), hashOf(q.path[:t.n])))
		}
	case rest:
		return nonZero(t.initialHash())
	}
	return 0
}

// beaten reports whether the best rule so far takes precedence over all rules of a tuple of the first level, because their literal
// prefix is shorter. A template's literal prefix ends within the first segment that has a variable.
func (q *search) beaten(t *tuple) bool {
	switch {
	case q.best == nil || q.best.Kind == RegexpRule:
		return false
	case !t.isShape(): // regular expressions
		return q.best.prefix() >= int(t.segment)
	}
	return int(t.lead) < min(q.segments, maxSegment) && q.best.prefix() >= int(q.ends[t.lead+1])
}

// shape returns the path's key in a tuple of the first level, or 0 if no template of the tuple can
// match.
func (q *search) shape(t *tuple) uint64 {
	n := int(t.segment)
	lengthFits := q.segments == n
	if t.kind == tailShape {
		lengthFits = q.segments > n
	}
	if !lengthFits {
		return 0
	}

	h := t.initialHash()
	for i, left := 0, t.literal; left != 0; i, left = i+1, left>>1 {
		if left&1 != 0 {
			h = mix(h, q.hash(i))
		}
	}
	return nonZero(h)
}

// end returns the part of the path that a prefix or suffix tuple looks at. ok is false if the path is too short.
func (q *search) end(t *tuple) (text string, ok bool) {
	n := int(t.n)
	switch t.kind {
	case prefix, suffix:
		text = q.segment(int(t.segment))
	case tailPrefix:
		if int(t.segment) >= maxSegment {
			return "", false
		}
		text = q.path[q.ends[t.segment]+1:]
	default:
		text = q.path
	}

	if len(text) < n+q.subject.ShortestValue() {
		return "", false
	}
	if t.kind == suffix || t.kind == tailSuffix {
		return text[len(text)-n:], true
	}
	return text[:n], true
}

// try matches a rule if it would be better than the best so far.
func (q *search) try(r *patternRule) bool {
	if r == q.except {
		return false
	}
	isBetter := q.best == nil || r.compare(&q.best.Rule) < 0
	if !isBetter {
		return false
	}

	q.tried++
	if !r.match(q.subject, q.trial()) {
		return false
	}
	if q.each != nil {
		return q.each(r)
	}

	q.keepTrial()
	q.best = r
	return true
}

// trial returns the spare captures for trying a rule, so that a failed attempt doesn't overwrite the best rule's captures.
func (q *search) trial() *template.Captures { return &q.captures[1-q.current] }

// keepTrial adopts the last trial's captures as the best rule's captures.
func (q *search) keepTrial() { q.current = 1 - q.current }
