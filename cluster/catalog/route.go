package catalog

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"time"
)

// RouteKind is the syntax of a route's incoming path.
type RouteKind string

// The kinds of routes.
const (
	TemplateRoute RouteKind = "template"  // RFC 6570 template
	RegexpRoute   RouteKind = "regexp"    // RE2 expression with named groups
	CatchAllRoute RouteKind = "catch-all" // a path prefix ending in "/*"; the rest and the query are kept byte for byte

	// CheckRoute has a template for the update checks of installed programs. They count as active
	// installations, not as downloads.
	CheckRoute RouteKind = "check"
)

// For returns the effective kind of a route with the given path, where k is the kind that the route's author specified. If k is
// empty, a path such as /docs/* is a catch-all, because as a template it would match only a literal "*".
func (k RouteKind) For(path string) RouteKind {
	if k == "" && strings.HasSuffix(path, "/*") && !strings.ContainsAny(path, "{}") {
		return CatchAllRoute
	}
	return k
}

// Route maps requests on the package's domains to an origin's URL.
type Route struct {
	ID           string    `json:"id"`
	Kind         RouteKind `json:"kind,omitempty"` // default: see [RouteKind.For]
	IncomingPath string    `json:"incoming_path"`  // starts with "/"; a template may carry a query

	// OutgoingURL is the template of the redirect. If nil, the route responds with 200 and
	// records an event. An update check gets the newest version.
	OutgoingURL *string `json:"outgoing_url"`

	// FailoverOrigins are alternative outgoing templates, used in this order while the previous
	// ones are down.
	FailoverOrigins []string `json:"failover_origins,omitempty"`

	// Mirrors are further outgoing templates for certain clients.
	Mirrors []Mirror `json:"mirrors,omitempty"`

	// PlatformURLs are outgoing templates for the clients of some [RoutePlatforms], in place of all others.
	PlatformURLs map[string]string `json:"platform_urls,omitempty"`

	// Version fills {version} in the outgoing templates if the incoming path lacks that variable. It is [LatestVersion], a series
	// such as 1.4, or a path variable that holds a series, such as {series}.
	Version string `json:"version,omitempty"`

	// AlwaysProxy makes the gateway send the origin's file itself, if that is small.
	AlwaysProxy bool `json:"always_proxy,omitempty"`

	// RedirectStatus is 301, 302, 307 or 308. Zero: 302 for GET and HEAD, 307
	// for other methods.
	RedirectStatus int `json:"redirect_status,omitempty"`

	// Counts defines whether requests count as downloads. If nil, the file name decides:
	// signatures, checksums and indexes don't count.
	Counts *bool `json:"counts,omitempty"`

	// LatestVersion is the version that update checks report as the newest. If it is empty, they report the
	// newest version of the package's files.
	LatestVersion string `json:"latest_version,omitempty"`

	// Domain limits the route to one of the package's domains. Empty: all.
	Domain string `json:"domain,omitempty"`

	CreatedAt time.Time `json:"created_at"`
}

// Origins returns the outgoing templates in this order: OutgoingURL, the failover origins, the mirrors.
func (r *Route) Origins() []string {
	if r.OutgoingURL == nil {
		return nil
	}
	return originsOf(*r.OutgoingURL, r.FailoverOrigins, r.Mirrors)
}

// PathTemplate returns the incoming path without its query. Events store it instead of the real path if that path contains values
// that must not be recorded.
func (r *Route) PathTemplate() string {
	if r.Kind == RegexpRoute {
		return r.IncomingPath
	}
	path, _, _ := strings.Cut(r.IncomingPath, "?")
	return strings.TrimSuffix(path, "{") // of {?name}
}

func originsOf(first string, others []string, mirrors []Mirror) []string {
	list := make([]string, 0, 1+len(others)+len(mirrors))
	list = append(append(list, first), others...)
	for i := range mirrors {
		list = append(list, mirrors[i].Origin)
	}
	return list
}

