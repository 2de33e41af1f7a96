package serve

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

const (
	// maxFigures limits the numbers in memory and in the file, at about 300 bytes each. Further
	// packages get "unknown" until others are removed.
	maxFigures = 100_000
	// keepUnused is how long a number without requests is kept.
	keepUnused = 30 * 24 * time.Hour
	// maxWaiting limits the queue of the actor. If it is full, a request uses the old number,
	// and a later one tries again.
	maxWaiting = 4096
	// maxFirst limits the requests that wait for a first number. Others get "unknown"
	// immediately.
	maxFirst = 256

	recountEvery     = 5 * time.Minute
	recountCompanies = time.Hour

	queryTimeout = 30 * time.Second
	retryAfter   = 30 * time.Second
	saveEvery    = time.Minute
)

// key identifies a number.
type key struct {
	packageID string
	kind      kind
}

// reading is a number at a point in time.
type reading struct {
	Count   int64
	At      time.Time
	Partial bool // events were missing, so the real number may be higher
}

// figure has the latest reading. Requests read it without a lock, and only the actor sets it.
type figure struct {
	key    key
	latest atomic.Pointer[reading] // nil: unknown
	asked  atomic.Int64            // Unix seconds of the last request
	retry  atomic.Int64            // Unix time before which a failed or partial query isn't repeated
	queued atomic.Bool             // already in the actor's queue or being updated

	tried     chan struct{} // closed after the first query
	closeOnce sync.Once
}

func newFigure(k key) *figure { return &figure{key: k, tried: make(chan struct{})} }

// figures has the numbers of all requested packages.
type figures struct {
	reports   *report.Client
	partial   func() bool
	file      string
	firstWait time.Duration
	now       func() time.Time
	logger    *slog.Logger
	metrics   *metrics

	kept  sync.Map // of key to *figure
	count atomic.Int64
	queue chan *figure
	first atomic.Int64 // requests waiting for a first number
	dirty atomic.Bool  // the file needs an update
}

func newFigures(o Options, m *metrics) *figures {
	f := &figures{
		reports: o.Reports, partial: o.Partial, file: o.File, firstWait: o.FirstWait, now: o.Now,
		logger: o.Logger, metrics: m, queue: make(chan *figure, maxWaiting),
	}
	f.load()
	return f
}

// get returns the latest reading, or nil if none exists. It waits for the first one.
func (f *figures) get(ctx context.Context, k key) *reading {
	fig, r := f.latest(k)
	if fig != nil && r == nil {
		f.awaitFirst(ctx, fig)
		r = fig.latest.Load()
	}
	return r
}

// latest returns a figure and its latest reading, without waiting. Either may be nil.
func (f *figures) latest(k key) (*figure, *reading) {
	fig := f.find(k)
	if fig == nil {
		return nil, nil
	}
	now := f.now()
	fig.asked.Store(now.Unix())
	r := fig.latest.Load()
	if r == nil || !k.kind.fresh(r, now) {
		f.ask(fig, now)
	}
	return fig, r
}

// find returns the figure of a key, which it creates if necessary. It returns nil if there are
// too many.
func (f *figures) find(k key) *figure {
	if v, ok := f.kept.Load(k); ok {
		return v.(*figure)
	}
	if f.count.Load() >= maxFigures {
		return nil
	}
	v, loaded := f.kept.LoadOrStore(k, newFigure(k))
	if !loaded {
		f.metrics.kept.Set(float64(f.count.Add(1)))
	}
	return v.(*figure)
}

// ask queues a figure for an update, unless it is queued already or failed recently.
func (f *figures) ask(fig *figure, now time.Time) {
	if now.Unix() < fig.retry.Load() || !fig.queued.CompareAndSwap(false, true) {
		return
	}
	select {
	case f.queue <- fig:
	default:
		fig.queued.Store(false)
		f.metrics.asked.WithLabelValues(resultDropped).Inc()
	}
}

// awaitFirst waits for the first query of a figure, with a time limit.
func (f *figures) awaitFirst(ctx context.Context, fig *figure) {
	select {
	case <-fig.tried:
		return
	default:
	}
	defer f.first.Add(-1)
	if f.first.Add(1) > maxFirst {
		return
	}
	select {
	case <-fig.tried:
	case <-time.After(f.firstWait):
	case <-ctx.Done():
	}
}

