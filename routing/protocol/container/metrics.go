package container

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/metric"
)

type metrics struct {
	answers       *prometheus.CounterVec
	tokens        *prometheus.CounterVec
	firstPulls    *prometheus.CounterVec
	logins        *prometheus.CounterVec
	gatewayLogins *prometheus.CounterVec
	stored        *prometheus.CounterVec
	streamed      prometheus.Counter
	cut           prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	set := metric.NewSet("container")
	m := &metrics{
		answers:       set.CounterVec("answers_total", "Registry API responses (/v2/), by kind of request and result.", "kind", "outcome"),
		tokens:        set.CounterVec("token_requests_total", "Anonymous tokens requested from token servers of registries.", "outcome"),
		firstPulls:    set.CounterVec("first_pulls_total", "First pulls of images in collections, by result of creating their package.", "outcome"),
		logins:        set.CounterVec("logins_total", "Client credentials forwarded to token servers of registries.", "outcome"),
		gatewayLogins: set.CounterVec("guest_logins_total", "Logins with gateway tokens, for images served with stored credentials.", "outcome"),
		stored:        set.CounterVec("stored_logins_total", "Stored credentials sent to token servers of registries.", "outcome"),
		streamed:      set.Counter("streamed_bytes_total", "Bytes of blobs streamed through the gateway because the registry did not redirect."),
		cut:           set.Counter("cut_streams_total", "Streamed blobs interrupted by the registry or the client."),
	}
	set.MustRegister(reg)
	return m
}
