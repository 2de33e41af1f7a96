package page

import (
	"fmt"
	"go/parser"
	"go/token"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table/template"
)

func TestCommands(t *testing.T) {
	to, release := "https://origin.example/x", "https://github.com/acme/rocket/releases/download/v{version}/rocket-{platform}.tgz"
	secure := Gateway{BaseDomain: "gw.example", Scheme: "https"}
	local := Gateway{BaseDomain: "gateway.localhost", Port: "8080"}
	for _, c := range []struct {
		name string
		g    Gateway
		p    catalog.Package
		want []string
		hint string
	}{
		{
			"image with a domain", secure,
			catalog.Package{Owner: "acme", Type: catalog.Docker, Domains: []catalog.PackageDomain{{Name: "images.acme.example"}}, Image: &catalog.Image{Name: "server", Repository: "acme/server"}},
			[]string{"docker pull images.acme.example/server"},
			"",
		},
		{
			"image without a domain", local,
			catalog.Package{Owner: "acme", Type: catalog.Docker, Image: &catalog.Image{Repository: "acme/server"}},
			[]string{"docker pull acme.docker.gateway.localhost:8080/acme/server"},
			"",
		},
		{
			"file with variables", secure,
			catalog.Package{Owner: "acme", Type: catalog.File, Routes: []catalog.Route{{IncomingPath: "/dl/{version}/x-{+platform}.tgz{?channel}", OutgoingURL: &to}}},
			[]string{"curl -fLO 'https://acme.gateway.gw.example/dl/VERSION/x-PLATFORM.tgz?channel=CHANNEL'"},
			"Replace VERSION, PLATFORM and CHANNEL",
		},
		{
			"file with a link to the latest release", secure,
			catalog.Package{Owner: "acme", Type: catalog.File, Routes: []catalog.Route{{IncomingPath: "/dl/{version}/{platform}.tgz", OutgoingURL: &release}}},
			[]string{"curl -fLO https://acme.gateway.gw.example/dl/VERSION/PLATFORM.tgz", "curl -fLO https://acme.gateway.gw.example/dl/latest/PLATFORM.tgz"},
			"Replace PLATFORM",
		},
		{
			"route without an outgoing URL", local,
			catalog.Package{Owner: "acme", Type: catalog.File, Routes: []catalog.Route{{IncomingPath: "/ping"}}},
			[]string{"curl -i http://acme.gateway.gateway.localhost:8080/ping"},
			"",
		},
		{
			"catch-all route with a domain", secure,
			catalog.Package{Owner: "acme", Type: catalog.File, Routes: []catalog.Route{{Kind: catalog.CatchAllRoute, IncomingPath: "/*", OutgoingURL: &to, Domain: "get.acme.example"}}},
			[]string{"curl -fLO https://get.acme.example/PATH"},
			"Replace PATH with the path of a file",
		},
		{
			"routes with regular expressions are last", secure,
			catalog.Package{Owner: "acme", Type: catalog.File, Routes: []catalog.Route{{Kind: catalog.RegexpRoute, IncomingPath: "/x(?<v>.)", OutgoingURL: &to}, {IncomingPath: "/y", OutgoingURL: &to}}},
			[]string{"curl -fLO https://acme.gateway.gw.example/y", "curl -fLO https://acme.gateway.gw.example/PATH"},
			"Replace /PATH with a path that matches /x(?<v>.)",
		},
		{
			"Python project", secure,
			catalog.Package{Owner: "acme", Type: catalog.Python, Index: &catalog.PythonProject{Project: "acme-cli"}},
			[]string{"pip install --extra-index-url https://acme.gateway.gw.example/simple/ acme-cli"},
			"",
		},
		{
			"Python project over plain HTTP", local,
			catalog.Package{Owner: "acme", Type: catalog.Python, Index: &catalog.PythonProject{Project: "acme-cli"}},
			[]string{"pip install --trusted-host acme.gateway.gateway.localhost:8080 --extra-index-url http://acme.gateway.gateway.localhost:8080/simple/ acme-cli"},
			"",
		},
		{
			"event with a token", secure,
			catalog.Package{Owner: "acme", Type: catalog.Event, Routes: []catalog.Route{{IncomingPath: "/t"}}, Events: &catalog.EventAccess{Restricted: true}},
			[]string{`curl -d '{"version": "1.0.0", "platform": "linux"}' -H 'Content-Type: application/json' -H 'Authorization: Bearer TOKEN' https://acme.gateway.gw.example/t`},
			"Replace TOKEN with an API token",
		},
		{
			"possible Helm chart", local,
			catalog.Package{Owner: "acme", Type: catalog.Docker, Image: &catalog.Image{Name: "rocket", Repository: "acme/charts/rocket"}},
			[]string{"docker pull acme.docker.gateway.localhost:8080/rocket", "helm pull --plain-http oci://acme.docker.gateway.localhost:8080/rocket"},
			"",
		},
		{
			"possible Helm chart over HTTPS", secure,
			catalog.Package{Owner: "a", Type: catalog.Docker, Image: &catalog.Image{Repository: "helm/b"}},
			[]string{"docker pull a.docker.gw.example/helm/b", "helm pull oci://a.docker.gw.example/helm/b"},
			"",
		},
		{
			"update checks have a place among the three", secure,
			catalog.Package{Owner: "a", Type: catalog.File, Routes: []catalog.Route{{Kind: catalog.CheckRoute, IncomingPath: "/feed/{channel}", OutgoingURL: &to}, {IncomingPath: "/1"}, {IncomingPath: "/2"}, {IncomingPath: "/3"}}},
			[]string{"curl -i https://a.gateway.gw.example/1", "curl -i https://a.gateway.gw.example/2", "https://a.gateway.gw.example/feed/CHANNEL"},
			"Replace CHANNEL. Use this URL in your program’s updater, such as Sparkle or electron-updater.",
		},
		{
			"at most three commands", secure,
			catalog.Package{Owner: "a", Type: catalog.File, Routes: []catalog.Route{{IncomingPath: "/1"}, {IncomingPath: "/2"}, {IncomingPath: "/3"}, {IncomingPath: "/4"}}},
			[]string{"curl -i https://a.gateway.gw.example/1", "curl -i https://a.gateway.gw.example/2", "curl -i https://a.gateway.gw.example/3"},
			"",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			hint := ""
			for _, command := range c.g.Commands(&c.p) {
				got = append(got, command.Text)
				hint = command.Hint
			}
			if strings.Join(got, "\n") != strings.Join(c.want, "\n") {
				t.Errorf("got  %s\nwant %s", strings.Join(got, "\n"), strings.Join(c.want, "\n"))
			}
			if hint != c.hint {
				t.Errorf("hint %q, want %q", hint, c.hint)
			}
		})
	}
}

