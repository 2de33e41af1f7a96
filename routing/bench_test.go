package routing_test

import (
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/destination"
	"github.com/tallygate/tallygate/routing/routingtest"
)

// discardWriter is a ResponseWriter that keeps only the status.
type discardWriter struct {
	header http.Header
	status int
}

func (w *discardWriter) Header() http.Header         { return w.header }
func (w *discardWriter) Write(b []byte) (int, error) { return len(b), nil }
func (w *discardWriter) WriteHeader(status int)      { w.status = status }

func benchRequest() *http.Request {
	r, err := http.NewRequest(http.MethodGet, "http://acme.gateway."+base+"/files/1.10/skates-linux-amd64.tar.gz", nil)
	if err != nil {
		panic(err)
	}
	r.RequestURI = "/files/1.10/skates-linux-amd64.tar.gz"
	r.RemoteAddr = "203.0.113.9:4711"
	r.Header = http.Header{"User-Agent": {"curl/8.5.0"}, "Accept": {"*/*"}}
	return r
}

func bench(b *testing.B, h http.Handler) {
	r := benchRequest()
	w := &discardWriter{header: http.Header{}}
	b.ReportAllocs()
	for b.Loop() {
		clear(w.header)
		h.ServeHTTP(w, r)
	}
	if w.status != http.StatusFound {
		b.Fatalf("got status %d, want 302", w.status)
	}
}

// benchGateway returns a gateway with a real table and client recognition. Its recorder costs nothing, so
// that the gateway's own cost shows.
func benchGateway(tb testing.TB) *routing.Gateway {
	opts := routingtest.Options(tb, tableOf(tb, testCatalog()))
	opts.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	opts.Node = "node-1"
	opts.Region = "eu"
	opts.Destinations = destination.New(routingtest.Transport(func(http.ResponseWriter, *http.Request) {}))

	g, err := routing.New(opts)
	require.NoError(tb, err)

	// Let the verdict be known.
	g.ServeHTTP(&discardWriter{header: http.Header{}}, benchRequest())
	require.NoError(tb, opts.Destinations.Close(tb.Context()))
	return g
}

// BenchmarkRedirect serves the redirect of a file route, without the network. Compare it with
// BenchmarkBare to see what the gateway adds to net/http.
func BenchmarkRedirect(b *testing.B) { bench(b, benchGateway(b)) }

// BenchmarkCollect collects an event from a request's body, without the network and a recorder.
func BenchmarkCollect(b *testing.B) {
	g := benchGateway(b)
	r := benchRequest()
	r.Method, r.RequestURI = http.MethodPost, "/collect/app"
	body := strings.NewReader(`{"action":"launch","$version":"1.2","platform":"linux"}`)
	r.Body = io.NopCloser(body)
	w := &discardWriter{header: http.Header{}}
	b.ReportAllocs()
	for b.Loop() {
		clear(w.header)
		body.Seek(0, io.SeekStart)
		g.ServeHTTP(w, r)
	}
	if w.status != http.StatusOK {
		b.Fatalf("got status %d, want 200", w.status)
	}
}

// BenchmarkBare measures a handler that only writes the same response.
func BenchmarkBare(b *testing.B) {
	cacheControl, plain, anyOrigin := []string{"no-store"}, []string{"text/plain; charset=utf-8"}, []string{"*"}
	notice := []byte("This address redirects (curl follows with -L): https://origin.example/linux-amd64/skates-1.10.tar.gz\n")
	bench(b, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		h := w.Header()
		h["Location"] = []string{"https://origin.example/linux-amd64/skates-1.10.tar.gz"}
		h["Cache-Control"], h["Content-Type"], h["Access-Control-Allow-Origin"] = cacheControl, plain, anyOrigin
		w.WriteHeader(http.StatusFound)
		_, _ = w.Write(notice)
	}))
}

// A redirect should allocate only the Location and its header value.
func TestRedirectAllocations(t *testing.T) {
	if underRace {
		t.Skip("sync.Pool drops objects at random under the race detector")
	}
	g := benchGateway(t)
	r := benchRequest()
	w := &discardWriter{header: http.Header{}}
	serve := func() {
		clear(w.header)
		g.ServeHTTP(w, r)
	}
	serve()
	if n := testing.AllocsPerRun(200, serve); n > 2 {
		t.Errorf("got %v allocations, want at most 2", n)
	}
}

func TestCatchAllAllocatesNoMoreNextToAnInstaller(t *testing.T) {
	if underRace {
		t.Skip("sync.Pool drops objects at random under the race detector")
	}

	g, err := routing.New(routingtest.Options(t, tableOf(t, rocketCatalog(catalog.Package{
		Installer: &catalog.Installer{Main: new(false)},
		Routes:    []catalog.Route{{IncomingPath: "/*", OutgoingURL: new("https://old.test/*")}},
	}))))
	require.NoError(t, err)

	allocations := func(path string) float64 {
		r := benchRequest()
		r.Host, r.URL.Path, r.RequestURI = "go.acme.com", path, path
		w := &discardWriter{header: http.Header{}}
		n := testing.AllocsPerRun(200, func() {
			clear(w.header)
			g.ServeHTTP(w, r)
		})
		if w.status != http.StatusFound {
			t.Fatalf("%s: got status %d, want 302", path, w.status)
		}
		return n
	}

	want := allocations("/other.sh")
	for _, path := range []string{"/install.sh", "/install/anvil.sh", "/apt/key.sh"} {
		if got := allocations(path); got > want {
			t.Errorf("%s: got %v allocations, want at most %v", path, got, want)
		}
	}
}
