package publish

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

// Checker rejects routes that the catalog accepts but that could never serve. Routes that
// a change leaves as they are aren't checked again.
type Checker struct {
	Table func() *table.Table // if it is nil or returns nil, loops aren't detected

	// Port reports whether the gateway listens on a port. If Port is nil, only the default ports, 80 and 443, count.
	Port func(port string) bool
}

// isGatewayPort reports whether a URL with this port, or none (""), may lead to the gateway. The default ports always count,
// because a proxy or port forwarding may be in front of the gateway.
func (r Checker) isGatewayPort(port string) bool {
	if port == "" || port == "80" || port == "443" {
		return true
	}
	return r.Port != nil && r.Port(port)
}

// Check returns errors for the routes and images of a command. view is the catalog before the command is applied.
func (r Checker) Check(view *catalog.View, cmd *catalog.Command) []*catalog.Error {
	return slices.Concat(
		Unroutable(view, cmd), repeated(view, cmd), mistyped(view, cmd), r.loops(view, cmd), r.reserved(view, cmd),
		secondRegistries(view, cmd), releases.Check(cmd),
	)
}

// routeKey identifies a route of a package.
type routeKey struct {
	kind         catalog.RouteKind
	path, domain string
}

func keyOf(r *catalog.Route) routeKey {
	return routeKey{cmp.Or(r.Kind, catalog.TemplateRoute), r.IncomingPath, r.Domain}
}

// storedRoutes returns a function that reports whether a package has a route already, with
// the same outgoing URLs.
func storedRoutes(view *catalog.View, p *catalog.Package) func(*catalog.Route) bool {
	was := view.Package(p.ID)
	if was == nil || was.Type != p.Type {
		return func(*catalog.Route) bool { return false }
	}

	stored := make(map[routeKey][]*catalog.Route, len(was.Routes))
	for i := range was.Routes {
		at := keyOf(&was.Routes[i])
		stored[at] = append(stored[at], &was.Routes[i])
	}
	return func(r *catalog.Route) bool {
		return slices.ContainsFunc(stored[keyOf(r)], func(o *catalog.Route) bool { return slices.Equal(r.Targets(), o.Targets()) })
	}
}

func routeError(code catalog.Code, op int, p *catalog.Package, field string, format string, args ...any) *catalog.Error {
	return &catalog.Error{Code: code, Op: op, Kind: catalog.KindPackage, Object: p.Owner + "/" + p.Name, Field: field, Message: fmt.Sprintf(format, args...)}
}

// Unroutable returns errors for routes that the routing table can't serve. The catalog checks
// the names in a template, but not its complete syntax. Errors that the catalog reports itself
// are left out.
func Unroutable(view *catalog.View, cmd *catalog.Command) (errs []*catalog.Error) {
	for op := range cmd.Ops {
		p := cmd.Ops[op].Package
		if p == nil {
			continue
		}

		stored := storedRoutes(view, p)
		for i := range p.Routes {
			if stored(&p.Routes[i]) {
				continue
			}
			for _, err := range table.CheckRoute(p.Type, &p.Routes[i]) {
				code, field := catalog.CodeIncomingPathInvalidTemplate, "incoming_path"
				if errors.Is(err, table.ErrOutgoing) {
					code, field = catalog.CodeOutgoingURLInvalidTemplate, "outgoing_url"
				}
				errs = append(errs, routeError(code, op, p, fmt.Sprintf("routes[%d].%s", i, field), "%s", err))
			}
		}
	}
	return errs
}

// repeated returns errors for new routes with the same path as another route of the package, because only one of them
// could ever be used. It ignores routes that the package already had, so that duplicates can be removed one at a time.
func repeated(view *catalog.View, cmd *catalog.Command) (errs []*catalog.Error) {
	for op := range cmd.Ops {
		p := cmd.Ops[op].Package
		if p == nil {
			continue
		}

		stored := storedRoutes(view, p)
		first := make(map[routeKey]*catalog.Route, len(p.Routes))
		for i := range p.Routes {
			r := &p.Routes[i]
			at := keyOf(r)
			other := first[at]
			if other == nil {
				first[at] = r
				continue
			}
			bothAreStored := stored(r) && stored(other)
			if r.IncomingPath == "" || bothAreStored {
				continue
			}

			does := "only counts requests"
			if other.OutgoingURL != nil {
				does = "redirects to " + *other.OutgoingURL
			}
			errs = append(errs, routeError(catalog.CodeDuplicate, op, p, fmt.Sprintf("routes[%d].incoming_path", i),
				"another route of this package has the path %s and %s; change that route, or choose another path", r.IncomingPath, does))
		}
	}
	return errs
}

// reserved returns errors for new routes with a path that the gateway uses at its address.
func (r Checker) reserved(view *catalog.View, cmd *catalog.Command) (errs []*catalog.Error) {
	if r.Table == nil || !r.Table().HasAddress() {
		return nil
	}

	routed := r.Table()
	for op := range cmd.Ops {
		p := cmd.Ops[op].Package
		if p == nil {
			continue
		}

		stored := storedRoutes(view, p)
		moved := changesHost(view.Package(p.ID), p)
		for i := range p.Routes {
			route := &p.Routes[i]
			path, _, _ := strings.Cut(route.IncomingPath, "?")
			hides := func(d catalog.PackageDomain) bool {
				applies := route.Domain == "" || route.Domain == d.Name
				return applies && routed.Reserves(d.Name, path)
			}
			at := slices.IndexFunc(p.Domains, hides)
			if at < 0 {
				continue
			}

			if moved || !stored(route) {
				errs = append(errs, routeError(catalog.CodeTextInvalid, op, p, fmt.Sprintf("routes[%d].incoming_path", i),
					"the gateway uses %s at its address, %s; choose another path or domain", path, p.Domains[at].Name))
			}
		}
	}
	return errs
}

