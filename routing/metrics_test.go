package routing_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/unmatched"
)

func TestMetrics(t *testing.T) {
	var misses unmatched.Counter
	g := newTestGateway(t, func(o *routing.Options) { o.Unmatched = &misses })
	many := ""
	for i := range 130 {
		many += fmt.Sprint("&v", i, "=1")
	}

	send(t, g, "GET", "/plain?"+many[1:], "", ownHost)
	send(t, g, "GET", "/private", "", "Host: nobody.example", "DNT: 1")
	send(t, g, "GET", "/nope", "", ownHost)
	send(t, g, "GET", "/", "", "Host: nobody.example")
	send(t, g, "GET", "/a.png?x-pxid=nope", "", "Host: static."+base)
	send(t, g, "POST", "/package-event/install/nope", "{}", ownHost)
	for _, path := range []string{"/v2/a/manifests/b", "/v2/a/manifests/c"} {
		send(t, g, "GET", path, "", "Host: acme.docker."+base)
	}
	send(t, g, "GET", "/x", "", "Host: go.acme.com")
	send(t, g, "GET", "/collect/app", "", ownHost)
	send(t, g, "GET", "/simple/onlypy/", "", ownHost)

	want := map[string]float64{
		"requests_total file 3xx":         1,
		"requests_total none 4xx":         1,
		"requests_total unknown-host 4xx": 2,
		"requests_total pixel 2xx":        1,
		"requests_total npm-install 4xx":  1,
		"requests_total image 4xx":        2,
		"requests_total catch-all 3xx":    1,
		"requests_total event 2xx":        1,
		"requests_total python 4xx":       1,
		"unmatched_total none":            1,
		"unmatched_total unknown-host":    2,
		"unmatched_total pixel":           1,
		"unmatched_total npm-install":     1,
		"untracked_requests_total":        1,
		"in_flight_requests":              0,
		"dropped_variables_total":         2,
	}

	got := gather(t, g.registry)
	for name, v := range want {
		if got[name] != v {
			t.Errorf("metric %s: got %v, want %v", name, got[name], v)
		}
	}

	top := misses.Top(9)
	require.Len(t, top, 3, "tracked requests that got 404")
	assert.Equal(t, unmatched.Row{Host: "acme.gateway." + base, Path: "/nope", Count: 1, Last: now}, top[0], "first unmatched request")
}

// gather returns the values of all metrics by name, kind and code.
func gather(t *testing.T, reg *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := reg.Gather()
	require.NoError(t, err)

	values := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			name := strings.TrimPrefix(f.GetName(), "tallygate_routing_")
			labels := map[string]string{}
			for _, l := range m.Label {
				labels[l.GetName()] = l.GetValue()
			}
			for _, l := range []string{"kind", "code"} {
				if v, ok := labels[l]; ok {
					name += " " + v
				}
			}
			values[name] = m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	return values
}

// abortingHandler aborts its response, as httputil.ReverseProxy does if the backend fails.
type abortingHandler struct{}

func (abortingHandler) ServeHTTP(w http.ResponseWriter, _ *http.Request, _ *table.Host, _ table.RecordFunc) {
	w.WriteHeader(http.StatusOK)
	if f, ok := w.(http.Flusher); ok {
		f.Flush()
	}
	panic(http.ErrAbortHandler)
}

func TestAbortedResponseIsCounted(t *testing.T) {
	g := newTestGateway(t, func(o *routing.Options) { o.Containers = abortingHandler{} })
	defer func() {
		if r := recover(); r != http.ErrAbortHandler { //nolint:errorlint // a panic's value is compared as net/http does
			t.Errorf("recovered %v, want http.ErrAbortHandler", r)
		}
		got := gather(t, g.registry)
		assert.Equal(t, 1.0, got["requests_total image 2xx"], "requests_total image 2xx")
		assert.Zero(t, got["in_flight_requests"], "in_flight_requests")
	}()
	send(t, g, "GET", "/v2/", "", "Host: acme.docker."+base)
}
