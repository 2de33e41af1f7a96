package metric

import (
	"fmt"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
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
	if got := registered(); err == nil || !slices.Equal(got, []string{"tallygate_part_calls_total 2"}) {
		t.Errorf("got %v and the metrics %q", err, got)
	}
	if first.Unregister(); len(registered()) > 0 {
		t.Errorf("%q remain", registered())
	}
}
