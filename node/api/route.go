package api

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/table"
)

// Route is a route of a file or event package.
type Route struct {
	ID           string     `json:"id"`
	IncomingPath string     `json:"incoming_path"`
	OutgoingURL  *string    `json:"outgoing_url" nullable:"true" doc:"URL to redirect to. Null: requests are counted and get status 200"`
	Owner        string     `json:"owner"`
	PackageID    string     `json:"package_id"`
	CreatedAt    Time       `json:"created_at"`
	Links        RouteLinks `json:"_links"`

	Kind            catalog.RouteKind `json:"kind" enum:"template,regexp,catch-all,check"`
	RedirectStatus  int               `json:"redirect_status,omitempty"`
	FailoverOrigins []string          `json:"failover_origins,omitempty"`
	Mirrors         []Mirror          `json:"mirrors,omitempty"`
	PlatformURLs    map[string]string `json:"platform_urls,omitempty" doc:"Outgoing URLs for clients on linux, macos or windows"`
	Version         string            `json:"version,omitempty" doc:"What fills {version} in the outgoing URL: latest, or a series"`
	AlwaysProxy     bool              `json:"always_proxy,omitempty" doc:"Whether the gateway sends small files itself"`
	Counts          *bool             `json:"counts,omitempty" doc:"Whether requests count as downloads. Absent: the name of the file decides"`
	Counting        string            `json:"counting,omitempty" doc:"Which requests count as downloads, in words. Only for file packages"`
	LatestVersion   string            `json:"latest_version,omitempty" doc:"With kind check: the newest version. Absent: the newest version of the package's files"`
	Domain          string            `json:"domain,omitempty" doc:"Domain that the route is limited to"`
}

// Mirror is an origin for certain clients.
type Mirror struct {
	For    []string `json:"for" nullable:"false" doc:"Countries (CN), regions (europe), networks (AS64500, 192.0.2.0/24) or the company_domain of networks in the catalog"`
	Origin string   `json:"origin" doc:"Outgoing URL of a route, URL of a package index, or registry with an optional repository"`
}

func showMirrors(list []catalog.Mirror) []Mirror {
	return slicesx.Map(list, func(m catalog.Mirror) Mirror { return Mirror(m) })
}

func mirrorsOf(list []Mirror) []catalog.Mirror {
	return slicesx.Map(list, func(m Mirror) catalog.Mirror { return catalog.Mirror(m) })
}

// RouteLinks lead to a route.
type RouteLinks struct {
	Self string `json:"self"`
}

// NewRoute is the request body to create or replace a route.
type NewRoute struct {
	IncomingPath    *string  `json:"incoming_path,omitempty" nullable:"true"`
	OutgoingURL     *string  `json:"outgoing_url,omitempty" nullable:"true" doc:"URL to redirect to. Null or absent: requests are counted and get status 200"`
	Kind            string   `json:"kind,omitempty" doc:"template, regexp, catch-all, or check: update checks of installed programs, which count as active installations"`
	RedirectStatus  int      `json:"redirect_status,omitempty" doc:"301, 302, 307 or 308. Default: 302 for GET, 307 for other methods"`
	FailoverOrigins []string `json:"failover_origins,omitempty" doc:"Further outgoing URLs, tried in order while the previous ones are down"`
	Mirrors         []Mirror `json:"mirrors,omitempty" doc:"Outgoing URLs that certain clients use before the others"`
	Counts          *bool    `json:"counts,omitempty" nullable:"true" doc:"Whether requests count as downloads. Absent or null: the name of the file decides"`
	LatestVersion   string   `json:"latest_version,omitempty" doc:"With kind check: the newest version. Default: the newest version of the package's files"`
	Domain          string   `json:"domain,omitempty" doc:"Limit the route to this domain of the package. Default: all its domains"`

	PlatformURLs map[string]string `json:"platform_urls,omitempty" doc:"Outgoing URLs for clients on linux, macos or windows, in place of all others"`
	Version      string            `json:"version,omitempty" doc:"Fills {version} in the outgoing URL: latest, the newest of a series such as 1.4, or of the series in a variable such as {series}"`
	AlwaysProxy  bool              `json:"always_proxy,omitempty" doc:"Send the origin's file instead of a redirect, if it is small"`
}

var routeCodes = []string{
	"not-a-file-package", "outgoing-url-invalid-url-template", "outgoing-url-must-be-absolute", "outgoing-url-must-not-be-empty",
	"incoming-path-invalid-url-template", "incoming-path-must-be-relative", "incoming-path-must-not-be-empty",
	"incoming-path-must-start-with-slash", "incoming-path-missing-variables",
}

