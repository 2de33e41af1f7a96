package routing_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
)

func TestWithdrawnFilesAreGone(t *testing.T) { synctest.Test(t, testWithdrawnFilesAreGone) }

func testWithdrawnFilesAreGone(t *testing.T) {
	lookups := withLatest(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/latest/") {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, "1.4.2") // also as latest.txt
	})
	const (
		github = "https://github.test/acme/rocket/releases/download/"
		gone   = "410 # rocket 1.4.2 was withdrawn: It's $(bad)\n"
	)
	others := func(o *routing.Options) {
		o.Python = fakePython{Python: o.Python, part: func(w http.ResponseWriter, at string) int {
			w.WriteHeader(http.StatusPartialContent)
			fmt.Fprint(w, "part of ", at)
			return http.StatusPartialContent
		}}
	}
	newTestGateway(t, lookups, others, withRocket(t, catalog.Package{
		Withdrawn: []catalog.Withdrawal{{Version: "1.4.2", Reason: "It's $(bad)", Previous: "1.4.1"}},
		Routes: []catalog.Route{
			{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new("https://files.test/{version}/{file}")},
			{IncomingPath: "/named/{file}", OutgoingURL: new("https://files.test/{file}")},
			{IncomingPath: "/get/{folder}/{edition}", OutgoingURL: new("https://files.test/rocket-{edition}.tgz")},
			{IncomingPath: "/stable.tgz", OutgoingURL: new(github + "v1.4.2/linux.tgz")},
			{IncomingPath: "/github/*", OutgoingURL: new(github + "*")},
			{IncomingPath: "/site/*", OutgoingURL: new("https://acme.test/*")},
			{IncomingPath: "/check", Kind: catalog.CheckRoute, LatestVersion: "1.4.2"},
			{IncomingPath: "/appcast.xml", Kind: catalog.CheckRoute, OutgoingURL: new("https://acme.test/appcast.xml")},
		},
	})).expect(t, []exchange{
		{target: "/named/r-1.4.2-py3-none-any.whl", headers: []string{"Range: bytes=-99"}, want: gone},
		{
			target:  "/named/r-1.4.1-py3-none-any.whl",
			headers: []string{"Range: bytes=-99"},
			want:    "206 part of https://files.test/r-1.4.1-py3-none-any.whl",
			events:  "binary-download package=rocket version=1.4.1 origin=files.test 206 {file:r-1.4.1-py3-none-any.whl} {package_name:r}",
		},
		{target: "/named/r-1.4.1-py3-none-any.whl", want: "302 "},
		{target: "/named/r-1.4.1.zip", headers: []string{"Range: bytes=-99"}, want: "302 "},
		{target: "/dl/../r.whl", headers: []string{"Range: bytes=-99"}, want: "404 "},
		{target: "/appcast.xml?version=1.4.2", want: "302 https://acme.test/appcast.xml"}, // its users need the update most
		{target: "/dl/1.4.2/linux.tgz", want: gone},
		{target: "/dl/v1.4.2/linux.tgz.sha256", want: gone},
		{target: "/dl/1%2E4.2/linux.tgz", want: gone},
		{target: "/dl/1.4.2/linux.tgz", headers: []string{"Range: bytes=9-"}, want: gone},
		{target: "/dl/1.4.2/linux.tgz", headers: []string{"Accept: text/html"}, want: "410 rocket 1.4.2 was withdrawn"},
		{target: "/dl/1.4.2/setup.sh", want: `410 { printf '%s\n' 'rocket 1.4.2 was withdrawn: It'\''s $(bad)' >&2; exit 1; }`},
		{target: "/named/rocket-1.4.2-linux-amd64.tgz", want: gone},
		{target: "/site/pool/rocket_1.4.2-1_amd64.deb", want: gone},
		{target: "/site/rocket-1.4.2-1.el9.x86_64.rpm", want: gone},
		{target: "/site/rocket-1.4.2-r0.apk", want: gone},
		{target: "/site/1.4.2/rocket-cuda12.1.tgz", want: gone, events: "binary-download package=rocket version=1.4.2 410"},
		{target: "/get/1.4.2/community", want: gone},
		{target: "/get/1.4.1/community", want: "302 "},
		{target: "/stable.tgz", want: gone},
		{target: "/github/v1.4.2/linux.tgz", want: gone},
		{target: "/site/files/rocket-1.4.2.tar.gz", want: gone},
		{target: "/site/docs/1.4.2/index.html", want: "302 "},
		{target: "/dl/1.4.20/linux.tgz", want: "302 "},
		{target: "/dl/1.4.2-rc.1/linux.tgz", want: "302 "},
		{target: "/dl/latest/linux.tgz", want: "302 https://files.test/1.4.1/linux.tgz"},
		{target: "/check?version=1.4.2", want: `200 {"version":"1.4.1","newer":false,"withdrawn":"It's $(bad)"}`},
		{target: "/check?version=1.4.2", headers: []string{"Accept: text/plain"}, want: "200 1.4.1\n"},
		{target: "/check?version=1.4.2+5", want: `200 {"version":"1.4.1","newer":false,"withdrawn":`},
		{target: "/check?version=1.4.1", want: `200 {"version":"1.4.1","newer":false}`},
	})
}
