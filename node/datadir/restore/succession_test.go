package restore

import (
	"reflect"
	"testing"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/store"
)

func TestARestoreOfTheCatalogKeepsTheSuccessionOfTheStatistics(t *testing.T) {
	r := &run{backup: &opened{}, storeDir: t.TempDir()}
	want := archive.Succession{Database: "0000000c", Files: map[string]string{"day": "sum"}, LeftOut: map[string][]store.Position{"day": {{Node: "n2", Sequence: 9}}}}
	if err := want.Save(r.storeDir); err != nil {
		t.Fatal(err)
	}

	if err := r.installStatistics(); err != nil {
		t.Fatal(err)
	}
	if got, err := archive.ReadSuccession(r.storeDir); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestALaterMergeKeepsTheRightOfAnEarlierOneButNotItsFiles(t *testing.T) {
	r := &run{backup: &opened{}, storeDir: t.TempDir(), staged: t.TempDir()}
	earlier := archive.Succession{Merged: []string{"n1/A"}, Files: map[string]string{"day": "sum"}}
	if err := earlier.Save(r.storeDir); err != nil {
		t.Fatal(err)
	}

	if got, want := r.succession(), (archive.Succession{Merged: earlier.Merged}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
