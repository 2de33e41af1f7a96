package catalog

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// lookupAmong returns a lookup among packages that are given as "ID OWNER/TYPE/NAME".
func lookupAmong(described ...string) PackageLookup {
	packages := slicesx.Map(described, func(text string) *Package {
		id, fullName, _ := strings.Cut(text, " ")
		parts := strings.SplitN(fullName, "/", 3)
		return &Package{ID: id, Owner: parts[0], Type: PackageType(parts[1]), Name: parts[2]}
	})

	return PackageLookup{
		ByID: func(id string) *Package { return slicesx.Find(packages, func(p *Package) bool { return p.ID == id }) },
		ByName: func(name string) []*Package {
			return slices.DeleteFunc(slices.Clone(packages), func(p *Package) bool { return p.Name != name })
		},
	}
}

func TestAWordNamesOnePackage(t *testing.T) {
	lookup := lookupAmong(
		"1 acme/docker/compose", "2 acme/docker/docker/compose", "3 acme/docker/docker/scout",
		"4 acme/docker/kite", "5 acme/npm/kite", "6 acme/file/docker/kite",
		"web acme/file/site", "7 acme/npm/web", "same acme/npm/same",
	)

	for word, want := range map[string]string{
		"compose": "1", "docker/docker/compose": "2", "docker/scout": "3", "4": "4", "npm/kite": "5", "file/docker/kite": "6",
		"file/site": "web", "npm/web": "7", "same": "same",
	} {
		p, err := lookup.Find(word)
		require.NoError(t, err, word)
		require.NotNil(t, p, word)
		assert.Equal(t, want, p.ID, word)
	}

	for _, word := range []string{"", "scout", "npm/compose", "docker/", "Compose", "image/compose"} {
		p, err := lookup.Find(word)
		require.NoError(t, err, word)
		assert.Nil(t, p, word)
	}

	for word, want := range map[string]string{
		"kite":           `4 (the docker package "kite"), npm/kite`,
		"docker/compose": `compose (the docker package "compose"), docker/docker/compose`,
		"docker/kite":    `4 (the docker package "kite"), file/docker/kite`,
		"web":            "file/site, npm/web",
	} {
		p, err := lookup.Find(word)
		assert.Nil(t, p, word)
		assert.EqualError(t, err, "several packages have this name; use one of "+want, word)
	}
}

func TestChoicesTellOwnersApart(t *testing.T) {
	lookup := lookupAmong("1 acme/npm/kite", "2 orbit/npm/kite")
	_, err := lookup.Find("kite")
	assert.ErrorContains(t, err, `use one of 1 (the npm package "kite"), 2 (the npm package "kite")`)

	lookup.WithOwner = true
	_, err = lookup.Find("kite")
	assert.ErrorContains(t, err, "use one of acme/npm/kite, orbit/npm/kite")
}
