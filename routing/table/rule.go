package table

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/table/template"
)

// RuleKind is the part of the gateway that serves a rule.
type RuleKind uint8

// The kinds of rules. Images, collections and Python projects have paths of their own. Of the others,
// the one with the longest literal beginning serves a request; see [Rule.compare].
const (
	ImageRule RuleKind = iota + 1
	CollectionRule
	PythonRule
	TemplateRule
	EventRule
	RegexpRule
	CatchAllRule
)

// String returns the kind's name in explanations.
func (k RuleKind) String() string {
	switch k {
	case ImageRule:
		return "image"
	case CollectionRule:
		return "collection"
	case TemplateRule:
		return "template"
	case RegexpRule:
		return "regexp"
	case PythonRule:
		return "python"
	case EventRule:
		return "event"
	case CatchAllRule:
		return "catch-all"
	}
	return "unknown"
}

// Rule is one compiled rule. It is immutable and shared.
type Rule struct {
	Kind       RuleKind
	mirrors    uint8               // the number of mirrors, which come last among the outgoing URLs
	ord        uint16              // the route's index in the package
	naming     naming              // who names the file
	byQuery    bool                // the query selects the file, as with /get?name={name}
	ordered    bool                // the package has first_match, and rest.earlier is set
	shortLink  bool                // the route fills {version} itself
	Package    *catalog.Package    // nil for a collection
	Route      *catalog.Route      // nil for images, collections and python
	Collection *catalog.Collection // collections only
	Overrides  map[string]string   // the owner's variable overrides; may be nil

	rank    uint64       // how specific the rule is; higher ranks are tried first
	pattern *patternRule // of templates, regular expressions and event rules
	rest    *restRule    // data that only a few rules need
}

// patternRule is a template, a regular expression or an event rule. It contains the rule and its
// templates, because a match reads all of them, and among a million rules each separate object is a
// cache miss.
type patternRule struct {
	Rule
	incoming template.Incoming    // unused for regular expressions
	outgoing [1]template.Outgoing // the only outgoing URL, or empty; several are in rest.outs
}

// outs returns the outgoing URLs.
func (r *patternRule) outs() []template.Outgoing {
	if r.rest != nil && r.rest.outs != nil {
		return r.rest.outs
	}
	return r.outgoing[:min(1, r.outgoing[0].Parts())]
}

// ready always returns true. It reads all parts of the rule, so that they are loaded into the CPU's
// cache at the same time.
func (r *patternRule) ready() bool {
	return uint8(r.Kind)|uint8(r.incoming.Literals())|r.outgoing[0].Parts() != 0
}

// match matches a request's path and query, and leaves the variables in c.
func (r *patternRule) match(s *template.Subject, c *template.Captures) bool {
	switch {
	case s.AllowsEmpty && !r.takesEmptyValues():
		return false
	case r.Kind == RegexpRule:
		return r.rest.re.match(s, c)
	}
	return r.incoming.Match(s, c)
}

// takesEmptyValues reports whether the rule is a template that collects events.
func (r *patternRule) takesEmptyValues() bool {
	return r.Kind != RegexpRule && len(r.outs()) == 0 && r.Route.Kind != catalog.CheckRoute
}

// names returns the names of the variables.
func (r *patternRule) names() []string {
	if r.Kind == RegexpRule {
		return r.rest.re.names
	}
	return r.incoming.Names()
}

// appendVars appends the variables of a match.
func (r *patternRule) appendVars(vars []Var, c *template.Captures) []Var {
	for i := range c.Len() {
		if r.Kind != RegexpRule {
			vars = append(vars, Var{Name: r.incoming.Name(i), Value: c.Value(i)})
		} else if c.IsSet(i) {
			vars = append(vars, Var{Name: r.rest.re.names[i], Value: c.Decoded(i)})
		}
	}
	return vars
}

// restRule holds the data that only a few rules need.
type restRule struct {
	key      string              // the name of an image or project, or the literal prefix of a collection or catch-all
	outs     []template.Outgoing // if there are several
	re       *regexpRule
	catchAll *catchAllRule
	image    *imagePattern

	earlier    []*Rule          // the package's rules before this one, if it has first_match
	byPlatform map[string]*Rule // see [catalog.Route.ForPlatform]
	polled     bool             // see [Rule.IsPolled]
}

