package releases

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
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
	"github.com/tallygate/tallygate/routing/protocol/install"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// forge is a transport that responds as github.com, a Gitea at gitea.test and a GitLab at gitlab.test, all with the
// same releases in each repository. It opens no connections.
type forge struct {
	mu       sync.Mutex
	now      time.Time
	releases []*hosted // newest first
	private  bool
	down     bool
	lags     int      // newest releases that the API doesn't list yet
	tokens   []string // hosts that got one

	advisories string
	ids        int64
	hour       time.Time // since when used counts
	used       int       // requests to GitHub's API
	refused    int
	api, files int // requests in all
}

type hosted struct {
	tag   string
	at    time.Time
	pre   bool
	files []upload
}

type upload struct {
	id            int64
	name, content string
	at            time.Time
}

func digest(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

// release publishes a release with files.
func (f *forge) release(tag string, names ...string) *hosted {
	r := &hosted{tag: tag, at: f.now}
	f.releases = slices.Insert(f.releases, 0, r)
	for _, name := range names {
		f.upload(r, name, tag+name)
	}
	return r
}

// upload adds or replaces a file.
func (f *forge) upload(r *hosted, name, content string) {
	f.ids++
	r.files = append(slices.DeleteFunc(r.files, func(u upload) bool { return u.name == name }), upload{f.ids, name, content, f.now})
}

func (f *forge) RoundTrip(req *http.Request) (*http.Response, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down {
		return nil, errors.New("no route to host")
	}
	w, path := httptest.NewRecorder(), req.URL.Path
	_, tag, name := Locate(req.URL.String())
	switch {
	case req.URL.Host == "api.github.com", strings.HasPrefix(path, "/api/v1/repos/"), strings.HasPrefix(path, "/api/v4/projects/"):
		f.serveAPI(w, req)
	case f.private:
		w.WriteHeader(http.StatusNotFound)
	case strings.HasSuffix(path, "/latest"):
		if i := slices.IndexFunc(f.releases, func(r *hosted) bool { return !r.pre }); i >= 0 {
			http.Redirect(w, req, strings.NewReplacer("/permalink/latest", "/", "/latest", "/tag/").Replace(path)+f.releases[i].tag, http.StatusFound)
		}
	case strings.HasSuffix(path, ".atom"):
		for _, r := range f.releases[:min(10, len(f.releases))] {
			fmt.Fprintf(w, `<entry><link href="/acme/rocket/releases/tag/%s"/></entry>`, r.tag)
		}
	case name != "":
		f.files++
		r := f.releases[slices.IndexFunc(f.releases, func(r *hosted) bool { return r.tag == tag })]
		fmt.Fprint(w, r.files[slices.IndexFunc(r.files, func(u upload) bool { return u.name == name })].content)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
	resp := w.Result()
	resp.Request = req
	return resp, nil
}

func (f *forge) serveAPI(w http.ResponseWriter, req *http.Request) {
	type object = map[string]any
	f.api++
	if req.Header.Get("Authorization") != "" {
		f.tokens = append(f.tokens, req.URL.Host)
		w.WriteHeader(http.StatusUnauthorized) // all tokens have expired
		return
	}
	onGitHub := req.URL.Host == "api.github.com"
	if onGitHub {
		if f.now.Sub(f.hour) >= time.Hour {
			f.hour, f.used = f.now, 0
		}
		f.used++
		w.Header().Set("X-RateLimit-Remaining", strconv.Itoa(max(60-f.used, 0)))
		w.Header().Set("X-RateLimit-Reset", fmt.Sprint(f.hour.Add(time.Hour).Unix()))
		if f.used > 60 {
			f.refused++
			w.WriteHeader(http.StatusForbidden)
			return
		}
	}
	if strings.HasSuffix(req.URL.Path, "/security-advisories") {
		fmt.Fprint(w, "["+f.advisories+"]")
		return
	}
	size, _ := strconv.Atoi(req.FormValue("per_page") + req.FormValue("limit"))
	page, _ := strconv.Atoi(req.FormValue("page"))
	first := min(f.lags+max(page-1, 0)*size, len(f.releases))
	if first+size < len(f.releases) {
		next, q := *req.URL, req.URL.Query()
		q.Set("page", strconv.Itoa(max(page, 1)+1))
		next.RawQuery = q.Encode()
		w.Header().Set("Link", "<"+next.String()+`>; rel="next"`)
	}
	list := []object{}
	for _, r := range f.releases[first:min(first+size, len(f.releases))] {
		var files []object
		for _, u := range r.files {
			file := object{"id": u.id, "name": u.name, "size": len(u.content), "created_at": u.at, "download_count": f.api}
			if onGitHub {
				file["digest"] = "sha256:" + digest(u.content)
			}
			file["direct_asset_url"] = "https://gitlab.test/acme/rocket/-/releases/" + r.tag + "/downloads/" + u.name
			files = append(files, file)
		}
		if req.URL.Host == "gitlab.test" {
			list = append(list, object{"tag_name": r.tag, "released_at": r.at, "assets": object{"links": files}})
		} else {
			list = append(list, object{"tag_name": r.tag, "published_at": r.at, "prerelease": r.pre, "assets": files})
		}
	}
	json.NewEncoder(w).Encode(list)
}

// leader is a [Reader] with a catalog and a forge.
type leader struct {
	*forge
	*Reader
	t       *testing.T
	catalog *catalog.Store
}

var routes = map[string]string{
	"GitHub": "https://github.com/acme/rocket/releases/download/v{version}/{file}",
	"Gitea":  "https://gitea.test/acme/rocket/releases/download/v{version}/{file}",
	"GitLab": "https://gitlab.test/acme/rocket/-/releases/v{version}/downloads/{file}",
}

type plain struct{}

func (plain) Seal(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }
func (plain) Open(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }

// newLeader returns a leader with a package for each outgoing URL.
func newLeader(t *testing.T, outgoing ...string) *leader {
	l := &leader{forge: &forge{now: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)}, t: t, catalog: catalog.NewStore()}
	l.apply(catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}})
	for i, url := range outgoing {
		id := strconv.Itoa(i)
		l.apply(catalog.Op{Package: &catalog.Package{ID: id, Owner: "acme", Name: "rocket" + id, Type: catalog.File, Routes: []catalog.Route{
			{ID: "r", IncomingPath: "/" + id + "/{version}/{file}", OutgoingURL: &url},
		}}})
	}
	l.restart()
	return l
}

