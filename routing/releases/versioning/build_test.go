package versioning

import (
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestBuildsBelongToTheirRelease(t *testing.T) {
	for _, tt := range []struct{ release, builds, others string }{
		{
			release: "1.2.0",
			builds: `v1.2.0 1.2.0-1 1.2.0-0 1.2.0-r3 1.2.0-1.el9 1.2.0-1~jammy 1.2.0~jammy 1.2.0+Bookworm 1.2.0~noble1 1.2.0~jammy-2
				1.2.0+deb12u1 1.2.0~bpo12+1 1.2.0~ubuntu22.04 1.2.0+debian.12 1.2.0~ubu2204 1.2.0~24.04`,
			others: "1.2 1.2.01 1.2.0.1 1.2.0~rc1 1.2.0~rc1-1 1.2.0~rc1~jammy 1.2.0-rc.1 1.2.0+k3s2 1.2.0+sidecar 1.2.0+deb12a4 1.2.0+2204",
		},
		{release: "1.2.0~rc1", builds: "1.2.0~rc1-1 1.2.0~rc1~jammy", others: "1.2.0 1.2.0~rc10"},
		{release: "1.2.0-1", builds: "1.2.0-1", others: "1.2.0 1.2.0-10 1.2.0-1.el9 1.2.0-1~jammy"},
		{release: "2026", builds: "2026-1.el9", others: "2026-12-30"},
		{release: "2026-12-30", builds: "2026-12-30-1 v2026-12-30~jammy", others: "2026-12-31"},
	} {
		p := &catalog.Package{Type: catalog.File}
		for version := range strings.FieldsSeq(tt.builds) {
			if !Covers(p, tt.release, version) {
				t.Errorf("%s is no build of %s", version, tt.release)
			}
		}
		for version := range strings.FieldsSeq(tt.others) {
			if Covers(p, tt.release, version) {
				t.Errorf("%s is taken for a build of %s", version, tt.release)
			}
		}
	}
}

func TestNpmHasNoRevisions(t *testing.T) {
	if Covers(&catalog.Package{Type: catalog.NPM}, "1.2.0", "1.2.0-0") {
		t.Error("a pre-release is taken for a build")
	}
}

func TestABuildsOwnWithdrawalComesFirst(t *testing.T) {
	p := &catalog.Package{Type: catalog.File, Withdrawn: []catalog.Withdrawal{{Version: "1.2"}, {Version: "1.2-1"}}}
	if got := Withdrawal(p, "1.2-1"); got != &p.Withdrawn[1] {
		t.Errorf("got %+v, want the withdrawal of 1.2-1", got)
	}
}

func TestAWithdrawalKnowsTheBuildsOfAnImageByItsStoredTags(t *testing.T) {
	p := &catalog.Package{Type: catalog.Docker, Withdrawn: []catalog.Withdrawal{
		{Version: "6.2.0", Digests: map[string]string{"6.2.0": "a", "6.2.0.71-r9": "a"}},
	}}
	for tag, want := range map[string]bool{"6.2.0.71-r9": true, "arm64-6.2.0.71-r8": true, "6.2.0.72": false, "6.2.0.71-rc1": false} {
		if got := Withdrawal(p, tag) != nil; got != want {
			t.Errorf("whether %s is withdrawn: got %t, want %t", tag, got, want)
		}
	}
}

func TestVersionInsteadOfAWithdrawnOne(t *testing.T) {
	p := &catalog.Package{Type: catalog.File, Withdrawn: []catalog.Withdrawal{
		{Version: "1.3", Previous: "1.2"},
		{Version: "v1.2", Previous: "v1.1"},
		{Version: "1.1", Previous: "1.0", UndoneAt: time.Unix(1, 0)},
		{Version: "2"},
		{Version: "3", Previous: "4"},
		{Version: "4", Previous: "3"},
	}}
	for version, want := range map[string]string{"1.3": "1.1", "v1.3": "v1.1", "1.4": "1.4", "2": "", "3": "", "1.3-2": "1.1"} {
		if got := Instead(p, version); got != want {
			t.Errorf("instead of %s: got %q, want %q", version, got, want)
		}
	}
}
