package table

import (
	"math/bits"
	"slices"

	"github.com/tallygate/tallygate/routing/table/template"
)

// A host's templates, regular expressions and event rules are found by tuple space search
// (Srinivasan, Suri and Varghese, "Packet Classification Using Tuple Space Search", 1999). Rules
// with literals at the same positions of a path form a tuple, and the literals are a key. So one
// lookup per tuple finds the rules that can match, however many there are. Hosts have few tuples:
// a vendor's thousands of routes differ in names, not in structure.
//
// On the first level, a tuple is defined by which segments are literal. Templates with the same literal segments, such as
// /files/{version}/app-1-{version}.zip and similar, are distinguished on the levels below by their longest literal next to a
// variable. The rule itself decides whether it really matches.
//
// A tree over the segments of paths would be simpler. But among a million rules, each node is a
// cache miss, and a match took fifteen of them; it takes about five here.

const (
	// burst is how many rules are kept in a plain list.
	burst = 4
	// maxLevel is the last level that is not a plain list.
	maxLevel = 3
	// maxSegment is how many of a path's segments tuples look at.
	maxSegment = 64
)

// finder is a persistent set of rules: nothing, one rule, or a bucket.
type finder struct {
	rule   *patternRule
	bucket *bucket
}

// bucket contains several rules. Like all parts of a table, it records the number of the step that created it.
type bucket struct {
	step   uint64
	count  int32
	level  uint8
	rules  []*patternRule // most specific first; nil if there are tuples
	tuples []tuple        // longest literal prefix first
	slots  pages[finder]
	inside [4]tuple // backing array for tuples, while there are only a few
}

// tuple is a position at which rules have a literal.
type tuple struct {
	kind    tupleKind
	lead    uint8  // for a shape: the number of segments before the first variable
	segment uint16 // a segment's index; for a shape: the number of segments before the tail; for a regexp: [regexpRule.lead]
	n       uint16 // bytes of the literal
	literal uint64 // for a shape: a bit for each literal segment
	count   int32  // rules
}

type tupleKind uint8

const (
	shape      tupleKind = iota // all segments
	tailShape                   // the segments before a tail
	prefix                      // of a segment with variables
	suffix                      // of a segment with variables
	tailPrefix                  // of the tail
	tailSuffix                  // of the path, where the template has a tail
	inner                       // anywhere
	param                       // a query parameter and its value
	start                       // of the path, for regular expressions
	rest                        // no literal
)

func (t *tuple) same(o *tuple) bool {
	return t.kind == o.kind && t.segment == o.segment && t.n == o.n && t.literal == o.literal
}

// before reports whether t's rules are tried before o's rules. Regular expressions are the slowest, and templates take precedence
// over them.
func (t *tuple) before(o *tuple) bool {
	if t.isShape() != o.isShape() {
		return t.isShape()
	}
	if t.lead != o.lead {
		return t.lead > o.lead
	}
	return t.n >= o.n
}

// isShape reports whether a tuple groups templates on the first level.
func (t *tuple) isShape() bool { return t.kind <= tailShape }

// initialHash returns the initial value for the hash of a tuple's key.
func (t *tuple) initialHash() uint64 {
	return mix(mix(uint64(t.kind)<<48|uint64(t.segment)<<16|uint64(t.n), t.literal), 0x5851f42d4c957f2d)
}

// tupleOf returns the tuple of a rule on a level, and its key there.
func tupleOf(r *patternRule, level uint8) (tuple, uint64) {
	if r.Kind == RegexpRule {
		return r.rest.re.tuple(int(level))
	}

	var buf [16]template.Segment
	segments := r.incoming.AppendSegments(buf[:0])
	if level == 0 {
		return shapeOf(segments)
	}
	return literalOf(r, segments, int(level)-1)
}

func shapeOf(segments []template.Segment) (tuple, uint64) {
	t := tuple{kind: shape, segment: uint16(len(segments))}
	if segments[len(segments)-1].Tail {
		t.kind = tailShape
		t.segment--
	}

	segments = segments[:min(len(segments), maxSegment)]
	for i, s := range segments {
		if s.Literal {
			t.literal |= 1 << i
		}
	}
	t.lead = uint8(bits.TrailingZeros64(^t.literal))

	h := t.initialHash()
	for _, s := range segments {
		if s.Literal {
			h = mix(h, hashOf(s.Text))
		}
	}
	return t, nonZero(h)
}

// literalOf returns the tuple and key for one of a template's literals next to a variable. It chooses the longest literal if skip
// is 0, the second longest if skip is 1, and so on.
func literalOf(r *patternRule, segments []template.Segment, skip int) (tuple, uint64) {
	type choice struct {
		tuple
		key   uint64
		score int // about the length of the literal
	}
	var buf [8]choice
	choices := buf[:0]
	add := func(kind tupleKind, segment int, text string, score int) {
		if text != "" {
			choices = append(choices, choice{tuple{kind: kind, segment: uint16(segment), n: uint16(len(text))}, hashOf(text), score})
		}
	}

	for i, s := range segments {
		switch {
		case s.Tail:
			add(tailPrefix, i, s.Prefix, len(s.Prefix))
			add(tailSuffix, 0, s.Suffix, len(s.Suffix))
		case !s.Literal && i < maxSegment:
			add(prefix, i, s.Prefix, len(s.Prefix))
			add(suffix, i, s.Suffix, len(s.Suffix))
		default:
			continue
		}
		// Finding an inner literal requires a search of the whole path, so prefer it only if it is clearly longer than the others.
		add(inner, 0, s.Inner, len(s.Inner)-3)
	}
	r.incoming.Params(func(name, value string) bool {
		choices = append(choices, choice{tuple{kind: param}, mix(hashOf(name), hashOf(value)), len(name) + len(value)})
		return true
	})

	slices.SortStableFunc(choices, func(a, b choice) int { return b.score - a.score })
	if skip >= len(choices) {
		t := tuple{kind: rest}
		return t, nonZero(t.initialHash())
	}
	c := choices[skip]
	return c.tuple, nonZero(mix(c.initialHash(), c.key))
}

