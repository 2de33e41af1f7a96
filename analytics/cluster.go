package analytics

import (
	"context"
	"crypto/tls"
	"maps"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/analytics/peers"
)

// Cluster provides the connections to other nodes, and their identities. Its parts are not
// needed before the services run, so they may become available after [Open].
type Cluster struct {
	Peers  peers.Peers
	Caller peers.Caller
	// Voters returns the IDs of the current voters, with the leader first if it is known. The voters choose the salts. SaltHashes
	// gives access to the salts' hashes in the catalog.
	Voters     func() []string
	SaltHashes peers.SaltHashes
	// ClockAhead returns how far this node's clock is ahead of the median of all nodes. The second result is false if no other
	// node responds. ClockAhead may be nil.
	ClockAhead func(ctx context.Context) (off time.Duration, known bool)
	// Announce tells the other nodes whether this node's store is complete. It may be called
	// repeatedly and at any time. If nil, no node is notified.
	Announce func(complete bool)

	// AllUpgraded is [recorder.Options].AllUpgraded. It may be nil.
	AllUpgraded func() bool

	// NATSListen is the address where other nodes read this node's stream, as host:port; port 0 selects a free one. If empty, they can't
	// read it. ServerTLS must request client certificates of the cluster, and Identify returns the node ID from such a certificate.
	NATSListen string
	ServerTLS  *tls.Config
	Identify   func(*tls.ConnectionState) (node string, err error)
	// ClientTLS returns the configuration to connect to another node's stream. It must accept only
	// that node.
	ClientTLS func(node string) *tls.Config
}

// NATSAddress returns the address where other nodes read this node's stream, or "".
func (a *Analytics) NATSAddress() string { return a.spool.Addr() }

// Handlers returns the handlers for other nodes by path: POST requests with a CBOR body. Only
// members of the cluster may use them.
func (a *Analytics) Handlers() map[string]http.Handler { return maps.Clone(a.handlers) }

// shareSalts makes the node use the cluster's salts.
func (a *Analytics) shareSalts(o *Options) {
	salts := &peers.Salts{
		Self: o.NodeID, Peers: o.Cluster.Peers, Caller: o.Cluster.Caller, Voters: o.Cluster.Voters,
		Local: a.salts, Hashes: o.Cluster.SaltHashes,
	}
	a.salts.UseCluster(salts.Get)
	maps.Copy(a.handlers, salts.Handlers())
}

// joinStores lets other nodes query this node's store, and sets up the service that copies missing events from their stores.
func (a *Analytics) joinStores(o *Options, gaps *peers.Gaps) {
	c := o.Cluster
	a.catchUp = peers.NewCatchUp(peers.CatchUpOptions{
		Self: o.NodeID, Peers: c.Peers, Caller: c.Caller, Store: a.store, Gaps: gaps, Manager: a.manager,
		Announce: c.Announce, Logger: o.Logger,
	})
	a.services = append(a.services, a.catchUp)
	own := &peers.Queries{Reports: a.reports, SQL: a.sql, Exports: a.exports, Lookup: a.store, Coverage: a.catchUp.Coverage, Behind: a.catchUp.Behind}
	maps.Copy(a.handlers, a.catchUp.Handlers())
	maps.Copy(a.handlers, own.Handlers())
	maps.Copy(a.handlers, peers.ExpiredHandlers(a.store))
	maps.Copy(a.handlers, peers.LookupHandlers(own, a.store))
	a.askOthers(o, own)
}

// askOthers makes other nodes answer queries that this one can't.
func (a *Analytics) askOthers(o *Options, own *peers.Queries) {
	remote := &peers.Remote{Self: o.NodeID, Peers: o.Cluster.Peers, Caller: o.Cluster.Caller, Logger: o.Logger, Own: own}
	if a.catchUp != nil {
		remote.Lacks = a.catchUp.Incomplete
	}
	a.expired = &peers.Expired{Self: o.NodeID, Peers: o.Cluster.Peers, Caller: o.Cluster.Caller}
	a.reports, a.sql, a.exports = remote.Reports(), remote, peers.RemoteExports{Remote: remote}
	a.lookup = remote
}
