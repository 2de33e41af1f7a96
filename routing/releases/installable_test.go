package releases

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/install"
)

// rocketWith returns a package with releases, newest first. Each is a tag and the names of its files.
func rocketWith(releases ...string) Known {
	list := new(List)
	for _, text := range releases {
		words := strings.Fields(text)
		r := Release{Tag: words[0]}
		for _, name := range words[1:] {
			r.Files = append(r.Files, File{Name: name})
		}
		list.Releases = append(list.Releases, r)
	}
	return Known{
		Package: &catalog.Package{Name: "rocket", Installer: new(catalog.Installer)},
		Project: "https://git.test/acme/rocket", Before: "v",
		List: list,
	}
}

func TestInstallerSaysThatTheLatestVersionHasNoFile(t *testing.T) {
	k := rocketWith("v2.1 rocket-linux-amd64", "v2.0 rocket-linux-amd64", "v0.3 rocket-linux-amd64 rocket-freebsd-amd64")
	freeBSD := install.System{OS: "freebsd", Arch: "amd64"}
	const note = "The latest version of rocket is 2.1, but it has no file for freebsd/amd64. 0.3 is the newest that has one."

	for _, tt := range []struct {
		version string
		system  install.System
		want    string
	}{
		{"", freeBSD, note},
		{"latest", freeBSD, note},
		{"0.3", freeBSD, ""},
		{"", linux, ""},
	} {
		r, _, err := k.Installable(tt.version, tt.system)
		require.NoError(t, err)
		if got, _, _ := strings.Cut(k.OutdatedNote(tt.version, r, tt.system), " See "); got != tt.want {
			t.Errorf("%q on %s: got %q, want %q", tt.version, tt.system, got, tt.want)
		}
	}
}

func TestInstallerNamesThePreReleaseThatHasAFile(t *testing.T) {
	k := rocketWith("v2.0-rc.1 rocket-linux-amd64 rocket-freebsd-amd64", "v1.9 rocket-linux-amd64")
	k.List.Marked = "v2.0-rc.1"

	_, _, err := k.Installable("", install.System{OS: "freebsd", Arch: "amd64"})
	require.Error(t, err)
	assert.Regexp(t, `set the variable VERSION to 2\.0-rc\.1\.$`, err.Error())
}

func TestChoiceFollowsTheSettingsWhileTheListStays(t *testing.T) {
	k := rocketWith("v1.0 rocket-linux-amd64 pad-linux-amd64")
	for _, tt := range []struct {
		installer catalog.Installer
		want      string
	}{
		{catalog.Installer{}, "rocket-linux-amd64"},
		{catalog.Installer{Program: "pad"}, "pad-linux-amd64"},
		{catalog.Installer{Files: map[string]string{"linux/amd64": "pad-linux-amd64"}}, "pad-linux-amd64"},
		{catalog.Installer{}, "rocket-linux-amd64"},
	} {
		k.Package.Installer = &tt.installer
		_, f, err := k.Installable("", linux)
		require.NoError(t, err, "%+v", tt.installer)
		assert.Equal(t, tt.want, f.Name, "%+v: chosen file", tt.installer)
	}
}

func TestNamesOfFilesAreReadOnceForEachList(t *testing.T) {
	k := rocketWith("v1.0 rocket-linux-amd64")
	r := &k.List.Releases[0]
	if first, second := k.builds(r).released, k.builds(r).released; &first[0] != &second[0] {
		t.Error("the names were read twice")
	}
}
