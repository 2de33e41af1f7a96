package template

import (
	"bytes"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/items"
)

// MaxPath is the length of the longest path, in bytes, that templates match. With repeated
// variables, matching can take up to maxSteps steps, each of which searches the path.
const MaxPath = 16 << 10

// Subject is a request's path and query, prepared for matching any number of templates. The zero
// value is ready for Reset. It is reusable and not safe for concurrent use. Its strings may be
// kept.
type Subject struct {
	// AllowsEmpty lets variables match an empty text. Reset clears it.
	AllowsEmpty bool

	path string
	enc  []byte // marks each reserved character of path that was percent-encoded; nil if there is no such character

	query string // as received
	pairs []pair
	split bool // query has been parsed into pairs

	buf    []byte
	encBuf []byte
}

// pair is one query parameter.
type pair struct {
	raw         string // name=value as received
	name, value string
	enc         []byte // like Subject.enc, of value
}

// Reset sets the request. It returns false if the path is longer than [MaxPath], or if a "%" in it
// is not followed by two hex digits. No template can match then.
//
// The path is percent-decoded, except for "%2F" and "%25", so that an encoded slash is not a
// separator. Only paths with "%" are copied.
func (s *Subject) Reset(escapedPath, rawQuery string) bool {
	s.AllowsEmpty = false
	s.query = rawQuery
	s.pairs, s.split = s.pairs[:0], false
	s.path, s.enc = escapedPath, nil
	if escapedPath == "" {
		s.path = "/"
	}

	if len(escapedPath) > MaxPath {
		return false
	}
	if strings.IndexByte(s.path, '%') < 0 && strings.IndexByte(s.path, '#') < 0 && strings.IndexByte(s.path, '?') < 0 {
		return true
	}

	var ok bool
	s.buf, s.encBuf, ok = canonical(s.buf[:0], s.encBuf[:0], escapedPath, false)
	s.path = string(s.buf)
	s.enc = anySet(s.encBuf)
	return ok
}

// ShortestValue returns the number of bytes that a variable must match.
func (s *Subject) ShortestValue() int {
	if s.AllowsEmpty {
		return 0
	}
	return 1
}

// Path returns the path in the form that templates match.
func (s *Subject) Path() string { return s.path }

// RawQuery returns the unchanged query.
func (s *Subject) RawQuery() string { return s.query }

// canonical percent-decodes s and appends the result to dst. For each appended byte, it appends a flag to enc that says whether the byte
// is a reserved character that was encoded. ok reports whether every "%" started a valid triplet; any other "%" is kept literally.
//
// In a path, "%2F" and "%25" are kept, and an unencoded "?" or "#", which can't be a delimiter
// there, counts as encoded. In a query "+" is a space, as in HTML forms.
func canonical(dst, enc []byte, s string, query bool) (outDst, outEnc []byte, ok bool) {
	ok = true
	for i := 0; i < len(s); i++ {
		c, encoded := s[i], byte(0)
		switch {
		case c == '%':
			b, valid := triplet(s, i)
			if !valid {
				ok = false
				break
			}
			i += 2
			staysInPaths := b == '/' || b == '%'
			if !query && staysInPaths {
				dst = appendTriplet(dst, b)
				enc = append(enc, 1, 1, 1)
				continue
			}
			c = b
			if classes[b] == reserved || b == '%' {
				encoded = 1
			}
		case query && c == '+':
			c = ' '
		case !query && (c == '?' || c == '#'):
			encoded = 1
		}
		dst, enc = append(dst, c), append(enc, encoded)
	}
	return dst, enc, ok
}

// anySet returns enc, or nil if no byte of it is set.
func anySet(enc []byte) []byte {
	for _, e := range enc {
		if e != 0 {
			return enc
		}
	}
	return nil
}

// splitQuery returns the parameters of the query, which it parses at the first call.
func (s *Subject) splitQuery() []pair {
	if s.split {
		return s.pairs
	}

	s.split = true
	for rest := s.query; rest != ""; {
		var raw string
		raw, rest, _ = strings.Cut(rest, "&")
		if raw == "" {
			continue
		}

		p := pair{raw: raw}
		p.name, p.value, _ = strings.Cut(raw, "=")
		if strings.IndexByte(raw, '%') >= 0 || strings.IndexByte(raw, '+') >= 0 {
			// An invalid triplet is used literally, because it is no reason to fail a download.
			p.name, _ = decodeQuery(p.name)
			p.value, p.enc = decodeQuery(p.value)
		}
		s.pairs = append(s.pairs, p)
	}
	return s.pairs
}

func decodeQuery(s string) (string, []byte) {
	if strings.IndexByte(s, '%') < 0 && strings.IndexByte(s, '+') < 0 {
		return s, nil
	}
	dst, enc, _ := canonical(make([]byte, 0, len(s)), nil, s, true)
	return string(dst), anySet(enc)
}

// Extra calls f with each parameter of the subject's query that the template didn't match, decoded
// and in order. The later values of a repeated parameter are named as the items of a list.
func (c *Captures) Extra(s *Subject, f func(name, value string)) {
	repeats := items.Repeats{}
	for i, p := range s.splitQuery() {
		name, hasRoom := repeats.Name(p.name)
		isMatched := i < len(c.used) && c.used[i]
		if hasRoom && !isMatched {
			f(name, p.value)
		}
	}
}

// Params calls f with each parameter of the query, decoded, in order.
func (s *Subject) Params(f func(name, value string)) {
	for _, p := range s.splitQuery() {
		f(p.name, p.value)
	}
}

// AppendExtra appends the parameters of the subject's query that the match in c didn't use, unchanged. The parameter "path" is an
// offset in dst from which to search for the URL's query. If ownQuery is true, the URL may already have a query, whose parameters
// take precedence.
func (s *Subject) AppendExtra(dst []byte, path int, ownQuery bool, c *Captures) []byte {
	ownFrom, ownTo := 0, 0
	mark := byte('?') // goes before the next parameter; 0: nothing
	if ownQuery {
		i := bytes.IndexByte(dst[path:], '?')
		if i >= 0 {
			ownFrom, ownTo = path+i+1, len(dst)
			mark = '&'
			if ownFrom == ownTo || dst[ownTo-1] == '&' {
				mark = 0
			}
		}
	}

	for i, p := range s.splitQuery() {
		if i < len(c.used) && c.used[i] {
			continue
		}
		// dst may have moved while it grew, so read the URL's own query again.
		if hasParameter(dst[ownFrom:ownTo], p.name) {
			continue
		}

		if mark != 0 {
			dst = append(dst, mark)
		}
		mark = '&'
		dst = AppendRaw(dst, p.raw)
	}
	return dst
}

// hasParameter reports whether a query has a parameter with this name.
func hasParameter(query []byte, name string) bool {
	for len(query) > 0 {
		var field []byte
		field, query, _ = bytes.Cut(query, []byte("&"))
		key, _, _ := bytes.Cut(field, []byte("="))
		if len(key) > 0 && decodesTo(key, name) {
			return true
		}
	}
	return false
}

// decodesTo reports whether a query's name or value decodes to text.
func decodesTo(b []byte, text string) bool {
	n := 0
	for i := 0; i < len(b); i++ {
		c := b[i]
		if t, ok := triplet(b, i); ok {
			c = t
			i += 2
		} else if c == '+' {
			c = ' '
		}
		if n >= len(text) || text[n] != c {
			return false
		}
		n++
	}
	return n == len(text)
}
