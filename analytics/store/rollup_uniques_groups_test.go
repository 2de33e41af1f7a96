package store

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
)

// addSources adds the pseudonyms with the numbers [first, end).
func addSources(to interface{ Add([16]byte) }, first, end int) {
	for n := first; n < end; n++ {
		sum := sha256.Sum256(fmt.Append(nil, n))
		to.Add([16]byte(sum[:16]))
	}
}

func TestEachGroupCountsTheSourcesOfItsPackagesOnce(t *testing.T) {
	packages := uniquesByGroup{}
	addSources(packages.of(group{"package", "acme", "rocket"}).sources, 0, 3)
	addSources(packages.of(group{"package", "acme", "skates"}).sources, 2, 6)
	addSources(packages.of(group{"package", "orbit", "moon"}).sources, 5, 7)
	addSources(packages.of(group{"package", "", ""}).sources, 9, 10)

	rows, err := uniquesOfDay(0, packages)
	require.NoError(t, err)

	var got []string
	for _, row := range rows {
		got = append(got, fmt.Sprintf("%v %v %v: %v", row[1], row[2], row[3], row[4]))
	}
	assert.ElementsMatch(t, []string{
		"package acme rocket: 3", "package acme skates: 4", "package orbit moon: 2", "package <nil> <nil>: 1",
		"owner acme <nil>: 6", "owner orbit <nil>: 2", "owner <nil> <nil>: 1",
		"all <nil> <nil>: 8",
	}, got)
}

func TestSourcesOfDownloadsAreStoredOnlyIfTheyDiffer(t *testing.T) {
	for _, tt := range []struct {
		sources, downloaded int
		wantStored          bool
	}{
		{10, 10, false},
		{10, 9, true},
		{20_000, 20_000, false}, // estimates
		{20_000, 19_000, true},
	} {
		t.Run(fmt.Sprint(tt.downloaded, " of ", tt.sources), func(t *testing.T) {
			sources, downloaded := report.NewMerged(), report.NewMerged()
			addSources(sources, 0, tt.sources)
			addSources(downloaded, 0, tt.downloaded)

			columns, err := uniqueColumns(sources, sources, downloaded)
			require.NoError(t, err)
			assert.Equal(t, tt.wantStored, columns[len(columns)-1] != nil)
		})
	}
}
