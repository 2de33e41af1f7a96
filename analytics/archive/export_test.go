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

	got := exports.Query{To: q.To.UTC(), Scope: q.Scope, Kind: q.Kind, Format: q.Format, Scheduled: q.Scheduled}
	want := exports.Query{To: q.From.Add(24 * time.Hour).UTC(), Scope: exports.All, Kind: exports.Events, Format: exports.CSV, Scheduled: true}
	if !assert.ObjectsAreEqual(want, got) {
		return exports.Result{}, fmt.Errorf("query of a daily export: got %+v, want %+v", got, want)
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
	assert.Equal(t, wantFiles, listFiles(t, dir), "exported files")

	text, err := os.ReadFile(filepath.Join(dir, "_tallygate", "2026-11-23.json"))
	require.NoError(t, err)
	var done Done
	require.NoError(t, json.Unmarshal(text, &done), "the day's list: %s", text)
	assert.Equal(t, "2026-11-23", done.Day, "Day")
	assert.Equal(t, "n1", done.Node, "Node")
	assert.WithinDuration(t, noon, done.At, 0, "At")
	require.Len(t, done.Files, 2, "files in the day's list")
	assert.Equal(t, File{Name: "owner=acme/date=2026-11-23/events.csv", Rows: 3, Bytes: 20}, done.Files[0], "first file in the day's list")

	if left := listFiles(t, s.opts.Dir); len(left) > 0 {
		t.Errorf("temporary files left: %q", left)
	}

	// Another leader, late rows or a deleted file don't change the export of a finished day.
	require.NoError(t, os.Remove(filepath.Join(dir, "owner=acme", "date=2026-11-23", "events.csv")))
	r.rows["acme"], r.asked = 100, nil
	require.NoError(t, newExport(t, r, to, fixedClock(noon)).Once(t.Context()))
	want := []string{"acme 2026-11-24", "empty 2026-11-24", "other 2026-11-24"}
	assert.Equal(t, want, r.asked, "queries of the second leader")
	assert.Len(t, listFiles(t, dir), len(wantFiles)-1, "files after the second leader's export")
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
		{after: 0, rows: 1, inRecent: 1},
		{after: time.Minute, rows: 2, inRecent: 1},
		{after: recentInterval, rows: 2, inRecent: 2},
		{after: 2 * recentInterval, rows: 0},          // the package has another owner
		{after: 13 * time.Hour, rows: 3, inRecent: 3}, // the day is over, but the delay isn't
		{after: 14 * time.Hour, rows: 4, inFinal: 4},
		{after: 15 * time.Hour, rows: 5, inFinal: 4},
	} {
		now, r.rows["acme"] = noon.Add(step.after), step.rows
		require.NoError(t, e.Once(t.Context()))
		for name, want := range map[string]int64{recent: step.inRecent, final: step.inFinal} {
			text, err := os.ReadFile(filepath.Join(dir, name))
			if !os.IsNotExist(err) {
				require.NoError(t, err, "after %v", step.after)
			}
			assert.EqualValues(t, want, strings.Count(string(text), "acme"), "after %v: rows in %s", step.after, name)
		}
	}

	// The next leader deletes what a previous one left.
	require.NoError(t, to.Add(t.Context(), recent, strings.NewReader("x"), 1))
	require.NoError(t, newExport(t, r, to, e.opts.Now).Once(t.Context()))
	_, err := to.Read(t.Context(), recent)
	assert.ErrorIs(t, err, os.ErrNotExist, "the recent file of a previous leader must be deleted")
}

func TestDaysAreExportedAfterADelay(t *testing.T) {
	for now, want := range map[string]bool{"2026-11-24T01:59:59Z": false, "2026-11-24T02:00:00Z": true} {
		to, _ := newDirectory(t)
		when, err := time.Parse(time.RFC3339, now)
		require.NoError(t, err)
		require.NoError(t, newExport(t, &fakeExports{rows: map[string]int64{"acme": 1}}, to, fixedClock(when)).Once(t.Context()))
		if _, err := to.Read(t.Context(), "_tallygate/2026-11-23.json"); (err == nil) != want {
			t.Errorf("at %s: reading the day's list returned %v; want it to exist: %v", now, err, want)
		}
	}
}

var errTest = errors.New("test")

func TestFailedExportsLeaveNoFiles(t *testing.T) {
	to, dir := newDirectory(t)
	r := &fakeExports{rows: map[string]int64{"acme": 2}, fail: func(exports.Query) error { return exports.ErrBusy }}
	s := newExport(t, r, to, fixedClock(noon))
	assert.ErrorIs(t, s.Once(t.Context()), exports.ErrBusy)
	assert.Empty(t, listFiles(t, dir), "files of a failed export")
	assert.Empty(t, listFiles(t, s.opts.Dir), "temporary files of a failed export")

	s.opts.Complete = func(context.Context) (Exports, error) { return nil, errTest }
	r.fail = nil
	assert.ErrorIs(t, s.Once(t.Context()), errTest, "incomplete store")
	assert.Empty(t, listFiles(t, dir), "files exported from an incomplete store")
}

