package soak

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// faults are the possible faults. Each function ends the fault before it returns.
var faults = []struct {
	name string
	do   func(c *testCluster, r *rand.Rand)
}{
	{"node killed", func(c *testCluster, r *rand.Rand) {
		n := c.restartable(r)
		n.Kill()
		pause(r)
		n.Start()
	}},
	{"node restarted", func(c *testCluster, r *rand.Rand) {
		n := c.restartable(r)
		n.Stop()
		n.Start()
	}},
	{"node paused", func(c *testCluster, r *rand.Rand) {
		n := c.nodes[r.IntN(len(c.nodes))]
		n.Pause()
		pause(r)
		n.Resume()
	}},
	{"region isolated", func(c *testCluster, r *rand.Rand) {
		region := c.nodes[r.IntN(len(c.nodes))].region
		c.wan.Isolate(region, true)
		pause(r)
		c.wan.Isolate(region, false)
	}},
	{"disk full", func(c *testCluster, r *rand.Rand) {
		free := harness.FillDisk(c.t, c.nodes[2].Dir)
		pause(r)
		free()
	}},
	{"origin down", func(c *testCluster, r *rand.Rand) {
		c.origin.stop()
		pause(r)
		c.origin.start()
	}},
	{"registry hanging", func(c *testCluster, r *rand.Rand) {
		c.registry.hang(true)
		pause(r)
		c.registry.hang(false)
	}},
}

// pause waits 5 to 15 seconds.
func pause(r *rand.Rand) { time.Sleep(time.Duration(5+r.IntN(10)) * time.Second) }

// restartable returns any node but the first, whose resources are checked.
func (c *testCluster) restartable(r *rand.Rand) *node { return c.nodes[1+r.IntN(len(c.nodes)-1)] }

// testServer is a web server that can stop or hang.
type testServer struct {
	t       *testing.T
	address string
	handler http.HandlerFunc
	server  *http.Server

	mu   sync.Mutex
	hung chan struct{} // closed when it stops hanging; nil if it doesn't hang
}

func startServer(t *testing.T, address string, handler http.HandlerFunc) *testServer {
	t.Helper()
	s := &testServer{t: t, address: address, handler: handler}
	s.start()
	t.Cleanup(func() { s.hang(false); s.stop() })
	return s
}

func (s *testServer) start() {
	l, err := net.Listen("tcp", s.address)
	require.NoError(s.t, err)
	s.server = &http.Server{Handler: s}
	go s.server.Serve(l)
}

func (s *testServer) stop() { s.server.Close() }

func (s *testServer) hang(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case on:
		s.hung = make(chan struct{})
	case s.hung != nil:
		close(s.hung)
		s.hung = nil
	}
}

func (s *testServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	hung := s.hung
	s.mu.Unlock()
	if hung != nil {
		select {
		case <-hung:
		case <-r.Context().Done():
			return
		}
	}
	s.handler(w, r)
}

func serveFiles(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.Path) }

// blob is the registry's only blob.
var (
	blob       = strings.Repeat("layer", 20_000)
	blobDigest = fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(blob)))
)

// serveRegistry is a registry that neither allows anonymous access nor offers tokens, so the
// gateway proxies its images.
func serveRegistry(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/v2/":
		w.WriteHeader(http.StatusForbidden)
	case strings.Contains(r.URL.Path, "/blobs/"):
		fmt.Fprint(w, blob)
	default:
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		fmt.Fprint(w, `{"schemaVersion":2}`)
	}
}
