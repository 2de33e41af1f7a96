package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/cluster/keys"
)

func TestMain(m *testing.M) {
	keys.UseCheapPassphrases()
	goleak.VerifyTestMain(m)
}

// fakeExports writes rows[owner] rows for each owner and day, and records the queries.
type fakeExports struct {
	rows  map[string]int64
	asked []string
	fail  func(q exports.Query) error
}

func (r *fakeExports) Write(_ context.Context, w io.Writer, q exports.Query) (exports.Result, error) {
	n := r.rows[q.Owner]
	r.asked = append(r.asked, q.Owner+" "+q.From.Format(time.DateOnly))
	if q.To.Sub(q.From) != 24*time.Hour || q.Scope != exports.All || q.Kind != exports.Events || q.Format != exports.CSV || !q.Scheduled {
		return exports.Result{}, fmt.Errorf("query %+v", q)
	}
	fmt.Fprintf(w, "head\n%s", strings.Repeat(q.Owner+"\n", int(n)))
	if r.fail != nil {
		if err := r.fail(q); err != nil {
			return exports.Result{}, err
		}
	}
	return exports.Result{Rows: n}, nil
}

var noon = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

func newExport(t *testing.T, r *fakeExports, to Destination, now func() time.Time) *Export {
	t.Helper()
	e, err := NewExport(ExportOptions{
		Exports: r, Destination: to, Owners: func() []string { return []string{"acme", "empty", "other"} },
		Format: exports.CSV, Dir: filepath.Join(t.TempDir(), "export"), Days: 2, Delay: 2 * time.Hour, Node: "n1", Now: now,
		Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	require.NoError(t, err)
	return e
}

func fixedClock(t time.Time) func() time.Time { return func() time.Time { return t } }

// listFiles returns the paths of all files below dir.
func listFiles(t *testing.T, dir string) (names []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			name, _ := filepath.Rel(dir, path)
			names = append(names, name)
		}
		return err
	})
	require.NoError(t, err)
	return names
}

var wantFiles = []string{
	"_recent/owner=acme/date=2026-11-24/events.csv", "_recent/owner=other/date=2026-11-24/events.csv",
	"_tallygate/2026-11-22.json", "_tallygate/2026-11-23.json",
	"owner=acme/date=2026-11-22/events.csv", "owner=acme/date=2026-11-23/events.csv",
	"owner=other/date=2026-11-22/events.csv", "owner=other/date=2026-11-23/events.csv",
}

func TestFinishedDaysAreExportedOnce(t *testing.T) {
	to, dir := newDirectory(t)
	r := &fakeExports{rows: map[string]int64{"acme": 3, "other": 1}}
	s := newExport(t, r, to, fixedClock(noon))
	require.NoError(t, s.Once(t.Context()))
	if got := listFiles(t, dir); !slices.Equal(got, wantFiles) {
		t.Errorf("files %q", got)
	}
	text, err := os.ReadFile(filepath.Join(dir, "_tallygate", "2026-11-23.json"))
	require.NoError(t, err)
	var done Done
	if err := json.Unmarshal(text, &done); err != nil || done.Day != "2026-11-23" || done.Node != "n1" || !done.At.Equal(noon) || len(done.Files) != 2 ||
		done.Files[0] != (File{Name: "owner=acme/date=2026-11-23/events.csv", Rows: 3, Bytes: 20}) {
		t.Errorf("list %s, %v", text, err)
	}
	if left := listFiles(t, s.opts.Dir); len(left) > 0 {
		t.Errorf("temporary files left: %q", left)
	}

	// Another leader, late rows or a deleted file don't change the export of a finished day.
	require.NoError(t, os.Remove(filepath.Join(dir, "owner=acme", "date=2026-11-23", "events.csv")))
	r.rows["acme"], r.asked = 100, nil
	require.NoError(t, newExport(t, r, to, fixedClock(noon)).Once(t.Context()))
	if want := []string{"acme 2026-11-24", "empty 2026-11-24", "other 2026-11-24"}; !slices.Equal(r.asked, want) || len(listFiles(t, dir)) != len(wantFiles)-1 {
		t.Errorf("exported again: %q", r.asked)
	}
}

// DuckDB reads the folder owner=null as no owner.
func TestExportOfAnOwnerNamedNullHasAnEscapedFolder(t *testing.T) {
	to, dir := newDirectory(t)
	s := newExport(t, &fakeExports{rows: map[string]int64{"null": 2}}, to, fixedClock(noon))
	s.opts.Owners = func() []string { return []string{"null"} }
	require.NoError(t, s.Once(t.Context()))

	const want = "owner=%6Eull/date=2026-11-23/events.csv"
	if got := listFiles(t, dir); !slices.Contains(got, want) {
		t.Errorf("files are %q, want %s among them", got, want)
	}
}

