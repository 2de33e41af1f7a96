package e2e

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// recordingRegistry accepts any request and records everything that it receives, so that a smuggled
// request would show up.
type recordingRegistry struct {
	address string

	mu     sync.Mutex
	buffer bytes.Buffer
}

func startRecordingRegistry(t *testing.T) *recordingRegistry {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	r := &recordingRegistry{address: l.Addr().String()}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go r.serve(conn)
		}
	}()
	return r
}

func (r *recordingRegistry) serve(conn net.Conn) {
	defer conn.Close()
	reader := bufio.NewReader(io.TeeReader(conn, r))
	for {
		req, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		const manifest = `{"schemaVersion":2}`
		answer := fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Type: application/vnd.oci.image.manifest.v1+json\r\nContent-Length: %d\r\n\r\n%s", len(manifest), manifest)
		if req.URL.Path == "/v2/" {
			answer = "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n" // no authentication challenge
		}
		if _, err := io.WriteString(conn, answer); err != nil {
			return
		}
	}
}

func (r *recordingRegistry) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.buffer.Write(p)
}

func (r *recordingRegistry) received() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.buffer.String()
}

func hostileCatalog(registry string) string {
	return filesCatalog("https://origin.example") + fmt.Sprintf(`
  - {owner: acme, name: app, type: docker, backend_registry: %q, repository_name: acme/app, plain_http: true, domains: [get.acme.test]}
`, registry)
}

// sendRaw sends bytes over a new connection and returns everything received until the server closes
// it.
func sendRaw(t *testing.T, address, request string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(harness.Patience)))
	_, _ = io.WriteString(conn, request) // the server may close the connection early
	answer, err := io.ReadAll(conn)
	if os.IsTimeout(err) {
		t.Errorf("the connection is still open after %.200q", answer)
	}
	return string(answer)
}

