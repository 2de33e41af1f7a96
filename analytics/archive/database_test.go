package archive

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store"
)

// dayStore is a store with an old month in a file, and one recent day.
type dayStore struct{ *fakeStore }

func (dayStore) RecentDays(context.Context) ([]store.Day, error) {
	return []store.Day{{Path: "owner=acme/month=2026-11/2026-11-23.parquet"}}, nil
}

func (dayStore) WriteDay(_ context.Context, _ store.Day, file string) (int64, error) {
	return 1, os.WriteFile(file, []byte("events"), 0o600)
}

func TestDatabasesHaveTheirOwnIDs(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "analytics")
	id := func() string {
		t.Helper()
		id, err := DatabaseID(dir, "events")
		require.NoError(t, err)
		return id
	}
	first := id()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "events"), nil, 0o600))
	if again := id(); again != first || first == firstDatabase {
		t.Errorf("after a restart: %q, want %q", again, first)
	}
	require.NoError(t, os.Remove(filepath.Join(dir, "events")))
	if next := id(); next == first {
		t.Errorf("a new database has the ID %q of the lost one", next)
	}
	require.NoError(t, errors.Join(os.Remove(filepath.Join(dir, "database.id")), os.WriteFile(filepath.Join(dir, "events"), nil, 0o600)))
	if old := id(); old != firstDatabase {
		t.Errorf("a database of a released version has the ID %q", old)
	}
}

// After a damaged database was moved away, the bucket may have the only copy of its events.
func TestNewDatabaseReplacesNoFilesOfTheLostOne(t *testing.T) {
	for name, lost := range map[string]string{"with an ID": "1a2b3c4d", "of a released version": ""} {
		t.Run(name, func(t *testing.T) {
			to, dir := newDirectory(t)
			run := func(database string, n int) []string {
				t.Helper()
				m := dayStore{&fakeStore{dir: t.TempDir()}}
				m.add(t, n, 800)
				a := newArchive(t, to, "n1", m, 0)
				a.opts.Database = cmp.Or(database, a.opts.Database)
				settle(t, a)
				return eventFiles(t, dir)
			}
			before := run(lost, 7)
			if len(before) != 3 {
				t.Fatalf("files %q", before)
			}
			after := run("5e6f7a8b", 19) // the same month
			for _, name := range before {
				if !slices.Contains(after, name) {
					t.Errorf("%s was deleted", name)
				}
			}
			if len(after) != 5 {
				t.Errorf("files %q, want two more", after)
			}
			// It replaces its own files.
			if rewritten := run("5e6f7a8b", 31); len(rewritten) != 5 || slices.Equal(rewritten, after) {
				t.Errorf("files %q after the month was rewritten", rewritten)
			}
		})
	}
}

func TestMonthsExpireByATrustedClock(t *testing.T) {
	to, dir := newDirectory(t)
	m := &fakeStore{dir: t.TempDir()}
	m.add(t, 3, 800) // April
	require.NoError(t, newArchive(t, to, "n1", m, 0).Sync(t.Context()))
	m.list = nil
	expiry := time.Date(2026, 5, 2, 0, 0, 0, 0, time.UTC)
	for _, tt := range []struct {
		now       time.Time
		doubt     error
		retention time.Duration
		files     int
	}{
		{expiry.AddDate(9, 0, 0), nil, 0, 2},
		{expiry.AddDate(9, 0, 0), errTest, 24 * time.Hour, 2},
		{expiry.Add(-time.Second), nil, 24 * time.Hour, 2},
		{expiry.Add(time.Second), nil, 24 * time.Hour, 1},
	} {
		a := newArchive(t, to, "n1", m, tt.retention)
		a.opts.Clock = func(time.Time) (time.Time, error) { return tt.now, tt.doubt }
		if settle(t, a); len(eventFiles(t, dir)) != tt.files {
			t.Errorf("%+v: files %q", tt, eventFiles(t, dir))
		}
	}
}
