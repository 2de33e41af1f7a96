package routing_test

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/accesslog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

const replayCatalog = `
organizations: [{name: acme}, {name: other}]
packages:
  - {owner: acme, name: rocket, type: file, domains: [get.acme.test], incoming_path: "/dl/{version}/{platform}.tgz", outgoing_url: "https://o.test/{version}/{platform}"}
  - {owner: acme, name: site, type: file, domains: [www.acme.test], incoming_path: "/files/*", outgoing_url: "https://o.test/", redirect_status: 301}
  - {owner: acme, name: a, type: file, domains: [a.acme.test], incoming_path: "/same/{version}", outgoing_url: "https://o.test/a/{version}"}
  - {owner: acme, name: b, type: file, domains: [b.acme.test], incoming_path: "/same/{version}", outgoing_url: "https://o.test/b/{version}"}
  - owner: acme
    name: links
    type: file
    domains: [get.acme.test]
    routes:
      - {incoming_path: /fixed, outgoing_url: "https://o.test/3.0/rocket.exe"}
      - {incoming_path: /newest, outgoing_url: "https://o.test/{version}/rocket.exe", version: latest}
  - {owner: acme, name: app, type: docker, domains: [get.acme.test], backend_registry: cr.test, repository_name: acme/app}
  - {owner: acme, name: py, type: python, domains: [get.acme.test], project: rocket-py, repository_url: "https://o.test/simple/"}
  - {owner: acme, name: beat, type: event, domains: [get.acme.test], incoming_path: "/beat/{version}"}
  - {owner: other, name: theirs, type: file, domains: [get.other.test], incoming_path: "/theirs/{version}", outgoing_url: "https://o.test/{version}"}
collections:
  - {owner: acme, pattern: "tools/*", public_domain: get.acme.test, backend_domain: cr.test}
`

// addressEnricher gives each address and User-Agent a source.
type addressEnricher struct{}

func (addressEnricher) Enrich(e *event.Event, src routing.Source) {
	sum := sha256.Sum256([]byte(src.Addr.String() + e.UserAgent))
	endpoint := sha256.Sum256(src.Addr.AsSlice())
	e.SourceID, e.EndpointID = [16]byte(sum[:]), [16]byte(endpoint[:])
}

// newReplayer returns a replayer for acme. pkg is the name of a file package, or "".
func newReplayer(t *testing.T, pkg, domain string) (*routing.Replayer, error) {
	t.Helper()
	store := catalog.NewStore()
	doc, _ := document.Parse("catalog.yaml", []byte(replayCatalog))
	plan, problems := doc.Plan(store.View(), document.PlanOptions{NewID: catalog.NewID, Now: time.Now().UTC(), Actor: catalog.Actor{Kind: "node", Operator: true}})
	for _, p := range problems {
		t.Fatal(p)
	}
	for _, cmd := range plan.Commands(0, catalog.NewID) {
		result, _ := store.Apply(cmd)
		require.NoError(t, result.Err())
	}

	return routing.NewReplayer(routing.ReplayOptions{
		View:     store.View(),
		Owner:    "acme",
		Package:  store.View().PackageByName("acme", catalog.File, pkg),
		Domain:   domain,
		IDs:      accesslog.NewIDs(""),
		ImageID:  func(_ *catalog.Collection, repository string, _ bool) string { return "id of " + repository },
		Enricher: addressEnricher{},
		Clients:  useragent.New(),
		Logger:   slog.New(slog.DiscardHandler),
	})
}

// replay replays lines of the form "SECOND METHOD HOST/PATH STATUS SIZE USER-AGENT" from one address. The host may be
// empty. For each line, it returns the event in its final form, after any retraction, or the reason why the line was left out.
func replay(t *testing.T, r *routing.Replayer, lines string) (events []*event.Event, leftOut []string) {
	t.Helper()
	parser := accesslog.NewParser(accesslog.Format{})
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		f := strings.SplitN(strings.TrimSpace(line), " ", 6)
		host, path, _ := strings.Cut(f[2], "/")
		after, _ := time.ParseDuration(f[0] + "s")
		at := time.Date(2026, 11, 2, 10, 0, 0, 0, time.UTC).Add(after).Format("02/Jan/2006:15:04:05 -0700")

		request, err := parser.Parse(fmt.Sprintf(`%s 198.51.100.4 - - [%s] "%s /%s HTTP/1.1" %s %s "-" "%s"`, host, at, f[1], path, f[3], f[4], f[5]), false)
		require.NoError(t, err, line)

		result := r.Replay(request)
		for _, retracted := range result.Retracted {
			for i, e := range events {
				if e != nil && e.UniqueID == retracted.UniqueID {
					events[i] = retracted
				}
			}
		}
		events, leftOut = append(events, result.Event), append(leftOut, result.LeftOut)
	}
	return events, leftOut
}