// restart replaces the reader by one that remembers nothing.
func (l *leader) restart() {
	now := func() time.Time { return l.now }
	store := &webapi.Store{
		View: l.catalog.View, Sealer: plain{}, Actor: catalog.Actor{Kind: "node"},
		ProposeAs: func(_ context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
			result, _ := l.catalog.Apply(cmd)
			return result, nil
		},
	}
	l.Reader = NewReader(Options{
		Store: store, API: &webapi.Quota{Transport: l.forge, Now: now}, Pages: l.forge, Files: l.forge, Now: now, Logger: slog.New(slog.DiscardHandler),
	})
	l.lists.askLeader = func(context.Context, Question) (time.Duration, error) { return 0, ErrNotLeader }
	l.t.Cleanup(l.lists.answers.Close)
	l.lead(1)
}

func (l *leader) apply(op catalog.Op) {
	l.t.Helper()
	result, _ := l.catalog.Apply(catalog.NewCommand(l.now, catalog.Actor{Kind: "local"}, op))
	require.NoError(l.t, result.Err())
}

// edit changes the first package.
func (l *leader) edit(change func(*catalog.Package)) {
	p := *l.known(0).Package
	change(&p)
	l.apply(catalog.Op{Package: &p})
}

func (l *leader) withdraw(version string) {
	l.edit(func(p *catalog.Package) { p.Withdrawn = []catalog.Withdrawal{{Version: version, Reason: "Broken"}} })
}

func (l *leader) known(i int) Known { return l.lists.Of(l.catalog.View().Package(strconv.Itoa(i)))[0] }

// after lets time pass. Then a node asks for the first package, and the leader does a round.
func (l *leader) after(d time.Duration) Known {
	l.now = l.now.Add(d)
	l.Answer(l.t.Context(), Question{Project: l.known(0).Project})
	var round sync.WaitGroup
	l.startRound(l.t.Context(), &round, l.update(l.t.Context()))
	round.Wait()
	return l.known(0)
}

// expect compares the versions to which "latest" leads for files.
func (l *leader) expect(when string, k Known, want string, names ...string) {
	l.t.Helper()
	for _, name := range names {
		got := ""
		if r := k.LatestWith(func(version string) string { return strings.ReplaceAll(name, "VERSION", version) }); r != nil {
			got = r.Version()
		}
		if got != want {
			l.t.Errorf("%s: %s is of %q, want %q", when, name, got, want)
		}
	}
}

