package releases

import (
	"strings"
	"testing"
)

func TestRenamed(t *testing.T) {
	// The link leads to the first old file.
	for name, tt := range map[string]struct{ old, latest, want string }{
		"spelling":           {"rocket_1.0_Linux_x86_64.tgz", "rocket_1.1_linux_amd64.tgz", "rocket_1.1_linux_amd64.tgz"},
		"format and version": {"rocket-linux", "rocket_1.1_linux_amd64.tar.gz", "rocket_1.1_linux_amd64.tar.gz"},
		"program":            {"rocket-linux.tgz", "comet-linux.tgz", "comet-linux.tgz"},
		"package":            {"rocket_amd64.deb", "rocket-x86_64.rpm rocket-x86_64.deb", "rocket-x86_64.deb"},
		"universal build":    {"rocket-mac-arm64.zip", "rocket-mac-universal.zip", "rocket-mac-universal.zip"},
		"only the version":   {"rocket_1.0_linux.tgz", "rocket_1.1_linux.tgz rocket_1.1_linux.zip", ""},
		"dropped processor":  {"rocket-mac-arm64.zip rocket-mac-x64.zip", "rocket-darwin-amd64.zip", ""},
		"dropped musl":       {"rocket-linux-musl.tgz", "rocket-linux-gnu.tgz", ""},
		"dropped format":     {"rocket_1.0_linux.zip rocket_1.0_linux.tgz", "rocket_1.1_linux.tgz", ""},
		"another program":    {"rocket-linux.tgz rocket-mac.tgz", "rocket-mac.tgz rocket-agent-linux.tgz", ""},
		"checksum":           {"rocket-Linux.tgz.sha256", "rocket-linux.tgz", ""},
	} {
		k := rocketReleasing("v1.1 "+tt.latest, "v1.0 "+tt.old)
		if got, _ := k.Renamed(k.Release("1.0"), strings.Fields(tt.old)[0]); got.NewName != tt.want {
			t.Errorf("%s: got %q, want %q", name, got.NewName, tt.want)
		}
	}
}

func TestAnUploadingReleaseRenamesNothing(t *testing.T) {
	k := rocketReleasing("v1.1 rocket-linux.zip", "v1.0 rocket-linux.tgz rocket-mac.tgz")
	k.List.settle(noon)

	if got, ok := k.Renamed(k.Release("1.0"), "rocket-linux.tgz"); ok {
		t.Errorf("rocket-linux.tgz counts as renamed to %s, want no new name", got.NewName)
	}
}

func TestAnotherProductRenamesNothing(t *testing.T) {
	k := rocketReleasing("v1.4.0 rocket-linux-amd64.tgz", uiRelease)
	k.Package.LatestOfHost = true

	if got, ok := k.Renamed(k.Release("1.3.0-ui"), "rocket-ui-linux-amd64.tgz"); ok {
		t.Errorf("rocket-ui-linux-amd64.tgz counts as renamed to %s, want no new name", got.NewName)
	}
}
