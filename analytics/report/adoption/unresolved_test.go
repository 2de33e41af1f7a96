package adoption

import (
	"testing"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

func TestPullsThatMayBelongToARelease(t *testing.T) {
	for resolved, want := range map[string]bool{
		"latest": true, "": true, "2": true, "v2.1-alpine": true, "7310552": true, report.Others: true,
		"2.1.3": false, "2.1.3-alpine": false, "2.1.2": false, "2.10": false, "1": false,
	} {
		if got := MayBelongTo(&catalog.Package{Type: catalog.Docker}, "2.1.3", resolved); got != want {
			t.Errorf("%q: got %v, want %v", resolved, got, want)
		}
	}
}

func TestUnresolvedPullsAreThoseOfNoRelease(t *testing.T) {
	listed := []withdraw.Release{{Version: "3.0"}, {Version: "2.1.3"}}
	pulls := []report.Row{{Key: "latest", Count: 1}, {Key: "2.1", Count: 2}, {Key: "", Count: 4}, {Key: "3.0-alpine", Count: 8}, {Key: "1.0.0", Count: 16}}

	if got := Unresolved(&catalog.Package{Type: catalog.Docker}, listed, pulls); got != 7 {
		t.Errorf("an image has %d, want 7", got)
	}
	if got := Unresolved(&catalog.Package{Type: catalog.File}, listed, pulls); got != 0 {
		t.Errorf("a file has %d, want 0", got)
	}
}
