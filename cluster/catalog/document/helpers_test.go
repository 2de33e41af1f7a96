package document

import (
	"bytes"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

var now = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

var operator = catalog.Actor{Kind: "local", Operator: true}

// counter returns a function that creates predictable IDs.
func counter(prefix string) func() string {
	n := 0
	return func() string { n++; return fmt.Sprintf("%s-%d", prefix, n) }
}

// includes supports the patterns of collections that these tests use for images.
func includes(pattern, image string) bool {
	matched, _ := path.Match(pattern, image)
	return matched || pattern == "**"
}

type fataler interface {
	Helper()
	Fatalf(string, ...any)
}

// testCatalog is a catalog to which tests apply files.
type testCatalog struct {
	t     fataler
	store *catalog.Store
	newID func() string
	opts  PlanOptions
}

func newTestCatalog(t fataler) *testCatalog {
	w := &testCatalog{t: t, store: catalog.NewStore(), newID: counter("id")}
	w.opts = PlanOptions{NewID: w.newID, Now: now, Actor: operator, Includes: includes}
	return w
}

func (w *testCatalog) plan(file string) (*Plan, []string) {
	w.t.Helper()
	doc, _ := Parse("catalog.yaml", []byte(file))
	plan, problems := doc.Plan(w.store.View(), w.opts)
	var out []string
	for _, p := range problems {
		out = append(out, p.Error())
	}
	return plan, out
}

// apply applies a file that must be valid, and returns the diff.
func (w *testCatalog) apply(file string) string {
	w.t.Helper()
	plan, problems := w.plan(file)
	if len(problems) > 0 {
		w.t.Fatalf("problems with\n%s\n%s", file, strings.Join(problems, "\n"))
	}
	for _, cmd := range plan.Commands(0, w.newID) {
		if result, _ := w.store.Apply(cmd); result.Err() != nil {
			w.t.Fatalf("the catalog refused a planned command: %v", result.Err())
		}
	}
	var diff bytes.Buffer
	if err := plan.WriteDiff(&diff); err != nil {
		w.t.Fatalf("diff: %v", err)
	}
	return diff.String()
}

func (w *testCatalog) export() string {
	w.t.Helper()
	var b bytes.Buffer
	if err := Export(w.store.View(), &b); err != nil {
		w.t.Fatalf("export: %v", err)
	}
	_, rest, _ := strings.Cut(b.String(), "\n") // the first line names the version
	return rest
}

// applyUnchanged applies a file that must change nothing.
func (w *testCatalog) applyUnchanged(file string) {
	w.t.Helper()
	if diff := w.apply(file); !strings.HasPrefix(diff, "no changes") {
		w.t.Fatalf("unexpected changes:\n%s\nby\n%s", diff, file)
	}
}

// assertOneProblem checks that problems has exactly one entry, which contains want. input names the planned file in a failure.
func assertOneProblem(t *testing.T, problems []string, want, input string) bool {
	t.Helper()
	return assert.Len(t, problems, 1, "%s: want one problem with %q", input, want) && assert.Contains(t, problems[0], want, input)
}

// checkLines compares lists of lines.
func checkLines(t *testing.T, got []string, want ...string) {
	t.Helper()
	assert.Equal(t, strings.Join(want, "\n"), strings.Join(got, "\n"))
}