func TestLatestIsOneVersionForAllFiles(t *testing.T) {
	for host, outgoing := range routes {
		t.Run(host, func(t *testing.T) {
			l := newLeader(t, outgoing)
			all := []string{"r-VERSION-linux.tgz", "r-VERSION-linux.tgz.sha256", "mac.tgz", "mac.tgz.sha256"}
			l.release("v1.2", "r-1.2-linux.tgz", "r-1.2-linux.tgz.sha256", "mac.tgz", "mac.tgz.sha256")
			l.expect("at first", l.after(day), "1.2", all...)

			l.release("v2.0-rc.1", "r-2.0-rc.1-linux.tgz", "mac.tgz").pre = true
			r := l.release("v1.3", "r-1.3-linux.tgz", "mac.tgz")
			l.expect("while checksums are uploaded", l.after(interval), "1.2", all...)
			l.upload(r, "r-1.3-linux.tgz.sha256", "")
			l.upload(r, "mac.tgz.sha256", "")
			l.expect("after that", l.after(interval), "1.3", all...)

			r = l.release("v1.4", "r-1.4-linux.tgz", "r-1.4-linux.tgz.sha256", "mac.tgz.sha256")
			l.expect("without a file", l.after(interval), "1.3", all...)
			l.down = true
			k := l.after(time.Hour - interval)
			l.expect("an hour later", k, "1.4", all[:2]...)
			l.expect("an hour later", k, "1.3", all[2:]...)
			l.down = false
			l.after(interval)
			l.upload(r, "mac.tgz", "")
			l.expect("after a late upload", l.after(time.Hour), "1.4", all...)

			l.withdraw("1.4")
			l.expect("withdrawn", l.known(0), "1.3", all...)
			l.releases = l.releases[2:]
			l.expect("deleted", l.after(interval), "1.2", all...)
		})
	}
}

func TestProductsKeepTheirLinesInALongList(t *testing.T) {
	l := newLeader(t, "https://github.com/acme/rocket/releases/download/cli@{version}/{file}", "https://github.com/acme/rocket/releases/download/sdk@{version}/{file}")
	l.release("cli@2.1.0", "x")
	l.release("cli@1.9.5", "x") // a backport
	names := strings.Fields("x a b c d e f g h i j k l m n o p q r s t u v w y z")
	for i := range 300 {
		l.release(fmt.Sprint("sdk@1.", i), names...)
	}
	l.expect("300 releases later", l.after(day), "2.1.0", "x")
	l.expect("the other product", l.known(1), "1.299", "x")

	old := l.known(1).Release("1.0")
	require.NotNil(t, old, "the oldest release must stay listed")
	assert.True(t, old.Trimmed, "the oldest release must lose its files")

	l.release("cli@2.2.0", "x")
	l.expect("after its next release", l.after(interval), "2.2.0", "x")
	if n := len(l.known(1).Releases()); n != 300 {
		t.Errorf("got %d releases after reading only the first page, want 300", n)
	}
}

func TestNothingIsWrittenOrRequestedWithoutAChange(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.release("v1.2", "x")
	l.after(day)
	version, requests := l.catalog.View().Version(), l.api
	for range 100 {
		l.after(interval)
	}
	if l.api != requests {
		t.Errorf("got %d requests to the API, want none", l.api-requests)
	}

	l.after(day)
	assert.Equal(t, 2, l.api-requests, "a day later: new requests to the API")
	assert.Equal(t, version, l.catalog.View().Version(), "a day later: version of the catalog")
}

func TestManyRepositoriesStayWithinGitHubsLimit(t *testing.T) {
	var outgoing []string
	for i := range 200 {
		outgoing = append(outgoing, fmt.Sprintf("https://github.com/acme/r%d/releases/download/v{version}/{file}", i))
	}
	l := newLeader(t, outgoing...)
	l.release("v1.2", "x")
	l.now = l.now.Add(day)
	askAll := func() {
		for i := range outgoing {
			l.Answer(t.Context(), Question{Project: l.known(i).Project})
		}
	}
	askAll()
	l.after(0)
	if _, err := l.Answer(t.Context(), Question{Project: l.known(199).Project}); !isLimit(err) {
		t.Errorf("the last project got %v, want a limit", err)
	}
	l.now = l.now.Add(grace)
	if _, err := l.Answer(t.Context(), Question{Project: l.known(199).Project, Urgent: true}); err != nil {
		t.Errorf("an installer got %v, want a request of the reserve", err)
	}
	for range 9 {
		l.after(time.Hour)
		askAll()
	}
	for i := range outgoing {
		k := l.known(i)
		require.NotNil(t, k.Latest(nil), "project %d after nine hours: latest release", i)
		require.True(t, k.List.AdvisoriesRead, "project %d after nine hours: its advisories must be read", i)
	}

	assert.Zero(t, l.refused, "requests that GitHub refused")
	assert.Equal(t, 400, l.api, "requests to GitHub")
}

