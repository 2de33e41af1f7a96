package compare

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// ours are the gateway's answers in these tests. Package node tests a comparison with a real one.
var ours = map[string]Answer{
	"/file":   {Status: 302, Location: "https://files.acme.test/file"},
	"/alias":  {Status: 302, Location: "https://files.acme.test/file"},
	"/other":  {Status: 302, Location: "https://files.acme.test/other"},
	"/port":   {Status: 302, Location: "https://get.acme.test:9000/port"},
	"/script": {Status: 200, Type: "text/plain", Size: 3000},
	"/large":  {Status: 200, Size: 500_000},
	"/hop":    {Status: 200, Via: []string{"https://get.acme.test/script"}},
	"/":       {Status: 200, FrontPage: true},
	"/plus":   {Status: 302, Location: "https://files.acme.test/c++/a%2Bb"},
	"/typo":   {Status: 404, LacksFile: true},
	"/gone":   {Status: 410},
}

// preview answers three requests at most, as a node with slow origins does.
func preview(_ context.Context, requests []Request) (previews []Preview, _ error) {
	for _, r := range requests[:min(len(requests), 3)] {
		u := parseURL(r.URL)
		p := Preview{Owner: "acme", Answer: Answer{Status: http.StatusNotFound}}
		if a, ok := ours[u.Path]; ok {
			p.Route, p.Answer = u.Path, a
		}
		if u.Host != "get.acme.test" {
			p = Preview{Answer: Answer{Status: http.StatusNotFound}}
		}
		previews = append(previews, p)
	}
	return previews, nil
}

func newComparison(t *testing.T, oldURL string) *Comparison {
	t.Helper()
	opts := Options{Preview: preview, Progress: func(string, int, int) {}, Sample: 10, Method: http.MethodGet, UserAgent: "test"}
	opts.Targets = otherHosts(func(http.ResponseWriter, *http.Request) {})
	if oldURL != "" {
		var err error
		opts.Old, err = NewOldServer(oldURL)
		require.NoError(t, err)
	}
	return New(opts)
}

func run(t *testing.T, c *Comparison, lines ...string) *Report {
	t.Helper()
	c.StartFile("log")
	for i, line := range lines {
		require.NoError(t, c.AddLine(t.Context(), int64(i+1), line, false))
	}

	report, err := c.Finish(t.Context())
	require.NoError(t, err)
	return report
}

// logLines returns a line for each "PATH STATUS [LOCATION]", a second apart.
func logLines(requests string) (lines []string) {
	for request := range strings.SplitSeq(requests, ", ") {
		f := append(strings.Fields(request), "")
		lines = append(lines, fmt.Sprintf(`{"msec":%d,"remote_addr":"198.51.100.4","host":"get.acme.test","request":"GET %s HTTP/1.1","status":%s,"sent_http_location":%q}`,
			1793611800+len(lines), f[0], f[1], f[2]))
	}
	return lines
}

func verdictsOf(r *Report) (verdicts []Verdict) {
	results := r.LeftOut
	for _, route := range r.Routes {
		results = append(results, route.Results...)
	}
	for _, result := range results {
		verdicts = append(verdicts, result.Verdict)
	}
	slices.Sort(verdicts)
	return slices.Compact(verdicts)
}

func TestLoggedAnswers(t *testing.T) {
	const file, other = " https://files.acme.test/file", " https://files.acme.test/other"
	for requests, want := range map[string][]Verdict{
		"/file 302" + file:                 {Same},
		"/file 302 //FILES.acme.test/file": {Same},
		"/file 301" + file:                 {AnotherStatus},
		"/file 302" + other:                {AnotherTarget},
		"/file 302" + file + "?a=1":        {AnotherQuery},
		"/file 206":                        {IsRedirect},
		"/file 304":                        {IsRedirect},
		"/file 404":                        {IsServed},
		"/file 302":                        {NoLocation},
		"/file 502":                        {Failed},
		"/hop 200":                         {IsRedirect},
		"/script 200":                      {NoContents},
		"/hop 302 /script":                 {NoContents},
		"/script 302" + file:               {IsContent},
		"/ 200":                            {AnotherContent},
		"/gone 302" + file:                 {IsError},
		"/typo 200":                        {NoFile},
		"/typo 302 /script":                {NoFile},
		"/typo 404":                        {Same},
		"/missing 302":                     {NoRoute},
		"/missing 404":                     {Same},
		"/missing 410":                     {AnotherStatus},

		"/plus 301 https://files.acme.test/c++/a+b":     {EscapedPlus},
		"/plus 302 https://files.acme.test/c++/a%2bb":   {Same},
		"/plus 302 https://files.acme.test/c++/a+b?a=1": {AnotherQuery},
		"/plus 302 https://files.acme.test/c++/a+c":     {AnotherTarget},
		"/plus 302 https://files.acme.test/c%2B%2B/a+b": {AnotherTarget},

		// Without a Location.
		"/script 301":                              {IsContent},
		"/hop 301":                                 {NoLocation},
		"/script 200, /script 301":                 {NoContents, IsContent},
		"/script 301, /script 200, /script 301":    {NoLocation, NoContents},
		"/missing 301, /missing 404, /missing 301": {NoLocation, Same},
		"/script?a=1 301, /script/?a=1 404":        {NoLocation, Same},
		"/missing 301, /missing/ 404":              {NoRoute, Same},

		"/port 302 https://get.acme.test:9000/port":                       {Same},
		"/file 301 https://get.acme.test/file":                            {ToHTTPS},
		"/alias 302 file":                                                 {Same},
		"/alias 302 http://get.acme.test:8080/file":                       {Same},
		"/alias 302 /other":                                               {AnotherTarget},
		"/alias 302 /missing":                                             {AnotherTarget},
		"/alias 302 /missing, /missing 302" + file:                        {NoRoute, Same},
		"/alias 302 /file, /file 302 /alias":                              {IsServed},
		"/file 302" + other + ", /file 302" + file:                        {Outdated, Same},
		"/file 302" + file + ", /file 302" + other + ", /file 302" + file: {AnotherTarget, Same},
	} {
		slices.Sort(want)
		if got := verdictsOf(run(t, newComparison(t, ""), logLines(requests)...)); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", requests, got, want)
		}
	}
}

