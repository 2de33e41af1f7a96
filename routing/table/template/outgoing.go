package template

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"
)

// ErrDotSegment is returned by [Outgoing.Append] if a variable would add a segment "." or "..",
// which clients resolve (RFC 3986 section 5.2.4).
var ErrDotSegment = errors.New("a variable would add \".\" or \"..\" as a segment of the outgoing path")

// ErrAuthority is returned by [Outgoing.Append] if a variable would become a part of the host,
// because the variable that starts the path has no value.
var ErrAuthority = errors.New("a variable would change the host of the outgoing URL")

// Outgoing is a compiled outgoing template for the variables of an incoming one. It is immutable,
// and compact like an [Incoming].
type Outgoing struct {
	src      string
	host     span  // of the authority, in src
	count    uint8 // of parts
	fragment uint8 // index of the first part of the fragment, or count without a fragment
	ownQuery bool  // the template has a query of its own
	varPath  bool  // the path contains a variable
	parts    [5]outPart
	more     *moreOutgoing
}

// moreOutgoing holds the data that only a few templates need.
type moreOutgoing struct {
	text  string    // the encoded literals, if the literals in src need encoding
	parts []outPart // all parts, if they don't fit into Outgoing.parts
}

// Parts returns the number of literals and variables.
func (o *Outgoing) Parts() uint8 { return o.count }

func (o *Outgoing) all() []outPart {
	if int(o.count) > len(o.parts) {
		return o.more.parts
	}
	return o.parts[:o.count]
}

// text returns the string that contains the literals.
func (o *Outgoing) text() string {
	if o.more == nil || o.more.text == "" {
		return o.src
	}
	return o.more.text
}

// outPart is a literal, or one variable of an expression.
type outPart struct {
	op     byte   // opLiteral, 0 for {v}, or the operator
	v      uint8  // index of the variable
	first  bool   // the first variable of its expression
	prefix uint16 // greatest number of characters; 0: all
	span   span   // of the literal in text, or of the name in src
}

const opLiteral = 'L'

// ParseOutgoing compiles an outgoing template. names are the variables of the incoming template.
// The error is an [*Error].
func ParseOutgoing(s string, names []string) (*Outgoing, error) {
	o := new(Outgoing)
	if err := o.Parse(s, names); err != nil {
		return nil, err
	}
	return o, nil
}

// Parse compiles s into o, which must be the zero value. Unlike [ParseOutgoing], it lets a template be embedded in a larger struct.
func (o *Outgoing) Parse(s string, names []string) error {
	o.src = s
	var room [10]token // enough for most templates
	tokens, err := tokenize(room[:0], s)
	if err != nil {
		return err
	}
	if err := o.authority(tokens); err != nil {
		return err
	}
	return o.compile(tokens, names)
}

// expander compiles a template that doesn't have to be a URL.
func expander(s string, names []string) (*Outgoing, error) {
	var room [10]token // enough for most templates
	tokens, err := tokenize(room[:0], s)
	if err != nil {
		return nil, err
	}
	o := &Outgoing{src: s}
	return o, o.compile(tokens, names)
}

// String returns the template as it was written.
func (o *Outgoing) String() string { return o.src }

// Host returns the authority of the template, host or host:port, unchanged.
func (o *Outgoing) Host() string { return cut(o.src, o.host) }

// LastPathVariable returns the name of the variable at the end of the path, or "" if the path ends in a literal.
func (o *Outgoing) LastPathVariable() string {
	last := ""
	for _, p := range o.all() {
		switch p.op {
		case '?', '&', '#':
			return last
		case opLiteral:
			pathEnd := strings.IndexAny(cut(o.text(), p.span), "?#")
			switch {
			case pathEnd == 0:
				return last
			case pathEnd > 0:
				return ""
			}
			last = ""
		default:
			last = cut(o.src, p.span)
		}
	}
	return last
}

// authority checks the part before the path, which must not depend on a client's input.
func (o *Outgoing) authority(tokens []token) error {
	fail := func(pos int, format string, args ...any) error {
		return &Error{Template: o.src, Pos: pos, Msg: fmt.Sprintf(format, args...)}
	}

	if len(tokens) == 0 || tokens[0].lit == "" {
		return fail(0, "the outgoing URL must start with http:// or https://, not with a variable")
	}
	lit := tokens[0].lit
	scheme, rest, ok := strings.Cut(lit, "://")
	isHTTP := strings.EqualFold(scheme, "http") || strings.EqualFold(scheme, "https")
	if !ok || !isHTTP {
		return fail(0, "the outgoing URL must start with http:// or https://")
	}

	start := len(scheme) + 3
	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		end = len(rest)
		if len(tokens) > 1 && !strings.ContainsRune("/?#", rune(tokens[1].op)) {
			return fail(tokens[1].pos, "a variable can't be part of the host; put a \"/\" before it")
		}
	}

	authority := rest[:end]
	if plainHost(authority) {
		o.host = span{uint16(start), uint16(end)}
		return nil
	}

	u, err := url.Parse("http://" + authority)
	hasOtherHost := err == nil && u.User == nil && u.Host != authority
	switch {
	case err != nil || hasOtherHost || strings.ContainsFunc(authority, notInHost):
		return fail(start, "%q is not a host name; write names with non-ASCII letters in their xn-- form", authority)
	case u.User != nil:
		return fail(start, "remove the username and password, because every client would see them")
	case u.Hostname() == "":
		return fail(start, "the host is missing")
	}
	o.host = span{uint16(start), uint16(end)}
	return nil
}

