package table

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/table/template"
)

// Explanation is the answer to "which rule serves this URL, and why?"
type Explanation struct {
	Method string `json:"method"`
	URL    string `json:"url"`
	Host   string `json:"host"`
	Owner  string `json:"owner,omitempty"`
	// Summary is the answer in a sentence or two.
	Summary    string      `json:"summary"`
	Candidates []Candidate `json:"candidates"` // in the order in which they are tried; the first that matches wins
	// Location is the URL to which the request is redirected. It is empty if no rule matches or
	// the gateway answers itself.
	Location string `json:"location,omitempty"`

	// What serves the request, if it belongs to a package or a collection.
	Package    *catalog.Package    `json:"-"`
	Collection *catalog.Collection `json:"-"`
	Fails      bool                `json:"-"` // the response is an error, whatever the origins say
	Failure    string              `json:"-"` // why; unlike Summary, it names no route of another package
}

// Candidate is a rule that matches a request, or nearly does.
type Candidate struct {
	RuleRef
	Matches   bool   `json:"matches"`
	Wins      bool   `json:"wins"`
	Why       string `json:"why"` // a sentence
	Variables []Var  `json:"variables,omitempty"`

	rule *Rule
}

// maxCandidates limits how many rules an explanation lists. A host may have thousands that
// nearly match.
const maxCandidates = 50

// explainer collects the candidates of one request.
type explainer struct {
	out    Explanation
	host   *Host
	path   string
	query  string
	opts   *Options
	client *catalog.Place
}

// Explain returns which rules a request matches, which of them is selected, and why. It looks at
// all rules of the host. rawURL may lack a scheme, and its host may be in Unicode. client decides
// which mirrors are used; nil: none.
func (t *Table) Explain(method, rawURL string, client *catalog.Place) Explanation {
	e := &explainer{out: Explanation{Method: method, URL: ASCIIHost(rawURL), Candidates: []Candidate{}}, opts: &t.opts, client: client}
	e.explain(t)
	return e.out
}

// ASCIIHost returns a URL with its host as clients send it: bücher.example becomes xn--bcher-kva.example.
// The scheme is optional. A host that isn't a valid domain stays as it is.
func ASCIIHost(rawURL string) string {
	parts := urlParts.FindStringSubmatch(strings.TrimSpace(rawURL))
	host, err := catalog.CanonicalDomain(strings.ToLower(parts[2]))
	if err != nil {
		return rawURL
	}
	return strings.ToLower(parts[1]) + host + parts[3]
}

// urlParts matches any text: as a scheme, a host and the rest.
var urlParts = regexp.MustCompile(`(?s)^([a-zA-Z]+://)?([^:/?#]*)(.*)$`)

// fail sets the summary of a request whose response is an error.
func (e *explainer) fail(summary string) {
	e.out.Summary, e.out.Failure, e.out.Fails = summary, summary, true
}

func (e *explainer) explain(t *Table) {
	full := e.out.URL
	if !strings.Contains(full, "://") {
		full = "http://" + strings.TrimPrefix(full, "//")
	}
	u, err := url.Parse(full)
	if err != nil || u.Host == "" {
		e.fail("This is not a URL. Use a host and a path, such as https://dl.example.com/app/1.0.")
		return
	}
	e.path, e.query = u.EscapedPath(), u.RawQuery
	e.path = cmp.Or(e.path, "/")
	e.out.Host = strings.TrimSuffix(strings.ToLower(u.Hostname()), ".")
	if t.Reserves(e.out.Host, e.path) {
		e.out.Summary = "At its address, the gateway uses this path itself. Routes don't apply to it."
		return
	}
	e.host = t.Host(e.out.Host)
	if e.host == nil {
		e.fail(t.unservedReason(e.out.Host))
		return
	}
	e.out.Owner = e.host.owner
	if e.installs() {
		e.out.Summary = "This is an npm install event, which is handled before any route."
		return
	}
	switch e.host.kind {
	case BaseHost:
		e.out.Summary = "The base domain serves badges, npm install events and the status page. Routes don't apply to it."
	case StaticHost:
		e.out.Summary = "This host only serves tracking pixels, at /a.png?x-pxid=ID."
	case DockerHost:
		e.images(true)
	default:
		e.findFolder()
		e.ownHost()
		e.releases(t)
	}
	if e.path == "/" && e.out.Owner != "" && !slices.ContainsFunc(e.out.Candidates, func(c Candidate) bool { return c.Wins }) {
		if o := t.src.Organization(e.out.Owner); o == nil || !o.HideFrontPage {
			e.out.Summary, e.out.Fails = "No route matches, so the response is the front page of "+e.out.Host+".", false
		}
	}
}

