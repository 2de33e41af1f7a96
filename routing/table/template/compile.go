package template

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/routing/event/variables"
)

// piece is a literal or a variable of a template, without operators.
type piece struct {
	pos   int
	lit   string // as written
	name  string // of a variable
	kind  partKind
	query bool // start of the query
}

// flatten replaces operators by literals and variables, and appends them to dst. It returns an error for operators that can't be
// matched.
func flatten(dst []piece, s string, tokens []token) ([]piece, error) {
	query := false
	fail := func(pos int, format string, args ...any) ([]piece, error) {
		return nil, &Error{Template: s, Pos: pos, Msg: fmt.Sprintf(format, args...)}
	}

	for _, tok := range tokens {
		if tok.lit != "" {
			i := strings.IndexByte(tok.lit, '#')
			if i >= 0 {
				return fail(tok.pos+i, `remove the fragment ("#…"), because clients don't send it`)
			}

			before, after, found := strings.Cut(tok.lit, "?")
			if query || !found {
				dst = append(dst, piece{pos: tok.pos, lit: tok.lit})
				continue
			}
			if before != "" {
				dst = append(dst, piece{pos: tok.pos, lit: before})
			}
			query = true
			dst = append(dst, piece{pos: tok.pos + len(before) + 1, lit: after, query: true})
			continue
		}

		if tok.explode {
			return fail(tok.pos, "{%s*}: \"*\" is not supported in an incoming path; use one variable for each value", tok.name)
		}
		if tok.prefix > 0 {
			return fail(tok.pos, "{%s:%d}: a length limit is not supported in an incoming path; remove it", tok.name, tok.prefix)
		}

		p := piece{pos: tok.pos, name: tok.name, kind: single}
		sep := piece{pos: tok.pos}
		switch tok.op {
		case 0, '+':
			if !tok.first {
				sep.lit = ","
			}
			if tok.op == '+' {
				p.kind = multi
			}
		case '#':
			return fail(tok.pos, "{#%s}: clients don't send fragments; use {%s} or {+%s}", tok.name, tok.name, tok.name)
		case '.', '/':
			sep.lit = string(tok.op)
		case ';':
			sep.lit = ";" + tok.name + "="
		case '?':
			sep.lit = "&" + tok.name + "="
			if tok.first {
				if query {
					return fail(tok.pos, "{?%s}: the query has already started; use {&%s}", tok.name, tok.name)
				}
				query = true
				sep.query = true
				sep.lit = tok.name + "="
			}
		case '&':
			if !query {
				return fail(tok.pos, "{&%s}: the query has not started yet; use {?%s}", tok.name, tok.name)
			}
			sep.lit = "&" + tok.name + "="
		}

		isPathOperator := tok.op == '/' || tok.op == ';'
		if query && isPathOperator {
			return fail(tok.pos, "{%c%s}: path operators can't be used in the query", tok.op, tok.name)
		}
		if sep.lit != "" {
			dst = append(dst, sep)
		}
		dst = append(dst, p)
	}
	return dst, nil
}

// compiler turns a template into an Incoming. Its slices are used again for the next template.
type compiler struct {
	t      *Incoming
	src    string
	plain  bool // the literals of src are canonical, so text is src
	tokens []token
	pieces []piece
	text   []byte
	enc    []byte
	vars   []span
	kinds  []partKind // of vars
	path   []part
	query  []param
}

// compilers reuses compilers, which saves most allocations when a node compiles a million packages
// at start.
var compilers = sync.Pool{New: func() any { return new(compiler) }}

// isPlain reports whether a template is a path whose literals are already canonical.
func isPlain(tokens []token) bool {
	return !slices.ContainsFunc(tokens, func(t token) bool {
		hasSeparator := t.op != 0 && t.op != '+'
		followsComma := t.lit == "" && !t.first
		return hasSeparator || followsComma || strings.ContainsAny(t.lit, "%?")
	})
}

