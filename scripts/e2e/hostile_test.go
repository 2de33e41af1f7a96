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
		{"length and chunks", image + contentLength + "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + hidden, 200, ""},
		{"length and chunks on a folded line", image + contentLength + "Transfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\n" + hidden, 200, ""},
		{"chunks in HTTP/1.0", strings.Replace(image, "1.1", "1.0", 1) + "Connection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n" + hidden, 200, ""},
		{"body of a GET request", image + contentLength + "\r\n0\r\n\r\n" + hidden, 200, ""},
		{"two lengths", image + "Content-Length: 0\r\n" + contentLength + "\r\n" + hidden, 400, ""},
		{"two lengths in one header", image + "Content-Length: 0, 9\r\n\r\n" + hidden, 400, ""},
		{"length with a sign", image + "Content-Length: +0\r\n\r\n" + hidden, 400, ""},
		{"unknown transfer coding", image + "Transfer-Encoding: xchunked\r\n\r\n" + hidden, 501, ""},
		{"two transfer codings", image + "Transfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\n\r\n" + hidden, 501, ""},
		{"space before the colon", image + "Transfer-Encoding : chunked\r\n\r\n" + hidden, 400, ""},
		{"carriage return in a header", image + "X: a\rTransfer-Encoding: chunked\r\n\r\n" + hidden, 400, ""},
		{"null byte in a header", image + "X: a\x00b\r\n\r\n" + hidden, 400, ""},
		{"chunk extension ending in a line feed", event + "Transfer-Encoding: chunked\r\n\r\n2;\n{}\r\n0\r\n\r\n" + hidden, 400, "incomplete"},
		{"chunk longer than its length", event + "Transfer-Encoding: chunked\r\n\r\n1\r\n{}\r\n0\r\n\r\n" + hidden, 400, "incomplete"},

		// Host
		{"two hosts", "GET /dl/1/linux.tgz HTTP/1.1\r\n" + host + "Host: evil.example\r\n\r\n", 400, ""},
		{"no host", "GET /dl/1/linux.tgz HTTP/1.1\r\n\r\n", 400, ""},
		{"host with a user", "GET /dl/1/linux.tgz HTTP/1.1\r\nHost: get.acme.test@evil.example\r\n" + end, 400, ""},
		{"host with a path", "GET /dl/1/linux.tgz HTTP/1.1\r\nHost: evil.example/get.acme.test\r\n" + end, 400, ""},
		{"host with another port", "GET /dl/1/linux.tgz HTTP/1.1\r\nHost: get.acme.test:1\r\n" + end, 302, "\nLocation: https://origin.example/releases/1/rocket-linux.tgz\r"},
		{"another host in the request target", get("http://evil.example/dl/1/linux.tgz"), 404, ""},

		// Redirect target
		{"line break in a variable", get("/dl/1%0d%0aSet-Cookie:%20a=b/linux.tgz"), 302, "\nLocation: https://origin.example/releases/1%0D%0ASet-Cookie"},
		{"line break in the query", get("/dl/1/linux.tgz?a=%0d%0aSet-Cookie:b"), 302, "\nLocation: https://origin.example/releases/"},
		{"double slash", get("/raw//evil.example/"), 302, "\nLocation: https://origin.example/raw//evil.example/"},
		{"@ in the path", get("/raw/@evil.example/"), 302, "\nLocation: https://origin.example/raw/@evil.example/"},
		{"backslashes", get(`/raw/\\evil.example/`), 302, "\nLocation: https://origin.example/raw/%5C%5Cevil.example/"},
		{"encoded .. in a variable", get("/dl/%2e%2e/linux.tgz"), 404, ""},
		{"encoded slash in a variable", get("/dl/..%2f..%2fother/linux.tgz"), 302, "\nLocation: https://origin.example/releases/..%2F..%2Fother/"},
		{"invalid UTF-8", get("/dl/\xff\xfe/linux.tgz"), 302, "\nLocation: https://origin.example/releases/%FF%FE/"},

		// Size
		{"URL of 100 KB", get("/raw/" + strings.Repeat("a", 100<<10)), 431, ""},
		{"header of 100 KB", image + "X: " + strings.Repeat("a", 100<<10) + "\r\n\r\n", 431, ""},
		{"10,000 headers", image + strings.Repeat("X: aaaa\r\n", 10000) + "\r\n", 431, ""},
		{"body of more than 1 MB", post(`{"a":"` + strings.Repeat("a", 1<<20) + `"}`), 413, "larger"},
		{"body of 64 MB after decompression", post(gzipSpaces(t, 64<<20), "Content-Encoding: gzip\r\n"), 413, "larger"},
		{"100,000 events", post(strings.Repeat(`{"a":1}`, 100000)), 413, ""},
		{"100,000 nested objects", post(strings.Repeat(`{"a":`, 100000)), 413, "nested"},
		{"100,000 nested lists", post(`{"a":` + strings.Repeat(`[`, 100000)), 413, "nested"},
		{"event with invalid UTF-8", post("{\"a\":\"\xff\xfe\"}"), 200, `"stored":1`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			answer := sendRaw(t, n.Gateway, tt.request)
			_, status, _ := strings.Cut(answer, " ")
			if !strings.HasPrefix(status, fmt.Sprint(tt.status)) || !strings.Contains(answer, tt.contains) {
				t.Errorf("want status %d and %q, got %.1000s", tt.status, tt.contains, answer)
			}
			if got := strings.Count(answer, "HTTP/1."); got != 1 {
				t.Errorf("%d responses, want 1: %s", got, answer)
			}
			if strings.Contains(answer, "\nSet-Cookie") {
				t.Errorf("the client could add a header: %s", answer)
			}
		})
	}
	if received := registry.received(); !strings.Contains(received, "/v2/acme/app/manifests/1 ") || strings.Contains(received, "smuggled") || strings.Contains(received, "chunked") {
		t.Errorf("the registry received a smuggled request, or not the expected one:\n%s", received)
	}

	for _, path := range []string{"/static/../../../../etc/passwd", "/static/..%2f..%2f..%2f..%2fetc/passwd", "/%2e%2e/%2e%2e/etc/passwd", "//etc/passwd", "/static/%00"} {
		answer := sendRaw(t, n.Admin, get(path))
		if _, status, _ := strings.Cut(answer, " "); !strings.HasPrefix(status, "3") && !strings.HasPrefix(status, "4") || strings.Contains(answer, "root:") {
			t.Errorf("admin listener: %s: got %.500s", path, answer)
		}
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
		if err != nil || resp.StatusCode >= 500 || !strings.Contains(string(answer), tt.want) {
			t.Errorf("%s: %s %s %v", tt.name, resp.Status, answer, err)
		}
	}
	if grown := n.PeakMemory() - before; grown > unpacked/2 {
		t.Errorf("imports used %d MB of memory", grown>>20)
	}
}