func TestReplacedFilesAreHeldBackUntilConfirmed(t *testing.T) {
	const name = "rocket-linux-amd64.tgz"
	for host, outgoing := range routes {
		t.Run(host, func(t *testing.T) {
			l := newLeader(t, outgoing)
			expect := func(when, content string, held bool) {
				t.Helper()
				l.Answer(t.Context(), Question{Project: l.known(0).Project, Tag: "v1.2", File: name})
				k := l.known(0)
				_, _, err := k.Installable("", linux)

				f := k.Release("1.2").File(name)
				assert.Equal(t, digest(content), f.SHA256, "%s: listed digest", when)
				if held {
					assert.Error(t, err, "%s: the file must be held back", when)
					assert.Len(t, k.Unconfirmed(), 1, "%s: unconfirmed files", when)
				} else {
					assert.NoError(t, err, "%s: the file must be installable", when)
					assert.Empty(t, k.Unconfirmed(), "%s: unconfirmed files", when)
				}
			}
			nightly, r := l.release("nightly", name), l.release("v1.2", name, "checksums.txt")
			l.after(0)
			expect("at first", "v1.2"+name, false)
			l.upload(r, name, "second build")
			l.after(interval)
			expect("uploaded twice", "second build", false)
			l.after(day)

			l.upload(r, name, "second build")
			l.upload(r, "checksums.txt", "more")
			l.upload(nightly, name, "next")
			l.after(day)
			expect("the same content again", "second build", false)

			files := r.files
			r.files = nil
			l.after(day)
			r.files = files
			l.upload(r, name, "other")
			l.after(day)
			l.restart()
			l.after(day)
			expect("deleted, and replaced a day later", "other", true)
			l.apply(catalog.Op{Approve: &catalog.Approval{PackageID: "0", Version: "1.2", File: name, SHA256: digest("other")}})
			expect("confirmed", "other", false)

			l.releases = l.releases[1:]
			l.after(day)
			r = l.release("v1.2", name)
			l.upload(r, name, "again")
			l.after(interval)
			expect("released again", "again", true)
			l.upload(r, name, "second build")
			l.after(day)
			expect("restored", "second build", false)
		})
	}
}

func TestOverwrittenFilesAreNoticedAtGitLab(t *testing.T) {
	l := newLeader(t, routes["GitLab"])
	r := l.release("v1.2", "x.tgz")
	l.Answer(t.Context(), Question{Project: l.after(day).Project, Tag: "v1.2", File: "x.tgz"})
	r.files[0].content = "other"

	list := l.after(day).Unconfirmed()
	require.Len(t, list, 1, "unconfirmed files")
	assert.Equal(t, digest("other"), list[0].File.SHA256, "digest of the overwritten file")
}

func TestAdvisoriesAreRead(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.release("v1.1", "x")
	expectVerdict(t, NotAffected, l.after(day).Matcher().Security("1.1").Verdict, "without advisories")

	l.advisories = `{"ghsa_id":"GHSA-1","html_url":"https://github.com/a","withdrawn_at":null,"vulnerabilities":[{"package":{"name":"rocket"},"vulnerable_version_range":"< 1.2","patched_versions":null}]},
		{"ghsa_id":"GHSA-2","withdrawn_at":"2026-12-01T00:00:00Z","vulnerabilities":[{"vulnerable_version_range":"*"}]}`
	l.release("v1.2", "x")
	got := l.lists.Security(l.after(interval).Package, "1.1")
	expectVerdict(t, Affected, got.Verdict, "after the next release")
	assert.Equal(t, "1.2", got.Fixed, "after the next release: Fixed")
	assert.Len(t, got.Advisories, 1, "after the next release: Advisories")

	l.advisories = ""
	expectVerdict(t, NotAffected, l.lists.Security(l.after(day).Package, "1.1").Verdict, "after the advisory was withdrawn")
}

// The operator's token may read it, but any owner can name it in a route.
func TestPeekAndCountsShowOnlyPublicReleases(t *testing.T) {
	l := newLeader(t, gitHub+"acme/rocket/releases/download/v{version}/{file}")
	l.release("v1.0", "rocket.tgz")

	for _, l.private = range []bool{false, true} {
		if list, err := l.Peek(t.Context(), gitHub+"acme/rocket", hasStable); (len(list) == 0) != l.private {
			t.Errorf("private %t: got %v, %v", l.private, list, err)
		}

		withToken := l.client(gitHub + "acme/rocket")
		withToken.Token = "s3cret"
		if list, err := l.All(t.Context(), withToken, gitHub+"acme/rocket"); (len(list) == 0) != l.private {
			t.Errorf("private %t: counted %v, %v", l.private, list, err)
		}
	}
}