func (c *compiler) compile(pieces []piece) error {
	c.plain = isPlain(c.tokens)
	if c.plain {
		c.text = append(c.text, c.src...)
	}

	path, query := pieces, []piece(nil)
	for i, p := range pieces {
		if p.query {
			path, query = pieces[:i], pieces[i:]
			break
		}
	}

	t := c.t
	parts, err := c.parts(c.path[:0], path, false)
	if err != nil {
		return err
	}
	c.path = parts
	if err := c.dotSegments(parts); err != nil {
		return err
	}

	t.ambig = c.ambiguity(parts, 0, false)
	t.frozen = frozen(parts, 0)
	t.prefix = parts[0].span.n
	seen := c.count(parts, 0)
	if query != nil {
		if err := c.params(query, seen); err != nil {
			return err
		}
	}

	c.store()
	return nil
}

// store copies the result from the compiler's slices into the template.
func (c *compiler) store() {
	t := c.t
	t.count = uint8(len(c.path))
	t.names = uint8(len(c.vars))
	copy(t.parts[:], c.path)
	copy(t.vars[:], c.vars)

	more := moreIncoming{query: c.query, enc: string(anySet(c.enc))}
	if !c.plain {
		more.text = string(c.text)
	}
	if len(c.path) > len(t.parts) {
		more.parts = slices.Clone(c.path)
	}
	if len(c.vars) > len(t.vars) {
		more.vars = slices.Clone(c.vars)
	}
	if more.parts != nil || more.vars != nil || more.text != "" {
		t.more = new(more)
	}
}

// count adds the literals of parts to the template's number of literal bytes. It adds the variables of parts to the bit set "seen",
// and returns the result.
func (c *compiler) count(parts []part, seen uint64) uint64 {
	for _, p := range parts {
		if p.kind == literal {
			c.t.literals += p.span.n
		} else {
			seen |= 1 << p.v
		}
	}
	return seen
}

// parts compiles the pieces of a path or of a parameter's value, and appends them to parts.
func (c *compiler) parts(parts []part, pieces []piece, query bool) ([]part, error) {
	for _, p := range pieces {
		if p.name == "" && c.plain {
			parts = append(parts, part{kind: literal, span: span{uint16(p.pos), uint16(len(p.lit))}})
			continue
		}
		if p.name == "" {
			off := len(c.text)
			c.text, c.enc, _ = canonical(c.text, c.enc, p.lit, query)
			n := len(c.text) - off
			if n == 0 {
				continue
			}

			last := len(parts) - 1
			if last >= 0 && parts[last].kind == literal {
				parts[last].span.n += uint16(n)
				continue
			}
			parts = append(parts, part{kind: literal, span: span{uint16(off), uint16(n)}})
			continue
		}

		v := c.variable(p)
		if c.kinds[v] != p.kind {
			return nil, &Error{Template: c.src, Pos: p.pos, Msg: fmt.Sprintf("{%s} and {+%s} are encoded differently; use the same form everywhere", p.name, p.name)}
		}
		parts = append(parts, part{kind: p.kind, v: v})
	}
	return parts, nil
}

// variable returns the index of a piece's variable, and adds the variable at its first appearance.
func (c *compiler) variable(p piece) uint8 {
	for i := range c.vars {
		if cut(c.src, c.vars[i]) == p.name {
			return uint8(i)
		}
	}

	off := p.pos + strings.Index(c.src[p.pos:], p.name)
	c.vars = append(c.vars, span{uint16(off), uint16(len(p.name))})
	c.kinds = append(c.kinds, p.kind)
	return uint8(len(c.vars) - 1)
}

