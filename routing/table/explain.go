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
	// Counting describes whether the request counts as a download. It is set only for file packages; see [Rule.Counting].
	Counting string `json:"counting,omitempty"`

	// What serves the request, if it belongs to a package or a collection.
	Package    *catalog.Package    `json:"-"`
	Collection *catalog.Collection `json:"-"`
	Fails      bool                `json:"-"` // the response is an error, whatever the origins say
	Failure    string              `json:"-"` // why it fails; unlike Summary, this names no route of another package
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

// Explain returns which rules a request matches, which of them is selected, and why. It looks at all rules of the host. rawURL may
// lack a scheme, and its host may be in Unicode. client decides which mirrors are used; if it is nil, no mirror is used.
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

// urlParts splits any text into an optional scheme, a host and the rest.
var urlParts = regexp.MustCompile(`(?s)^([a-zA-Z]+://)?([^:/?#]*)(.*)$`)

// fail sets the summary of a request whose response is an error.
func (e *explainer) fail(summary string) {
	e.out.Summary, e.out.Failure = summary, summary
	e.out.Fails = true
	e.out.Counting = ""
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

	e.path = cmp.Or(u.EscapedPath(), "/")
	e.query = u.RawQuery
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

	if e.isNPMInstall() {
		e.out.Summary = "This is an npm install event, which is handled before any route."
		return
	}
	switch e.host.kind {
	case BaseHost:
		e.out.Summary = "The base domain serves badges, npm install events and the status page. Routes don't apply to it."
	case StaticHost:
		e.out.Summary = "This host only serves tracking pixels, at /a.png?x-pxid=ID."
	case DockerHost:
		e.images()
	default:
		e.findFolder()
		e.ownHost()
		e.releases(t)
	}

	if e.showsFrontPage(t) {
		e.out.Summary = "No route matches, so the response is the front page of " + e.out.Host + "."
		e.out.Fails = false
	}
}

// showsFrontPage reports whether the request is for the root of an owner's host, and no rule serves it.
func (e *explainer) showsFrontPage(t *Table) bool {
	isServed := slices.ContainsFunc(e.out.Candidates, func(c Candidate) bool { return c.Wins })
	if isServed || e.path != "/" || e.out.Owner == "" {
		return false
	}

	o := t.src.Organization(e.out.Owner)
	return o == nil || !o.HideFrontPage
}

// findFolder adds or removes the path's trailing slash in the cases where the gateway would; see [Host.OtherSlash].
func (e *explainer) findFolder() {
	m := new(Match)
	isServed := e.host.ServesImages(e.path, e.query, m) || e.host.ServesIndex(e.path, nil) || e.host.Match(e.path, e.query, m)
	if !isServed {
		e.path = cmp.Or(e.host.OtherSlash(e.path, e.query, m), e.path)
	}
}

// releases explains install scripts, and apt and rpm repositories.
func (e *explainer) releases(t *Table) {
	m := new(Match)
	e.host.Match(e.path, e.query, m)

	installed := t.Installer(e.host, e.path, m.Rule)
	if installed != nil {
		e.servedWithoutRule(installed, "This is the install script of "+installed.Name+".", "the install script")
		return
	}
	if t.Repository(e.host, e.path, m.Rule) != nil {
		what := "the " + string(RepositoryOf(e.path)) + " repository"
		e.servedWithoutRule(nil, "This path belongs to "+what+".", what)
	}
}

// servedWithoutRule replaces the result of the rules: the gateway serves the request itself. The parameter "what" names the thing
// that is served, such as "the install script". p may be nil.
func (e *explainer) servedWithoutRule(p *catalog.Package, summary, what string) {
	e.out.Summary = summary
	e.out.Package = p
	e.out.Fails, e.out.Failure = false, ""
	e.out.Location, e.out.Counting = "", ""

	for i := range e.out.Candidates {
		c := &e.out.Candidates[i]
		c.Wins = false
		if c.Matches {
			c.Why = "It also matches, but " + what + " is tried first."
		}
	}
}

// isNPMInstall reports whether the request is an npm install event.
func (e *explainer) isNPMInstall() bool {
	const path = "/package-event/install"
	pathFits := e.path == path || strings.HasPrefix(e.path, path+"/")
	hostFits := e.host.kind != DockerHost && e.host.kind != StaticHost
	return e.out.Method == http.MethodPost && pathFits && hostFits
}

// unservedReason returns the reason why a host is not served.
func (t *Table) unservedReason(name string) string {
	owners := slicesx.Map(t.Claims(name), (*Host).Owner)
	if len(owners) > 0 {
		return fmt.Sprintf("%s is not served: %s has packages there, but the domain is neither verified nor added by an operator.", name, strings.Join(owners, " and "))
	}
	if owner, kind, ok := t.ownHost(name); ok && owner != "" {
		return fmt.Sprintf("%s is not served: %s has nothing to serve on its %s.", name, owner, kind)
	}
	return fmt.Sprintf("%s is not served: it is neither a host of the gateway nor a domain that an owner has added.", name)
}

// Claims returns each owner's [Host] for a host name, whether it is served or not. The served Host comes first.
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
		e.images()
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
func (e *explainer) images() {
	name, ok := repository(e.path)
	switch {
	case !ok && e.host.kind == DockerHost:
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
		return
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
		c.Wins = c.rule == wins
		c.Why = c.verdict(wins, m)
	}
	e.out.Candidates = e.out.Candidates[:min(len(e.out.Candidates), maxCandidates)]

	if wins == nil {
		if e.out.Summary == "" {
			e.fail(fmt.Sprintf("No route of %s matches, so the response is 404.", e.out.Host))
		}
		return
	}

	e.out.Summary = e.selectedSummary(wins, matching)
	e.out.Package, e.out.Collection = wins.Package, wins.Collection

	redirectsByRoute := m != nil && wins == m.Rule && m.Origins() > 0
	if !redirectsByRoute {
		e.out.Counting = wins.Counting()
		e.chooseOrigin(wins, nil)
		return
	}
	e.redirect(m)
}

// verdict returns why a candidate is selected or not. The parameter "wins" is the selected rule, or nil. m is nil for images.
func (c *Candidate) verdict(wins *Rule, m *Match) string {
	switch {
	case c.Wins:
		return selectedVerdict(wins, m)
	case c.Matches && wins != nil:
		return "It also matches, but " + wins.beats(c.rule, theSelected) + "."
	case c.Matches:
		return "It also matches, but the package index is tried first."
	}
	return cmp.Or(c.Why, "It does not match.")
}

func selectedVerdict(r *Rule, m *Match) string {
	gatewayAnswers := r.Route != nil && m.Origins() == 0
	switch {
	case !gatewayAnswers:
		return "Selected."
	case r.Kind == EventRule:
		return "Selected. It accepts events by POST."
	case r.Route.Kind == catalog.CheckRoute:
		return "Selected. The response is the newest version."
	}
	return "Selected. It has no outgoing URL, so the response is 200."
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
			return fmt.Sprintf("%s serves it. %d routes match; compared with the next one, %s, %s.", what, matching, c.Pattern, r.beats(c.rule, theSelected))
		}
	}
	return what + " serves it."
}

// hasParam reports whether a query has a parameter of that name.
func hasParam(query, name string) bool {
	values, _ := url.ParseQuery(query) // ignores malformed parameters
	return values.Has(name)
}
