package template

import (
	"strings"
)

// Incoming is a compiled incoming template. It is immutable. It is also compact, because a node can have a million of them. The
// parts of most templates are stored inline, which avoids a cache miss during a match.
type Incoming struct {
	src      string
	count    uint8 // of parts
	names    uint8 // how many variables
	frozen   uint8 // parts from here on repeat no variable bound before them
	ambig    ambiguity
	prefix   uint16 // bytes of the path before its first variable
	literals uint16 // literal bytes of path and query
	parts    [6]part
	vars     [3]span // variables by order of appearance, in src
	more     *moreIncoming
}

// ambiguity describes whether a URL can match a template in several ways.
type ambiguity uint8

const (
	unambiguous ambiguity = iota
	ambiguous             // the path or the query may be read in more than one way
	byShape               // like ambiguous, but the form of a value may show which match is meant
)

// moreIncoming holds the data that only a few templates need.
type moreIncoming struct {
	text  string // the canonical literals, if they differ from the literals in src
	parts []part // all parts, if they don't fit into Incoming.parts
	vars  []span
	enc   string // like Subject.enc, of text; "" if nothing is set
	query []param
}

// path returns the parts of the path.
func (t *Incoming) path() []part {
	if int(t.count) > len(t.parts) {
		return t.more.parts
	}
	return t.parts[:t.count]
}

// text returns the string that contains the literals.
func (t *Incoming) text() string {
	if t.more == nil || t.more.text == "" {
		return t.src
	}
	return t.more.text
}

func (t *Incoming) enc() string {
	if t.more == nil {
		return ""
	}
	return t.more.enc
}

func (t *Incoming) query() []param {
	if t.more == nil {
		return nil
	}
	return t.more.query
}

// part is a literal or a variable.
type part struct {
	kind partKind
	v    uint8 // index of the variable
	span span  // of the literal, in text
}

type span struct{ off, n uint16 }

type partKind uint8

const (
	literal partKind = iota
	single           // {v}: within a segment
	multi            // {+v}: across segments
)

// ParseIncoming compiles an incoming template: a path that starts with "/", optionally with a
// query. The error is an [*Error].
func ParseIncoming(s string) (*Incoming, error) {
	t := new(Incoming)
	if err := t.Parse(s); err != nil {
		return nil, err
	}
	return t, nil
}

// Parse compiles s into t, which must be the zero value. Unlike [ParseIncoming], it lets a template be embedded in a larger struct.
func (t *Incoming) Parse(s string) error {
	c := compilers.Get().(*compiler)
	defer compilers.Put(c)
	*c = compiler{t: t, src: s, tokens: c.tokens[:0], pieces: c.pieces[:0], text: c.text[:0], enc: c.enc[:0], vars: c.vars[:0], kinds: c.kinds[:0], path: c.path}

	var err error
	if c.tokens, err = tokenize(c.tokens, s); err != nil {
		return err
	}
	if c.pieces, err = flatten(c.pieces, s, c.tokens); err != nil {
		return err
	}
	if len(c.pieces) == 0 || c.pieces[0].query || !strings.HasPrefix(c.pieces[0].lit, "/") {
		return &Error{Template: s, Msg: `the incoming path must start with "/"`}
	}

	t.src = s
	return c.compile(c.pieces)
}

// String returns the template as it was written.
func (t *Incoming) String() string { return t.src }

// Names returns the names of the variables in the order of their first appearance.
func (t *Incoming) Names() []string { return t.AppendNames(make([]string, 0, t.names)) }

// AppendNames appends the Names to dst.
func (t *Incoming) AppendNames(dst []string) []string {
	for i := range int(t.names) {
		dst = append(dst, t.Name(i))
	}
	return dst
}

// Name returns the i-th of Names.
func (t *Incoming) Name(i int) string {
	if int(t.names) > len(t.vars) {
		return cut(t.src, t.more.vars[i])
	}
	return cut(t.src, t.vars[i])
}

// LastVariable returns the name of the variable at the end of the path, or "" if it ends in a literal.
func (t *Incoming) LastVariable() string {
	parts := t.path()
	last := parts[len(parts)-1]
	if last.kind != literal {
		return t.Name(int(last.v))
	}
	return ""
}

// PathContainsFunc reports whether a character in a literal of the path satisfies f.
func (t *Incoming) PathContainsFunc(f func(rune) bool) bool {
	for _, p := range t.path() {
		if p.kind == literal && strings.ContainsFunc(cut(t.text(), p.span), f) {
			return true
		}
	}
	return false
}

