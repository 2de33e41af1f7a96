package node

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/transfer"
	"github.com/tallygate/tallygate/node/status/operations"
	"github.com/tallygate/tallygate/node/status/probe"
	"github.com/tallygate/tallygate/node/status/uptime"
	"github.com/tallygate/tallygate/node/version"
	"github.com/tallygate/tallygate/routing/address"
	"github.com/tallygate/tallygate/routing/source"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/table/publish"
	"github.com/tallygate/tallygate/routing/tools/draft"
	"github.com/tallygate/tallygate/routing/unmatched"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/badge/serve"
	"github.com/tallygate/tallygate/ui/figures"
	"github.com/tallygate/tallygate/ui/front"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/moves"
	"github.com/tallygate/tallygate/ui/operate"
	"github.com/tallygate/tallygate/ui/page"
)

// newOperations returns the source of data about the cluster for operators' pages.
func (n *Node) newOperations(unmatched *unmatched.Counter) *operations.Operations {
	return operations.New(operations.Options{
		ID: n.id, Name: n.settings.Name, BaseDomain: n.settings.BaseDomain,
		Cluster: n.cluster, Analytics: n.analytics, Gateways: n.prober.Gateways, Unmatched: unmatched, Origins: n.origins,
		Certificates: n.certs, Domains: n.domains, Address: n.address,
		HTTPS: n.secure != nil, BehindProxy: len(n.settings.Proxies) > 0, Issues: len(n.settings.ACME.Directories) > 0,
		Authorities: n.settings.OriginCAs, Certificate: n.certificateOf, Drain: n.setDraining, Observed: n.observed, Logger: n.logger,
	})
}

// pageParts are parts that only the admin pages and the gateway need.
type pageParts struct {
	api     func(session string) http.Handler
	badges  http.Handler
	origins *draft.Origins
}

// newPages returns the admin pages.
func (n *Node) newPages(parts pageParts) (http.Handler, error) {
	gateway, err := n.publicGateway()
	if err != nil {
		return nil, err
	}
	sources := source.New(n.settings.Proxies)
	opts := ui.Options{
		Options: page.Options{
			Catalog:  n.cluster.View,
			CatchUp:  n.cluster.CatchUp,
			Access:   n.access,
			API:      parts.api,
			Secure:   n.secureCookies(),
			Origin:   n.settings.SignIn.Origin,
			Prefix:   n.settings.SignIn.Prefix,
			Problems: n.recentProblems,
			Gateway:  gateway,
			FirstRun: n.asksForAddress,
			Version:  version.Version,
			Credits:  n.analytics.Networks().Credits,
			Logger:   n.logger,
		},
		Figures: figures.Options{
			Reports:  n.analytics.Reports(),
			Exports:  n.analytics.Exports(),
			Live:     n.analytics,
			Setup:    n.operations,
			Counters: publiccounts.New(n.counters).Of, CountersOff: !n.settings.PublicCounts,
		},
		Manage: manage.Options{
			Editor:    api.NewEditor(api.Options{Catalog: n.cluster, Check: n.routes().Check, BaseDomain: n.settings.BaseDomain}),
			Table:     n.publisher.Table,
			Locate:    n.analytics.Enricher().Locate,
			Origins:   parts.origins,
			Domains:   n.domains,
			Notify:    n.notify,
			Badges:    parts.badges,
			PixelBase: n.pixelBase,
			Address:   func(r *http.Request) netip.Addr { return sources.Resolve(r).Addr },
		},
		Moves:    moves.Options{Registries: n.images, Reports: n.analytics.Reports()},
		Releases: n.withdrawals,
		Apt:      n.apt,
		Operate:  operate.Options{Cluster: n.operations, Problems: n.problems, SQL: n.analytics.SQL()},
	}
	// The pages of the admin listener don't depend on the address, so that a wrong one locks nobody out.
	listener := ui.New(opts)
	opts.Secure, opts.Prefix = true, address.AdminPath
	public := ui.New(opts)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if address.Arrived(r) {
			public.ServeHTTP(w, r)
			return
		}
		listener.ServeHTTP(w, r)
	}), nil
}

// publicGateway returns the listener for commands that users copy from pages: HTTPS if enabled, because image
// clients require it.
func (n *Node) publicGateway() (page.Gateway, error) {
	g := page.Gateway{BaseDomain: n.settings.BaseDomain, Scheme: "http", Table: n.publisher.Table}
	address, usual := n.GatewayAddress(), "80"
	if n.secure != nil {
		g.Scheme, address, usual = "https", n.GatewayTLSAddress(), "443"
	}
	_, port, err := net.SplitHostPort(address)
	if port != usual {
		g.Port = port
	}
	return g, err
}

// pixelBase returns the base domain of pixels. Below localhost, nothing in front of the gateway
// has the default port.
func (n *Node) pixelBase() string {
	base := n.baseDomain()
	if strings.HasSuffix(base, ".localhost") {
		return net.JoinHostPort(base, portText(n.GatewayAddress()))
	}
	return base
}

// newRegions returns the recorder of each region's availability, for the status page.
func (n *Node) newRegions() (*uptime.Service, error) {
	log, err := uptime.Open(filepath.Join(n.settings.DataDir, "uptime"), n.component("uptime"))
	if err != nil {
		return nil, err
	}
	n.stack.Push("uptime", func(context.Context) error { log.Save(); return nil })
	peers, client := n.cluster.RPC()
	regions := uptime.NewService(uptime.Options{
		Log: log, Members: n.cluster.Roster, RPC: peers, Client: client,
		Gateways: func() map[string]probe.Gateway { return n.prober.Gateways() },
	})
	n.supervise("service status", regions)
	return regions, nil
}

