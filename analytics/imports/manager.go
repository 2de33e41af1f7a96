package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/routing/event"
)

// Options of a [Manager]. Zero values take the defaults.
type Options struct {
	Dir string // used only by this manager; created if missing

	// Store returns once the events are durable. After an error, they may or may not be stored.
	Store func(ctx context.Context, events []*event.Event) error

	// CountImported is the [lookup.Store] method of the same name. If it is nil, the records of imports are never shared.
	CountImported func(ctx context.Context, importID string) (map[string]int64, error)

	Running int // limit for concurrent imports in the whole cluster; default 15
	// MaxEvents and MaxBytes limit a batch; default 256 events, and lines of 128 KiB. All running
	// imports together must leave enough of the recorder's memory for requests.
	MaxEvents, MaxBytes int
	// BatchTimeout is the timeout for writing or looking up a batch, including retries, as when the spool is full; default 30 s.
	BatchTimeout time.Duration
	// Keep is the number of imports whose state and log this node keeps, for each owner and target; default 1,000.
	Keep int

	Now        func() time.Time
	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics
}

// Manager runs imports. It is safe for concurrent use.
type Manager struct {
	opts    Options
	log     *slog.Logger
	metrics *metrics
	key     []byte // HMAC key for tags and marks

	mu      sync.Mutex // guards the fields below
	imports map[string]*Import
	running map[string]*run
	slots   map[*run]time.Time // start time of each run, including runs without an ID yet
	stopped bool

	others Others // nil until Join is called
}

// Others provides the imports of other nodes that can be reached.
type Others interface {
	// Running returns the sum of [Manager.Running] on the other nodes.
	Running(ctx context.Context, before time.Time) int
	// Matching returns the results of [Manager.Matching] on the other nodes. If a node that may know more imports doesn't
	// respond, Matching returns an error together with the remaining nodes' results.
	Matching(ctx context.Context, q Request, first []byte) ([]Match, error)
}

// Join makes the imports of other nodes known. Call it before the first import.
func (m *Manager) Join(o Others) { m.others = o }

// Running returns the number of running imports that started before the given time.
func (m *Manager) Running(before time.Time) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, begun := range m.slots {
		if begun.Before(before) {
			n++
		}
	}
	return n
}

// Open reads the import states in o.Dir. Imports that were running when the process ended are marked as aborted.
func Open(o Options) (*Manager, error) {
	o.Running = cmp.Or(o.Running, 15)
	o.MaxEvents = cmp.Or(o.MaxEvents, 256)
	o.MaxBytes = cmp.Or(o.MaxBytes, 128<<10)
	o.BatchTimeout = cmp.Or(o.BatchTimeout, 30*time.Second)
	o.Keep = cmp.Or(o.Keep, 1000)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}

	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open imports: %w", err)
	}

	m := &Manager{
		opts:    o,
		log:     o.Logger.With("component", "imports"),
		metrics: newMetrics(o.Registerer),
		imports: map[string]*Import{},
		running: map[string]*run{},
		slots:   map[*run]time.Time{},
	}

	key, err := readKey(filepath.Join(o.Dir, "tag.key"))
	if err != nil {
		return nil, fmt.Errorf("open imports: %w", err)
	}
	m.key = key
	if err := m.load(); err != nil {
		return nil, fmt.Errorf("open imports: %w", err)
	}
	return m, nil
}

// Run imports a body, and returns the import's state. An import that fails after it has started returns both its state and an
// error. Errors include [ErrTooMany], [ErrRunning], [ErrOtherBody], [ErrDiverged], [ErrBody], [ErrAborted], [ErrStopped], the
// context's error, and [event.ErrUnavailable] if the events can't be stored.
func (m *Manager) Run(ctx context.Context, q Request, body Records, decode Decoder) (Import, error) {
	r, release, err := m.begin(ctx, &q)
	if err != nil {
		return Import{}, err
	}
	defer release()
	r.body = newReader(r.ctx, body, decode)

	_, _ = r.body.peek(0) // wait for the first record, which resume needs; a later peek returns the same error

	repeated, err := r.resume()
	if err != nil {
		return Import{ID: r.conflict}, err
	}
	if repeated != nil {
		repeated.Warnings = append(slices.Clone(repeated.Warnings), Log{
			Type:    Progress,
			Class:   Warning,
			Message: "this file was already imported on " + repeated.UpdatedAt.Format(time.DateOnly) + ", so nothing was added; to import it again, use another key",
		})
		return *repeated, nil
	}

	m.metrics.running.Inc()
	defer m.metrics.running.Dec()
	err = r.importRest()
	if err == nil && q.Size != nil {
		r.state.Size = q.Size()
	}
	if err == nil && q.ContentKey != nil {
		r.state.KeyID = KeyID(q.ContentKey())
	}
	return m.finish(r, err), err
}

