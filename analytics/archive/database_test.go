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

	"github.com/stretchr/testify/assert"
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
	assert.Equal(t, first, id(), "ID after a restart")
	assert.NotEqual(t, firstDatabase, first, "a new database must not get the ID that stands for databases of released versions")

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
				t.Fatalf("files %q, want 3", before)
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
			// The new database replaces the files that it wrote itself.
			rewritten := run("5e6f7a8b", 31)
			assert.Len(t, rewritten, 5, "files after the month was rewritten")
			assert.NotEqual(t, after, rewritten, "the rewritten month must have a new file")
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
		name      string
		now       time.Time
		doubt     error
		retention time.Duration
		files     int
	}{
		{name: "no retention", now: expiry.AddDate(9, 0, 0), files: 2},
		{name: "a clock in doubt", now: expiry.AddDate(9, 0, 0), doubt: errTest, retention: 24 * time.Hour, files: 2},
		{name: "just before the expiry", now: expiry.Add(-time.Second), retention: 24 * time.Hour, files: 2},
		{name: "just after the expiry", now: expiry.Add(time.Second), retention: 24 * time.Hour, files: 1},
	} {
		a := newArchive(t, to, "n1", m, tt.retention)
		a.opts.Clock = func(time.Time) (time.Time, error) { return tt.now, tt.doubt }
		settle(t, a)
		assert.Len(t, eventFiles(t, dir), tt.files, "%s: files in the archive", tt.name)
	}
}