// insert adds a rule.
func (f finder) insert(step uint64, r *patternRule, level uint8) finder {
	switch {
	case f.rule != nil:
		b := &bucket{step: step, level: level, count: 1, rules: []*patternRule{f.rule}}
		b.insert(step, r)
		return finder{bucket: b}
	case f.bucket != nil:
		b := f.bucket.edit(step)
		b.insert(step, r)
		return finder{bucket: b}
	}
	return finder{rule: r}
}

// remove removes the rule that is equal to r, if it exists.
func (f finder) remove(step uint64, r *patternRule) finder {
	switch {
	case f.rule != nil:
		if f.rule.same(&r.Rule) {
			return finder{}
		}
	case f.bucket != nil:
		b := f.bucket.edit(step)
		b.remove(step, r)
		if b.count == 1 {
			return finder{rule: b.rules[0]}
		}
		return finder{bucket: b}
	}
	return f
}

func (f finder) count() int {
	switch {
	case f.rule != nil:
		return 1
	case f.bucket != nil:
		return int(f.bucket.count)
	}
	return 0
}

// all calls yield with every rule, in no order, until it returns false.
func (f finder) all(yield func(*patternRule) bool) bool {
	if f.rule != nil {
		return yield(f.rule)
	}
	if f.bucket == nil {
		return true
	}

	for _, r := range f.bucket.rules {
		if !yield(r) {
			return false
		}
	}
	return f.bucket.slots.all(func(_ uint64, f finder) bool { return f.all(yield) })
}

// edit returns a bucket that a step may modify: b if the step has created it, or else a copy.
func (b *bucket) edit(step uint64) *bucket {
	if b.step == step {
		return b
	}

	c := *b
	c.step = step
	if b.rules != nil {
		c.rules = append(make([]*patternRule, 0, len(b.rules)+1), b.rules...)
	}
	c.tuples = append(c.inside[:0], b.tuples...)
	return &c
}

func (b *bucket) insert(step uint64, r *patternRule) {
	b.count++
	if b.rules == nil {
		b.addToTuple(step, r)
		return
	}

	i, _ := slices.BinarySearchFunc(b.rules, r, func(a, b *patternRule) int { return a.compare(&b.Rule) })
	b.rules = putIn(b.rules, i, r)
	if len(b.rules) > burst && b.level <= maxLevel {
		rules := b.rules
		b.rules, b.tuples = nil, b.inside[:0]
		for _, r := range rules {
			b.addToTuple(step, r)
		}
	}
}

// addToTuple adds a rule to its tuple.
func (b *bucket) addToTuple(step uint64, r *patternRule) {
	t, key := tupleOf(r, b.level)
	i := slices.IndexFunc(b.tuples, func(o tuple) bool { return o.same(&t) })
	if i < 0 {
		i = 0
		for i < len(b.tuples) && b.tuples[i].before(&t) {
			i++
		}
		b.tuples = putIn(b.tuples, i, t)
	}
	b.tuples[i].count++

	level := b.level + 1
	if t.kind == rest {
		level = maxLevel + 1
	}
	b.slots.update(step, key, func(f finder) (finder, bool) { return f.insert(step, r, level), true })
}

// remove removes a rule. A small bucket becomes a list again, but only when it is much smaller
// than the size at which it was split, so that repeatedly adding and removing a rule is cheap.
func (b *bucket) remove(step uint64, r *patternRule) {
	if b.rules != nil {
		for i, o := range b.rules {
			if o.same(&r.Rule) {
				b.rules = slices.Delete(b.rules, i, i+1)
				b.count--
				return
			}
		}
		return
	}

	t, key := tupleOf(r, b.level)
	i := slices.IndexFunc(b.tuples, func(o tuple) bool { return o.same(&t) })
	if i < 0 {
		return
	}

	var before, after int
	b.slots.update(step, key, func(f finder) (finder, bool) {
		before = f.count()
		f = f.remove(step, r)
		after = f.count()
		return f, after > 0
	})
	if before == after {
		return
	}

	b.count--
	b.tuples[i].count--
	if b.tuples[i].count == 0 {
		b.tuples = slices.Delete(b.tuples, i, i+1)
	}
	if b.count <= burst/2 {
		b.flatten()
	}
}

// flatten turns a bucket with tuples into a plain list.
func (b *bucket) flatten() {
	rules := make([]*patternRule, 0, b.count)
	finder{bucket: b}.all(func(r *patternRule) bool {
		rules = append(rules, r)
		return true
	})
	slices.SortFunc(rules, func(a, b *patternRule) int { return a.compare(&b.Rule) })

	b.rules = rules
	b.tuples, b.slots = nil, pages[finder]{}
}

// putIn inserts an element into a slice that the caller owns.
func putIn[E any](s []E, i int, e E) []E {
	if len(s) == cap(s) {
		// Tables have many small slices, so let them grow slowly.
		s = append(make([]E, 0, len(s)+1+len(s)/8), s...)
	}
	s = s[:len(s)+1]
	copy(s[i+1:], s[i:])
	s[i] = e
	return s
}
