package paste

import (
	"strings"
	"testing"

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
		{gitLab, usual, gitLab + "/-/releases/v{version}/downloads/{+file}", "/dl/1.2/rocket-linux.tgz"},
		{"https://git.test/acme/rocket.git", usual, "https://git.test/acme/rocket/releases/download/v{version}/{file}", "/dl/1.2/rocket-linux.tgz"},
	} {
		found, err := Read(tt.pasted)
		if err != nil || found.Project == nil {
			t.Fatalf("%s is no project: %v", tt.pasted, err)
		}

		found = found.Project.Propose(tt.listed)
		if got := *found.Package.Routes[0].OutgoingURL; got != tt.outgoing || found.Sample != tt.sample {
			t.Errorf("%s: got %s with the sample %s", tt.pasted, got, found.Sample)
		}
	}
}

func TestOffersFollowTheNewestRelease(t *testing.T) {
	p := &Project{Project: "https://git.test/acme/rocket"}
	for files, want := range map[string]Offers{
		"rocket-linux-amd64.tgz rocket.src.rpm": {Installer: true},
		"rocket.deb rocket.rpm":                 {Apt: true, RPM: true},
		"manual.pdf":                            {},
	} {
		if _, got := p.Offers(released("v1.2 "+files, "v1.1 rocket.deb")); got != want {
			t.Errorf("%s: got %+v", files, got)
		}
	}
}
