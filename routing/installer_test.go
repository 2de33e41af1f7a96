package routing_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/protocol/apt"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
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
			{IncomingPath: "/stable.tgz", OutgoingURL: new(github + "v1.4.2/linux.tgz")},
			{IncomingPath: "/github/*", OutgoingURL: new(github + "*")},
			{IncomingPath: "/site/*", OutgoingURL: new("https://acme.test/*")},
			{IncomingPath: "/check", Kind: catalog.CheckRoute, LatestVersion: "1.4.2"},
			{IncomingPath: "/appcast.xml", Kind: catalog.CheckRoute, OutgoingURL: new("https://acme.test/appcast.xml")},
		},
	})).expect(t, map[string]string{
		"/named/r-1.4.2-py3-none-any.whl|Range: bytes=-99": gone,
		"/named/r-1.4.1-py3-none-any.whl|Range: bytes=-99": "206 part of https://files.test/r-1.4.1-py3-none-any.whl => binary-download package=rocket version=1.4.1 origin=files.test 206 {file:r-1.4.1-py3-none-any.whl} {package_name:r}",
		"/named/r-1.4.1-py3-none-any.whl":                  "302 ",
		"/named/r-1.4.1.zip|Range: bytes=-99":              "302 ",
		"/dl/../r.whl|Range: bytes=-99":                    "404 ",
		"/appcast.xml?version=1.4.2":                       "302 https://acme.test/appcast.xml", // its users need the update most
		"/dl/1.4.2/linux.tgz":                              gone,
		"/dl/v1.4.2/linux.tgz.sha256":                      gone,
		"/dl/1%2E4.2/linux.tgz":                            gone,
		"/dl/1.4.2/linux.tgz|Range: bytes=9-":              gone,
		"/dl/1.4.2/linux.tgz|Accept: text/html":            "410 rocket 1.4.2 was withdrawn",
		"/dl/1.4.2/setup.sh":                               `410 { printf '%s\n' 'rocket 1.4.2 was withdrawn: It'\''s $(bad)' >&2; exit 1; }`,
		"/named/rocket-1.4.2-linux-amd64.tgz":              gone,
		"/site/pool/rocket_1.4.2-1_amd64.deb":              gone,
		"/site/rocket-1.4.2-1.el9.x86_64.rpm":              gone,
		"/site/rocket-1.4.2-r0.apk":                        gone,
		"/site/1.4.2/rocket-cuda12.1.tgz":                  gone,
		"/stable.tgz":                                      gone,
		"/github/v1.4.2/linux.tgz":                         gone,
		"/site/files/rocket-1.4.2.tar.gz":                  gone,
		"/site/docs/1.4.2/index.html":                      "302 ",
		"/dl/1.4.20/linux.tgz":                             "302 ",
		"/dl/1.4.2-rc.1/linux.tgz":                         "302 ",
		"/dl/latest/linux.tgz":                             "302 https://files.test/1.4.1/linux.tgz",
		"/check?version=1.4.2":                             `200 {"version":"1.4.1","withdrawn":"It's $(bad)"}`,
		"/check?version=1.4.2|Accept: text/plain":          "200 1.4.1\n",
		"/check?version=1.4.2+5":                           `200 {"version":"1.4.1","withdrawn":`,
		"/check?version=1.4.1":                             `200 {"version":"1.4.1"}`,
	})
}

func TestRoutesTakePrecedenceOverInstallers(t *testing.T) {
	const script, route = "200 #!/bin/sh", "302 https://files.test/"
	for incoming, responses := range map[string]map[string]string{
		"/dl/{file}": {
			"/install.sh": script, "/install/rocket.sh": script, "/install.ps1": "200 #", "/install/anvil.sh": "404 { printf", "/install/.sh": "404 ", "/installer.sh": "404 ",
			"/install.sh?system=linux/amd64": "200 # error=rocket has no route to releases", "/install.sh?system=%0Arm": `200 # error=invalid system "\nrm"`,
		},
		"/{file}":           {"/install.sh": route, "/install/rocket.sh": script},
		"/{version}/{file}": {"/install.sh": script, "/install/rocket.sh": script, "/install/anvil.sh": route},
		"/install/{file}":   {"/install.sh": script, "/install/rocket.sh": route},
		"/*":                {"/install.sh": route, "/install/rocket.sh": route},
	} {
		p := catalog.Package{Installer: new(catalog.Installer), Routes: []catalog.Route{{IncomingPath: incoming, OutgoingURL: new("https://files.test/x")}}}
		newTestGateway(t, withRocket(t, p)).expect(t, responses)
	}
}

type unsealed struct{}

func (unsealed) Seal(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }
func (unsealed) Open(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }

func TestReleasedFilesAreInstalled(t *testing.T) { synctest.Test(t, testReleasedFilesAreInstalled) }