// begin creates a run, and takes one of the slots for concurrent imports. The caller must call release.
func (m *Manager) begin(ctx context.Context, q *Request) (r *run, release func(), err error) {
	r = &run{m: m, q: q, body: new(reader), undone: knownImports{}, tally: newTally(), ended: make(chan struct{})}
	r.corrected, r.related = map[uint64]bool{}, related{imports: knownImports{}, series: map[string]bool{}}
	r.began = m.opts.Now().UTC().Format("2006-01-02T15:04:05.000000Z")
	r.ctx, r.cancel = context.WithCancelCause(ctx)

	if err := m.acquireSlot(ctx, r); err != nil {
		r.cancel(nil)
		m.metrics.refused.Inc()
		return nil, nil, err
	}

	stop := func() bool { return false }
	if q.Interrupt != nil {
		stop = context.AfterFunc(r.ctx, q.Interrupt)
	}
	return r, func() {
		stop()
		m.releaseSlot(r)
		r.cancel(nil)
	}, nil
}

// Stop ends all imports and rejects new ones. Events that were already read are stored; a
// stopping node can't wait for the rest.
func (m *Manager) Stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopped = true
	for r := range m.slots {
		r.cancel(ErrStopped)
	}
}

// acquireSlot takes a slot, unless the maximum number of imports is running.
func (m *Manager) acquireSlot(ctx context.Context, r *run) error {
	now := time.Now()
	m.mu.Lock()
	if m.stopped {
		m.mu.Unlock()
		return ErrStopped
	}
	before := len(m.slots)
	if before < m.opts.Running {
		m.slots[r] = now
	}
	m.mu.Unlock()

	// The slot is taken before the other nodes are asked, and they count only imports that started earlier. So if two
	// start at once on different nodes, the earlier one gets the last slot.
	if before < m.opts.Running && m.others != nil {
		before += m.others.Running(ctx, now)
	}
	if before >= m.opts.Running {
		m.releaseSlot(r)
		return ErrTooMany
	}
	return nil
}

func (m *Manager) releaseSlot(r *run) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.slots, r)
}

// Get returns one import, without its spans.
func (m *Manager) Get(owner, id string) (Import, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	i := m.imports[id]
	if i == nil || i.Owner != owner {
		return Import{}, ErrNotFound
	}
	return withoutSpans(*i), nil
}

// withoutSpans returns a state without its spans. Only [Manager.Matching] needs them, and they can be most of the state's size.
func withoutSpans(i Import) Import {
	i.Spans = nil
	return i
}

// List returns at most limit imports of an owner, newest first and without their spans. If states isn't empty, List returns
// only imports in one of these states.
func (m *Manager) List(owner string, states []Status, limit int) []Import {
	m.mu.Lock()
	defer m.mu.Unlock()

	list := []Import{}
	for _, i := range m.imports {
		if i.Owner == owner && (len(states) == 0 || slices.Contains(states, i.Status)) {
			list = append(list, withoutSpans(*i))
		}
	}
	slices.SortFunc(list, newestFirst)
	return list[:min(len(list), limit)]
}

func newestFirst(a, b Import) int {
	return cmp.Or(b.CreatedAt.Compare(a.CreatedAt), strings.Compare(b.ID, a.ID))
}

// Abort ends an import, or returns ErrNotFound if the owner has none with this ID. Events that
// are already stored are kept. It has no effect on an import that isn't running.
func (m *Manager) Abort(owner, id string) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	i := m.imports[id]
	if i == nil || i.Owner != owner {
		return ErrNotFound
	}
	if r, ok := m.running[id]; ok {
		r.cancel(ErrAborted)
	}
	return nil
}

// Log writes the log of an import, one JSON object a line.
func (m *Manager) Log(owner, id string, w io.Writer) error {
	if _, err := m.Get(owner, id); err != nil {
		return err
	}

	f, err := os.Open(m.logPath(id))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()

	_, err = io.Copy(w, f)
	return err
}