// findFolder changes the path's last slash if the gateway does: see [Host.OtherSlash].
func (e *explainer) findFolder() {
	m := new(Match)
	isServed := e.host.ServesImages(e.path, e.query, m) || e.host.ServesIndex(e.path, nil) || e.host.Match(e.path, e.query, m)
	if !isServed {
		e.path = cmp.Or(e.host.OtherSlash(e.path, e.query, m), e.path)
	}
}

// releases explains install scripts, apt repositories and withdrawn versions.
func (e *explainer) releases(t *Table) {
	m := new(Match)
	e.host.Match(e.path, e.query, m)
	if p := t.Installer(e.host, e.path, m.Rule); p != nil || t.Apt(e.host, e.path, m.Rule) != nil {
		if e.out.Summary = "This path belongs to the apt repository."; p != nil {
			e.out.Summary = "This is the install script of " + p.Name + "."
		}
		e.out.Package, e.out.Fails, e.out.Location = p, false, ""
		for i := range e.out.Candidates {
			e.out.Candidates[i].Wins = false
		}
		return
	}
	for _, v := range m.Vars {
		if w := m.Rule.Package.Withdrawal(v.Value); w != nil && m.Origins() > 0 && m.Rule.Route.Kind != catalog.CheckRoute &&
			(v.Name == variables.Version || m.Rule.Overrides[v.Name] == variables.Version) {
			e.fail(fmt.Sprintf("The response is 410 Gone, because %s %s was withdrawn: %s", m.Rule.Package.Name, w.Version, w.Reason))
		}
	}
}

// installs reports whether the request is an npm install event.
func (e *explainer) installs() bool {
	const path = "/package-event/install"
	return e.out.Method == http.MethodPost && (e.path == path || strings.HasPrefix(e.path, path+"/")) &&
		e.host.kind != DockerHost && e.host.kind != StaticHost
}

// unservedReason returns the reason why a host is not served.
func (t *Table) unservedReason(name string) string {
	if owners := slicesx.Map(t.Claims(name), (*Host).Owner); len(owners) > 0 {
		return fmt.Sprintf("%s is not served: %s has packages there, but the domain is neither verified nor added by an operator.", name, strings.Join(owners, " and "))
	}
	if owner, kind, ok := t.ownHost(name); ok && owner != "" {
		return fmt.Sprintf("%s is not served: %s has nothing to serve on its %s.", name, owner, kind)
	}
	return fmt.Sprintf("%s is not served: it is neither a host of the gateway nor a domain that an owner has added.", name)
}

// Claims returns the hosts that owners have at a name, whether they are served or not. The one that is served comes first.
func (t *Table) Claims(name string) []*Host {
	var claims []*Host
	served := t.Host(name)
	if served != nil {
		claims = append(claims, served)
	}

	for h := t.hosts.get(nonZero(hashOf(name))).host; h != nil; h = h.other {
		if h.name == name && h != served {
			claims = append(claims, h)
		}
	}
	return claims
}

// ownHost explains an owner's gateway host or custom domain.
func (e *explainer) ownHost() {
	m := new(Match)
	if e.host.ServesImages(e.path, e.query, m) {
		e.images(false)
		return
	}
	if e.path == "/a.png" && e.host.HasPixels() && hasParam(e.query, "x-pxid") {
		e.out.Summary = "This is a tracking pixel, which is served before any route."
		return
	}
	e.host.Match(e.path, e.query, m)
	wins := m.Rule
	if e.host.ServesIndex(e.path, wins) {
		wins = e.python()
	}
	e.host.rules(func(r *Rule) bool {
		e.consider(r, m)
		return true
	})
	e.finish(wins, m)
}

// python explains the package index's response. It returns the project in the path, or nil if it is
// missing or unknown.
func (e *explainer) python() *Rule {
	name := projectIn(e.path)
	if name == "" {
		e.out.Summary = "The package index returns its list of projects."
		return nil
	}
	project := e.host.Python(name)
	if project == nil {
		e.fail("The package index has no project with this name, so the response is 404.")
		return nil
	}
	e.add(project, true, nil)
	return project
}