func TestExportRunsEachMinuteUntilLeadershipEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, _ := newDirectory(t)
		r, results := &fakeExports{rows: map[string]int64{"acme": 1}, fail: func(exports.Query) error { return errTest }}, map[bool]int{}
		s := newExport(t, r, to, time.Now)
		s.opts.OnResult = func(err error) { results[err == nil], r.fail = results[err == nil]+1, nil }
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour+time.Second)
		defer cancel()
		assert.ErrorIs(t, s.Run(ctx), context.DeadlineExceeded)
		assert.Equal(t, 1, results[false], "failed rounds")
		assert.Equal(t, 120, results[true], "successful rounds")

		// Two days were due at the start, which is at midnight.
		lists, err := to.List(t.Context(), listDir)
		require.NoError(t, err)
		assert.Len(t, lists, 3, "exported days")
	})
}

// writeOnly has credentials that can't read files.
type writeOnly struct{ Destination }

func (writeOnly) Read(context.Context, string) ([]byte, error) { return nil, fs.ErrPermission }
func (writeOnly) Get(context.Context, string, io.Writer) error { return fs.ErrPermission }

func TestExportsNeedNoPermissionToRead(t *testing.T) {
	to, dir := newDirectory(t)
	require.NoError(t, newExport(t, &fakeExports{rows: map[string]int64{"acme": 3, "other": 1}}, writeOnly{to}, fixedClock(noon)).Once(t.Context()))
	text, err := to.Read(t.Context(), wantFiles[6])
	require.NoError(t, err)
	assert.Equal(t, "head\nother\n", string(text), "content of %s", wantFiles[6])
	assert.Equal(t, wantFiles, listFiles(t, dir), "exported files")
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
		assert.Equal(t, []string{recent}, run(at), "files at %v, while a node is off", at)
	}
	text, err := os.ReadFile(filepath.Join(dir, recent))
	require.NoError(t, err, "recent events of the finished day")
	assert.Equal(t, 4, strings.Count(string(text), "acme"), "rows in the recent file of the finished day")

	assert.Equal(t, done, run(due.Add(awayTimeout)), "files once the wait for the node has timed out")

	// The next day is exported as soon as the node is back.
	due, away = due.AddDate(0, 0, 1), nil
	run(due)
	_, err = os.Stat(filepath.Join(dir, "_tallygate", "2026-11-25.json"))
	assert.NoError(t, err, "the next day's list, once the node is back")
}

func TestNoDayIsExportedWhileTheClockIsInDoubt(t *testing.T) {
	to, dir := newDirectory(t)
	s := newExport(t, &fakeExports{rows: map[string]int64{"acme": 3}}, to, fixedClock(noon.AddDate(0, 0, 1)))
	behind, doubt := 24*time.Hour, errTest
	s.opts.Clock = func(now time.Time) (time.Time, error) { return now.Add(-behind), doubt }
	for _, want := range []struct{ files, done int }{{0, 0}, {5, 2}} {
		require.NoError(t, s.Once(t.Context()))
		lists, err := to.List(t.Context(), listDir)
		require.NoError(t, err)
		assert.Len(t, listFiles(t, dir), want.files, "files with the clock error %v", doubt)
		assert.Len(t, lists, want.done, "finished days with the clock error %v", doubt)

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
		text, err := to.Read(t.Context(), name)
		require.NoError(t, err, name)
		assert.Equal(t, "theirs", string(text), "content of the other leader's %s", name)
	}
	if _, err := to.Read(t.Context(), "owner=acme/date=2026-11-23/events.csv"); err == nil {
		t.Error("both plans were followed")
	}
	var done Done
	text, _ := to.Read(t.Context(), listDir+"2026-11-22.json")
	require.NoError(t, json.Unmarshal(text, &done), "the day's list: %s", text)
	assert.Equal(t, []File{{Name: first}}, done.Files, "files in the day's list")

	if moved(map[string]string{"deleted": "acme"}, map[string]string{"new": "acme"}) {
		t.Error("a new or deleted package delays the export")
	}
}

func TestAnotherClustersRecentFilesAreSetAside(t *testing.T) {
	const recent = "owner=acme/date=2026-11-24/events.csv"
	longAgo, later := time.Time{}, time.Now().Add(time.Hour)
	for name, c := range map[string]struct {
		first, second string // IDs of the clusters; 0.9.0 wrote none
		created       time.Time
		isSetAside    bool
	}{
		"the same cluster":       {"one", "one", later, false},
		"a restored cluster":     {"one", "two", longAgo, true},
		"an upgraded cluster":    {"", "one", longAgo, false},
		"the successor of 0.9.0": {"", "two", later, true},
	} {
		t.Run(name, func(t *testing.T) {
			to, dir := newDirectory(t)
			export := func(id string, rows int64, now time.Time) {
				e := newExport(t, &fakeExports{rows: map[string]int64{"acme": rows}}, to, fixedClock(now))
				if id != "" {
					e.opts.Cluster = func() (string, time.Time) { return id, c.created }
				}
				require.NoError(t, e.Once(t.Context()))
			}
			export(c.first, 3, noon)
			export(c.second, 1, noon)
			export(c.second, 2, noon.Add(time.Hour))

			aside, err := filepath.Glob(filepath.Join(dir, asideDir, "*", recent))
			require.NoError(t, err)
			require.Equal(t, c.isSetAside, len(aside) == 1, "files set aside: %q", aside)
			for _, file := range aside {
				content, err := os.ReadFile(file)
				require.NoError(t, err)
				assert.Equal(t, "head\nacme\nacme\nacme\n", string(content))
			}
		})
	}
}