func TestPrivateRepositoriesAreNotListed(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.private = true
	l.release("v1.2", "secret")
	k := l.after(day)
	_, err := l.All(t.Context(), l.client(k.Project), k.Project)
	require.NoError(t, err)
	assert.Nil(t, l.after(day).List, "list of a private repository")

	l.private = false
	l.after(day)
	l.private = true
	l.release("v1.3", "secret")
	for _, then := range []func(){func() { l.after(day) }, l.restart} {
		then()
		l.update(t.Context())
		l.now = l.now.Add(time.Minute)

		_, err := l.All(t.Context(), l.client(k.Project), k.Project)
		require.NoError(t, err, "after the repository became private")
		assert.Nil(t, l.known(0).Release("1.3"), "a release made after the repository became private")
	}
}

func TestOnlyRequestedProjectsAreReadWithoutPublicCounts(t *testing.T) {
	l := newLeader(t, routes["GitHub"], routes["Gitea"])
	l.opts.OnRequest = true
	l.release("v1.2", "x")
	assert.NotNil(t, l.after(day).List, "list of the requested project")
	assert.Nil(t, l.known(1).List, "list of the project that wasn't requested")
}

var linux = install.System{OS: "linux", Arch: "amd64", Libc: "gnu"}

func (l *leader) installs() string {
	r, f, err := l.known(0).Installable("", linux)
	if err != nil {
		return err.Error()
	}
	return r.Tag + "/" + f.Name
}

func TestLateFilesTakeThePlaceOfNone(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.release("v1.1", "rocket-linux-amd64.tgz")
	r := l.release("v1.2", "rocket-linux-amd64.tgz")
	l.after(day)
	l.upload(r, "rocket-linux-amd64.tar.gz", "other")
	l.upload(r, "rocket-darwin-arm64.tar.gz", "new")

	k := l.after(day)
	assert.Equal(t, "v1.2/rocket-linux-amd64.tgz", l.installs(), "installed file for Linux")
	assert.NotNil(t, k.Choose(k.Release("1.2"), install.System{OS: "darwin", Arch: "arm64"}), "a system that had no file must get the late one")

	r.files = r.files[1:]
	if l.after(day); l.installs() != "v1.1/rocket-linux-amd64.tgz" {
		t.Errorf("after the first file was deleted: got %s", l.installs())
	}
}

func TestVersionsAreWithdrawnWhateverTheirTag(t *testing.T) {
	l := newLeader(t, "https://github.com/acme/rocket/releases/download/v{version}-stable/{file}")
	l.release("v1.1-stable", "rocket-linux-amd64")
	l.release("v1.2-stable", "rocket-linux-amd64")
	l.after(day)
	l.withdraw("1.2")

	_, _, err := l.known(0).Installable("1.2", linux)
	assert.Error(t, err, "installing the withdrawn version")
	assert.Equal(t, "v1.1-stable/rocket-linux-amd64", l.installs(), "installed file of the latest version")
}

func TestNoVersionIsSafeByOldAdvisories(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.opts.Store.Token = "expired"
	l.release("v1.2", "x")
	l.after(day)
	for i, want := range []Verdict{NotAffected, NotAffected, NotAffected, Unknown, NotAffected} {
		l.down = i < 4
		if got := l.after(day).Matcher().Security("1.2").Verdict; got != want {
			t.Errorf("on day %d: got %d, want %d", i+1, got, want)
		}
	}
}

func TestReleasingAnOldTagAgainDeletesNoOther(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	for i := range 150 {
		l.release(fmt.Sprint("v1.", i), "x")
	}
	l.after(day)
	l.releases = append(l.releases[149:], l.releases[:149]...)
	if n := len(l.after(interval).Releases()); n != 150 {
		t.Errorf("got %d releases, want 150", n)
	}
}

func TestFileThatCannotBeHashedIsRarelyRequested(t *testing.T) {
	l := newLeader(t, routes["GitLab"])
	r := l.release("v1.2", "x.tgz")
	l.after(day)
	l.upload(r, "x.tgz", "<html>Sign in</html>")
	l.after(day)
	for range 100 {
		l.after(minPause)
	}
	if l.files != 1 {
		t.Errorf("got %d requests, want 1", l.files)
	}
	if l.after(day / 4); l.files != 2 {
		t.Errorf("six hours later: got %d requests, want 2", l.files)
	}
}

