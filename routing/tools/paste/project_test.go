package paste

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/releases"
)

// released returns releases from texts with a tag and the names of files.
func released(texts ...string) (list []releases.Release) {
	for _, text := range texts {
		words := strings.Fields(text)
		r := releases.Release{Tag: words[0]}
		for _, name := range words[1:] {
			r.Files = append(r.Files, releases.File{Name: name})
		}
		list = append(list, r)
	}
	return list
}

func TestARouteReachesAllReleasesOfAProject(t *testing.T) {
	const gitHub, gitLab = "https://github.com/acme/rocket", "https://gitlab.com/acme/tools/rocket"
	usual := released("v2.0-rc.1 r.zip", "v1.2 checksums.txt rocket-windows.zip rocket-linux.tgz")
	withUI := released("v1.3-ui rocket-ui-linux.tgz", "v1.2 rocket-linux.tgz")

	for _, tt := range []struct {
		pasted           string
		listed           []releases.Release
		outgoing, sample string
	}{
		{gitHub + "?tab=readme", usual, gitHub + "/releases/download/v{version}/{file}", "/dl/1.2/rocket-linux.tgz"},
		{gitHub + "/releases/download/v1.1/r.zip", usual, gitHub + "/releases/download/v{version}/{file}", "/dl/1.1/r.zip"},
		{gitHub, released("v1.2 r.zip", "1.1 r.zip"), gitHub + "/releases/download/{version}/{file}", "/dl/v1.2/r.zip"},
		{gitHub + "/releases/tag/cli/v1.0", released("v3.0 s.zip", "cli/v1.1 c.zip"), gitHub + "/releases/download/cli/v{version}/{file}", "/dl/1.1/c.zip"},
		{gitHub, released("sdk/v3.0 s.zip", "rocket/v1.2", "rocket/v1.1 r.zip", "v1.0 r.zip"), gitHub + "/releases/download/rocket/v{version}/{file}", "/dl/1.1/r.zip"},
		{"github.com/acme/rocket/releases/v1.2", usual, gitHub + "/releases/download/v{version}/{file}", "/dl/1.2/rocket-linux.tgz"},
		{"git clone git@github.com:acme/rocket.git", usual, gitHub + "/releases/download/v{version}/{file}", "/dl/1.2/rocket-linux.tgz"},
		{gitHub, withUI, gitHub + "/releases/download/v{version}/{file}", "/dl/1.2/rocket-linux.tgz"},
		{gitHub + "/releases/tag/v1.3-ui", withUI, gitHub + "/releases/download/v{version}-ui/{file}", "/dl/1.3/rocket-ui-linux.tgz"},
		{gitLab, usual, gitLab + "/-/releases/v{version}/downloads/{+file}", "/dl/1.2/rocket-linux.tgz"},
		{"https://git.test/acme/rocket.git", usual, "https://git.test/acme/rocket/releases/download/v{version}/{file}", "/dl/1.2/rocket-linux.tgz"},
	} {
		found, err := Read(tt.pasted)
		require.NoError(t, err, tt.pasted)
		require.NotNil(t, found.Project, "%s must be read as a project", tt.pasted)

		found = found.Project.Propose(tt.listed)
		assert.Equal(t, tt.outgoing, *found.Package.Routes[0].OutgoingURL, "%s: outgoing URL", tt.pasted)
		assert.Equal(t, tt.sample, found.Sample, "%s: sample", tt.pasted)
	}
}

func TestOffersFollowTheNewestReleaseWithBuilds(t *testing.T) {
	p := &Project{Project: "https://git.test/acme/rocket"}
	for files, want := range map[string]Offers{
		"rocket-linux-amd64.tgz rocket.src.rpm": {Installer: true},
		"rocket.deb rocket.rpm":                 {Apt: true, RPM: true},
		"manual.pdf":                            {Apt: true}, // of the release before
	} {
		_, got := p.Offers(released("v1.2 "+files, "v1.1 rocket.deb"))
		assert.Equal(t, want, got, "offers for the files %s", files)
	}
}

func TestTheProposalFollowsTheProgramAmongOtherReleases(t *testing.T) {
	const build, chart = " orbit-linux-amd64.tgz", "orbit-7.0 orbit-7.0.tgz"
	for name, tt := range map[string]struct {
		pasted      string
		listed      []releases.Release
		tag, prefix string
		canJudge    bool
	}{
		"a chart is no program":             {listed: released(chart, "v1.4"+build), tag: "v1.4", canJudge: true},
		"a chart gives no prefix":           {listed: released(chart, "v1.4"), tag: "orbit-7.0"},
		"a pasted chart stays":              {pasted: "orbit-7.0", listed: released("v1.4"+build, chart), tag: "orbit-7.0", prefix: "orbit-"},
		"tags gained the name":              {listed: released("Orbit@2.0"+build, "v1.4"+build), tag: "Orbit@2.0", prefix: "Orbit@", canJudge: true},
		"tags lost the name":                {listed: released("v2.0"+build, "orbit-v1.4"+build), tag: "v2.0", canJudge: true},
		"a pre-release decides nothing":     {listed: released("nightly"+build, "orbit-v2.0-rc.1"+build, "v1.4"+build), tag: "v1.4", canJudge: true},
		"another program decides nothing":   {listed: released("agent-v3.0 agent-linux.tgz", "v1.4"+build), tag: "v1.4", canJudge: true},
		"the only program has another name": {listed: released(chart, "cli-v1.4"+build), tag: "cli-v1.4", prefix: "cli-v"},
	} {
		t.Run(name, func(t *testing.T) {
			p := &Project{Project: "https://git.test/acme/orbit", tag: tt.pasted}
			tag, _ := p.Offers(tt.listed)
			assert.Equal(t, tt.tag, tag, "tag of the offers")
			assert.Equal(t, tt.prefix, p.tagPrefix(tt.listed), "prefix of the tags")
			assert.Equal(t, tt.canJudge, p.CanJudge(tt.listed), "CanJudge")
		})
	}
}
