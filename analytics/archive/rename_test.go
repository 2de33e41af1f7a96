package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/exports"
)

// ownedPackages are exports of packages that each have one event a day, by the owner that has them now.
type ownedPackages map[string]string

func (o ownedPackages) Write(_ context.Context, w io.Writer, q exports.Query) (result exports.Result, err error) {
	for _, name := range slices.Sorted(maps.Keys(o)) {
		if o[name] == q.Owner {
			result.Rows++
			fmt.Fprintf(w, "%s of %s\n", name, q.From.Format(time.DateOnly))
		}
	}
	return result, nil
}

func (o ownedPackages) owners() []string {
	names := slices.Sorted(maps.Values(o))
	return slices.Compact(names)
}

func (o ownedPackages) export(t *testing.T, to Destination, now func() time.Time) *Export {
	t.Helper()
	e, err := NewExport(ExportOptions{
		Exports: o, Destination: to, Owners: o.owners, Ownership: func() map[string]string { return maps.Clone(o) },
		Format: exports.CSV, Dir: filepath.Join(t.TempDir(), "export"), Days: 1, Delay: 2 * time.Hour, Node: "n1", Now: now,
		Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	return e
}

// events returns how often each event is in the files of a directory.
func events(t *testing.T, dir string) map[string]int {
	t.Helper()
	counts := map[string]int{}
	for _, name := range listFiles(t, dir) {
		if filepath.Ext(name) != ".csv" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		for line := range strings.Lines(string(text)) {
			counts[strings.TrimSpace(line)]++
		}
	}
	return counts
}

var eachOnce = map[string]int{
	"anvil of 2026-11-23": 1, "bolt of 2026-11-23": 1, "crate of 2026-11-23": 1,
	"anvil of 2026-11-24": 1, "bolt of 2026-11-24": 1, "crate of 2026-11-24": 1,
}

// stoppingDestination fails from a step on, as if the process had ended before or after it.
type stoppingDestination struct {
	Destination
	steps, last int
}

func (s *stoppingDestination) step(f func() error) error {
	if s.steps++; s.steps > s.last {
		return errTest
	}
	err := f()
	if s.steps++; s.steps > s.last {
		return errTest
	}
	return err
}

func (s *stoppingDestination) Add(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	return s.step(func() error { return s.Destination.Add(ctx, name, from, size) })
}

func (s *stoppingDestination) Replace(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	return s.step(func() error { return s.Destination.Replace(ctx, name, from, size) })
}

func (s *stoppingDestination) Remove(ctx context.Context, name string) error {
	return s.step(func() error { return s.Destination.Remove(ctx, name) })
}

// A leader stops at any step, then an owner is renamed and a package transferred. The next leader
// completes the files: they have each event once, and those outside _recent are unchanged.
func TestExportsHaveEachEventOnceAfterARenameAtAnyStep(t *testing.T) {
	for last := 0; ; last++ {
		to, dir := newDirectory(t)
		packages := ownedPackages{"anvil": "acme", "bolt": "acme", "crate": "other"}
		stopping := &stoppingDestination{Destination: to, last: last}
		err := packages.export(t, stopping, fixedClock(noon)).Once(t.Context())
		if err == nil && stopping.steps < last {
			if last < 20 {
				t.Errorf("only %d steps", last)
			}
			return
		}
		before := map[string]os.FileInfo{}
		for _, name := range listFiles(t, dir) {
			before[name], err = os.Stat(filepath.Join(dir, name))
			require.NoError(t, err)
		}
		packages["anvil"], packages["bolt"], packages["crate"] = "apex", "other", "apex"
		if err := packages.export(t, to, fixedClock(noon)).Once(t.Context()); err != nil {
			t.Fatalf("stopped at step %d: %v", last, err)
		}
		if got := events(t, dir); !maps.Equal(got, eachOnce) {
			t.Errorf("stopped at step %d: events %v in %q", last, got, listFiles(t, dir))
		}
		if files := listFiles(t, dir); !slices.Contains(files, listDir+"2026-11-23.json") || slices.Contains(files, recentDir+"2026-11-23"+planSuffix) {
			t.Errorf("stopped at step %d: the day isn't done: %q", last, files)
		}
		for name, info := range before {
			if now, err := os.Stat(filepath.Join(dir, name)); !strings.HasPrefix(name, recentDir) && (err != nil || !os.SameFile(now, info)) {
				t.Errorf("stopped at step %d: %s has changed, %v", last, name, err)
			}
		}
	}
}

// While the destination refuses to write or delete, no event gets lost. Later, each is there once.
func TestRecentFilesFollowARename(t *testing.T) {
	to, dir := newDirectory(t)
	packages, now := ownedPackages{"anvil": "acme", "bolt": "acme", "crate": "other"}, noon
	stopping := &stoppingDestination{Destination: to, last: 1 << 30}
	e := packages.export(t, stopping, func() time.Time { return now })
	require.NoError(t, e.Once(t.Context()))
	packages["anvil"], packages["bolt"] = "apex", "apex"
	now = now.Add(recentInterval)
	stopping.steps, stopping.last = 0, 0
	if err := e.Once(t.Context()); !errors.Is(err, errTest) || !maps.Equal(events(t, dir), eachOnce) {
		t.Errorf("while nothing can be written: %v, %v", err, events(t, dir))
	}
	stopping.last = 1 << 30
	tried := stopping.steps
	now = now.Add(recentRetry - time.Second)
	if err := e.Once(t.Context()); err != nil || stopping.steps != tried {
		t.Errorf("tried again too early: %v", err)
	}
	now = now.Add(time.Second)
	if err := e.Once(t.Context()); err != nil || !maps.Equal(events(t, dir), eachOnce) {
		t.Errorf("after a rename: %v, %v", err, events(t, dir))
	}
	if _, err := to.Read(t.Context(), "_recent/owner=acme/date=2026-11-24/events.csv"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file of the former name: %v", err)
	}
}

// A package that is transferred while a day is exported would be in two files, or in none.
func TestDaysAreExportedWhileOwnersDontChange(t *testing.T) {
	to, dir := newDirectory(t)
	packages := ownedPackages{"anvil": "acme", "bolt": "acme", "crate": "other"}
	transfer := true
	hooked := &hookedDestination{to, func(name string) error {
		if strings.Contains(name, "owner=acme/date=2026-11-23") && transfer {
			transfer, packages["bolt"] = false, "other"
		}
		return nil
	}}
	e := packages.export(t, hooked, fixedClock(noon))
	if err := e.Once(t.Context()); err == nil || slices.ContainsFunc(listFiles(t, dir), func(name string) bool { return !strings.HasPrefix(name, recentDir) }) {
		t.Errorf("exported during a transfer, %v", err)
	}
	if err := e.Once(t.Context()); err == nil {
		t.Error("exported before analytics nodes can be expected to know the new owner")
	}
	if err := e.Once(t.Context()); err != nil || !maps.Equal(events(t, dir), eachOnce) {
		t.Errorf("after the transfer: %v, %v", err, events(t, dir))
	}
}
