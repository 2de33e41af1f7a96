package archive

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/status"
)

func TestALeftoverStaysUntilItsOwnPlaceIsMerged(t *testing.T) {
	const old, next = "https://s3.test/logs/old", "https://s3.test/logs/next"
	to, _ := newDirectory(t)
	a := newArchive(t, to, "n1", &fakeStore{}, 0)
	note := func(url string, result status.Archive) {
		a.opts.BucketURL, a.opts.Place = url, Place(url)
		a.noteLeftover(result)
	}
	expect := func(want ...Leftover) {
		t.Helper()
		got, err := ReadLeftovers(a.opts.Dir)
		require.NoError(t, err)
		assert.Equal(t, want, got, "leftovers")
	}

	months := []string{"2026-03"}
	note(old, status.Archive{Unmerged: months, NewerCatalog: "later"})
	note(next, status.Archive{})
	require.NoError(t, NoteMerged(a.opts.Dir, Place(next)))
	expect(Leftover{old, months, "later"})

	require.NoError(t, NoteMerged(a.opts.Dir, Place(old+"/?region=r")))
	expect(Leftover{old, nil, "later"})

	note(old, status.Archive{})
	expect()
}
