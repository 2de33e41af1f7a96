package routing

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
)

// describeOrigins names the origins that were passed over, and says whether the client gets a mirror.
func (x *explainer) describeOrigins() {
	r := x.subject.Rule
	if r == nil || r.Route != nil && x.rq.steps.chosen == "" {
		return
	}

	mirrors, origins := r.Mirrors(), r.Origins()
	general := len(origins) - len(mirrors)
	if general <= 0 {
		return
	}

	var order []int // indexes into origins: the client's mirrors, then the general origins
	client := x.question.Client
	if client != nil {
		for _, i := range catalog.MirrorsFor(nil, mirrors, *client) {
			order = append(order, general+int(i))
		}
	}
	hasMirror := len(order) > 0
	for i := range general {
		order = append(order, i)
	}

	chosen := x.describePassedOver(origins, order)
	if len(mirrors) == 0 {
		return
	}

	ending := "."
	if r.Route == nil { // the explanation may have no Location, so name the origin here
		ending = ": " + origins[chosen] + "."
	}
	switch {
	case client == nil:
		var places []string
		for _, mirror := range mirrors {
			places = append(places, mirror.For...)
		}
		x.Summary += " Clients from " + strings.Join(places, ", ") + " get a mirror."
	case chosen >= general:
		x.Summary += " This client gets the mirror for " + strings.Join(mirrors[chosen-general].For, ", ") + ending
	case hasMirror:
		x.Summary += " So this client gets the general origin" + ending
	case client.Addr.IsValid() && client.Country == "":
		x.Summary += " No mirror is for this client, whose country is unknown."
	default:
		x.Summary += " No mirror is for this client."
	}

	hasNetworks := x.rq.gateway.opts.HasNetworks
	askedByPlace := client != nil && !client.Addr.IsValid()
	if askedByPlace && hasNetworks != nil && !hasNetworks() {
		x.Summary += " But this node has no network database, so it doesn't know which clients are there."
	}
}

// describePassedOver names the known problems of origins, and returns the index of the origin that the client gets. For a route,
// that is the one that the gateway has chosen. Other handlers don't tell, so it is the first without a known problem.
func (x *explainer) describePassedOver(origins []string, order []int) (chosen int) {
	isRoute := x.subject.Rule.Route != nil
	for _, i := range order {
		location := origins[i]
		if isRoute {
			location, _, _ = x.rq.match.Expand(i) // the empty URL is never chosen
		}

		host, problem := x.problemOf(location)
		if problem != "" {
			x.Summary += " " + host + " " + problem + "."
		}
		if isRoute && location == x.rq.steps.chosen || !isRoute && problem == "" {
			return i
		}
	}
	return order[0]
}

// problemOf returns the host of a URL or registry, and the known reason why clients aren't sent there, or "".
func (x *explainer) problemOf(location string) (host, problem string) {
	r, origins := x.subject.Rule, x.rq.gateway.opts.Origins

	scheme, rest, isURL := strings.Cut(location, "://")
	if !isURL {
		scheme, rest = "https", location
		if x.subject.Image != "" && r.UsesPlainHTTP() {
			scheme = "http"
		}
	}
	host = rest[:strings.IndexAny(rest+"/", "/?#")]

	packageID := ""
	if r.Package != nil {
		packageID = r.Package.ID
	}
	if origins.Lacks(packageID, location) {
		return host, "lacks this file"
	}
	return host, origins.Problem(packageID, origin.At(scheme, container.RegistryHost(host)))
}
