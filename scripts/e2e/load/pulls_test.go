package load

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// clientPool is a set of clients of one node.
type clientPool struct {
	node       *harness.Node
	url, host  string       // of the gateway, and the Host header
	client     *http.Client // for the gateway
	blobs      *http.Client // for the registry's storage
	failed     atomic.Int64
	firstError atomic.Value // message of the first failed request
}

func newClientPool(t *testing.T, n *harness.Node, connections int) *clientPool {
	t.Helper()
	gateway := &http.Transport{MaxIdleConnsPerHost: connections, MaxConnsPerHost: connections, DisableCompression: true}
	storage := &http.Transport{MaxConnsPerHost: 256, MaxIdleConnsPerHost: 256}
	t.Cleanup(gateway.CloseIdleConnections)
	t.Cleanup(storage.CloseIdleConnections)
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &clientPool{
		node:   n,
		url:    "http://" + n.Gateway,
		host:   "localhost",
		client: &http.Client{Transport: gateway, CheckRedirect: noRedirects},
		blobs:  &http.Client{Transport: storage},
	}
}

// get requests a path from the gateway and follows a redirect. agent is the client's User-Agent.
func (c *clientPool) get(path, agent string) ([]byte, error) {
	req, err := http.NewRequest(http.MethodGet, c.url+path, nil)
	if err != nil {
		return nil, err
	}
	req.Host = c.host
	req.Header.Set("User-Agent", agent)
	req.Header.Set("Accept", "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json")
	resp, err := c.client.Do(req)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	switch {
	case err != nil:
		return nil, err
	case resp.StatusCode == http.StatusTemporaryRedirect:
		resp, err := c.blobs.Get(resp.Header.Get("Location"))
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		return io.ReadAll(resp.Body)
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("GET %s: %s %s", path, resp.Status, body)
	}
	return body, nil
}

// manifest has the fields of an index or a manifest that clients need.
type manifest struct {
	Manifests []descriptor
	Config    descriptor
	Layers    []descriptor
}

type descriptor struct{ Digest string }

func (c *clientPool) manifest(repository, reference, agent string) (m manifest, err error) {
	body, err := c.get("/v2/"+repository+"/manifests/"+reference, agent)
	if err == nil {
		err = json.Unmarshal(body, &m)
	}
	return m, err
}

// pull pulls an image for one platform, with or without its blobs.
func (c *clientPool) pull(repository, tag, agent string, blobs bool) error {
	index, err := c.manifest(repository, tag, agent)
	if err != nil {
		return err
	}
	m, err := c.manifest(repository, index.Manifests[0].Digest, agent)
	if err != nil || !blobs {
		return err
	}
	for _, d := range append(m.Layers, m.Config) {
		body, err := c.get("/v2/"+repository+"/blobs/"+d.Digest, agent)
		if err != nil {
			return err
		}
		if got := harness.DigestOf(body); got != d.Digest {
			return fmt.Errorf("blob %s has digest %s", d.Digest, got)
		}
	}
	return nil
}

// runConcurrently calls do n times from several workers and returns the duration.
func (c *clientPool) runConcurrently(t *testing.T, n, workers int, do func(i int) error) time.Duration {
	t.Helper()
	var wg sync.WaitGroup
	var next atomic.Int64
	ready := make(chan struct{})
	for range workers {
		wg.Go(func() {
			<-ready
			for i := next.Add(1); i <= int64(n); i = next.Add(1) {
				if err := do(int(i)); err != nil {
					c.failed.Add(1)
					c.firstError.CompareAndSwap(nil, err.Error())
				}
			}
		})
	}
	start := time.Now()
	close(ready)
	wg.Wait()
	if n := c.failed.Load(); n > 0 {
		t.Errorf("%d requests failed, the first with: %s", n, c.firstError.Load())
	}
	return time.Since(start)
}

// applyCatalog creates packages for the repositories of a registry.
func applyCatalog(n *harness.Node, r *registry, repositories ...string) {
	var catalog strings.Builder
	catalog.WriteString("organizations: [{name: acme}]\npackages:\n")
	for _, repository := range repositories {
		fmt.Fprintf(&catalog, "  - {owner: acme, name: %s, type: docker, backend_registry: %q, repository_name: %s, plain_http: true, domains: [localhost]}\n",
			strings.ReplaceAll(repository, "/", "-"), r.host(), repository)
	}
	n.Apply(catalog.String())
}