func TestInstallerFindsItsProduct(t *testing.T) {
	const file = "rocket-linux-amd64.tgz"
	for name, tt := range map[string]struct {
		tag, program string
		releases     []string // oldest first
		want         string
	}{
		"tags without a prefix":      {tag: "{version}", releases: []string{"1.2", "helm-chart-4.0.0"}, want: "1.2/" + file},
		"only tags with a name":      {tag: "{version}", releases: []string{"jq-1.6", "jq-1.7"}, want: "jq-1.7/" + file},
		"a name like a pre-release":  {tag: "a-dev-server@{version}", releases: []string{"a-dev-server@1.1", "sdk@2.0"}, want: "a-dev-server@1.1/" + file},
		"one of a release's program": {tag: "v{version}", program: "rocket-agent", releases: []string{"v1.2"}, want: "v1.2/rocket-agent-linux-amd64.tgz"},
	} {
		l := newLeader(t, "https://github.com/acme/rocket/releases/download/"+tt.tag+"/{file}")
		for _, tag := range tt.releases {
			l.release(tag, file, "rocket-agent-linux-amd64.tgz")
		}
		l.after(day)
		l.edit(func(p *catalog.Package) { p.Installer = &catalog.Installer{Program: tt.program} })
		if l.installs() != tt.want {
			t.Errorf("%s: got %s, want %s", name, l.installs(), tt.want)
		}
	}
}

func TestHostsLatestLinkAvoidsAWithdrawnVersion(t *testing.T) {
	const link = "https://github.com/acme/rocket/releases/latest/download/latest.yml"
	l := newLeader(t, link)
	if got := l.lists.ResolveLatestLink(l.known(0).Package, link).Instead; got != "" {
		t.Errorf("before the first reading: got %s", got)
	}
	l.release("v1.0", "latest.yml")
	l.release("v1.1", "latest.yml", "rocket-linux-amd64")
	l.after(day)
	l.withdraw("1.1")
	if other := strings.Replace(link, "rocket", "anvil", 1); l.lists.ResolveLatestLink(l.known(0).Package, other).Instead != "" {
		t.Error("a link to another project was changed")
	}

	got := l.lists.ResolveLatestLink(l.known(0).Package, strings.Replace(link, ".yml", "%2Eyml?from=1.0", 1)).Instead
	assert.Equal(t, "https://github.com/acme/rocket/releases/download/v1.0/latest.yml", got, "link that avoids the withdrawn version")

	if got := l.installs(); got != "rocket0 1.1 was withdrawn: Broken" {
		t.Errorf("without another version, the installer says %q", got)
	}
	l.release("v1.2", "latest.yml", "rocket-linux-amd64")
	if got := l.lists.ResolveLatestLink(l.after(interval).Package, link).Instead; got != "" {
		t.Errorf("after the next release: got %s", got)
	}
}

func TestMovingTagsAreNotWatched(t *testing.T) {
	for tag, want := range map[string]bool{
		"v1.2": true, "r26": true, "a-dev-server@1.1": true, "edge-router@1.1": true,
		"nightly": false, "nightly-x64": false, "latest-1.4": false, "1.4-SNAPSHOT": false, "v2": false, "v1.x": false,
	} {
		if got := (&Release{Tag: tag}).watches("rocket.tgz"); got != want {
			t.Errorf("%s: got %v, want %v", tag, got, want)
		}
	}
}

func TestReleaseThatTheAPIListsLateIsNotMissed(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.release("v1.1", "x")
	l.after(day)
	l.release("v1.2", "x")
	l.lags = 1
	l.now = l.now.Add(2 * time.Hour)
	question := Question{Project: l.known(0).Project}
	if _, err := l.Answer(t.Context(), question); err == nil {
		t.Error("the list is called up to date without the latest release")
	}
	l.lags = 0
	l.expect("within a minute of the failure", l.after(59*time.Second), "1.1", "x")
	l.expect("after that", l.after(time.Second), "1.2", "x")

	l.now = l.now.Add(time.Minute)
	valid, err := l.Answer(t.Context(), question)
	assert.NoError(t, err, "a minute after a check")
	assert.Equal(t, interval-time.Minute, valid, "a minute after a check, the answer is valid for the rest of the interval")

	l.release("v2.0-rc.1", "x").pre = true
	l.lags = 1
	l.after(interval)
	l.lags = 0
	if l.after(interval).Release("2.0-rc.1") == nil {
		t.Error("a release that only the feed had wasn't read again")
	}
}

func TestProjectsThatNobodyAsksForAreCheckedDaily(t *testing.T) {
	l := newLeader(t, routes["GitHub"], routes["Gitea"])
	l.release("v1.1", "x", "y")
	l.after(day)
	l.release("v1.2", "x", "y")
	l.after(day - time.Minute)
	l.expect("within a day", l.known(1), "1.1", "x")
	r := l.release("v1.3", "x")
	l.after(time.Minute)
	l.expect("after a day", l.known(1), "1.2", "x")
	l.upload(r, "y", "")
	l.after(uploadTime / 2)
	l.expect("half an hour after an incomplete release", l.known(1), "1.3", "x")
}

