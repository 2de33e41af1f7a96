package container

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/name"
	inprocess "github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		// The client library never closes its transport.
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"),
	)
}

// fakeHost implements images. Its keys are public names.
type fakeHost map[string]*table.Rule

func (h fakeHost) Image(publicName string) *table.Rule { return h[publicName] }

func (fakeHost) HasRoute(string) bool { return false }

func (h fakeHost) HasPrivateImages() bool {
	for _, r := range h {
		if r.Package != nil && r.Package.Image.ServeStored {
			return true
		}
	}
	return len(h.PrivateRegistries()) > 0
}

func (h fakeHost) Owner() string { return "acme" }

func (h fakeHost) PrivateRegistries() []table.PrivateRegistry {
	var list []table.PrivateRegistry
	for _, r := range h {
		if r.Package == nil || !r.Package.Image.AllowPrivatePulls {
			continue
		}
		image := r.Package.Image
		one := table.PrivateRegistry{Registry: image.Registry, TokenHost: image.TokenHost, PlainHTTP: image.PlainHTTP}
		if !slices.Contains(list, one) {
			list = append(list, one)
		}
	}
	return list
}

// rule returns the rule that serves an image.
func rule(image catalog.Image) *table.Rule {
	return &table.Rule{Kind: table.ImageRule, Package: &catalog.Package{
		ID: "1", Owner: "acme", Name: image.PublicName(), Type: catalog.Docker, Image: &image,
	}}
}

// host returns a host that serves images.
func host(list ...catalog.Image) fakeHost {
	h := make(fakeHost)
	for _, image := range list {
		h[image.PublicName()] = rule(image)
	}
	return h
}

// gateway is a running server with a Handler. It records events.
type gateway struct {
	*Handler
	*httptest.Server

	dnt atomic.Bool // treat clients as if they asked not to be tracked

	mu     sync.Mutex
	events []event.Event
}

// newGateway starts a gateway that may connect to private addresses.
func newGateway(t testing.TB, h images, opts ...func(*origin.Options)) *gateway {
	t.Helper()
	options := origin.Options{AllowPrivate: true, HeaderTimeout: time.Minute, IdleTimeout: time.Minute}
	for _, opt := range opts {
		opt(&options)
	}
	metrics := prometheus.NewRegistry()
	options.Registerer = metrics
	pool := origin.New(options)
	g := &gateway{Handler: New(Options{Origins: pool})}
	g.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.serve(w, r, h, g.recordOf(r))
	}))
	g.Config.ErrorLog = log.New(io.Discard, "", 0)
	t.Cleanup(func() {
		g.Server.Close()
		testwait.Until(t, "all connections to registries are closed", func() bool {
			pool.CloseIdle()
			return connections(t, metrics) == 0
		})
	})
	return g
}

// newImageGateway starts a registry that requires tokens, with what as acme/app:1, and a gateway that
// serves it.
func newImageGateway(t testing.TB, what remote.Taggable) (*backend, *gateway) {
	t.Helper()
	b := newBackend(t, withTokens)
	b.pushDirect(t, "acme/app:1", what)
	return b, newGateway(t, host(b.image("acme/app")))
}

// connections returns the number of open connections according to the metrics.
func connections(t testing.TB, metrics prometheus.Gatherer) float64 {
	t.Helper()
	families, err := metrics.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() == "tallygate_origin_connections" {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatal("metric tallygate_origin_connections not found")
	return 0
}

// recordOf returns a RecordFunc that records the event of r, and whether it counts.
func (g *gateway) recordOf(r *http.Request) table.RecordFunc {
	return func(rule *table.Rule, fill func(e *event.Event)) {
		if g.dnt.Load() {
			return
		}
		e := event.Event{Owner: "acme"}
		if rule.Package != nil {
			e.Package = rule.Package.Name
		}
		fill(&e)
		e.SetCountable(r, nil, e.Uncounted)
		g.mu.Lock()
		defer g.mu.Unlock()
		g.events = append(g.events, e)
	}
}

// untracked is the RecordFunc of a client that asks not to be tracked.
func untracked(*table.Rule, func(*event.Event)) {}

// takeEvents returns the events since the last call.
func (g *gateway) takeEvents() []event.Event {
	g.mu.Lock()
	defer g.mu.Unlock()
	events := g.events
	g.events = nil
	return events
}

// served removes the events of failed requests, and returns the rest.
func served(events []event.Event) []event.Event {
	return slices.DeleteFunc(events, func(e event.Event) bool { return e.Uncounted == event.Failed })
}

// countable returns the countable events.
func countable(events []event.Event) []event.Event {
	return slices.DeleteFunc(slices.Clone(events), func(e event.Event) bool { return !e.Countable })
}

// host returns the gateway's host:port.
func (g *gateway) host() string { return hostPort(g.Server) }

func hostPort(s *httptest.Server) string {
	return strings.TrimPrefix(strings.TrimPrefix(s.URL, "http://"), "https://")
}

// do sends a request over HTTP and doesn't follow redirects. header has names and values.
func (g *gateway) do(t testing.TB, method, path string, header ...string) *http.Response {
	t.Helper()
	return doWith(t, plainClient, method, g.URL+path, nil, header)
}

func doWith(t testing.TB, client *http.Client, method, url string, body io.Reader, header []string) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, body)
	require.NoError(t, err)
	for i := 0; i < len(header); i += 2 {
		req.Header.Add(header[i], header[i+1])
	}
	resp, err := client.Do(req)
	require.NoError(t, err)
	return resp
}

