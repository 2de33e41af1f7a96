package membership

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/metric"
)

// metrics are the metrics of a [Membership].
type metrics struct {
	*metric.Set

	messages      *prometheus.CounterVec
	rejected      *prometheus.CounterVec
	rejoins       *prometheus.CounterVec
	refused       prometheus.Counter
	eventsDropped prometheus.Counter
}

func newMetrics(m *Membership) *metrics {
	set := metric.NewSet("membership")
	set.Add(membersCollector{m, prometheus.NewDesc("tallygate_membership_members", "Members known to this node, by state.", []string{"state"}, nil)})
	set.GaugeFunc("broadcasts_queued", "Broadcasts waiting to be sent.", func() float64 { return float64(m.outbox.queue.NumQueued()) })
	set.CounterFunc("broadcasts_dropped_total", "Broadcasts dropped from a full queue before they were sent to enough members.",
		func() float64 { return float64(m.outbox.dropped.Load()) })
	set.GaugeFunc("health_score", "Lifeguard health score of this node's gossip: 0 is healthy, higher is worse.",
		func() float64 { return float64(m.list.GetHealthScore()) })

	return &metrics{
		Set: set,
		messages: set.Counters("broadcasts_received_total", "Gossip broadcasts received, by result: taken, dropped (the receiver was too slow) or unreadable.",
			"result", "taken", "dropped", "unreadable"),
		rejected:      set.Counters("rejected_total", "Invalid packets and connections on the gossip port, by reason.", "reason", rejectReasons...),
		rejoins:       set.Counters("rejoins_total", "Attempts to reconnect to missing members, by result.", "result", "reached", "failed"),
		refused:       set.Counter("refused_total", "Announcements of rejected nodes."),
		eventsDropped: set.Counter("events_dropped_total", "Membership events dropped because the receiver was too slow."),
	}
}

// membersCollector counts the members by state when metrics are collected.
type membersCollector struct {
	m    *Membership
	desc *prometheus.Desc
}

func (c membersCollector) Describe(ch chan<- *prometheus.Desc) { ch <- c.desc }

func (c membersCollector) Collect(ch chan<- prometheus.Metric) {
	count := map[State]int{StateAlive: 0, StateSuspect: 0, StateDraining: 0, StateLeft: 0, StateDead: 0}
	for _, mem := range c.m.Members() {
		count[mem.State]++
	}
	for state, n := range count {
		ch <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, float64(n), string(state))
	}
}
