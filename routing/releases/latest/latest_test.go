package latest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const site = "https://host.test"

// host is a transport with releases. Below /acme/rocket it responds like GitHub and Gitea, below
// /lab/rocket like GitLab.
type host struct {
	mu       sync.Mutex
	latest   string   // tag of the release that is marked as the latest
	tags     []string // in the feed, newest first; GitLab publishes v9 in the future
	files    []string // paths
	text     string   // latest.txt
	refuses  bool     // all requests get 429
	hangs    bool
	status   map[string]int // by path
	requests int
}

func (h *host) RoundTrip(r *http.Request) (*http.Response, error) {
	if h.hangs {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

func (h *host) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.requests++
	redirect := func(path string) { http.Redirect(w, r, path, http.StatusFound) }
	switch {
	case h.refuses:
		w.WriteHeader(http.StatusTooManyRequests)
	case h.status[r.URL.Path] != 0:
		w.WriteHeader(h.status[r.URL.Path])
	case r.URL.Path == "/old/name/releases/latest":
		http.Redirect(w, r, "/acme/rocket/releases/latest", http.StatusMovedPermanently)
	case r.URL.Path == "/acme/rocket/releases/latest" && h.latest == "":
		redirect("/acme/rocket/releases")
	case r.URL.Path == "/acme/rocket/releases/latest":
		redirect("/acme/rocket/releases/tag/" + h.latest)
	case r.URL.Path == "/lab/rocket/-/releases/permalink/latest" && h.latest != "":
		redirect("/lab/rocket/-/releases/" + h.latest)
	case r.URL.Path == "/acme/rocket/releases":
		if page, _ := strconv.Atoi(r.FormValue("page")); page > 0 {
			fmt.Fprint(w, `<a href="/other/rocket/releases/tag/cli-7.0">`)
			for _, tag := range h.tags[min(10*page-10, len(h.tags)):min(10*page, len(h.tags))] {
				fmt.Fprintf(w, `<a href="/acme/rocket/releases/tag/%s">`, tag)
			}
		}
	case strings.HasSuffix(r.URL.Path, "/releases.atom"):
		base := strings.TrimSuffix(r.URL.Path, ".atom")
		if !strings.Contains(base, "/-/") {
			base += "/tag"
		}
		fmt.Fprintf(w, `<feed><link type="text/html" rel="alternate" href="%s/releases"/>`, site)
		for _, tag := range h.tags[:min(10, len(h.tags))] {
			published := time.Now().Add(-time.Hour)
			if strings.HasPrefix(tag, "v9") {
				published = time.Now().Add(time.Hour)
			}
			fmt.Fprintf(w, `<entry><link rel="alternate" href="%s%s/%s"/><content>&lt;a href=&quot;x&quot;&gt;</content><published>%s</published></entry>`,
				site, base, tag, published.Format(time.RFC3339))
		}
	case (r.URL.Path == "/files/latest.txt" || r.URL.Path == "/pub/rocket/archive/latest.txt") && h.text != "":
		fmt.Fprint(w, h.text)
	case slices.Contains(h.files, r.URL.Path):
		redirect("/storage")
	case r.URL.Path == "/storage":
	default:
		http.NotFound(w, r)
	}
}

// set changes the host when all lookups have ended.
func (h *host) set(change func()) {
	synctest.Wait()
	change()
}

// versions returns the Versions of a node. They need a bubble, in which their waits don't depend on the machine.
func versions(t *testing.T, h *host, path string) *Versions {
	v := New(h, path, slog.New(slog.DiscardHandler))
	t.Cleanup(func() { _ = v.Close(context.Background()) })
	return v
}

// withHost runs a test in a bubble.
func withHost(t *testing.T, test func(*testing.T, *host, *Versions)) {
	synctest.Test(t, func(t *testing.T) {
		h := new(host)
		test(t, h, versions(t, h, filepath.Join(t.TempDir(), "latest.json")))
	})
}

func TestFindNewestVersion(t *testing.T) {
	const (
		github = "/acme/rocket/releases/download/v~VERSION~/rocket-~VERSION~.tgz"
		gitlab = "/lab/rocket/-/releases/v~VERSION~/downloads/rocket.tgz"
		cli    = "/acme/rocket/releases/download/cli-~VERSION~/x"
		plain  = "/files/v~VERSION~/rocket.tgz"
	)
	githubFile := func(version string) string { return file(github).at(version) }
	gitlabFile := func(version string) string { return file(gitlab).at(version) }
	candidateAndStable := []string{githubFile("2.0-rc.1"), githubFile("1.9")}
	cliFiles := []string{file(cli).at("1.9.5"), file(cli).at("2.1.0")}
	for _, tt := range []struct {
		name, file, latest string
		tags, files        []string
		text, want         string
	}{
		{name: "GitHub", file: github, latest: "v1.3.0", files: []string{githubFile("1.3.0")}, want: "1.3.0"},
		{name: "renamed project", file: "/old/name/releases/download/~VERSION~/x", latest: "1.3", files: []string{"/old/name/releases/download/1.3/x"}, want: "1.3"},
		{name: "archive of a tag", file: "/acme/rocket/archive/refs/tags/~VERSION~.tar.gz", latest: "v2", files: []string{"/acme/rocket/archive/refs/tags/v2.tar.gz"}, want: "v2"},
		{name: "Gitea's archive of a tag", file: "/acme/rocket/archive/v~VERSION~.zip", latest: "v2.0", files: []string{"/acme/rocket/archive/v2.0.zip"}, want: "2.0"},
		{name: "archive without releases", file: "/pub/rocket/archive/~VERSION~.zip", text: "2.0", files: []string{"/pub/rocket/archive/2.0.zip"}, want: "2.0"},
		{name: "only pre-releases", file: github, tags: []string{"v2.0.0"}, files: []string{githubFile("2.0.0")}},
		{
			name: "file not uploaded yet", file: github, latest: "v1.3.0", tags: []string{"v2.0.0", "v1.3.0", "v1.3.0-rc.1", "v1.2.0"},
			files: []string{githubFile("2.0.0"), githubFile("1.3.0-rc.1"), githubFile("1.2.0")}, want: "1.2.0",
		},
		{
			name: "repository with several projects", file: "/acme/rocket/releases/download/cli-v~VERSION~/x", latest: "server-v9", tags: []string{"server-v9", "cli-v2.0-beta2", "cli-v1.4"},
			files: []string{"/acme/rocket/releases/download/cli-v2.0-beta2/x", "/acme/rocket/releases/download/cli-v1.4/x"}, want: "1.4",
		},
		{name: "backport among other products", file: cli, latest: "py-1.4", tags: []string{"py-1.4", "cli-1.9.5", "cli-2.1.0"}, files: cliFiles, want: "2.1.0"},
		{name: "backport published last", file: cli, latest: "cli-1.9.5", tags: []string{"cli-1.9.5", "py-1.4", "cli-2.1.0"}, files: cliFiles, want: "2.1.0"},
		{name: "one product with a prefix", file: cli, latest: "cli-1.9.5", tags: []string{"cli-2.1.0", "cli-1.9.5"}, files: cliFiles, want: "1.9.5"},
		{name: "product that left the feed", file: cli, latest: "py-1.4", tags: append(slices.Repeat([]string{"py-1.4"}, 25), "cli-2.1.0"), files: cliFiles, want: "2.1.0"},
		{name: "marked pre-release", file: github, latest: "v2.0-rc.1", tags: []string{"v2.0-rc.1", "v1.9"}, files: candidateAndStable, want: "1.9"},
		{name: "feed full of pre-releases", file: github, latest: "v2.0-rc.1", tags: append(slices.Repeat([]string{"v2.0-rc.1"}, 12), "v1.9"), files: candidateAndStable, want: "1.9"},
		{name: "no stable release", file: github, latest: "v2.0-rc.1", tags: []string{"v2.0-rc.1"}, files: candidateAndStable, want: "2.0-rc.1"},
		{
			name: "marked pre-release among other tags", file: "/acme/rocket/releases/download/~VERSION~/~ANY~", latest: "v2.0-rc.1",
			tags: []string{"nightly", "v2.0-rc.1", "chart-1.10", "v1.9"}, want: "v1.9",
		},
		{name: "GitLab without a feed", file: gitlab, latest: "v2.0-rc1", files: []string{gitlabFile("2.0-rc1")}},
		{name: "file four releases ago", file: github, latest: "v6", tags: strings.Fields("v6 v5 v4 v3 v2 v1"), files: []string{githubFile("2")}, want: "2"},
		{name: "file five releases ago", file: github, latest: "v6", tags: strings.Fields("v6 v5 v4 v3 v2 v1"), files: []string{githubFile("1")}},
		{name: "checksum not uploaded yet", file: github, latest: "v2", tags: []string{"v2", "v1"}, files: []string{githubFile("2"), githubFile("1"), githubFile("1") + ".sha256"}, want: "1"},
		{name: "any file", file: "/acme/rocket/releases/download/v~VERSION~/~ANY~", latest: "v2", want: "2"},
		{name: "any file of another product's latest", file: "/acme/rocket/releases/download/v~VERSION~/~ANY~", latest: "py-3", tags: []string{"py-3", "v2"}, want: "2"},
		{name: "any file of a text file", file: "/files/~VERSION~/~ANY~", text: "2", want: "2"},
		{name: "product beyond the last page", file: cli, latest: "py-1.4", tags: append(slices.Repeat([]string{"py-1.4"}, 10*maxPages), "cli-2.1.0"), files: cliFiles},
		{name: "release called latest", file: github, latest: "v1.3.0", files: []string{githubFile("latest"), githubFile("1.3.0")}, want: Name},
		{name: "release without the file", file: github, latest: "v1.3.0"},
		{name: "GitLab", file: gitlab, latest: "v1.3.0", files: []string{gitlabFile("1.3.0")}, want: "1.3.0"},
		{
			name: "GitLab with an unmarked pre-release", file: gitlab, latest: "v2.0.0-rc1", tags: []string{"v2.0.0-rc1", "v1.3.0"},
			files: []string{gitlabFile("2.0.0-rc1"), gitlabFile("1.3.0")}, want: "1.3.0",
		},
		{
			name: "GitLab with a planned release", file: gitlab, latest: "v9.0.0", tags: []string{"v9.0.0", "v1.3.0"},
			files: []string{gitlabFile("9.0.0"), gitlabFile("1.3.0")}, want: "1.3.0",
		},
		{name: "GitLab with only a planned release", file: gitlab, latest: "v9.0.0", tags: []string{"v9.0.0"}, files: []string{gitlabFile("9.0.0")}},
		{name: "text file", file: plain, text: "v1.3.0\r\nother", files: []string{"/files/v1.3.0/rocket.tgz"}, want: "1.3.0"},
		{name: "text file with a tag", file: "/files/~VERSION~/rocket.tgz", text: "v1.3.0", files: []string{"/files/1.3.0/rocket.tgz"}, want: "1.3.0"},
		{name: "text file without a version", file: plain, text: "<html>", files: []string{"/files/vlatest/rocket.tgz"}},
		{name: "no text file", file: plain, files: []string{"/files/vlatest/rocket.tgz"}},
	} {
		withHost(t, func(t *testing.T, h *host, v *Versions) {
			h.latest, h.tags, h.files, h.text = tt.latest, tt.tags, tt.files, tt.text
			got, err := v.find(t.Context(), file(site+tt.file))
			assert.Equal(t, tt.want, got, tt.name)
			assert.NoError(t, err, tt.name)
		})
	}
}

func TestOnlyAPackageThatFollowsTheHostGetsItsPreRelease(t *testing.T) {
	withHost(t, func(t *testing.T, h *host, v *Versions) {
		h.latest, h.tags = "v2.0-rc.1", []string{"v2.0-rc.1", "v1.9"}
		f := file(site + "/acme/rocket/releases/download/v~VERSION~/~ANY~")

		for follows, want := range map[bool]string{false: "1.9", true: "2.0-rc.1"} {
			got, err := v.newestOf(t.Context(), &catalog.Package{LatestOfHost: follows}, new(catalog.Route), f)
			assert.Equal(t, want, got, "LatestOfHost: %t", follows)
			assert.NoError(t, err, "LatestOfHost: %t", follows)
		}
	})
}

func TestTheStableVersionIsFoundWhileTheFeedFails(t *testing.T) {
	withHost(t, func(t *testing.T, h *host, v *Versions) {
		h.latest, h.tags = "v2.0-rc.1", []string{"v2.0-rc.1", "v1.9"}
		h.status = map[string]int{"/acme/rocket/releases.atom": http.StatusBadGateway}

		got, err := v.find(t.Context(), site+"/acme/rocket/releases/download/v~VERSION~/~ANY~")
		require.NoError(t, err)
		assert.Equal(t, "1.9", got, "newest version")
	})
}

func TestProductsOfOneRepositoryHaveTheirOwnVersions(t *testing.T) {
	withHost(t, func(t *testing.T, h *host, v *Versions) {
		h.latest, h.tags = "py-1.4", []string{"py-1.4", "cli-2.1", "cli-1.4"}
		for _, tag := range h.tags {
			h.files = append(h.files, "/acme/rocket/releases/download/"+tag+"/x")
		}
		for product, want := range map[string]string{"py": "1.4", "cli": "2.1"} {
			got, err := v.find(t.Context(), file(site+"/acme/rocket/releases/download/"+product+"-~VERSION~/x"))
			assert.Equal(t, want, got, product)
			assert.NoError(t, err, product)
		}
	})
}

func TestVersionIsKeptWhileHostRefusesRequests(t *testing.T) {
	withHost(t, func(t *testing.T, h *host, v *Versions) {
		h.latest, h.files = "1.2", []string{"/acme/rocket/releases/download/1.2/x", "/acme/rocket/releases/download/1.3/x", "/acme/rocket/releases/download/1.4/x"}
		f := file(site + "/acme/rocket/releases/download/~VERSION~/x")
		find := func(v *Versions, want string) {
			t.Helper()
			if got, _ := v.find(t.Context(), f); got != want {
				t.Errorf("latest version: got %q, want %q", got, want)
			}
		}
		find(v, "1.2")

		before := h.requests
		h.set(func() { h.latest = "1.3" })
		find(v, "1.2")
		if h.requests != before {
			t.Errorf("got %d requests for a version that was just looked up, want none", h.requests-before)
		}
		time.Sleep(5 * time.Minute)
		find(v, "1.3")

		h.set(func() { h.refuses = true })
		time.Sleep(time.Hour)
		find(v, "1.3")
		before = h.requests
		find(v, "1.3")
		if h.requests != before {
			t.Error("a host that refused was asked again immediately")
		}
		h.set(func() { h.refuses, h.latest = false, "1.4" })
		time.Sleep(time.Hour)
		find(v, "1.4")

		_ = v.Close(t.Context())
		h.set(func() { h.refuses = true })
		v = versions(t, h, v.path)
		find(v, "1.4")
		find(v.ofHost, "1.4")
		for other, want := range map[file]string{f + "y": "1.4", site + "/acme/other/releases/download/~VERSION~/x": ""} {
			got, err := v.newestOf(t.Context(), new(catalog.Package), new(catalog.Route), other)
			assert.Equal(t, want, got, "%s: version", other)
			assert.Error(t, err, "%s: the host's refusal must be reported", other)
		}
	})
}

// The version found for one platform is returned for another whose lookup is refused.
func TestUpdateChecksShareNewestVersion(t *testing.T) {
	withHost(t, func(t *testing.T, h *host, v *Versions) {
		h.latest, h.files = "1.2", []string{"/acme/rocket/releases/download/1.2/linux", "/acme/rocket/releases/download/1.3/macos"}
		url := site + "/acme/rocket/releases/download/{version}/{platform}"
		p := &catalog.Package{Routes: []catalog.Route{{IncomingPath: "/dl/{version}/{platform}", OutgoingURL: &url}}}
		check := func(platform, version, path string) {
			t.Helper()
			got, at, err := v.Newest(t.Context(), p, "", nil, map[string]string{"platform": platform})
			assert.Equal(t, version, got, "%s: version", platform)
			assert.Equal(t, path, at, "%s: link", platform)
			assert.NoError(t, err, platform)
		}
		check("linux", "1.2", "/dl/1.2/linux")
		h.set(func() { h.latest = "1.3" })
		time.Sleep(5 * time.Minute)
		check("macos", "1.3", "/dl/1.3/macos")
		check("", "1.3", "")
		h.set(func() { h.refuses = true })
		time.Sleep(5 * time.Minute)
		check("linux", "1.3", "/dl/1.3/linux")
	})
}

func TestUpdateChecksFindTheVersionAndItsLink(t *testing.T) {
	const download = site + "/acme/rocket/releases/download/"
	route := func(incoming, outgoing string, failover ...string) []catalog.Route {
		return []catalog.Route{{IncomingPath: "/no-origin/{version}"}, {IncomingPath: incoming, OutgoingURL: &outgoing, FailoverOrigins: failover}}
	}
	usual := route("/dl/{version}/{os}", download+"{version}/{os}?from={os}")
	for name, tt := range map[string]struct {
		p             catalog.Package
		known, os     string
		version, path string
	}{
		"usual":        {p: catalog.Package{Routes: usual}, os: "linux", version: "1.2", path: "/dl/1.2/linux"},
		"no such file": {p: catalog.Package{Routes: usual}, os: "plan9", version: "1.2"},
		"no value":     {p: catalog.Package{Routes: usual}, version: "1.2"},
		"known": {
			p: catalog.Package{Routes: usual}, known: "2.0", os: "café Łódź", version: "2.0", path: "/dl/2.0/caf%C3%A9%20%C5%81%C3%B3d%C5%BA",
		},
		"known, no route":  {p: catalog.Package{}, known: "2.0", os: "linux", version: "2.0"},
		"no route":         {p: catalog.Package{}, os: "linux"},
		"another variable": {p: catalog.Package{Routes: route("/{tag}/{os}", download+"{tag}/{os}")}, os: "linux", version: "1.2", path: "/1.2/linux"},
		"failover origin": {
			p:  catalog.Package{Routes: route("/{version}/{os}", site+"/missing/{version}", download+"{version}/{os}")},
			os: "linux", version: "1.2", path: "/1.2/linux",
		},
		"no version": {
			p:     catalog.Package{Routes: append(route("/{os}", download+"1.2/{os}"), usual...)},
			known: "2.0", os: "linux", version: "2.0", path: "/dl/2.0/linux",
		},
		"fixed origin": {
			p:  catalog.Package{Routes: route("/{version}/{os}", site+"/{os}?v={version}", download+"{version}/{os}")},
			os: "linux", version: "1.2", path: "/1.2/linux",
		},
		"update check": {
			p:     catalog.Package{Routes: []catalog.Route{{Kind: catalog.CheckRoute, IncomingPath: "/{version}", OutgoingURL: new(site)}}},
			known: "2.0", version: "2.0",
		},
		"one of two values": {
			p: catalog.Package{Routes: route("/{arch}/{version}/{os}", download+"{version}/{os}")}, known: "2.0", os: "linux", version: "2.0",
		},
		"own domain": {
			p:       catalog.Package{Routes: []catalog.Route{{Domain: "get.test", IncomingPath: "/{version}", OutgoingURL: new(download + "{version}/linux")}}},
			version: "1.2", path: "//get.test/1.2",
		},
		"withdrawn": {
			p:  catalog.Package{Routes: usual, Withdrawn: []catalog.Withdrawal{{Version: "1.2", Previous: "1.1"}}},
			os: "linux", version: "1.1", path: "/dl/1.1/linux",
		},
		"known, withdrawn": {
			p:     catalog.Package{Routes: usual, Withdrawn: []catalog.Withdrawal{{Version: "2.0", Previous: "1.9"}}},
			known: "2.0", os: "linux", version: "1.9", path: "/dl/1.9/linux",
		},
		"all are withdrawn": {p: catalog.Package{Routes: usual, Withdrawn: []catalog.Withdrawal{{Version: "1.2"}}}, os: "linux"},
	} {
		t.Run(name, func(t *testing.T) {
			withHost(t, func(t *testing.T, h *host, v *Versions) {
				h.latest, h.files = "1.2", []string{"/acme/rocket/releases/download/1.2/linux"}

				version, path, err := v.Newest(t.Context(), &tt.p, tt.known, map[string]string{"tag": "version"}, map[string]string{"os": tt.os})
				assert.Equal(t, tt.version, version, "version")
				assert.Equal(t, tt.path, path, "link")
				assert.Equal(t, tt.version == "", err != nil, "whether Newest fails: %v", err)
				if tt.known != "" {
					assert.Zero(t, h.requests, "requests to the host for a known version")
				}
			})
		})
	}
}

func TestClientsWaitBrieflyForAHostThatHangs(t *testing.T) {
	withHost(t, func(t *testing.T, h *host, v *Versions) {
		h.text, h.files = "1.2", []string{"/files/1.2/x"}
		for i, step := range []struct {
			later time.Duration
			hangs bool
			want  string
		}{
			{0, true, " after 5s"},
			{time.Hour, false, "1.2 after 0s"},
			{3 * time.Minute, true, "1.2 after 0s"},
			{time.Hour, true, "1.2 after 2s"},
			{2 * time.Minute, true, "1.2 after 0s"}, // the last lookup has failed
		} {
			time.Sleep(step.later)
			h.set(func() { h.hangs = step.hangs })
			began := time.Now()
			version, _ := v.find(t.Context(), site+"/files/~VERSION~/x")
			if got := fmt.Sprint(version, " after ", time.Since(began)); got != step.want {
				t.Errorf("step %d: got %q, want %q", i, got, step.want)
			}
		}
	})
}

type unsealed struct{}

func (unsealed) Seal(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }
func (unsealed) Open(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }

// newStore returns the place of the leader's lists, in an empty catalog.
func newStore() *webapi.Store {
	c := catalog.NewStore()
	store := &webapi.Store{View: c.View, Sealer: unsealed{}, Actor: catalog.Actor{Kind: "node"}}
	store.ProposeAs = func(_ context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
		result, _ := c.Apply(cmd)
		return result, nil
	}
	return store
}

func TestListOfTheLeaderComesFirst(t *testing.T) {
	const project = site + "/acme/rocket"
	store := newStore()
	require.NoError(t, store.Save(t.Context(), 1, catalog.ReleaseLists+project, &releases.List{Marked: "1.3", Releases: []releases.Release{
		{Tag: "1.3"},
		{Tag: "1.2", Files: []releases.File{{Name: "linux"}}},
		{Tag: "1.1", Files: []releases.File{{Name: "linux"}, {Name: "linux.sha256"}, {Name: "mac"}}},
		{Tag: "latest", Files: []releases.File{{Name: "nightly"}}},
	}}))
	for name, tt := range map[string]struct {
		route, file, atHost, withdrawn string
		outdated                       bool
		want                           string
	}{
		"up to date":                    {route: project, file: "linux", atHost: "1.4", want: "1.2"},
		"an older file":                 {route: project, file: "mac", atHost: "1.4", want: "1.1"},
		"a checksum follows its file":   {route: project, file: "linux.sha256", atHost: "1.4", want: "1.2"},
		"any file":                      {route: project, file: anyValue, atHost: "1.4", want: "1.2"},
		"a release called latest":       {route: project, file: "nightly", atHost: "1.4", want: Name},
		"its checksum":                  {route: project, file: "nightly.sha256", atHost: "1.4", want: Name},
		"withdrawn":                     {route: project, file: "linux", atHost: "1.4", withdrawn: "1.2", want: "1.1"},
		"a file that isn't listed":      {route: project, file: "new", atHost: "1.4", want: "1.4"},
		"a project that clients choose": {route: site + "/acme/{name}", file: "linux", atHost: "1.4", want: "1.4"},
		"outdated":                      {route: project, file: "linux", atHost: "1.4", outdated: true, want: "1.4"},
		"outdated, but not behind":      {route: project, file: "linux", atHost: "1.0", outdated: true, want: "1.2"},
		"outdated, the new a candidate": {route: project, file: "linux", atHost: "2.0-rc.1", outdated: true, want: "1.2"},
		"outdated, the new withdrawn":   {route: project, file: "linux", atHost: "1.4", withdrawn: "1.4", outdated: true, want: "1.2"},
		"outdated, and the host hangs":  {route: project, file: "linux", outdated: true, want: "1.2"},
	} {
		withHost(t, func(t *testing.T, h *host, v *Versions) {
			h.latest, h.hangs, h.files = tt.atHost, tt.atHost == "", []string{"/acme/rocket/releases/download/" + tt.atHost + "/" + tt.file}
			v.Lists = releases.NewLists(store, func(context.Context, releases.Question) (time.Duration, error) {
				return time.Minute, map[bool]error{true: releases.ErrNotLeader}[tt.outdated]
			})
			defer v.Lists.Close(t.Context())
			p := &catalog.Package{Withdrawn: []catalog.Withdrawal{{Version: cmp.Or(tt.withdrawn, "0.1")}}}
			r, began := &catalog.Route{OutgoingURL: new(tt.route + "/releases/download/{version}/{file}")}, time.Now()
			got, err := v.newestOf(t.Context(), p, r, file(project+"/releases/download/~VERSION~/"+tt.file))
			assert.NoError(t, err, name)
			assert.Equal(t, tt.want, got, "%s: version", name)
			assert.LessOrEqual(t, time.Since(began), time.Second, "%s: time waited", name)
		})
	}
}

func TestLookupsOfUnknownFilesAreLimited(t *testing.T) {
	withHost(t, func(t *testing.T, h *host, v *Versions) {
		for i := range 2 * newFilesAtOnce {
			_, _ = v.find(context.Background(), file(fmt.Sprintf("%s/files/~VERSION~/%d", site, i)))
		}
		if h.requests != newFilesAtOnce {
			t.Errorf("got %d requests, want %d", h.requests, newFilesAtOnce)
		}
		if _, err := v.find(t.Context(), "https://other.test/~VERSION~"); err != nil {
			t.Errorf("at another host: %v", err)
		}
		time.Sleep(time.Second)
		if _, err := v.find(t.Context(), site+"/~VERSION~"); err != nil {
			t.Errorf("a second later: %v", err)
		}
	})
}

func TestHasReleases(t *testing.T) {
	for url, want := range map[string]bool{
		"https://github.com/acme/rocket/releases/download/v{version}/rocket-{platform}.tgz": true,
		"https://codeberg.org/acme/rocket/releases/download/{+version}/rocket.tgz":          true,
		"https://gitlab.com/acme/tools/rocket/-/archive/v{version}/rocket.zip":              true,
		"https://codeberg.org/acme/rocket/archive/v{version}.tar.gz":                        true,
		"https://github.com/acme/rocket/releases/download/nightly/rocket-{version}.tgz":     false,
		"https://downloads.acme.org/{version}/rocket.tgz":                                   false,
	} {
		if HasReleases(url) != want {
			t.Errorf("HasReleases(%s) = %v, want %v", url, !want, want)
		}
	}
}

func TestFilesOfOneProjectHaveOneVersion(t *testing.T) {
	withHost(t, func(t *testing.T, h *host, v *Versions) {
		const archive, checksum = "/acme/rocket/releases/download/v~VERSION~/linux.tgz", "/acme/rocket/releases/download/v~VERSION~/linux.tgz.sha256"
		h.latest, h.tags = "v1.2", []string{"v1.2"}
		h.files = []string{file(archive).at("1.2"), file(checksum).at("1.2")}
		check := func(when, want string, paths ...string) {
			t.Helper()
			for _, path := range paths {
				_, got, err := v.findSubject(t.Context(), file(site+path))
				assert.Equal(t, want, got, "%s: version of %s", when, path)
				assert.NoError(t, err, "%s: %s", when, path)
			}
		}
		check("at first", "1.2", archive)
		h.set(func() {
			h.latest, h.tags = "v1.3", []string{"v1.3", "v1.2"}
			h.files = append(h.files, file(archive).at("1.3"))
		})
		check("just after a release", "1.2", checksum, archive)
		time.Sleep(maxAge)
		check("while the checksum is being uploaded", "1.2", archive, checksum)
		h.set(func() { h.files = append(h.files, file(checksum).at("1.3")) })
		time.Sleep(maxAge)
		check("after that", "1.3", checksum, archive)
		h.set(func() {
			h.latest, h.tags = "v1.4", []string{"v1.4", "v1.3", "v1.2"}
			h.files = append(h.files, file(archive).at("1.4"))
		})
		time.Sleep(maxAge)
		check("without a checksum", "1.3", archive)
		time.Sleep(uploadTime)
		check("an hour later", "1.4", archive, checksum)
	})
}

func TestReleaseWaitsForTheFilesThatClientsRequest(t *testing.T) {
	withHost(t, func(t *testing.T, h *host, v *Versions) {
		const download = "/acme/rocket/releases/download/"
		for _, step := range []struct{ tags, uploaded, files, want string }{
			{tags: "1", uploaded: "1/linux 1/mac", files: "linux mac", want: "1 1"},
			{tags: "2 1", uploaded: "2/linux 2/new", files: "linux mac new", want: "1 1 2"},
			{tags: "2 1", uploaded: "2/mac", files: "linux mac new", want: "2 2 2"},
			{tags: "9 8 7 6 5 4 2", files: "linux", want: "2"}, // a known version stays when it is too old to be found
		} {
			time.Sleep(maxAge)
			h.set(func() {
				h.tags = strings.Fields(step.tags)
				h.latest = h.tags[0]
				for name := range strings.FieldsSeq(step.uploaded) {
					h.files = append(h.files, download+name)
				}
			})
			if step.uploaded == "" {
				_, _ = v.find(t.Context(), site+download+"~VERSION~/linux")
				time.Sleep(uploadTime)
			}
			var got []string
			for name := range strings.FieldsSeq(step.files) {
				version, _ := v.find(t.Context(), file(site+download+"~VERSION~/"+name))
				got = append(got, version)
			}
			assert.Equal(t, step.want, strings.Join(got, " "), "versions of %q, with the tags %q and the new files %q", step.files, step.tags, step.uploaded)
		}
	})
}

func TestOnlyAMissingFileLeadsToAnOlderRelease(t *testing.T) {
	const f = "/acme/rocket/releases/download/~VERSION~/x"
	for status, want := range map[int]string{416: "2", 404: "1", 410: "1", 500: "", 429: ""} {
		withHost(t, func(t *testing.T, h *host, v *Versions) {
			h.latest, h.tags, h.files, h.status = "2", []string{"2", "1"}, []string{file(f).at("1")}, map[string]int{file(f).at("2"): status}
			got, err := v.find(t.Context(), site+f)
			assert.Equal(t, want, got, "status %d: version", status)
			assert.Equal(t, want == "", err != nil, "status %d: whether the search fails: %v", status, err)
		})
	}
}
