package e2e

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/browser"
	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const operatorToken = "tgt_the-operator-of-the-totals-tests"

// allTypesNode is a node with one package of each type. All use the domain localhost, which needs
// no DNS.
type allTypesNode struct {
	*harness.Node
	host      string // localhost:port
	signature string // tag of the signature for acme/skates:1.0
}

func startAllTypesNode(t *testing.T) *allTypesNode {
	t.Helper()
	deb := []byte("apt-get download checks the size and the checksum only")
	files := t.TempDir()
	for name, data := range map[string][]byte{
		"releases/1.0/rocket.tgz":     make([]byte, 8<<20),
		"releases/1.0/rocket.txt":     []byte("shown by browsers"),
		"releases/1.0/rocket.tgz.asc": []byte("signature"),
		"apt/skates_1.4-1_all.deb":    deb,
		"apt/Packages": fmt.Appendf(nil, "Package: skates\nVersion: 1.4-1\nArchitecture: all\nMaintainer: acme\nDescription: skates\nFilename: ./skates_1.4-1_all.deb\nSize: %d\nSHA256: %s\n",
			len(deb), strings.TrimPrefix(harness.DigestOf(deb), "sha256:")),
	} {
		path := filepath.Join(files, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, data, 0o600))
	}
	origin := httptest.NewServer(http.FileServer(http.Dir(files)))
	t.Cleanup(origin.Close)

	s := &allTypesNode{}
	registry := "registry.example"
	if _, err := harness.LookPath("docker-registry"); err == nil {
		r := startRegistry(t)
		registry = r.Address
		image := harness.NewImage(t, harness.OCIFormat, "amd64")
		s.signature = strings.Replace(r.Push(t, "acme/skates", "1.0", image), ":", "-", 1) + ".sig"
		r.Push(t, "acme/skates", s.signature, harness.NewImage(t, harness.OCIFormat, "amd64"))
	}
	s.Node = harness.StartNodeWith(t, harness.NodeOptions{Env: []string{"TALLYGATE_ADMIN_TOKEN=" + operatorToken}})
	_, port, _ := strings.Cut(s.Gateway, ":")
	s.host = "localhost:" + port
	s.Apply(fmt.Sprintf(`
organizations: [{name: acme}]
pixels: [{owner: acme, name: readme, id: px-readme}]
packages:
  - {owner: acme, name: rocket, type: file, domains: [localhost], incoming_path: "/dl/{version}/{file}", outgoing_url: "%[1]s/releases/{version}/{file}"}
  - {owner: acme, name: debian, type: file, domains: [localhost], routes: [{incoming_path: "/*", kind: catch-all, outgoing_url: "%[1]s/*"}]}
  - {owner: acme, name: skates, type: docker, domains: [localhost], backend_registry: "%[2]s", repository_name: acme/skates, plain_http: true}
  - {owner: acme, name: launcher, type: python, domains: [localhost], repository_url: "%[3]s/simple/", plain_http: true}
  - {owner: acme, name: telemetry, type: event, domains: [localhost], incoming_path: /events}
`, origin.URL, registry, harness.StartPackageIndex(t, "launcher", "2.0").URL))
	return s
}

// client runs programs in its own directory.
type client struct {
	t   *testing.T
	dir string
}

