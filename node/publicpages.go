package node

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/history"
	"github.com/tallygate/tallygate/node/status/probe"
	"github.com/tallygate/tallygate/node/status/uptime"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/badge/serve"
	"github.com/tallygate/tallygate/ui/front"
	"github.com/tallygate/tallygate/ui/operate"
	"github.com/tallygate/tallygate/ui/page"
)

// newBadges returns the handler of download badges.
func (n *clusterLayer) newBadges() (*serve.Badges, error) {
	names := new(history.FormerNames)
	return serve.New(serve.Options{
		Catalog:    func() serve.Catalog { return badgeCatalog{n.cluster.View(), names} },
		Reports:    n.analytics.Reports(),
		Counters:   n.releases.publicCounts.Of,
		Partial:    func() bool { return n.analytics.ReportsLack().Any() },
		File:       filepath.Join(n.settings.DataDir, "badges.json"),
		Logger:     n.logger,
		Registerer: n.registry,
	})
}

// badgeCatalog implements [serve.Catalog].
type badgeCatalog struct {
	*catalog.View
	names *history.FormerNames
}

func (c badgeCatalog) PackageByFormerName(owner string, typ catalog.PackageType, name string) *catalog.Package {
	return c.names.Package(c.View, owner, typ, name)
}

// newBase returns the handler for the base domain: badges of packages and what they collect, the status page, and health checks.
func (n *gatewayLayer) newBase(badges *serve.Badges, public *front.Pages, regions *uptime.Service) *http.ServeMux {
	mux := http.NewServeMux()
	badges.Register(mux)
	public.Register(mux)
	ui.RegisterStatus(mux, operate.StatusOptions{Name: n.baseDomain, Service: regions.Service, Logger: n.logger})

	mux.HandleFunc("GET "+probe.Path, probe.Answer)
	mux.HandleFunc("GET /readyz", n.answerReady)
	mux.HandleFunc("OPTIONS "+probe.Path, probe.Answer) // HAProxy's default method
	mux.HandleFunc("OPTIONS /readyz", n.answerReady)
	return mux
}

// baseServes reports whether the handler of the base domain takes precedence over the owner who is served at the
// gateway's address.
func baseServes(base *http.ServeMux, r *http.Request) bool {
	path := r.URL.Path
	if strings.HasPrefix(path, "/assets/") {
		return page.IsAsset(path)
	}

	// Rule out most paths cheaply first, because a lookup in the mux costs more than serving a redirect.
	isOfPackage := strings.Contains(path, "-badge/") || strings.HasPrefix(path, page.CollectedDataPath)
	mayMatch := isOfPackage || path == "/status" || path == probe.Path || path == "/readyz"
	if !mayMatch {
		return false
	}
	_, pattern := base.Handler(r)
	return pattern != ""
}

// newFront returns the public pages at the root of owners' hosts, and about what packages collect.
func (n *gatewayLayer) newFront(badges *serve.Badges) *front.Pages {
	return ui.NewFront(front.Options{
		Catalog:   n.cluster.View,
		Gateway:   n.publicGateway,
		Recording: n.recording,
		Downloads: badges.Downloads,
	}, n.logger)
}

// publicGateway returns the listener for commands that users copy from pages: HTTPS if enabled, because image
// clients require it.
func (n *gatewayLayer) publicGateway() page.Gateway {
	g := page.Gateway{BaseDomain: n.settings.BaseDomain, Scheme: "http", Table: n.publisher.Table, Lists: n.releases.lists, Contents: n.contents}
	port, defaultPort := portText(n.GatewayAddress()), "80"
	if n.gatewayHTTPS != nil {
		g.Scheme = "https"
		port, defaultPort = portText(n.GatewayTLSAddress()), "443"
	}

	if port != defaultPort {
		g.Port = port
	}
	return g
}

// pixelBase returns the base domain for the URLs of pixels. Below localhost, it adds the gateway's port, because no proxy there
// forwards the default port to the gateway.
func (n *gatewayLayer) pixelBase() string {
	base := n.baseDomain()
	if strings.HasSuffix(base, ".localhost") {
		return net.JoinHostPort(base, portText(n.GatewayAddress()))
	}
	return base
}

// hasNetworkDatabase reports whether this node can look up addresses.
func (n *storageLayer) hasNetworkDatabase() bool {
	return slices.ContainsFunc(n.analytics.Networks().Status(), func(d geo.Database) bool { return d.Type != "" })
}

// recording returns how this node records downloads, for the front pages.
func (n *clusterLayer) recording() front.Recording {
	s := n.settings
	namesNetworks := n.cluster.View().Count(catalog.KindNetwork) > 0
	return front.Recording{
		Retention: n.analytics.Retention(),
		Exported:  s.Export.To != "",
		Archived:  n.isArchived(),
		Located:   n.hasNetworkDatabase() || namesNetworks,
		Proxied:   len(s.Proxies)+len(s.Balancers) > 0,

		ArchiveRetention: n.archiveRetention(),
	}
}

// archiveRetention returns the longest time for which the archive of any node keeps events beyond its node's retention, or nil.
func (n *clusterLayer) archiveRetention() *time.Duration {
	started := n.serving.get()
	if started == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // afterwards, the last known answer is used
	defer cancel()
	return started.problems.ArchiveRetention(ctx)
}
