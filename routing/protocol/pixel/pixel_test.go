package pixel

import (
	"bytes"
	"image/png"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestImageIsOneTransparentPixel(t *testing.T) {
	img, err := png.Decode(bytes.NewReader(imageBytes))
	require.NoError(t, err)
	if b := img.Bounds(); b.Dx() != 1 || b.Dy() != 1 {
		t.Errorf("got bounds %v, want 1x1", b)
	}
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
		if want := map[string]int{http.MethodGet: 67, http.MethodHead: 0}[method]; res.StatusCode != 200 || w.Body.Len() != want {
			t.Errorf("%s: got status %d with %d bytes, want 200 with %d", method, res.StatusCode, w.Body.Len(), want)
		}
	}
}

func TestSnippetsEscapeTheirValues(t *testing.T) {
	const id = `"></script><script>alert(1)//\&`
	for name, snippet := range map[string]string{
		"html": HTML("static.example", id), "markdown": Markdown("static.example", id), "spa": SPA("static.example", id),
	} {
		if strings.Count(snippet, "<script>") > 1 || strings.Contains(snippet, "alert(1)//\\") {
			t.Errorf("%s: id is not escaped: %s", name, snippet)
		}
	}
	for name, snippet := range map[string]string{
		"html": HTML(`static.example"><b>`, "1"), "spa": SPA(`static.example"</script>`, "1"),
	} {
		if strings.Contains(snippet, "<b>") || strings.Count(snippet, "</script>") > 1 {
			t.Errorf("%s: host is not escaped: %s", name, snippet)
		}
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
