package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// witness is a set of clients that write and read events and changes on every node, and remember what
// each node has confirmed and shown. Each change creates a package, so none hides the loss of another.
type witness struct {
	t     *testing.T
	nodes []*member
	stop  func()
	names atomic.Int64 // of packages

	mu       sync.Mutex
	events   map[string]bool   // IDs of confirmed events
	packages []string          // confirmed, in that order
	versions map[uint64]string // the package that got each version of the catalog
	seen     map[*member]*testimony
}

// testimony is what one node has confirmed or shown.
type testimony struct {
	events, changes int      // confirmed
	version         uint64   // of the catalog
	rows            int      // stored events
	packages        []string // served, in that order
	wentBack        bool     // reported once
}

func startWitness(t *testing.T, nodes []*member) *witness {
	w := &witness{t: t, nodes: nodes, events: map[string]bool{}, versions: map[uint64]string{}, seen: map[*member]*testimony{}}
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	w.stop = func() { cancel(); clients.Wait() }
	t.Cleanup(w.stop)

	// The pauses leave processor time for the nodes.
	repeat := func(pause time.Duration, m *member, request func(context.Context, *member) error) {
		clients.Go(func() {
			for ctx.Err() == nil {
				attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
				_ = request(attempt, m) // nodes are down or alone at times
				cancel()
				time.Sleep(pause)
			}
		})
	}
	for _, m := range nodes {
		w.seen[m] = &testimony{}
	}
	for _, m := range nodes {
		repeat(20*time.Millisecond, m, w.sendEvent)
		repeat(30*time.Millisecond, m, w.sendEvent)
		repeat(200*time.Millisecond, m, w.change)
		repeat(40*time.Millisecond, m, w.download)
		repeat(400*time.Millisecond, m, w.readVersion)
		repeat(400*time.Millisecond, m, w.readRows)
	}
	return w
}

func (w *witness) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return fmt.Sprintf("%d events and %d changes confirmed", len(w.events), len(w.packages))
}

// testimonyOf returns what a node has confirmed or shown so far.
func (w *witness) testimonyOf(m *member) testimony {
	w.mu.Lock()
	defer w.mu.Unlock()
	return *w.seen[m]
}

func (w *witness) note(m *member, change func(*testimony)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(w.seen[m])
}

// wentBack fails the test because a node shows less than before.
func (w *witness) wentBack(m *member, format string, args ...any) {
	w.note(m, func(seen *testimony) {
		if !seen.wentBack {
			w.t.Errorf("%s: %s went back: %s", time.Now().Format("15:04:05.000"), m.name, fmt.Sprintf(format, args...))
		}
		seen.wentBack = true
	})
}

func (w *witness) sendEvent(_ context.Context, m *member) error {
	id, err := m.sendEvent(m.http, `{"action":"launch"}`)
	if err != nil {
		return err
	}

	w.note(m, func(seen *testimony) {
		seen.events++
		w.events[id] = true
	})
	return nil
}

func (w *witness) change(ctx context.Context, m *member) error {
	name := fmt.Sprintf("p%d", w.names.Add(1))
	version, err := m.write(ctx, name, name)
	if err != nil {
		return err
	}

	w.note(m, func(seen *testimony) {
		if other, taken := w.versions[version]; taken {
			w.t.Errorf("%s and %s got the same version %d", other, name, version)
		}
		w.versions[version], w.packages = name, append(w.packages, name)
		seen.changes++
		seen.version, seen.packages = max(seen.version, version), append(seen.packages, name)
	})
	return nil
}

// download asks a node for the package that it has served last, and for the newest one, whose change
// may still be in progress.
func (w *witness) download(ctx context.Context, m *member) error {
	if err := w.downloadAgain(ctx, m, 1); err != nil {
		return err
	}

	newest := fmt.Sprintf("p%d", w.names.Load())
	location, err := m.location(ctx, newest)
	if location == "" {
		return err
	}
	w.note(m, func(seen *testimony) {
		if n := len(seen.packages); n == 0 || seen.packages[n-1] != newest {
			seen.packages = append(seen.packages, newest)
		}
	})
	return nil
}