func (p *Package) checkRoutes(c *checker, before *Package) {
	if !c.count("routes", len(p.Routes), MaxRoutes, "routes", "combine similar routes with variables such as {version}, or move some to another package on the same domain") {
		return
	}

	var createdAt map[string]time.Time // of the stored routes, by ID
	if before != nil && len(before.Routes) > 0 {
		createdAt = make(map[string]time.Time, len(before.Routes))
		for i := range before.Routes {
			createdAt[before.Routes[i].ID] = before.Routes[i].CreatedAt
		}
	}

	p.Routes = slices.Clone(p.Routes)
	ids := make(map[string]bool)
	for i := range p.Routes {
		r := &p.Routes[i]
		c.unique(at("routes", i, "id"), r.ID, ids)
		r.Domain = p.onDomain(c, at("routes", i, "domain"), r.Domain)
		r.check(c, i, p)

		c.time(at("routes", i, "created_at"), r.CreatedAt)
		if r.CreatedAt.IsZero() {
			r.CreatedAt = createdAt[r.ID]
		}
		r.CreatedAt = c.created(r.CreatedAt)
	}
}

// incoming contains the properties of an incoming path that the checks of outgoing URLs need.
type incoming struct {
	ok        bool
	variables []string
}

func (r *Route) check(c *checker, i int, p *Package) {
	kinds := [...]RouteKind{"", TemplateRoute, RegexpRoute, CatchAllRoute, CheckRoute}
	k := slices.Index(kinds[:], r.Kind)
	tooNew := r.Kind == CheckRoute && c.tx.format < countsFormat
	if k < 0 || tooNew {
		c.fail(at("routes", i, "kind"), CodeRouteKind, "%s is not a route kind; use template, regexp, catch-all or check", quoted(string(r.Kind)))
		return
	}
	r.Kind = kinds[k] // share the constant's memory

	var in incoming
	field := at("routes", i, "incoming_path")
	switch r.Kind {
	case RegexpRoute:
		in = c.incomingRegexp(field, r.IncomingPath)
	case CatchAllRoute:
		in = c.incomingCatchAll(field, r.IncomingPath)
	default:
		in = c.incomingTemplate(field, r.IncomingPath)
	}

	r.checkUpdates(c, i, p)
	in = r.checkVersion(c, i, p, in)
	r.checkPlatformURLs(c, i, in)
	if r.AlwaysProxy && r.OutgoingURL == nil {
		c.fail(at("routes", i, "always_proxy"), CodeOutgoingURLIsEmpty, "requires an outgoing URL, from which the file is fetched")
	}

	r.checkOrigins(c, i, in)

	switch r.RedirectStatus {
	case 0, 301, 302, 307, 308:
	default:
		c.fail(at("routes", i, "redirect_status"), CodeRedirectStatus, "%d is not a redirect status; use 301, 302, 307 or 308, or remove it", r.RedirectStatus)
	}
}

// checkOrigins checks the templates of [Route.Origins].
func (r *Route) checkOrigins(c *checker, i int, in incoming) {
	if r.OutgoingURL != nil {
		r.checkOutgoing(c, at("routes", i, "outgoing_url"), *r.OutgoingURL, in)
	} else if len(r.FailoverOrigins) > 0 {
		c.fail(at("routes", i, "failover_origins"), CodeOutgoingURLIsEmpty, "requires an outgoing URL")
	}

	list := at("routes", i, "failover_origins")
	if c.count(list, len(r.FailoverOrigins), MaxFailovers, "failover origins", "remove some") {
		for j, u := range r.FailoverOrigins {
			r.checkOutgoing(c, at(list, j, ""), u, in)
		}
	}

	if r.OutgoingURL == nil && len(r.Mirrors) > 0 {
		c.fail(at("routes", i, "mirrors"), CodeOutgoingURLIsEmpty, "requires an outgoing URL, for other clients")
	}
	r.Mirrors = c.mirrors(at("routes", i, "mirrors"), r.Mirrors, func(field, u string) string {
		r.checkOutgoing(c, field, u, in)
		return u
	})
}

