package cluster

import (
	"cmp"
	"context"
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Role is a member's role in the consensus group.
type Role string

// Roles of members.
const (
	RoleLeader  Role = "leader"
	RoleVoter   Role = "voter"
	RoleReplica Role = "replica"
)

// State is the state of a member according to gossip and the catalog.
type State string

// States of members.
const (
	StateAlive    State = "alive"
	StateSuspect  State = "suspect"  // doesn't respond; other nodes are checking it
	StateDraining State = "draining" // serves, but wants no new clients
	StateStopped  State = "stopped"  // announced that it stops, and is expected to return
	StateLeft     State = "left"     // left the cluster; may return
	StateDead     State = "dead"     // stopped responding without an announcement
)

// Events shows whether a node's store has all events of the cluster. It is empty if the node
// has no store, or hasn't announced this yet.
type Events string

// States of a node's event store, as announced.
const (
	EventsComplete   Events = "complete"
	EventsIncomplete Events = "incomplete"
)

// Present reports whether the member may respond.
func (s State) Present() bool { return s != StateStopped && s != StateLeft && s != StateDead }

// Member describes a node as seen by the node that responds to the request.
type Member struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Region string `json:"region"`
	Role   Role   `json:"role"`
	State  State  `json:"state"`
	Self   bool   `json:"self,omitempty"` // the node that responds to the request

	// Analytics shows whether it stores events and responds to queries about them.
	Analytics bool `json:"analytics,omitempty"`
	DNS       bool `json:"dns,omitempty"` // responds to DNS queries for the base domain
	// Events is the state of its event store: whether it has all events of the cluster.
	Events Events `json:"events,omitempty"`

	Version        string `json:"version"`         // of its build
	Format         int    `json:"format"`          // newest format of catalog commands that it reads
	CatalogVersion uint64 `json:"catalog_version"` // as last announced
	CatalogLag     uint64 `json:"catalog_lag"`     // how many versions it is behind
	KeyGeneration  int    `json:"key_generation"`

	Gossip  string `json:"gossip,omitempty"`  // HOST:PORT
	Cluster string `json:"cluster,omitempty"` // HOST:PORT
	Gateway string `json:"gateway,omitempty"`
	// Public are the public addresses of its gateway.
	Public []netip.Addr `json:"public,omitempty"`
	Admin  string       `json:"admin,omitempty"` // empty if it is only reachable from its own machine
	NATS   string       `json:"nats,omitempty"`

	ObservedBy  string     `json:"observed_by,omitempty"`  // name of the node that observed the state
	Since       *time.Time `json:"since,omitempty"`        // of the state
	LastContact *time.Time `json:"last_contact,omitempty"` // when this node last heard from it
	RoundTrip   float64    `json:"round_trip_ms,omitempty"`

	// Report contains the member's own data, or is nil if it was not asked or didn't respond.
	Report *Report `json:"report,omitempty"`
}

// Report is a node's own data.
type Report struct {
	Time           time.Time `json:"time"` // according to its clock
	Started        time.Time `json:"started"`
	Votes          bool      `json:"votes"` // runs raft
	Term           uint64    `json:"term"`
	AppliedIndex   uint64    `json:"applied_index"` // zero on nodes that do not vote
	CommitIndex    uint64    `json:"commit_index"`
	CatalogVersion uint64    `json:"catalog_version"`
	Digest         string    `json:"digest"`             // of the catalog, hex
	Behind         uint64    `json:"behind"`             // how many announced versions it is missing
	Diverged       bool      `json:"diverged,omitempty"` // whether its raft state has differed from the served catalog since the start
	Leader         string    `json:"leader"`             // ID of the leader known to it, or empty

	// LeaderContact is the time of a voter's last contact with the leader.
	LeaderContact *time.Time `json:"leader_contact,omitempty"`

	CertificateExpires time.Time `json:"certificate_expires"`
	ClockOffset        float64   `json:"clock_offset_ms"` // compared with the node that asked; accurate to half the round-trip time

	Vitals Vitals `json:"vitals"`

	// Peers are the last known addresses of the other members, for nodes that were off.
	Peers []peer `json:"-" cbor:"peers,omitempty"`
}

