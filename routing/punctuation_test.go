package routing_test

import (
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestALinkWorksWithTheSignsOfItsSentence(t *testing.T) {
	to := func(path, url string) catalog.Route { return catalog.Route{IncomingPath: path, OutgoingURL: &url} }
	g := newTestGateway(t, withRoutes(t,
		to("/windows", "https://o.test/setup.exe"), to("/setup(2)", "https://o.test/second.exe"), to("/odd.zip.", "https://o.test/odd"),
		to("/odd.zip", "https://o.test/even"), to("/dl/{version}/{file}", "https://o.test/{version}/{file}"), to("/docs/*", "https://o.test/docs/*"),
	))

	g.expect(t, []exchange{
		{target: "/windows.", want: "302 https://o.test/setup.exe"},
		{target: "/windows%22).", want: "302 https://o.test/setup.exe"},
		{target: "/windows%e3%80%82", want: "302 https://o.test/setup.exe"},
		{target: "/windows%60**%C2%A0", want: "302 https://o.test/setup.exe"},
		{target: "/setup(2).", want: "302 https://o.test/second.exe"},
		{target: "/docs,", want: "302 https://o.test/docs/"},
		{target: "/dl/1.2/rocket.tar.gz).", want: "302 https://o.test/1.2/rocket.tar.gz"},
		{target: "/dl/1.2/rocket.zip.sha256,", want: "302 https://o.test/1.2/rocket.zip.sha256"},
		{target: "/docs/a/Rocket.MSI%3E", want: "302 https://o.test/docs/a/Rocket.MSI"},

		// These signs may be meant.
		{target: "/setup(2)", want: "302 https://o.test/second.exe"},
		{target: "/odd.zip.", want: "302 https://o.test/odd"},
		{target: "/docs/Rocket_(tool)", want: "302 https://o.test/docs/Rocket_(tool)"},
		{target: "/docs/Acme_Inc.", want: "302 https://o.test/docs/Acme_Inc."},
		{target: "/docs/..", want: "404 "},
		{target: "/linux.", want: "404 "},
	})
}
