package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/admin"
	"github.com/tallygate/tallygate/node/datadir"
	"github.com/tallygate/tallygate/node/datadir/restore"
	"github.com/tallygate/tallygate/node/internal/lifecycle"
	"github.com/tallygate/tallygate/node/internal/traces"
	"github.com/tallygate/tallygate/node/server"
	"github.com/tallygate/tallygate/node/status/probe"
	"github.com/tallygate/tallygate/node/version"
	"github.com/tallygate/tallygate/routing/address"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
	"github.com/tallygate/tallygate/routing/source"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/table/publish"
	"github.com/tallygate/tallygate/routing/tools/draft"
	"github.com/tallygate/tallygate/routing/unmatched"
)

// Start starts the node and returns once it serves requests. If it fails, it stops what it has started. Parts
// are created in the order in which they depend on each other.
func (n *Node) Start(ctx context.Context) (err error) {
	n.started = time.Now()
	n.stack = lifecycle.New(n.component("lifecycle"))
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Stop())
		}
	}()

	// The data directory, and the node's identity in it.
	dir := n.settings.DataDir
	lock, err := datadir.Lock(dir)
	if err != nil {
		return err
	}
	n.stack.Push("data directory", func(context.Context) error { return lock.Close() })
	if err := restore.CheckFinished(dir); err != nil {
		return err
	}
	if err := portsFree(n.settings); err != nil {
		return err
	}
	if n.id, err = datadir.NodeID(dir); err != nil {
		return err
	}

	tracer, err := traces.New(ctx, traces.Node{Name: n.settings.Name, Region: n.settings.Region, Version: version.Version}, n.component("traces"))
	if err != nil {
		return fmt.Errorf("traces: %w", err)
	}
	n.stack.Push("traces", tracer.Close)

	// Recorded events. This part opens first and closes last, because all others record events.
	if err := n.openAnalytics(); err != nil {
		return err
	}

	// The routing table, its origins, and the catalog from which it is built.
	n.origins = origin.New(origin.Options{
		AllowPrivate: n.settings.AllowPrivate, RootCAs: n.settings.OriginCAs, Around: tracer.Transport, Logger: n.logger, Registerer: n.registry,
	})
	n.latest = latest.New(n.origins.Transport(), filepath.Join(n.settings.DataDir, "latest.json"), n.component("latest"))
	n.stack.Push("latest versions", n.latest.Close)
	n.publisher = publish.New(table.Options{
		BaseDomain: n.settings.BaseDomain,
		Reserved: func(a *catalog.Address, path string) bool {
			return address.Reserved(n.settings.SignIn.AdminURL, a, path)
		},
		Latest:  func(m *table.Match) (string, error) { return n.latest.Resolve(context.Background(), m) },
		Located: n.hasNetworkDatabase,
		Problem: func(packageID, scheme, host string) string {
			return n.origins.Problem(packageID, origin.At(scheme, container.RegistryHost(host)))
		},
	}, n.component("publish"), n.registry, n.hook)
	if err := n.openCluster(); err != nil {
		return err
	}
	n.access = n.newAccess()
	n.newReleases()

	// The gateway's parts: images, Python packages, and the base domain's own pages.
	index := n.newPythonIndex()
	n.newContainers()
	n.withdrawals = &withdraw.Finder{Lists: n.releases, Python: index.Files, Tags: n.images.Tags, Digest: n.images.Digest, Downloads: n.downloadsByVersion}
	regions, err := n.newRegions()
	if err != nil {
		return err
	}
	base, front, err := n.newBase(regions)
	if err != nil {
		return err
	}
	n.proxies = source.NewProxies(source.New(n.settings.Proxies), n.logger)
	n.supervise("routing actors", n.publisher, n.origins, n.newFileChecks())
	n.supervise("cluster actors", n.cluster.Services()...)
	n.supervise("access actors", n.access)

	// A node with a catalog opens its listeners when it can serve it. One that joins for the
	// first time opens them earlier, to report that it is not ready.
	known := n.cluster.Known()
	if known {
		if err := n.serveCatalog(ctx); err != nil {
			return err
		}
	}

	// Certificates and domains. The leader's duties for them wait for this.
	connections := n.newConnLimit()
	if n.certs, err = n.newCertificates(); err != nil {
		return err
	}
	n.issuer = n.newIssuer()
	n.domains = n.newDomains()
	n.address = n.newAddress()
	close(n.issuing)

	// The listeners. Those for operators get their handlers below, when the API exists.
	unmatched := new(unmatched.Counter)
	gateway, err := n.newGateway(index, base, front, unmatched)
	if err != nil {
		return err
	}
	plain := server.Options{
		Name: "gateway", Network: "tcp", Address: n.settings.GatewayListen,
		Handler: gateway, Logger: n.component("gateway"), Hook: n.hookAt("gateway "), Patience: clientPatience, ConnLimit: connections,
		Balancers: n.settings.Balancers,
	}
	n.gateway = server.New(plain)
	n.secure = n.newSecureGateway(gateway, connections)
	n.later = n.newLaterListeners(plain)
	n.admin = server.New(server.Options{
		Name: "admin", Network: "tcp", Address: n.settings.AdminListen,
		Logger: n.component("admin"), Hook: n.hookAt("admin "),
	})
	if n.adminTLS, err = n.newSecureAdmin(); err != nil {
		return err
	}
	socketPath, err := filepath.Abs(filepath.Join(dir, "admin.sock"))
	if err != nil {
		return err
	}
	n.socket = server.New(server.Options{
		Name: "socket", Network: "unix", Address: socketPath, Mode: 0o600,
		Logger: n.component("admin"), Hook: n.hookAt("socket "),
	})
	for _, s := range n.servers() {
		if err := s.Bind(); err != nil {
			return err
		}
	}

	// The API and the admin pages, which use it.
	n.prober = probe.New(probe.Options{
		Targets: n.gatewayTargets, BaseDomain: n.settings.BaseDomain, Balancers: n.settings.Balancers, OnRound: regions.Record, Logger: n.component("probe"),
	})
	n.operations = n.newOperations(unmatched)
	n.newProblems()
	n.newNotifications()
	var api *admin.API
	pages, err := n.newPages(pageParts{
		api:     func(session string) http.Handler { return api.Session(session) },
		badges:  base,
		origins: &draft.Origins{Images: n.images, Python: index, Transport: n.origins.Transport()},
	})
	if err != nil {
		return err
	}
	transfers, err := n.newTransfer()
	if err != nil {
		return err
	}
	api = admin.New(admin.Options{
		Options: n.apiOptions(), Transfer: transfers,
		Access: n.access, Routes: n.routes(), SQL: n.analytics.SQL(),
		Status: n.Status, Ready: n.Ready, Pages: pages, Cluster: clusterAdmin{n.cluster, n}, Backups: backups{n}, Sealer: n.cluster.Sealer(), Apt: n.apt, Certificates: n.certs, Served: n.served, RegistryProblems: n.registryProblems, OriginTransport: n.origins.Transport(), Session: n.sessionSecret,
		Gatherer: n.registry, Address: n.address, BaseURL: n.publicURL, ListenerURL: n.adminURL, Origin: n.settings.SignIn.Origin,
	})
	limited := admin.Limit(n.settings.RequestsPerSource, n.settings.Proxies, api.Remote())
	below := func(prefix string) http.Handler {
		return server.AbortStalled(tracer.Handler("admin", n.proxies.Handler(admin.Below(prefix, limited))))
	}
	remote := below(n.settings.SignIn.Prefix)
	for _, s := range n.gateways() {
		s.SetHandler(n.newMiddleware(below(address.AdminPath), tracer).wrap(gateway))
	}
	n.admin.SetHandler(remote)
	if n.adminTLS != nil {
		n.adminTLS.SetHandler(remote)
	}
	n.socket.SetHandler(api.Local())

	// Serve, and tell the other nodes.
	var listeners []suture.Service
	for _, s := range n.servers() {
		listeners = append(listeners, s)
	}
	for _, l := range n.later {
		listeners = append(listeners, l)
	}
	n.supervise("listeners", listeners...)
	n.stack.Push("operators' requests", n.drain(operatorTime, n.admin, n.adminTLS, n.socket))
	n.stack.Push("clients' requests", n.drain(clientTime, n.gateways()...))
	n.stack.Push("what has no end", func(context.Context) error {
		n.analytics.EndFeed()
		n.imports.Stop()
		return nil
	})
	n.announce()
	n.supervise("gateway probes", n.prober)
	if !known {
		if err := n.serveCatalog(ctx); err != nil {
			return err
		}
	}
	// Not earlier: without a catalog, it would respond that the names don't exist.
	if err := n.serveNames(); err != nil {
		return err
	}
	n.addressChanged()
	n.stack.Push("leadership", n.handOver)

	if n.cluster.Alone() {
		if err := n.firstOperator(ctx); err != nil {
			return err
		}
	}
	if d := n.cluster.View().ServingDomain(n.baseDomain()); d != nil && !n.cluster.View().Address().Has(d.Name) {
		n.logger.Error("a domain is not served because it is also this node's --base-domain; choose another --base-domain, or another domain for its packages", "domain", d.Name, "owner", d.Owner)
	}
	n.logger.Info("ready",
		"version", version.Version, "region", n.settings.Region,
		"gateway", n.GatewayAddress(), "gateway_tls", n.GatewayTLSAddress(), "admin", n.adminURL(),
		"catalog_version", n.cluster.View().Version(), "elapsed", time.Since(n.started))
	return nil
}

