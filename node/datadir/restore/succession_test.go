package restore

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/store"
)

func TestARestoreOfTheCatalogKeepsTheSuccessionOfTheStatistics(t *testing.T) {
	r := &run{backup: &opened{}, storeDir: t.TempDir()}
	want := archive.Succession{Database: "0000000c", Files: map[string]string{"day": "sum"}, LeftOut: map[string][]store.Position{"day": {{Node: "n2", Sequence: 9}}}}
	require.NoError(t, want.Save(r.storeDir))

	require.NoError(t, r.installStatistics())
	got, err := archive.ReadSuccession(r.storeDir)
	require.NoError(t, err)
	assert.Equal(t, want, got, "succession after the restore")
}

func TestALaterMergeKeepsTheRightOfAnEarlierOneButNotItsFiles(t *testing.T) {
	r := &run{backup: &opened{}, storeDir: t.TempDir(), staged: t.TempDir()}
	earlier := archive.Succession{Merged: []string{"n1/A"}, Files: map[string]string{"day": "sum"}}
	require.NoError(t, earlier.Save(r.storeDir))

	if got, want := r.succession(), (archive.Succession{Merged: earlier.Merged}); !reflect.DeepEqual(got, want) {
		t.Errorf("succession after an earlier merge: got %+v, want %+v", got, want)
	}
}
