package table

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/routing/table/template"
)

// catchAllRule redirects everything under a path.
type catchAllRule struct {
	prefix  string // in the form of [template.Subject.Path]; ends in "/"
	slashes int    // in prefix
	outs    []catchAllOut
}

// catchAllOut is an outgoing URL of a catch-all.
type catchAllOut struct {
	host  string
	base  string // ends in "/"
	query string // the query of the URL itself
}

// parseCatchAll parses a path such as "/docs/*" and outgoing URLs such as
// "https://example.com/x/*", where "/*" is optional.
func parseCatchAll(incoming string, outgoing []string) (*catchAllRule, error) {
	prefix, ok := strings.CutSuffix(incoming, "*")
	if !ok || !strings.HasSuffix(prefix, "/") || !strings.HasPrefix(prefix, "/") {
		return nil, errors.New(`a catch-all path must start with "/" and end with "/*"`)
	}
	if strings.ContainsAny(prefix, "*?#{}") {
		return nil, errors.New(`a catch-all path must not contain another "*", a query or a variable`)
	}

	var s template.Subject
	if !s.Reset(prefix, "") {
		return nil, errors.New(`a "%" in the path must be followed by two hex digits`)
	}

	c := &catchAllRule{prefix: s.Path(), slashes: strings.Count(prefix, "/")}
	for _, o := range outgoing {
		out, err := parseCatchAllOut(o)
		if err != nil {
			return nil, fmt.Errorf("outgoing URL %q: %w", o, err)
		}
		c.outs = append(c.outs, out)
	}
	return c, nil
}

func parseCatchAllOut(s string) (out catchAllOut, err error) {
	if strings.ContainsAny(s, "{}") {
		return out, errors.New("a catch-all URL can't contain variables; the rest of the path is appended unchanged")
	}

	// The rules for templates apply: scheme, host, no dot segments.
	t, err := template.ParseOutgoing(s, nil)
	if err != nil {
		return out, err
	}
	u, err := url.Parse(s)
	if err != nil {
		return out, err
	}
	if u.Fragment != "" || strings.Contains(s, "#") {
		return out, errors.New("a catch-all URL must not have a fragment")
	}

	base, query, _ := strings.Cut(s, "?")
	base = strings.TrimSuffix(strings.TrimSuffix(base, "*"), "/")
	if strings.Contains(base, "*") {
		return out, errors.New(`a catch-all URL can only have "*" at its end`)
	}

	return catchAllOut{
		host:  t.Host(),
		base:  string(template.AppendRaw(nil, base)) + "/",
		query: string(template.AppendRaw(nil, query)),
	}, nil
}

// append appends the URL with the rest of the path, unchanged except for [template.EncodePlus]. The query is also unchanged, unless
// the URL has its own.
func (o *catchAllOut) append(dst []byte, c *catchAllRule, m *Match, s *template.Subject) []byte {
	dst = append(dst, o.base...)
	path := len(dst)
	dst = template.AppendRaw(dst, template.EncodePlus(afterSlashes(m.rawPath, c.slashes), s.RawQuery()))

	if o.query != "" {
		dst = append(append(dst, '?'), o.query...)
		return s.AppendExtra(dst, path, true, m.bound())
	}
	if s.RawQuery() != "" {
		dst = append(dst, '?')
		dst = template.AppendRaw(dst, s.RawQuery())
	}
	return dst
}
