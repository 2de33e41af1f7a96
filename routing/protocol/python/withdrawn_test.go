package python

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestVersionsCompareAsByPEP440(t *testing.T) {
	groups := []string{
		"1.4 v1.4 1.4.0 01.04.0.0 0!1.4", "1.40", "1.0.4", "1!1.4", "1.4.2", "1.4.20", "0.1.4",
		"1.4rc1 1.4.0-RC.1 1.4c1 1.4_pre1 1.4preview01", "1.4rc10", "1.4a 1.4alpha0", "1.4b0 1.4-beta",
		"1.4.post1 1.4-1 1.4r1 1.4rev1", "1.4.post", "1.4.dev1 1.4dev1", "1.4rc1.dev1", "1.5+cu-12 1.5+CU.12", "1.5+cpu",
	}
	for i, one := range groups {
		for j, other := range groups {
			for a := range strings.FieldsSeq(one) {
				for b := range strings.FieldsSeq(other) {
					if Covers(a, b) != (i == j) {
						t.Errorf("Covers(%q, %q) is %v", a, b, i != j)
					}
				}
			}
		}
	}
	assert.True(t, Covers("1.5", "1.5+cpu"), "1.5 must cover its local version 1.5+cpu")
	assert.False(t, Covers("1.5+cpu", "1.5"), "the local version 1.5+cpu must not cover 1.5")
}

func TestWithdrawnFilesAreYankedAndGone(t *testing.T) {
	h := skatesHandler(t)
	host, events := hostWith(skatesProject()), new(recorder)
	const page = "/simple/rocket-skates/"
	do(h, host, events, "GET", page).Body.Close() // it is cached
	rule := host.rules["rocket-skates"]
	rule.Package = new(*rule.Package)
	rule.Package.Withdrawn = []catalog.Withdrawal{{Version: "1.1.0", Reason: `A "stolen" <token>`}}

	for accept, want := range map[string]string{"text/html": `data-yanked="A &#34;stolen&#34; &lt;token&gt;"`, jsonType: `"yanked":"A \"stolen\" <token>"`} {
		if got := read(t, do(h, host, events, "GET", page, "Accept: "+accept)); !strings.Contains(got, want) {
			t.Errorf("the page lacks %s:\n%s", want, got)
		}
	}
	for name, want := range map[string]int{wheelName: 410, wheelName + ".metadata": 410, "rocket_skates-1.0.tar.gz": 302} {
		resp := do(h, host, events, "GET", page+name)
		body := read(t, resp)
		assert.Equal(t, want, resp.StatusCode, "%s: status", name)
		if want == http.StatusGone {
			assert.Contains(t, body, "rocket-skates 1.1.0 was withdrawn: A", name)
		}
	}

	files, err := h.Files(t.Context(), rule.Package)
	require.NoError(t, err)
	require.Len(t, files, 2, "files")
	assert.Equal(t, File{"rocket_skates-1.0.tar.gz", "1.0", 1024, time.Date(2026, 1, 2, 3, 4, 5, 6000, time.UTC), true}, files[0], "first file")
}

func TestFilesOfTheCatalogOutliveTheIndex(t *testing.T) {
	project := skatesProject()
	project.Files = []catalog.PythonFile{{FileName: "rocket_skates-2.0.tar.gz", Version: "2.0", URL: "https://files.example/2", Domain: "other.example", UploadTime: "2026-11-02T03:04:05Z"}}
	files, err := newHandler(t, Options{Transport: origins{}}).Files(t.Context(), hostWith(project).rules[project.Project].Package)
	want := []File{{"rocket_skates-2.0.tar.gz", "2.0", 0, time.Date(2026, 11, 2, 3, 4, 5, 0, time.UTC), false}}
	assert.Error(t, err, "the unreachable index must be reported")
	assert.Equal(t, want, files, "files")
}

func TestAllFilesOfAVersionInTheCatalogAreWithdrawn(t *testing.T) {
	project := &catalog.PythonProject{Project: "x"}
	for _, name := range []string{"a.whl", "b.whl"} {
		project.Files = append(project.Files, catalog.PythonFile{FileName: name, Version: "2.0", URL: "https://files.example/" + name})
	}
	h, host, events := newHandler(t, Options{Transport: origins{}}), hostWith(project), new(recorder)
	host.rules["x"].Package.Withdrawn = []catalog.Withdrawal{{Version: "2"}}
	for i, f := range project.Files {
		resp := do(h, host, events, "GET", "/simple/x/"+f.FileName)
		assert.Equal(t, 410, resp.StatusCode, "%s: status", f.FileName)
		assert.Equal(t, "no-store", resp.Header.Get("Cache-Control"), "%s: Cache-Control", f.FileName)

		got := events.all()
		require.Len(t, got, i+1, "%s: events", f.FileName)
		assert.Equal(t, event.Withdrawn, got[i].Uncounted, "%s: why the event doesn't count", f.FileName)
	}
}