// outcomes returns what each line counts as: PACKAGE@VERSION, or a reason.
func outcomes(events []*event.Event, leftOut []string) string {
	for i, e := range events {
		switch {
		case e == nil:
		case e.Uncounted != "":
			leftOut[i] = e.Uncounted
		default:
			leftOut[i] = e.Package + "@" + e.Version
		}
	}
	return strings.Join(leftOut, " ")
}

func TestLoggedRequestsCountLikeLiveOnes(t *testing.T) {
	const firefox = "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0"
	digest := "sha256:" + strings.Repeat("a", 64)

	for _, tt := range []struct{ name, pkg, domain, lines, want string }{
		{name: "statuses", want: "rocket@1.1 rocket@1.2 head conditional status-404 status-503 bot", lines: `
			0 GET /dl/1.1/linux.tgz 200 9 curl/8
			0 GET /dl/1.2/linux.tgz 302 9 curl/8
			0 HEAD /dl/1.3/linux.tgz 200 0 curl/8
			0 GET /dl/1.4/linux.tgz 304 0 curl/8
			0 GET /dl/1.5/linux.tgz 404 9 curl/8
			0 GET /dl/1.6/linux.tgz 503 9 curl/8
			0 GET /dl/1.7/linux.tgz 200 9 Googlebot/2.1`},
		{name: "hosts", want: "b@1 ambiguous other-host other-host no-route no-route", lines: `
			0 GET b.acme.test/same/1 200 9 curl/8
			0 GET /same/1 200 9 curl/8
			0 GET old.test/dl/1.2/linux.tgz 200 9 curl/8
			0 GET get.other.test/theirs/1 200 9 curl/8
			0 GET /theirs/1 200 9 curl/8
			0 GET a.acme.test/dl/1.2/linux.tgz 200 9 curl/8`},
		{name: "a package, whatever the host", pkg: "b", want: "b@1 b@2 no-route", lines: `
			0 GET a.acme.test/same/1 200 9 curl/8
			0 GET old.test/same/2 200 9 curl/8
			0 GET get.acme.test/dl/1.2/linux.tgz 200 9 curl/8`},
		{name: "a domain", domain: "a.acme.test", want: "a@1", lines: `0 GET bucket/same/1 200 9 curl/8`},

		{name: "install scripts", want: "same-pull same-pull site@1.2 site@1.3 same-pull site@ rocket@1.2", lines: `
			0 GET /files/install.sh 200 9 curl/8
			1 GET /files/install.sh 200 9 curl/8
			1 GET /files/site-1.2.tgz 200 9 Wget/1.21
			201 GET /files/site-1.3.tgz 200 9 curl/8
			200 GET /files/install.sh 200 9 curl/8
			400 GET /files/install.sh 200 9 curl/8
			401 GET /dl/1.2/linux.tgz 200 9 curl/8`},

		{name: "parts before the whole, out of order", want: "rocket@1.2 range range range rocket@1.2 range", lines: `
			9 GET /dl/1.2/linux.tgz 206 500000 aria2/1.37.0
			2 GET /dl/1.2/linux.tgz 206 500000 aria2/1.37.0
			0 GET /dl/1.2/linux.tgz 200 500000 aria2/1.37.0
			5 GET /dl/1.2/linux.tgz 206 500000 aria2/1.37.0
			90 GET /dl/1.2/linux.tgz 200 500000 aria2/1.37.0
			90 GET /dl/1.2/linux.tgz 206 500000 aria2/1.37.0`},
		{name: "parts of other days", want: "rocket@1.2 rocket@1.2", lines: `
			90000 GET /dl/1.2/linux.tgz 206 500000 curl/8
			0 GET /dl/1.2/linux.tgz 206 500000 curl/8`},
		{name: "a probe, and small parts", want: "range range rocket@1.2 range", lines: `
			0 GET /dl/1.1/linux.tgz 206 1 curl/8
			0 GET /dl/1.2/linux.tgz 206 9000 curl/8
			1 GET /dl/1.2/linux.tgz 206 9000 curl/8
			2 GET /dl/1.2/linux.tgz 206 9000 curl/8`},
		{name: "a client that fetches only parts", want: "rocket@1.2 range range", lines: `
			0 GET /dl/1.2/linux.tgz 206 5000 Microsoft BITS/7.8
			1 GET /dl/1.2/linux.tgz 206 50000 Microsoft BITS/7.8
			2 GET /dl/1.2/linux.tgz 206 50000 Microsoft BITS/7.8`},
		{name: "redirected parts", want: "rocket@1.2 range", lines: `
			0 GET /dl/1.2/linux.tgz 302 9 aria2/1.37.0
			1 GET /dl/1.2/linux.tgz 302 9 aria2/1.37.0`},
		{name: "a program that reads a file twice, out of order", want: "rocket@1.2 rocket@1.2 same-pull", lines: `
			600 GET /dl/1.2/linux.tgz 200 9 npm/10.2.4 node/v20.11.0 linux x64
			1 GET /dl/1.2/linux.tgz 200 9 npm/10.2.4 node/v20.11.0 linux x64
			0 GET /dl/1.2/linux.tgz 200 9 npm/10.2.4 node/v20.11.0 linux x64`},
		{name: "an update by differences", want: "range site@1.2", lines: `
			0 GET /files/Rocket-1.1-delta.nupkg 200 9 Squirrel/2
			1 GET /files/Rocket-1.2-delta.nupkg 200 9 Squirrel/2`},

		{name: "redirects", want: "redirected redirected rocket@1.1 rocket@1.1 site@1.2", lines: `
			0 GET /dl/1.1/linux.tgz 301 9 curl/8
			0 GET /dl/1.1/linux.tgz 308 9 curl/8
			0 GET /dl/1.1/linux.tgz 302 9 curl/8
			0 GET /dl/1.1/linux.tgz 307 9 curl/8
			0 GET /files/a-1.2.zip 301 9 curl/8`},

		{name: "a website", want: "index index index index site@1.2 site@1.2 site@1.2", lines: `
			0 GET /files/1.2/jquery.js 200 900000 ` + firefox + `
			0 GET /files/tags/deb 200 9000 ` + firefox + `
			0 GET /files/rocket-1.2.html 200 9 curl/8
			0 GET /files/api/rocket/1.2.json 200 9 curl/8
			0 GET /files/1.2/install.sh 200 9 curl/8
			90 GET /files/rocket-1.2.zip 200 9 ` + firefox + `
			90 GET /files/1.2/rocket-linux-amd64 200 9000000 ` + firefox},

		{name: "images", want: "no-event status-401 head app@1.2 companion app@1.2 blob app@ tools/drill@3 no-route", lines: `
			0 GET /v2/ 200 2 containerd/2.0
			0 HEAD /v2/acme/app/manifests/1.2 401 0 containerd/2.0
			0 HEAD /v2/acme/app/manifests/1.2 200 0 containerd/2.0
			1 GET /v2/acme/app/manifests/` + digest + ` 200 9 containerd/2.0
			1 GET /v2/acme/app/manifests/sha256-` + digest[7:] + `.sig 200 9 containerd/2.0
			1 GET /v2/acme/app/manifests/` + digest + ` 200 9 containerd/2.0
			2 GET /v2/acme/app/blobs/` + digest + ` 307 9 containerd/2.0
			600 GET /v2/acme/app/manifests/` + digest + ` 200 9 containerd/2.0
			600 GET /v2/tools/drill/manifests/3 200 9 containerd/2.0
			600 GET /v2/unknown/manifests/3 200 9 containerd/2.0`},
		{name: "Python", want: "index index py@1.2 py@1.3 no-route", lines: `
			0 GET /simple/Rocket_Py/ 200 9 pip/24.0
			0 GET /simple/rocket-py/rocket_py-1.2-py3-none-any.whl.metadata 200 9 pip/24.0
			0 GET /simple/rocket-py/rocket_py-1.2-py3-none-any.whl 200 9 pip/24.0
			0 GET /simple/rocket-py/rocket-py-1.3.tar.gz 302 9 pip/24.0
			0 GET /simple/numpy/ 200 9 pip/24.0`},
		{name: "events", want: "beat@1.2 no-event", lines: `
			0 GET /beat/1.2 200 9 curl/8
			0 POST /beat/1.2 200 9 curl/8`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r, err := newReplayer(t, tt.pkg, tt.domain)
			require.NoError(t, err)
			if got := outcomes(replay(t, r, tt.lines)); got != tt.want {
				t.Errorf("\n got %s\nwant %s", got, tt.want)
			}
		})
	}
}

