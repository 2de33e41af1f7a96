// Package peers connects the analytics nodes of a cluster: which streams a node reads, what it copies from another node's store,
// and which node it asks if it has no store itself. It doesn't depend on gossip or certificates: [Peers] lists the nodes, and the
// package reaches them through a [Caller] and TLS configurations that are passed in.
//
// Every analytics node reads every node's stream and keeps everything, so they don't have to
// agree on anything. Package store produces the same result from the same events in any order.
package peers

import (
	"cmp"
	"context"
	"io"
	"math"
	"slices"
	"time"
)

// Peer describes a node of the cluster, as seen by this node.
type Peer struct {
	ID     string // the ID of the node's data directory; also names its stream
	Name   string // display name
	Region string

	// NATSAddress is the address of the node's stream as host:port, or empty if unknown.
	NATSAddress string
	// Analytics is true if the node has a store: it reads all streams, and answers reports and
	// SQL.
	Analytics bool
	// Unheard is true if nothing is known about a node that is down, so it may have a store.
	Unheard bool
	// Complete is true if the node's store has all events, and Incomplete is true if it lacks some. Both are false until the node
	// has announced the state of its store.
	Complete, Incomplete bool
	Alive                bool          // the node responded recently
	Since                time.Time     // when Alive changed; zero if unknown
	RTT                  time.Duration // zero if unknown

	// Left is true if the node left the cluster and may return. Its stream is read while it is
	// alive, but no node waits for it.
	Left bool
	// Removed is true if the node can't return. Its stream is no longer read.
	Removed bool
}

// label returns the node's name, or its ID if the name is unknown.
func (p Peer) label() string { return cmp.Or(p.Name, p.ID) }

// gone reports whether other nodes have stopped waiting for the node.
func (p Peer) gone() bool { return p.Left || p.Removed }

// readable reports whether the node's stream is to be read.
func (p Peer) readable() bool { return !p.Removed && (!p.Left || p.Alive) }

// findPeer returns the node with the given ID.
func findPeer(nodes []Peer, id string) (_ Peer, ok bool) {
	for _, p := range nodes {
		if p.ID == id {
			return p, true
		}
	}
	return Peer{}, false
}

// labelOf returns the name of the node with the given ID, or the ID if the name is unknown.
func labelOf(nodes []Peer, id string) string {
	p, _ := findPeer(nodes, id)
	return cmp.Or(p.Name, id)
}

// Peers lists the nodes of the cluster. It is safe for concurrent use.
type Peers interface {
	// Nodes returns the known nodes, including this one and those that left or were removed. If a
	// node is missing from the list, its previous state is still valid.
	Nodes() []Peer
}

// Caller sends requests to other nodes. It is safe for concurrent use.
type Caller interface {
	// Stream sends the encoded value to a handler of the node with this ID, and returns the
	// response as it arrives. The value is encoded as CBOR (RFC 8949) with the names in its
	// json tags. When ctx ends, or the stream is closed, the handler's context ends too.
	Stream(ctx context.Context, node, path string, in any) (io.ReadCloser, error)
}

// pollInterval is how often the list of nodes is read again, and the nodes' stores are compared.
const pollInterval = 2 * time.Second

// List is a fixed list of nodes.
type List []Peer

// Nodes returns the list.
func (l List) Nodes() []Peer { return l }

// HasOthers reports whether the cluster has a member other than self.
func HasOthers(nodes []Peer, self string) bool {
	return slices.ContainsFunc(nodes, func(p Peer) bool { return p.ID != self && !p.gone() })
}

// HasComplete reports whether a live node other than self has a complete copy of the
// events.
func HasComplete(nodes []Peer, self string) bool {
	return slices.ContainsFunc(Nearest(nodes, self), func(p Peer) bool { return p.Complete })
}

// Nearest returns the live analytics nodes other than self, in the order in which to try them. Nodes with a complete store come
// first. Ties are broken by being in the same region, and then by round-trip time; an unmeasured time counts as the longest.
func Nearest(nodes []Peer, self string) []Peer {
	var list []Peer
	for _, p := range nodes {
		storeRuns := p.Analytics && p.Alive
		if p.ID != self && storeRuns && !p.gone() {
			list = append(list, p)
		}
	}

	own, _ := findPeer(nodes, self)
	slices.SortFunc(list, func(a, b Peer) int {
		return cmp.Or(
			trueFirst(a.Complete, b.Complete),
			trueFirst(a.Region == own.Region, b.Region == own.Region),
			cmp.Compare(a.distance(), b.distance()),
			cmp.Compare(a.ID, b.ID),
		)
	})
	return list
}

// distance returns the round-trip time, or the longest possible one if it wasn't measured.
func (p Peer) distance() time.Duration {
	if p.RTT <= 0 {
		return math.MaxInt64
	}
	return p.RTT
}

// trueFirst is a comparison that sorts true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	default:
		return 1
	}
}
