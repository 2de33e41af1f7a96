package compare

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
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
		{name: "equal", method: "GET", was: largest, is: largest, streams: true, want: Same},
		{name: "empty", method: "GET", want: Same},
		{name: "another last byte", method: "GET", was: largest, is: largest[1:] + "y", want: AnotherContent},
		{name: "shorter", method: "GET", was: largest[:1_500_000], is: largest[:1_400_006], streams: true, want: AnotherContent},
		{name: "was above the limit", method: "GET", was: largest + "x", is: largest, streams: true, want: AnotherContent},
		{name: "other sizes above the limit", method: "GET", was: largest + "x", is: largest + "xx", want: AnotherContent},
		{name: "one size above the limit", method: "GET", was: largest + "x", is: largest + "y", want: TooLarge},
		{name: "other sizes", method: "HEAD", was: "a", is: "ab", want: AnotherContent},
		{name: "one size", method: "HEAD", was: "a", is: "b", want: NoContents},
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

func TestLoggedSizeDiffersOnlyIfNothingElseExplainsIt(t *testing.T) {
	const curl, browser = "curl/8.5.0", "Mozilla/5.0"
	combined := func(request string, status, size int, agent string) string {
		return fmt.Sprintf(`get.acme.test 198.51.100.4 - - [17/May/2015:10:05:03 +0000] "%s HTTP/1.1" %d %d "-" %q`, request, status, size, agent)
	}
	script := func(size int, agent string) string { return combined("GET /script", 200, size, agent) }
	caddy := func(header string) string {
		return `{"ts":1793611800,"request":{"host":"get.acme.test","uri":"/script","headers":{"User-Agent":["curl/8.5.0"]}},` +
			`"status":200,"resp_headers":{` + header + `}}`
	}
	withoutHeaders := combined("GET /script", 304, 0, browser)

	for _, tt := range []struct {
		name  string
		lines []string
		want  Verdict
	}{
		{"equal", []string{script(3000, curl)}, NoContents},
		{"smaller", []string{script(2999, curl)}, AnotherSize},
		{"larger by less than a chunk adds", []string{script(3001, curl)}, AnotherSize},
		{"much larger", []string{script(9000, browser)}, AnotherSize},
		{"perhaps compressed", []string{script(900, browser)}, NoContents},
		{"perhaps with headers", []string{script(3300, curl)}, NoContents},
		{"larger without headers", []string{withoutHeaders, script(3300, browser)}, AnotherSize},
		{"perhaps in chunks", []string{withoutHeaders, script(3012, browser)}, NoContents},
		{"perhaps aborted", []string{combined("GET /large", 200, 65536, curl)}, NoContents},
		{"a range", []string{combined("GET /script", 206, 100, curl)}, NoContents},
		{"HEAD", []string{combined("HEAD /script", 200, 200, curl)}, NoContents},
		{"changed later", []string{script(100, curl), script(3000, curl)}, NoContents},
		{"another length", []string{caddy(`"Content-Length":["3300"]`)}, AnotherSize},
		{"a page", []string{caddy(`"Content-Type":["text/html"]`)}, IsPlainFile},
	} {
		if got := verdictsOf(run(t, newComparison(t, ""), tt.lines...)); !slices.Equal(got, []Verdict{tt.want}) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