// plainHost reports whether a host consists only of labels and dots, and needs no further
// checks.
func plainHost(s string) bool {
	for i := range len(s) {
		c := s[i]
		isDigit := '0' <= c && c <= '9'
		isLower := 'a' <= c && c <= 'z'
		if !isDigit && !isLower && c != '.' && c != '-' {
			return false
		}
	}
	return s != ""
}

func notInHost(r rune) bool {
	if r >= utf8.RuneSelf {
		return true
	}
	return classes[byte(r)] == other && r != '%'
}

func (o *Outgoing) compile(tokens []token, names []string) error {
	var room struct {
		text  [256]byte
		parts [12]outPart
	}
	text, parts := room.text[:0], room.parts[:0]
	encoded := !slices.ContainsFunc(tokens, func(t token) bool { return mustEncode(t.lit) })

	var unknown []string
	query, fragment := false, false
	startFragment := func() {
		if !fragment {
			fragment = true
			o.fragment = uint8(len(parts))
		}
	}
	literal := func(pos int, s string) {
		off, n := pos, len(s)
		if !encoded {
			off = len(text)
			text = appendReserved(text, s)
			n = len(text) - off
		}
		if n > 0 {
			parts = append(parts, outPart{op: opLiteral, span: span{uint16(off), uint16(n)}})
		}
	}

	for _, tok := range tokens {
		if tok.lit != "" {
			beforeHash, _, hasHash := strings.Cut(tok.lit, "#")
			if !fragment && strings.Contains(beforeHash, "?") {
				query = true
			}
			if !fragment && hasHash {
				literal(tok.pos, beforeHash)
				startFragment()
				literal(tok.pos+len(beforeHash), tok.lit[len(beforeHash):])
				continue
			}
			literal(tok.pos, tok.lit)
			continue
		}

		switch tok.op {
		case '#':
			startFragment()
		case '?':
			query = query || !fragment
		}

		k := slices.Index(names, tok.name)
		if k < 0 {
			if !slices.Contains(unknown, tok.name) {
				unknown = append(unknown, tok.name)
			}
			continue
		}
		off := tok.pos + strings.Index(o.src[tok.pos:], tok.name)
		parts = append(parts, outPart{
			op: tok.op, v: uint8(k), first: tok.first, prefix: uint16(tok.prefix),
			span: span{uint16(off), uint16(len(tok.name))},
		})
		if !query && !fragment {
			o.varPath = true
		}
	}

	if unknown != nil {
		return &Error{Template: o.src, Msg: unknownMessage(unknown, names)}
	}

	startFragment() // without a "#", the fragment is empty
	o.ownQuery = query
	o.count = uint8(len(parts))
	copy(o.parts[:], parts)

	more := moreOutgoing{text: string(text)}
	if len(parts) > len(o.parts) {
		more.parts = slices.Clone(parts)
	}
	if more.text != "" || more.parts != nil {
		o.more = new(more)
	}

	if o.literalDots() {
		return &Error{Template: o.src, Msg: `the path must not contain "." or ".." as a segment; write the resolved path`}
	}
	return nil
}

// literalDots reports whether the path has a dot segment for all values of the variables.
func (o *Outgoing) literalDots() bool {
	var room [256]byte
	b := room[:0]
	for i, p := range o.all()[:o.fragment] {
		switch {
		case p.op != opLiteral:
			b = append(appendSeparator(b, p.op, !p.first), 'x')
		case i == 0:
			b = append(b, cut(o.text(), p.span)[o.host.off+o.host.n:]...)
		default:
			b = append(b, cut(o.text(), p.span)...)
		}
	}
	return hasDotSegment(b)
}

func unknownMessage(unknown, names []string) string {
	s := "{" + strings.Join(unknown, "}, {") + "}"
	if len(unknown) == 1 {
		s += " is not a variable of the incoming path"
	} else {
		s += " are not variables of the incoming path"
	}
	if len(names) == 0 {
		return s + ", which has none"
	}
	return s + ", which has {" + strings.Join(names, "}, {") + "}"
}

