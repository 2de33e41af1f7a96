package routing_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/destination"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
)

// withInstaller returns a gateway whose package has an installer for Linux, and a function that explains a path.
func withInstaller(t *testing.T) (*testGateway, func(path string) table.Explanation) {
	t.Helper()
	p := catalog.Package{Installer: &catalog.Installer{}, Routes: []catalog.Route{
		leading("/dl/{version}/{file}", testProject+"/releases/download/v{version}/{file}"),
		leading("/download/{platform}", "https://origin.example/{platform}/current"),
	}}
	host := routingtest.Transport(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.Contains(r.URL.Path, "windows"):
			w.Header().Set("Content-Type", "application/octet-stream")
		case !strings.Contains(r.URL.Path, "help"):
			http.NotFound(w, r)
		}
	})
	files := []releases.File{{Name: "rocket-linux-amd64.tgz", SHA256: strings.Repeat("a", 64)}}
	list := &releases.List{Marked: "v1.3.0", Releases: []releases.Release{{Tag: "v1.3.0", Files: files}}}
	g := gatewayWithReleases(t, p, list, func(o *routing.Options) { o.Destinations = destination.New(host) })

	previewer, err := routing.NewPreviewer(g.Gateway)
	require.NoError(t, err)
	rules, err := table.Build(storeWith(p).View(), table.Options{})
	require.NoError(t, err)

	return g, func(path string) table.Explanation {
		return previewer.Explain(t.Context(), rules, routing.Question{Method: http.MethodGet, URL: "go.acme.com" + path})
	}
}

func TestExplanationsCountByTheVerdict(t *testing.T) {
	_, explain := withInstaller(t)
	for path, want := range map[string]string{
		"/dl/1.3.0/rocket-linux-amd64.tgz": "yes (program)",
		"/dl/1.7.0/rocket-linux-amd64.tgz": "no (the host has no such file)",
		"/download/windows":                "yes (the host sends a file)",
		"/download/help":                   "not for browsers (the host sends a page)",
	} {
		assert.Equal(t, want, explain(path).Counting, path)
	}
}

func TestAnInstallerThatPrintsAnErrorHasFailed(t *testing.T) {
	g, explain := withInstaller(t)

	assert.Contains(t, explain("/install.sh").Caveat, "It has files for linux/amd64. The gateway can’t know the user’s system")
	assert.False(t, explain("/install.sh?system=Linux/x86_64").Fails)
	assert.Contains(t, explain("/install.ps1").Failure, "can only print an error: No release of rocket has a file for windows/amd64")

	const question = "/install.sh?system=Linux/x86_64&version=9.9"
	assert.Contains(t, explain(question).Failure, "can only print an error: rocket has no such version")

	e := g.eventOf(t, question)
	assert.Equal(t, []string{event.Missing, "9.9", "linux"}, []string{e.Uncounted, e.Version, e.Platform})
}