// TestHostileRequests sends invalid requests, and valid ones that proxies interpret differently.
// The node must send exactly one response and close the connection.
func TestHostileRequests(t *testing.T) {
	t.Parallel()
	registry := startRecordingRegistry(t)
	const token = "hostile-0123456789abcdef"
	n := harness.StartNodeWith(t, harness.NodeOptions{Env: []string{"TALLYGATE_ADMIN_TOKEN=" + token}})
	n.Apply(hostileCatalog(registry.address))
	slowHeader := sendSlowHeader(t, n.Gateway)

	const (
		host   = "Host: get.acme.test\r\n"
		end    = "Connection: close\r\n\r\n"
		image  = "GET /v2/acme/app/manifests/1 HTTP/1.1\r\n" + host
		event  = "POST /events HTTP/1.1\r\n" + host
		hidden = "GET /v2/acme/app/manifests/smuggled HTTP/1.1\r\n" + host + "\r\n"
	)
	contentLength := fmt.Sprintf("Content-Length: %d\r\n", len("0\r\n\r\n"+hidden))
	get := func(target string) string { return "GET " + target + " HTTP/1.1\r\n" + host + end }
	post := func(body string, header ...string) string {
		return event + strings.Join(header, "") + fmt.Sprintf("Content-Length: %d\r\n", len(body)) + end + body
	}
	for _, tt := range []struct {
		name, request string
		status        int
		contains      string // in the response
	}{
		// Request length
		{name: "length and chunks", request: image + contentLength + "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + hidden, status: 200},
		{
			name:    "length and chunks on a folded line",
			request: image + contentLength + "Transfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\n" + hidden,
			status:  200,
		},
		{
			name:    "chunks in HTTP/1.0",
			request: strings.Replace(image, "1.1", "1.0", 1) + "Connection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n" + hidden,
			status:  200,
		},
		{name: "body of a GET request", request: image + contentLength + "\r\n0\r\n\r\n" + hidden, status: 200},
		{name: "two lengths", request: image + "Content-Length: 0\r\n" + contentLength + "\r\n" + hidden, status: 400},
		{name: "two lengths in one header", request: image + "Content-Length: 0, 9\r\n\r\n" + hidden, status: 400},
		{name: "length with a sign", request: image + "Content-Length: +0\r\n\r\n" + hidden, status: 400},
		{name: "unknown transfer coding", request: image + "Transfer-Encoding: xchunked\r\n\r\n" + hidden, status: 501},
		{name: "two transfer codings", request: image + "Transfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\n\r\n" + hidden, status: 501},
		{name: "space before the colon", request: image + "Transfer-Encoding : chunked\r\n\r\n" + hidden, status: 400},
		{name: "carriage return in a header", request: image + "X: a\rTransfer-Encoding: chunked\r\n\r\n" + hidden, status: 400},
		{name: "null byte in a header", request: image + "X: a\x00b\r\n\r\n" + hidden, status: 400},
		{
			name:     "chunk extension ending in a line feed",
			request:  event + "Transfer-Encoding: chunked\r\n\r\n2;\n{}\r\n0\r\n\r\n" + hidden,
			status:   400,
			contains: "incomplete",
		},
		{
			name:     "chunk longer than its length",
			request:  event + "Transfer-Encoding: chunked\r\n\r\n1\r\n{}\r\n0\r\n\r\n" + hidden,
			status:   400,
			contains: "incomplete",
		},

		// Host
		{name: "two hosts", request: "GET /dl/1/linux.tgz HTTP/1.1\r\n" + host + "Host: evil.example\r\n\r\n", status: 400},
		{name: "no host", request: "GET /dl/1/linux.tgz HTTP/1.1\r\n\r\n", status: 400},
		{name: "host with a user", request: "GET /dl/1/linux.tgz HTTP/1.1\r\nHost: get.acme.test@evil.example\r\n" + end, status: 400},
		{name: "host with a path", request: "GET /dl/1/linux.tgz HTTP/1.1\r\nHost: evil.example/get.acme.test\r\n" + end, status: 400},
		{
			name:     "host with another port",
			request:  "GET /dl/1/linux.tgz HTTP/1.1\r\nHost: get.acme.test:1\r\n" + end,
			status:   302,
			contains: "\nLocation: https://origin.example/releases/1/rocket-linux.tgz\r",
		},
		{name: "another host in the request target", request: get("http://evil.example/dl/1/linux.tgz"), status: 404},

		// Redirect target
		{
			name:     "line break in a variable",
			request:  get("/dl/1%0d%0aSet-Cookie:%20a=b/linux.tgz"),
			status:   302,
			contains: "\nLocation: https://origin.example/releases/1%0D%0ASet-Cookie",
		},
		{
			name:     "line break in the query",
			request:  get("/dl/1/linux.tgz?a=%0d%0aSet-Cookie:b"),
			status:   302,
			contains: "\nLocation: https://origin.example/releases/",
		},
		{name: "double slash", request: get("/raw//evil.example/"), status: 302, contains: "\nLocation: https://origin.example/raw//evil.example/"},
		{name: "@ in the path", request: get("/raw/@evil.example/"), status: 302, contains: "\nLocation: https://origin.example/raw/@evil.example/"},
		{
			name:     "backslashes",
			request:  get(`/raw/\\evil.example/`),
			status:   302,
			contains: "\nLocation: https://origin.example/raw/%5C%5Cevil.example/",
		},
		{name: "encoded .. in a variable", request: get("/dl/%2e%2e/linux.tgz"), status: 404},
		{
			name:     "encoded slash in a variable",
			request:  get("/dl/..%2f..%2fother/linux.tgz"),
			status:   302,
			contains: "\nLocation: https://origin.example/releases/..%2F..%2Fother/",
		},
		{name: "invalid UTF-8", request: get("/dl/\xff\xfe/linux.tgz"), status: 302, contains: "\nLocation: https://origin.example/releases/%FF%FE/"},

		// Size
		{name: "URL of 100 KB", request: get("/raw/" + strings.Repeat("a", 100<<10)), status: 431},
		{name: "header of 100 KB", request: image + "X: " + strings.Repeat("a", 100<<10) + "\r\n\r\n", status: 431},
		{name: "10,000 headers", request: image + strings.Repeat("X: aaaa\r\n", 10000) + "\r\n", status: 431},
		{name: "body of more than 1 MB", request: post(`{"a":"` + strings.Repeat("a", 1<<20) + `"}`), status: 413, contains: "larger"},
		{
			name:     "body of 64 MB after decompression",
			request:  post(gzipSpaces(t, 64<<20), "Content-Encoding: gzip\r\n"),
			status:   413,
			contains: "larger",
		},
		{name: "100,000 events", request: post(strings.Repeat(`{"a":1}`, 100000)), status: 413},
		{name: "100,000 nested objects", request: post(strings.Repeat(`{"a":`, 100000)), status: 413, contains: "nested"},
		{name: "100,000 nested lists", request: post(`{"a":` + strings.Repeat(`[`, 100000)), status: 413, contains: "nested"},
		{name: "event with invalid UTF-8", request: post("{\"a\":\"\xff\xfe\"}"), status: 200, contains: `"stored":1`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			answer := sendRaw(t, n.Gateway, tt.request)
			_, status, _ := strings.Cut(answer, " ")
			assert.True(t, strings.HasPrefix(status, fmt.Sprint(tt.status)), "want status %d, got %.1000s", tt.status, answer)
			assert.Contains(t, answer, tt.contains, "response")

			if got := strings.Count(answer, "HTTP/1."); got != 1 {
				t.Errorf("%d responses, want 1: %s", got, answer)
			}
			if strings.Contains(answer, "\nSet-Cookie") {
				t.Errorf("the client could add a header: %s", answer)
			}
		})
	}

	received := registry.received()
	assert.Contains(t, received, "/v2/acme/app/manifests/1 ", "the registry must receive the valid request")
	assert.NotContains(t, received, "smuggled", "the registry received a smuggled request")
	assert.NotContains(t, received, "chunked", "the registry received a chunked request")

	for _, path := range []string{"/static/../../../../etc/passwd", "/static/..%2f..%2f..%2f..%2fetc/passwd", "/%2e%2e/%2e%2e/etc/passwd", "//etc/passwd", "/static/%00"} {
		answer := sendRaw(t, n.Admin, get(path))
		_, status, _ := strings.Cut(answer, " ")
		assert.Regexp(t, `^[34]`, status, "the admin listener must redirect or refuse %s", path)
		assert.NotContains(t, answer, "root:", "admin listener: %s", path)
	}

	t.Run("imports", func(t *testing.T) { hostileImports(t, n, token) })
	t.Run("endless header, one byte per second", func(t *testing.T) {
		assert.NoError(t, <-slowHeader)
	})
	if !n.Running() {
		t.Error("the node has exited")
	}
}

