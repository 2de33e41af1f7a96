package releases

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestProductsOfRoutes(t *testing.T) {
	for outgoing, want := range map[string]string{
		"https://github.com/Acme/Rocket/releases/download/v{version}/{file}":                                  "[{https://github.com/acme/rocket v }]",
		"https://github.com/acme/rocket/releases/download/cli@{release}/x.tgz":                                "[{https://github.com/acme/rocket cli@ }]",
		"https://github.com/acme/rocket/releases/download/{product}-{version}/x.tgz":                          "[{https://github.com/acme/rocket  }]",
		"https://github.com/acme/rocket/releases/download/*":                                                  "[{https://github.com/acme/rocket  }]",
		"https://github.com/acme/rocket/releases/latest/download/{file}":                                      "[{https://github.com/acme/rocket  }]",
		"https://git.acme.org/forge/acme/rocket/archive/v{version}.tar.gz":                                    "[{https://git.acme.org/forge/acme/rocket v }]",
		"https://gitlab.com/acme/tools/rocket/-/releases/v{version}/downloads/{+path}":                        "[{https://gitlab.com/acme/tools/rocket/- v }]",
		"https://github.com/acme/{name}/releases/download/v{version}/x.tgz":                                   "[]",
		"https://files.acme.org/pub/rocket/archive/old.zip":                                                   "[]",
		"https://github.com/acme/rocket/releases/download/v{version}-lts/x.tgz":                               "[{https://github.com/acme/rocket v -lts}]",
		"https://github.com/acme/" + strings.Repeat("r", catalog.MaxSecretNameBytes) + "/releases/download/*": "[]",
		"https://files.acme.org/releases/{version}/x.tgz":                                                     "[]",
	} {
		if got := fmt.Sprint(Products(&catalog.Package{Routes: []catalog.Route{{OutgoingURL: &outgoing}}})); got != want {
			t.Errorf("%s: got %s, want %s", outgoing, got, want)
		}
	}

	got := Products(&catalog.Package{Website: "https://github.com/acme/rocket/"})
	require.Len(t, got, 1, "by the website: products")
	assert.Equal(t, "rocket", got[0].Project.Name(), "by the website: name of the project")

	for _, website := range []string{gitHub + "acme", gitHub + "acme/rocket/wiki", gitHub + "acme/rocket#readme", "https://acme.org/a/r"} {
		if got := Products(&catalog.Package{Website: website}); len(got) != 0 {
			t.Errorf("by the website %s: got %v", website, got)
		}
	}
	p := &catalog.Package{Website: gitHub + "a/site", Routes: []catalog.Route{
		{OutgoingURL: new(gitHub + "a/loose/releases/download/*"), FailoverOrigins: []string{gitHub + "a/r/releases/download/*"}},
		{OutgoingURL: new(gitHub + "a/r/releases/download/v{version}/x"), FailoverOrigins: []string{gitHub + "a/r/releases/download/v{version}/y"}},
	}}
	if got, want := fmt.Sprint(Products(p)), "[{https://github.com/a/r v } {https://github.com/a/loose  }]"; got != want {
		t.Errorf("of several routes: got %s, want %s", got, want)
	}
}

func TestPathOfAFile(t *testing.T) {
	const file = "https://github.com/acme/rocket/releases/download/v1.2+7/rocket-1.2+7-linux.tar.gz"
	for _, tt := range []struct{ incoming, outgoing, want string }{
		{"/dl/{version}/{platform}.tgz", "https://github.com/Acme/rocket/releases/download/v{version}/rocket-{version}-{platform}.tar.gz", "/dl/1.2%2B7/linux.tgz"},
		{"/get?v={version}&f={file}", "https://github.com/acme/rocket/releases/download/v{version}/{file}", "/get?v=1.2%2B7&f=rocket-1.2%2B7-linux.tar.gz"},
		{"/dl/*", "https://github.com/acme/rocket/releases/download/*", "/dl/v1.2+7/rocket-1.2+7-linux.tar.gz"},
		{"/dl/{version}.zip", "https://github.com/acme/rocket/releases/download/v{version}/rocket.zip", ""},
		{"/dl/{version}/{file}", "https://github.com/acme/other/releases/download/v{version}/{file}", ""},
	} {
		route := &catalog.Route{IncomingPath: tt.incoming, OutgoingURL: &tt.outgoing, Kind: catalog.RouteKind("").For(tt.incoming)}
		if got := PathOf(route, file); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.outgoing, got, tt.want)
		}
	}
	for _, kind := range []catalog.RouteKind{catalog.RegexpRoute, catalog.CheckRoute} {
		if got := PathOf(&catalog.Route{Kind: kind, IncomingPath: "/x", OutgoingURL: new(file)}, file); got != "" {
			t.Errorf("%s route: got %q, want none", kind, got)
		}
	}
}

func TestRoutesMayWriteTheSlashOfATagEitherWay(t *testing.T) {
	for _, project := range []Project{gitHub + "acme/rocket", "https://git.acme.org/acme/rocket"} {
		location := project.URL(&Release{Tag: "cli/v1.2"}, &File{Name: "x"})
		for _, prefix := range []string{"cli/v", "cli%2Fv", "cli%2fv"} {
			route := &catalog.Route{IncomingPath: "/{version}/{file}", OutgoingURL: new(project.Page() + "/download/" + prefix + "{version}/{file}")}
			if got := PathOf(route, location); got != "/1.2/x" {
				t.Errorf("%s: got %q, want /1.2/x", *route.OutgoingURL, got)
			}
		}
	}
}

func TestThePageOfAReleaseNamesItsProject(t *testing.T) {
	for location, want := range map[string]string{
		"https://github.com/Acme/rocket/releases/tag/v1.2%2Bk3s1": "https://github.com/acme/rocket v1.2+k3s1",
		"https://lab.test/acme/tools/rocket/-/releases/v1.2":      "https://lab.test/acme/tools/rocket/- v1.2",
		"https://github.com/acme/rocket/releases/download/v1.2/a": "https://github.com/acme/rocket v1.2",
		"https://github.com/acme/rocket/releases":                 " ",
	} {
		project, tag, _ := LocateRelease(location)
		if got := string(project) + " " + tag; got != want {
			t.Errorf("%s: got %q, want %q", location, got, want)
		}
	}
}