// Append appends the URL to dst. c must contain the match of the subject. Parameters of the
// subject's query that the incoming template didn't match follow the URL's own parameters
// unchanged, unless the URL has one of the same name. If the error is [ErrDotSegment] or
// [ErrAuthority], dst is returned unchanged.
func (o *Outgoing) Append(dst []byte, s *Subject, c *Captures) ([]byte, error) {
	start := len(dst)
	parts := o.all()
	dst = o.append(dst, parts[:o.fragment], c.vars, s.query)

	path := start + int(o.host.off) + int(o.host.n)
	if o.varPath && hasDotSegment(dst[path:]) {
		// apt requests /./Packages, which means the same without the dot.
		dst = bytes.ReplaceAll(dst, []byte("/./"), []byte("/"))
		if hasDotSegment(dst[path:]) {
			return dst[:start], ErrDotSegment
		}
	}

	if s.query != "" {
		dst = s.AppendExtra(dst, path, o.ownQuery, c)
	}
	dst = o.append(dst, parts[o.fragment:], c.vars, s.query)

	extendsHost := len(dst) > path && dst[path] != '/' && dst[path] != '?' && dst[path] != '#'
	if extendsHost {
		return dst[:start], ErrAuthority
	}
	return dst, nil
}

// append expands parts according to RFC 6570 section 3.2.1. A variable without a value (an optional group of a regular expression)
// is undefined. Unlike in the RFC, {+v} encodes a "+"; see [EncodePlus]. query is the request's raw query.
func (o *Outgoing) append(dst []byte, parts []outPart, vars []capture, query string) []byte {
	some := false // whether a variable of the expression has a value
	for i := range parts {
		p := &parts[i]
		if p.op == opLiteral {
			dst = append(dst, cut(o.text(), p.span)...)
			continue
		}

		if p.first {
			some = false
		}
		v := &vars[p.v]
		if !v.set {
			continue
		}
		dst = appendSeparator(dst, p.op, some)
		some = true

		value := ""
		keep := p.op == '+' || p.op == '#'
		if keep {
			value = v.value()
		} else {
			value = v.plain()
		}
		if p.prefix > 0 {
			value = firstChars(value, int(p.prefix))
		}

		if p.op == ';' || p.op == '?' || p.op == '&' {
			dst = append(dst, cut(o.src, p.span)...)
			if value == "" && p.op == ';' {
				continue
			}
			dst = append(dst, '=')
		}

		if p.op == '+' {
			value = EncodePlus(value, query)
		}
		if keep {
			dst = appendReserved(dst, value)
		} else {
			dst = appendEncoded(dst, value)
		}
	}
	return dst
}

// appendSeparator appends the separator of an operator before its first variable, or between two
// (RFC 6570 appendix A).
func appendSeparator(dst []byte, op byte, some bool) []byte {
	switch op {
	case 0, '+':
		if some {
			dst = append(dst, ',')
		}
	case '#':
		if some {
			return append(dst, ',')
		}
		dst = append(dst, '#')
	case '?':
		if some {
			return append(dst, '&')
		}
		dst = append(dst, '?')
	default: // . / ; &
		dst = append(dst, op)
	}
	return dst
}

// firstChars returns the first n characters of s, for the prefix modifier (RFC 6570 section 2.4.1).
// A triplet counts as one.
func firstChars(s string, n int) string {
	i := 0
	for ; n > 0 && i < len(s); n-- {
		if _, ok := triplet(s, i); ok {
			i += 3
			continue
		}
		_, size := utf8.DecodeRuneInString(s[i:])
		i += size
	}
	return s[:i]
}

// LeavesFolder reports whether a URL has a path that [Outgoing.Append] would refuse with [ErrDotSegment].
func LeavesFolder(url []byte) bool {
	return hasDotSegment(url) && hasDotSegment(bytes.ReplaceAll(url, []byte("/./"), []byte("/")))
}

// hasDotSegment reports whether a segment of a URL's path is "." or "..", including all encodings
// that clients resolve (WHATWG URL, "single-dot URL path segment").
func hasDotSegment(b []byte) bool {
	query := bytes.IndexByte(b, '?')
	if query >= 0 {
		b = b[:query]
	}

	for len(b) > 0 {
		segment := b
		i := bytes.IndexByte(b, '/')
		if i >= 0 {
			segment, b = b[:i], b[i+1:]
		} else {
			b = nil
		}
		if len(segment) == 0 {
			continue
		}

		mayBeDot := segment[0] == '.' || segment[0] == '%'
		if mayBeDot && onlyDots(segment) {
			return true
		}
	}
	return false
}

func onlyDots(b []byte) bool {
	dots := 0
	for i := 0; i < len(b); i++ {
		if c, ok := triplet(b, i); ok && c == '.' {
			i += 2
		} else if b[i] != '.' {
			return false
		}
		dots++
	}
	return dots == 1 || dots == 2
}