// serve updates one figure after another.
func (f *figures) serve(ctx context.Context) error {
	tick := time.NewTicker(saveEvery)
	defer tick.Stop()
	defer f.save()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case fig := <-f.queue:
			f.refresh(ctx, fig)
		case <-tick.C:
			f.sweep()
			f.save()
		}
	}
}

// refresh updates one figure. After an error, the last reading stays.
func (f *figures) refresh(ctx context.Context, fig *figure) {
	// Deferred, so that the figure doesn't stay queued if a query panics.
	defer fig.queued.Store(false)
	defer fig.closeOnce.Do(func() { close(fig.tried) })
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	now, begun := f.now(), time.Now()
	fig.retry.Store(now.Add(retryAfter).Unix())
	partial := f.partial != nil && f.partial()
	count, err := fig.key.kind.count(ctx, f.reports, fig.key.packageID, now)
	f.metrics.duration.Observe(time.Since(begun).Seconds())
	if err != nil {
		f.metrics.asked.WithLabelValues(resultFailed).Inc()
		f.logger.Debug("figure not known", "err", err)
		return
	}
	f.metrics.asked.WithLabelValues(resultDone).Inc()
	if last := fig.latest.Load(); partial && last != nil && !last.Partial {
		return // keep the older reading, which is complete
	}
	fig.latest.Store(&reading{Count: count, At: now, Partial: partial})
	if !partial { // after a partial reading, keep the delay before the next query
		fig.retry.Store(0)
	}
	f.dirty.Store(true)
}

// sweep removes figures without recent requests.
func (f *figures) sweep() {
	oldest := f.now().Add(-keepUnused).Unix()
	f.kept.Range(func(k, v any) bool {
		if fig := v.(*figure); fig.asked.Load() < oldest && !fig.queued.Load() {
			f.kept.Delete(k)
			f.metrics.kept.Set(float64(f.count.Add(-1)))
			f.dirty.Store(true)
		}
		return true
	})
}

// fileFormat is the version of the file.
const fileFormat = 1

type savedFigures struct {
	Format  int           `json:"format"`
	Figures []savedFigure `json:"figures"`
}

type savedFigure struct {
	PackageID string    `json:"package_id"`
	Kind      kind      `json:"kind"`
	Count     int64     `json:"count"`
	At        time.Time `json:"at"`
	Asked     int64     `json:"asked"`
	Partial   bool      `json:"partial,omitempty"`
}

// load reads the file. It ignores invalid entries, whose badges then show "unknown" for a
// moment.
func (f *figures) load() {
	if f.file == "" {
		return
	}
	saved := savedFigures{Format: fileFormat}
	err := durable.ReadJSON(f.file, &saved)
	if err == nil && saved.Format != fileFormat {
		err = fmt.Errorf("format %d is not %d", saved.Format, fileFormat)
	}
	if err != nil {
		f.logger.Warn("cannot read cached badge counts; starting empty", "err", err)
		return
	}
	for _, s := range saved.Figures {
		if labels[s.Kind] == "" || s.Count < 0 {
			continue
		}
		fig := f.find(key{s.PackageID, s.Kind})
		if fig == nil {
			return
		}
		fig.latest.Store(&reading{Count: s.Count, At: s.At, Partial: s.Partial})
		fig.asked.Store(s.Asked)
	}
}

// save writes the file if anything changed.
func (f *figures) save() {
	if f.file == "" || !f.dirty.Swap(false) {
		return
	}
	saved := savedFigures{Format: fileFormat}
	f.kept.Range(func(_, v any) bool {
		fig := v.(*figure)
		if r := fig.latest.Load(); r != nil {
			saved.Figures = append(saved.Figures, savedFigure{fig.key.packageID, fig.key.kind, r.Count, r.At, fig.asked.Load(), r.Partial})
		}
		return true
	})
	data, err := json.Marshal(saved)
	if err == nil {
		err = durable.Replace(f.file, data, false) // after a power failure, badges may show "unknown" for a moment
	}
	if err != nil {
		f.dirty.Store(true)
		f.logger.Warn("cannot save badge counts", "err", err)
	}
}
