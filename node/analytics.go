package node

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/transfer/bucket"
	"github.com/tallygate/tallygate/analytics/transfer/exports"
	"github.com/tallygate/tallygate/analytics/transfer/imports"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/node/api/transfer"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

// errNotJoined is returned until this node has joined the cluster. Analytics start earlier, to record the
// first requests.
var errNotJoined = errors.New("this node has not joined its cluster yet")

// openAnalytics opens the spool and, on an analytics node, the store.
func (n *Node) openAnalytics() (err error) {
	n.analytics, err = analytics.Open(analytics.Options{
		Dir:         n.settings.DataDir,
		NodeID:      n.id,
		NodeName:    n.settings.Name,
		Region:      n.settings.Region,
		Store:       n.settings.Analytics,
		Country:     n.settings.Geo.Country,
		ASN:         n.settings.Geo.ASN,
		SpoolSync:   n.settings.SpoolSync,
		SpoolBytes:  n.settings.SpoolMaxBytes,
		StoreMemory: n.settings.AnalyticsMemory,
		Retention:   n.settings.Retention, ArchiveAfter: n.settings.ArchiveAfter,
		Archive: n.archiveOptions(),
		NATSURL: n.settings.NATS.URL, NATSCredentials: n.settings.NATS.Credentials, NATSReplicas: n.settings.NATS.Replicas,
		NATSCertificate: n.settings.NATS.Certificate, NATSKey: n.settings.NATS.Key,
		Cluster:    n.analyticsCluster(),
		Fault:      n.hook,
		Logger:     n.logger, // analytics adds its own component names
		Registerer: n.registry,
	})
	if err != nil {
		return err
	}
	n.stack.Push("analytics", n.analytics.Close)
	n.supervise("analytics actors", n.analytics.Services()...)
	return nil
}

// analyticsCluster adapts the cluster to the interface of package analytics.
func (n *Node) analyticsCluster() *analytics.Cluster {
	refuse := func(tls.ConnectionState) error { return errNotJoined }
	return &analytics.Cluster{
		Peers:  analyticsPeers{n},
		Caller: analyticsPeers{n},
		Voters: func() []string {
			if c := n.joined.Load(); c != nil {
				return c.Voters()
			}
			return nil
		},
		SaltHashes: peers.SaltHashes{Hash: n.saltHash, SetHash: n.setSaltHash},
		Announce: func(complete bool) {
			if c := n.joined.Load(); c != nil {
				c.SetEvents(complete)
			}
		},
		Format: n.format.Load,
		ClockAhead: func(ctx context.Context) (time.Duration, bool) {
			if c := n.joined.Load(); c != nil {
				return c.ClockOffset(ctx)
			}
			return 0, false
		},
		NATSListen: n.settings.Cluster.NATSListen,
		// Certificates are renewed, so each connection needs the current ones.
		ServerTLS: &tls.Config{
			MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert, VerifyConnection: refuse,
			GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
				c := n.joined.Load()
				if c == nil {
					return nil, errNotJoined
				}
				return c.ServerTLS(), nil
			},
		},
		Identify: func(state *tls.ConnectionState) (string, error) {
			identity, err := keys.PeerOf(state)
			return identity.ID, err
		},
		ClientTLS: func(node string) *tls.Config {
			if c := n.joined.Load(); c != nil {
				return c.ClientTLS(node)
			}
			return &tls.Config{MinVersion: tls.VersionTLS13, VerifyConnection: refuse}
		},
	}
}

// saltSecrets is the prefix of secrets with the hash of a month's salt.
const saltSecrets = "salt/"

func (n *Node) saltHash(month string) (hash []byte, version uint64) {
	c := n.joined.Load()
	secret := c.View().SecretByName(saltSecrets + month)
	if secret == nil {
		return nil, 0
	}
	hash, err := c.Sealer().Open(c.View(), secret.Name, secret.Sealed)
	if err != nil {
		hash = []byte("unreadable") // so that it is replaced
	}
	return hash, secret.Version
}

