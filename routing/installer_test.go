package routing_test

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/latest"
	"github.com/tallygate/tallygate/routing/table"
)

// expectResponses changes the package at go.acme.com, and compares the beginnings of responses: the status, and the
// location or the body.
func expectResponses(t *testing.T, change func(*catalog.Package), responses map[string]string) {
	t.Helper()
	ops := testCatalog()
	for _, op := range ops {
		if op.Package != nil && op.Package.ID == "file-2" {
			op.Package.Name = "rocket"
			change(op.Package)
			for i := range op.Package.Routes {
				r := &op.Package.Routes[i]
				r.ID, r.Kind = fmt.Sprint("r", i), r.Kind.For(r.IncomingPath)
			}
		}
	}
	versions := latest.New(http.DefaultTransport, filepath.Join(t.TempDir(), "latest.json"), slog.New(slog.DiscardHandler))
	defer versions.Close(t.Context())
	rules := tableOf(t, ops)
	g := newTestGateway(t, func(o *routing.Options) { o.Table, o.Latest = func() *table.Table { return rules }, versions })
	for request, want := range responses {
		headers := strings.Split(request, "|")
		resp := send(t, g, "GET", headers[0], "", append(headers[1:], "Host: go.acme.com")...)
		got := resp.Header.Get("Location")
		if got == "" {
			body, _ := io.ReadAll(resp.Body)
			got = string(body)
		}
		if got = fmt.Sprint(resp.StatusCode, " ", got); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %.200q, want %q", request, got, want)
		}
		if events := g.recorder.take(); resp.StatusCode == http.StatusGone && len(events) > 0 {
			t.Errorf("%s: a refusal is recorded: %s", request, describeAll(events))
		}
	}
}

func TestWithdrawnFilesAreGone(t *testing.T) {
	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/latest/") {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, "1.4.2") // also as latest.txt
	}))
	defer files.Close()
	const (
		github = "https://github.test/acme/rocket/releases/download/"
		gone   = "410 # rocket 1.4.2 was withdrawn: It's $(bad)\n"
	)
	expectResponses(t, func(p *catalog.Package) {
		p.Withdrawn = []catalog.Withdrawal{{Version: "1.4.2", Reason: "It's $(bad)", Previous: "1.4.1"}}
		p.Routes = []catalog.Route{
			{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new(files.URL + "/{version}/{file}")},
			{IncomingPath: "/named/{file}", OutgoingURL: new("https://files.test/{file}")},
			{IncomingPath: "/stable.tgz", OutgoingURL: new(github + "v1.4.2/linux.tgz")},
			{IncomingPath: "/github/*", OutgoingURL: new(github + "*")},
			{IncomingPath: "/site/*", OutgoingURL: new("https://acme.test/*")},
			{IncomingPath: "/check", Kind: catalog.CheckRoute, LatestVersion: "1.4.2"},
		}
	}, map[string]string{
		"/dl/1.4.2/linux.tgz":                     gone,
		"/dl/v1.4.2/linux.tgz.sha256":             gone,
		"/dl/1%2E4.2/linux.tgz":                   gone,
		"/dl/1.4.2/linux.tgz|Range: bytes=9-":     gone,
		"/dl/1.4.2/linux.tgz|Accept: text/html":   "410 rocket 1.4.2 was withdrawn",
		"/dl/1.4.2/setup.sh":                      `410 { printf '%s\n' 'rocket 1.4.2 was withdrawn: It'\''s $(bad)' >&2; exit 1; }`,
		"/named/rocket-1.4.2-linux-amd64.tgz":     gone,
		"/site/pool/rocket_1.4.2-1_amd64.deb":     gone,
		"/site/rocket-1.4.2-1.el9.x86_64.rpm":     gone,
		"/site/rocket-1.4.2-r0.apk":               gone,
		"/site/1.4.2/rocket-cuda12.1.tgz":         gone,
		"/stable.tgz":                             gone,
		"/github/v1.4.2/linux.tgz":                gone,
		"/site/files/rocket-1.4.2.tar.gz":         gone,
		"/site/docs/1.4.2/index.html":             "302 ",
		"/dl/1.4.20/linux.tgz":                    "302 ",
		"/dl/1.4.2-rc.1/linux.tgz":                "302 ",
		"/dl/latest/linux.tgz":                    "302 " + files.URL + "/1.4.1/linux.tgz",
		"/check?version=1.4.2":                    `200 {"version":"1.4.1","withdrawn":"It's $(bad)"}`,
		"/check?version=1.4.2|Accept: text/plain": "200 1.4.1\n",
		"/check?version=1.4.2+5":                  `200 {"version":"1.4.1","withdrawn":`,
		"/check?version=1.4.1":                    `200 {"version":"1.4.1"}`,
	})
}

func TestUpdateChecksTellOfVulnerabilities(t *testing.T) {
	empty := httptest.NewServer(http.NotFoundHandler())
	defer empty.Close()
	expectResponses(t, func(p *catalog.Package) {
		p.Advisories = []catalog.Advisory{{ID: "ACME-1", Affected: ">= 1.0, < 1.2", URL: "https://acme.test/1"}}
		p.Routes = []catalog.Route{
			{IncomingPath: "/check", Kind: catalog.CheckRoute, LatestVersion: "1.3"},
			{IncomingPath: "/unknown", Kind: catalog.CheckRoute},
			{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new(empty.URL + "/{version}/{file}")},
		}
	}, map[string]string{
		"/check?version=1.1":            `200 {"version":"1.3","security":true,"advisory":"ACME-1","advisory_url":"https://acme.test/1","fixed":"1.2"}`,
		"/check|User-Agent: rocket/1.0": `200 {"version":"1.3","security":true,`,
		"/check?version=1.2":            `200 {"version":"1.3","security":false}`,
		"/check?version=devel":          `200 {"version":"1.3"}`,
		"/check":                        `200 {"version":"1.3"}`,
		"/unknown?version=1.1":          `200 {"version":"1.1","security":true,`,
		"/unknown?version=1.2":          "503 ",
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
		expectResponses(t, func(p *catalog.Package) {
			p.Installer, p.Routes = new(catalog.Installer), []catalog.Route{{IncomingPath: incoming, OutgoingURL: new("https://files.test/x")}}
		}, responses)
	}
}
