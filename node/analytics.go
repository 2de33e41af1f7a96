package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/member"
)

// errNotJoined is returned until this node has joined the cluster. Analytics start earlier, to record the
// first requests.
var errNotJoined = errors.New("this node has not joined its cluster yet")

// mayFetchDatabases reports whether an operator has agreed to downloads of the free network databases.
func (n *storageLayer) mayFetchDatabases() bool {
	c := n.joined.get()
	return n.settings.GeoUpdate || c != nil && c.View().Setup().FreeDatabases
}

// publicCounts implements [sql.PublicCounts].
func (n *storageLayer) publicCounts() (*catalog.View, publiccounts.Counters, error) {
	started := n.serving.get()
	if started == nil {
		return nil, nil, fmt.Errorf("%w: %w", store.ErrUnavailable, errNotJoined)
	}
	return started.cluster.View(), started.releases.publicCounts.Of, nil
}

// openAnalytics opens the spool and, on an analytics node, the store.
func (n *storageLayer) openAnalytics(nodeID string) (*analytics.Analytics, error) {
	s := n.settings
	opened, err := analytics.Open(analytics.Options{
		Dir:      s.DataDir,
		NodeID:   nodeID,
		NodeName: s.Name,
		Region:   s.Region,

		Country:    s.Geo.Country,
		ASN:        s.Geo.ASN,
		GeoUpdate:  n.mayFetchDatabases,
		SpoolSync:  s.SpoolSync,
		SpoolBytes: s.SpoolMaxBytes,

		Store:            s.Analytics,
		StoreMemory:      s.AnalyticsMemory,
		Retention:        s.Retention,
		MonthsInDatabase: s.MonthsInDatabase,
		Archive:          n.chooseArchive(),
		PublicCounts:     n.publicCounts,

		NATSURL:         s.NATS.URL,
		NATSCredentials: s.NATS.Credentials,
		NATSReplicas:    s.NATS.Replicas,
		NATSCertificate: s.NATS.Certificate,
		NATSKey:         s.NATS.Key,
		Cluster:         n.analyticsCluster(),

		Fault:      n.hook,
		Logger:     n.logger, // analytics adds its own component names
		Registerer: n.registry,
	})
	if err != nil {
		return nil, err
	}
	n.stack.Push("analytics", opened.Close)
	return opened, nil
}

// analyticsCluster adapts the cluster to the interface of package analytics. Each function also works before the
// cluster is open.
func (n *storageLayer) analyticsCluster() *analytics.Cluster {
	refuse := func(tls.ConnectionState) error { return errNotJoined }

	return &analytics.Cluster{
		Peers:      analyticsPeers{n.process},
		Caller:     analyticsPeers{n.process},
		SaltHashes: peers.SaltHashes{Hash: n.saltHash, SetHash: n.setSaltHash},
		AllUpgraded: func() bool {
			c := n.joined.get()
			return c != nil && c.AllUpgraded()
		},
		Voters: func() []string {
			if c := n.joined.get(); c != nil {
				return c.Voters()
			}
			return nil
		},
		Announce: func(complete bool) {
			if c := n.joined.get(); c != nil {
				c.SetEvents(complete)
			}
		},
		ClockAhead: func(ctx context.Context) (time.Duration, bool) {
			if c := n.joined.get(); c != nil {
				return c.ClockOffset(ctx)
			}
			return 0, false
		},

		NATSListen: n.settings.Cluster.NATSListen,
		ServerTLS: &tls.Config{
			MinVersion:       tls.VersionTLS13,
			ClientAuth:       tls.RequireAnyClientCert,
			VerifyConnection: refuse,
			// Certificates are renewed, so each connection needs the current ones.
			GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
				if c := n.joined.get(); c != nil {
					return c.ServerTLS(), nil
				}
				return nil, errNotJoined
			},
		},
		ClientTLS: func(node string) *tls.Config {
			if c := n.joined.get(); c != nil {
				return c.ClientTLS(node)
			}
			return &tls.Config{MinVersion: tls.VersionTLS13, VerifyConnection: refuse}
		},
		Identify: func(state *tls.ConnectionState) (string, error) {
			identity, err := keys.PeerOf(state)
			return identity.ID, err
		},
	}
}

// handleAnalyticsCalls registers the handlers through which other nodes query this node's analytics.
func (n *clusterLayer) handleAnalyticsCalls() {
	mux, _ := n.cluster.RPC()
	for path, handler := range n.analytics.Handlers() {
		mux.Handle(path, handler)
	}
	n.handleArchiveCalls()
}

// networksChanged passes the operator's network overrides to analytics, at the start and after changes.
func (n *storageLayer) networksChanged(view *catalog.View, changes []catalog.Change) {
	changesNetwork := func(c catalog.Change) bool { return c.Kind == catalog.KindNetwork }
	if changes == nil || slices.ContainsFunc(changes, changesNetwork) {
		n.analytics.Enricher().SetNetworks(view.Networks())
	}
}

// analyticsPeers lists the other nodes, and sends requests to them.
type analyticsPeers struct{ n *process }

// Nodes implements [peers.Peers].
func (a analyticsPeers) Nodes() (list []peers.Peer) {
	c := a.n.joined.get()
	if c == nil {
		return nil
	}

	for _, m := range c.Roster() {
		list = append(list, a.peerOf(m))
	}
	for _, id := range c.Removed() {
		list = append(list, peers.Peer{ID: id, Removed: true})
	}
	return list
}

func (a analyticsPeers) peerOf(m member.Member) peers.Peer {
	p := peers.Peer{
		ID:          m.ID,
		Name:        m.Name,
		Region:      m.Region,
		NATSAddress: m.NATS,
		Analytics:   m.Analytics,
		Unheard:     m.Gossip == "",
		Complete:    m.Events == member.EventsComplete,
		Incomplete:  m.Events == member.EventsIncomplete,
		Alive:       m.State == member.StateAlive || m.State == member.StateDraining,
		Left:        m.State == member.StateLeft,
		RTT:         time.Duration(m.RoundTrip * float64(time.Millisecond)),
		Since:       a.n.started, // a peer that gossip hasn't seen may have run until just before this node started
	}
	if m.Since != nil {
		p.Since = *m.Since
	}
	if m.Self {
		p.Analytics = a.n.settings.Analytics
		p.Alive = true
	}
	return p
}

// Stream implements [peers.Caller].
func (a analyticsPeers) Stream(ctx context.Context, node, path string, in any) (io.ReadCloser, error) {
	c := a.n.joined.get()
	if c == nil {
		return nil, fmt.Errorf("request to node %s: %w", node, errNotJoined)
	}
	return c.Stream(ctx, node, path, in)
}
