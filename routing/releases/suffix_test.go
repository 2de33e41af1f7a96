package releases

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// rocketReleasing returns the package rocket with releases, each a tag and its files. The first is the newest, and is marked.
func rocketReleasing(lines ...string) Known {
	l := new(List)
	for i, line := range lines {
		fields := strings.Fields(line)
		files := slicesx.Map(fields[1:], func(name string) File { return File{Name: name} })
		l.Releases = append(l.Releases, Release{Tag: fields[0], Published: noon.AddDate(0, 0, -i), Files: files})
	}
	l.Marked = l.Releases[0].Tag
	return Known{Package: &catalog.Package{Name: "rocket"}, Project: gitHub + "acme/rocket", Before: "v", List: l}
}

const (
	plainRelease = "v1.2.0 rocket-linux-amd64.tgz checksums.txt"
	uiRelease    = "v1.3.0-ui rocket-ui-linux-amd64.tgz checksums.txt app.yml"
)

func TestASuffixNamesAProductOnlyIfItsProgramsHaveIt(t *testing.T) {
	for newest, want := range map[string]string{
		uiRelease:                             "v1.2.0",
		"v0.1.0-ui rocket-ui-linux-amd64.tgz": "v1.2.0",
		"v1.3.0-ui.2 Rocket_UI_1.3.0.dmg rocket-1.3.0.tar.gz":      "v1.2.0",
		"v1.3.0-ui RocketUI-1.3.0.AppImage":                        "v1.2.0",
		"v1.3.0-web-app rocket-web-app-1.3.0.zip":                  "v1.2.0",
		"v1.3.0-hotfix rocket-1.3.0-hotfix-linux-amd64.tgz":        "v1.3.0-hotfix",
		"v1.3.0-lts rocket-linux-amd64-lts.tgz":                    "v1.3.0-lts",
		"v1.3.0-abc1234 rocket-abc1234-linux-amd64.tgz":            "v1.3.0-abc1234",
		"v1.3.0-ui rocket-ui-linux-amd64.tgz rocket-mac-arm64.tgz": "v1.3.0-ui",
	} {
		if got := rocketReleasing(newest, plainRelease).Latest(nil).Tag; got != want {
			t.Errorf("%s: got %s, want %s", newest, got, want)
		}
	}
}

func TestSomePackagesFollowAProductUnderASuffix(t *testing.T) {
	for name, change := range map[string]func(*Known){
		"route":          func(k *Known) { k.After = "-ui" },
		"name":           func(k *Known) { k.Package.Name = "rocket-ui" },
		"program":        func(k *Known) { k.Package.Installer = &catalog.Installer{Program: "rocket-ui"} },
		"latest_of_host": func(k *Known) { k.Package.LatestOfHost = true },
		"no plain tags":  func(k *Known) { *k = rocketReleasing(uiRelease) },
	} {
		k := rocketReleasing(uiRelease, plainRelease)
		k.Latest(nil) // packages share the list's cache
		change(&k)

		assert.Equal(t, "v1.3.0-ui", k.Latest(nil).Tag, "%s: latest tag", name)
	}
}

func TestALinkFollowsTheProductOfItsFile(t *testing.T) {
	k := rocketReleasing(uiRelease, plainRelease, "v1.1.0 rocket-linux-amd64.tgz rocket-ui-linux-amd64.tgz")
	for file, want := range map[string]string{"checksums.txt": "v1.2.0", "app.yml": "v1.3.0-ui", "rocket-ui-linux-amd64.tgz": "v1.3.0-ui"} {
		name := func(string) string { return file }
		if got := k.ForFile(name).LatestWith(name).Tag; got != want {
			t.Errorf("%s: got %s, want %s", file, got, want)
		}
	}
}

func TestReleasesWithUnknownFilesFollowTheirSuffix(t *testing.T) {
	k := rocketReleasing("v1.4.0-ui", uiRelease, plainRelease)
	for tag, want := range map[string]bool{"v1.4.0-ui": true, "v1.5.0-ui": true, "v1.5.0-lts": false} {
		assert.Equal(t, want, k.PassesOver(tag), "whether %s is passed over", tag)
	}
}

func TestAReleaseDoesNotWaitForFilesOfAnotherProduct(t *testing.T) {
	l := rocketReleasing("v1.4.0 rocket-linux-amd64.tgz checksums.txt", uiRelease, plainRelease).List
	if _, names := l.Lacking(&l.Releases[0]); len(names) > 0 {
		t.Errorf("it lacks %q", names)
	}
}

func TestTheMainProgramIsNoSecondProduct(t *testing.T) {
	for name, list := range map[string][]Release{
		"one of two equal programs": {
			{Tag: "v1.3.0-cli", Files: []File{{Name: "rocket-cli-linux-amd64.tgz"}}},
			{Tag: "v1.2.0", Files: []File{{Name: "rocket-cli-linux-amd64.tgz"}, {Name: "rocket-server-linux-amd64.tgz"}}},
		},
		"a version with a letter": {
			{Tag: "v3.7b-hotfix", Files: []File{{Name: "rocket-3.7b-hotfix-linux-amd64.tgz"}}},
			{Tag: "v3.7b", Files: []File{{Name: "rocket-3.7b-linux-amd64.tgz"}}},
		},
	} {
		if got := ProductSuffixes(list); len(got) > 0 {
			t.Errorf("%s: got the products %v, want none", name, got)
		}
	}
}