func testReleasedFilesAreInstalled(t *testing.T) {
	const project, name, question = "https://git.test/acme/rocket", "rocket-linux-amd64.tgz", "/install.sh?system=Linux/x86_64"
	sum := func(digit string) string { return strings.Repeat(digit, 64) }
	c := catalog.NewStore()
	store := &webapi.Store{View: c.View, Sealer: unsealed{}, Actor: catalog.Actor{Kind: "node"}}
	store.ProposeAs = func(_ context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
		result, _ := c.Apply(cmd)
		return result, nil
	}
	c.Apply(catalog.NewCommand(now, catalog.Actor{Kind: "local", Operator: true}, rocketCatalog(catalog.Package{
		Installer: &catalog.Installer{Program: "rkt"}, Apt: true, Withdrawn: []catalog.Withdrawal{{Version: "1.4", Reason: "Broken"}},
		Routes: []catalog.Route{
			{IncomingPath: "/dl/{version}/{file}.tgz", OutgoingURL: new(project + "/releases/download/v{version}/{file}.tgz"), FailoverOrigins: []string{"https://copy.test/{version}/{file}"}},
			{IncomingPath: "/newest", OutgoingURL: new(project + "/releases/latest/download/" + name)},
			{IncomingPath: "/dl/1.0/rocket-linux-amd64.tgz", OutgoingURL: new("https://other.test/x")},
		},
	})...))
	list := &releases.List{Marked: "v1.4", Releases: []releases.Release{
		{Tag: "v1.4", Files: []releases.File{{Name: name, SHA256: sum("4")}}},
		{Tag: "v1.3", Files: []releases.File{{Name: name}, {Name: "r.deb", SHA256: sum("d")}, {Name: "old.deb", SHA256: sum("e"), Gone: true}}},
		{Tag: "v1.2", Files: []releases.File{{Name: name, SHA256: sum("2"), Replaced: now}}},
		{Tag: "v1.1", Files: []releases.File{{Name: name}}},
		{Tag: "v1.0", Files: []releases.File{{Name: name, SHA256: sum("0")}}},
	}}
	leaderWorks := false
	lists := releases.NewLists(store, func(ctx context.Context, q releases.Question) (time.Duration, error) {
		time.Sleep(5 * time.Second)
		if !leaderWorks {
			return 0, releases.ErrNotLeader
		}
		if q.Tag == "v1.3" {
			list.Release(q.Tag).File(q.File).SHA256 = sum("3")
		}
		return time.Minute, store.Save(ctx, 1, catalog.ReleaseLists+project, list)
	})
	defer lists.Close(t.Context())
	rules, _ := table.Build(c.View(), table.Options{BaseDomain: base})
	g := newTestGateway(t, func(o *routing.Options) {
		o.Table, o.Releases, o.Apt = func() *table.Table { return rules }, lists, apt.New(store)
	})
	g.expect(t, map[string]string{question: "200 # error=The releases of rocket can't be read", "/apt/stable/InRelease": "503 This apt repository isn't ready"})

	leaderWorks = true
	time.Sleep(time.Hour)
	const download = "/install.sh?file=" + name + "&system=linux%2Famd64%2Fgnu&version="
	g.expect(t, map[string]string{question: "200 # version=1.3\n# file=" + name + "\n# url=http://go.acme.com" + download + "1.3\n# sha256=" + sum("3") + "\n => "})
	store.Save(t.Context(), 1, catalog.AptIndexes+"org-1/go.acme.com", &apt.Index{Date: now, InRelease: map[string]string{apt.Stable: "signed"}})
	g.origins["git.test"] = true
	g.expect(t, map[string]string{
		download + "1.3":                         "302 https://copy.test/1.3/rocket-linux-amd64 => binary-download package=rocket version=1.3 platform=linux arch=amd64 origin=copy.test counted 302",
		download + "1.4":                         "410 { printf '%s\\n' 'rocket 1.4 was withdrawn: Broken'",
		download + "1.2":                         "410 { printf '%s\\n' '" + name + " was replaced",
		question + "&file=other.tgz":             "410 { printf '%s\\n' 'The installer uses another file",
		question + "&version=1.1":                "200 # error=the checksum of the file isn't known yet",
		"POST /install.sh":                       "405 ",
		"HEAD /install.sh":                       "200 ",
		"HEAD /apt/stable/InRelease":             "200 ",
		download + "1.0":                         "302 " + project + "/releases/download/v1.0/" + name, // another route has its path
		download + "1.3|DNT: 1":                  "302 https://copy.test/ => ",
		"/newest":                                "302 " + project + "/releases/download/v1.3/" + name,
		"/apt/stable/InRelease":                  "200 signed => ",
		"/apt/acme.sources":                      "200 Types: deb\nURIs: http://go.acme.com/apt/\n",
		"/apt/stable/Release":                    "404 ",
		"POST /apt/stable/InRelease":             "405 ",
		"/apt/pool/" + sum("d") + "/r_arm64.deb": "302 " + project + "/releases/download/v1.3/r.deb => binary-download package=rocket version=1.3 platform=linux arch=arm64 origin=git.test counted 302",
		"/apt/pool/" + sum("4") + "/r_all.deb":   "410 rocket 1.4 was withdrawn",
		"/apt/pool/" + sum("2") + "/r_all.deb":   "410 This file was replaced or deleted",
		"/apt/pool/" + sum("e") + "/r_all.deb":   "410 This file was replaced or deleted",
	})
	if script := g.ask(t, "/install.sh"); !strings.Contains(script, "'rkt'") || !strings.Contains(script, "'http://go.acme.com/install.sh'") {
		t.Errorf("the script lacks its program or its address:\n%s", script)
	}
	secure := httptest.NewRecorder()
	g.ServeHTTP(secure, httptest.NewRequest("GET", "https://go.acme.com:8443/apt/acme.sources", nil))
	check(t, secure.Result(), http.StatusOK, "", "Cache-Control: no-store", "URIs: https://go.acme.com:8443/apt/")
	for request, want := range map[string]string{download + "1.3": "/dl/1.3/" + name, download + "1.0": "/" + name} {
		if g.ask(t, request); g.recorder.take()[0].Path != want {
			t.Errorf("%s wasn't recorded with the path %s", request, want)
		}
	}
}