func (c client) run(name string, args ...string) {
	c.t.Helper()
	harness.Needs(c.t, name)
	path, err := harness.LookPath(name)
	require.NoError(c.t, err)
	cmd := exec.CommandContext(c.t.Context(), path, args...)
	cmd.Dir = c.dir
	cmd.Env = append(os.Environ(), "APT_CONFIG="+filepath.Join(c.dir, "apt.conf"))
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

func (c client) curl(args ...string) {
	c.t.Helper()
	c.run("curl", append([]string{"-q", "-fsSL", "--noproxy", "*"}, args...)...)
}

func (c client) wget(args ...string) {
	c.t.Helper()
	c.run("wget", append([]string{"--no-config", "--no-proxy", "--quiet", "--tries=1"}, args...)...)
}

// apt runs apt-get update and download with its own configuration.
func (c client) apt(s *allTypesNode) {
	c.t.Helper()
	c.write("sources.list", "deb [trusted=yes] http://"+s.host+"/apt ./\n")
	c.write("status", "")
	c.write("apt.conf", fmt.Sprintf(`Dir "%s"; Dir::Etc "."; Dir::Etc::sourceparts "-"; Dir::State "state"; Dir::State::status "%[1]s/status"; Dir::Cache "cache";
		APT::Sandbox::User "root"; Acquire::http::Proxy "DIRECT"; Acquire::Languages "none";`, c.dir))
	for _, dir := range []string{"state/lists/partial", "cache/archives/partial"} {
		require.NoError(c.t, os.MkdirAll(filepath.Join(c.dir, dir), 0o755))
	}
	c.run("apt-get", "update")
	c.run("apt-get", "download", "skates")
}

func (c client) write(name, text string) {
	c.t.Helper()
	require.NoError(c.t, os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600))
}

// interruptDownload truncates a downloaded file, as if the connection had failed halfway.
func (c client) interruptDownload(name string) {
	c.t.Helper()
	require.NoError(c.t, os.Truncate(filepath.Join(c.dir, name), 4<<20))
}

// anyNumber is for requests whose number depends on the client's version and speed.
const anyNumber = -1