const (
	reportTimeout = time.Second // for one member
	reportsAtOnce = 32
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

// Members lists all nodes by name, including those that left, until another node takes their
// name. It requests a report from each; nodes that don't respond within a second, or before ctx
// ends, have none.
func (c *Cluster) Members(ctx context.Context) []Member {
	view := c.View()
	members := slices.DeleteFunc(c.Roster(), func(m Member) bool {
		return m.State == StateLeft && (view.NodeByName(m.Name) != nil || strings.HasSuffix(m.Name, replacedSuffix(m.ID)))
	})
	slots := make(chan struct{}, reportsAtOnce)
	var calls sync.WaitGroup
	for i := range members {
		m := &members[i]
		switch {
		case m.Self:
			r := c.Report()
			m.Report = &r
			m.CatalogVersion = r.CatalogVersion
			continue
		case m.State != StateAlive && m.State != StateDraining && m.State != StateSuspect:
			continue
		}
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			c.ask(ctx, m)
		})
	}
	calls.Wait()
	newest := c.View().Version()
	for _, m := range members {
		newest = max(newest, m.CatalogVersion)
	}
	for i := range members {
		if m := &members[i]; m.CatalogVersion > 0 && m.State.Present() {
			m.CatalogLag = newest - m.CatalogVersion
		}
	}
	return members
}

// ask requests a member's report and measures the round trip.
func (c *Cluster) ask(ctx context.Context, m *Member) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	begun := c.now()
	var r Report
	if err := c.client.Call(ctx, rpc.Peer{ID: m.ID}, pathReport, nil, &r); err != nil {
		return
	}
	now := c.now()
	took := now.Sub(begun)
	// The report was probably created half way through the round trip.
	r.ClockOffset = milliseconds(r.Time.Sub(begun.Add(took / 2)))
	m.Report, m.LastContact = &r, &now
	m.CatalogVersion = max(m.CatalogVersion, r.CatalogVersion)
	if m.RoundTrip == 0 {
		m.RoundTrip = milliseconds(took)
	}
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// Roster returns the nodes in the catalog as gossip sees them, including those that left. It
// requests no reports.
func (c *Cluster) Roster() []Member {
	view := c.View()
	heard := make(map[string]membership.Member)
	names := make(map[string]string)
	for _, m := range c.gossip.Members() {
		heard[m.ID] = m
		names[m.ID] = m.Name
	}
	leader := c.Leader()
	var list []Member
	for n := range view.Nodes() {
		if n.State == catalog.NodeRemoved {
			continue
		}
		m := Member{ID: n.ID, Name: n.Name, Region: n.Region, Role: RoleReplica, State: StateDead}
		if g, ok := heard[n.ID]; ok {
			c.describe(&m, g)
			if g.SeenBy != "" {
				m.ObservedBy = cmp.Or(names[g.SeenBy], g.SeenBy)
			}
		}
		if n.State == catalog.NodeLeft {
			m.State = StateLeft
		} else if m.State == StateLeft {
			m.State = StateStopped // gossip doesn't distinguish the two
		}
		switch {
		case n.ID == leader && m.State.Present():
			m.Role = RoleLeader
		case n.Voter:
			m.Role = RoleVoter
		}
		if n.ID == c.opts.NodeID {
			m.Self, m.ObservedBy = true, c.opts.Name
			if m.State == StateDead {
				m.State = StateAlive
			}
		}
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b Member) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return list
}

// describe adds the data from gossip.
func (c *Cluster) describe(m *Member, g membership.Member) {
	m.State = State(g.State)
	m.Analytics = g.Roles.Has(membership.RoleAnalytics)
	m.DNS = g.Roles.Has(membership.RoleDNS)
	m.Events = []Events{"", EventsComplete, EventsIncomplete}[min(g.Extra[factEvents], 2)]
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

func hexDigest(view *catalog.View) string {
	digest := view.Digest()
	return hex.EncodeToString(digest[:])
}

// Report returns this node's own data.
func (c *Cluster) Report() Report {
	view := c.View()
	r := Report{
		Time: c.now(), Started: c.started, CatalogVersion: view.Version(), Digest: hexDigest(view),
		Behind: c.replica.Behind(), Leader: c.Leader(), Diverged: c.diverged.Load(), Peers: c.peers.all(),
	}
	if group := c.raft.group(); group != nil {
		s := group.Status()
		r.Votes, r.Term, r.AppliedIndex, r.CommitIndex = true, s.Term, s.AppliedIndex, s.CommitIndex
		if at := group.LastContact(); !at.IsZero() {
			r.LeaderContact = &at
		}
	} else {
		_, r.Term, _ = c.leader.now()
	}
	if cert := c.ring.Certificate(); cert != nil {
		r.CertificateExpires = cert.NotAfter
	}
	if c.opts.Vitals != nil {
		r.Vitals = c.opts.Vitals()
	}
	return r
}

// Role returns this node's role in the consensus group.
func (c *Cluster) Role() Role {
	switch {
	case c.raft.group() == nil:
		return RoleReplica
	case c.leads():
		return RoleLeader
	}
	return RoleVoter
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
