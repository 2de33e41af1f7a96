package template

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// Match matches a subject and stores the values in c. It doesn't allocate if c has been used before. The time is proportional to
// the length of the template times the length of the path, except for a limited number of steps if a variable is repeated.
func (t *Incoming) Match(s *Subject, c *Captures) bool {
	if !t.match(s, c, false) {
		return false
	}
	if t.exact(s, c) {
		return true
	}

	// Another match may expand to exactly the same characters.
	return t.match(s, c, true) || t.match(s, c, false)
}

// exact reports whether a stricter match is unnecessary: either the captured values expand to exactly the subject's characters, or
// the template can match in only one way.
func (t *Incoming) exact(s *Subject, c *Captures) bool {
	if t.ambig == unambiguous {
		return true
	}
	if s.enc != nil || t.enc() != "" {
		return false
	}

	for i := range c.vars {
		v := &c.vars[i]
		if v.enc != nil {
			return false
		}
		isSimple := v.from == fromPath || v.from == fromQuery // {v} encodes reserved characters
		if isSimple && hasReserved(v.text) {
			return false
		}
	}
	return true
}

func hasReserved(s string) bool {
	for i := range len(s) {
		if classes[s[i]] == reserved {
			return true
		}
	}
	return false
}

// match finds the match whose values fit their names best, or else the leftmost, longest one. If strict is set, reserved characters
// in a literal only match the same encoding, and {v} matches no unencoded reserved characters.
func (t *Incoming) match(s *Subject, c *Captures, strict bool) bool {
	if !t.matchPath(s, c, strict, true) {
		return false
	}
	if t.more == nil || t.more.query == nil || t.matchQuery(s, c, strict) {
		return true
	}

	// If the query repeats a variable of the path, it may agree with the longest match rather than with the match chosen by shape.
	// So try the longest match too.
	return t.ambig == byShape && t.matchPath(s, c, strict, false) && t.matchQuery(s, c, strict)
}

// matchPath matches the path. Unless shape is set, it finds the longest match.
func (t *Incoming) matchPath(s *Subject, c *Captures, strict, shape bool) bool {
	c.Reset(int(t.names))
	m := matcher{
		t: t, c: c, parts: t.path(), text: s.path, enc: s.enc, shortest: s.ShortestValue(),
		strict: strict, shape: shape && t.ambig == byShape, frozen: int(t.frozen), path: true, budget: maxSteps,
	}
	return m.run()
}

// matchQuery pairs each parameter that the template requires with the request's first unused parameter that has the same name and a
// matching value.
func (t *Incoming) matchQuery(s *Subject, c *Captures, strict bool) bool {
	pairs := s.splitQuery()
	for len(c.used) < len(pairs) {
		c.used = append(c.used, false)
	}

	query := t.more.query
next:
	for i := range query {
		q := &query[i]
		name := cut(t.text(), q.name)
		for j := range pairs {
			p := &pairs[j]
			if c.used[j] || p.name != name {
				continue
			}

			m := matcher{
				t: t, c: c, parts: q.parts, text: p.value, enc: p.enc, shortest: s.ShortestValue(),
				strict: strict, shape: t.ambig == byShape, frozen: int(q.frozen), budget: maxSteps,
			}
			if m.run() {
				c.used[j] = true
				continue next
			}
		}
		return false
	}
	return true
}

// MatchPath reports whether the path matches. It ignores the query.
func (t *Incoming) MatchPath(s *Subject, c *Captures) bool { return t.matchPath(s, c, false, true) }

// Missing returns the reason why a subject doesn't match although its path does, as a clause for
// people.
func (t *Incoming) Missing(s *Subject) string {
	for _, q := range t.query() {
		name := cut(t.text(), q.name)
		if !slices.ContainsFunc(s.splitQuery(), func(p pair) bool { return p.name == name }) {
			return "the query parameter " + name + " is missing"
		}
	}
	return "its query parameters don't have the values that the template requires"
}

// maxSteps limits the search for templates with a repeated variable. For others, the search is
// linear.
const maxSteps = 10_000

// failure remembers that a variable can't end anywhere in (low, end].
type failure struct{ low, end int }

// matcher matches one text: a path, or a parameter's value.
type matcher struct {
	t      *Incoming
	c      *Captures
	parts  []part
	text   string
	enc    []byte
	strict bool
	shape  bool // choose among several readings by the shape of their values
	path   bool
	frozen int
	budget int

	shortest int // see [Subject.ShortestValue]

	choosing bool // compare all matches instead of stopping at the first
}

func (m *matcher) run() bool {
	if m.shape {
		m.c.keepGiven(m.path)
	}

	failed := m.c.failed[:len(m.parts)]
	for i := range failed {
		failed[i] = failure{end: -1}
	}

	if !m.rest(0, 0) {
		return false
	}
	if m.shape {
		m.choose()
	}
	return true
}

// rest matches the parts from i on with the text from pos on. A variable gets the longest text with
// which the rest matches, so its possible ends are tried from the right.
//
// From m.frozen on, whether the rest matches depends only on where a variable ends, not on where it starts. So each end is tried
// only once, and the time is linear in the text for each part.
func (m *matcher) rest(i, pos int) bool {
	for ; i < len(m.parts); i++ {
		p := &m.parts[i]
		switch {
		case p.kind == literal:
			if !m.literal(p, pos) {
				return false
			}
			pos += int(p.span.n)
		case m.c.vars[p.v].set:
			n, ok := m.repeated(p, pos)
			if !ok {
				return false
			}
			pos += n
		default:
			return m.variable(i, pos)
		}
	}
	return pos == len(m.text) && m.accept()
}

