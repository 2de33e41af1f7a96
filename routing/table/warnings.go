package table

import (
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// maxRouteWarnings limits the warnings about one package.
const maxRouteWarnings = 20

// RouteWarnings describes routes that probably don't do what their author meant. It warns if a route uses another server's syntax,
// lacks HTTPS, may count requests that aren't downloads, never gets a request, or loses requests to a later route of its package.
func RouteWarnings(pkgs ...*catalog.Package) (texts []string) {
	until := time.Now().Add(maxOverlapTime)
	complete := true
	for _, p := range pkgs {
		var losses []loss
		if complete {
			losses, complete = findLosses(p, until)
		}
		texts = append(texts, warningsOf(p, losses)...)
	}

	if !complete {
		texts = append(texts, "not all routes were compared with the others of their package; `tallygate explain URL` shows which route serves a URL")
	}
	return texts
}

func warningsOf(p *catalog.Package, losses []loss) (texts []string) {
	warn := func(r *catalog.Route, text string) {
		texts = append(texts, fmt.Sprintf("%s of %s/%s %s", r.IncomingPath, p.Owner, p.Name, text))
	}

	doubtful := doubtfulCounts(p)
	for i := range p.Routes {
		for _, text := range misspellings(&p.Routes[i]) {
			warn(&p.Routes[i], text)
		}
		if onlyPlainHTTP(&p.Routes[i]) {
			warn(&p.Routes[i], plainHTTPWarning)
		}
		if text := doubtful[&p.Routes[i]]; text != "" {
			warn(&p.Routes[i], text)
		}
	}
	for _, l := range losses {
		warn(l.loser.Route, l.describe())
	}

	more := len(texts) - maxRouteWarnings
	if more > 0 {
		texts = append(texts[:maxRouteWarnings], fmt.Sprintf("%s/%s has %d more warnings about its routes", p.Owner, p.Name, more))
	}
	return texts
}

// RoutesByPrecedence returns the routes of a package in an order that gives them the same precedence in another
// installation. There, the first of two equally specific routes is the older one.
func RoutesByPrecedence(p *catalog.Package) []catalog.Route {
	olderFirst := func(a, b catalog.Route) int {
		return (&Rule{Route: &a, Package: p}).compare(&Rule{Route: &b, Package: p})
	}
	if p.FirstMatch || slices.IsSortedFunc(p.Routes, olderFirst) {
		return p.Routes
	}

	places := map[tie][]int{}
	for _, r := range compilePackage(p, nil) {
		places[r.tie()] = append(places[r.tie()], int(r.ord))
	}

	routes := slices.Clone(p.Routes)
	for _, at := range places {
		sortPlaces(routes, at, olderFirst)
	}
	return routes
}
