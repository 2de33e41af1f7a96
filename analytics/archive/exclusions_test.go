package archive

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// The corrected copy of a file still has the event 1, which 4 has replaced.
func TestArchiveGetsTheFilesThatAnExclusionHasCorrected(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(200), "replaced")
	h.download("p", daysAgo(200), "")
	h.download("p", daysAgo(3), "")
	h.age()
	h.download("p", daysAgo(200), "replaced")
	to, dir := newDirectory(t)
	require.NoError(t, newArchive(t, to, "n1", h, 0).Sync(t.Context()))
	before := copyOfDir(t, dir)

	objects := catalog.NewStore()
	result, _ := objects.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local"},
		catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Query: "version=2&version=3"}}))
	require.NoError(t, result.Err())
	corrected := func(s *store.Store) string {
		s.SetRules(corrections.New(objects.View()))
		require.NoError(t, repeat(t, func(ctx context.Context, _ time.Time) (bool, error) { return s.Rejudge(ctx) }, time.Time{}))
		return figures(t, s)
	}
	want := corrected(h.Store)

	for last, ended := 0, false; !ended; last += 4 {
		dir = copyOfDir(t, before)
		ended = newArchive(t, &stoppingDestination{Destination: directory(dir), last: last}, "n1", h, 0).Sync(t.Context()) == nil

		s, _ := restored(t, dir)
		if got := corrected(s); got != want {
			t.Errorf("stopped after step %d:\ngot  %s\nwant %s", last/2, got, want)
		}
		require.NoError(t, s.Close(t.Context()))
	}

	expectRestored(t, "without the catalog", dir, want)
	settle(t, newArchive(t, directory(dir), "n1", h, 0))
	files, err := filepath.Glob(filepath.Join(dir, "owner=acme", "*", "*"))
	require.NoError(t, err)
	require.Len(t, files, 1, "month files in the archive")
	assert.Equal(t, filepath.Base(h.MonthFiles()[0].Path), filepath.Base(files[0]), "the archive must have the corrected file")
}
