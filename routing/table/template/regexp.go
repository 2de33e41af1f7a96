package template

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrNoRegexp is returned for a template that a regular expression or a text with groups can't replace.
var ErrNoRegexp = errors.New("can't be written as a regular expression")

// Regexp is a regular expression for requests that match a template.
type Regexp struct {
	// Expr matches the start of an escaped path with its query. It covers the path, and also the query if the template has one. It
	// isn't anchored at the end, so the caller can append to it.
	Expr   string
	Groups []int // for each group, the index of its variable
}

// Patterns for the architectures and systems at which an ambiguous file name is split. They are a much simpler form of variables.Shape.
const (
	arches      = `amd64|x86|x64|arm|aarch64|i?[3-6]86|ppc64|s390x|riscv64|universal|all|noarch`
	archShape   = `(?i:` + arches + `)`
	systemShape = `(?i:linux|darwin|mac|osx|apple|win|android|ios|freebsd|openbsd|netbsd|` + arches + `)`
)

// Regexps returns the regular expressions that together match what the template does, in the order in which to try them. exact is
// false if they may capture different values than the template does. If the parameter "repeat" is true, a repeated variable becomes
// a backreference to its first group, which RE2 doesn't support. Otherwise, each occurrence gets its own group, and their values
// may differ.
func (t *Incoming) Regexps(repeat bool) (list []Regexp, exact bool, err error) {
	exact = t.ambig != byShape
	if !exact {
		list, err = t.regexps(repeat, true)
	}
	if err != nil {
		return nil, false, err
	}
	more, err := t.regexps(repeat, false)
	return append(list, more...), exact, err
}

func (t *Incoming) regexps(repeat, shaped bool) ([]Regexp, error) {
	path := writer{t: t, repeat: repeat, shaped: shaped}
	path.b.WriteByte('^')
	path.parts(t.path(), false)

	query := t.query()
	if len(query) == 0 {
		return []Regexp{path.done()}, nil
	}
	if len(query) > 3 {
		return nil, fmt.Errorf("%w: more than three query parameters", ErrNoRegexp)
	}

	// Parameters match in any order.
	var list []Regexp
	permute(len(query), nil, func(order []int) {
		w := path.clone()
		w.b.WriteString("[?](?:[^?]*&)?")
		for i, k := range order {
			if i > 0 {
				w.b.WriteString("&(?:.*&)?")
			}
			w.text(cut(t.text(), query[k].name), true)
			if len(query[k].parts) > 0 {
				w.b.WriteByte('=')
				w.parts(query[k].parts, true)
			} else {
				w.b.WriteString("=?")
			}
		}
		w.b.WriteString("(?:&.*)?")
		list = append(list, w.done())
	})
	return list, nil
}

func permute(n int, chosen []int, yield func([]int)) {
	if len(chosen) == n {
		yield(chosen)
		return
	}
	for i := range n {
		if !slices.Contains(chosen, i) {
			permute(n, append(slices.Clip(chosen), i), yield)
		}
	}
}

// writer writes one regular expression.
type writer struct {
	t              *Incoming
	repeat, shaped bool
	b              strings.Builder
	groups         []int
}

func (w *writer) clone() *writer {
	c := &writer{t: w.t, repeat: w.repeat, shaped: w.shaped, groups: slices.Clone(w.groups)}
	c.b.WriteString(w.b.String())
	return c
}

func (w *writer) done() Regexp { return Regexp{Expr: w.b.String(), Groups: w.groups} }

func (w *writer) parts(parts []part, query bool) {
	for _, p := range parts {
		if p.kind == literal {
			w.text(cut(w.t.text(), p.span), query)
			continue
		}
		first := slices.Index(w.groups, int(p.v))
		if first >= 0 && w.repeat {
			fmt.Fprintf(&w.b, `\%d`, first+1)
			continue
		}

		w.groups = append(w.groups, int(p.v))
		char := "[^/?]"
		switch {
		case query:
			char = "[^&]"
		case p.kind == multi:
			char = "[^?]"
		}

		name := w.t.Name(int(p.v))
		switch {
		case w.shaped && name == "version":
			w.b.WriteString("([vV]?[0-9]" + char + "*?)")
		case w.shaped && (name == "platform" || name == "os"):
			w.b.WriteString("(" + systemShape + char + "*?)")
		case w.shaped && name == "arch":
			w.b.WriteString("(" + archShape + char + "*)")
		default:
			w.b.WriteString("(" + char + "+)")
		}
	}
}

// text writes a literal in each spelling that clients use.
func (w *writer) text(s string, query bool) {
	for i := 0; i < len(s); i++ {
		c := s[i]
		if b, ok := triplet(s, i); ok && !query { // kept in paths: see canonical
			c = b
			i += 2
			w.b.WriteString(encodedByte(c))
			continue
		}

		switch {
		case c == '/' && !query, c == '-', c == '_', c == '~', isAlphanumeric(c):
			w.b.WriteByte(c)
		case c == '.':
			w.b.WriteString("[.]")
		case c == ' ' && query:
			w.b.WriteString("(?:[+]|%20)")
		case mayBeUnencoded(c, query):
			fmt.Fprintf(&w.b, "(?:[%c]|%s)", c, encodedByte(c))
		default:
			w.b.WriteString(encodedByte(c))
		}
	}
}

// mayBeUnencoded reports whether clients may send a character of a literal as it is.
func mayBeUnencoded(c byte, query bool) bool {
	if query && c == '+' { // it would be a space
		return false
	}
	isPrintable := c > ' ' && c < 0x7f
	return isPrintable && !strings.ContainsRune("\"<>\\^`{|}%?#&", rune(c))
}

// encodedByte returns a regular expression that matches the percent-encoded byte, with hex digits in either case.
func encodedByte(c byte) string {
	var b strings.Builder
	for _, h := range appendTriplet(nil, c) {
		if h >= 'A' && h <= 'F' {
			fmt.Fprintf(&b, "[%c%c]", h, h+'a'-'A')
		} else {
			b.WriteByte(h)
		}
	}
	return b.String()
}

// Replacement returns the URL with group(v) in the place of each variable v, and its fragment.
// Values are then inserted as the client encoded them. query reports whether the URL has a query.
func (o *Outgoing) Replacement(group func(v int) string) (url, fragment string, query bool, err error) {
	write := func(parts []outPart) string {
		var b []byte
		for _, p := range parts {
			if p.op == opLiteral {
				b = append(b, strings.ReplaceAll(cut(o.text(), p.span), "$", "%24")...)
				continue
			}
			if p.prefix > 0 {
				err = fmt.Errorf("%w: a variable with a length limit", ErrNoRegexp)
			}
			b = appendSeparator(b, p.op, !p.first)
			if p.op == ';' || p.op == '?' || p.op == '&' {
				b = append(append(b, cut(o.src, p.span)...), '=')
			}
			b = append(b, group(int(p.v))...)
		}
		return string(b)
	}
	url, fragment = write(o.all()[:o.fragment]), write(o.all()[o.fragment:])
	return url, fragment, o.ownQuery, err
}