// sendSlowHeader sends a header byte by byte. The channel receives nil once the node closes the
// connection, or an error if it stays open.
func sendSlowHeader(t *testing.T, address string) <-chan error {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	ended := make(chan error, 1)
	go func() {
		defer conn.Close()
		_ = conn.SetReadDeadline(time.Now().Add(harness.Patience))
		go func() {
			for _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nX: "); err == nil; _, err = io.WriteString(conn, "a") {
				time.Sleep(time.Second)
			}
		}()
		if _, err := io.Copy(io.Discard, conn); os.IsTimeout(err) {
			ended <- errors.New("the connection is still open")
			return
		}
		ended <- nil
	}()
	return ended
}

// gzipSpaces returns this many spaces, compressed.
func gzipSpaces(t *testing.T, size int64) string {
	t.Helper()
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	if err == nil {
		_, err = io.CopyN(z, spaces{}, size)
	}
	require.NoError(t, err)
	require.NoError(t, z.Close())
	return b.String()
}

type spaces struct{}

func (spaces) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = ' '
	}
	return len(p), nil
}

// gzipRepeated returns a repeated text, compressed.
func gzipRepeated(t *testing.T, text string, times int) string {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err := io.WriteString(z, strings.Repeat(text, times))
	require.NoError(t, err)
	require.NoError(t, z.Close())
	return b.String()
}

// hostileImports imports bodies that are much larger when decompressed. They must not use as much
// memory.
func hostileImports(t *testing.T, n *harness.Node, token string) {
	const unpacked = 512 << 20
	before := n.PeakMemory()
	for _, tt := range []struct {
		name, encoding, body string
		want                 string
	}{
		{"line of 512 MB", "gzip", gzipSpaces(t, unpacked), `"status":"aborted"`},
		{"a million invalid lines in 6 KB", "gzip", gzipRepeated(t, "[]\n", 1000000), `"events_failed_to_import":1000000`},
		{"a million nested objects", "identity", strings.Repeat(`{"a":`, 1000000), "longer than"},
		{"line with invalid UTF-8", "identity", "{\"$time\":\"2026-11-01\",\"a\":\"\xff\"}\n", "can't be decoded"},
	} {
		req, err := http.NewRequest("POST", "http://"+n.Admin+"/v2/packages/acme/telemetry/import", strings.NewReader(tt.body))
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		req.Header.Set("Content-Encoding", tt.encoding)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		answer, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		require.NoError(t, err, tt.name)
		assert.Less(t, resp.StatusCode, 500, "%s: status, with the body %s", tt.name, answer)
		assert.Contains(t, string(answer), tt.want, "%s: answer", tt.name)
	}
	if grown := n.PeakMemory() - before; grown > unpacked/2 {
		t.Errorf("imports used %d MB of memory", grown>>20)
	}
}