func (n *Node) hookAt(prefix string) func(string) {
	if n.hook == nil {
		return nil
	}
	return func(point string) { n.hook(prefix + point) }
}

// adminURL returns the URL of the admin listener for browsers.
func (n *Node) adminURL() string {
	if url := n.settings.SignIn.AdminURL; url != "" {
		return url
	}
	if n.adminTLS != nil {
		return "https://" + reachable(n.AdminTLSAddress())
	}
	return "http://" + reachable(n.AdminAddress())
}

// reachable returns an address that works in a browser; a wildcard address doesn't.
func reachable(address string) string {
	if a, err := netip.ParseAddrPort(address); err == nil && a.Addr().IsUnspecified() {
		return "localhost:" + strconv.Itoa(int(a.Port()))
	}
	return address
}

// serveCatalog waits until requests are routed by the catalog. On a single node, this includes the file of
// --manifest, so that it already applies to the first request. In a cluster, the file is imported later,
// because there may be no leader now.
func (n *Node) serveCatalog(ctx context.Context) error {
	if err := n.cluster.Joined(ctx); err != nil {
		return err
	}
	if err := n.publisher.Wait(ctx, n.cluster.View().Version()); err != nil {
		return fmt.Errorf("wait for the routing table: %w", err)
	}
	if n.cluster.Alone() {
		return n.importManifest(ctx)
	}
	if n.settings.Manifest != "" {
		n.supervise("manifest", manifestImport{n})
	}
	return nil
}

