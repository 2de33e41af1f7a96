package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// kindCatalog is the kind of broadcasts that contain deltas of the catalog.
const kindCatalog byte = 1

// newGossip opens the gossip port. It doesn't contact other nodes.
func (c *Cluster) newGossip() (err error) {
	key := c.ring.Key()
	c.gossip, err = membership.New(membership.Options{
		NodeID: c.opts.NodeID, Name: c.opts.Name,
		Bind: c.opts.GossipListen, Advertise: c.host,
		Key: key, ClusterLabel: key.ClusterID, Meta: c.meta(),
		OnStream: c.mux.ServeConn, OnOtherCluster: c.suspectLostDisk, OnOtherKey: func() { c.otherKey.Store(true) },
		Events: c.onEvent,
		Refuse: c.refuse,
		Head:   c.head,
		OnHead: func(from string, h membership.Head) {
			c.replica.Announce(h.Version, h.Digest[:], from)
		},
		Logger: c.opts.Logger, Registerer: c.opts.Registerer,
	})
	if err != nil {
		return fmt.Errorf("--gossip-listen %s: %w", c.opts.GossipListen, err)
	}
	c.gossip.OnBroadcast(kindCatalog, func(m membership.Message) { c.replica.Receive(m.Payload, "") })
	return nil
}

// errLostDisk is returned by Ready while another cluster seems to miss this node.
var errLostDisk = errors.New("this node has just created a new cluster, but members of another cluster expect a node at its address. " +
	"If it lost its disk, stop it, and start it with an empty --data-dir, --join and a copy of a member's cluster.key. " +
	"If the new cluster is intended, run `tallygate remove` for the old node on one of those members, and restart this one")

// suspectLostDisk makes a new cluster without packages report that it is not ready if another
// cluster sends gossip to it, because members keep trying to reach one that is missing. The
// node continues to run, because anyone can send such a packet.
func (c *Cluster) suspectLostDisk() {
	if c.Alone() && c.View().Count(catalog.KindPackage) == 0 && !c.lostDisk.Swap(true) {
		c.log.Error("this node may have lost its disk", "err", errLostDisk)
	}
}

// meta returns the metadata that the node announces at its start.
func (c *Cluster) meta() membership.Meta {
	key := c.ring.Key()
	m := membership.Meta{
		ID: c.opts.NodeID, Name: c.opts.Name, Region: c.opts.Region,
		ClusterPort: portOf(c.listener.Addr()),
		Version:     c.opts.Version, Formats: [2]int{1, catalog.Format},
		KeyGeneration: key.Newest(), KeyInUse: key.Generation(),
		Started: c.started.Unix(),
	}
	if !c.opts.NeverVote {
		m.Roles |= membership.RoleEligible
	}
	if c.opts.Analytics {
		m.Roles |= membership.RoleAnalytics
	}
	if c.opts.DNS {
		m.Roles |= membership.RoleDNS
	}
	publicFacts(&m, c.opts.Public)
	return m
}

// head returns the catalog's version and digest, as gossip announces them.
func (c *Cluster) head() membership.Head {
	view := c.replica.View()
	digest := view.Digest()
	return membership.Head{Version: view.Version(), Digest: [8]byte(digest[:8])}
}

// refuse rejects gossip of nodes that are not members in the catalog. Unknown nodes are accepted,
// because they may have been admitted a moment ago.
func (c *Cluster) refuse(m membership.Meta) error {
	view := c.replica.View()
	if n := view.NodeByID(m.ID); n != nil {
		if n.State == catalog.NodeRemoved {
			return fmt.Errorf("node %s was removed", m.ID)
		}
		return nil
	}
	if n := view.NodeByName(m.Name); n != nil && !c.votes(m.ID) { // or else this catalog is outdated
		c.nameTaken.Store(true)
		return fmt.Errorf("node %s has the name %q, which belongs to node %s", m.ID, m.Name, n.ID)
	}
	return nil
}

// onEvent handles a change of a member's state or metadata.
func (c *Cluster) onEvent(e membership.Event) {
	if !e.Member.Self {
		c.learnLeader(e.Member)
		if e.Member.CatalogVersion > 0 {
			c.replica.Announce(e.Member.CatalogVersion, e.Member.Digest[:], e.Member.ID)
		}
	}
	if e.Kind == membership.EventGone {
		c.client.Forget(e.Member.ID) // otherwise, calls in progress would wait for a timeout
	}
	c.wake()
}