// more returns r.rest, and allocates it if necessary. It may be called only while the rule is being compiled.
func (r *Rule) more() *restRule {
	if r.rest == nil {
		r.rest = new(restRule)
	}
	return r.rest
}

// Var is one captured variable.
type Var = event.Variable

// Owner returns the owner of the rule.
func (r *Rule) Owner() string {
	if r.Package != nil {
		return r.Package.Owner
	}
	return r.Collection.Owner
}

func (r *Rule) routeID() string {
	if r.Route != nil {
		return r.Route.ID
	}
	return ""
}

// HasMirrors reports whether some clients use other origins.
func (r *Rule) HasMirrors() bool { return len(r.Mirrors()) > 0 }

// Mirrors returns the origins for certain clients.
func (r *Rule) Mirrors() []catalog.Mirror {
	switch {
	case r.Route != nil:
		return r.Route.Mirrors
	case r.Kind == ImageRule:
		return r.Package.Image.Mirrors
	case r.Kind == PythonRule:
		return r.Package.Index.Mirrors
	}
	return nil
}

// Origins returns all origins: the general ones in their order, then the mirrors.
func (r *Rule) Origins() []string {
	switch {
	case r.Route != nil:
		return r.Route.Origins()
	case r.Kind == ImageRule:
		return r.Package.Image.Registries()
	case r.Kind == PythonRule:
		return r.Package.Index.Indexes()
	}
	return []string{r.Collection.Registry}
}

// id returns the ID of the object that defines the rule.
func (r *Rule) id() string {
	if r.Package != nil {
		return r.Package.ID
	}
	return r.Collection.ID
}

// same reports whether two rules are versions of the same rule.
func (r *Rule) same(o *Rule) bool {
	return r.ord == o.ord && r.Kind == o.Kind && r.id() == o.id()
}

// RuleRef describes a rule for people.
type RuleRef struct {
	Kind      string `json:"kind"` // "template", "regexp", "event", "catch-all", "image", "collection", "python"
	Owner     string `json:"owner,omitempty"`
	PackageID string `json:"package_id,omitempty"`
	Package   string `json:"package,omitempty"`
	RouteID   string `json:"route_id,omitempty"`
	Pattern   string `json:"pattern"`
}

// ref returns the description of a rule.
func (r *Rule) ref() RuleRef {
	ref := RuleRef{Kind: r.Kind.String(), Owner: r.Owner()}
	if r.Package != nil {
		ref.PackageID, ref.Package = r.Package.ID, r.Package.Name
	}

	switch {
	case r.Route != nil:
		ref.RouteID, ref.Pattern = r.Route.ID, r.Route.IncomingPath
	case r.Kind == ImageRule:
		ref.Pattern = r.Package.Image.PublicName()
	case r.Kind == PythonRule:
		ref.Pattern = "/simple/" + r.Package.Index.Project + "/"
	case r.Kind == CollectionRule:
		ref.Pattern = r.Collection.Pattern
	}
	return ref
}

// RecordFunc records that a rule served a request. The gateway makes an event with what it knows of the
// request, calls fill for the rest, and records it. For clients that ask not to be tracked, and for
// a nil rule, it does nothing. It may be called several times until the handler returns.
type RecordFunc = func(rule *Rule, fill func(e *event.Event))

// UsesPlainHTTP reports whether the registry of an image or collection is reached without TLS.
func (r *Rule) UsesPlainHTTP() bool {
	if r.Package != nil {
		return r.Package.Image.PlainHTTP
	}
	return r.Collection.PlainHTTP
}

// MayNeedCredentials reports whether the rule is for an image or a collection that may be private.
func (r *Rule) MayNeedCredentials() bool {
	switch r.Kind {
	case ImageRule:
		return r.Package.Image.MayNeedCredentials()
	case CollectionRule:
		return r.Collection.MayNeedCredentials()
	}
	return false
}

// IsHelmIndex reports whether a path names the index of a Helm repository.
func IsHelmIndex(path string) bool { return strings.HasSuffix(path, "/index.yaml") }
