// Package publish builds the routing table from the catalog. One actor builds the tables, and requests load an atomic
// pointer without waiting for it. So after a panic or during a stall, they use the last table.
package publish

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/routing/table"
)

// Publisher builds and publishes tables. All methods except Serve are safe for concurrent use.
type Publisher struct {
	opts   table.Options
	logger *slog.Logger
	hook   func(point string)

	current atomic.Pointer[table.Table]
	wake    chan struct{}

	mu        sync.Mutex    // guards what follows
	latest    *catalog.View // newest view offered
	pending   []offer       // steps not yet built, in order
	rebuild   bool          // the next table is built from scratch
	building  bool          // a step is in progress; if still set at the start of Serve, the step has panicked
	published uint64        // catalog version of the current table
	advanced  chan struct{} // closed and replaced whenever a new table is published

	metrics *metrics
}

type offer struct {
	view    *catalog.View
	changes []catalog.Change
}

// New returns a Publisher. It has no table until Serve runs and a view was offered. The hook may be nil. It is called at
// named points of the actor's loop, so that tests can panic and stall there.
func New(opts table.Options, logger *slog.Logger, reg prometheus.Registerer, hook func(string)) *Publisher {
	if hook == nil {
		hook = func(string) {}
	}
	return &Publisher{
		opts:     opts,
		logger:   logger,
		hook:     hook,
		wake:     make(chan struct{}, 1),
		advanced: make(chan struct{}),
		rebuild:  true,
		metrics:  newMetrics(reg),
	}
}

// Table returns the current table, or nil before the first one. It never waits.
func (p *Publisher) Table() *table.Table { return p.current.Load() }

// Offer passes a new view and the changes since the previous one. With nil changes, the table is built from scratch.
// Offer never waits. The queue is limited by what consensus can commit while a table is being built.
func (p *Publisher) Offer(view *catalog.View, changes []catalog.Change) {
	p.mu.Lock()
	p.latest = view
	if changes == nil {
		p.rebuild, p.pending = true, nil
	} else if !p.rebuild {
		p.pending = append(p.pending, offer{view, changes})
	}
	p.mu.Unlock()

	loop.Wake(p.wake)
}

// Wait returns when the published table includes the catalog's version, so that a confirmed
// change is already served.
func (p *Publisher) Wait(ctx context.Context, version uint64) error {
	for {
		p.mu.Lock()
		done := p.current.Load() != nil && p.published >= version
		advanced := p.advanced
		p.mu.Unlock()
		if done {
			return nil
		}

		select {
		case <-advanced:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// String returns the actor's name for the supervisor's log.
func (p *Publisher) String() string { return "publisher" }

// Serve builds tables until the context ends. If it is called again after a panic, it builds the table from scratch.
func (p *Publisher) Serve(ctx context.Context) error {
	p.mu.Lock()
	if p.building {
		p.rebuild, p.pending = true, nil
		p.building = false
	}
	p.mu.Unlock()

	for {
		p.hook("publish")
		built, err := p.step()
		if err != nil {
			return err
		}
		if built {
			continue
		}

		select {
		case <-p.wake:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// step publishes one table. It returns false if there is nothing to do.
func (p *Publisher) step() (built bool, err error) {
	p.mu.Lock()
	view, steps, rebuild := p.latest, p.pending, p.rebuild
	isUpToDate := !rebuild && len(steps) == 0
	if view == nil || isUpToDate {
		p.mu.Unlock()
		return false, nil
	}
	p.rebuild, p.pending = false, nil
	p.building = true
	p.mu.Unlock()

	begun := time.Now()
	var next *table.Table
	if rebuild {
		if next, err = table.Build(view, p.opts); err != nil {
			return false, err
		}
		p.logger.Debug("routing table built", "catalog_version", view.Version(), "elapsed", time.Since(begun))
	} else {
		next = p.current.Load()
		for _, s := range steps {
			next = next.Update(s.view, s.changes)
			view = s.view
		}
	}
	p.hook("publish built")

	p.current.Store(next)
	p.metrics.builds.WithLabelValues(kind(rebuild)).Inc()
	p.metrics.seconds.WithLabelValues(kind(rebuild)).Observe(time.Since(begun).Seconds())

	p.mu.Lock()
	defer p.mu.Unlock()
	p.published = view.Version()
	p.building = false
	close(p.advanced)
	p.advanced = make(chan struct{})
	return true, nil
}

type metrics struct {
	builds  *prometheus.CounterVec
	seconds *prometheus.HistogramVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	set := metric.NewSet("routing_table")
	m := &metrics{
		builds:  set.CounterVec("builds_total", "Routing tables published, by kind of build: scratch (all rules) or step (only the changes).", "kind"),
		seconds: set.HistogramVec("build_seconds", "Time to build a routing table.", 0.00002, 4, 10, "kind"),
	}
	set.MustRegister(reg)
	return m
}

func kind(rebuild bool) string {
	if rebuild {
		return "scratch"
	}
	return "step"
}