func TestRecentFilesAreReplacedByTheExport(t *testing.T) {
	to, dir := newDirectory(t)
	r := &fakeExports{rows: map[string]int64{"acme": 1}}
	now := noon
	e := newExport(t, r, to, func() time.Time { return now })
	e.opts.Days = 1
	const recent, final = "_recent/owner=acme/date=2026-11-24/events.csv", "owner=acme/date=2026-11-24/events.csv"
	for _, step := range []struct {
		after             time.Duration
		rows              int64
		inRecent, inFinal int64
	}{
		{0, 1, 1, 0},
		{time.Minute, 2, 1, 0},
		{recentInterval, 2, 2, 0},
		{2 * recentInterval, 0, 0, 0}, // the package has another owner
		{13 * time.Hour, 3, 3, 0},     // the day is over, but the delay isn't
		{14 * time.Hour, 4, 0, 4},
		{15 * time.Hour, 5, 0, 4},
	} {
		now, r.rows["acme"] = noon.Add(step.after), step.rows
		require.NoError(t, e.Once(t.Context()))
		for name, want := range map[string]int64{recent: step.inRecent, final: step.inFinal} {
			text, err := os.ReadFile(filepath.Join(dir, name))
			if got := int64(strings.Count(string(text), "acme")); got != want || err != nil && !os.IsNotExist(err) {
				t.Errorf("after %v: %s has %d rows, want %d, %v", step.after, name, got, want, err)
			}
		}
	}

	// The next leader deletes what a previous one left.
	require.NoError(t, to.Add(t.Context(), recent, strings.NewReader("x"), 1))
	require.NoError(t, newExport(t, r, to, e.opts.Now).Once(t.Context()))
	if _, err := to.Read(t.Context(), recent); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s: %v", recent, err)
	}
}

func TestDaysAreExportedAfterADelay(t *testing.T) {
	for now, want := range map[string]bool{"2026-11-24T01:59:59Z": false, "2026-11-24T02:00:00Z": true} {
		to, _ := newDirectory(t)
		when, err := time.Parse(time.RFC3339, now)
		require.NoError(t, err)
		require.NoError(t, newExport(t, &fakeExports{rows: map[string]int64{"acme": 1}}, to, fixedClock(when)).Once(t.Context()))
		if _, err := to.Read(t.Context(), "_tallygate/2026-11-23.json"); (err == nil) != want {
			t.Errorf("at %s: %v", now, err)
		}
	}
}

var errTest = errors.New("test")

func TestFailedExportsLeaveNoFiles(t *testing.T) {
	to, dir := newDirectory(t)
	r := &fakeExports{rows: map[string]int64{"acme": 2}, fail: func(exports.Query) error { return exports.ErrBusy }}
	s := newExport(t, r, to, fixedClock(noon))
	if err := s.Once(t.Context()); !errors.Is(err, exports.ErrBusy) {
		t.Errorf("error %v", err)
	}
	if got := append(listFiles(t, dir), listFiles(t, s.opts.Dir)...); len(got) > 0 {
		t.Errorf("files %q", got)
	}
	s.opts.Complete = func(context.Context) (Exports, error) { return nil, errTest }
	r.fail = nil
	if err := s.Once(t.Context()); !errors.Is(err, errTest) || len(listFiles(t, dir)) > 0 {
		t.Errorf("incomplete store: %v", err)
	}
}

func TestExportRunsEachMinuteUntilLeadershipEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, _ := newDirectory(t)
		r, results := &fakeExports{rows: map[string]int64{"acme": 1}, fail: func(exports.Query) error { return errTest }}, map[bool]int{}
		s := newExport(t, r, to, time.Now)
		s.opts.OnResult = func(err error) { results[err == nil], r.fail = results[err == nil]+1, nil }
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour+time.Second)
		defer cancel()
		if err := s.Run(ctx); !errors.Is(err, context.DeadlineExceeded) || results[false] != 1 || results[true] != 120 {
			t.Errorf("got %v after the results %v, want one failure and 120 successes", err, results)
		}
		if lists, err := to.List(t.Context(), listDir); err != nil || len(lists) != 3 { // two were due at the start, which is at midnight
			t.Errorf("got the days %v, %v", lists, err)
		}
	})
}

// writeOnly has credentials that can't read files.
type writeOnly struct{ Destination }

func (writeOnly) Read(context.Context, string) ([]byte, error) { return nil, fs.ErrPermission }
func (writeOnly) Get(context.Context, string, io.Writer) error { return fs.ErrPermission }

func TestExportsNeedNoPermissionToRead(t *testing.T) {
	to, dir := newDirectory(t)
	require.NoError(t, newExport(t, &fakeExports{rows: map[string]int64{"acme": 3, "other": 1}}, writeOnly{to}, fixedClock(noon)).Once(t.Context()))
	if text, err := to.Read(t.Context(), wantFiles[6]); err != nil || string(text) != "head\nother\n" || !slices.Equal(listFiles(t, dir), wantFiles) {
		t.Errorf("got %q, %v in the files %q", text, err, listFiles(t, dir))
	}
}