// checkUpdates checks the fields that only routes for update checks may set, and the fields that these routes must not set.
func (r *Route) checkUpdates(c *checker, i int, p *Package) {
	latest := at("routes", i, "latest_version")
	if r.Kind != CheckRoute {
		if r.LatestVersion != "" {
			c.fail(latest, CodeFieldNotForType, "is only for update checks; remove it, or set kind to check")
		}
		return
	}

	mayLeadToVersions := func(other Route) bool {
		return other.Kind != CheckRoute && other.OutgoingURL != nil && strings.Contains(*other.OutgoingURL, "{")
	}

	switch {
	case p.Type != File:
		c.fail(at("routes", i, "kind"), CodeRouteKind, "check is only for file packages; add one for the update checks")
	case r.Counts != nil:
		c.fail(at("routes", i, "counts"), CodeFieldNotForType, "can't be set for update checks, which never count as downloads; remove it")
	case strings.EqualFold(r.LatestVersion, "latest"):
		c.fail(latest, CodeFieldNotForType, "must be a version, such as 1.2; leave it out to use the newest version of the package's files")
	case r.LatestVersion != "" && r.OutgoingURL != nil:
		c.fail(latest, CodeFieldNotForType, "has no effect with an outgoing URL, whose file has the version; remove one of them")
	case r.LatestVersion == "" && r.OutgoingURL == nil && !slices.ContainsFunc(p.Routes, mayLeadToVersions):
		c.fail(latest, CodeFieldIsMissing, "must be set, because no other route of the package leads to files by {version}; or add such a route")
	}
	c.text(latest, r.LatestVersion, MaxNameBytes)
}

// pathStart checks the start of an incoming path, which is the same for all kinds.
func (c *checker) pathStart(field, path string) bool {
	switch {
	case path == "":
		c.fail(field, CodeIncomingPathIsEmpty, "must not be empty; the shortest path is \"/\"")
	case !c.text(field, path, MaxURLBytes):
		// c.text has reported the error.
	case strings.Contains(path, "://"):
		c.fail(field, CodeIncomingPathNotRelative, "must be a path without scheme and host; the hosts are the package's domains")
	case path[0] != '/':
		c.fail(field, CodeIncomingPathWithoutSlash, "must start with \"/\"; use /%s", printable(path))
	default:
		return true
	}
	return false
}

func (c *checker) incomingTemplate(field, path string) incoming {
	if !c.pathStart(field, path) {
		return incoming{}
	}

	t, err := parseTemplate(path)
	if err == nil {
		err = t.matchable()
	}
	if err != nil {
		c.fail(field, CodeIncomingPathInvalidTemplate, "%s", err)
		return incoming{}
	}

	if strings.Contains(path, "#") {
		c.fail(field, CodeIncomingPathInvalidTemplate, "must not have a fragment (#…), because clients don't send it")
		return incoming{}
	}
	return incoming{ok: true, variables: t.variables()}
}

func (c *checker) incomingRegexp(field, expr string) incoming {
	switch {
	case expr == "":
		c.fail(field, CodeIncomingPathIsEmpty, "must not be empty")
		return incoming{}
	case !c.text(field, expr, MaxRegexpBytes):
		return incoming{}
	}

	groups, err := regexpGroups(expr)
	if err != nil {
		c.fail(field, CodeRegexpInvalid, "%s", err)
		return incoming{}
	}
	return incoming{ok: true, variables: groups}
}

func (c *checker) incomingCatchAll(field, path string) incoming {
	if !c.pathStart(field, path) {
		return incoming{}
	}

	prefix, ok := strings.CutSuffix(path, "/*")
	if !ok || strings.ContainsAny(prefix, "{}*?#") {
		c.fail(field, CodeCatchAllInvalid, "must be a path that ends with \"/*\", such as /docs/*, without variables or a query")
		return incoming{}
	}
	return incoming{ok: true}
}

