package publiccounts

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/imageref"
)

func TestSourcesOfPackages(t *testing.T) {
	for url, want := range map[string]string{
		"https://github.com/acme/rocket/releases/download/v{version}/{file}": "[github:acme/rocket]",
		"https://github.com/acme/rocket/releases/latest/download/{file}":     "[github:acme/rocket]",
		"https://github.com/acme/{product}/releases/download/{file}":         "[]",
		"https://github.com/acme/rocket/archive/{file}":                      "[]",
		"https://github.com/acme/rocket/archive/refs/{file}":                 "[]",
		"https://github.com/acme/rocket/releases":                            "[]",
		"https://files.example/acme/rocket/releases/download/{file}":         "[]",
	} {
		ids := []string{}
		for _, s := range Sources(releasePackage(url)) {
			ids = append(ids, s.ID())
		}
		if got := fmt.Sprint(ids); got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
	if list := Sources(&catalog.Package{Index: &catalog.PythonProject{Project: "secret", RepositoryURL: "https://pypi.acme.test/simple/"}}); len(list) > 0 {
		t.Errorf("private index: got %v", list)
	}
	official := &catalog.Package{Type: catalog.Docker, Image: &catalog.Image{Registry: "ghcr.io", Repository: "rocket", FailoverRegistries: []string{"registry-1.docker.io"}}}
	list := Sources(official)
	require.Len(t, list, 1, "sources of an official image")
	assert.Equal(t, "dockerhub:library/rocket", list[0].ID(), "source of an official image")

	twice := releasesOf("acme/rocket")
	twice.Website, twice.PublicCounts = "https://github.com/acme/rocket", []string{rocket.ID(), "newer:rocket"}
	if list := Sources(twice); !slices.Equal(list, []Source{rocket}) {
		t.Errorf("a source that is named three times, and one of a newer release: got %v", list)
	}
}

func TestNamesOfPrivatePackagesAreNotRequested(t *testing.T) {
	for _, website := range []string{"", "https://acme.example.org", "https://www.npmjs.com/package/other"} {
		for _, s := range Sources(&catalog.Package{Name: "@acme/secret", Type: catalog.NPM, Website: website}) {
			if s.Of != "other" {
				t.Errorf("with website %q: got source %s", website, s.ID())
			}
		}
	}
}

func TestAddAndRemoveSources(t *testing.T) {
	p := releasesOf("acme/rocket")
	p.Website = "https://crates.io/crates/rocket"
	expect := func(want string) {
		t.Helper()
		ids := []string{}
		for _, s := range Sources(p) {
			ids = append(ids, s.ID())
		}
		if got := fmt.Sprint(ids, p.PublicCounts, p.HiddenPublicCounts); got != want {
			t.Errorf("the package's source IDs, PublicCounts and HiddenPublicCounts: got %s, want %s", got, want)
		}
	}
	add := func(text string, want error) {
		t.Helper()
		if _, err := Add(p, text); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", text, err, want)
		}
	}
	add("github.com/Acme/Rocket", ErrListed)
	add("rocket", imageref.ErrSource)
	add("npm: rocket", nil)
	add("npm: rocket", ErrListed)
	expect("[github:acme/rocket crates:rocket npm:rocket] [npm:rocket] []")

	assert.True(t, Remove(p, "npm:rocket"), "Remove must report that the added source was shown")
	assert.True(t, Remove(p, "crates:rocket"), "Remove must report that the detected source was shown")
	assert.False(t, Remove(p, "crates:rocket"), "Remove must report that a removed source wasn't shown")

	expect("[github:acme/rocket] [] [crates:rocket]")
	add("https://crates.io/crates/rocket", nil)
	expect("[github:acme/rocket crates:rocket] [] []")
}