func (a *API) routes() {
	const tag, path = "Domains and routes", packagePath + "/routes"
	register(a, operation{method: http.MethodGet, subject: ofPackage, path: path, id: "getPackageRoutes", summary: "List the routes of a file or event package", tag: tag},
		func(c *Call, in *Paging) (*output[[]Route], error) {
			page, next := pageOf(slices.Values(c.pkg.Routes), func(r catalog.Route) string { return r.ID }, *in)
			return &output[[]Route]{ETag: etag(&c.pkg.Meta), Link: c.linkHeader(next), Body: slicesx.Map(page, func(r catalog.Route) Route { return c.showRoute(c.pkg, &r) })}, nil
		})
	register(a, operation{
		method: http.MethodPost, subject: ofPackage, path: path, id: "createPackageRoute", summary: "Add a route to a file or event package", tag: tag,
		status: http.StatusCreated, codes: routeCodes, conditional: true,
	}, func(c *Call, in *struct{ Body NewRoute }) (*output[Route], error) {
		b, id := &in.Body, catalog.NewID()
		p, err := packages.edit(c, func(p *catalog.Package) ([]catalog.Op, error) {
			p.Routes = append(slices.Clone(p.Routes), b.route(id))
			return nil, hasRoutes(p)
		})
		if err != nil {
			return nil, err
		}
		return c.routeOf(p, id)
	})
	register(a, operation{method: http.MethodGet, subject: ofPackage, path: path + "/{route_id}", id: "getPackageRoute", summary: "Get a route", tag: tag},
		func(c *Call, _ *none) (*output[Route], error) { return c.routeOf(c.pkg, c.PathValue("route_id")) })
	route := resource[catalog.Package, Route]{find: packages.find, put: packages.put, show: func(c *Call, p *catalog.Package) (shown Route) {
		if out, err := c.routeOf(p, c.PathValue("route_id")); err == nil {
			shown = out.Body
		}
		return shown
	}}
	update(a, route, operation{subject: ofPackage, path: path + "/{route_id}", id: "updatePackageRoute", summary: "Replace the fields of a route", tag: tag, ours: true, codes: routeCodes},
		func(c *Call, p *catalog.Package, b *NewRoute) ([]catalog.Op, error) {
			id := c.PathValue("route_id")
			i := slices.IndexFunc(p.Routes, func(r catalog.Route) bool { return r.ID == id })
			if i < 0 {
				return nil, notFound()
			}
			p.Routes = slices.Clone(p.Routes)
			p.Routes[i] = b.route(id)
			return nil, nil
		})
	register(a, operation{
		method: http.MethodDelete, subject: ofPackage, path: path + "/{route_id}", id: "deletePackageRoute", summary: "Delete a route. Its events are kept", tag: tag,
		codes: routeCodes[:1], conditional: true,
	}, func(c *Call, _ *none) (*none, error) {
		_, err := packages.edit(c, func(p *catalog.Package) ([]catalog.Op, error) {
			if err := hasRoutes(p); err != nil {
				return nil, err
			}
			before := len(p.Routes)
			p.Routes = slices.DeleteFunc(slices.Clone(p.Routes), func(r catalog.Route) bool { return r.ID == c.PathValue("route_id") })
			if len(p.Routes) == before {
				return nil, notFound()
			}
			return nil, nil
		})
		return nil, err
	})
}

func (b *NewRoute) route(id string) catalog.Route {
	return catalog.Route{
		ID: id, Kind: catalog.RouteKind(b.Kind).For(value(b.IncomingPath)), IncomingPath: value(b.IncomingPath), OutgoingURL: b.OutgoingURL,
		RedirectStatus: b.RedirectStatus, FailoverOrigins: b.FailoverOrigins, Mirrors: mirrorsOf(b.Mirrors),
		Counts: b.Counts, LatestVersion: strings.TrimSpace(b.LatestVersion), Domain: b.Domain,
		PlatformURLs: b.PlatformURLs, Version: strings.TrimSpace(b.Version), AlwaysProxy: b.AlwaysProxy,
	}
}

// routeOf returns a route of a package as a response.
func (c *Call) routeOf(p *catalog.Package, id string) (*output[Route], error) {
	i := slices.IndexFunc(p.Routes, func(r catalog.Route) bool { return r.ID == id })
	if i < 0 {
		return nil, notFound()
	}
	return &output[Route]{ETag: etag(&p.Meta), Body: c.showRoute(p, &p.Routes[i])}, nil
}

func (c *Call) showRoute(p *catalog.Package, r *catalog.Route) Route {
	return Route{
		ID: r.ID, IncomingPath: r.IncomingPath, OutgoingURL: r.OutgoingURL, Owner: p.Owner, PackageID: p.ID, CreatedAt: Time(r.CreatedAt),
		Links: RouteLinks{Self: c.url("/v2/packages", p.Owner, p.ID, "routes", r.ID)},
		Kind:  cmp.Or(r.Kind, catalog.TemplateRoute), RedirectStatus: r.RedirectStatus, FailoverOrigins: r.FailoverOrigins, Mirrors: showMirrors(r.Mirrors),
		Counts: r.Counts, Counting: c.countingOf(p)[r.ID], LatestVersion: r.LatestVersion, Domain: r.Domain,
		PlatformURLs: r.PlatformURLs, Version: r.Version, AlwaysProxy: r.AlwaysProxy,
	}
}

// countingOf returns [table.CountingOfRoutes]. It keeps the result for the other routes of a list.
func (c *Call) countingOf(p *catalog.Package) map[string]string {
	if c.countingFor != p {
		c.countingFor, c.counting = p, table.CountingOfRoutes(p)
	}
	return c.counting
}

func hasRoutes(p *catalog.Package) error {
	if p.Type == catalog.File || p.Type == catalog.Event {
		return nil
	}
	return invalid(catalog.CodeNotAFilePackage, "", "a "+string(p.Type)+" package has no routes")
}
