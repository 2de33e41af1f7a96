package routing_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/protocol/smallfile"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
)

func withSmallFiles(origin routingtest.Transport) func(*routing.Options) {
	return func(o *routing.Options) { o.SmallFiles = smallfile.New(origin, slog.New(slog.DiscardHandler)) }
}

func sending(path, url string) catalog.Route {
	return catalog.Route{IncomingPath: path, OutgoingURL: &url, AlwaysProxy: true}
}

func TestRoutesSendSmallFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin := func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Host == "down.test":
				w.WriteHeader(http.StatusBadGateway)
			case r.URL.Path == "/missing.sh":
				http.NotFound(w, r)
			case r.URL.Path == "/large.tgz":
				fmt.Fprint(w, strings.Repeat("x", smallfile.MaxSize+1))
			default:
				fmt.Fprintf(w, "%s%s%s", r.URL, r.Header.Get("Cookie"), r.Header.Get("Range"))
			}
		}
		second := sending("/second", "https://down.test/x")
		second.FailoverOrigins = []string{"https://o.test/missing.sh", "https://o.test/x"}
		removed := sending("/removed", "https://o.test/missing.sh")
		removed.FailoverOrigins = []string{"https://o.test/x"}
		mirrored := sending("/mirrored", "https://o.test/x")
		mirrored.Mirrors = []catalog.Mirror{{For: []string{"CN"}, Origin: "https://cn.test/missing.sh"}}
		inChina := func(o *routing.Options) {
			o.Locate = func(*http.Request) catalog.Place { return catalog.Place{Country: "CN"} }
		}

		g := newTestGateway(t, inChina, withSmallFiles(origin), withRocket(t, catalog.Package{
			Withdrawn: []catalog.Withdrawal{{Version: "1.1", Reason: "Broken"}},
			Routes: []catalog.Route{
				sending("/", "https://o.test/install.sh"), sending("/f/*", "https://o.test/*"), sending("/down", "https://down.test/x"),
				second, removed, mirrored, sending("/v/{version}/index.yaml", "https://o.test/{version}/index.yaml"),
				sending("/dl/{version}?os={os}", "https://o.test/{version}/{os}.sh"),
			},
		}))

		const download = "binary-download package=rocket "
		g.expect(t, []exchange{
			{target: "/", headers: []string{byCurl}, want: "200 https://o.test/install.sh", events: download + "platform=linux arch=amd64 client=curl origin=o.test counted 200"},
			{method: "HEAD", target: "/", want: "200 ", events: download + "origin=o.test 200"},
			{target: "/", headers: []string{"Range: bytes=8-13"}, want: "206 o.test"},
			{target: "/f/index.yaml", want: "200 https://o.test/index.yaml"},
			{target: "/mirrored", want: "200 https://o.test/x"},
			{target: "/second", want: "200 https://o.test/x"},

			{target: "/f/large.tgz?a=b", want: "302 https://o.test/large.tgz", events: download + "origin=o.test counted 302 {a:b}"},
			{method: "POST", target: "/", want: "307 https://o.test/install.sh"},
			{target: "/", headers: []string{"Via: 1.1 tallygate"}, want: "302 https://o.test/install.sh"},

			{target: "/dl/1.1?os=linux", want: "410 # rocket 1.1 was withdrawn"},
			{target: "/v/1.1/index.yaml", want: "410 # rocket 1.1 was withdrawn"},
			{target: "/removed", want: "404 "},
			{target: "/f/missing.sh", want: "404 "},
			{target: "/f/../x", want: "404 "},
			{target: "/down", want: "503 ", events: download + "origin=down.test 503"},
		})

		for target, want := range map[string]string{"/f/a/b.sh?token=secret": "/a/b.sh", "/dl/1.2?token=secret&os=linux": "/1.2/linux.sh"} {
			if got := g.get(t, target, "Cookie: secret"); got != "200 https://o.test"+want {
				t.Errorf("%s: the origin got %s", target, got)
			}
		}
	})
}