// TestCommandsRunAsShown runs commands in a shell, and matches their requests with the routes.
func TestCommandsRunAsShown(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}

	requests := make(chan *url.URL, 8)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { requests <- r.URL }))
	defer server.Close()
	_, port, _ := strings.Cut(server.Listener.Addr().String(), ":")
	g, domains := Gateway{Port: port}, []catalog.PackageDomain{{Name: "127.0.0.1"}}

	// run returns the URL that the first command of a package requests.
	run := func(t *testing.T, p catalog.Package) *url.URL {
		t.Helper()
		p.Domains = domains
		text := strings.Replace(g.Commands(&p)[0].Text, "-m 5 ", "-m 120 ", 1) // the machine may be busy
		cmd := exec.Command("sh", "-ec", text)
		cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "version=VERSION", "no_proxy=127.0.0.1")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s printed:\n%s", text, out)
		require.Equal(t, 1, len(requests), "requests of %s, which printed:\n%s", text, out)

		return <-requests
	}

	to := "https://origin.example/x"
	for path, want := range map[string]string{
		"/Rocket Setup {version}.exe":    "/Rocket Setup VERSION.exe",
		"/100%25/%23%3F/{version}_x":     "/100%/#?/VERSION_x",
		"/a&b;c/it's/\"{version}\"":      `/a&b;c/it's/"VERSION"`,
		"/[1-3]/(x)/{version}":           "/[1-3]/(x)/VERSION",
		"/größe/火箭-{version}":            "/größe/火箭-VERSION",
		"/$HOME/`id`/~Victor!/{version}": "/$HOME/`id`/~Victor!/VERSION",
		"/dl/?name=a b[1]&v={version}":   "/dl/",
	} {
		for name, p := range map[string]catalog.Package{
			"file":         {Type: catalog.File, Routes: []catalog.Route{{IncomingPath: path, OutgoingURL: &to}}},
			"event":        {Type: catalog.Event, Routes: []catalog.Route{{IncomingPath: path}}},
			"update check": {Type: catalog.File, Routes: []catalog.Route{{Kind: catalog.CheckRoute, IncomingPath: path}}},
		} {
			t.Run(name+" "+path, func(t *testing.T) {
				incoming, err := template.ParseIncoming(path)
				require.NoError(t, err)

				got := run(t, p)
				var subject template.Subject
				matches := subject.Reset(got.EscapedPath(), got.RawQuery) && incoming.Match(&subject, new(template.Captures))
				assert.Equal(t, want, got.Path, "requested path")
				assert.True(t, matches, "the request %s must match the route", got)
			})
		}
	}

	catchAll := catalog.Route{Kind: catalog.CatchAllRoute, IncomingPath: "/my files [é]/*", OutgoingURL: &to}
	if got := run(t, catalog.Package{Type: catalog.File, Routes: []catalog.Route{catchAll}}); got.Path != "/my files [é]/PATH" {
		t.Errorf("catch-all route: requested %s", got)
	}
}

