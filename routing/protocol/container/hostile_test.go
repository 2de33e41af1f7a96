package container

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

// shortTimeouts lets tests reach the timeouts quickly.
func shortTimeouts(o *origin.Options) {
	o.HeaderTimeout, o.IdleTimeout = 100*time.Millisecond, 100*time.Millisecond
}

// shortIdleTimeout limits only the wait for the body, so that slow machines get past
// the header.
func shortIdleTimeout(o *origin.Options) {
	o.HeaderTimeout, o.IdleTimeout = time.Minute, 100*time.Millisecond
}

// newScriptedRegistry starts a registry that calls respond for each request for a
// manifest, blob or list. It answers /v2/ with 403: it isn't open, and doesn't ask for a token.
func newScriptedRegistry(t *testing.T, respond func(conn net.Conn, r *http.Request)) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	t.Cleanup(func() {
		cancel()
		_ = listener.Close()
		<-done
	})
	go func() {
		defer close(done)
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
			go func() {
				defer stop()
				defer func() { _ = conn.Close() }()
				r, err := http.ReadRequest(bufio.NewReader(conn))
				switch {
				case err != nil:
				case r.URL.Path == "/v2/":
					_, _ = io.WriteString(conn, "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
				default:
					respond(conn, r)
				}
			}()
		}
	}()
	return listener.Addr().String()
}

// send writes text and closes the connection.
func send(text string) func(net.Conn, *http.Request) {
	return func(conn net.Conn, _ *http.Request) { _, _ = io.WriteString(conn, text) }
}

// sendThenHang writes text and keeps the connection open.
func sendThenHang(text string) func(net.Conn, *http.Request) {
	return func(conn net.Conn, r *http.Request) {
		send(text)(conn, r)
		_, _ = conn.Read(make([]byte, 1)) // until the gateway gives up
	}
}

// sendForever writes text, then repeats more until the connection is closed.
func sendForever(text, more string) func(net.Conn, *http.Request) {
	return func(conn net.Conn, r *http.Request) {
		send(text)(conn, r)
		for {
			if _, err := io.WriteString(conn, more); err != nil {
				return
			}
		}
	}
}

const (
	goodManifest = `{"schemaVersion":2}`
	okHeader     = "HTTP/1.1 200 OK\r\nContent-Type: application/vnd.oci.image.manifest.v1+json\r\n"
)

// response returns a complete response, after which the connection closes.
func response(header, body string) string {
	return header + fmt.Sprintf("Content-Length: %d\r\nConnection: close\r\n\r\n%s", len(body), body)
}

// errorCode returns the code in a body that has exactly one error, or else "".
func errorCode(body string) string {
	var parsed errorBody
	if json.Unmarshal([]byte(body), &parsed) != nil || len(parsed.Errors) != 1 {
		return ""
	}
	return parsed.Errors[0].Code
}