// images explains a host's registry.
func (e *explainer) images(only bool) {
	name, ok := repository(e.path)
	switch {
	case !ok && only:
		e.fail("This host only serves the registry, under /v2/.")
		return
	case !ok:
		e.out.Summary = "This is a registry request without a repository, which the gateway answers itself."
		return
	}
	wins := e.host.Image(name)
	e.host.allNamed(ImageRule, func(r *Rule) bool {
		if r.key() == name {
			e.add(r, true, nil)
		}
		return true
	})
	e.host.allNamed(CollectionRule, func(r *Rule) bool {
		if strings.HasPrefix(name, r.key()) {
			e.add(r, r.rest.image.match(name), nil)
		}
		return true
	})
	e.finish(wins, nil)
	if wins == nil {
		e.fail(fmt.Sprintf("No image or collection on %s matches %s, so the response is NAME_UNKNOWN.", e.out.Host, name))
	}
}

// repository returns the repository in a path of the registry API (OCI distribution specification,
// "Endpoints").
func repository(path string) (name string, ok bool) {
	rest, ok := strings.CutPrefix(path, "/v2/")
	if !ok {
		return "", false
	}
	for _, mark := range []string{"/manifests/", "/blobs/", "/tags/", "/referrers/"} {
		if i := strings.LastIndex(rest, mark); i > 0 {
			return rest[:i], true
		}
	}
	return "", false
}

// consider adds a rule if it matches the path.
func (e *explainer) consider(r *Rule, m *Match) {
	var c template.Captures
	path, p := m.subject.Path(), r.pattern
	switch {
	case p == nil: // a catch-all
		if strings.HasPrefix(path, r.key()) {
			e.add(r, true, nil)
		}
	case !strings.HasPrefix(path, p.beginning()):
	case p.match(&m.subject, &c):
		e.add(r, true, p.appendVars(nil, &c))
	case r.Kind != RegexpRule && p.incoming.MatchPath(&m.subject, &c):
		e.add(r, false, nil)
		e.out.Candidates[len(e.out.Candidates)-1].Why = "It does not match: " + p.incoming.Missing(&m.subject) + "."
	}
}

func (e *explainer) add(r *Rule, matches bool, vars []Var) {
	e.out.Candidates = append(e.out.Candidates, Candidate{RuleRef: r.ref(), Matches: matches, Variables: vars, rule: r})
}

// finish sorts the candidates in the order in which they are tried, explains why the first
// match takes precedence over each of the others, and expands its location.
func (e *explainer) finish(wins *Rule, m *Match) {
	sortAsTried(e.out.Candidates, func(c Candidate) *Rule { return c.rule })
	matching := 0
	for i := range e.out.Candidates {
		c := &e.out.Candidates[i]
		if c.Matches {
			matching++
		}
		switch c.Wins = c.rule == wins; {
		case c.Wins && wins.Kind == EventRule && m.Origins() == 0:
			c.Why = "Selected. It accepts events by POST."
		case c.Wins && wins.Route != nil && wins.Route.Kind == catalog.CheckRoute && m.Origins() == 0:
			c.Why = "Selected. The response is the newest version."
		case c.Wins && m != nil && wins.Kind != PythonRule && m.Origins() == 0:
			c.Why = "Selected. It has no outgoing URL, so the response is 200."
		case c.Wins:
			c.Why = "Selected."
		case c.Matches && wins != nil:
			c.Why = "It also matches, but " + wins.beats(c.rule) + "."
		case c.Matches:
			c.Why = "It also matches, but the package index is tried first."
		case c.Why == "":
			c.Why = "It does not match."
		}
	}
	e.out.Candidates = e.out.Candidates[:min(len(e.out.Candidates), maxCandidates)]
	if wins == nil {
		if e.out.Summary == "" {
			e.fail(fmt.Sprintf("No route of %s matches, so the response is 404.", e.out.Host))
		}
		return
	}
	e.out.Summary, e.out.Package, e.out.Collection = e.selectedSummary(wins, matching), wins.Package, wins.Collection
	if m != nil && wins == m.Rule && m.Origins() > 0 {
		e.resolve(m)
		e.out.Summary += deliveryOf(wins.Route)
	} else {
		m = nil
	}
	e.choose(wins, m)
}

// deliveryOf returns sentences about a route that doesn't redirect all clients to one file, each after a space.
func deliveryOf(r *catalog.Route) (text string) {
	if r.AlwaysProxy {
		text += " The gateway sends the file itself, unless it is too large."
	}
	for _, platform := range r.Platforms() {
		text += " Clients on " + platform + " get " + r.PlatformURLs[platform] + " instead."
	}
	return text
}

