package container

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestBlobRedirectsArePassedUnchanged(t *testing.T) {
	storage := newBackend(t)
	img := image(t)
	storage.pushDirect(t, "acme/app:1", img)
	for name, middleware := range map[string][]func(*backend, http.Handler) http.Handler{
		"with tokens": {withCDN(storage.URL), withTokens},
		"open":        {withCDN(storage.URL)},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBackend(t, middleware...)
			b.pushDirect(t, "acme/app:1", img)
			g := newGateway(t, host(catalog.Image{Registry: b.host(), Repository: "acme/app", PlainHTTP: true, AlwaysProxy: true}))
			if got := g.pull(t, "acme/app:1"); got != digest(t, img) {
				t.Errorf("pulled %s, want %s", got, digest(t, img))
			}
			layers, err := img.Layers()
			require.NoError(t, err)
			path := "/v2/acme/app/blobs/" + digest(t, layers[0])
			for _, method := range []string{http.MethodGet, http.MethodHead} {
				resp := g.do(t, method, path)
				assert.Equal(t, http.StatusTemporaryRedirect, resp.StatusCode, "%s: status", method)
				assert.Equal(t, storage.URL+path+signature, resp.Header.Get("Location"), "%s: Location", method)

				if body := text(t, resp); body != "" {
					t.Errorf("%s: got body %q, want none", method, body)
				}
			}
			for _, r := range storage.takeRequests() {
				if r.Header.Get("Authorization") != "" {
					t.Error("the storage received a token")
				}
			}
		})
	}
}

func TestBlobRangeAndConditionalRequests(t *testing.T) {
	const content = "0123456789abcdef"
	sum, _ := compute("sha256:", []byte(content))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v2/" {
			w.WriteHeader(http.StatusForbidden) // neither open nor with a challenge
			return
		}
		w.Header().Set("Etag", `"`+sum+`"`)
		w.Header().Set("Docker-Content-Digest", sum)
		w.Header().Set("Content-Type", "text/html")
		w.Header().Set("Set-Cookie", "spy=1")
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(content))
	}))
	defer server.Close()
	g := newGateway(t, host(catalog.Image{Registry: hostPort(server), Repository: "acme/app", PlainHTTP: true}))
	path := "/v2/acme/app/blobs/" + sum
	for _, tt := range []struct {
		name, method string
		header       []string
		status       int
		body, length string
	}{
		{
			name:   "all",
			method: "GET",
			status: 200,
			body:   content,
			length: "16",
		},
		{
			name:   "HEAD",
			method: "HEAD",
			status: 200,
			length: "16",
		},
		{
			name:   "range",
			method: "GET",
			header: []string{"Range", "bytes=4-7"},
			status: 206,
			body:   "4567",
			length: "4",
		},
		{
			name:   "last bytes",
			method: "GET",
			header: []string{"Range", "bytes=-2"},
			status: 206,
			body:   "ef",
			length: "2",
		},
		{
			name:   "If-Range with the current ETag",
			method: "GET",
			header: []string{"Range", "bytes=0-0", "If-Range", `"` + sum + `"`},
			status: 206,
			body:   "0",
			length: "1",
		},
		{
			name:   "If-Range with another ETag",
			method: "GET",
			header: []string{"Range", "bytes=0-0", "If-Range", `"other"`},
			status: 200,
			body:   content,
			length: "16",
		},
		{
			name:   "several ranges are ignored",
			method: "GET",
			header: []string{"Range", "bytes=0-0,2-2"},
			status: 200,
			body:   content,
			length: "16",
		},
		{
			name:   "two range headers are ignored",
			method: "GET",
			header: []string{"Range", "bytes=0-0", "Range", "bytes=2-2"},
			status: 200,
			body:   content,
			length: "16",
		},
		{
			name:   "unknown range unit",
			method: "GET",
			header: []string{"Range", "parsecs=1-2"},
			status: 416,
		},
		{
			name:   "range beyond the end",
			method: "GET",
			header: []string{"Range", "bytes=99-"},
			status: 416,
		},
		{
			name:   "not modified",
			method: "GET",
			header: []string{"If-None-Match", `"` + sum + `"`},
			status: 304,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			resp := g.do(t, tt.method, path, tt.header...)
			body := text(t, resp)
			if resp.StatusCode != tt.status {
				t.Fatalf("got %s, want %d: %s", resp.Status, tt.status, body)
			}
			if tt.status == 416 {
				if !strings.Contains(body, codeRangeInvalid) {
					t.Errorf("got body %s, want %s", body, codeRangeInvalid)
				}
				return
			}
			assert.Equal(t, tt.body, body, "body")
			assert.Equal(t, tt.length, resp.Header.Get("Content-Length"), "Content-Length")

			if resp.Header.Get("Set-Cookie") != "" {
				t.Error("the client got a cookie of the registry")
			}
			if kind := resp.Header.Get("Content-Type"); tt.status != 304 && kind != "application/octet-stream" {
				t.Errorf("got Content-Type %q, want application/octet-stream", kind)
			}
			assert.Equal(t, sum, resp.Header.Get("Docker-Content-Digest"), "Docker-Content-Digest")
			assert.Equal(t, "nosniff", resp.Header.Get("X-Content-Type-Options"), "X-Content-Type-Options")
		})
	}
}

func TestActiveContentTypesAreReplaced(t *testing.T) {
	const plain = "application/octet-stream"
	for kind, want := range map[string]string{
		"application/vnd.oci.image.manifest.v1+json":   "application/vnd.oci.image.manifest.v1+json",
		"application/vnd.oci.image.layer.v1.tar+gzip":  "application/vnd.oci.image.layer.v1.tar+gzip",
		"application/json; charset=utf-8":              "application/json; charset=utf-8",
		"text/html":                                    plain,
		"application/xhtml+xml":                        plain,
		"application/xml":                              plain, // may be XHTML or SVG
		"Application/XML; charset=utf-8":               plain,
		"application/atom+xml":                         plain,
		"image/svg+xml":                                plain,
		"application/javascript":                       plain,
		"application/octet-stream, application/x; a=b": plain,
		"": plain,
	} {
		if got := safeContentType(kind); got != want {
			t.Errorf("inert(%q) = %q, want %q", kind, got, want)
		}
	}
}

func TestClientDisconnectStopsTheStream(t *testing.T) {
	ended := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.URL.Path, "/blobs/") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		defer close(ended)
		chunk := make([]byte, 64<<10)
		for {
			if _, err := w.Write(chunk); err != nil {
				return
			}
		}
	}))
	defer server.Close()
	g := newGateway(t, host(catalog.Image{Registry: hostPort(server), Repository: "acme/app", PlainHTTP: true}))
	sum, _ := compute("sha256:", nil)
	resp := g.do(t, http.MethodGet, "/v2/acme/app/blobs/"+sum)
	_, err := io.CopyN(io.Discard, resp.Body, 1<<20)
	require.NoError(t, err)
	_ = resp.Body.Close()
	<-ended // or the test times out
}