func TestHostileRegistries(t *testing.T) {
	chunk := fmt.Sprintf("%x\r\n%s\r\n", 4096, strings.Repeat("x", 4096))
	goodDigest, _ := compute("sha256:", []byte(goodManifest))
	for _, tt := range []struct {
		name     string
		respond  func(net.Conn, *http.Request)
		path     string // after the repository; empty: a manifest by tag
		method   string // empty: GET
		status   int
		code     string // empty: codeUnavailable
		header   map[string]string
		body     string                // where status is 200
		timeouts func(*origin.Options) // nil: long ones
	}{
		{name: "no response", timeouts: shortTimeouts, respond: sendThenHang(""), status: 504},
		{name: "hangs in the header", timeouts: shortTimeouts, respond: sendThenHang("HTTP/1.1 200 OK\r\nContent-"), status: 504},
		{name: "hangs in a manifest", timeouts: shortIdleTimeout, respond: sendThenHang(okHeader + "Content-Length: 100\r\n\r\n{"), status: 504},
		{name: "hangs in an error body", timeouts: shortIdleTimeout, respond: sendThenHang("HTTP/1.1 404 Not Found\r\nContent-Length: 100\r\n\r\n{"), status: 404, code: codeManifestUnknown},
		{name: "closes without a response", respond: send(""), status: 502},
		{name: "not HTTP", respond: send("220 mail.example ESMTP\r\n"), status: 502},
		{name: "endless header", respond: sendForever("HTTP/1.1 200 OK\r\nX: ", "aaaaaaaaaaaaaaaa"), status: 502},
		{name: "endless interim responses", respond: sendForever("", "HTTP/1.1 103 Early Hints\r\nX: "+strings.Repeat("a", 512)+"\r\n\r\n"), status: 502},
		{name: "switches protocols", respond: send("HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n"), status: 502},
		{name: "unknown status", respond: send(response("HTTP/1.1 999 Odd\r\n", "")), status: 502},
		{name: "unexpected 204", respond: send(response("HTTP/1.1 204 No Content\r\n", "")), status: 502},
		{name: "body shorter than Content-Length", respond: send(okHeader + "Content-Length: 100\r\n\r\n{}"), status: 502},
		{name: "body longer than Content-Length", respond: send(okHeader + "Content-Length: 19\r\n\r\n" + goodManifest + "and more"), status: 200, body: goodManifest},
		{name: "two Content-Length headers", respond: send(okHeader + "Content-Length: 2\r\nContent-Length: 3\r\n\r\n{}"), status: 502},
		{name: "malformed chunk", respond: send(okHeader + "Transfer-Encoding: chunked\r\n\r\nzz\r\n{}\r\n0\r\n\r\n"), status: 502},
		{name: "endless manifest", respond: sendForever(okHeader+"Transfer-Encoding: chunked\r\n\r\n", chunk), status: 502},
		{name: "Content-Length of a terabyte", respond: sendThenHang(okHeader + "Content-Length: 1099511627776\r\n\r\n{"), status: 502},
		{name: "HEAD: Content-Length of a terabyte", method: "HEAD", respond: send(okHeader + "Content-Length: 1099511627776\r\nConnection: close\r\n\r\n"), status: 502},
		{name: "manifest doesn't match the requested digest", path: "/manifests/" + someSHA256, respond: send(response(okHeader, goodManifest)), status: 502},
		{name: "Docker-Content-Digest isn't the requested digest", path: "/manifests/" + goodDigest, respond: send(response(okHeader+"Docker-Content-Digest: "+someSHA256+"\r\n", goodManifest)), status: 502},
		{name: "HEAD: Docker-Content-Digest isn't the requested digest", method: "HEAD", path: "/manifests/" + goodDigest, respond: send(response(okHeader+"Docker-Content-Digest: "+someSHA256+"\r\n", "")), status: 502},
		{name: "wrong Docker-Content-Digest for a tag", respond: send(response(okHeader+"Docker-Content-Digest: "+someSHA256+"\r\n", goodManifest)), status: 502},
		{name: "no Docker-Content-Digest", respond: send(response(okHeader, goodManifest)), status: 200, body: goodManifest, header: map[string]string{"Docker-Content-Digest": goodDigest}},
		{name: "malformed Docker-Content-Digest", respond: send(response(okHeader+"Docker-Content-Digest: <script>\r\n", goodManifest)), status: 200, body: goodManifest, header: map[string]string{"Docker-Content-Digest": goodDigest}},
		{name: "unrequested compression", respond: send(response(okHeader+"Content-Encoding: gzip\r\n", "\x1f\x8b")), status: 502},
		{name: "partial manifest", respond: send(response("HTTP/1.1 206 Partial Content\r\nContent-Range: bytes 0-1/9\r\n", "{}")), status: 502},
		{name: "HTML page", respond: send(response("HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n", "<html>")), status: 502},
		{
			name: "SVG image", respond: send(response("HTTP/1.1 200 OK\r\nContent-Type: image/svg+xml\r\nSet-Cookie: a=b\r\nRefresh: 0;url=//evil.example\r\n", "<script>")), status: 200, body: "<script>",
			header: map[string]string{"Content-Type": "application/octet-stream", "X-Content-Type-Options": "nosniff", "Set-Cookie": "", "Refresh": ""},
		},
		{name: "HTML page without Content-Type", respond: send(response("HTTP/1.1 200 OK\r\n", "<html><script>")), status: 502},
		{
			name: "no Docker-Content-Digest for a pull by digest", path: "/manifests/" + goodDigest, respond: send(response(okHeader, goodManifest)), status: 200, body: goodManifest,
			header: map[string]string{"Docker-Content-Digest": goodDigest},
		},
		{name: "redirect loop", respond: send(response("HTTP/1.1 307 Temporary Redirect\r\nLocation: /v2/acme/app/manifests/1\r\n", "")), status: 502},
		{name: "redirect without Location", respond: send(response("HTTP/1.1 307 Temporary Redirect\r\n", "")), status: 502},
		{name: "redirect to a script", respond: send(response("HTTP/1.1 307 Temporary Redirect\r\nLocation: javascript:alert(1)\r\n", "")), status: 502},
		{name: "redirect to a URL with a password", respond: send(response("HTTP/1.1 307 Temporary Redirect\r\nLocation: https://a:b@c.example/\r\n", "")), status: 502},
		{name: "multiple choices", respond: send(response("HTTP/1.1 300 Multiple Choices\r\nLocation: /x\r\n", "")), status: 502},
		{name: "rate limit", respond: send(response("HTTP/1.1 429 Too Many Requests\r\nRetry-After: 17\r\n", "")), status: 429, code: codeTooMany, header: map[string]string{"Retry-After": "17"}},
		{name: "rate limit with an error body", respond: send(response("HTTP/1.1 429 Too Many Requests\r\n", `{"errors":[{"code":"TOOMANYREQUESTS","message":"come back later"}]}`)), status: 429, code: codeTooMany},
		{name: "maintenance", respond: send(response("HTTP/1.1 503 Service Unavailable\r\nRetry-After: 60\r\n", "<html>")), status: 503, header: map[string]string{"Retry-After": "60"}},
		{name: "server error", respond: send(response("HTTP/1.1 500 Internal Server Error\r\n", "panic: runtime error")), status: 502},
		{name: "endless error body", respond: sendForever("HTTP/1.1 404 Not Found\r\nTransfer-Encoding: chunked\r\n\r\n", chunk), status: 404, code: codeManifestUnknown},
		{name: "invalid error code", respond: send(response("HTTP/1.1 404 Not Found\r\n", `{"errors":[{"code":"<b>","message":"`+strings.Repeat("a", 4096)+`"}]}`)), status: 404, code: codeManifestUnknown},
		{name: "another error code", respond: send(response("HTTP/1.1 404 Not Found\r\n", `{"errors":[{"code":"NAME_UNKNOWN","message":"no such thing"}]}`)), status: 404, code: codeNameUnknown},
		{name: "deleted image", path: "/tags/list", respond: send(response("HTTP/1.1 410 Gone\r\n", "")), status: 404, code: codeNameUnknown},
		{name: "manifest doesn't match a SHA-512", path: "/manifests/sha512:" + strings.Repeat("0", 128), respond: send(response(okHeader, goodManifest)), status: 502},
		{name: "blob redirect without Location", path: "/blobs/" + someSHA256, respond: send(response("HTTP/1.1 307 Temporary Redirect\r\n", "")), status: 502},
		{name: "encoded blob", path: "/blobs/" + someSHA256, respond: send(response(okHeader+"Content-Encoding: br\r\n", "x")), status: 200, body: "x", header: map[string]string{"Content-Encoding": "br"}},
		{name: "forbidden", respond: send(response("HTTP/1.1 403 Forbidden\r\n", "")), status: 403, code: codeDenied},
		{name: "HEAD not supported", method: "HEAD", respond: send(response("HTTP/1.1 405 Method Not Allowed\r\n", "")), status: 405},
		{name: "malformed challenge", respond: send(response("HTTP/1.1 401 Unauthorized\r\nWww-Authenticate: Bearer realm=\"\r\n", "")), status: 401, code: codeUnauthorized},
		{name: "token server with a file URL", respond: send(response("HTTP/1.1 401 Unauthorized\r\nWww-Authenticate: Bearer realm=\"file:///etc/passwd\"\r\n", "")), status: 502},
		{name: "unreachable token server", respond: send(response("HTTP/1.1 401 Unauthorized\r\nWww-Authenticate: Bearer realm=\"http://127.0.0.1:1/\"\r\n", "")), status: 502},
		{name: "endless list of tags", path: "/tags/list", respond: sendForever("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", chunk), status: 502},
		{name: "tags aren't an object", path: "/tags/list", respond: send(response("HTTP/1.1 200 OK\r\n", "[]")), status: 502},
		{name: "tags are null", path: "/tags/list", respond: send(response("HTTP/1.1 200 OK\r\n", "null")), status: 200, body: "null"},
		{name: "Docker-Content-Digest isn't the requested blob", path: "/blobs/" + someSHA256, respond: send(response("HTTP/1.1 200 OK\r\nDocker-Content-Digest: "+goodDigest+"\r\n", "x")), status: 502},
		{name: "unrequested partial blob", path: "/blobs/" + someSHA256, respond: send(response("HTTP/1.1 206 Partial Content\r\n", "x")), status: 502},
		{name: "unexpected 202 for a blob", path: "/blobs/" + someSHA256, respond: send(response("HTTP/1.1 202 Accepted\r\n", "")), status: 502},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.timeouts == nil {
				tt.timeouts = func(*origin.Options) {}
			}
			g := newGateway(t, host(catalog.Image{Name: "app", Registry: newScriptedRegistry(t, tt.respond), Repository: "acme/app", PlainHTTP: true}), tt.timeouts)
			path, method := cmp.Or(tt.path, "/manifests/1"), cmp.Or(tt.method, http.MethodGet)
			resp := g.do(t, method, "/v2/app"+path)
			body := text(t, resp)
			if resp.StatusCode != tt.status {
				t.Fatalf("got %s, want %d: %s", resp.Status, tt.status, body)
			}
			for name, want := range tt.header {
				if got := resp.Header.Get(name); got != want {
					t.Errorf("%s is %q, want %q", name, got, want)
				}
			}
			events := len(served(g.takeEvents()))
			if tt.status == http.StatusOK {
				if body != tt.body {
					t.Errorf("got body %q, want %q", body, tt.body)
				}
				return
			}
			if events != 0 {
				t.Error("an error was recorded as a successful pull")
			}
			if method == http.MethodHead {
				return
			}
			if want := cmp.Or(tt.code, codeUnavailable); errorCode(body) != want {
				t.Errorf("got body %s, want the code %s", body, want)
			}
		})
	}
}

