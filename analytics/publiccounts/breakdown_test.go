package publiccounts

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

func TestPlatformsOfFileNames(t *testing.T) {
	for name, want := range map[string]string{
		"rocket-1.2.0-x86_64-unknown-linux-musl.tar.gz": "linux/amd64",
		"rocket_darwin_arm64.zip":                       "macos/arm64",
		"Rocket Setup 1.2.0.exe":                        "windows",
		"rocket_1.2.0_arm64.deb":                        "linux/arm64",
		"rocket.tar.gz":                                 "",
	} {
		assert.Equal(t, want, platformOf(name), name)
	}
}

func TestPlatformsAddUpToTheTotal(t *testing.T) {
	h, now := new(History), time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	read := func(files ...releases.File) {
		t.Helper()
		c := &client{
			former: func(map[int64]int64) *History { return nil },
			releases: func(context.Context, *webapi.Client, releases.Project) ([]releases.Release, error) {
				return []releases.Release{{Tag: "v1", Files: files}}, nil
			},
		}
		now = now.Add(day)
		require.NoError(t, countGitHub(t.Context(), c, "acme/rocket", h, now))
		h.Read = now
	}
	exe := func(n int64) releases.File { return releases.File{ID: 1, Name: "rocket.exe", Downloads: n} }
	dmg := releases.File{ID: 2, Name: "rocket-arm64.dmg", Downloads: 5}

	read(exe(10), dmg, releases.File{ID: 3, Name: "rocket.exe.sig", Downloads: 99})
	read(exe(12))
	assert.Equal(t, []PlatformTotal{{"windows", "", 12}, {"macos", "arm64", 5}}, h.ByPlatform(), "a deleted file keeps its platform")

	h.Platforms = nil // as an earlier release stores it
	assert.Empty(t, h.ByPlatform())
	read(exe(15))
	read(exe(16))
	assert.Equal(t, []PlatformTotal{{"windows", "", 16}, {"", "", 5}}, h.ByPlatform(), "a file that was deleted earlier is unknown")
	assert.Equal(t, []VersionTotal{{"v1", 21}}, h.ByVersion())

	read(exe(16), releases.File{ID: 4, Name: "old.msi", Downloads: 1000}) // it was hidden, so it adds nothing to the total
	h.Platforms = nil
	read(exe(16), releases.File{ID: 4, Name: "old.msi", Downloads: 1000})
	assert.Equal(t, []PlatformTotal{{"windows", "", h.Total}}, h.ByPlatform(), "platforms never exceed the total")
}
