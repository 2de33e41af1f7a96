package routing

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/routing/table"
)

// kind is the kind of content that a request is for. It is a label of metrics.
type kind uint8

const (
	kindNone     kind = iota // no rule
	kindHost                 // no such host
	kindFile                 // template and regular-expression routes
	kindCatchAll             // whole-domain redirects
	kindImage
	kindPython
	kindPixel
	kindEvent
	kindNPMInstall
	kindCheck
	kindInstaller
	kindApt
	kindRPM
	kindBase // the base domain's own pages, and front pages
	kinds
)

var kindNames = [kinds]string{
	kindNone:       "none",
	kindHost:       "unknown-host",
	kindFile:       "file",
	kindCatchAll:   "catch-all",
	kindImage:      "image",
	kindPython:     "python",
	kindPixel:      "pixel",
	kindEvent:      "event",
	kindNPMInstall: "npm-install",
	kindCheck:      "update-check",
	kindInstaller:  "installer",
	kindApt:        "apt",
	kindRPM:        "rpm",
	kindBase:       "base",
}

func (k kind) String() string { return kindNames[k] }

// ruleKind returns the kind of content that a rule serves.
func ruleKind(rule *table.Rule) kind {
	switch {
	case rule.Kind == table.CatchAllRule:
		return kindCatchAll
	case rule.Route.Kind == catalog.CheckRoute:
		return kindCheck
	case isEvents(rule):
		return kindEvent
	}
	return kindFile
}

// statusClasses are the values of the label "code", by the first digit of the status.
var statusClasses = [6]string{"other", "1xx", "2xx", "3xx", "4xx", "5xx"}

// metrics are the gateway's metrics. Counters are created in advance, so that a request only has to
// increment one.
type metrics struct {
	inFlight  atomic.Int64
	requests  [kinds][6]prometheus.Counter // by kind and class of status; 0: hijacked or unknown
	unmatched [kinds]prometheus.Counter
	untracked prometheus.Counter
	dropped   prometheus.Counter
	lost      prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	set := metric.NewSet("routing")
	m := &metrics{
		untracked: set.Counter("untracked_requests_total",
			"Requests served without recording an event because the client asked not to be tracked (DNT or Sec-GPC)."),
		dropped: set.Counter("dropped_variables_total",
			"Variables not recorded because an event had too many, or they were too large."),
		lost: set.Counter("lost_events_total",
			"Download events not recorded because of an internal error. The downloads were served."),
	}

	requests := set.CounterVec("requests_total", "Requests to the gateway, by kind of content and status class.", "kind", "code")
	for k := range kinds {
		for class, code := range statusClasses {
			m.requests[k][class] = requests.WithLabelValues(k.String(), code)
		}
	}

	unmatched := set.CounterVec("unmatched_total", "Requests that match no host, route, tracking pixel or npm package, by kind.", "kind")
	for _, k := range []kind{kindNone, kindHost, kindPixel, kindNPMInstall} {
		m.unmatched[k] = unmatched.WithLabelValues(k.String())
	}

	set.GaugeFunc("in_flight_requests", "Gateway requests in progress.", func() float64 { return float64(m.inFlight.Load()) })

	return m, set.Register(reg)
}

// count counts a request that has been served.
func (m *metrics) count(k kind, status int) {
	class := status / 100
	if class < 1 || class > 5 {
		class = 0
	}
	m.requests[k][class].Inc()
}
