package serverconfig

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

// otherSlash returns the responses for a route's path with its trailing slash added or removed, if the gateway serves that variant
// only through [table.Host.OtherSlash]. It handles only routes that redirect and have no variables in their path.
func (w *writer) otherSlash(h *table.Host, r *table.Rule) []response {
	route := *r.Route
	redirects := route.OutgoingURL != nil && route.Kind != catalog.CheckRoute
	if !redirects || r.Kind == table.RegexpRule || strings.ContainsAny(route.IncomingPath, "{?") {
		return nil
	}

	folder, hadSlash := strings.CutSuffix(strings.TrimSuffix(route.IncomingPath, "*"), "/")
	route.Kind, route.IncomingPath = catalog.TemplateRoute, folder
	if !hadSlash {
		route.IncomingPath += "/"
	}

	var m table.Match
	if h.Match(route.IncomingPath, "", &m) || h.OtherSlash(route.IncomingPath, "", &m) == "" || m.Rule != r {
		return nil
	}

	if location, _, err := m.Location(0); err == nil {
		route.OutgoingURL = &location // without the * of a catch-all
	}

	list, _ := w.route(&table.Rule{Kind: table.TemplateRule, Package: r.Package, Route: &route}, withdrawalOfRoute(h, r)) // it fails only where the route itself does
	return list
}