// TestAllTotalsAgree downloads with many clients at the same time. It checks which requests count
// and why others don't, and that all reports have the same totals.
func TestAllTotalsAgree(t *testing.T) {
	t.Parallel()
	s := startAllTypesNode(t)
	file := "http://" + s.host + "/dl/1.0/rocket.tgz"
	_, port, _ := strings.Cut(s.host, ":")
	pixel := "http://static.gateway.localhost:" + port + "/a.png?x-pxid=px-readme"

	clients := []struct {
		name  string // in the events
		visit func(c client)
		want  map[string]int // number of events by package or pixel, with the reason if they don't count
	}{
		{"curl", func(c client) {
			c.curl("-O", file)
			c.interruptDownload("rocket.tgz")
			c.curl("-O", "-C", "-", file)
			c.curl("-r", "0-0", "-o", "first-byte", file)
			c.curl("-r", "-500", "-o", "end", file)
			c.curl("-I", file)
			c.curl("-O", file+".asc")
			c.curl("-H", "DNT: 1", "-O", file)
			c.curl("-d", `{"$version":"1.0"}`, "http://"+s.host+"/events")
		}, map[string]int{"rocket": 1, "rocket range": 3, "rocket head": 1, "rocket companion": 1, "telemetry": 1}},
		{"aria2", func(c client) {
			c.run("aria2c", ariaResolvesLocalhost, "--no-conf", "--no-proxy=*", "-x4", "-s4", "-k1M", "--file-allocation=none", file)
		}, map[string]int{"rocket": 1, "rocket range": anyNumber}},
		{"wget", func(c client) {
			c.wget(file)
			c.interruptDownload("rocket.tgz")
			c.wget("--continue", file)
			c.wget("--spider", file)
		}, map[string]int{"rocket": 1, "rocket range": 1, "rocket head": 1}},
		{"crane", func(c client) {
			harness.Needs(c.t, "docker-registry")
			image := s.host + "/acme/skates:"
			c.run("crane", "digest", "--insecure", image+"1.0")
			c.run("crane", "pull", "--insecure", image+"1.0", "image.tar")
			c.run("crane", "manifest", "--insecure", image+s.signature)
		}, map[string]int{"skates": 1, "skates head": 1, "skates companion": 1, "skates blob": anyNumber}},
		{"skopeo", func(c client) {
			harness.Needs(c.t, "docker-registry")
			image := "docker://" + s.host + "/acme/skates"
			digest := strings.TrimSuffix(strings.Replace(s.signature, "-", ":", 1), ".sig")
			c.run("skopeo", "copy", "--src-tls-verify=false", image+":1.0", "dir:by-tag")
			c.run("skopeo", "copy", "--src-tls-verify=false", image+"@"+digest, "dir:by-digest")
		}, map[string]int{"skates": 1, "skates same-pull": 1, "skates blob": anyNumber}},
		{"pip", func(c client) {
			c.run("python3", "-m", "pip", "--isolated", "download", "--no-cache-dir", "--disable-pip-version-check", "--index-url", "http://"+s.host+"/simple/", "launcher")
		}, map[string]int{"launcher": 1, "launcher index": 1}},
		{"apt", func(c client) { c.apt(s) }, map[string]int{"debian": 1, "debian index": anyNumber}},
		{"Chrome", func(c client) {
			ctx := openTab(c.t)
			site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "text/html")
				link := "http://" + s.host + "/dl/1.0/rocket.txt"
				fmt.Fprintf(w, `<!DOCTYPE html><title>docs</title><link rel="prefetch" href="%s"><img src="%s"><a href="%[1]s">Download</a>`, link, pixel)
			}))
			defer site.Close()
			steps(c.t, ctx, chromedp.Navigate(site.URL))
			await(c.t, ctx, "the prefetched file", `performance.getEntriesByType("resource").some((e) => e.name.endsWith("rocket.txt") && e.responseEnd > 0)`, func(there bool) bool { return there })
			steps(c.t, ctx, browser.Press("a"), browser.Until(`document.body.innerText === "shown by browsers"`))
		}, map[string]int{"readme": 1, "rocket prefetch": 1, "rocket": 1}},
		{"GitHub image proxy", func(c client) { c.curl("-A", "github-camo (4b76e509)", "-o", "pixel", pixel) }, map[string]int{"readme": 1}},
		{"Googlebot", func(c client) {
			const agent = "Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)"
			c.curl("-A", agent, "-o", "pixel", pixel)
			c.curl("-A", agent, "-O", file)
		}, map[string]int{"readme bot": 1, "rocket bot": 1}},
	}
	var mu sync.Mutex
	want := map[string]int{} // counted events by package or pixel
	ran := map[string]bool{}
	t.Run("clients", func(t *testing.T) {
		for _, tt := range clients {
			t.Run(tt.name, func(t *testing.T) {
				t.Parallel()
				tt.visit(client{t, t.TempDir()})
				mu.Lock()
				defer mu.Unlock()
				ran[tt.name] = true
				for key, n := range tt.want {
					if !strings.Contains(key, " ") {
						want[key] += n
					}
				}
			})
		}
	})
	if t.Failed() {
		return
	}
	s.AwaitEvents()
	for _, tt := range clients {
		if !ran[tt.name] {
			continue
		}
		got := map[string]int{}
		for _, row := range s.SQL(`select concat_ws(' ', package, pixel, uncounted) as what, count(*) as n from events
			where client = '%s' and counted = (uncounted is null) group by what`, tt.name) {
			what, n := row["what"].(string), int(row["n"].(float64))
			if tt.want[what] == anyNumber {
				n = anyNumber
			}
			got[what] = n
		}
		if !maps.Equal(got, tt.want) {
			t.Errorf("%s: got events %v, want %v", tt.name, got, tt.want)
		}
	}

	s.checkTotals(t, want)
}

