package routing_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

func TestExplanationsAgreeWithTheGatewayAboutReleases(t *testing.T) {
	const download = testProject + "/releases/download/"
	p := catalog.Package{
		Withdrawn: []catalog.Withdrawal{{Version: "1.4.2", Reason: "Broken"}},
		Routes: []catalog.Route{
			{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new(download + "v{version}/{file}")},
			{IncomingPath: "/named/{file}", OutgoingURL: new("https://files.test/{file}")},
			{IncomingPath: "/stable.tgz", OutgoingURL: new(download + "v1.4.2/linux.tgz")},
			{IncomingPath: "/newest.tgz", OutgoingURL: new(testProject + "/releases/latest/download/linux.tgz")},
			{IncomingPath: "/site/*", OutgoingURL: new("https://acme.test/*")},
			{IncomingPath: "/feed/{version}", Kind: catalog.CheckRoute, OutgoingURL: new("https://acme.test/feed")},
		},
	}
	files := []releases.File{{Name: "linux.tgz"}}
	g := gatewayWithReleases(t, p, &releases.List{
		Marked:   "v1.4.2",
		Releases: []releases.Release{{Tag: "v1.4.2", Files: files}, {Tag: "v1.4.1", Files: files}},
	})

	previewer, err := routing.NewPreviewer(g.Gateway)
	require.NoError(t, err)
	rules, err := table.Build(storeWith(p).View(), table.Options{
		CorrectSpelling:  previewer.CorrectSpelling,
		ApplyWithdrawals: previewer.ApplyWithdrawals,
	})
	require.NoError(t, err)

	for _, tt := range []struct{ name, path string }{
		{name: "in a variable", path: "/dl/1.4.2/linux.tgz"},
		{name: "in the query", path: "/named/linux.tgz?version=1.4.2"},
		{name: "in the file name", path: "/named/rocket-1.4.2-linux-amd64.tgz"},
		{name: "with a revision", path: "/site/pool/rocket_1.4.2-1_amd64.deb"},
		{name: "in a folder", path: "/site/1.4.2/rocket-cuda12.1.tgz"},
		{name: "in the outgoing URL", path: "/stable.tgz"},
	} {
		t.Run("withdrawn version "+tt.name, func(t *testing.T) {
			assert.Regexp(t, "^410 ", g.ask(t, http.MethodGet, tt.path), "the gateway's response")

			e := rules.Explain(http.MethodGet, "go.acme.com"+tt.path, nil)
			assert.Equal(t, "The response is 410 Gone, because rocket 1.4.2 was withdrawn: Broken", e.Failure, "explained failure")
		})
	}

	for _, tt := range []struct{ name, path, location string }{
		{name: "another version", path: "/dl/1.4.1/linux.tgz", location: download + "v1.4.1/linux.tgz"},
		{name: "another spelling", path: "/dl/v1.4.1/linux.tgz", location: download + "v1.4.1/linux.tgz"},
		{name: "the host's latest link", path: "/newest.tgz", location: download + "v1.4.1/linux.tgz"},
		{name: "the manual of a withdrawn version", path: "/site/docs/1.4.2/index.html", location: "https://acme.test/docs/1.4.2/index.html"},
		{name: "the Helm index of a withdrawn release", path: "/dl/1.4.2/index.yaml", location: download + "v1.4.2/index.yaml"},
		{name: "an update check", path: "/feed/1.4.2", location: "https://acme.test/feed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			assert.Contains(t, g.ask(t, http.MethodGet, tt.path), "302 "+tt.location, "the gateway's response")

			e := rules.Explain(http.MethodGet, "go.acme.com"+tt.path, nil)
			assert.Empty(t, e.Failure, "explained failure")
			assert.Equal(t, tt.location, e.Location, "explained location")
		})
	}
}
