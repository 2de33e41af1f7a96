package pagetest

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/ui/page"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// TestOverviewSize limits what a browser with an empty cache loads.
func TestOverviewSize(t *testing.T) {
	const limit = 120 << 10
	s := open(t, nil).as(fake.Operator)
	d, paths, total := s.see("/"), []string{"/"}, 0
	for _, n := range append(d.all("script"), d.all("link")...) {
		paths = append(paths, attr(n, "src")+attr(n, "href"))
	}
	for _, path := range paths {
		zipped := read(t, s.get(path, "Accept-Encoding", "gzip").Body)
		if unzip(t, zipped) != read(t, s.get(path).Body) {
			t.Errorf("%s differs if it is compressed", path)
		}
		t.Logf("%7d B %s", len(zipped), path)
		total += len(zipped)
	}
	if total > limit {
		t.Errorf("%d bytes, want at most %d", total, limit)
	}
}

func read(t *testing.T, r io.Reader) string {
	t.Helper()
	b, err := io.ReadAll(r)
	require.NoError(t, err)
	return string(b)
}

func unzip(t *testing.T, zipped string) string {
	t.Helper()
	r, err := gzip.NewReader(strings.NewReader(zipped))
	require.NoError(t, err)
	return read(t, r)
}

func TestAssets(t *testing.T) {
	s := open(t, nil)
	path := s.see("/sign-in").attr("script", "src")
	for encoding, want := range map[string]string{"gzip, br": "gzip", "identity": "", "gzip;q=0": "", "gzip; q=0.0": "", "br;q=1.0, GZIP;q=0.8": "gzip"} {
		h := s.get(path, "Accept-Encoding", encoding).Header
		equal(t, encoding, []string{h.Get("Content-Encoding"), h.Get("Cache-Control"), h.Get("Content-Type"), h.Get("Vary")},
			[]string{want, "public, max-age=31536000, immutable", "text/javascript; charset=utf-8", "Accept-Encoding"})
	}
	assert.True(t, page.IsAsset(path), "%s must be an asset", path)
	assert.False(t, page.IsAsset("/assets/app.js"), "/assets/app.js must not be an asset")
	for _, path := range []string{"/assets/nothing.js", "/assets/app.js", path + ".gz", "/assets/..%2fhandler.go"} {
		s.page(path, http.StatusNotFound)
	}
}

// Compression reveals a secret that is sent together with text of an attacker (BREACH).
func TestPagesWithSecretsAreNotCompressed(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	for _, path := range []string{"/sign-in/link?secret=x", "/invitation?secret=" + fake.InvitationLink, "/account", "/notifications", "/notifications/unsubscribe?secret=x"} {
		equal(t, path, s.get(path, "Accept-Encoding", "gzip").Header.Get("Content-Encoding"), "")
	}
	token := s.post("/account/tokens", url.Values{"token_name": {"ci"}, "scope": {"read"}, "days": {"30"}}, "Accept-Encoding", "gzip")
	equal(t, "status of a new token", token.Status, "200 OK")
	equal(t, "Content-Encoding of a new token", token.Header.Get("Content-Encoding"), "")
	equal(t, "Cache-Control of a new token", token.Header.Get("Cache-Control"), "no-store")
	equal(t, "where the theme's form returns to", s.see("/invitation?secret="+fake.InvitationLink).fields(".site-end").Get("next"), "/")
}
