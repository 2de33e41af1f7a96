package importexport

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
)

// The command can't tell from the bytes whether these logs end within a line or a row.
func TestGrownLogsCountOnce(t *testing.T) {
	utf16 := func(text string) string { return strings.Join(strings.Split(text, ""), "\x00") + "\x00" }
	const line = `{"$time":"2026-10-05T08:30:00Z"}` + "\n"
	for name, tt := range map[string]struct {
		first, more, suffix string
		status              int // of the first import
	}{
		"UTF-16":                  {"\xFF\xFE" + utf16(line), utf16(line), imports.CutLine, http.StatusOK},
		"a row cut inside quotes": {"id,time,user_agent,version\n1,2026-10-05T08:30:00Z,\"a\nb\n", "c\",1.0\n2,2026-10-05T08:30:00Z,d,1.0\n", "", http.StatusBadRequest},
	} {
		t.Run(name, func(t *testing.T) {
			env := newTestEnv(t)
			const path = "/v2/packages/acme/rocket/import"
			status, _, answer := env.ask(http.MethodPost, path, "ada", map[string]string{wire.KeyHeader: "monday"}, strings.NewReader(tt.first))
			assert.Equal(t, tt.status, status, "first import: status; body: %s", answer)
			env.importBody(path, tt.first+tt.more, map[string]string{wire.KeyHeader: "tuesday", wire.ContinuesHeader: "monday" + tt.suffix})
			if got := env.query("SELECT count(*) FROM events"); got != "2" {
				t.Errorf("%s events are stored, want 2", got)
			}
			header := map[string]string{wire.KeyHeader: "wednesday", wire.ContinuesHeader: "tuesday"}
			status, _, answer = env.ask(http.MethodPost, path, "ada", header, strings.NewReader(strings.ReplaceAll(tt.first+tt.more, "5", "6")))
			assert.Equal(t, http.StatusUnprocessableEntity, status, "another log: status")
			assert.Contains(t, answer, "--key", "another log")
		})
	}
}

// The detection of the format drops the first error.
func TestBodiesThatBrokeOffStayBroken(t *testing.T) {
	from := iotest.TimeoutReader(strings.NewReader("{")) // its third read returns io.EOF
	body := &deadlineReader{r: from, control: http.NewResponseController(httptest.NewRecorder())}
	for range 2 {
		if _, err := io.ReadAll(body); !errors.Is(err, iotest.ErrTimeout) {
			t.Errorf("got error %v, want the first one", err)
		}
	}
}

func TestKeysAndListsOfImports(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Package: &catalog.Package{ID: "p-twin", Owner: "acme", Name: "left-pad", Type: catalog.File}})
	const path, line = "/v2/packages/acme/rocket/import", `{"$time":"2026-10-05T08:30:00Z","$unique_id":"u"}` + "\n"
	longest := strings.Repeat("k", maxKey)
	first, second := env.importBody(path, line, map[string]string{wire.KeyHeader: longest}), env.importBody(path, line, nil)
	assert.Equal(t, "1", env.query("SELECT count(*) FROM events"), "stored events with the same ID")
	assert.Equal(t, int64(len(line)), first.Size, "size of the import")
	assert.Equal(t, "package p-file", first.Target, "target of the import")

	for _, tt := range []struct {
		method, path, key, body string
		status                  int
		want, not               string
	}{
		{method: "POST", path: path, key: longest + "k", body: line, status: 422, want: "longer than 255"},
		{method: "POST", path: path, key: longest, body: strings.Replace(line, "08", "09", 1), status: 422, want: "--key"},
		{method: "POST", path: "/v2/packages/acme/left-pad/import", body: line, status: 404, want: "use one of file/left-pad, npm/left-pad"},
		{method: "GET", path: "/v2/imports/acme?per_page=1", status: 200, want: second.ID, not: first.ID},
		{method: "GET", path: "/v2/imports/acme?status=done&after=" + second.ID, status: 200, want: first.ID, not: second.ID},
		{method: "GET", path: "/v2/imports/acme?per_page=0", status: 422, want: "per_page"},
		{method: "GET", path: "/v2/imports/acme?status=done,lost", status: 422, want: "status must be"},
		{method: "GET", path: "/v2/imports/acme?after=1", status: 422, want: "after must be"},
	} {
		status, _, got := env.ask(tt.method, tt.path, "ada", map[string]string{wire.KeyHeader: tt.key}, strings.NewReader(tt.body))
		assert.Equal(t, tt.status, status, "%s %s: status; body: %s", tt.method, tt.path, got)
		assert.Contains(t, got, tt.want, "%s %s", tt.method, tt.path)
		if status == http.StatusOK {
			assert.NotContains(t, got, tt.not, "%s %s", tt.method, tt.path)
		}
	}
}

func TestImportWaitsForReportsOnlyOnRequest(t *testing.T) {
	env := newTestEnv(t)
	env.handler.opts.Reported = func(_ context.Context, progress func(done, total uint64)) bool { progress(1, 2); return true }
	for query, want := range map[string]bool{"": false, "?progress=true": true} {
		i := env.importBody("/v2/packages/acme/rocket/import"+query, `{"$time":"2026-10-05"}`, nil)
		assert.Equal(t, want, i.Reported, "whether the import with the query %q has waited for the reports", query)
	}
	env.handler.opts.Reported = func(context.Context, func(done, total uint64)) bool { return false }
	if i := env.importBody("/v2/packages/acme/rocket/import?progress=true", "", nil); i.Reported {
		t.Errorf("the import claims to be in the reports, although they are behind: %+v", i)
	}
}

func TestImportOfASilentClientEnds(t *testing.T) {
	env := newTestEnv(t)
	env.handler.opts.IdleTimeout = time.Millisecond
	body, silent := io.Pipe()
	defer silent.Close()
	if status, _, text := env.ask("POST", "/v2/acme/import", "ada", nil, body); status != http.StatusBadRequest {
		t.Errorf("got %d %s, want 400", status, text)
	}
}

func TestRunningImportIsNotStartedAgain(t *testing.T) {
	env := newTestEnv(t)
	const path, line = "/v2/packages/acme/rocket/import", `{"$time":"2026-10-05T08:30:00Z"}` + "\n"
	key := map[string]string{wire.KeyHeader: "october"}
	body, more := io.Pipe()
	var first sync.WaitGroup
	first.Go(func() { env.ask("POST", path, "ada", key, io.MultiReader(strings.NewReader(line), body)) })
	defer first.Wait()
	defer more.Close()
	env.awaitRunning(1)
	if status, _, text := env.ask("POST", path, "ada", key, strings.NewReader(line)); status != http.StatusConflict {
		t.Errorf("got %d %s, want 409", status, text)
	}
}

func TestNodeThatCannotRecordRefusesImports(t *testing.T) {
	env := newTestEnv(t)
	env.handler.opts.Imports = nil
	for user, want := range map[string]int{"ada": http.StatusServiceUnavailable, "eve": http.StatusNotFound} {
		if status, _, text := env.ask("POST", "/v2/acme/import", user, nil, nil); status != want {
			t.Errorf("%s: got %d %s, want %d", user, status, text, want)
		}
	}
}