func TestLinesWithoutAnswers(t *testing.T) {
	for line, want := range map[string]Verdict{
		"get.acme.test/file":           NoAnswer,
		"HTTP://Get.Acme.test/missing": NoRoute,
		"https://www.acme.test/file":   NoRoute,
		"get.acme.test/typo":           NoFile,
		"/file":                        NoHost,
		`198.51.100.4 - - [17/May/2015:10:05:03 +0000] "GET /file HTTP/1.1" 200 5`:                NoHost,
		`blog.acme.test 198.51.100.4 - - [17/May/2015:10:05:03 +0000] "GET /file HTTP/1.1" 200 5`: OtherHost,
		`get.acme.test 198.51.100.4 - - [17/May/2015:10:05:03 +0000] "POST /file HTTP/1.1" 200 5`: OtherMethod,
	} {
		if got := verdictsOf(run(t, newComparison(t, ""), line)); !slices.Equal(got, []Verdict{want}) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestEquivalentTargets(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		same bool
	}{
		{"https://A.test:443", "https://a.test/", true},
		{"https://a.test/%7ea%3Ab c/ä", "https://a.test/~a:b%20c/%C3%A4", true},
		{"https://a.test/a%2fb|", "https://a.test/a%2Fb%7C", true},
		{"https://a.test/?b=%2F&a=1", "https://a.test/?a=1&b=/", true},
		{"https://a.test/a?", "https://a.test/a", true},
		{"https://a.test/100%", "https://a.test/100%25", true},
		{"https://a.test/a%2Fb ", "https://a.test/a/b ", false},
		{"https://a.test/a%2Bb", "https://a.test/a+b", false},
		{"https://a.test/a%2520", "https://a.test/a%20", false},
		{"https://a.test/?a=1&a=2", "https://a.test/?a=2&a=1", false},
		{"https://a.test/a", "http://a.test/a", false},
		{"https://a.test/a", "https://a.test/a/", false},
		{"https://a.test/a#b", "https://a.test/a", false},
	} {
		if same := targetOf(tt.a) == targetOf(tt.b); same != tt.same {
			t.Errorf("%s and %s: got %t", tt.a, tt.b, same)
		}
	}
}

func TestLongLogIsComparedInParts(t *testing.T) {
	var lines []string
	for i := range 100 {
		lines = append(lines, logLines(fmt.Sprintf("/file?n=%d 200, /script 200, /script 200", i))...)
	}
	c := newComparison(t, "")
	c.maxWindow, c.opts.Examples = 10*entryBytes, 2

	r := run(t, c, lines...)
	if want := (Totals{Requests: 300, NotCompared: 200, Different: 100}); r.Totals != want {
		t.Errorf("totals of a log compared in parts: got %+v, want %+v", r.Totals, want)
	}

	assert.Equal(t, "/script", r.Routes[0].Route, "first route of the report")
	assert.Len(t, r.Routes[1].Results[0].Examples, 2, "examples of the second route")
}

func TestOldServerGetsABoundedSampleOfEachRoute(t *testing.T) {
	var asked atomic.Int64
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		http.Redirect(w, r, "https://files.acme.test/file", http.StatusFound)
	}))
	defer old.Close()

	lines := []string{"get.acme.test/other"}
	for i := range 100 {
		lines = append(lines, fmt.Sprint("get.acme.test/file?n=", i))
	}
	c := newComparison(t, old.URL)
	c.maxWindow = 30 * entryBytes

	r := run(t, c, lines...)
	assert.Equal(t, Totals{Requests: 101, Same: 10, Different: 1, NotCompared: 90}, r.Totals, "Totals")
	assert.EqualValues(t, 11, asked.Load(), "requests to the old server")
}

func TestOldServerWithoutAnAnswer(t *testing.T) {
	for want, handler := range map[string]http.HandlerFunc{
		"503 Service Unavailable": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
		"EOF":                     func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"use https://": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "https://get.acme.test"+r.RequestURI, http.StatusMovedPermanently)
		},
	} {
		old := httptest.NewServer(handler)
		r := run(t, newComparison(t, old.URL), "get.acme.test/file")
		old.Close()

		assert.EqualValues(t, 1, r.NotCompared, "%s: requests that weren't compared", want)
		assert.Contains(t, r.OldServerError, want, "OldServerError")
	}
}