// HasQuery reports whether the template requires query parameters.
func (t *Incoming) HasQuery() bool { return len(t.query()) > 0 }

// Prefix returns the number of bytes of the path before its first variable.
func (t *Incoming) Prefix() int { return int(t.prefix) }

// LiteralPrefix returns the path before its first variable, in the form of [Subject.Path].
func (t *Incoming) LiteralPrefix() string { return cut(t.text(), t.path()[0].span) }

// Literals returns the number of literal bytes in the path and query.
func (t *Incoming) Literals() int { return int(t.literals) }

// Variables returns the number of different variables.
func (t *Incoming) Variables() int { return int(t.names) }

func cut(s string, p span) string { return s[p.off : p.off+p.n] }

// Expand expands the template with the values of its variables by name. It is the inverse of Match.
func (t *Incoming) Expand(values map[string]string) (string, error) { return Expand(t.src, values) }

// Expand expands an incoming or outgoing template with the values of its variables by name.
func Expand(s string, values map[string]string) (string, error) {
	names := Variables(s)
	o, err := expander(s, names)
	if err != nil {
		return "", err
	}

	vars := make([]capture, len(names))
	for i, name := range names {
		text, set := values[name]
		vars[i] = capture{text: text, from: fromQuery, set: set}
	}
	return string(o.append(nil, o.all(), vars, "")), nil
}

// Samples expands the template once for each of the values, with all variables set to that value. Each result is a path with its query.
func (t *Incoming) Samples(values []string) []string {
	o, err := expander(t.src, t.Names())
	if err != nil {
		return nil
	}

	samples := make([]string, len(values))
	vars := make([]capture, t.names)
	room := make([]byte, 0, 128)
	for i, text := range values {
		for j := range vars {
			vars[j] = capture{text: text, from: fromQuery, set: true}
		}
		samples[i] = string(o.append(room, o.all(), vars, ""))
	}
	return samples
}

// Segment describes the paths that a template matches in one segment.
type Segment struct {
	Literal bool
	Text    string // of a literal
	// Prefix and Suffix are the literals before the first and after the last variable, and Inner is
	// the longest one between two variables.
	Prefix, Suffix, Inner string
	// Tail is true if a variable of the segment crosses segments. This is then the last segment,
	// Suffix is the suffix of the path, and Inner may contain slashes.
	Tail bool
}

// AppendSegments appends the path's segments to dst. The texts have the form of [Subject.Path].
func (t *Incoming) AppendSegments(dst []Segment) []Segment { return segments(t.path(), t.text(), dst) }

func segments(parts []part, text string, dst []Segment) []Segment {
	cur := Segment{Literal: true}
	for i, p := range parts {
		if p.kind != literal {
			cur.Tail = cur.Tail || p.kind == multi
			if len(cur.Suffix) > len(cur.Inner) {
				cur.Inner = cur.Suffix
			}
			cur.Literal = false
			cur.Suffix, cur.Text = "", ""
			continue
		}

		lit := cut(text, p.span)
		if cur.Tail {
			cur.Suffix = lit
			continue
		}
		if i == 0 {
			lit = lit[1:] // the slash at the start of every path
		}

		for {
			head, rest, slash := strings.Cut(lit, "/")
			if cur.Literal {
				cur.Text, cur.Prefix = head, head
			} else {
				cur.Suffix = head
			}
			if !slash {
				break
			}
			dst = append(dst, cur.finish())
			cur = Segment{Literal: true}
			lit = rest
		}
	}
	return append(dst, cur.finish())
}

func (s Segment) finish() Segment {
	if s.Literal {
		s.Prefix = ""
	}
	return s
}

// param is a required query parameter.
type param struct {
	name   span // in text
	parts  []part
	frozen uint8
}

// Params yields the decoded names and values of the literal query parameters that the template
// requires.
func (t *Incoming) Params(yield func(name, value string) bool) {
	for _, q := range t.query() {
		if q.fixed() && !yield(cut(t.text(), q.name), q.value(t)) {
			return
		}
	}
}

// fixed reports whether a parameter has a literal value.
func (p *param) fixed() bool {
	isOneLiteral := len(p.parts) == 1 && p.parts[0].kind == literal
	return isOneLiteral || len(p.parts) == 0
}

func (p *param) value(t *Incoming) string {
	if len(p.parts) == 0 {
		return ""
	}
	return cut(t.text(), p.parts[0].span)
}
