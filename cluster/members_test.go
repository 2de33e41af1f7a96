package cluster

import (
	"maps"
	"net/netip"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
)

// This test needs real time, in which a round trip takes longer than zero.
func TestMembersShowWhatANodeAnnounces(t *testing.T) {
	t.Parallel()
	first := start(t, testOptions(t, "n1"))
	opts := joinOptions(t, first, "edge", "us")
	for _, s := range []string{"192.0.2.1", "2001:db8::1", "192.0.2.3", "192.0.2.4", "192.0.2.5"} {
		opts.Public = append(opts.Public, netip.MustParseAddr(s))
	}
	opts.NeverVote, opts.Analytics, opts.DNS, opts.Version = true, true, true, "1.2.3"
	opts.Vitals = func() member.Vitals { return member.Vitals{Unshipped: 7} }
	edge := start(t, opts)
	awaitStable(t, []*node{first, edge}, 1)
	edge.SetPorts(Ports{Gateway: 1, Admin: 2, NATS: 3})

	want := member.Member{
		ID: edge.ID(), Name: "edge", Region: "us", Role: member.RoleReplica, Analytics: true, DNS: true, Version: "1.2.3", Format: catalog.Format,
		CatalogVersion: first.View().Version(), KeyGeneration: 1, Gossip: opts.GossipListen, Cluster: opts.ClusterListen,
		Gateway: "127.0.0.1:1", Admin: "127.0.0.1:2", NATS: "127.0.0.1:3", Public: opts.Public[:4], ObservedBy: "n1",
	}
	for _, draining := range []bool{true, false} {
		edge.SetDraining(draining)
		edge.SetEvents(!draining)
		want.State, want.Events = member.StateAlive, member.EventsComplete
		if draining {
			want.State, want.Events = member.StateDraining, member.EventsIncomplete
		}
		testwait.ForAssertions(t, "the announcement and a report", func(check *assert.Assertions) {
			got := first.Members(t.Context())[0]
			check.NotNil(got.Since, "Since")
			check.NotNil(got.LastContact, "LastContact")
			check.Positive(got.RoundTrip, "RoundTrip")

			if r := got.Report; check.NotNil(r, "report") {
				check.False(r.Votes, "whether the edge votes")
				check.EqualValues(7, r.Vitals.Unshipped, "unshipped events")
				check.Equal(first.ID(), r.Leader, "leader")
				check.Equal(first.Report().Digest, r.Digest, "digest of the catalog")
				check.Equal(first.Report().Term, r.Term, "term")
				check.WithinDuration(edge.ring.Certificate().NotAfter, r.CertificateExpires, 0, "expiry of the certificate")
			}

			got.Report, got.Since, got.LastContact, got.RoundTrip = nil, nil, nil, 0
			check.Equal(want, got, "member edge as n1 sees it")
		})
	}

	self := first.Members(t.Context())[1]
	assert.True(t, self.Self, "the first node must mark its own entry")
	assert.False(t, self.Analytics, "the first node must not announce analytics")
	assert.False(t, self.DNS, "the first node must not announce DNS")
	assert.True(t, self.Report.Votes, "the first node must report that it votes")
	assert.NotZero(t, self.Report.AppliedIndex, "applied index of the first node")
	assert.Equal(t, []netip.Addr{first.Address()}, self.Public, "public addresses of the first node")

	assert.Equal(t, member.RoleLeader, first.Role(), "role of the first node")
	assert.Equal(t, member.RoleReplica, edge.Role(), "role of the edge node")
}