// newBase returns the handler for the base domain: badges of packages, the status page, and health checks.
func (n *Node) newBase(regions *uptime.Service) (base *http.ServeMux, front func(*table.Host) http.Handler, err error) {
	badges, err := serve.New(serve.Options{
		Catalog: func() serve.Catalog { return n.cluster.View() },
		Reports: n.analytics.Reports(), Partial: func() bool { return n.analytics.ReportsLack() != "" },
		File:   filepath.Join(n.settings.DataDir, "badges.json"),
		Logger: n.logger, Registerer: n.registry,
	})
	if err != nil {
		return nil, nil, err
	}
	n.supervise("badge actors", badges)
	mux := http.NewServeMux()
	badges.Register(mux)
	mux.HandleFunc("GET "+probe.Path, probe.Answer)
	mux.HandleFunc("GET /readyz", n.answerReady)
	mux.HandleFunc("OPTIONS "+probe.Path, probe.Answer) // HAProxy's default method
	mux.HandleFunc("OPTIONS /readyz", n.answerReady)
	ui.RegisterStatus(mux, operate.StatusOptions{Name: n.baseDomain, Service: regions.Service, Logger: n.logger})
	return mux, n.newFront(badges), nil
}

// baseServes reports whether the handler of the base domain takes precedence over the owner who is served at the
// gateway's address.
func baseServes(base *http.ServeMux, r *http.Request) bool {
	// Asking the mux for every path would cost more than a redirect.
	switch path := r.URL.Path; {
	case strings.HasPrefix(path, "/assets/"):
		return page.IsAsset(path)
	case strings.Contains(path, "-badge/"), path == "/status", path == probe.Path, path == "/readyz":
		_, pattern := base.Handler(r)
		return pattern != ""
	}
	return false
}

// newFront returns the public pages at the root of owners' hosts.
func (n *Node) newFront(badges *serve.Badges) func(*table.Host) http.Handler {
	pages := ui.NewFront(front.Options{
		Catalog: n.cluster.View,
		Gateway: func() page.Gateway {
			g, _ := n.publicGateway() // the listener is open if it serves a page
			return g
		},
		Recording: n.recording,
		Downloads: badges.Downloads,
	}, n.logger)
	return func(h *table.Host) http.Handler { return pages.Of(h.Name(), h.Owner()) }
}

// hasNetworkDatabase reports whether this node can look up addresses.
func (n *Node) hasNetworkDatabase() bool {
	return slices.ContainsFunc(n.analytics.Networks().Status(), func(d geo.Database) bool { return d.Type != "" })
}

// recording returns how this node records downloads, for the front pages.
func (n *Node) recording() front.Recording {
	s, located := n.settings, n.hasNetworkDatabase()
	for range n.cluster.View().Networks() {
		located = true
		break
	}
	return front.Recording{
		Retention: s.Retention, Exported: s.Export.To != "", Archived: s.ArchiveURL != "",
		Located: located, Proxied: len(s.Proxies)+len(s.Balancers) > 0,
	}
}

// apiOptions returns the parts of the node that the API answers from.
func (n *Node) apiOptions() api.Options {
	return api.Options{
		Catalog: n.cluster, CatchUp: n.cluster.CatchUp, Check: n.routes().Check,
		Table: n.publisher.Table, Locate: n.analytics.Enricher().Locate, Origins: n.origins.Health, Problem: n.cluster.StuckDuties, Problems: n.problems.List, Reports: n.analytics.Reports(),
		Domains: n.domains, Notifications: n.notify, Counters: publiccounts.New(n.counters).Of, OrganizationsPerUser: n.settings.OrganizationsPerUser,
		Releases: n.withdrawals, Document: transfer.Document, BaseDomain: n.settings.BaseDomain, AdminURL: n.settings.SignIn.AdminURL, Site: n.publicURL, Version: version.Version, Logger: n.component("api"),
	}
}

// routes checks routes before they are stored.
func (n *Node) routes() publish.Checker {
	return publish.Checker{Table: n.publisher.Table, Port: n.isGatewayPort}
}

// isGatewayPort reports whether the gateway listens on a port.
func (n *Node) isGatewayPort(port string) bool {
	return strings.HasSuffix(n.GatewayAddress(), ":"+port) || strings.HasSuffix(n.GatewayTLSAddress(), ":"+port)
}

// newAccess returns the control that signs users in.
func (n *Node) newAccess() *access.Control {
	opts := access.Options{
		Catalog: n.cluster, Refresh: n.cluster.Refresh, Confirmed: &n.confirmed, Sealer: n.cluster.Sealer(), Logger: n.component("access"), Registerer: n.registry,
	}
	if o := n.settings.SignIn.OIDC; o != nil {
		opts.Provider = access.NewProvider(access.ProviderOptions{
			Issuer: o.Issuer, ClientID: o.ClientID, ClientSecret: o.ClientSecret, TrustEmail: o.TrustEmail,
			RedirectURL: func() string { return n.publicURL() + "/sign-in/openid/return" },
		})
	}
	return access.New(opts)
}

// secureCookies reports whether browsers reach the admin pages over TLS, possibly through a
// proxy.
func (n *Node) secureCookies() bool {
	return strings.HasPrefix(n.settings.SignIn.AdminURL, "https:")
}

// sessionSecret returns the session's secret from a request.
func (n *Node) sessionSecret(r *http.Request) string {
	if address.Arrived(r) {
		return page.SessionSecret(r, true, address.AdminPath)
	}
	return page.SessionSecret(r, n.secureCookies(), n.settings.SignIn.Prefix)
}
