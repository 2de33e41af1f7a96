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
