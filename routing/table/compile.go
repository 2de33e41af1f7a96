package table

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/table/template"
)

// ErrOutgoing is wrapped by CheckRoute's errors about outgoing URLs.
var ErrOutgoing = errors.New("outgoing URL")

// CheckRoute validates a route before it enters the catalog. It returns all errors in its paths
// and URLs, or nil if it can be compiled. t is the type of its package.
func CheckRoute(t catalog.PackageType, r *catalog.Route) []error {
	_, errs := compileRoute(t, r)
	return errs
}

// PatternTakes reports whether a collection's pattern is valid and matches the name of an image.
func PatternTakes(pattern, image string) bool {
	p, err := parseImagePattern(pattern)
	return err == nil && p.match(image)
}

// compileRoute returns the rule of a route.
func compileRoute(t catalog.PackageType, r *catalog.Route) (*Rule, []error) {
	rule, errs := compileKind(t, r)
	if errs != nil || len(r.PlatformURLs) == 0 {
		return rule, errs
	}

	rule.more().byPlatform = make(map[string]*Rule, len(r.PlatformURLs))
	for _, platform := range r.Platforms() {
		own, errs := compileKind(t, r.ForPlatform(platform))
		if errs != nil {
			return nil, errs
		}
		rule.rest.byPlatform[platform] = own
	}
	return rule, nil
}

// compileKind returns the rule of a route, without those for platforms.
func compileKind(t catalog.PackageType, r *catalog.Route) (*Rule, []error) {
	switch r.Kind.For(r.IncomingPath) {
	case "", catalog.TemplateRoute, catalog.CheckRoute:
		return compileTemplate(t, r)
	case catalog.RegexpRoute:
		return compileRegexp(t, r)
	case catalog.CatchAllRoute:
		return compileCatchAll(r)
	}
	return nil, []error{fmt.Errorf("route kind %q: want template, regexp, catch-all or check", r.Kind)}
}

func newPatternRule(kind RuleKind, route *catalog.Route) *patternRule {
	c := new(patternRule)
	c.Kind, c.Route, c.pattern, c.mirrors = kind, route, c, uint8(len(route.Mirrors))

	// Of a route with URLs for platforms, only some may have the version.
	hasVersion := func(url string) bool { return slices.Contains(template.Variables(url), variables.Version) }
	c.shortLink = route.Version != "" && slices.ContainsFunc(route.Origins(), hasVersion)
	return c
}

func compileTemplate(t catalog.PackageType, route *catalog.Route) (*Rule, []error) {
	kind := TemplateRule
	if t == catalog.Event {
		kind = EventRule
	}
	c := newPatternRule(kind, route)
	r := &c.Rule
	var errs []error
	if err := c.incoming.Parse(route.IncomingPath); err != nil {
		errs = append(errs, fmt.Errorf("incoming path: %w", err))
	} else {
		r.rank = specificity(&c.incoming)
		r.ChosenFile = choosesFile(c.incoming.LastVariable())
		r.byQuery = !r.ChosenFile && c.incoming.HasQuery()
	}
	var names [8]string // enough for most templates
	if errs = c.compileOutgoing(c.incoming.AppendNames(names[:0]), errs == nil, errs); errs != nil {
		return nil, errs
	}
	return r, nil
}

// choosesFile reports whether clients choose the name of the file on a path that ends with this
// variable. It is "" for a literal. A version, platform or extension is only a part of a name that the
// maintainer wrote.
func choosesFile(last string) bool {
	return last != "" && !variables.HasShape(last) && last != "ext" && last != "extension"
}

func compileRegexp(t catalog.PackageType, route *catalog.Route) (*Rule, []error) {
	var errs []error
	if t == catalog.Event {
		errs = append(errs, errors.New("routes of event packages can't use regular expressions; use templates"))
	}
	var names []string
	re, err := parseRegexp(route.IncomingPath)
	if err != nil {
		errs = append(errs, fmt.Errorf("incoming path %q: %w", route.IncomingPath, err))
	} else {
		names = re.names
	}
	c := newPatternRule(RegexpRule, route)
	if err == nil {
		c.rank, c.ChosenFile = uint64(re.lead)<<32, choosesFile(re.last)
	}
	c.rest = &restRule{re: re}
	if errs = c.compileOutgoing(names, err == nil, errs); errs != nil {
		return nil, errs
	}
	return &c.Rule, nil
}