func TestFailedDailyReadingIsRepeatedAfterAnHour(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.release("v1.1", "x")
	l.advisories = "cut"
	l.after(day)
	l.advisories = ""
	assert.False(t, l.after(59*time.Minute).List.AdvisoriesRead, "advisories must not be read again within the hour")
	assert.True(t, l.after(time.Minute).List.AdvisoriesRead, "advisories must be read again after an hour")

	l.advisories = `{"ghsa_id":"GHSA-1"}`
	if len(l.after(-3*day).List.Advisories) != 1 {
		t.Error("advisories aren't read after the clock was set back")
	}
}

func TestPublicCountsKeepTheListUpToDate(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	old := l.release("v1.1", "x")
	l.release("v1.2", "x", "y")
	k := l.after(day)
	l.upload(old, "y", "")
	l.now = l.now.Add(time.Hour)

	all, err := l.All(t.Context(), l.client(k.Project), k.Project)
	require.NoError(t, err)
	assert.Len(t, all, 2, "releases")
	assert.NotNil(t, l.known(0).Release("1.1").File("y"), "the file that was added to 1.1 must be listed")

	before := l.api
	if l.after(day); l.api != before+1 {
		t.Errorf("got %d requests a day later, want only the request for advisories", l.api-before)
	}
}

func TestTokenIsOnlySentToGitHub(t *testing.T) {
	l := newLeader(t, routes["GitHub"], routes["Gitea"], routes["GitLab"])
	l.opts.Store.Token = "expired"
	l.release("v1.2", "x")
	if l.after(day); !slices.Equal(slices.Compact(l.tokens), []string{"api.github.com"}) {
		t.Errorf("the token was sent to %v", l.tokens)
	}
}

func TestListOutlivesItsRoutesFor90Days(t *testing.T) {
	l := newLeader(t, routes["GitHub"], routes["Gitea"])
	l.now = time.Now() // which the store gives its secrets
	l.release("v1.2", "x")
	project := l.after(0).Project
	for _, step := range []struct {
		later time.Duration
		kept  bool
	}{{89 * day, true}, {2 * day, false}} {
		l.edit(func(p *catalog.Package) {
			p.Routes, p.ShortDescription = []catalog.Route{{ID: "r", IncomingPath: "/x"}}, step.later.String()
		})
		l.now = l.now.Add(step.later)

		states := l.update(t.Context())
		assert.Len(t, states, 1, "%s later: watched projects", step.later)
		assert.Equal(t, step.kept, l.lists.List(project) != nil, "%s later: whether the list without routes is kept", step.later)
		assert.NotNil(t, l.known(1).List, "%s later: list of the project with routes", step.later)
	}
}

func TestAnOldListSurvivesABriefMistakeInItsRoute(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.now = time.Now()
	l.release("v1.2", "x")
	project := l.after(0).Project
	l.now = l.now.Add(200 * day)

	l.edit(func(p *catalog.Package) { p.Routes = []catalog.Route{{ID: "r", IncomingPath: "/x"}} })
	l.update(t.Context())

	assert.NotNil(t, l.lists.List(project), "the list of releases")
}

func TestDownloadsMustBeTheListedFile(t *testing.T) {
	for _, tt := range []struct {
		host, sent string
		want       error
	}{{"GitHub", "v1.2x", nil}, {"GitHub", "v6.6x", errOtherFile}, {"Gitea", "v1.2x", nil}, {"Gitea", "v1.2", errOtherFile}} {
		t.Run(tt.host+" sends "+tt.sent, func(t *testing.T) {
			l := newLeader(t, routes[tt.host])
			r := l.release("v1.2", "x")
			k := l.after(day)
			r.files[0].content = tt.sent
			var copied strings.Builder
			sum, err := l.Download(t.Context(), k.Project, k.Release("1.2"), k.Release("1.2").File("x"), &copied)
			listed := l.known(0).Release("1.2").File("x").SHA256

			assert.ErrorIs(t, err, tt.want)
			assert.Equal(t, tt.sent, copied.String(), "copied content")
			if tt.want == nil {
				assert.Equal(t, digest(tt.sent), listed, "listed digest")
				assert.Equal(t, listed, sum, "returned digest")
			} else {
				assert.NotEqual(t, digest(tt.sent), listed, "the digest of another file must not be listed")
			}
		})
	}

	l := newLeader(t, routes["GitLab"]) // GitLab doesn't report the sizes of files
	l.release("v1.2", "x")
	k := l.after(day)
	l.private = true

	_, err := l.Answer(t.Context(), Question{Project: k.Project, Tag: "v1.2", File: "x"})
	assert.Error(t, err, "downloading a private file")
	assert.Empty(t, l.known(0).Release("1.2").File("x").SHA256, "the digest of an error page must not be listed")

	if _, err := l.Answer(t.Context(), Question{Project: k.Project, Tag: "v9", File: "x"}); err != nil {
		t.Errorf("an unknown file: %v", err)
	}
	l.private = false
	for _, former := range []File{{Name: "x", ID: 99}, {Name: "x", ID: l.ids, SHA256: digest("v1.2x")}} {
		if l.Download(t.Context(), k.Project, k.Release("1.2"), &former, io.Discard); l.known(0).Release("1.2").File("x").SHA256 != "" {
			t.Errorf("the listed file got the digest of %+v", former)
		}
	}
}