var plainClient = &http.Client{
	Transport:     &http.Transport{DisableCompression: true, DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// text returns the body of a response, and closes it.
func text(t testing.TB, resp *http.Response) string {
	t.Helper()
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(body)
}

// backend is a registry in this process. It records requests.
type backend struct {
	*httptest.Server
	open http.Handler // the registry without its middleware

	tokens   atomic.Int64  // number of token requests
	lifetime time.Duration // of new tokens
	valid    sync.Map      // token → expiry
	mu       sync.Mutex
	requests []*http.Request
}

// newBackend starts a registry behind middleware, of which the last is called first.
func newBackend(t testing.TB, wrap ...func(b *backend, next http.Handler) http.Handler) *backend {
	t.Helper()
	b := &backend{lifetime: time.Hour}
	b.open = withNextLink(inprocess.New(inprocess.Logger(log.New(io.Discard, "", 0)), inprocess.WithReferrersSupport(true)))
	handler := b.open
	for _, w := range wrap {
		handler = w(b, handler)
	}
	b.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.mu.Lock()
		b.requests = append(b.requests, r.Clone(context.Background()))
		b.mu.Unlock()
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(b.Close)
	return b
}

// withNextLink adds the link to the next page of tags, which the registry library omits.
func withNextLink(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/tags/list") && r.FormValue("n") == "1" && r.FormValue("last") == "" {
			w.Header().Set("Link", "<"+r.URL.Path+"?n="+r.FormValue("n")+`&last=x>; rel="next"`)
		}
		next.ServeHTTP(w, r)
	})
}

func (b *backend) host() string { return hostPort(b.Server) }

// image returns an image that the gateway serves under its repository's name.
func (b *backend) image(repository string) catalog.Image {
	return catalog.Image{Registry: b.host(), Repository: repository, PlainHTTP: true}
}

// takeRequests returns the requests since the last call.
func (b *backend) takeRequests() []*http.Request {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := b.requests
	b.requests = nil
	return list
}

// withTokens requires Bearer tokens, and issues them to anyone.
func withTokens(b *backend, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/token" {
			b.serveToken(w, r)
			return
		}
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		expiry, ok := b.valid.Load(token)
		if ok && time.Now().Before(expiry.(time.Time)) {
			next.ServeHTTP(w, r)
			return
		}
		reason := ""
		if token != "" {
			reason = `,error="invalid_token"`
		}
		w.Header().Set("Www-Authenticate", `Bearer realm="`+b.URL+`/token",service="test.registry",scope="repository:x:pull"`+reason)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = io.WriteString(w, `{"errors":[{"code":"UNAUTHORIZED","message":"authentication required","detail":[{"Name":"acme/app"}]}]}`)
	})
}

func (b *backend) serveToken(w http.ResponseWriter, r *http.Request) {
	b.tokens.Add(1)
	if r.FormValue("service") != "test.registry" || !strings.HasSuffix(r.FormValue("scope"), ":pull") || r.Header.Get("Authorization") != "" {
		http.Error(w, "unexpected token request", http.StatusTeapot)
		return
	}
	value := fmt.Sprint("token-", tokenCount.Add(1))
	b.valid.Store(value, time.Now().Add(b.lifetime))
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, `{"token":"`+value+`","expires_in":3600}`)
}