// choose explains which origin the client gets. m is nil if the gateway doesn't redirect by a route.
func (e *explainer) choose(r *Rule, m *Match) {
	mirrors, origins := r.mirrorList(), r.origins()
	general := len(origins) - len(mirrors)
	if general <= 0 {
		return
	}
	var order []int
	if e.client != nil {
		for _, i := range catalog.MirrorsFor(nil, mirrors, *e.client) {
			order = append(order, general+int(i))
		}
	}
	own := len(order)
	for i := range general {
		order = append(order, i)
	}
	chosen := order[0]
	for n, i := range order {
		location := origins[i]
		if m != nil {
			var err error
			if location, _, err = m.Expand(i); err != nil {
				reason := "request can't be redirected (" + err.Error() + "), so the response is 404."
				e.out.Summary, e.out.Failure, e.out.Fails = e.out.Summary+" But the "+reason, "The "+reason, true
				return
			}
			if n == 0 {
				e.out.Location = location
			}
		}
		host, problem := e.problem(r, location)
		if problem == "" {
			chosen = i
			if m != nil {
				e.out.Location = location
			}
			break
		}
		e.out.Summary += " " + host + " " + problem + "."
	}
	at := "."
	if m == nil { // there is no location
		at = ": " + origins[chosen] + "."
	}
	switch {
	case len(mirrors) == 0:
	case e.client == nil:
		var all []string
		for _, m := range mirrors {
			all = append(all, m.For...)
		}
		e.out.Summary += " Clients from " + strings.Join(all, ", ") + " get a mirror."
	case chosen >= general:
		e.out.Summary += " This client gets the mirror for " + strings.Join(mirrors[chosen-general].For, ", ") + at
	case own > 0:
		e.out.Summary += " So this client gets the general origin" + at
	case e.client.Addr.IsValid() && e.client.Country == "":
		e.out.Summary += " No mirror is for this client, whose country is unknown."
	default:
		e.out.Summary += " No mirror is for this client."
	}
	if len(mirrors) > 0 && e.client != nil && !e.client.Addr.IsValid() && e.opts.Located != nil && !e.opts.Located() {
		e.out.Summary += " But this node has no network database, so it doesn't know which clients are there."
	}
}

// problem returns why clients aren't sent to an origin, if so, and its host.
func (e *explainer) problem(r *Rule, location string) (host, problem string) {
	scheme, rest, ok := strings.Cut(location, "://")
	if !ok { // a registry
		scheme, rest = "https", location
		if r.Package != nil && r.Package.Image.PlainHTTP || r.Collection != nil && r.Collection.PlainHTTP {
			scheme = "http"
		}
	}
	host = rest[:strings.IndexAny(rest+"/", "/?#")]
	if e.opts.Problem == nil {
		return host, ""
	}
	id := ""
	if r.Package != nil {
		id = r.Package.ID
	}
	return host, e.opts.Problem(id, scheme, host)
}

// resolve finds the version that "latest" stands for.
func (e *explainer) resolve(m *Match) {
	if e.opts.Latest == nil {
		return
	}
	switch version, err := e.opts.Latest(m); {
	case version == "latest":
		e.out.Summary += " The origin has a file at “latest”, so this isn't replaced by a version."
	case version != "" && m.Rule.shortLink:
		e.out.Summary += " The route fills in the version " + version + "."
	case version != "":
		e.out.Summary += " The latest version is " + version + "."
	case err != nil && m.Rule.shortLink:
		e.fail(e.out.Summary + " But the response is an error, because the version is unknown (" + err.Error() + ").")
		e.out.Failure = "The version is unknown (" + err.Error() + ")."
	case err != nil:
		e.out.Summary += " The latest version is unknown (" + err.Error() + ")."
	}
}

// selectedSummary returns the summary for the selected rule. matching is the number of rules that
// match.
func (e *explainer) selectedSummary(r *Rule, matching int) string {
	what := "The " + r.String()
	if matching <= 1 {
		return what + " serves it. No other route matches."
	}
	for _, c := range e.out.Candidates {
		if c.Matches && !c.Wins {
			_, why, _ := strings.Cut(c.Why, "but ")
			return fmt.Sprintf("%s serves it. %d routes match; compared with the next one, %s, %s", what, matching, c.Pattern, why)
		}
	}
	return what + " serves it."
}

// hasParam reports whether a query has a parameter of that name.
func hasParam(query, name string) bool {
	values, _ := url.ParseQuery(query) // ignores malformed parameters
	return values.Has(name)
}
