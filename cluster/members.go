package cluster

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
)

// Alone reports whether the cluster has no other member.
func (c *Cluster) Alone() bool {
	view := c.View()
	for n := range view.Nodes() {
		if n.State == catalog.NodeMember && n.ID != c.opts.NodeID {
			return false
		}
	}
	return view.Version() > 0
}

// Members lists all nodes by name, including those that left, until another node takes their name. It requests a report from
// each; nodes that don't respond within a second, or before ctx ends, are listed without a report.
func (c *Cluster) Members(ctx context.Context) []member.Member {
	view := c.View()
	members := slices.DeleteFunc(c.Roster(), func(m member.Member) bool {
		if m.State != member.StateLeft {
			return false
		}
		return view.NodeByName(m.Name) != nil || strings.HasSuffix(m.Name, replacedSuffix(m.ID))
	})

	slots := make(chan struct{}, reportsAtOnce)
	var calls sync.WaitGroup
	for i := range members {
		m := &members[i]
		if m.Self {
			r := c.Report()
			m.Report = &r
			m.CatalogVersion = r.CatalogVersion
			continue
		}

		mayRespond := m.State == member.StateAlive || m.State == member.StateDraining || m.State == member.StateSuspect
		if !mayRespond {
			continue
		}

		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			c.requestReport(ctx, m)
		})
	}
	calls.Wait()

	newest := c.View().Version()
	for _, m := range members {
		newest = max(newest, m.CatalogVersion)
	}
	for i := range members {
		m := &members[i]
		if m.CatalogVersion > 0 {
			m.CatalogLag = newest - m.CatalogVersion
		}
	}
	return members
}

// Roster returns the nodes in the catalog as gossip sees them, including those that left. It
// requests no reports.
func (c *Cluster) Roster() []member.Member {
	view := c.View()
	heard := make(map[string]membership.Member)
	names := make(map[string]string)
	for _, m := range c.gossip.Members() {
		heard[m.ID] = m
		names[m.ID] = m.Name
	}

	leader := c.Leader()
	var list []member.Member
	for n := range view.Nodes() {
		if n.State == catalog.NodeRemoved {
			continue
		}

		m := member.Member{ID: n.ID, Name: n.Name, Region: n.Region, Role: member.RoleReplica, State: member.StateDead}
		if g, ok := heard[n.ID]; ok {
			c.addGossipData(&m, g)
			if g.SeenBy != "" {
				m.ObservedBy = cmp.Or(names[g.SeenBy], g.SeenBy)
			}
		}

		if n.State == catalog.NodeLeft {
			m.State = member.StateLeft
		} else if m.State == member.StateLeft {
			m.State = member.StateStopped // gossip also reports a node that merely stopped as having left
		}

		switch {
		case n.ID == leader && m.State.Present():
			m.Role = member.RoleLeader
		case n.Voter:
			m.Role = member.RoleVoter
		}

		if n.ID == c.opts.NodeID {
			m.Self, m.ObservedBy = true, c.opts.Name
			if m.State == member.StateDead {
				m.State = member.StateAlive
			}
		}
		list = append(list, m)
	}

	slices.SortFunc(list, func(a, b member.Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return list
}

// addGossipData adds the data from gossip.
func (c *Cluster) addGossipData(m *member.Member, g membership.Member) {
	m.State = member.State(g.State)
	m.Analytics = g.Roles.Has(membership.RoleAnalytics)
	m.DNS = g.Roles.Has(membership.RoleDNS)
	m.Events = []member.Events{"", member.EventsComplete, member.EventsIncomplete}[min(g.Extra[factEvents], 2)]
	m.Public = publicOf(g)
	m.Version, m.Format = g.Version, g.Formats[1]
	m.CatalogVersion, m.KeyGeneration = g.CatalogVersion, g.KeyInUse

	m.Gossip = g.Address.String()
	m.Cluster = withPort(g.Address, g.ClusterPort)
	m.Gateway = withPort(g.Address, g.GatewayPort)
	m.Admin = withPort(g.Address, g.AdminPort)
	m.NATS = withPort(g.Address, g.NATSPort)

	m.ObservedBy = c.opts.Name
	if !g.Since.IsZero() {
		m.Since = &g.Since
	}
	if !g.LastContact.IsZero() {
		m.LastContact = &g.LastContact
	}
	m.RoundTrip = milliseconds(g.RTT)
}

// Role returns this node's role in the consensus group.
func (c *Cluster) Role() member.Role {
	switch {
	case c.raft.group() == nil:
		return member.RoleReplica
	case c.leads():
		return member.RoleLeader
	}
	return member.RoleVoter
}

// Removed returns the IDs of the permanently removed nodes.
func (c *Cluster) Removed() (ids []string) {
	for n := range c.View().Nodes() {
		if n.State == catalog.NodeRemoved {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// Voters returns the IDs of the voters, the leader first if it is known.
func (c *Cluster) Voters() (ids []string) {
	leader := c.Leader()
	for n := range c.View().Nodes() {
		switch {
		case !n.Voter || n.State != catalog.NodeMember:
		case n.ID == leader:
			ids = append([]string{n.ID}, ids...)
		default:
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// isMember reports whether the catalog counts a node as a member.
func (c *Cluster) isMember(id string) bool {
	n := c.View().NodeByID(id)
	return n != nil && n.State == catalog.NodeMember
}

// isRunning reports whether gossip considers a node to be running.
func (c *Cluster) isRunning(id string) bool {
	m, ok := c.gossip.Member(id)
	return ok && m.State.Present()
}

// othersRun reports whether any other member is running.
func (c *Cluster) othersRun() bool {
	for _, m := range c.gossip.Members() {
		if !m.Self && m.State.Present() {
			return true
		}
	}
	return false
}

// unresponsive returns the names of matching members that don't respond.
func (c *Cluster) unresponsive(which func(*catalog.Node) bool) []string {
	var names []string
	for n := range c.View().Nodes() {
		if n.State != catalog.NodeMember || n.ID == c.opts.NodeID || !which(n) {
			continue
		}
		if !c.isRunning(n.ID) {
			names = append(names, n.Name)
		}
	}
	return names
}

// anyNode and isVoter select nodes for unresponsive.
func anyNode(*catalog.Node) bool   { return true }
func isVoter(n *catalog.Node) bool { return n.Voter }

// namesOf returns the names of nodes, or the IDs of unknown ones.
func (c *Cluster) namesOf(ids []string) (names []string) {
	for _, id := range ids {
		n := c.View().NodeByID(id)
		if n != nil {
			id = n.Name
		}
		names = append(names, id)
	}
	return names
}