var tokenCount atomic.Int64

// withCDN redirects requests for blobs to a signed URL at cdn.
func withCDN(cdn string) func(*backend, http.Handler) http.Handler {
	return func(_ *backend, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if readOnly(r.Method) && strings.Contains(r.URL.Path, "/blobs/") {
				w.Header().Set("Location", cdn+r.URL.Path+signature)
				w.WriteHeader(http.StatusTemporaryRedirect)
				return
			}
			next.ServeHTTP(w, r)
		})
	}
}

// signature is a query that changes if a URL is parsed and encoded again.
const signature = "?X-Sig=a%2Fb+c==&X-Odd=%7e~&x=%2b"

// push pushes an image or index to a registry.
func push(t testing.TB, to string, what remote.Taggable, opts ...remote.Option) {
	t.Helper()
	ref, err := name.ParseReference(to, name.Insecure)
	require.NoError(t, err)
	opts = append(opts, remote.WithContext(t.Context()))
	switch what := what.(type) {
	case v1.ImageIndex:
		err = remote.WriteIndex(ref, what, opts...)
	case v1.Image:
		err = remote.Write(ref, what, opts...)
	}
	require.NoError(t, err)
}

// pushDirect pushes an image or index, bypassing the registry's middleware.
func (b *backend) pushDirect(t testing.TB, repository string, what remote.Taggable) {
	t.Helper()
	push(t, "registry.test/"+repository, what, remote.WithTransport(roundTrip(func(r *http.Request) (*http.Response, error) {
		w, served := httptest.NewRecorder(), r.Clone(r.Context())
		served.Body = cmp.Or(r.Body, io.ReadCloser(http.NoBody))
		b.open.ServeHTTP(w, served)
		resp := w.Result()
		resp.Request = r
		return resp, nil
	})))
}

// image returns a small random image.
func image(t testing.TB) v1.Image {
	t.Helper()
	img, err := random.Image(2048, 2)
	require.NoError(t, err)
	return mutate.MediaType(img, types.DockerManifestSchema2)
}

// index returns an image index with two platforms and an attestation.
func index(t testing.TB) v1.ImageIndex {
	t.Helper()
	adds := make([]mutate.IndexAddendum, 0, 3)
	for _, platform := range []v1.Platform{
		{OS: "linux", Architecture: "amd64"},
		{OS: "linux", Architecture: "arm64", Variant: "v8"},
		{OS: "unknown", Architecture: "unknown"},
	} {
		adds = append(adds, mutate.IndexAddendum{Add: image(t), Platform: &platform})
	}
	return mutate.IndexMediaType(mutate.AppendManifests(empty.Index, adds...), types.OCIImageIndex)
}

// digest returns the digest of an image or index.
func digest(t testing.TB, of interface{ Digest() (v1.Hash, error) }) string {
	t.Helper()
	h, err := of.Digest()
	require.NoError(t, err)
	return h.String()
}

// pull pulls an image through the gateway for linux/arm64, with config and layers, and
// returns its digest.
func (g *gateway) pull(t testing.TB, reference string, opts ...crane.Option) string {
	t.Helper()
	opts = append(opts, crane.Insecure, crane.WithPlatform(&v1.Platform{OS: "linux", Architecture: "arm64"}), crane.WithContext(t.Context()))
	img, err := crane.Pull(g.host()+"/"+reference, opts...)
	if err != nil {
		t.Fatalf("pull: %v", err)
	}
	layers, err := img.Layers()
	if err != nil {
		t.Fatalf("layers: %v", err)
	}
	if _, err := img.ConfigFile(); err != nil {
		t.Fatalf("config: %v", err)
	}
	for _, layer := range layers {
		body, err := layer.Compressed() // the library checks the digest
		if err != nil {
			t.Fatalf("layer: %v", err)
		}
		if _, err := io.Copy(io.Discard, body); err != nil {
			t.Fatalf("layer: %v", err)
		}
		_ = body.Close()
	}
	return digest(t, img)
}

// childOf returns the digest of the index's image for linux/arm64.
func childOf(t testing.TB, idx v1.ImageIndex) string {
	t.Helper()
	m, err := idx.IndexManifest()
	require.NoError(t, err)
	return m.Manifests[1].Digest.String()
}
