// Package template uses URI templates (RFC 6570) in both directions: an incoming template is
// matched against a request, and an outgoing one is expanded to the URL of the redirect.
//
// # Matching
//
// RFC 6570 only defines expansion. Matching is defined here as its inverse: expanding the
// result of a match returns the same URL, expand(match(u)) = u, and matching an expanded URL
// returns the same values, match(expand(t, v)) = v, unless a value contains the literal that
// follows its variable.
//
// If a URL can match in several ways, a variable matches the leftmost and then the longest
// text: {v} within its path segment, {+v} across segments. It is never empty. A variable that
// occurs several times must have the same value each time. Operators match their expansion:
// {a,b} is two variables with a comma between them, {/a} a slash and a variable, {;a} is ";a="
// and a variable; {?a} and {&a} are required query parameters, which match in any order.
//
// The names of release files need an additional rule: the longest {version} in
// "1.2.0_Linux_x86_64" is not a version. If a template has variables called version, platform,
// os or arch, and a URL can match in several ways, the values that fit their names best are
// selected (Shape in package variables). Among equal ones, the rule above decides.
//
// # Equal URLs
//
// Clients write one URL in different ways, so URLs are compared after percent-decoding each
// path segment, and each name and value of the query: "é" is "%C3%A9" is "%c3%a9", "%7E" is
// "~", "+" in a path is "%2B", and "+" in a query is a space. An encoded slash is not a slash:
// "a%2Fb" is one segment. If a URL can match in several ways, one that expands to the same
// characters, in which no encoded delimiter was used as a delimiter, takes precedence over one
// that only expands to an equal URL: "/{a},{b}" matches "/1,2%2C3" as 1 and "2,3".
//
// The value of {v} is percent-decoded. The value of {+v} keeps the encoding of reserved
// characters, because {+v} would otherwise expand "a%3Fb" to a query: the encoding is preserved
// exactly once. Bytes that are not UTF-8 are allowed in values.
//
// # Restrictions of expansion
//
// An outgoing URL uses http or https, and its authority is literal. A variable can neither
// change the authority nor leave the path with "..".
package template

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Limits of a template, so that compiled rules are small and matches fast.
const (
	MaxLength    = 2048 // bytes
	MaxVariables = 64   // occurrences
)

// Error describes a problem in a template, its position, and the remedy.
type Error struct {
	Template string
	Pos      int // byte offset in Template
	Msg      string
}

func (e *Error) Error() string {
	return fmt.Sprintf("template %q: at %d: %s", e.Template, e.Pos, e.Msg)
}

// token is a literal, or one variable of an expression, as it was written.
type token struct {
	pos int    // of the literal or the expression
	lit string // of a literal

	name    string // of a variable
	op      byte   // of its expression; 0 for {v}
	first   bool   // the first variable of its expression
	explode bool   // modifier "*" (RFC 6570 section 2.4)
	prefix  int    // modifier ":": greatest number of characters; 0: none
}

// tokenize splits a template according to RFC 6570 section 2, and appends its tokens to dst. It also
// accepts spaces and quotes in literals, which are percent-encoded in expansions.
func tokenize(dst []token, s string) ([]token, error) {
	fail := func(pos int, format string, args ...any) ([]token, error) {
		return nil, &Error{Template: s, Pos: pos, Msg: fmt.Sprintf(format, args...)}
	}

	if len(s) > MaxLength {
		return fail(MaxLength, "too long; the limit is %d bytes", MaxLength)
	}
	if !utf8.ValidString(s) {
		return fail(0, "not valid UTF-8")
	}

	variables := 0
	for i := 0; i < len(s); {
		if s[i] != '{' {
			lit, _, _ := strings.Cut(s[i:], "{")
			end := i + len(lit)
			pos, msg := badLiteral(s, i, end)
			if msg != "" {
				return fail(pos, "%s", msg)
			}
			dst = append(dst, token{pos: i, lit: lit})
			i = end
			continue
		}

		end := strings.IndexByte(s[i:], '}')
		if end < 0 {
			return fail(i, "\"{\" without a \"}\"")
		}

		before := len(dst)
		var msg string
		dst, msg = parseExpression(dst, i, s[i+1:i+end])
		if msg != "" {
			return fail(i, "%s", msg)
		}

		variables += len(dst) - before
		if variables > MaxVariables {
			return fail(i, "too many variables; the limit is %d", MaxVariables)
		}
		i += end + 1
	}
	return dst, nil
}