func TestFinishedDaysWaitForNodesThatCannotBeReached(t *testing.T) {
	to, dir := newDirectory(t)
	now, away := noon, error(nil)
	r := &fakeExports{rows: map[string]int64{"acme": 3}}
	s := newExport(t, &fakeExports{}, to, func() time.Time { return now })
	s.opts.Complete = func(context.Context) (Exports, error) { return r, away }
	run := func(at time.Time) []string {
		t.Helper()
		now = at
		require.NoError(t, s.Once(t.Context()))
		return slices.DeleteFunc(listFiles(t, dir), func(name string) bool { return !strings.Contains(name, "2026-11-24") })
	}
	run(noon)
	recent, done := "_recent/owner=acme/date=2026-11-24/events.csv", []string{"_tallygate/2026-11-24.json", "owner=acme/date=2026-11-24/events.csv"}
	due := time.Date(2026, 11, 25, 2, 0, 0, 0, time.UTC)
	away = fmt.Errorf("%w: n2", ErrAway)
	r.rows["acme"] = 4
	for _, at := range []time.Time{due, due.Add(awayTimeout - time.Second)} {
		if got := run(at); !slices.Equal(got, []string{recent}) {
			t.Errorf("while a node is off: %q", got)
		}
	}
	if text, err := os.ReadFile(filepath.Join(dir, recent)); err != nil || strings.Count(string(text), "acme") != 4 {
		t.Errorf("recent events of the finished day: %q, %v", text, err)
	}
	if got := run(due.Add(awayTimeout)); !slices.Equal(got, done) {
		t.Errorf("after a long time: %q", got)
	}

	// The next day is exported as soon as the node is back.
	due, away = due.AddDate(0, 0, 1), nil
	run(due)
	_, err := os.Stat(filepath.Join(dir, "_tallygate", "2026-11-25.json"))
	assert.NoError(t, err)
}

func TestNoDayIsExportedWhileTheClockIsInDoubt(t *testing.T) {
	to, dir := newDirectory(t)
	s := newExport(t, &fakeExports{rows: map[string]int64{"acme": 3}}, to, fixedClock(noon.AddDate(0, 0, 1)))
	behind, doubt := 24*time.Hour, errTest
	s.opts.Clock = func(now time.Time) (time.Time, error) { return now.Add(-behind), doubt }
	for _, want := range []struct{ files, done int }{{0, 0}, {5, 2}} {
		require.NoError(t, s.Once(t.Context()))
		lists, err := to.List(t.Context(), listDir)
		if files := listFiles(t, dir); err != nil || len(files) != want.files || len(lists) != want.done {
			t.Errorf("with the clock in doubt (%v): files %q, %v", doubt, files, err)
		}
		doubt = nil
	}
	if _, err := to.Read(t.Context(), listDir+"2026-11-24.json"); err == nil {
		t.Error("the present day was completed by this machine's clock, which is a day ahead of the others")
	}
}

func TestExportsContinueWhatOtherLeadersWrite(t *testing.T) {
	to, _ := newDirectory(t)
	add := func(name, text string) error {
		return to.Add(t.Context(), name, strings.NewReader(text), int64(len(text)))
	}
	const first, second = "owner=acme/date=2026-11-22/events.csv", "owner=apex/date=2026-11-23/events.csv"
	kept := []string{first, recentDir + "owner=acme/date=2026-11-22/notes.txt", recentDir + "owner=acme/2026-11-22/events.csv", recentDir + "2026-11-24.plan", recentDir + "owner=acme/date=2026-11-25/events.csv"}
	for _, name := range kept {
		require.NoError(t, add(name, "theirs"))
	}
	// Another leader is faster with the plan of one day, and with its list.
	hooked := &hookedDestination{to, func(name string) error {
		switch name {
		case recentDir + "2026-11-23.plan":
			return errors.Join(add(recentDir+second, "theirs"), add(name, `{"files":[{"name":"`+second+`","rows":1}]}`))
		case listDir + "2026-11-23.json":
			return add(name, "theirs")
		}
		return nil
	}}
	require.NoError(t, newExport(t, &fakeExports{rows: map[string]int64{"acme": 3}}, hooked, fixedClock(noon)).Once(t.Context()))
	for _, name := range append(kept, second) {
		if text, err := to.Read(t.Context(), name); err != nil || string(text) != "theirs" {
			t.Errorf("%s: %q, %v", name, text, err)
		}
	}
	if _, err := to.Read(t.Context(), "owner=acme/date=2026-11-23/events.csv"); err == nil {
		t.Error("both plans were followed")
	}
	var done Done
	if text, _ := to.Read(t.Context(), listDir+"2026-11-22.json"); json.Unmarshal(text, &done) != nil || !slices.Equal(done.Files, []File{{Name: first}}) {
		t.Errorf("list %s", text)
	}
	if moved(map[string]string{"deleted": "acme"}, map[string]string{"new": "acme"}) {
		t.Error("a new or deleted package delays the export")
	}
}
