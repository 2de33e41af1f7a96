package metric

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFailedRegistrationLeavesTheRegistryAsItWas(t *testing.T) {
	registry, first, second := prometheus.NewRegistry(), NewSet("part"), NewSet("part")
	registered := func() (list []string) {
		families, _ := registry.Gather()
		for _, f := range families {
			list = append(list, fmt.Sprint(f.GetName(), " ", len(f.GetMetric())))
		}
		return list
	}
	first.Counters("calls_total", "Calls.", "result", "ok", "failed")
	first.MustRegister(registry)
	second.Gauge("size", "Size.")
	second.Counters("calls_total", "Calls.", "result")
	err := second.Register(registry)
	second.Unregister()
	assert.Error(t, err, "registering a name twice")
	assert.Equal(t, []string{"tallygate_part_calls_total 2"}, registered(), "metrics after the failed registration")

	first.Unregister()
	assert.Empty(t, registered(), "metrics after unregistering both sets")
}

func TestEachKindIsRegisteredWithItsValues(t *testing.T) {
	registry, s := prometheus.NewRegistry(), NewSet("part")
	s.Counter("a", "A.").Add(1)
	s.CounterFunc("b", "B.", func() float64 { return 2 })
	s.Gauge("c", "C.").Set(Bool(true))
	s.GaugeFunc("d", "D.", func() float64 { return Bool(false) })
	s.Gauges("e", "E.", "state", "up", "down")
	s.Histogram("f", "F.", 2, 3, 4)
	s.HistogramVec("g", "G.", 3, 2, 4, "path").WithLabelValues("/")
	s.MustRegister(registry)
	families, err := registry.Gather()
	var got []string
	for _, f := range families {
		m := f.GetMetric()[0]
		value := m.GetCounter().GetValue() + m.GetGauge().GetValue()
		for _, b := range m.GetHistogram().GetBucket() {
			value = b.GetUpperBound()
		}
		got = append(got, fmt.Sprintln(f.GetName()[len("tallygate_part_"):], f.GetHelp(), f.GetType(), len(f.GetMetric()), value))
	}
	want := "a A. COUNTER 1 1\nb B. COUNTER 1 2\nc C. GAUGE 1 1\nd D. GAUGE 1 0\ne E. GAUGE 2 0\nf F. HISTOGRAM 1 54\ng G. HISTOGRAM 1 24\n"
	require.NoError(t, err)
	assert.Equal(t, want, strings.Join(got, ""), "name, help, type, number of series and value of each metric")
}
