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

	"github.com/stretchr/testify/assert"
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

// stoppingDestination fails from a step on, as if the process had ended before or after it. Each change is two steps,
// so stopping after steps 1 and 2 leaves the same files. A test whose rounds change nothing else needs only the even steps.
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
		assert.Equal(t, eachOnce, events(t, dir), "stopped at step %d: rows of each event in %q", last, listFiles(t, dir))
		files := listFiles(t, dir)
		assert.Contains(t, files, listDir+"2026-11-23.json", "stopped at step %d: the day must have its list", last)
		assert.NotContains(t, files, recentDir+"2026-11-23"+planSuffix, "stopped at step %d: the day's plan must be deleted", last)

		for name, info := range before {
			if strings.HasPrefix(name, recentDir) {
				continue
			}
			now, err := os.Stat(filepath.Join(dir, name))
			require.NoError(t, err, "stopped at step %d", last)
			assert.True(t, os.SameFile(now, info), "stopped at step %d: %s was replaced", last, name)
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
	assert.ErrorIs(t, e.Once(t.Context()), errTest, "while nothing can be written")
	assert.Equal(t, eachOnce, events(t, dir), "rows of each event while nothing can be written")

	stopping.last = 1 << 30
	tried := stopping.steps
	now = now.Add(recentRetry - time.Second)
	require.NoError(t, e.Once(t.Context()), "before the retry is due")
	assert.Equal(t, tried, stopping.steps, "steps at the destination before the retry is due")

	now = now.Add(time.Second)
	require.NoError(t, e.Once(t.Context()), "after a rename")
	assert.Equal(t, eachOnce, events(t, dir), "rows of each event after a rename")

	if _, err := to.Read(t.Context(), "_recent/owner=acme/date=2026-11-24/events.csv"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file of the former name: %v, want %v", err, fs.ErrNotExist)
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
	assert.Error(t, e.Once(t.Context()), "export during a transfer")
	for _, name := range listFiles(t, dir) {
		assert.True(t, strings.HasPrefix(name, recentDir), "the final file %s was exported during a transfer", name)
	}

	if err := e.Once(t.Context()); err == nil {
		t.Error("exported before analytics nodes can be expected to know the new owner")
	}
	require.NoError(t, e.Once(t.Context()), "after the transfer")
	assert.Equal(t, eachOnce, events(t, dir), "rows of each event after the transfer")
}
