package withdraw

import (
	"slices"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestADownloadCountsInOneRow(t *testing.T) {
	listed := []Release{{Version: "1.2.0-1"}, {Version: "1.2.0"}}
	rows := NewRows(&catalog.Package{Type: catalog.File}, listed)

	for recorded, want := range map[string]string{"1.2.0": "1.2.0", "v1.2.0-1": "1.2.0-1", "1.2.0-2": "1.2.0", "1.2.0~jammy": "1.2.0"} {
		var got []string
		for _, r := range listed {
			if rows.Counts(r.Version, recorded) {
				got = append(got, r.Version)
			}
		}
		if !slices.Equal(got, []string{want}) {
			t.Errorf("%s counts for %q, want only %s", recorded, got, want)
		}
	}
}

func TestADatedImageDoesNotCountForItsYear(t *testing.T) {
	rows := NewRows(&catalog.Package{Type: catalog.Docker}, []Release{{Version: "2031"}, {Version: "2031-04-05"}})
	if rows.Counts("2031", "2031-04-05-alpine") {
		t.Error("the pull counts in two rows")
	}
}
