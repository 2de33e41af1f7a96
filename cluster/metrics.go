package cluster

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/cluster/member"
)

// collector reads the cluster's metrics when they are collected.
type collector struct {
	c     *Cluster
	descs map[string]*prometheus.Desc // by name, without the prefix
}

func (c *Cluster) newMetrics() error {
	if c.opts.Registerer == nil {
		return nil
	}

	m := &collector{c, make(map[string]*prometheus.Desc)}
	add := func(name, help string, labels ...string) {
		m.descs[name] = prometheus.NewDesc("tallygate_cluster_"+name, help, labels, nil)
	}

	add("members", "Nodes of the cluster, by state as seen by this node.", "state")
	add("leader", "Whether this node is the leader (1) or not (0).")
	add("voter", "Whether this node runs raft (1) or only receives changes by gossip (0).")
	add("catalog_version", "Version of the catalog that this node serves.")
	add("catalog_behind_versions", "How many versions this node's catalog is behind the newest known one.")
	add("term", "Raft term of the leader known to this node.")
	add("certificate_expiry_timestamp_seconds", "Expiry time of this node's cluster certificate, as a Unix timestamp.")
	add("key_generation", "Generation of the cluster key that this node uses.")
	add("key_rotation", "Whether the cluster key is being rotated (1) or not (0).")
	add("diverged", "Whether this voter's raft state has differed from the catalog it served (1) since the start.")
	add("duties_stuck", "Whether a duty of the leader still runs although it should have ended (1) or not (0).")
	add("leader_contact_seconds", "Time since this voter's last contact with the leader.")
	add("round_trip_seconds", "Median round-trip time of gossip probes to members.")

	if err := c.opts.Registerer.Register(m); err != nil {
		return err
	}
	c.onClose(func() error {
		c.opts.Registerer.Unregister(m)
		return nil
	})
	return nil
}

// Describe implements prometheus.Collector.
func (m *collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range m.descs {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (m *collector) Collect(to chan<- prometheus.Metric) {
	c := m.c
	gauge := func(name string, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(m.descs[name], prometheus.GaugeValue, v, labels...)
	}

	count := map[member.State]int{ // every state has a series, even if no member is in that state
		member.StateAlive:    0,
		member.StateSuspect:  0,
		member.StateDraining: 0,
		member.StateStopped:  0,
		member.StateLeft:     0,
		member.StateDead:     0,
	}
	var trips []float64
	for _, member := range c.Roster() {
		count[member.State]++
		if member.RoundTrip > 0 {
			trips = append(trips, member.RoundTrip/1000)
		}
	}
	for state, n := range count {
		gauge("members", float64(n), string(state))
	}
	if len(trips) > 0 {
		slices.Sort(trips)
		gauge("round_trip_seconds", trips[len(trips)/2])
	}

	_, term, _ := c.leader.current()
	group := c.raft.group()
	if group != nil {
		_, term = group.Leader()
		at := group.LastContact()
		if !at.IsZero() {
			gauge("leader_contact_seconds", time.Since(at).Seconds())
		}
	}

	cert := c.ring.Certificate()
	if cert != nil {
		gauge("certificate_expiry_timestamp_seconds", float64(cert.NotAfter.Unix()))
	}

	cl := c.View().Cluster()
	gauge("term", float64(term))
	gauge("leader", metric.Bool(c.leads()))
	gauge("voter", metric.Bool(group != nil))
	gauge("catalog_version", float64(c.View().Version()))
	gauge("catalog_behind_versions", float64(c.replica.Behind()))
	gauge("key_generation", float64(c.ring.Key().Generation()))
	gauge("key_rotation", metric.Bool(cl != nil && cl.Rotation != nil))
	gauge("diverged", metric.Bool(c.diverged.Load()))
	gauge("duties_stuck", metric.Bool(c.StuckDuties() != nil))
}
