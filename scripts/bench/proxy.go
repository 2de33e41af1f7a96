package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// blobSize is a typical size of an image layer, in bytes.
const blobSize = 32 << 20

// serveRegistry serves a registry without authentication and redirects, with one image of one
// layer.
func serveRegistry(address string) error {
	blob := make([]byte, blobSize)
	layer := fmt.Sprintf("sha256:%x", sha256.Sum256(blob))
	config := []byte(`{"architecture":"amd64","os":"linux"}`)
	manifest := fmt.Appendf(nil, `{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json",`+
		`"config":{"mediaType":"application/vnd.oci.image.config.v1+json","digest":"sha256:%x","size":%d},`+
		`"layers":[{"mediaType":"application/vnd.oci.image.layer.v1.tar","digest":"%s","size":%d}]}`,
		sha256.Sum256(config), len(config), layer, blobSize)
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256(manifest))
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v2/{$}", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("GET /v2/rocket/manifests/{reference}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		w.Header().Set("Docker-Content-Digest", digest)
		w.Header().Set("Content-Length", strconv.Itoa(len(manifest)))
		_, _ = w.Write(manifest)
	})
	mux.HandleFunc("GET /v2/rocket/blobs/{digest}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Docker-Content-Digest", layer)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(blob))
	})
	return listenAndPrint(address, "", mux)
}

// serveReverse serves the proxy to compare with, which is only httputil.ReverseProxy.
func serveReverse(address, to string) error {
	origin, err := url.Parse(to)
	if err != nil {
		return err
	}
	proxy := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(origin) },
		Transport: &http.Transport{MaxIdleConnsPerHost: 256, DisableCompression: true},
	}
	return listenAndPrint(address, "", proxy)
}

// listenAndPrint prints its address and serves h.
func listenAndPrint(address, certificates string, h http.Handler) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	fmt.Println(l.Addr())
	if certificates != "" {
		return http.ServeTLS(l, h, filepath.Join(certificates, certificateFile), filepath.Join(certificates, keyFile))
	}
	return http.Serve(l, h)
}

// startSelf starts this program as a server on a core.
func startSelf(core int, args ...string) (*process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &process{cmd: pinned(core, self, args...)}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	buf := make([]byte, 64)
	k, err := out.Read(buf)
	if err != nil {
		p.stop()
		return nil, err
	}
	p.Gateway = strings.TrimSpace(string(buf[:k]))
	return p, nil
}

// proxies compares pulls through the gateway with pulls through a plain reverse proxy, from the
// same registry.
func (b *bench) proxies() error {
	registry, err := startSelf(1, "-registry", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer registry.stop()
	reverse, err := startSelf(0, "-reverse", "127.0.0.1:0", "-to", "http://"+registry.Gateway)
	if err != nil {
		return err
	}
	defer reverse.stop()
	node, err := startNode(b.binary, 1, "--no-analytics", "--allow-private-origins")
	if err != nil {
		return err
	}
	defer node.stop()
	images := fmt.Sprintf("owner: acme\npackages: [{name: rocket, type: docker, backend_registry: %q, repository_name: rocket, domains: [get.acme.test], always_proxy: true, plain_http: true}]\n", registry.Gateway)
	if err := node.apply(images); err != nil {
		return err
	}

	const path = "/v2/rocket/manifests/1.2"
	var rounds []pair
	var ours, theirs sample
	for range b.rounds {
		if theirs, err = load(reverse, path, "", b.duration); err != nil {
			return err
		}
		if ours, err = load(node, path, "", b.duration); err != nil {
			return err
		}
		if ours.Errors+theirs.Errors > 0 {
			return fmt.Errorf("manifests: %d and %d requests failed", ours.Errors, theirs.Errors)
		}
		rounds = append(rounds, pair{ours, theirs})
	}

	m := medianPair(rounds)
	fmt.Printf("manifests by tag, compared with a reverse proxy: %.0f/s and %.0f/s, wall ratio %.2f; CPU per request %v and %v, ratio %.2f\n",
		m.ours.PerSecond, m.theirs.PerSecond, m.rateRatio(), m.ours.CPU, m.theirs.CPU, m.cpuRatio())

	blob := fmt.Sprintf("/v2/rocket/blobs/sha256:%x", sha256.Sum256(make([]byte, blobSize)))
	rounds = nil
	var mine, other float64
	for range b.rounds {
		if other, err = stream(reverse, blob, b.duration); err != nil {
			return err
		}
		if mine, err = stream(node, blob, b.duration); err != nil {
			return err
		}
		rounds = append(rounds, pair{sample{PerSecond: mine}, sample{PerSecond: other}})
	}
	memory, err := node.resident()
	if err != nil {
		return err
	}

	m = medianPair(rounds)
	fmt.Printf("blobs of %d MiB, 8 concurrent downloads: %.0f MB/s and %.0f MB/s, ratio %.2f; %.0f MB resident\n",
		blobSize>>20, m.ours.PerSecond/1e6, m.theirs.PerSecond/1e6, m.rateRatio(), float64(memory)/1e6)
	return nil
}

// stream downloads a path with eight clients for some time and returns the bytes per second.
func stream(p *process, path string, duration time.Duration) (float64, error) {
	type result struct {
		bytes int64
		err   error
	}
	results := make(chan result)
	start := time.Now()
	for range 8 {
		go func() {
			var r result
			for r.err == nil && time.Since(start) < duration {
				var n int64
				n, r.err = fetch("http://"+p.Gateway+path, "get.acme.test")
				r.bytes += n
			}
			results <- r
		}()
	}
	var total int64
	var failed error
	for range 8 {
		r := <-results
		total += r.bytes
		if r.err != nil {
			failed = r.err
		}
	}
	return float64(total) / time.Since(start).Seconds(), failed
}

func fetch(url, host string) (int64, error) {
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	req.Host = host
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("%s: %s", url, resp.Status)
	}
	return io.Copy(io.Discard, resp.Body)
}
