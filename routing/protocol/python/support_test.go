package python

import (
	"errors"
	"iter"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/table"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeHost implements projects.
type fakeHost struct {
	name  string
	rules map[string]*table.Rule
}

func (h *fakeHost) Name() string                      { return h.name }
func (h *fakeHost) Python(project string) *table.Rule { return h.rules[project] }
func (h *fakeHost) PythonProjects() iter.Seq[*table.Rule] {
	return func(yield func(*table.Rule) bool) {
		for _, name := range slices.Sorted(maps.Keys(h.rules)) {
			if !yield(h.rules[name]) {
				return
			}
		}
	}
}

var _ projects = (*table.Host)(nil)

// hostWith returns a host that serves projects.
func hostWith(projects ...*catalog.PythonProject) *fakeHost {
	h := &fakeHost{name: "py.acme.example", rules: map[string]*table.Rule{}}
	for _, p := range projects {
		h.rules[p.Project] = &table.Rule{Kind: table.PythonRule, Package: &catalog.Package{
			ID: "id-" + p.Project, Owner: "acme", Name: p.Project, Type: catalog.Python, Index: p,
		}}
	}
	return h
}

// origins is a transport that calls the handler of the requested host.
type origins map[string]http.HandlerFunc

func (o origins) RoundTrip(r *http.Request) (*http.Response, error) {
	handler := o[r.URL.Host]
	if handler == nil {
		return nil, errors.New("no such host")
	}
	w := httptest.NewRecorder()
	handler(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

// serveText returns a handler that always responds with text.
func serveText(contentType, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", contentType)
		_, _ = w.Write([]byte(text))
	}
}

// recorder records events.
type recorder struct {
	mu     sync.Mutex
	events []*event.Event
}

// recordOf returns a RecordFunc that records the event of r, and whether it counts.
func (n *recorder) recordOf(r *http.Request) table.RecordFunc {
	return func(rule *table.Rule, fill func(e *event.Event)) {
		e := &event.Event{Package: rule.Package.Name}
		fill(e)
		e.SetCountable(r, nil, e.Uncounted)
		n.mu.Lock()
		defer n.mu.Unlock()
		n.events = append(n.events, e)
	}
}

func (n *recorder) all() []*event.Event {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.events)
}

// do sends a request to a handler. Headers have the form "Name: value".
func do(h *Handler, host projects, n *recorder, method, target string, headers ...string) *http.Response {
	r := httptest.NewRequest(method, target, nil)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	w := httptest.NewRecorder()
	h.serve(w, r, host, n.recordOf(r))
	return w.Result()
}

// doGet is [do] for a GET whose events don't matter.
func doGet(h *Handler, host projects, target string, headers ...string) *http.Response {
	return do(h, host, new(recorder), "GET", target, headers...)
}

// newHandler returns a handler that is closed after the test.
func newHandler(t testing.TB, opts Options) *Handler {
	h := New(opts)
	t.Cleanup(func() { _ = h.Close() })
	return h
}

const (
	jsonType = "application/vnd.pypi.simple.v1+json"
	sum      = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	sum2     = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
)

// skates is a JSON page that uses all fields.
const skates = `{
 "meta": {"api-version": "1.4"},
 "name": "rocket-skates",
 "project-status": {"status": "archived", "reason": "too fast"},
 "versions": ["1.0", "1.1"],
 "files": [
  {"filename": "rocket_skates-1.0.tar.gz", "url": "../../files/rocket_skates-1.0.tar.gz", "hashes": {"sha256": "` + sum + `"},
   "requires-python": ">=3.8", "yanked": "brakes <fail>", "gpg-sig": true, "size": 1024, "upload-time": "2026-01-02T03:04:05.000006Z"},
  {"filename": "rocket_skates-1.1-cp312-cp312-manylinux_2_17_x86_64.manylinux2014_x86_64.whl",
   "url": "https://files.example/a/rocket_skates-1.1-cp312-cp312-manylinux_2_17_x86_64.manylinux2014_x86_64.whl?sig=a%2Fb",
   "hashes": {"md5": "0123456789abcdef0123456789abcdef", "sha256": "` + sum2 + `"}, "core-metadata": {"sha256": "` + sum + `"},
   "size": 2048, "provenance": "https://index.example/integrity/1"}
 ]
}`

// skatesHandler returns a handler whose index responds with skates.
func skatesHandler(t testing.TB) *Handler {
	return newHandler(t, Options{Transport: origins{"index.example": serveText(jsonType, skates)}})
}

func skatesProject() *catalog.PythonProject {
	return &catalog.PythonProject{Project: "rocket-skates", RepositoryURL: "https://index.example/simple/"}
}

const wheelName = "rocket_skates-1.1-cp312-cp312-manylinux_2_17_x86_64.manylinux2014_x86_64.whl"
