package table

import (
	"strings"
	"testing"
)

func TestWhatRoutesCountAndWhenTheOwnerIsAsked(t *testing.T) {
	const builds = "/dl/{version}/{platform}.tgz /{version}/{platform}.tgz"

	for _, tt := range []struct {
		route, counting string
		asks            bool // if the package also serves builds
	}{
		{"/mac /Rocket.dmg", "yes (program)", false},
		{"/rocket.sh /Rocket-1.2-Linux.sh", "yes (program)", false},
		{"/get?os={platform} /latest?os={platform}", "yes (program)", false},
		{"/cities /cities.csv", "yes (data file)", false},
		{"/{version}/schema.json /{version}/schema.json", "yes (data file)", false},
		{"/files/* /*", "by file name", false},
		{"/get?file={file} /{file}", "by file name", false},
		{"/get/{edition} /rocket-{edition}.tar.gz", "yes (program)", false},
		{"/install/{channel} /{channel}/install.sh", "yes (install script)", false},
		{"/dl/{file} /{file}/download", "by file name", false},
		{"/{name} /{name}.zip", "by file name", false},
		{"/key /acme.gpg", "no (companion file)", false},
		{"/tag/{tag}/cli /acme/rocket/releases/download/{tag}/rocket-beta", "yes (program)", false},
		{"/install.ps1 /1.2/install.ps1", "yes (install script)", false},
		{"/ /get.sh", "not for browsers and unknown clients (install script)", false},

		{"/newest /api/releases/latest", "no (polled file)", true},
		{"/manual /en/stable/", "not for browsers, unless the host sends a file", false},
		{"/go/{campaign} /pricing?utm_campaign={campaign}", "not for browsers, unless the host sends a file", false},
		{"/newest/{channel} /{channel}/latest", "no (polled file)", true},
		{"/docs /manual", "not for browsers, unless the host sends a file", false},
		{"/notes /acme/rocket/releases/tag/v1.2", "not for browsers, unless the host sends a file", false},
		{"/guide /1.2/guide.html", "not for browsers, unless the host sends a file", false},
		{"/about /about.php", "yes (page)", true},
		{"/registry.json /registry.json", "yes (polled file)", true},
	} {
		t.Run(tt.route, func(t *testing.T) {
			p := written(tt.route, builds)
			if got := CountingOfRoutes(p)[p.Routes[0].ID]; got != tt.counting {
				t.Errorf("whether the route counts, and its kind of file: got %q, want %q", got, tt.counting)
			}

			asks := func() bool { return strings.Contains(strings.Join(RouteWarnings(p), "\n"), "set counts") }
			if asks() != tt.asks {
				t.Errorf("got the warnings %q", RouteWarnings(p))
			}

			p.Routes[0].Counts = new(true)
			if asks() {
				t.Error("the warning stays although the route has counts")
			}

			if p = written(tt.route); asks() {
				t.Error("a package without builds gets the warning")
			}
		})
	}
}
