package imports

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/metric"
)

type metrics struct {
	running prometheus.Gauge
	imports *prometheus.CounterVec
	events  prometheus.Counter
	failed  prometheus.Counter
	refused prometheus.Counter
	retries prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	set := metric.NewSet("imports")
	m := &metrics{
		running: set.Gauge("running", "Imports in progress."),
		imports: set.CounterVec("total", "Finished imports, by outcome.", "outcome"),
		events:  set.Counter("events_total", "Imported events that were stored."),
		failed:  set.Counter("failed_lines_total", "Lines that could not be imported."),
		refused: set.Counter("refused_total", "Imports rejected because too many were running."),
		retries: set.Counter("retries_total", "Failed attempts to write a batch of imported events to the spool. They are retried."),
	}
	set.MustRegister(reg)
	return m
}
