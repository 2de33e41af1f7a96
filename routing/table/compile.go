package table

import (
	"errors"
	"fmt"
	"slices"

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

// compileKind returns the rule of a route, without the rules for its platform URLs.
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
	c.Rule = Rule{Kind: kind, Route: route, pattern: c, mirrors: uint8(len(route.Mirrors))}

	// If a route has URLs for platforms, it may be that only some of them contain {version}.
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
	}

	var names [8]string // enough for most templates
	errs = c.compileOutgoing(c.incoming.AppendNames(names[:0]), errs == nil, errs)
	if errs != nil {
		return nil, errs
	}

	r.naming = c.findNaming()
	r.byQuery = r.naming == namedByRoute && c.incoming.HasQuery()
	return r, nil
}

func compileRegexp(t catalog.PackageType, route *catalog.Route) (*Rule, []error) {
	var errs []error
	if t == catalog.Event {
		errs = append(errs, errors.New("routes of event packages can't use regular expressions; use templates"))
	}

	c := newPatternRule(RegexpRule, route)
	var names []string
	re, err := parseRegexp(route.IncomingPath)
	if err != nil {
		errs = append(errs, fmt.Errorf("incoming path %q: %w", route.IncomingPath, err))
	} else {
		names = re.names
		c.rank = prefixRank(re.lead)
	}
	c.rest = &restRule{re: re}

	errs = c.compileOutgoing(names, err == nil, errs)
	if errs != nil {
		return nil, errs
	}

	c.naming = c.findNaming()
	return &c.Rule, nil
}

// compileOutgoing compiles the outgoing URLs and appends any errors to errs. The parameter "known" is false if the incoming path
// couldn't be parsed. The path's variable names are then unknown, so undefined variables in the URLs aren't reported.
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

	return &Rule{
		Kind:    CatchAllRule,
		Route:   route,
		naming:  namedByClient,
		mirrors: uint8(len(route.Mirrors)),
		rank:    prefixRank(len(c.prefix)),
		rest:    &restRule{key: c.prefix, catchAll: c},
	}, nil
}
