package serve

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestInvalidFilesAreReplaced(t *testing.T) {
	for _, c := range []struct{ name, content string }{
		{"invalid JSON", "{"},
		{"another format", `{"format":2,"figures":[{"package_id":"p1","kind":"installs","count":1}]}`},
		{"an unknown kind", `{"format":1,"figures":[{"package_id":"p1","kind":"stars","count":1}]}`},
		{"a negative count", `{"format":1,"figures":[{"package_id":"p1","kind":"installs","count":-1}]}`},
		{"an empty file", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "badges.json")
			require.NoError(t, os.WriteFile(file, []byte(c.content), 0o600))
			b := stopped(t, Options{Reports: (&fakeReports{downloads: []int64{9}}).client(), File: file})
			if n := b.figures.count.Load(); n != 0 {
				t.Fatalf("%d counts were read, want 0", n)
			}
			b.figures.refresh(t.Context(), b.figures.find(key{"p1", installs}))
			b.figures.save()
			next := stopped(t, Options{Reports: new(fakeReports).client(), File: file})
			r := next.figures.find(key{"p1", installs}).latest.Load()
			require.NotNil(t, r, "count after saving and reading")
			assert.Equal(t, int64(9), r.Count, "count after saving and reading")
		})
	}
}

func TestFailedSavesAreRepeated(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	b := stopped(t, Options{Reports: new(fakeReports).client(), File: filepath.Join(dir, "badges.json")})
	b.figures.refresh(t.Context(), b.figures.find(key{"p1", installs}))
	b.figures.save()
	if !b.figures.dirty.Load() {
		t.Error("the counts are marked as saved")
	}
	require.NoError(t, os.Mkdir(dir, 0o700))
	b.figures.save()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Len(t, entries, 1, "files after the second save")
}

func TestCountsSurviveACrash(t *testing.T) {
	file := filepath.Join(t.TempDir(), "badges.json")
	synctest.Test(t, func(t *testing.T) {
		b, _, stop := start(t, Options{Reports: (&fakeReports{downloads: []int64{42}}).client(), Partial: func() bool { return true }, File: file})
		defer stop()
		asked := time.Now()
		if got := b.Downloads("p1"); got != "" {
			t.Errorf("got %q before the first query", got)
		}
		time.Sleep(saveEvery + time.Second)

		next := stopped(t, Options{Reports: new(fakeReports).client(), File: file})
		next.figures.sweep() // keeps what was requested lately
		_, r := next.figures.latest(key{"p1", installs})
		require.NotNil(t, r, "count after the crash")
		assert.WithinDuration(t, asked, r.At, 0, "time of the count")
		assert.Equal(t, "42+", next.Downloads("p1"), "the incomplete count")
	})
}

func TestQueuedCountsAreNotRemoved(t *testing.T) {
	now := time.Now()
	f := stopped(t, Options{Reports: new(fakeReports).client(), Now: func() time.Time { return now }}).figures
	f.latest(key{"p1", installs})
	now = now.Add(keepUnused + time.Second)
	if f.sweep(); f.count.Load() != 1 {
		t.Error("a count in the queue was removed")
	}
	f.refresh(t.Context(), <-f.queue)
	f.dirty.Store(false)
	f.sweep()
	assert.Zero(t, f.count.Load(), "unused counts in memory")
	assert.True(t, f.dirty.Load(), "removing a count must mark the file for saving")
}