func TestTruncatedBlobsAbortTheConnection(t *testing.T) {
	for name, respond := range map[string]func(net.Conn, *http.Request){
		"shorter than Content-Length": send("HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nsome"),
		"closed between chunks":       send("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nsome\r\n"),
		"malformed chunk":             send("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nsome\r\nzz\r\n"),
		"hangs":                       sendThenHang("HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nsome"),
		"hangs between chunks":        sendThenHang("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nsome\r\n"),
	} {
		t.Run(name, func(t *testing.T) {
			g := newGateway(t, host(catalog.Image{Registry: newScriptedRegistry(t, respond), Repository: "acme/app", PlainHTTP: true}), shortIdleTimeout)
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, g.URL+"/v2/acme/app/blobs/"+someSHA256, nil)
			require.NoError(t, err)
			resp, err := plainClient.Do(req)
			if err != nil {
				return // the connection was closed before the header was sent
			}
			defer func() { _ = resp.Body.Close() }()
			if body, err := io.ReadAll(resp.Body); err == nil {
				t.Errorf("client got %q without an error", body)
			}
		})
	}
}

func TestServersThatHangAreWaitedForOnce(t *testing.T) {
	for _, tt := range []struct {
		hangs, request string
		limit          time.Duration
	}{
		{hangs: "/v2/", request: getTag, limit: probeTimeout},
		{hangs: "/token", request: getTag, limit: tokenTimeout},
		{hangs: "/manifests/1", request: getTag, limit: wholeTimeout},
		{hangs: "/tags/list", request: "GET tags/list", limit: wholeTimeout},
	} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.answers = map[string]string{"/v2/": withToken, "/token": `200 {"token": "t"}`}
			s.answers[tt.hangs] = "hang"
			began := time.Now()
			s.expect(tt.request, `504 {"errors":[{"code":"UNAVAILABLE"`)
			if time.Since(began).Round(time.Second) != tt.limit {
				s.t.Errorf("%s hangs: the client waited %s, want %s", tt.hangs, time.Since(began), tt.limit)
			}
		})
	}
}

