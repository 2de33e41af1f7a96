package clients

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// storage is a host for blobs with signed URLs, like object storage. It rejects requests with a
// changed query or with credentials for another host.
type storage struct {
	host string
	root string // directory with the registry's data
	key  []byte

	mu       sync.Mutex
	served   int
	rejected []string
}

func newStorage(host string) *storage {
	key := make([]byte, 16)
	rand.Read(key)
	return &storage{host: host, key: key}
}

// signedQuery returns the query of a signed URL. It has details that incorrect rewriting would
// change: escapes in both cases, an escaped plus and percent sign, an empty and a repeated
// parameter, and no alphabetical order.
func (s *storage) signedQuery(path string) string {
	mac := hmac.New(sha256.New, s.key)
	mac.Write([]byte(path))
	return "se=2099-01-01T00%3A00%3a00Z&X-Amz-Credential=AKIA%2Feu%2fs3&a+b=%2B%25&empty=&a=2&a=1&~=%7e&Signature=" + hex.EncodeToString(mac.Sum(nil))
}

func (s *storage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	wrong := ""
	switch {
	case r.Header.Get("Authorization") != "":
		wrong = "has credentials"
	case r.URL.RawQuery != s.signedQuery(r.URL.EscapedPath()):
		wrong = "has a changed query"
	}
	s.mu.Lock()
	if wrong == "" {
		s.served++
	} else {
		s.rejected = append(s.rejected, fmt.Sprintf("%s %s %s", r.Method, r.RequestURI, wrong))
	}
	s.mu.Unlock()
	if wrong != "" {
		http.Error(w, wrong, http.StatusForbidden)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeFile(w, r, filepath.Join(s.root, filepath.FromSlash(r.URL.Path)))
}

// check fails the test if a request was rejected, or if there were none.
func (s *storage) check(t *testing.T) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.rejected {
		t.Errorf("storage rejected %s", r)
	}
	if s.served == 0 {
		t.Error("storage got no valid requests")
	}
	t.Logf("storage served %d requests", s.served)
}

// signingProxy returns a reverse proxy for a registry that signs the URLs of blobs in redirects.
func signingProxy(registry string, blobs *storage) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: registry})
			r.Out.Host = r.In.Host
		},
		ModifyResponse: func(resp *http.Response) error {
			location := resp.Header.Get("Location")
			if path, ok := strings.CutPrefix(location, "https://"+blobs.host); ok {
				resp.Header.Set("Location", location+"?"+blobs.signedQuery(path))
			}
			return nil
		},
	}
}