// checkTotals compares the totals in SQL, exports, reports, a page and badges with want, by package
// or pixel.
func (s *allTypesNode) checkTotals(t *testing.T, want map[string]int) {
	t.Helper()
	equal := func(way string, got, want map[string]int) {
		t.Helper()
		if !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", way, got, want)
		}
	}
	downloads := maps.Clone(want)
	maps.DeleteFunc(downloads, func(name string, _ int) bool { return name == "readme" || name == "telemetry" })
	sum := 0
	for _, n := range downloads {
		sum += n
	}
	admin := s.operatorClient(t)

	got, names := map[string]int{}, map[string]string{}
	for _, row := range s.SQL("select coalesce(package, pixel) as name, any_value(coalesce(package_id, pixel_id)) as id, count(*) as n from events where counted group by name") {
		name := row["name"].(string)
		got[name] = int(row["n"].(float64))
		names[row["id"].(string)] = name
	}
	equal("SQL", got, want)

	got = map[string]int{}
	days := "?start_date=" + time.Now().AddDate(0, 0, -1).UTC().Format(time.DateOnly) + "&end_date=" + time.Now().AddDate(0, 0, 1).UTC().Format(time.DateOnly)
	for _, kind := range []string{"packages", "tracking-pixels"} {
		for line := range strings.Lines(admin("/v2/" + kind + "/acme/events" + days + "&counted=true&bots=false&format=ndjson")) {
			var e struct{ Package, Pixel string }
			decode(t, line, &e)
			got[names[e.Package+e.Pixel]]++
		}
	}
	equal("exported events", got, want)

	got = map[string]int{}
	for line := range strings.Lines(admin("/v2/packages/acme/aggregates" + days + "&rollup=daily&breakdown=by-total")) {
		var a struct {
			Artifact string
			Total    int
		}
		decode(t, line, &a)
		got[names[a.Artifact]] += a.Total
	}
	packages := maps.Clone(want)
	delete(packages, "readme")
	equal("aggregates", got, packages)

	var totals struct{ Downloads, Views, Events int }
	decode(t, admin("/v1/reports/acme/totals"), &totals)
	equal("totals of the report", map[string]int{"downloads": totals.Downloads, "views": totals.Views, "events": totals.Events},
		map[string]int{"downloads": sum, "views": want["readme"], "events": want["telemetry"]})

	top := func(by string) map[string]int {
		var report struct {
			Results []struct {
				Label string
				Count int
			}
		}
		decode(t, admin("/v1/reports/acme/top?by="+by), &report)
		got := map[string]int{}
		for _, row := range report.Results {
			got[row.Label] = row.Count
		}
		return got
	}
	equal("packages of the report", top("package"), downloads)
	senders := 0
	for _, n := range top("sender") {
		senders += n
	}
	equal("senders of the report", map[string]int{"downloads": senders}, map[string]int{"downloads": sum})

	got = map[string]int{}
	rows, err := csv.NewReader(strings.NewReader(admin("/download/top/package?owner=acme&format=csv"))).ReadAll()
	require.NoError(t, err)
	for _, row := range rows[1:] {
		got[row[1]], _ = strconv.Atoi(row[2])
	}
	equal("the page's CSV", got, downloads)

	got = map[string]int{}
	for name := range downloads {
		got[name] = s.badge(t, name, "")
	}
	equal("badges", got, downloads)
	if want["launcher"] > 0 {
		people := s.badge(t, "launcher", "?sender=person") + s.badge(t, "launcher", "?sender=automation")
		equal("badges by sender", map[string]int{"launcher": people}, map[string]int{"launcher": want["launcher"]})
	}
}

// badge returns the number on a package's badge.
func (s *allTypesNode) badge(t *testing.T, name, query string) int {
	t.Helper()
	resp := s.Get("GET", "gateway.localhost", "/installs-badge/acme/"+name+query)
	svg, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	figure := regexp.MustCompile(`<title>downloads[a-z ]*: ([\d,]+)</title>`).FindSubmatch(svg)
	if figure == nil {
		t.Fatalf("the badge of %s%s has no number: %s\n%s", name, query, resp.Status, svg)
	}
	n, _ := strconv.Atoi(strings.ReplaceAll(string(figure[1]), ",", ""))
	return n
}

// operatorClient returns a function that requests pages and the API as the operator.
func (s *allTypesNode) operatorClient(t *testing.T) func(path string) string {
	t.Helper()
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	browser := &http.Client{Jar: jar, Timeout: harness.Patience}
	t.Cleanup(browser.CloseIdleConnections)
	resp, err := browser.PostForm("http://"+s.Admin+"/sign-in", url.Values{"token": {operatorToken}})
	require.NoError(t, err)
	resp.Body.Close()
	return func(path string) string {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.Admin+path, nil)
		require.NoError(t, err)
		if strings.HasPrefix(path, "/v") {
			req.Header.Set("Authorization", "Bearer "+operatorToken)
		}
		resp, err := browser.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err, path)
		require.Equal(t, http.StatusOK, resp.StatusCode, "status of %s, with the body %s", path, body)

		return string(body)
	}
}

func decode(t *testing.T, text string, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), into); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
}