func TestPrivateAddressesAreRefused(t *testing.T) {
	b := newBackend(t)
	g := newGateway(t, host(b.image("acme/app")),
		func(o *origin.Options) { o.AllowPrivate = false })
	resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/1")
	body := text(t, resp)
	assert.Equal(t, http.StatusBadGateway, resp.StatusCode, "status")
	assert.Contains(t, body, "private IP address")

	if n := len(b.takeRequests()); n != 0 {
		t.Errorf("registry got %d requests, want none", n)
	}
}

func TestLoopThroughGatewayIsDetected(t *testing.T) {
	rules := host()
	g := newGateway(t, rules)
	rules["acme/app"] = rule(catalog.Image{Registry: g.host(), Repository: "acme/app", PlainHTTP: true, AlwaysProxy: true})
	resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/1")
	if body := text(t, resp); resp.StatusCode != http.StatusLoopDetected {
		t.Errorf("got %s %s, want 508", resp.Status, body)
	}
	if n := len(g.takeEvents()); n != 0 {
		t.Errorf("got %d events, want none", n)
	}
}

func TestHostileClients(t *testing.T) {
	img := image(t)
	b, g := newImageGateway(t, img)
	long := strings.Repeat("a", 60<<10)
	for _, tt := range []struct {
		name, method, path string
		header             []string
		status             int
		code               string
	}{
		{name: "start an upload", method: "POST", path: "/v2/acme/app/blobs/uploads/", status: 405, code: codeUnsupported},
		{name: "continue an upload", method: "PATCH", path: "/v2/acme/app/blobs/uploads/1", status: 405, code: codeUnsupported},
		{name: "finish an upload", method: "PUT", path: "/v2/acme/app/blobs/uploads/1?digest=" + someSHA256, status: 405, code: codeUnsupported},
		{name: "push a manifest", method: "PUT", path: "/v2/acme/app/manifests/1", status: 405, code: codeUnsupported},
		{name: "delete a manifest", method: "DELETE", path: "/v2/acme/app/manifests/1", status: 405, code: codeUnsupported},
		{name: "delete a blob", method: "DELETE", path: "/v2/acme/app/blobs/" + someSHA256, status: 405, code: codeUnsupported},
		{name: "POST to the API base", method: "POST", path: "/v2/", status: 405, code: codeUnsupported},
		{name: "unknown method", method: "BREW", path: "/v2/acme/app/manifests/1", status: 405, code: codeUnsupported},
		{name: "upload status", method: "GET", path: "/v2/acme/app/blobs/uploads/1", status: 404, code: codeUnsupported},
		{name: "unknown image", method: "GET", path: "/v2/acme/other/manifests/1", status: 404, code: codeNameUnknown},
		{name: "unknown tag", method: "GET", path: "/v2/acme/app/manifests/2", status: 404, code: codeManifestUnknown},
		{name: "unknown blob", method: "GET", path: "/v2/acme/app/blobs/" + someSHA256, status: 404, code: codeBlobUnknown},
		{name: "catalog", method: "GET", path: "/v2/_catalog", status: 404, code: codeUnsupported},
		{name: "escaped parent folder", method: "GET", path: "/v2/acme/%2e%2e/manifests/1", status: 400, code: codeNameInvalid},
		{name: "escaped slash", method: "GET", path: "/v2/acme%2fapp/manifests/1", status: 400, code: codeNameInvalid},
		{name: "reference of 10 KB", method: "GET", path: "/v2/acme/app/manifests/" + long[:10<<10], status: 400, code: codeNameInvalid},
		{name: "Accept of 60 KB", method: "GET", path: "/v2/acme/app/manifests/1", header: []string{"Accept", long}, status: 200},
		{name: "If-None-Match of 60 KB", method: "GET", path: "/v2/acme/app/manifests/1", header: []string{"If-None-Match", long}, status: 200},
		{name: "User-Agent of 60 KB", method: "GET", path: "/v2/acme/app/manifests/1", header: []string{"User-Agent", long}, status: 200},
		{name: "range of a manifest", method: "GET", path: "/v2/acme/app/manifests/1", header: []string{"Range", "bytes=0-1"}, status: 200},
		{
			name:   "credentials for a public image",
			method: "GET",
			path:   "/v2/acme/app/manifests/1",
			header: []string{"Authorization", "Basic YTpi"},
			status: 200,
		},
		{name: "query on a manifest", method: "GET", path: "/v2/acme/app/manifests/1?x=" + long[:1000], status: 200},
		{name: "malformed query on tags", method: "GET", path: "/v2/acme/app/tags/list?n=%zz&=&;", status: 200},
		{
			name:   "chain of gateways",
			method: "GET",
			path:   "/v2/acme/app/manifests/1",
			header: []string{"Via", "1.1 tallygate, 1.1 tallygate", "Via", "2 cdn"},
			status: 200,
		},
		{
			name:   "loop of gateways",
			method: "GET",
			path:   "/v2/acme/app/manifests/1",
			header: []string{"Via", strings.Repeat("1.1 tallygate, ", 4)},
			status: 508,
			code:   codeUnavailable,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			resp := g.do(t, tt.method, tt.path, tt.header...)
			body := text(t, resp)
			if resp.StatusCode != tt.status {
				t.Fatalf("got %s, want %d: %s", resp.Status, tt.status, body)
			}
			if tt.status == http.StatusMethodNotAllowed && resp.Header.Get("Allow") != "GET, HEAD" {
				t.Errorf("got Allow %q, want GET, HEAD", resp.Header.Get("Allow"))
			}
			if errorCode(body) != tt.code {
				t.Errorf("got body %s, want the code %s", body, tt.code)
			}
		})
	}
	for _, r := range b.takeRequests() {
		if n := len(fmt.Sprint(r.Header)); n > 2*maxForwarded {
			t.Errorf("registry got a header of %d bytes", n)
		}
		if !strings.HasPrefix(r.URL.Path, "/v2/acme/app/") && r.URL.Path != "/v2/" && r.URL.Path != "/token" {
			t.Errorf("registry got a request for %s, want only /v2/, /token and paths of acme/app", r.URL)
		}
	}
}

func TestStalledClientIsDisconnected(t *testing.T) {
	g := newGateway(t, host())
	w := &stuckWriter{ResponseRecorder: httptest.NewRecorder()}
	p := &pull{handler: g.Handler, w: w}
	err := p.stream(&http.Response{Body: io.NopCloser(strings.NewReader("some")), ContentLength: 4})
	if err == nil {
		t.Error("got no error for a client that reads nothing")
	}
	require.Len(t, w.deadlines, 2, "write deadlines")
	assert.LessOrEqual(t, time.Until(w.deadlines[0]), writeTimeout, "time until the first write deadline")
	assert.True(t, w.deadlines[1].IsZero(), "the write deadline must be cleared at the end, got %v", w.deadlines[1])
}

// stuckWriter is a client that reads nothing until the write deadline.
type stuckWriter struct {
	*httptest.ResponseRecorder
	deadlines []time.Time
}

func (w *stuckWriter) SetWriteDeadline(t time.Time) error {
	w.deadlines = append(w.deadlines, t)
	return nil
}

func (w *stuckWriter) Write([]byte) (int, error) { return 0, context.DeadlineExceeded }
