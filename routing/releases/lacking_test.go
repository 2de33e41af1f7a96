package releases

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestVersionInTheNumberOfADistributionMakesNoFileLacking(t *testing.T) {
	release := func(version string) Release {
		return Release{Tag: "v" + version, Files: []File{{Name: "rocket_" + version + "_ubuntu22.04.deb"}, {Name: "rocket_" + version + "_deb12.deb"}}}
	}

	l := &List{Releases: []Release{release("3.0"), release("2.0")}}
	before, names := l.Lacking(&l.Releases[0])
	assert.NotNil(t, before, "the release before 3.0")
	assert.Empty(t, names, "files that 3.0 lacks")
}