// candidate is an outgoing URL on a host of this cluster.
type candidate struct {
	op, route, origin int
}

// loops returns errors for routes that redirect back to themselves, possibly through others. Only changes of a route or
// its hosts can cause a loop, so only changed routes are checked.
func (r Checker) loops(view *catalog.View, cmd *catalog.Command) (errs []*catalog.Error) {
	if r.Table == nil {
		return nil
	}
	routed := r.Table()
	found := r.candidates(view, cmd)
	if routed == nil || len(found) == 0 {
		return nil
	}

	next, changes := view.Preview(cmd.Actor, cmd.Time, cmd.Ops)
	routed = routed.Update(next, changes)
	for _, c := range found {
		p := next.Package(cmd.Ops[c.op].Package.ID)
		if p == nil || c.route >= len(p.Routes) {
			continue // a later operation changed it again
		}
		urls := routed.Loop(p, &p.Routes[c.route], c.origin, r.isGatewayPort)
		if urls == nil {
			continue
		}

		field := fmt.Sprintf("routes[%d].%s", c.route, fieldOfTarget(&p.Routes[c.route], c.origin))
		errs = append(errs, routeError(catalog.CodeOutgoingURLLoop, c.op, p, field,
			"redirects back to this route: %s; enter the URL of the server that hosts the files", strings.Join(urls, " → ")))
	}
	return errs
}

// fieldOfTarget returns the name of the route's field that holds the i-th of its [catalog.Route.Targets].
func fieldOfTarget(r *catalog.Route, i int) string {
	general, origins := 1+len(r.FailoverOrigins), len(r.Origins())
	switch {
	case i >= origins:
		return "platform_urls." + r.Platforms()[i-origins]
	case i >= general:
		return fmt.Sprintf("mirrors[%d].origin", i-general)
	case i > 0:
		return fmt.Sprintf("failover_origins[%d]", i-1)
	}
	return "outgoing_url"
}

// candidates returns the outgoing URLs of changed routes that lead to a host of this cluster.
// Most commands have none, and need no further checks.
func (r Checker) candidates(view *catalog.View, cmd *catalog.Command) (found []candidate) {
	base := r.Table().BaseDomain()
	named := map[string]bool{} // hosts that the command assigns to packages
	for i := range cmd.Ops {
		p := cmd.Ops[i].Package
		if p != nil {
			for _, d := range p.Domains {
				named[d.Name] = true
			}
		}
	}
	isOurHost := func(name, owner string) bool {
		inBase := name == base || strings.HasSuffix(name, "."+base)
		return inBase || named[name] || view.ServingDomain(name) != nil || view.Claim(owner, name) != nil
	}

	for op := range cmd.Ops {
		p := cmd.Ops[op].Package
		if p == nil {
			continue
		}

		stored := storedRoutes(view, p)
		moved := changesHost(view.Package(p.ID), p)
		for i := range p.Routes {
			if !moved && stored(&p.Routes[i]) {
				continue
			}
			for origin, to := range p.Routes[i].Targets() {
				name, port := hostOf(to)
				if r.isGatewayPort(port) && isOurHost(name, p.Owner) {
					found = append(found, candidate{op, i, origin})
				}
			}
		}
	}
	return found
}

// LoopWarnings returns warnings about routes that redirect back to themselves. Check rejects new loops, but deleting another package
// or changing the base domain can also cause a loop.
func (r Checker) LoopWarnings(view *catalog.View, owns func(owner string) bool, until time.Time) (warnings []string) {
	routed := r.Table()
	for p := range view.Packages() {
		if owns != nil && !owns(p.Owner) {
			continue
		}
		for i := range p.Routes {
			for origin, to := range p.Routes[i].Targets() {
				name, port := hostOf(to)
				if !r.isGatewayPort(port) || routed.Host(name) == nil {
					continue
				}
				if time.Now().After(until) {
					return warnings
				}

				urls := routed.Loop(p, &p.Routes[i], origin, r.isGatewayPort)
				if urls != nil {
					warnings = append(warnings, fmt.Sprintf("%s of %s/%s redirects back to itself: %s; change its outgoing_url to the server that hosts the files",
						p.Routes[i].IncomingPath, p.Owner, p.Name, strings.Join(urls, " → ")))
				}
			}
		}
	}
	return warnings
}

// changesHost reports whether a package gets a new host.
func changesHost(was, p *catalog.Package) bool {
	if was == nil || was.Owner != p.Owner {
		return true
	}
	had := was.DomainNames()
	return slices.ContainsFunc(p.DomainNames(), func(name string) bool { return !slices.Contains(had, name) })
}

// hostOf returns the canonical host name and the port of an outgoing URL template. Neither can contain variables.
func hostOf(template string) (name, port string) {
	_, rest, _ := strings.Cut(template, "://")
	end := strings.IndexAny(rest, "/?#{")
	if end >= 0 {
		rest = rest[:end]
	}
	u := url.URL{Host: strings.ToLower(rest)}
	return strings.TrimSuffix(u.Hostname(), "."), u.Port()
}