func TestLoggedEventsKeepNoAddressAndNoSecret(t *testing.T) {
	r, err := newReplayer(t, "rocket", "")
	require.NoError(t, err)

	events, _ := replay(t, r, `0 GET 203.0.113.9/dl/1.2/linux.tgz?X-Amz-Signature=secret&utm_source=blog&page=198.51.100.4 200 9 proxy/1 (for 198.51.100.4) lib/198.51.100.44`)
	got, keepsVersion := strings.CutSuffix(events[0].UserAgent, "lib/198.51.100.44")
	if events[0].UserAgent = got; !keepsVersion {
		t.Errorf("got the User-Agent %s", got)
	}

	got = fmt.Sprintf("%+v", events[0])
	for _, unwanted := range []string{"secret", "198.51.100.4", "203.0.113.9"} {
		if strings.Contains(got, unwanted) {
			t.Errorf("the event has %s: %s", unwanted, got)
		}
	}

	e := events[0]
	assert.Equal(t, "blog", e.Variable("utm_source"), "variable utm_source")
	assert.Equal(t, "get.acme.test", e.Domain, "Domain")
	assert.Equal(t, "linux", e.Platform, "Platform")
	assert.Equal(t, 200, e.Status, "Status")
}

func TestIDsOfLinesDoNotDependOnRoutes(t *testing.T) {
	var ids []string
	for _, pkg := range []string{"", "rocket"} {
		r, err := newReplayer(t, pkg, "")
		require.NoError(t, err)
		events, _ := replay(t, r, "0 GET /files/a.zip 200 9 curl/8\n7200 GET /dl/1/linux.tgz 200 9 curl/8\n0 GET /files/a.zip 200 9 curl/8\n7200 GET /dl/1/linux.tgz 200 9 curl/8")
		ids = append(ids, events[3].UniqueID)
	}
	assert.Equal(t, ids[0], ids[1], "ID of one line, replayed without and with a package")
}

