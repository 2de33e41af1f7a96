package cluster

import (
	"encoding/binary"
	"errors"
	"net/netip"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
)

// factLeads is the metadata field with the term in which the node leads.
const factLeads uint16 = 1

// factEvents is the metadata field that shows whether the node's store has all events: 1 complete,
// 2 incomplete.
const factEvents uint16 = 2

// factPublic is the first of the metadata fields with the node's public addresses.
const factPublic uint16 = 16

// meta returns the metadata that the node announces at its start.
func (c *Cluster) meta() membership.Meta {
	key := c.ring.Key()
	m := membership.Meta{
		ID:            c.opts.NodeID,
		Name:          c.opts.Name,
		Region:        c.opts.Region,
		ClusterPort:   portOf(c.listener.Addr()),
		Version:       c.opts.Version,
		Formats:       [2]int{1, catalog.Format},
		KeyGeneration: key.Newest(),
		KeyInUse:      key.Generation(),
		Started:       c.started.Unix(),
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

// publicFacts announces the gateway's public addresses. Each takes two fields, for the halves of
// the address in IPv6 form.
func publicFacts(m *membership.Meta, addresses []netip.Addr) {
	for i, a := range addresses[:min(len(addresses), member.MaxPublic)] {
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
	for i := range uint16(member.MaxPublic) {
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
