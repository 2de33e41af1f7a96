package store

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/metric"
)

type metrics struct {
	rows, failures, reopened, recounted, refolded, corrected, replaced, expired, movedRows prometheus.Counter
	duration, checkpoint, rolled, moveDuration, moveCommitDuration                         prometheus.Histogram
}

func newMetrics(reg prometheus.Registerer, s *Store) *metrics {
	set := metric.NewSet("store")
	histogram := func(name, help string) prometheus.Histogram { return set.Histogram(name, help, 0.001, 3, 9) }
	m := &metrics{
		rows:      set.Counter("rows_total", "Rows stored."),
		failures:  set.Counter("write_failures_total", "Failed transactions."),
		reopened:  set.Counter("reopened_total", "Times the database was reopened after a fatal error."),
		recounted: set.Counter("recounted_rows_total", "Stored rows whose column counted was changed by a later row."),
		refolded:  set.Counter("refolded_chains_total", "Late rows that required reading earlier pulls from the database."),
		corrected: set.Counter("corrected_rows_total", "Stored rows that changed because of an exclusion, a network, a variable override or an erasure."),
		replaced:  set.Counter("replaced_rows_total", "Rows replaced by another with the same $unique_id."),
		expired:   set.Counter("expired_rows_total", "Rows dropped because they are older than --retention."),

		// In these names, "archive" refers to month files.
		movedRows:          set.Counter("archived_rows_total", "Rows written to month files."),
		moveDuration:       histogram("archive_duration_seconds", "Time to move a month of an owner's events to month files."),
		moveCommitDuration: histogram("archive_commit_duration_seconds", "Time that writes wait while rows moved to month files are deleted from the table."),
		duration:           histogram("write_duration_seconds", "Duration of committed transactions."),
		checkpoint:         histogram("checkpoint_duration_seconds", "Duration of checkpoints, during which writes wait."),
		rolled:             histogram("rollup_duration_seconds", "Time to compute the totals of a day."),
	}
	set.GaugeFunc("file_bytes", "Size of the database, including its log.", func() float64 { return float64(s.bytes()) })
	set.MustRegister(reg)
	return m
}