// manifestImport applies --manifest as soon as the cluster accepts changes.
type manifestImport struct{ n *Node }

// String returns the actor's name for the supervisor's log.
func (manifestImport) String() string { return "manifest import" }

// Serve applies the manifest. After an error, the supervisor waits and tries again.
func (m manifestImport) Serve(ctx context.Context) error {
	if err := m.n.cluster.CatchUp(ctx); err != nil {
		return fmt.Errorf("import %s: %w", m.n.settings.Manifest, err)
	}
	if err := m.n.importManifest(ctx); err != nil {
		return err
	}
	return suture.ErrDoNotRestart
}

// firstOperator creates the first operator in an empty catalog, with the token from the environment or with a
// one-time link in the log.
func (n *Node) firstOperator(ctx context.Context) error {
	actor := catalog.Actor{Kind: "node", Name: n.settings.Name, Operator: true}
	if n.cluster.View().UserByName(access.OperatorName) != nil {
		return nil
	}
	if token := n.settings.AdminToken; token != "" {
		return n.access.AddToken(ctx, actor, access.OperatorName, "TALLYGATE_ADMIN_TOKEN", token, admin.AllScopes, time.Time{})
	}
	secret, expires, err := n.access.NewSignInLink(ctx, actor, access.OperatorName)
	if err != nil {
		return err
	}
	n.firstLink = admin.LinkURL(n.adminURL(), secret)
	n.logger.Log(ctx, n.linkLevel, "open this single-use link to create the first operator", "link", n.firstLink, "until", expires)
	return nil
}

// importManifest applies --manifest, as `tallygate apply --format manifest` would.
func (n *Node) importManifest(ctx context.Context) error {
	path := n.settings.Manifest
	if path == "" {
		return nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	applied, err := admin.Apply(ctx, admin.ApplyOptions{
		Users:   true,
		Catalog: n.cluster, BaseDomain: n.settings.BaseDomain,
		Name: filepath.Base(path), Data: data, Manifest: true, Owner: n.settings.ManifestOwner,
		Actor: catalog.Actor{Kind: "node", Name: n.settings.Name, Operator: true},
	})
	if err != nil {
		return fmt.Errorf("import %s: %w", path, err)
	}
	n.logger.Info("manifest imported", "changes", len(applied.Plan.Changes), "unchanged", applied.Plan.Unchanged)
	return nil
}
