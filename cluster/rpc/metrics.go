package rpc

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/metric"
)

// Results of a handshake, as values of the label outcome.
const (
	outcomeOK          = "ok"
	outcomeGarbage     = "garbage"     // not TLS, or an unsupported version
	outcomeTimeout     = "timeout"     // took longer than handshakeTimeout
	outcomeClosed      = "closed"      // the peer disconnected: port scans, health checks
	outcomeProtocol    = "protocol"    // no common protocol in ALPN
	outcomeCertificate = "certificate" // invalid certificate
	outcomeRefused     = "refused"     // rejected by the catalog
	outcomeBusy        = "busy"        // too many handshakes in progress
	outcomeInactive    = "inactive"    // this node doesn't serve the protocol at the moment
)

// muxMetrics are the metrics of a [Mux].
type muxMetrics struct {
	*metric.Set

	handshakes  *prometheus.CounterVec
	handshake   prometheus.Histogram
	connections *prometheus.GaugeVec
	requests    *prometheus.CounterVec
	duration    *prometheus.HistogramVec
}

func newMuxMetrics(reg prometheus.Registerer) (*muxMetrics, error) {
	set := metric.NewSet("rpc")
	m := &muxMetrics{
		Set: set,
		handshakes: set.Counters("handshakes_total", "TLS handshakes on the cluster port, by result.",
			"outcome", outcomeOK, outcomeGarbage, outcomeTimeout, outcomeClosed, outcomeProtocol,
			outcomeCertificate, outcomeRefused, outcomeBusy, outcomeInactive),
		handshake:   set.Histogram("handshake_duration_seconds", "Duration of completed TLS handshakes on the cluster port.", 0.0005, 2, 14),
		connections: set.Gauges("connections", "Open connections on the cluster port, by protocol.", "protocol", keys.ProtocolRaft, keys.ProtocolRPC, keys.ProtocolJoin),
		requests:    set.CounterVec("requests_total", "Requests from other nodes, by path and result: ok, error, panic or unknown_path.", "path", "outcome"),
		duration:    set.HistogramVec("request_duration_seconds", "Time to answer requests from other nodes. Streams are measured until their end.", 0.0001, 4, 10, "path"),
	}
	return m, m.Register(reg)
}

// Results of a call, as values of the label outcome.
const (
	callOK          = "ok"
	callError       = "error" // the handler returned an error
	callUnreachable = "unreachable"
	callDeadline    = "deadline"
	callCanceled    = "canceled"
	callFailed      = "failed" // on this node, or the response could not be read
)

// clientMetrics are the metrics of a [Client].
type clientMetrics struct {
	*metric.Set

	calls    *prometheus.CounterVec
	duration *prometheus.HistogramVec
	dials    *prometheus.CounterVec
}

func newClientMetrics(reg prometheus.Registerer) (*clientMetrics, error) {
	set := metric.NewSet("rpc")
	m := &clientMetrics{
		Set: set,
		calls: set.CounterVec("calls_total",
			"Requests to other nodes, by path and result: ok, error, unreachable, deadline, canceled or failed.", "path", "outcome"),
		duration: set.HistogramVec("call_duration_seconds", "Time until another node responded or started a stream.", 0.0001, 4, 10, "path"),
		dials:    set.CounterVec("dials_total", "Connections opened to other nodes, by protocol and result: ok or failed.", "protocol", "outcome"),
	}
	return m, m.Register(reg)
}

func (m *clientMetrics) called(path, outcome string, elapsed time.Duration) {
	m.calls.WithLabelValues(path, outcome).Inc()
	if outcome == callOK || outcome == callError {
		m.duration.WithLabelValues(path).Observe(elapsed.Seconds())
	}
}

func (m *clientMetrics) dialled(protocol string, err error) {
	outcome := "ok"
	if err != nil {
		outcome = "failed"
	}
	m.dials.WithLabelValues(protocol, outcome).Inc()
}
