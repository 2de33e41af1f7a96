package template

import (
	"strings"
)

// Captures are the values of a match, by the index of the variable in [Incoming.Names]. The zero
// value is ready to use. They are reusable and not safe for concurrent use. The values may be kept.
type Captures struct {
	vars []capture
	used []bool // pairs of the subject's query that the template matched

	failed [MaxVariables*2 + 2]failure // see matcher
	choice chooser
}

// capture is one value, which is a part of a subject.
type capture struct {
	text string // canonical
	enc  []byte // like Subject.enc, for text; nil if nothing is set
	at   int32  // start of text in the matched path or parameter; 0 if it wasn't set by a template
	from encoding
	set  bool
}

// encoding is the original encoding of a capture's text.
type encoding uint8

const (
	fromPath      encoding = iota // by {v} in the path
	fromQuery                     // by {v} in the query, or set by the caller
	fromTail                      // by {+v} in the path
	fromQueryTail                 // by {+v} in the query
)

// Reset removes all values and makes room for n variables.
func (c *Captures) Reset(n int) {
	if cap(c.vars) < n {
		c.vars = make([]capture, n, max(n, 8))
	}
	c.vars = c.vars[:n]
	clear(c.vars)
	c.used = c.used[:0]
}

// Len returns the number of variables.
func (c *Captures) Len() int { return len(c.vars) }

// Set sets variable i to the text at [from, to) of the subject's path, for regular expressions.
// Call Reset before.
func (c *Captures) Set(s *Subject, i, from, to int) {
	v := capture{text: s.path[from:to], from: fromTail, set: true}
	if s.enc != nil {
		v.enc = anySet(s.enc[from:to])
	}
	c.vars[i] = v
}

// Replace overwrites the captured value of variable i with text, which must not be percent-encoded.
func (c *Captures) Replace(i int, text string) {
	c.vars[i] = capture{text: text, from: fromQuery, set: true}
}

// Add appends a variable to the captures of a match. text must not be percent-encoded.
func (c *Captures) Add(text string) {
	c.vars = append(c.vars, capture{text: text, from: fromQuery, set: true})
}

// IsSet reports whether variable i has a value. After a template has matched, every variable has a value.
func (c *Captures) IsSet(i int) bool { return c.vars[i].set }

// Value returns the value of variable i in the sense of RFC 6570. It is percent-decoded, but in
// values of {+v}, reserved characters stay encoded.
func (c *Captures) Value(i int) string { return c.vars[i].value() }

// Decoded returns the value of variable i, completely percent-decoded.
func (c *Captures) Decoded(i int) string { return c.vars[i].plain() }

func (v *capture) value() string {
	switch v.from {
	case fromTail, fromQueryTail:
		return v.kept()
	}
	return v.plain()
}

// plain returns the completely decoded text.
func (v *capture) plain() string {
	if v.from == fromQuery || v.from == fromQueryTail || v.enc == nil {
		return v.text
	}
	if strings.IndexByte(v.text, '%') < 0 {
		return v.text
	}

	dst := make([]byte, 0, len(v.text))
	for i := 0; i < len(v.text); i++ {
		if b, ok := triplet(v.text, i); ok {
			dst = append(dst, b)
			i += 2
			continue
		}
		dst = append(dst, v.text[i])
	}
	return string(dst)
}

// kept returns the percent-decoded text, but keeps two things encoded: reserved characters that were encoded in the request, and
// any "%" that would look like the start of an escape after decoding.
func (v *capture) kept() string {
	if v.enc == nil && strings.IndexByte(v.text, '%') < 0 {
		return v.text
	}

	dst := make([]byte, 0, len(v.text)+8)
	path := v.from == fromTail || v.from == fromPath
	for i := 0; i < len(v.text); i++ {
		c := v.text[i]
		encoded := v.enc != nil && v.enc[i] != 0
		if c == '%' && path {
			// In canonical paths, only "%2F" and "%25" are encoded.
			c, _ = triplet(v.text, i)
			i += 2
			encoded = true
		}

		switch {
		case c == '%' && v.hexAfter(i+1):
			dst = append(dst, "%25"...)
		case encoded && c != '%':
			dst = appendTriplet(dst, c)
		default:
			dst = append(dst, c)
		}
	}
	return string(dst)
}

// hexAfter reports whether two unencoded hex digits are at i.
func (v *capture) hexAfter(i int) bool {
	return i+1 < len(v.text) && unhex(v.text[i]) < 16 && unhex(v.text[i+1]) < 16
}