// checkOutgoing checks the URL of a redirect. If the incoming path is invalid, it skips what
// depends on it.
func (r *Route) checkOutgoing(c *checker, field, url string, in incoming) {
	if url == "" {
		c.fail(field, CodeOutgoingURLIsEmpty, "must not be empty; remove it if the route only counts requests")
		return
	}
	if !c.text(field, url, MaxURLBytes) {
		return
	}

	literal := url
	if r.Kind == CatchAllRoute {
		// "*" represents the rest of the request's path.
		literal = strings.TrimSuffix(url, "/*") + "/"
		if strings.ContainsAny(literal, "{}*?#") {
			c.fail(field, CodeCatchAllInvalid, "must be a URL without variables, query or fragment, such as https://example.com/docs/*")
			return
		}
	}

	t, err := parseTemplate(literal)
	if err != nil {
		c.fail(field, CodeOutgoingURLInvalidTemplate, "%s", err)
		return
	}
	if !c.outgoingAuthority(field, t) || !in.ok {
		return
	}

	var missing []string
	for _, name := range t.variables() {
		if !slices.Contains(in.variables, name) {
			missing = append(missing, "{"+name+"}")
		}
	}

	if len(missing) > 0 {
		remedy := "add " + pronoun(len(missing)) + " there"
		if slices.Equal(missing, []string{"{version}"}) && c.tx.format >= MovedDomainsFormat {
			remedy += ", or set the route's version to latest"
		}
		c.fail(field, CodeIncomingPathMissingVariables, "uses %s, which is not in the incoming path; %s", printable(strings.Join(missing, ", ")), remedy)
	}
}

func pronoun(n int) string {
	if n == 1 {
		return "it"
	}
	return "them"
}

// outgoingAuthority checks the host of an outgoing template. It must not contain variables;
// otherwise a client could choose where other clients are redirected.
func (c *checker) outgoingAuthority(field string, t template) bool {
	head := t.head()
	if !strings.Contains(head, "://") {
		c.fail(field, CodeOutgoingURLNotAbsolute, "must be an absolute URL, such as https://example.com/file.tar.gz")
		return false
	}

	scheme, rest, _ := strings.Cut(head, "://")
	scheme = strings.ToLower(scheme)
	if scheme != "http" && scheme != "https" {
		c.fail(field, CodeOutgoingURLNotAbsolute, "must start with https:// or http://")
		return false
	}

	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		if len(t) > 1 && !t[1].delimits() {
			c.fail(field, CodeOutgoingAuthority, "must not have a variable in the host")
			return false
		}
		end = len(rest)
	}

	if err := checkAuthority(rest[:end]); err != nil {
		c.fail(field, CodeOutgoingURLNotAbsolute, "%s", err)
		return false
	}
	return true
}

// checkAuthority checks host[:port] of a URL.
func checkAuthority(authority string) error {
	switch {
	case authority == "":
		return fmt.Errorf("must have a host")
	case strings.Contains(authority, "@"):
		return fmt.Errorf("must not contain a username or password, because every client would see them")
	}
	return checkHostPort(authority)
}

// regexpGroups checks the expression of a route: RE2 syntax, which can be matched quickly for any
// request, and a small compiled size. It returns the names of the groups, which are the route's
// variables.
func regexpGroups(expr string) ([]string, error) {
	re, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil, fmt.Errorf("is not an RE2 regular expression: %w", err)
	}
	if size := regexpSize(re); size > MaxRegexpSize {
		return nil, fmt.Errorf("is too complex (%d instructions, but the limit is %d); use fewer or smaller repetitions", size, MaxRegexpSize)
	}

	var names []string
	for _, name := range re.CapNames() {
		if name != "" {
			names = append(names, name)
		}
	}
	if len(names) > MaxVariables {
		return nil, fmt.Errorf("has more than %d named groups", MaxVariables)
	}
	return names, nil
}

// regexpSize estimates the number of instructions of a compiled expression without compiling it.
// Repetitions multiply, and the parser accepts some that need 100 MB.
func regexpSize(re *syntax.Regexp) int {
	const most = MaxRegexpSize + 1
	size := 1 + len(re.Rune)/2
	for _, sub := range re.Sub {
		size += regexpSize(sub)
	}
	if re.Op == syntax.OpLiteral {
		size = 1 + len(re.Rune)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(1, re.Min, re.Max)
	}
	return min(size, most)
}
