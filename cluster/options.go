package cluster

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Options configure this node's part of the cluster.
type Options struct {
	Dir    string // the node's data directory
	NodeID string // stored in Dir; never changes
	Name   string // unique among the members
	Region string

	Version string // of this build, shown to other members

	// KeyFile is the path of the cluster's key; default: DATA/cluster.key. The first node
	// creates it; a joining node needs a copy.
	KeyFile string

	// Join are addresses, HOST or HOST:PORT, of any member's gossip or cluster listener. Without
	// them, a node with an empty Dir creates a new cluster. Later starts also use them to find
	// other members.
	Join []string

	GossipListen  string // HOST:PORT for memberlist, UDP and TCP
	ClusterListen string // HOST:PORT for raft and calls between nodes, TLS

	// Advertise is the IP address at which other nodes reach both listeners. Default: the listen
	// address if it is a single one, or else the first that is not loopback.
	Advertise string

	// NeverVote prevents the node from becoming a voter, unless it is the first node.
	NeverVote bool

	// Analytics announces that this node stores events and answers queries about them.
	Analytics bool

	// DNS announces that this node responds to DNS queries for the base domain.
	DNS bool

	// Public are the public addresses of this node's gateway, at most [member.MaxPublic]. Default:
	// Advertise.
	Public []netip.Addr

	// Grace is how long a voter may be unreachable before the leader replaces it; default: 10 s.
	Grace time.Duration

	// OnCommit is called with each new view, in order, one call at a time. If changes is nil,
	// everything may have changed. It must be fast, and must not call Propose or Close. May be nil.
	OnCommit func(view *catalog.View, changes []catalog.Change)

	// Serves blocks until this node serves the given version of the catalog. Propose calls it before returning. It may be nil.
	Serves func(ctx context.Context, version uint64) error

	// Vitals returns what a node reports in addition to the cluster's own data. It is called
	// when the members are listed, and may be nil.
	Vitals func() member.Vitals

	// WouldLose describes the events that the cluster would lose with a node, if any, and how
	// to save them. The leader calls it before a node leaves or is removed, and so does a node
	// that wants to leave. If nil, no events are ever lost.
	WouldLose func(ctx context.Context, node *catalog.Node) (lost, remedy string)

	// Unshared reports whether this node has events that no other node has stored. If Unshared is nil, the node is assumed to
	// have no such events.
	Unshared func() bool

	// Duties are additional tasks that only the leader runs.
	Duties []Duty

	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics are registered

	stuckTimeout time.Duration // for a test in which an election takes longer; default [stuckTimeout]

	firstFormat int // of a new cluster, in tests of upgrades; default [catalog.Format]

	wrapTransport func(*rpc.RaftTransport) raft.Transport // for tests that simulate faults

	clockError time.Duration // added to the time that other nodes see
}

// Ports are the ports of a node's other listeners, announced to all members. Zero if disabled.
type Ports struct {
	Gateway uint16
	Admin   uint16
	NATS    uint16
}
