package compare

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
)

// sends returns a handler that sends a file. One that streams has no Content-Length.
func sends(contentType, body string, streams bool) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		if !streams {
			w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		}
		_, _ = io.WriteString(w, body)
	}
}

// compareHandlers returns the result for a request that an old server and the gateway answer with handlers.
func compareHandlers(t *testing.T, method string, was, is http.HandlerFunc) *Result {
	t.Helper()
	old := httptest.NewServer(was)
	defer old.Close()

	c := newComparison(t, old.URL)
	c.opts.Method = method
	c.opts.Preview = func(context.Context, []Request) ([]Preview, error) {
		w := NewRecorder()
		is(w, nil)
		return []Preview{{Owner: "acme", Route: "/file", Answer: w.Answer(method)}}, nil
	}
	return run(t, c, "get.acme.test/file").Routes[0].Results[0]
}

func TestWholeFilesAreCompared(t *testing.T) {
	largest := strings.Repeat("x", maxHashed)
	for _, tt := range []struct {
		name, method, was, is string
		streams               bool
		want                  Verdict
	}{
		{"equal", "GET", largest, largest, true, Same},
		{"empty", "GET", "", "", false, Same},
		{"another last byte", "GET", largest, largest[1:] + "y", false, AnotherContent},
		{"shorter", "GET", largest[:1_500_000], largest[:1_400_006], true, AnotherContent},
		{"was above the limit", "GET", largest + "x", largest, true, AnotherContent},
		{"other sizes above the limit", "GET", largest + "x", largest + "xx", false, AnotherContent},
		{"one size above the limit", "GET", largest + "x", largest + "y", false, TooLarge},
		{"other sizes", "HEAD", "a", "ab", false, AnotherContent},
		{"one size", "HEAD", "a", "b", false, NoContents},
	} {
		got := compareHandlers(t, tt.method, sends("text/plain", tt.was, tt.streams), sends("text/plain", tt.is, tt.streams))
		if got.Verdict != tt.want {
			t.Errorf("%s, %s: got %q, want %q", tt.method, tt.name, got.Verdict, tt.want)
		}
	}
}

func TestOnlyTypesOfPagesMatter(t *testing.T) {
	const plain = "text/plain; charset=utf-8"
	for _, tt := range []struct {
		was, is string
		want    Verdict
	}{
		{"Text/HTML; charset=utf-8", plain, IsPlainFile},
		{"text/css", plain, IsPlainFile},
		{"application/javascript", plain, IsPlainFile},
		{"image/svg+xml", plain, IsPlainFile},
		{"image/png", "application/octet-stream", IsPlainFile},
		{"application/x-javascript", "text/javascript", Same},
		{"application/x-sh", plain, Same},
		{"application/octet-stream", plain, Same},
		{"application/json", plain, Same},
	} {
		if got := compareHandlers(t, "GET", sends(tt.was, "a", false), sends(tt.is, "a", false)); got.Verdict != tt.want {
			t.Errorf("%s, then %s: got %q, want %q", tt.was, tt.is, got.Verdict, tt.want)
		}
	}
}