// When thousands of clients pull one image at the same time, the registry gets one token request,
// one request for each manifest and a limited number of connections. Every client gets the whole
// image.
func TestConcurrentPullsShareRegistryRequests(t *testing.T) {
	pulls := scale(500, 5000)
	r := newRegistry(t, func(r *registry) { r.lifetime = time.Minute })
	r.add(t, "acme/app", "1.2")
	n := harness.StartNode(t)
	applyCatalog(n, r, "acme/app")
	c := newClientPool(t, n, pulls)
	took := c.runConcurrently(t, pulls, pulls, func(i int) error { return c.pull("acme/app", "1.2", fmt.Sprintf("client/%d", i), true) })
	t.Logf("%d concurrent pulls in %v: %d tokens, %d manifest requests, up to %d connections; node used up to %d MiB",
		pulls, took.Round(time.Millisecond), r.tokenRequests.Load(), r.manifestGets.Load(), r.peakConnections.Load(), n.PeakMemory()>>20)
	// The gateway replaces a token after nine tenths of its lifetime.
	if most := 1 + int64(took/(r.lifetime*9/10)); r.tokenRequests.Load() > most {
		t.Errorf("%d tokens were requested in %v; each is valid for %v", r.tokenRequests.Load(), took, r.lifetime)
	}
	if got := r.manifestGets.Load(); got > 2 {
		t.Errorf("%d manifest requests, want at most 2", got)
	}
	if got := r.peakConnections.Load(); got > maxConnections {
		t.Errorf("the registry had %d concurrent connections", got)
	}
	n.AwaitEvents()
	if got := n.Count("select count(*) from events where counted"); got != pulls {
		t.Errorf("%d pulls counted, want %d", got, pulls)
	}
	if got := n.Count("select count(*) from events where counted and version = '1.2'"); got != pulls {
		t.Errorf("%d pulls have a version, want %d", got, pulls)
	}
}

// maxConnections is the gateway's limit of 512 connections to a registry, plus some that the
// gateway has closed and the registry hasn't noticed yet.
const maxConnections = 512 + 512/8

// A registry that allows 100 manifest requests per address is enough for any number of pulls.
func TestManyPullsWithARegistryLimit(t *testing.T) {
	pulls, images := scale(1000, 10_000), 30
	r := newRegistry(t, func(r *registry) { r.manifestLimit = 100 })
	var repositories []string
	for i := range images {
		repositories = append(repositories, fmt.Sprintf("acme/app-%d", i))
		r.add(t, repositories[i], "1.2")
	}
	n := harness.StartNode(t)
	applyCatalog(n, r, repositories...)
	c := newClientPool(t, n, 100)
	took := c.runConcurrently(t, pulls, 100, func(i int) error {
		return c.pull(repositories[i%images], "1.2", fmt.Sprintf("client/%d", i), false)
	})
	t.Logf("%d pulls of %d images in %v: %d manifest requests, %d rejected", pulls, images, took.Round(time.Millisecond), r.manifestGets.Load(), r.rejected.Load())
	if r.rejected.Load() > 0 {
		t.Errorf("%d requests exceeded the registry's limit", r.rejected.Load())
	}
	n.AwaitEvents()
	if got := n.Count("select count(*) from events where counted"); got != pulls {
		t.Errorf("%d pulls counted, want %d", got, pulls)
	}
}

// Blobs that the registry doesn't redirect pass through the node, which must not hold them in
// memory.
func TestProxiedBlobsAreNotHeldInMemory(t *testing.T) {
	streams := scale(10, 100)
	const size = 100 << 20
	r := newRegistry(t, func(r *registry) { r.blobSize = size })
	n := harness.StartNodeWith(t, harness.NodeOptions{Env: []string{"GOMEMLIMIT=256MiB"}})
	applyCatalog(n, r, "acme/app")
	c := newClientPool(t, n, streams)
	before := n.PeakMemory()
	took := c.runConcurrently(t, streams, streams, func(i int) error {
		req, err := http.NewRequest(http.MethodGet, "http://"+n.Gateway+"/v2/acme/app/blobs/"+harness.DigestOf(fmt.Append(nil, i)), nil)
		if err != nil {
			return err
		}
		req.Host = "localhost"
		resp, err := c.client.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		got, err := io.Copy(io.Discard, resp.Body)
		if err == nil && (resp.StatusCode != http.StatusOK || got != size) {
			err = fmt.Errorf("%s, %d bytes", resp.Status, got)
		}
		return err
	})
	after := n.PeakMemory()
	t.Logf("%d × 100 MiB in %v, %.0f MiB/s: node used up to %d MiB, %d MiB before", streams, took.Round(time.Millisecond),
		float64(streams)*100/took.Seconds(), after>>20, before>>20)
	assert.LessOrEqual(t, after, int64(maxResident), "the node's peak memory in bytes")
	assert.LessOrEqual(t, after-before, int64(maxGrowth), "growth of the node's peak memory in bytes")
}

// Memory limits for a node that proxies blobs. Go's memory limit is 256 MiB, without the database.
// 100 blobs held in memory would be 10 GiB.
const (
	maxResident = 512 << 20
	maxGrowth   = 128 << 20
)