func (n *Node) setSaltHash(ctx context.Context, month string, hash []byte, version uint64) error {
	c := n.joined.Load()
	view := c.View()
	secret := &catalog.Secret{ID: catalog.NewID(), Name: saltSecrets + month}
	if before := view.SecretByName(secret.Name); before != nil {
		secret.ID = before.ID
	}
	var err error
	if secret.Sealed, err = c.Sealer().Seal(view, secret.Name, hash); err != nil {
		return err
	}
	ops := []catalog.Op{{Secret: secret, IfVersion: &version}}
	for old := range view.Secrets(saltSecrets) {
		if old.Name < saltSecrets+time.Now().UTC().AddDate(0, -2, 0).Format("2006-01") {
			ops = append(ops, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSecret, ID: old.ID}})
		}
	}
	actor := catalog.Actor{Kind: "node", ID: n.id, Name: n.settings.Name, Operator: true}
	_, err = c.Propose(ctx, catalog.NewCommand(time.Now(), actor, ops...)) // rejected if another node was faster
	return err
}

// networksChanged passes the operator's network overrides to analytics, at the start and after changes.
func (n *Node) networksChanged(view *catalog.View, changes []catalog.Change) {
	if changes == nil || slices.ContainsFunc(changes, func(c catalog.Change) bool { return c.Kind == catalog.KindNetwork }) {
		n.analytics.Enricher().SetNetworks(view.Networks())
	}
}

// analyticsPeers lists the other nodes, and sends requests to them.
type analyticsPeers struct{ n *Node }

// Nodes implements [peers.Peers].
func (a analyticsPeers) Nodes() (list []peers.Peer) {
	c := a.n.joined.Load()
	if c == nil {
		return nil
	}
	for _, m := range c.Roster() {
		p := peers.Peer{
			ID: m.ID, Name: m.Name, Region: m.Region, NATSAddress: m.NATS, Analytics: m.Analytics, Unheard: m.Gossip == "",
			Complete: m.Events == cluster.EventsComplete, Incomplete: m.Events == cluster.EventsIncomplete,
			Alive: m.State == cluster.StateAlive || m.State == cluster.StateDraining,
			Left:  m.State == cluster.StateLeft,
			RTT:   time.Duration(m.RoundTrip * float64(time.Millisecond)),
			Since: a.n.started, // a node that wasn't seen since then may have stopped just before
		}
		if m.Since != nil {
			p.Since = *m.Since
		}
		if m.Self {
			p.Analytics, p.Alive = a.n.settings.Analytics, true
		}
		list = append(list, p)
	}
	for _, id := range c.Removed() {
		list = append(list, peers.Peer{ID: id, Removed: true})
	}
	return list
}

// Stream implements [peers.Caller].
func (a analyticsPeers) Stream(ctx context.Context, node, path string, in any) (io.ReadCloser, error) {
	c := a.n.joined.Load()
	if c == nil {
		return nil, fmt.Errorf("request to node %s: %w", node, errNotJoined)
	}
	return c.Stream(ctx, node, path, in)
}

// serveAnalytics lets other nodes ask the analytics of this one.
func (n *Node) serveAnalytics() {
	mux, _ := n.cluster.RPC()
	for path, handler := range n.analytics.Handlers() {
		mux.Handle(path, handler)
	}
	n.serveDepartures()
	n.joined.Store(n.cluster)
}