func TestReplayRefusesDomainsOfOthers(t *testing.T) {
	_, err := newReplayer(t, "", "get.other.test")
	require.ErrorAs(t, err, new(*routing.UnknownDomainError))
	assert.ErrorContains(t, err, "a.acme.test, b.acme.test")
}

func TestLoggedWheelsFoldLikeLiveOnes(t *testing.T) {
	r, err := newReplayer(t, "", "")
	require.NoError(t, err)

	got := outcomes(replay(t, r, `
		0 GET get.acme.test/simple/rocket-py/rocket_py-1.0-py3-none-any.whl 302 0 uv/0.9.0
		1 GET get.acme.test/simple/rocket-py/rocket_py-1.0-py3-none-any.whl 302 0 uv/0.9.0
		90 GET get.acme.test/simple/rocket-py/rocket_py-1.0-py3-none-any.whl 302 0 uv/0.9.0
		91 GET get.acme.test/simple/rocket-py/rocket_py-2.0-py3-none-any.whl.metadata 302 0 uv/0.9.0
		92 GET get.acme.test/simple/rocket-py/rocket_py-2.0-py3-none-any.whl 302 0 uv/0.9.0
		93 GET get.acme.test/simple/rocket-py/rocket_py-2.0-py3-none-any.whl 302 0 uv/0.9.0`))
	if want := "py@1.0 same-pull py@1.0 index py@2.0 py@2.0"; got != want {
		t.Errorf("outcomes of the log lines (package@version, or why the line doesn't count): got %s, want %s", got, want)
	}
}

func TestALoggedShortLinkHasTheVersionOfItsTime(t *testing.T) {
	r, err := newReplayer(t, "", "")
	require.NoError(t, err)

	for _, path := range []string{"/fixed", "/newest"} {
		for location, want := range map[string]string{"": "", "https://old.test/1.2/rocket.exe": "1.2"} {
			e := r.Replay(&accesslog.Request{
				Time: time.Now(), Method: "GET", Host: "get.acme.test", Target: path, Status: 302, Location: location, Header: map[string][]string{},
			}).Event
			require.NotNil(t, e, "%s to %q: event", path, location)
			assert.Equal(t, want, e.Version, "%s to %q: Version", path, location)
			assert.Equal(t, "windows", e.Platform, "%s to %q: Platform", path, location)
		}
	}
}
