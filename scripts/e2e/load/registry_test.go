package load

import (
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// registry is a registry in the test process. It gives tokens to anyone and redirects blobs to
// storage.
type registry struct {
	*httptest.Server
	storage *httptest.Server

	lifetime        time.Duration // of tokens
	manifestLimit   int64         // number of manifest requests before it responds with 429; 0: no limit
	blobSize        int64         // size of blobs that it serves itself; 0: blobs are redirected
	manifests       map[string]storedManifest
	blobs           map[string][]byte
	tokens          sync.Map // expiry by token
	tokenRequests   atomic.Int64
	manifestGets    atomic.Int64
	rejected        atomic.Int64 // responses with 429
	connections     atomic.Int64
	peakConnections atomic.Int64 // highest number of concurrent connections
}

type storedManifest struct {
	mediaType, digest string
	body              []byte
}

func newRegistry(t *testing.T, change func(*registry)) *registry {
	t.Helper()
	r := &registry{lifetime: 5 * time.Minute, manifests: map[string]storedManifest{}, blobs: map[string][]byte{}}
	change(r)
	r.storage = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Write(r.blobs[strings.TrimPrefix(q.URL.Path, "/")])
	}))
	t.Cleanup(r.storage.Close)
	r.Server = httptest.NewUnstartedServer(r)
	r.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		switch s {
		case http.StateNew:
			now := r.connections.Add(1)
			for {
				peak := r.peakConnections.Load()
				if now <= peak || r.peakConnections.CompareAndSwap(peak, now) {
					return
				}
			}
		case http.StateClosed, http.StateHijacked:
			r.connections.Add(-1)
		}
	}
	r.Start()
	t.Cleanup(r.Close)
	return r
}

// add adds an image for two platforms and returns the digest of its index.
func (r *registry) add(t *testing.T, repository, tag string) string {
	t.Helper()
	index := harness.NewIndex(t, harness.OCIFormat)
	raw, err := index.RawManifest()
	require.NoError(t, err)
	media, err := index.MediaType()
	require.NoError(t, err)
	s := storedManifest{string(media), harness.DigestOf(raw), raw}
	r.manifests[repository+":"+tag], r.manifests[repository+":"+s.digest] = s, s
	manifest, err := index.IndexManifest()
	require.NoError(t, err)
	for _, child := range manifest.Manifests {
		img, err := index.Image(child.Digest)
		require.NoError(t, err)
		raw, err := img.RawManifest()
		require.NoError(t, err)
		r.manifests[repository+":"+child.Digest.String()] = storedManifest{string(child.MediaType), child.Digest.String(), raw}
		r.addBlobs(t, img)
	}
	return s.digest
}

func (r *registry) addBlobs(t *testing.T, img v1.Image) {
	t.Helper()
	config, err := img.RawConfigFile()
	require.NoError(t, err)
	r.blobs[harness.DigestOf(config)] = config
	layers, err := img.Layers()
	require.NoError(t, err)
	for _, layer := range layers {
		body, err := layer.Compressed()
		require.NoError(t, err)
		b, err := io.ReadAll(body)
		require.NoError(t, err)
		r.blobs[harness.DigestOf(b)] = b
	}
}

func (r *registry) host() string { return strings.TrimPrefix(r.URL, "http://") }

func (r *registry) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if q.URL.Path == "/token" {
		r.tokenRequests.Add(1)
		token := rand.Text()
		r.tokens.Store(token, time.Now().Add(r.lifetime))
		fmt.Fprintf(w, `{"token":%q,"expires_in":%d}`, token, int(r.lifetime.Seconds()))
		return
	}
	expiry, known := r.tokens.Load(strings.TrimPrefix(q.Header.Get("Authorization"), "Bearer "))
	if !known || time.Now().After(expiry.(time.Time)) {
		w.Header().Set("Www-Authenticate", `Bearer realm="`+r.URL+`/token",service="load"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	path := strings.TrimPrefix(q.URL.Path, "/v2/")
	if repository, reference, ok := strings.Cut(path, "/manifests/"); ok {
		r.serveManifest(w, q, repository+":"+reference)
		return
	}
	_, digest, _ := strings.Cut(path, "/blobs/")
	if r.blobSize > 0 {
		w.Header().Set("Content-Length", strconv.FormatInt(r.blobSize, 10))
		io.CopyN(w, zeros{}, r.blobSize)
		return
	}
	http.Redirect(w, q, r.storage.URL+"/"+digest, http.StatusTemporaryRedirect)
}

func (r *registry) serveManifest(w http.ResponseWriter, q *http.Request, key string) {
	if q.Method == http.MethodGet {
		if n := r.manifestGets.Add(1); r.manifestLimit > 0 && n > r.manifestLimit {
			r.rejected.Add(1)
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
	}
	s, ok := r.manifests[key]
	if !ok {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", s.mediaType)
	w.Header().Set("Docker-Content-Digest", s.digest)
	w.Header().Set("Content-Length", strconv.Itoa(len(s.body)))
	if q.Method == http.MethodGet {
		w.Write(s.body)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