func badLiteral(s string, from, to int) (pos int, msg string) {
	for i := from; i < to; i++ {
		c := s[i]
		switch {
		case c == '}':
			return i, "\"}\" without a \"{\" before it"
		case c == '%':
			if _, ok := triplet(s[:to], i); !ok {
				return i, "\"%\" must be followed by two hex digits; write %25 for a percent sign"
			}
		case c < ' ' || c == 0x7f:
			return i, "control characters are not allowed"
		}
	}
	return 0, ""
}

// parseExpression parses the text between braces, and appends its variables to dst. pos is the
// position of the expression.
func parseExpression(dst []token, pos int, s string) (_ []token, msg string) {
	if s == "" {
		return dst, "{} contains no variable name"
	}

	op := byte(0)
	switch s[0] {
	case '+', '#', '.', '/', ';', '?', '&':
		op, s = s[0], s[1:]
	case '=', ',', '!', '@', '|', '$':
		return dst, fmt.Sprintf("the operator %q is reserved (RFC 6570, section 2.2)", s[0])
	}

	first := true
	for spec := range strings.SplitSeq(s, ",") {
		v := token{pos: pos, name: spec, op: op, first: first}
		if rest, ok := strings.CutSuffix(spec, "*"); ok {
			v.name, v.explode = rest, true
		} else if name, digits, ok := strings.Cut(spec, ":"); ok {
			v.name = name
			v.prefix = maxLength(digits)
			if v.prefix == 0 {
				return dst, fmt.Sprintf("the length limit %q is not a number from 1 to 9999", digits)
			}
		}
		if !validName(v.name) {
			return dst, fmt.Sprintf("%q is not a variable name; use letters, digits and \"_\", with dots between them", v.name)
		}
		dst = append(dst, v)
		first = false
	}
	return dst, ""
}

// maxLength parses the number of a prefix modifier. It returns 0 if the number is invalid.
func maxLength(digits string) int {
	if digits == "" || len(digits) > 4 || digits[0] == '0' {
		return 0
	}

	n := 0
	for _, c := range []byte(digits) {
		if c < '0' || c > '9' {
			return 0
		}
		n = n*10 + int(c-'0')
	}
	return n
}

// validName reports whether s is a valid varname: varchars (letters, digits, "_", triplets) with
// single dots between them.
func validName(s string) bool {
	dot := true // so that a leading dot is refused
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case c == '.':
			if dot {
				return false
			}
			dot = true
			continue
		case c == '%':
			if _, ok := triplet(s, i); !ok {
				return false
			}
			i += 2
		case c != '_' && !isAlphanumeric(c):
			return false
		}
		dot = false
	}
	return !dot
}

func isAlphanumeric(c byte) bool {
	isDigit := '0' <= c && c <= '9'
	isLower := 'a' <= c && c <= 'z'
	isUpper := 'A' <= c && c <= 'Z'
	return isDigit || isLower || isUpper
}

// Variables returns the names of a template's variables in the order of their first appearance, or
// nil if the template is invalid.
func Variables(s string) []string {
	tokens, err := tokenize(nil, s)
	if err != nil {
		return nil
	}

	var names []string
	for _, t := range tokens {
		if t.name != "" && !slices.Contains(names, t.name) {
			names = append(names, t.name)
		}
	}
	return names
}
