package pixel

import (
	"bytes"
	"image/png"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestImageIsOneTransparentPixel(t *testing.T) {
	img, err := png.Decode(bytes.NewReader(imageBytes))
	require.NoError(t, err)
	assert.Equal(t, 1, img.Bounds().Dx(), "width")
	assert.Equal(t, 1, img.Bounds().Dy(), "height")

	if _, _, _, a := img.At(0, 0).RGBA(); a != 0 {
		t.Errorf("got alpha %d, want 0", a)
	}
	if n := len(imageBytes); n != 67 {
		t.Errorf("got %d bytes, want 67", n)
	}
}

func TestServe(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodHead} {
		w := httptest.NewRecorder()
		Serve(w, httptest.NewRequest(method, "/a.png?x-pxid=1", nil))
		res := w.Result()
		for name, want := range map[string]string{
			"Content-Type":           "image/png",
			"Content-Length":         "67",
			"Cache-Control":          "no-cache, no-store, max-age=0, must-revalidate, private",
			"X-Content-Type-Options": "nosniff",
			"Expires":                "Thu, 01 Jan 1970 00:00:00 GMT",
		} {
			if got := res.Header.Get(name); got != want {
				t.Errorf("%s: %s = %q, want %q", method, name, got, want)
			}
		}
		want := map[string]int{http.MethodGet: 67, http.MethodHead: 0}[method]
		assert.Equal(t, 200, res.StatusCode, "%s: status", method)
		assert.Equal(t, want, w.Body.Len(), "%s: body size", method)
	}
}

func TestSnippetsEscapeTheirValues(t *testing.T) {
	const id = `"></script><script>alert(1)//\&`
	for name, snippet := range map[string]string{
		"html": HTML("static.example", id), "markdown": Markdown("static.example", id), "spa": SPA("static.example", id),
	} {
		assert.LessOrEqual(t, strings.Count(snippet, "<script>"), 1, "%s: the ID adds a <script> tag: %s", name, snippet)
		assert.NotContains(t, snippet, "alert(1)//\\", "%s: the ID is not escaped", name)
	}
	for name, snippet := range map[string]string{
		"html": HTML(`static.example"><b>`, "1"), "spa": SPA(`static.example"</script>`, "1"),
	} {
		assert.NotContains(t, snippet, "<b>", "%s: the host is not escaped", name)
		assert.LessOrEqual(t, strings.Count(snippet, "</script>"), 1, "%s: the host adds a </script> tag: %s", name, snippet)
	}
}

func TestHTML(t *testing.T) {
	want := `<img referrerpolicy="no-referrer-when-downgrade" src="https://static.example/a.png?x-pxid=fc72d03c-c3a2" alt="" width="1" height="1" />`
	if got := HTML("static.example", "fc72d03c-c3a2"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestURLUsesHTTPForLocalhost(t *testing.T) {
	for host, want := range map[string]string{
		"static.gateway.localhost:8080": "http://static.gateway.localhost:8080/a.png?x-pxid=1",
		"static.localhost.example":      "https://static.localhost.example/a.png?x-pxid=1",
	} {
		if got := URL(host, "1"); got != want {
			t.Errorf("URL(%s) = %s, want %s", host, got, want)
		}
	}
}

func TestSPA(t *testing.T) {
	got := SPA("static.example", "p1")
	for _, part := range []string{`"https://static.example/a.png?x-pxid=p1"`, "&page=", "pushState", "popstate", "doNotTrack", "globalPrivacyControl"} {
		if !strings.Contains(got, part) {
			t.Errorf("%s not found in %s", part, got)
		}
	}
}