func TestASentFileCannotRunAsAPage(t *testing.T) {
	g := newTestGateway(t, withRoutes(t, sending("/*", "https://o.test/*")), withSmallFiles(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		w.Header().Set("Set-Cookie", "session=1")
		fmt.Fprint(w, "<script>alert(1)</script>")
	}))

	for _, name := range []string{"/a.html", "/a.svg", "/a.js", "/a.json"} {
		resp := send(t, g, "GET", name, "", "Host: go.acme.com")
		assert.Equal(t, http.StatusOK, resp.StatusCode, "%s: status", name)

		for field, want := range map[string]string{
			"Content-Type": "text/plain; charset=utf-8", "X-Content-Type-Options": "nosniff",
			"Content-Security-Policy": "default-src 'none'; sandbox", "Set-Cookie": "",
		} {
			assert.Equal(t, want, resp.Header.Get(field), "%s: header %s", name, field)
		}
	}
}

func TestTheLastGoodCopyIsSentOnlyWhileTheOriginFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var status int
		var body string
		g := newTestGateway(t, withRoutes(t, sending("/", "https://o.test/x")), withSmallFiles(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}))

		for i, step := range []struct {
			after  time.Duration
			status int
			want   string
		}{
			{0, 200, "200 copy 0"},
			{smallfile.TTL / 2, 200, "200 copy 0"},
			{smallfile.TTL, 200, "200 copy 2"},
			{smallfile.TTL, 500, "200 copy 2"},
			{24 * time.Hour, 429, "200 copy 2"},
			{smallfile.TTL, 200, "200 copy 5"},
			{smallfile.TTL, 402, "200 copy 5"},
			{smallfile.TTL, 403, "404 "}, // as S3 answers for a deleted file
			{smallfile.TTL, 500, "503 "},
		} {
			time.Sleep(step.after)
			status, body = step.status, fmt.Sprint("copy ", i)
			if got := g.get(t, "/"); !strings.HasPrefix(got, step.want) {
				t.Errorf("step %d: got %q, want %q", i, got, step.want)
			}
		}
	})
}

func TestAWithdrawnFileOfAFailoverOriginIsNotSent(t *testing.T) {
	origin := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Host == "down.test" {
			w.WriteHeader(http.StatusBadGateway)
		}
		fmt.Fprint(w, r.URL.Path)
	}
	route := sending("/get", "https://down.test/1.2/rocket.tgz")
	route.FailoverOrigins = []string{"https://o.test/1.1/rocket.tgz", "https://o.test/1.0/rocket.tgz"}

	g := newTestGateway(t, withSmallFiles(origin), withRocket(t, catalog.Package{
		Withdrawn: []catalog.Withdrawal{{Version: "1.1", Reason: "Broken"}},
		Routes:    []catalog.Route{route},
	}))
	g.expect(t, []exchange{{target: "/get", want: "200 /1.0/rocket.tgz"}})
}

func TestSentFilesNoLongerCountTowardsTheLimitOfTheirOwner(t *testing.T) {
	body := make([]byte, smallfile.MaxSize)
	g := newTestGateway(t, withRoutes(t, sending("/*", "https://o.test/*")), withSmallFiles(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(body)
	}))

	for i := range 6 { // four can be sent at once
		g.expect(t, []exchange{{target: fmt.Sprintf("/%c.bin", 'a'+i), want: "200 "}})
	}
}

func TestPreviewsDoNotUseUpTheFetchesOfClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules := tableOf(t, rocketCatalog(catalog.Package{Routes: []catalog.Route{sending("/*", "https://o.test/*")}}))
		g := newTestGateway(t, withSmallFiles(func(http.ResponseWriter, *http.Request) {}), func(o *routing.Options) {
			o.Table = func() *table.Table { return rules }
		})
		previewer, err := routing.NewPreviewer(g.Gateway)
		require.NoError(t, err)

		var previews sync.WaitGroup
		defer previews.Wait()
		var refused atomic.Bool
		for i := range 1000 {
			previews.Go(func() {
				w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, fmt.Sprintf("https://go.acme.com/%d.sh", i), nil)
				previewer.Serve(w, r, rules, rules.Host("go.acme.com"), catalog.Place{})
				if w.Code == http.StatusServiceUnavailable {
					refused.Store(true)
				}
			})
		}
		synctest.Wait()
		if !refused.Load() {
			t.Fatal("the previews haven't reached their limit")
		}

		g.expect(t, []exchange{{target: "/install.sh", want: "200 "}})
	})
}