func TestMembersShowTheLagOfTheCatalogsThatTheyAnnounced(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		c := newIdle(t, memberNamed("behind"), memberNamed("dead"), memberNamed("self"), listed("left", "left", catalog.NodeLeft))
		c.set(t, catalog.Op{Node: listed("removed", "removed", catalog.NodeRemoved)}, // these three are not listed
			catalog.Op{Node: listed("old", "dead", catalog.NodeLeft)}, catalog.Op{Node: listed("back", "dead-replaced-back", catalog.NodeLeft)})
		c.meet(t, membership.Meta{ID: "behind", CatalogVersion: 1})

		type row struct {
			name    string
			present bool
			lag     uint64
		}
		var got []row
		for _, m := range c.Members(t.Context()) {
			got = append(got, row{name: m.Name, present: m.State.Present(), lag: m.CatalogLag})
		}
		want := []row{{name: "behind", present: true, lag: 4}, {name: "dead"}, {name: "left"}, {name: "self", present: true}}
		assert.Equal(t, want, got, "members")

		// A member that announces its stop has not left, and no longer leads.
		c.set(t, catalog.Op{Node: voterNamed("stops")})
		go c.meet(t, membership.Meta{ID: "stops", CatalogVersion: 1}).Leave(t.Context())
		testwait.Until(t, "the stop", func() bool { return !c.isRunning("stops") })
		c.leader.learn("stops", 1)
		m := c.Members(t.Context())[4]
		assert.False(t, m.State.Present(), "a stopped member must not be present, but is %s", m.State)
		assert.NotEqual(t, member.StateLeft, m.State, "state of a stopped member")
		assert.Equal(t, member.RoleVoter, m.Role, "role of a stopped leader")
		assert.Equal(t, c.View().Version()-1, m.CatalogLag, "catalog lag of a stopped member")
	})
}

func TestMetricsOfASingleNode(t *testing.T) {
	t.Parallel()
	opts, registry := testOptions(t, "n1"), prometheus.NewPedanticRegistry()
	opts.Registerer = registry
	n := start(t, opts)
	n.write("acme")
	gather := func() map[string]float64 {
		families, err := registry.Gather()
		require.NoError(t, err)
		values := map[string]float64{}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if name, ok := strings.CutPrefix(f.GetName(), "tallygate_cluster_"); ok && name != "leader_contact_seconds" {
					for _, l := range m.GetLabel() {
						name += " " + l.GetValue()
					}
					values[name] = m.GetGauge().GetValue()
				}
			}
		}
		return values
	}
	want := map[string]float64{
		"members alive": 1, "members suspect": 0, "members draining": 0, "members stopped": 0, "members left": 0, "members dead": 0,
		"leader": 1, "voter": 1, "term": float64(n.Report().Term), "catalog_version": 2, "catalog_behind_versions": 0,
		"key_generation": 1, "key_rotation": 0, "diverged": 0, "duties_stuck": 0,
		"certificate_expiry_timestamp_seconds": float64(n.ring.Certificate().NotAfter.Unix()),
	}
	if got := gather(); !maps.Equal(got, want) {
		t.Errorf("cluster metrics of a single node: got %v, want %v", got, want)
	}
	n.stop()
	if len(gather()) > 0 {
		t.Error("metrics remain after Close")
	}

	c := newIdle(t, memberNamed("self"), voterNamed("a"), voterNamed("b"), listed("left", "left", catalog.NodeLeft))
	c.set(t, catalog.Op{Cluster: &catalog.Cluster{
		ID: catalog.ClusterObject, ClusterID: "c", KeyGeneration: 1, Authorities: [][]byte{{1}},
		Rotation: &catalog.KeyRotation{Generation: 2, Stage: catalog.RotationTrust, Sealed: []byte{1}},
	}})
	c.leader.learn("a", 7)
	c.diverged.Store(true)
	c.opts.Registerer = registry
	require.NoError(t, c.newMetrics())
	maps.Copy(want, map[string]float64{"members dead": 2, "members left": 1, "leader": 0, "voter": 0, "term": 7, "catalog_version": 5, "key_rotation": 1, "diverged": 1})
	delete(want, "certificate_expiry_timestamp_seconds")
	if got := gather(); !maps.Equal(got, want) {
		t.Errorf("without a vote: got %v, want %v", got, want)
	}
}
