package replication

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/metric"
)

// Results of gossiped and fetched deltas.
const (
	resultApplied   = "applied"
	resultDuplicate = "duplicate"
	resultDamaged   = "damaged"  // not a delta
	resultForged    = "forged"   // wrong signer or signature
	resultDropped   = "dropped"  // no room; fetched later
	resultMismatch  = "mismatch" // signed by a voter, but doesn't lead from this state to its digest
)

type replicaMetrics struct {
	*metric.Set
	deltas    *prometheus.CounterVec
	relayed   prometheus.Counter
	fetches   *prometheus.CounterVec
	replaced  prometheus.Counter
	conflicts prometheus.Counter
	signed    prometheus.Counter
	gossiped  *prometheus.CounterVec
	disk      prometheus.Counter
	damaged   prometheus.Counter
}

func newReplicaMetrics(reg prometheus.Registerer, r *Replica) (*replicaMetrics, error) {
	m := &replicaMetrics{Set: metric.NewSet("replication")}
	m.deltas = m.Counters("deltas_total",
		"Deltas received by gossip or fetched, by result.",
		"result", resultApplied, resultDuplicate, resultDamaged, resultForged, resultDropped, resultMismatch)
	m.relayed = m.Counter("relayed_total", "Deltas forwarded by gossip.")
	m.fetches = m.Counters("fetches_total", "Fetches from peers, by result: deltas, snapshot, nothing or error.",
		"result", "deltas", "snapshot", "nothing", "error")
	m.replaced = m.Counter("replaced_total", "Catalogs replaced by a voter's snapshot because their digest was wrong.")
	m.conflicts = m.Counter("conflicts_total", "Signed deltas and announcements of voters that conflict with the catalog version applied here.")
	m.signed = m.Counter("signed_total", "Deltas signed by this node as the leader.")
	m.gossiped = m.Counters("published_total", "Messages gossiped by this node as the leader, by kind: delta (a complete delta) or head (only its version).", "kind", "delta", "head")
	// Voters no longer collect signatures. The names remain for existing dashboards.
	m.Counters("sealed_total", "Always 0.", "way", "gossip", "fetch")
	m.Counter("publisher_conflicts_total", "Always 0.")
	m.disk = m.Counter("disk_errors_total", "Failed writes of the catalog to disk.")
	m.damaged = m.Counter("damaged_files_total", "Damaged catalog files that were moved aside.")
	m.GaugeFunc("version", "Version of the catalog that this node serves.", func() float64 { return float64(r.View().Version()) })
	m.GaugeFunc("behind_versions", "How many versions this node's catalog is behind the newest known one.", func() float64 { return float64(r.Behind()) })
	return m, m.Register(reg)
}