// params compiles the query: parameters separated by "&".
func (c *compiler) params(pieces []piece, seen uint64) error {
	t := c.t
	var name string
	var value []piece
	var pos int
	open := false // after a "="
	finish := func() error {
		if name == "" && !open && len(value) == 0 {
			return nil // "?&" or a trailing "&"
		}
		if name == "" {
			return &Error{Template: c.src, Pos: pos, Msg: "a query parameter has no name"}
		}

		off := len(c.text)
		c.text, c.enc, _ = canonical(c.text, c.enc, name, true)
		q := param{name: span{uint16(off), uint16(len(c.text) - off)}}
		t.literals += q.name.n

		var err error
		if q.parts, err = c.parts(nil, value, true); err != nil {
			return err
		}
		q.parts = slices.Clip(q.parts)
		q.frozen = frozen(q.parts, seen)
		t.ambig = max(t.ambig, c.ambiguity(q.parts, seen, true))
		seen = c.count(q.parts, seen)

		c.query = append(c.query, q)
		name, value, open = "", nil, false
		return nil
	}

	for _, p := range pieces {
		if p.name != "" {
			if !open {
				return &Error{Template: c.src, Pos: p.pos, Msg: fmt.Sprintf("{%s}: a variable can't be the name of a query parameter; use name={%s} or {?%s}", p.name, p.name, p.name)}
			}
			value = append(value, p)
			continue
		}

		for i, field := range strings.Split(p.lit, "&") {
			if i > 0 {
				if err := finish(); err != nil {
					return err
				}
			}
			if !open {
				pos = p.pos
				before, after, found := strings.Cut(field, "=")
				name += before
				if !found {
					continue
				}
				open = true
				field = after
			}
			if field != "" {
				value = append(value, piece{pos: p.pos, lit: field})
			}
		}
	}

	if err := finish(); err != nil {
		return err
	}
	c.query = slices.Clip(c.query)
	return nil
}

// ambiguity classifies whether a text can match parts in more than one way. The bit set "seen" holds the variables that already
// have a fixed value.
func (c *compiler) ambiguity(parts []part, seen uint64, query bool) ambiguity {
	if !c.ambiguous(parts, query) {
		return unambiguous
	}

	open := make([]part, 0, len(parts)) // without the variables that already have a value
	shaped := false
	for _, p := range parts {
		if p.kind != literal {
			if seen&(1<<p.v) != 0 {
				continue
			}
			seen |= 1 << p.v
			shaped = shaped || variables.HasShape(cut(c.src, c.vars[p.v]))
		}
		open = append(open, p)
	}

	if shaped && c.ambiguous(open, query) {
		return byShape
	}
	return ambiguous
}

// ambiguous reports whether a text can be matched in several ways, because two variables share a segment, or because there are
// several variables and one of them can span segments.
func (c *compiler) ambiguous(parts []part, query bool) bool {
	vars, inSegment := 0, 0
	crossing := false
	for _, p := range parts {
		switch p.kind {
		case literal:
			if !query && bytes.IndexByte(c.text[p.span.off:p.span.off+p.span.n], '/') >= 0 {
				inSegment = 0
			}
			continue
		case multi:
			crossing = true
		}

		vars++
		inSegment++
		if inSegment > 1 {
			return true
		}
	}
	return crossing && vars > 1
}

// frozen returns the index from which no further part repeats an earlier variable, so that matching doesn't depend on earlier
// values.
func frozen(parts []part, seen uint64) uint8 {
	from := 0
	for i, p := range parts {
		if p.kind == literal {
			continue
		}
		if seen&(1<<p.v) != 0 {
			from = i + 1
		}
		seen |= 1 << p.v
	}
	return uint8(from)
}

var slash = []byte("/")

// dotSegments returns an error for a path with "." or "..", which clients resolve before they send
// a request (RFC 3986 section 5.2.4).
func (c *compiler) dotSegments(parts []part) error {
	for i, p := range parts {
		if p.kind != literal {
			continue
		}

		_, rest, more := bytes.Cut(c.text[p.span.off:p.span.off+p.span.n], slash) // the first segment may belong to a variable
		for more {
			var segment []byte
			segment, rest, more = bytes.Cut(rest, slash)
			if !more && i < len(parts)-1 {
				break // a variable follows in the last segment
			}
			if string(segment) == "." || string(segment) == ".." {
				return &Error{Template: c.src, Msg: fmt.Sprintf("no request can match, because clients resolve %q before they send it", "/"+string(segment))}
			}
		}
	}
	return nil
}
