// Package metric creates the Prometheus metrics of a package, and registers them together.
package metric

import "github.com/prometheus/client_golang/prometheus"

// Set is the metrics of one subsystem. Create them first, then register the set.
type Set struct {
	prefix     string
	all        []prometheus.Collector
	registerer prometheus.Registerer
}

// NewSet returns a set whose names begin with tallygate_SUBSYSTEM_.
func NewSet(subsystem string) *Set { return &Set{prefix: "tallygate_" + subsystem + "_"} }

func add[C prometheus.Collector](s *Set, c C) C {
	s.all = append(s.all, c)
	return c
}

// Add adds a collector made elsewhere.
func (s *Set) Add(c prometheus.Collector) { add(s, c) }

// Counter adds a counter.
func (s *Set) Counter(name, help string) prometheus.Counter {
	return add(s, prometheus.NewCounter(prometheus.CounterOpts{Name: s.prefix + name, Help: help}))
}

// CounterVec adds counters with labels.
func (s *Set) CounterVec(name, help string, labels ...string) *prometheus.CounterVec {
	return add(s, prometheus.NewCounterVec(prometheus.CounterOpts{Name: s.prefix + name, Help: help}, labels))
}

// Counters adds counters with one label. It creates the counter for each of the given label values at once,
// because a rate needs a zero to start from.
func (s *Set) Counters(name, help, label string, values ...string) *prometheus.CounterVec {
	c := s.CounterVec(name, help, label)
	for _, v := range values {
		c.WithLabelValues(v)
	}
	return c
}

// CounterFunc adds a counter that is read when metrics are collected.
func (s *Set) CounterFunc(name, help string, value func() float64) {
	add(s, prometheus.NewCounterFunc(prometheus.CounterOpts{Name: s.prefix + name, Help: help}, value))
}

// Gauge adds a gauge.
func (s *Set) Gauge(name, help string) prometheus.Gauge {
	return add(s, prometheus.NewGauge(prometheus.GaugeOpts{Name: s.prefix + name, Help: help}))
}

// Gauges adds gauges with one label. It creates the gauge for each of the given label values at once, set to zero.
func (s *Set) Gauges(name, help, label string, values ...string) *prometheus.GaugeVec {
	g := add(s, prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: s.prefix + name, Help: help}, []string{label}))
	for _, v := range values {
		g.WithLabelValues(v)
	}
	return g
}

// GaugeFunc adds a gauge that is read when metrics are collected.
func (s *Set) GaugeFunc(name, help string, value func() float64) {
	add(s, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: s.prefix + name, Help: help}, value))
}

// Histogram adds a histogram with count buckets, from start upwards, each factor times the last.
func (s *Set) Histogram(name, help string, start, factor float64, count int) prometheus.Histogram {
	return add(s, prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: s.prefix + name, Help: help, Buckets: prometheus.ExponentialBuckets(start, factor, count),
	}))
}

// HistogramVec adds histograms with a label.
func (s *Set) HistogramVec(name, help string, start, factor float64, count int, label string) *prometheus.HistogramVec {
	return add(s, prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: s.prefix + name, Help: help, Buckets: prometheus.ExponentialBuckets(start, factor, count),
	}, []string{label}))
}

// Register registers all metrics or, after an error, none. A nil registerer is ignored.
func (s *Set) Register(r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	for i, c := range s.all {
		if err := r.Register(c); err != nil {
			s.all, s.registerer = s.all[:i], r
			s.Unregister()
			return err
		}
	}
	s.registerer = r
	return nil
}

// MustRegister is like Register, but panics on an error, such as two metrics with the same name.
func (s *Set) MustRegister(r prometheus.Registerer) {
	if err := s.Register(r); err != nil {
		panic(err)
	}
}

// Unregister undoes Register.
func (s *Set) Unregister() {
	if s.registerer == nil {
		return
	}
	for _, c := range s.all {
		s.registerer.Unregister(c)
	}
	s.registerer = nil
}

// Bool returns 1 for true and 0 for false.
func Bool(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