// compileOutgoing compiles the outgoing URLs and adds to errs. known is false if the incoming path
// has errors: its variables are then unknown, and only other errors are found.
func (r *patternRule) compileOutgoing(names []string, known bool, errs []error) []error {
	urls := r.Route.Origins()
	if len(urls) == 0 {
		return errs
	}
	outs := r.outgoing[:]
	if len(urls) > 1 {
		outs = make([]template.Outgoing, len(urls))
		r.more().outs = outs
	}
	if r.shortLink {
		names = append(slices.Clip(names), variables.Version)
	}
	for i, u := range urls {
		if !known {
			names = template.Variables(u)
		}
		if err := outs[i].Parse(u, names); err != nil {
			errs = append(errs, fmt.Errorf("%w: %w", ErrOutgoing, err))
		}
	}
	return errs
}

func compileCatchAll(route *catalog.Route) (*Rule, []error) {
	c, err := parseCatchAll(route.IncomingPath, route.Origins())
	if err != nil {
		return nil, []error{fmt.Errorf("catch-all %q: %w", route.IncomingPath, err)}
	}
	return &Rule{Kind: CatchAllRule, ChosenFile: true, mirrors: uint8(len(route.Mirrors)), Route: route, rank: uint64(len(c.prefix)) << 32, rest: &restRule{key: c.prefix, catchAll: c}}, nil
}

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
	if q := s.RawQuery(); q != "" {
		dst = append(dst, '?')
		dst = template.AppendRaw(dst, q)
	}
	return dst
}

// imagePattern is the pattern of a collection for names of repositories. "*" matches one or more
// characters within a component, "**" also across components, and "{a, b}" one of several texts,
// without spaces around them. "\" escapes the next character.
type imagePattern struct {
	re       *regexp.Regexp
	prefix   string // the literal prefix
	literals int    // total length in bytes, with the shortest alternatives
	wild     int    // stars
}

const (
	maxPatternLength = 512
	maxImageName     = 255
)

func parseImagePattern(s string) (*imagePattern, error) {
	if s == "" {
		return nil, errors.New("the pattern is empty")
	}
	if len(s) > maxPatternLength {
		return nil, errors.New("the pattern is too long")
	}
	p := new(imagePattern)
	var lit strings.Builder
	expr := []string{"(?s)^"}
	flush := func() {
		if len(expr) == 1 {
			p.prefix = lit.String()
		}
		expr = append(expr, regexp.QuoteMeta(lit.String()))
		p.literals += lit.Len()
		lit.Reset()
	}
	for i := 0; i < len(s); i++ {
		switch c := s[i]; c {
		case '\\':
			if i++; i == len(s) {
				return nil, errors.New(`a "\" must be followed by the character to escape`)
			}
			lit.WriteByte(s[i])
		case '*':
			flush()
			any := "[^/]+"
			for i+1 < len(s) && s[i+1] == '*' {
				any = ".+"
				i++
			}
			expr = append(expr, any)
			p.wild++
		case '{':
			flush()
			end := strings.IndexByte(s[i:], '}')
			if end < 0 {
				return nil, errors.New("\"{\" without a \"}\"")
			}
			var alts []string
			shortest := maxPatternLength
			for alt := range strings.SplitSeq(s[i+1:i+end], ",") {
				alt = strings.TrimSpace(alt)
				if strings.ContainsAny(alt, "{*") {
					return nil, errors.New("braces must contain plain text, without \"*\" or \"{\"")
				}
				alts = append(alts, regexp.QuoteMeta(alt))
				shortest = min(shortest, len(alt))
			}
			p.literals += shortest
			expr = append(expr, "(?:"+strings.Join(alts, "|")+")")
			i += end
		case '}':
			return nil, errors.New("\"}\" without a \"{\" before it")
		default:
			lit.WriteByte(c)
		}
	}
	flush()
	if len(expr) > 2+2*32 {
		return nil, errors.New("the pattern has too many stars and braces")
	}
	re, err := regexp.Compile(strings.Join(expr, "") + "$")
	if err != nil {
		return nil, errors.New("the pattern is not valid UTF-8")
	}
	p.re = re
	return p, nil
}

// match reports whether the pattern matches a whole repository name.
func (p *imagePattern) match(name string) bool {
	return len(name) <= maxImageName && p.re.MatchString(name)
}

// specificity returns a number by which patterns are sorted: by the longest literal prefix, then
// the most literal characters, then the fewest stars.
func (p *imagePattern) specificity() uint64 {
	return uint64(len(p.prefix))<<32 | uint64(p.literals)<<16 | uint64(0xffff-p.wild)
}