func TestReaderWorksOnlyWhileItsNodeLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, routes["GitHub"])
		l.release("v1.2", "x")
		ctx, stop := context.WithCancel(t.Context())
		go l.Run(ctx, 2)
		time.Sleep(minPause)
		synctest.Wait()
		k := l.known(0)
		l.expect("after the first round", k, "1.2", "x")
		stop()
		synctest.Wait()
		_, ofDownload := l.Download(t.Context(), k.Project, nil, nil, nil)
		_, err := l.Answer(t.Context(), Question{Project: k.Project})
		assert.ErrorIs(t, err, ErrNotLeader, "Answer after the leader's term")
		assert.ErrorIs(t, ofDownload, ErrNotLeader, "Download after the leader's term")
	})
}

func TestMirrorWithoutAdvisoriesHidesNoVerdict(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.edit(func(p *catalog.Package) {
		p.Routes = append(p.Routes[:1:1], catalog.Route{ID: "m", IncomingPath: "/m/{version}/{file}", OutgoingURL: new(routes["GitLab"])})
	})
	l.release("v1.2", "x")
	got := l.lists.Security(l.after(day).Package, "1.2")
	expectVerdict(t, NotAffected, got.Verdict, "with a mirror at GitLab")

	for i, affected := range []string{"< 2", "< 1"} { // the gravest verdict of both projects
		l := newLeader(t, routes["GitLab"])
		l.edit(func(p *catalog.Package) {
			p.Routes = append(p.Routes[:1:1], catalog.Route{ID: "m", IncomingPath: "/m/{version}/{file}", OutgoingURL: new(routes["GitHub"])})
		})
		l.release("v1.2", "x")
		l.advisories = `{"ghsa_id":"A","vulnerabilities":[{"vulnerable_version_range":"` + affected + `"}]}`
		if got, want := l.lists.Security(l.after(day).Package, "1.2").Verdict, []Verdict{Affected, Unknown}[i]; got != want {
			t.Errorf("%s at the second project: got %d, want %d", affected, got, want)
		}
	}
}

func TestLatestReleaseIsFoundBehindManyPreReleases(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.release("v1.0-rc.1", "x").pre = true
	if l.after(day).Release("1.0-rc.1") == nil {
		t.Error("a project with only a pre-release wasn't read")
	}
	l.release("v1.0", "x")
	for i := range 120 {
		l.release(fmt.Sprint("v2.0-rc.", i), "x").pre = true
	}
	l.expect("on the second page", l.after(interval), "1.0", "x")
	l.release("v2.0-rc.120", "x").pre = true
	l.now = l.now.Add(interval)
	before := l.api

	_, err := l.Answer(t.Context(), Question{Project: l.known(0).Project})
	require.NoError(t, err)
	assert.Equal(t, 1, l.api-before, "requests to the API, which only needs to send the first page")
}

func TestRefreshReadsAtOnceButSparesGitHubsLimit(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	r := l.release("v1.2", "x")
	l.after(day)
	refresh := func() error {
		_, err := l.Answer(t.Context(), Question{Project: l.known(0).Project, Refresh: true})
		return err
	}

	l.upload(r, "y", "") // changes neither the redirect nor the feed
	require.NoError(t, refresh(), "first refresh")
	assert.NotNil(t, l.known(0).Release("1.2").File("y"), "the new file must be listed")

	before := l.api
	for range 100 {
		refresh()
	}

	assert.ErrorIs(t, refresh(), errRefreshedOften, "after 100 refreshes")
	assert.Less(t, l.api-before, refreshesAtOnce, "requests to the API for 100 refreshes")

	if l.now = l.now.Add(refreshPause); refresh() != nil {
		t.Error("a refresh after the pause failed")
	}
}