func TestVisitorsGetTheLatestVersion(t *testing.T) {
	for to, want := range map[string]string{
		"https://github.com/acme/rocket/releases/download/v{version}/rocket.tgz": "/dl/latest.tgz",
		"https://origin.example/{version}/rocket.tgz":                            "/dl/VERSION.tgz",
	} {
		p := &catalog.Package{Type: catalog.File, Routes: []catalog.Route{{IncomingPath: "/dl/{version}.tgz", OutgoingURL: &to}}}
		if got := (Gateway{}).InstallCommand(p, p).Text; !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %s, want the path %s", to, got, want)
		}
	}
}

func TestUpdateChecksSendVersionAndPlatformOnce(t *testing.T) {
	for path, want := range map[string]string{
		"/check":                    "/check?version=${version}&platform=$(uname -s)",
		"/check/{version}":          "/check/${version}?platform=$(uname -s)",
		"/check{?platform,version}": "/check?platform=$(uname -s)&version=${version}",
		"/check?platform=linux":     "/check?platform=linux&version=${version}",
		"/version":                  "/version?version=${version}&platform=$(uname -s)",
		"/platform-tools/check":     "/platform-tools/check?version=${version}&platform=$(uname -s)",
	} {
		got := Gateway{}.UpdateChecks(&catalog.Package{Routes: []catalog.Route{{Kind: catalog.CheckRoute, IncomingPath: path, Domain: "a.example"}}})[0].Text
		if !strings.HasSuffix(got, `"http://a.example`+want+`")`) {
			t.Errorf("%s: got %s, want the path %s", path, got, want)
		}
	}
}

func TestPackagePath(t *testing.T) {
	for _, name := range []string{"plain", "@acme/sdk", "a b", "50%", "a//b", "../x", "ü", "a?b#c"} {
		path := display.PackagePath(&catalog.Package{Owner: "acme", Type: catalog.NPM, Name: name})
		assert.Regexp(t, `^/packages/acme/npm/`, path, "path of %q", name)
		assert.NotRegexp(t, `[?# ]`, path, "path of %q", name)
	}
}

// TestUpdateCheckExamplesRun runs the examples for update checks in the languages that are
// installed.
func TestUpdateCheckExamplesRun(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		assert.Equal(t, "1.1", q.Get("version"), "version in %s", r.URL)
		assert.NotEmpty(t, q.Get("platform"), "platform in %s", r.URL)
		assert.Equal(t, "1", r.Header.Get("DNT"), "DNT header of %s", r.UserAgent())

		if r.Header.Get("Accept") == "text/plain" {
			fmt.Fprintln(w, "1.2")
		} else {
			fmt.Fprintln(w, `{"version":"1.2"}`)
		}
	}))
	defer server.Close()
	_, port, _ := strings.Cut(server.Listener.Addr().String(), ":")
	checks := Gateway{Port: port}.UpdateChecks(&catalog.Package{Routes: []catalog.Route{{Kind: catalog.CheckRoute, IncomingPath: "/check", Domain: "127.0.0.1"}}})
	for i, run := range []struct{ needs, program, option, before, after string }{
		{needs: "curl", program: "sh", option: "-c", before: "version=1.1\n", after: "\necho $newest"},
		{needs: "python3", program: "python3", option: "-c", after: "\nprint(newest_version('1.1'))"},
		{}, // the example in Go is only parsed
		{needs: "node", program: "node", option: "-e", after: "\nnewestVersion('1.1').then((version) => console.log(version))"},
	} {
		if run.program == "" {
			_, err := parser.ParseFile(token.NewFileSet(), "", "package p\n"+checks[i].Text, 0)
			assert.NoError(t, err)
			continue
		}
		if _, err := exec.LookPath(run.needs); err != nil {
			continue
		}
		patient := strings.NewReplacer("-m 5 ", "-m 120 ", "timeout=5)", "timeout=120)", "timeout(5000)", "timeout(120000)") // the machine may be busy
		cmd := exec.Command(run.program, run.option, run.before+patient.Replace(checks[i].Text)+run.after)
		cmd.Env = append(os.Environ(), "DO_NOT_TRACK=1", "no_proxy=127.0.0.1")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s printed:\n%s", checks[i].Label, out)
		assert.Equal(t, "1.2", strings.TrimSpace(string(out)), "output of %s", checks[i].Label)
	}
}