// nearest returns the other running members: those in this node's region first, then by round-trip
// time.
func (c *Cluster) nearest() []membership.Member {
	members := slices.DeleteFunc(c.gossip.Members(), func(m membership.Member) bool { return m.Self || !m.State.Present() })
	far := func(m membership.Member) int {
		switch {
		case m.State == membership.StateSuspect:
			return 2
		case m.Region != c.opts.Region:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(members, func(a, b membership.Member) int {
		return cmp.Or(cmp.Compare(far(a), far(b)), cmp.Compare(a.RTT, b.RTT))
	})
	return members
}

// resolve returns the address of a node's cluster port.
func (c *Cluster) resolve(nodeID string) (string, error) {
	if nodeID == c.opts.NodeID {
		return local(c.listener.Addr()), nil
	}
	if c.gossip != nil {
		if m, ok := c.gossip.Member(nodeID); ok {
			if address := withPort(m.Address, m.ClusterPort); address != "" {
				return address, nil
			}
		}
	}
	if address := c.peers.address(nodeID); address != "" {
		return address, nil
	}
	return "", fmt.Errorf("the address of node %s is unknown", nodeID)
}

// broadcasts implements [replication.Gossip].
type broadcasts struct{ c *Cluster }

func (b broadcasts) MaxBroadcast() int {
	if b.c.gossip == nil {
		return 0
	}
	// The longest key is "catalog/" and a version.
	return b.c.gossip.MaxBroadcast() - len("catalog/18446744073709551615")
}

func (b broadcasts) Broadcast(key string, payload []byte) error {
	if b.c.gossip == nil {
		return membership.ErrClosed
	}
	return b.c.gossip.Broadcast(kindCatalog, key, payload)
}

// fetcher implements [replication.Fetch]. Only voters are trusted without a signature: the catalog, or the
// leader that admitted this node, lists them, and the connection proves the peer's identity.
type fetcher struct{ c *Cluster }

var errNoVoter = errors.New("the peer is not a voter")

func (f fetcher) Peers() []replication.Peer {
	if f.c.gossip == nil {
		return nil
	}
	leader := f.c.Leader()
	var peers []replication.Peer
	for _, m := range f.c.nearest() {
		peers = append(peers, replication.Peer{
			ID: m.ID, Voter: f.c.votes(m.ID), Leader: m.ID == leader, Version: m.CatalogVersion,
		})
	}
	return peers
}

func (f fetcher) Deltas(ctx context.Context, peer replication.Peer, req replication.DeltasRequest) (out replication.DeltasAnswer, err error) {
	if peer.Voter && !f.c.votes(peer.ID) {
		return out, errNoVoter
	}
	err = f.c.client.Call(ctx, rpc.Peer{ID: peer.ID}, replication.DeltasPath, req, &out)
	return out, f.c.recheckIfRefused(err)
}

func (f fetcher) Snapshot(ctx context.Context, voter replication.Peer) (io.ReadCloser, error) {
	if !f.c.votes(voter.ID) {
		return nil, errNoVoter
	}
	r, err := f.c.client.Stream(ctx, rpc.Peer{ID: voter.ID}, replication.SnapshotPath, nil)
	return r, f.c.recheckIfRefused(err)
}

// factLeads is the metadata field with the term in which the node leads.
const factLeads uint16 = 1

// factEvents is the metadata field that shows whether the node's store has all events: 1 complete,
// 2 incomplete.
const factEvents uint16 = 2

// factPublic is the first of the metadata fields with the node's public addresses.
const factPublic uint16 = 16

// MaxPublic is how many public addresses a node can announce.
const MaxPublic = 4

// publicFacts announces the gateway's public addresses. Each takes two fields, for the halves of
// the address in IPv6 form.
func publicFacts(m *membership.Meta, addresses []netip.Addr) {
	for i, a := range addresses[:min(len(addresses), MaxPublic)] {
		b := a.As16()
		setFact(m, factPublic+uint16(2*i), binary.BigEndian.Uint64(b[:8]))
		setFact(m, factPublic+uint16(2*i)+1, binary.BigEndian.Uint64(b[8:]))
	}
}

// setFact sets a metadata field. A missing field is read as zero.
func setFact(m *membership.Meta, fact uint16, value uint64) {
	if value == 0 {
		delete(m.Extra, fact)
		return
	}
	if m.Extra == nil {
		m.Extra = make(map[uint16]uint64)
	}
	m.Extra[fact] = value
}

// publicOf returns the public addresses that a member announces, or else the address at which
// other nodes reach it.
func publicOf(m membership.Member) (list []netip.Addr) {
	for i := range uint16(MaxPublic) {
		high, low := m.Extra[factPublic+2*i], m.Extra[factPublic+2*i+1]
		if high == 0 && low == 0 {
			break
		}
		b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, high), low)
		list = append(list, netip.AddrFrom16([16]byte(b)).Unmap())
	}
	if len(list) == 0 && m.Address.IsValid() {
		list = []netip.Addr{m.Address.Addr().Unmap()}
	}
	return list
}

// announce changes this node's metadata.
func (c *Cluster) announce(change func(*membership.Meta)) {
	if c.gossip == nil {
		return // newGossip sends the initial values
	}
	if err := c.gossip.SetMeta(change); err != nil && !errors.Is(err, membership.ErrClosed) {
		c.log.Warn("cannot announce a change of this node to members", "err", err)
	}
}

// announceLead announces the term in which this node leads, or zero if it doesn't.
func (c *Cluster) announceLead(term uint64) {
	c.announce(func(m *membership.Meta) { setFact(m, factLeads, term) })
}

// announceRole announces whether this node runs raft.
func (c *Cluster) announceRole() {
	votes := c.raft.group() != nil
	c.announce(func(m *membership.Meta) {
		m.Roles &^= membership.RoleVoter
		if votes {
			m.Roles |= membership.RoleVoter
		}
	})
}

// SetEvents announces whether this node's store has all events.
func (c *Cluster) SetEvents(complete bool) {
	state := uint64(1)
	if !complete {
		state = 2
	}
	c.announce(func(m *membership.Meta) { setFact(m, factEvents, state) })
}

// SetPorts announces the ports of this node's other listeners.
func (c *Cluster) SetPorts(p Ports) {
	c.announce(func(m *membership.Meta) { m.GatewayPort, m.AdminPort, m.NATSPort = p.Gateway, p.Admin, p.NATS })
}

// SetDraining announces whether clients should use other nodes.
func (c *Cluster) SetDraining(on bool) {
	c.announce(func(m *membership.Meta) {
		m.Flags &^= membership.FlagDraining
		if on {
			m.Flags |= membership.FlagDraining
		}
	})
}