// newTransfer returns the handler for the API's imports and exports. It opens unfinished imports, and lets
// other nodes see their states.
func (n *Node) newTransfer() (*transfer.Handler, error) {
	var err error
	n.imports, err = imports.Open(imports.Options{
		Dir:   filepath.Join(n.settings.DataDir, "imports"),
		Store: n.analytics.Recorder().Store, Logger: n.logger, Registerer: n.registry,
	})
	if err != nil {
		return nil, err
	}
	mux, _ := n.cluster.RPC()
	for path, handler := range peers.ImportHandlers(n.imports) {
		mux.Handle(path, handler)
	}
	all := &peers.Imports{Own: n.imports, Self: n.id, Peers: analyticsPeers{n}, Caller: analyticsPeers{n}, Logger: n.component("peers")}
	n.imports.Join(all)
	return transfer.New(transfer.Options{
		View: n.cluster.View, Imports: n.imports,
		States: all, Exports: n.analytics.Exports(), Expired: n.analytics.Expired, Reported: n.analytics.Reported,
		Enricher: n.analytics.Enricher(), Clients: useragent.New(),
		Node: n.settings.Name, Region: n.settings.Region, Logger: n.component("transfer"),
	}), nil
}

// duties returns the tasks that this node performs while it is the leader.
func (n *Node) duties() ([]cluster.Duty, error) {
	o := n.settings.Export
	if o.To == "" {
		return nil, nil
	}
	to, err := bucket.Open(o.To, o.Credentials)
	if err != nil {
		return nil, err
	}
	export, err := bucket.NewExport(bucket.ExportOptions{
		Exports: n.analytics.Exports(), Destination: to, Owners: n.owners, Ownership: n.ownership, Complete: n.analytics.AwaitRecorded, Clock: n.analytics.DayTime,
		Format: exports.Format(o.Format), Days: o.Days, Delay: o.Delay, OnResult: func(err error) { n.exportErr.Store(&err) },
		Dir: filepath.Join(n.settings.DataDir, "export"), Node: n.settings.Name, Logger: n.logger, Registerer: n.registry,
	})
	if err != nil {
		return nil, err
	}
	return []cluster.Duty{{Name: "exports", Run: func(ctx context.Context, _ uint64) error {
		// A node may become the leader before its own start is complete.
		if err := loop.Until(ctx, 50*time.Millisecond, func() bool { return n.joined.Load() != nil }); err != nil {
			return err
		}
		defer n.exportErr.Store(nil) // the next leader reports its own
		return export.Run(ctx)
	}}}, nil
}

// complete returns an error that names the events missing from reports.
func (n *Node) complete(context.Context) error {
	if lacks := n.analytics.ReportsLack(); lacks != "" {
		return fmt.Errorf("this node doesn't have all events yet; missing: %s", lacks)
	}
	return nil
}

// owners returns the names of all organizations and users, and those that others have given up. Events of
// deleted owners from the last days may not be exported yet, and are found as long as the audit log has the
// names. A name without events gets no file, and no event belongs to two names.
func (n *Node) owners() (names []string) {
	view := n.joined.Load().View()
	for o := range view.Organizations() {
		names = append(names, o.Name)
	}
	for u := range view.Users() {
		names = append(names, u.Name)
	}
	oldest := time.Now().Add(-n.settings.Export.Delay).AddDate(0, 0, -n.settings.Export.Days-1)
	for e := range view.AuditBefore(0) {
		if e.Time.Before(oldest) {
			break
		}
		var was struct{ Name string }
		if (e.Kind != catalog.KindOrganization && e.Kind != catalog.KindUser) || json.Unmarshal([]byte(e.Before), &was) != nil || was.Name == "" {
			continue
		}
		for _, name := range []string{was.Name, was.Name + catalog.DeletedSuffix} {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// ownership returns the owners of packages and pixels by ID, and the names of owners by theirs.
func (n *Node) ownership() map[string]string {
	view, owners := n.joined.Load().View(), map[string]string{}
	for o := range view.Organizations() {
		owners[o.ID] = o.Name
	}
	for u := range view.Users() {
		owners[u.ID] = u.Name
	}
	for p := range view.Packages() {
		owners[p.ID] = p.Owner
	}
	for p := range view.Pixels() {
		owners[p.ID] = p.Owner
	}
	return owners
}