// downloadAgain checks that a node still serves the last n packages that it has confirmed or served.
func (w *witness) downloadAgain(ctx context.Context, m *member, n int) error {
	served := w.testimonyOf(m).packages
	for _, name := range served[max(0, len(served)-n):] {
		location, err := m.location(ctx, name)
		if err != nil {
			return err
		}
		if location == "" {
			w.wentBack(m, "it no longer serves the package %s", name)
		}
	}
	return nil
}

func (w *witness) readVersion(_ context.Context, m *member) error {
	before := w.testimonyOf(m).version
	status, err := m.status()
	if err != nil {
		return err
	}

	if status.Catalog.Version < before {
		w.wentBack(m, "its catalog has version %d after %d", status.Catalog.Version, before)
	}
	w.note(m, func(seen *testimony) { seen.version = max(seen.version, status.Catalog.Version) })
	return nil
}

// readRows checks the node's own store. A query wouldn't: while that store catches up, another node answers, which may
// be ahead of it or behind.
func (w *witness) readRows(_ context.Context, m *member) error {
	if !hasStore(m) {
		return nil
	}
	before := w.testimonyOf(m).rows

	var status struct {
		Recording struct {
			Store struct {
				Events int
				Error  string
			}
		}
	}
	if err := m.Call(http.MethodGet, "/v1/status", nil, &status); err != nil {
		return err
	}
	store := status.Recording.Store
	if store.Error != "" {
		return errors.New(store.Error)
	}

	if store.Events < before {
		w.wentBack(m, "it has %d events after %d", store.Events, before)
	}
	w.note(m, func(seen *testimony) { seen.rows = max(seen.rows, store.Events) })
	return nil
}

func hasStore(m *member) bool { return !slices.Contains(m.Options().Args, "--no-analytics") }

// checkReturned checks that a node that has just started shows all that it has shown before.
func (w *witness) checkReturned(m *member) {
	w.t.Helper()
	ctx := w.t.Context()
	harness.WaitFor(w.t, m.name+" to respond", func() error {
		return errors.Join(w.downloadAgain(ctx, m, 50), w.readVersion(ctx, m), w.readRows(ctx, m))
	})
}

// awaitProgress waits until every node has confirmed another change, and then so many more events.
func (w *witness) awaitProgress(events int) {
	w.t.Helper()
	w.awaitOnAll("a change", func(before, now testimony) bool { return now.changes > before.changes })
	w.awaitOnAll("events", func(before, now testimony) bool { return now.events >= before.events+events })
}

func (w *witness) awaitOnAll(what string, confirmed func(before, now testimony) bool) {
	w.t.Helper()
	before := map[*member]testimony{}
	for _, m := range w.nodes {
		before[m] = w.testimonyOf(m)
	}

	for _, m := range w.nodes {
		harness.WaitFor(w.t, m.name+" to confirm "+what, func() error {
			if !confirmed(before[m], w.testimonyOf(m)) {
				return errors.New("not yet")
			}
			return nil
		})
	}
}

// checkNothingIsLost checks that every node serves all confirmed packages, and that every store has
// each confirmed event once. The clients must have stopped.
func (w *witness) checkNothingIsLost() {
	w.t.Helper()
	for _, m := range w.nodes {
		w.checkPackages(m)
		if hasStore(m) {
			w.checkEvents(m)
		}
	}
}

func (w *witness) checkPackages(m *member) {
	w.t.Helper()
	last := w.versions[slices.Max(slices.Collect(maps.Keys(w.versions)))]
	require.NoError(w.t, m.awaitRedirect(w.t.Context(), last, last))

	for _, name := range w.packages {
		if location, err := m.location(w.t.Context(), name); location == "" {
			w.t.Fatalf("%s doesn't serve the confirmed package %s: %v", m.name, name, err)
		}
	}
}

func (w *witness) checkEvents(m *member) {
	w.t.Helper()
	harness.WaitFor(w.t, m.name+" to store all confirmed events", func() error {
		missing, rows, err := m.missingEvents(w.events)
		if err == nil && missing > 0 {
			err = fmt.Errorf("%d of %d are missing, with %d rows", missing, len(w.events), rows)
		}
		return err
	})

	var status struct {
		Recording struct{ Streams []struct{ Lost int } }
	}
	require.NoError(w.t, m.Call(http.MethodGet, "/v1/status", nil, &status))
	for _, stream := range status.Recording.Streams {
		if stream.Lost > 0 {
			w.t.Errorf("%s reports %d lost messages, although it has all events", m.name, stream.Lost)
		}
	}
}
