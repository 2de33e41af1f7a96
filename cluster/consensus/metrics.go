package consensus

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/metric"
)

type metrics struct {
	*metric.Set

	proposals *prometheus.CounterVec
	commit    prometheus.Histogram
	changes   prometheus.Counter     // of leader or term
	restarts  *prometheus.CounterVec // by duty
	known     Leadership             // the leader and term that were last counted
}

func newMetrics(reg prometheus.Registerer, c *Consensus) (*metrics, error) {
	set := metric.NewSet("consensus")
	m := &metrics{
		Set: set,
		proposals: set.Counters("proposals_total", "Catalog commands proposed on this node, by result: applied, refused or failed.",
			"result", "applied", "refused", "failed"),
		commit:   set.Histogram("commit_duration_seconds", "Time from a proposal to its application on this node.", 0.0005, 2, 14),
		changes:  set.Counter("leader_changes_total", "Leader changes seen by this node, including new terms of the same leader."),
		restarts: set.CounterVec("duty_restarts_total", "Leader duties that failed on this node and were restarted.", "duty"),
	}

	set.GaugeFunc("leader", "Whether this node is the raft leader (1) or not (0).", func() float64 { return metric.Bool(c.raft.State() == raft.Leader) })
	set.GaugeFunc("voters", "Raft voters, as known to this node.", func() float64 {
		return float64(len(slices.DeleteFunc(c.Servers(), func(s Server) bool { return !s.Voter })))
	})
	set.GaugeFunc("nonvoters", "Raft members without a vote, as known to this node.", func() float64 {
		return float64(len(slices.DeleteFunc(c.Servers(), func(s Server) bool { return s.Voter })))
	})
	set.GaugeFunc("unreachable_members", "Raft members that this node, as the leader, cannot reach.", func() float64 {
		return float64(len(c.Unreachable()))
	})
	set.GaugeFunc("leader_contact_age_seconds", "Time since the last contact with the leader. 0 on the leader, NaN before the first contact.", func() float64 {
		last := c.LastContact()
		if last.IsZero() {
			return math.NaN()
		}
		return time.Since(last).Seconds()
	})

	set.GaugeFunc("term", "The current raft term.", func() float64 { return float64(c.raft.CurrentTerm()) })
	set.GaugeFunc("last_index", "The raft index of the last entry in the log.", func() float64 { return float64(c.raft.LastIndex()) })
	set.GaugeFunc("commit_index", "The raft index up to which entries are committed.", func() float64 { return float64(c.raft.CommitIndex()) })
	set.GaugeFunc("applied_index", "The raft index up to which entries are applied.", func() float64 { return float64(c.raft.AppliedIndex()) })
	set.GaugeFunc("catalog_version", "Version of this node's catalog.", func() float64 {
		return float64(c.fsm.store.View().Version())
	})
	set.GaugeFunc("log_since_snapshot_bytes", "Size of the commands applied since the latest snapshot.", func() float64 {
		return float64(c.fsm.bytes.Load())
	})
	set.GaugeFunc("stopped", "Whether this node stopped applying commands because it must be upgraded (1) or not (0).", func() float64 {
		return metric.Bool(c.fsm.failure() != nil)
	})

	if err := set.Register(reg); err != nil {
		return nil, fmt.Errorf("register consensus metrics: %w", err)
	}
	return m, nil
}

func (m *metrics) proposed(result catalog.Result, err error, elapsed time.Duration) {
	switch {
	case err != nil:
		m.proposals.WithLabelValues("failed").Inc()
		return
	case len(result.Errors) > 0:
		m.proposals.WithLabelValues("refused").Inc()
	default:
		m.proposals.WithLabelValues("applied").Inc()
	}
	m.commit.Observe(elapsed.Seconds())
}

// setLeadership counts a change of the leader or its term.
func (m *metrics) setLeadership(now Leadership) {
	if now.Leader != "" && now != m.known {
		m.known = now
		m.changes.Inc()
	}
}