// accept is called for each complete match, and reports whether the search should stop. While the matcher is choosing among
// matches, accept scores the match and lets the search continue.
func (m *matcher) accept() bool { return !m.choosing || m.compare() }

// literal matches a literal part at pos.
func (m *matcher) literal(p *part, pos int) bool {
	lit := cut(m.t.text(), p.span)
	if !strings.HasPrefix(m.text[pos:], lit) {
		return false
	}
	if !m.strict {
		return true
	}

	enc := m.t.enc()
	for k := range len(lit) {
		if classes[lit[k]] != reserved {
			continue
		}
		encoded := m.enc != nil && m.enc[pos+k] != 0
		expected := enc != "" && enc[int(p.span.off)+k] != 0
		if encoded != expected {
			return false
		}
	}
	return true
}

// repeated matches a variable that already has a value.
func (m *matcher) repeated(p *part, pos int) (n int, ok bool) {
	v := &m.c.vars[p.v]
	text := v.text
	wasInPath := v.from == fromPath || v.from == fromTail
	if wasInPath != m.path && v.enc != nil {
		// Paths contain "%2F" and "%25", which are decoded in queries.
		return m.repeatedAcross(v, pos)
	}
	if !strings.HasPrefix(m.text[pos:], text) || !m.boundary(pos+len(text)) {
		return 0, false
	}
	if m.strict {
		for k := range len(text) {
			was := v.enc != nil && v.enc[k] != 0
			is := m.enc != nil && m.enc[pos+k] != 0
			if was != is {
				return 0, false
			}
		}
	}
	return len(text), true
}

// repeatedAcross compares a value of the path with one of the query after decoding both.
func (m *matcher) repeatedAcross(v *capture, pos int) (n int, ok bool) {
	value := v.plain()
	if !strings.HasPrefix(m.text[pos:], value) || !m.boundary(pos+len(value)) {
		return 0, false
	}
	return len(value), true
}

// variable matches the variable at part i, which starts at pos, and the rest.
func (m *matcher) variable(i, pos int) bool {
	p := &m.parts[i]
	end := m.limit(p, pos)
	if end < pos+m.shortest {
		return false
	}

	if i+1 == len(m.parts) {
		if end != len(m.text) {
			return false
		}
		m.bind(p, pos, end)
		if m.accept() {
			return true
		}
		m.c.vars[p.v].set = false
		return false
	}

	low := pos + m.shortest - 1 // try ends in (low, high]
	high := end
	remember := i+1 >= m.frozen && !m.choosing
	f := &m.c.failed[i]
	if remember && f.end == end {
		if f.low <= low {
			return false
		}
		high = f.low
	}

	next := &m.parts[i+1]
	lit := ""
	if next.kind == literal {
		lit = cut(m.t.text(), next.span)
	}

	for at := high; at > low; at-- {
		if lit != "" {
			at = m.before(lit, p.kind, low+1, at, end)
			if at < 0 {
				break
			}
		} else if !m.boundary(at) || m.text != "" && !utf8.RuneStart(m.text[min(at, len(m.text)-1)]) {
			continue
		}
		if m.enc != nil && !m.boundary(at) {
			continue
		}

		m.budget--
		if m.budget < 0 && !remember {
			return false
		}
		m.bind(p, pos, at)
		if m.rest(i+1, at) {
			return true
		}
		m.c.vars[p.v].set = false
	}

	if remember {
		m.c.failed[i] = failure{low: low, end: end}
	}
	return false
}

// before returns the last position in [from, to] where lit starts and a variable may end, or -1. end is the latest position where
// the variable can end.
func (m *matcher) before(lit string, kind partKind, from, to, end int) int {
	if lit[0] == '/' && kind == single && m.path {
		// The most common case: the variable fills the rest of its segment.
		if to == end && strings.HasPrefix(m.text[end:], lit) {
			return end
		}
		return -1
	}

	stop := min(to+len(lit), len(m.text))
	if from > stop {
		return -1
	}
	at := strings.LastIndex(m.text[from:stop], lit)
	if at >= 0 {
		return from + at
	}
	return -1
}

// limit returns the latest end of a variable that starts at pos.
func (m *matcher) limit(p *part, pos int) int {
	end := len(m.text)
	if p.kind == multi {
		return end
	}
	if m.path {
		slash := strings.IndexByte(m.text[pos:], '/')
		if slash >= 0 {
			end = pos + slash
		}
	}
	if m.strict {
		for k := pos; k < end; k++ {
			encoded := m.enc != nil && m.enc[k] != 0
			if classes[m.text[k]] == reserved && !encoded {
				return k
			}
		}
	}
	return end
}

// boundary reports whether pos is not inside a triplet of a canonical path.
func (m *matcher) boundary(pos int) bool {
	if !m.path || m.enc == nil {
		return true
	}
	atFirstDigit := pos >= 1 && m.text[pos-1] == '%'
	atSecondDigit := pos >= 2 && m.text[pos-2] == '%'
	return !atFirstDigit && !atSecondDigit
}

func (m *matcher) bind(p *part, from, to int) {
	v := &m.c.vars[p.v]
	v.text = m.text[from:to]
	v.at = int32(from)
	v.set = true
	v.enc = nil
	if m.enc != nil {
		v.enc = anySet(m.enc[from:to])
	}

	switch {
	case m.path && p.kind == multi:
		v.from = fromTail
	case m.path:
		v.from = fromPath
	case p.kind == multi:
		v.from = fromQueryTail
	default:
		v.from = fromQuery
	}
}
