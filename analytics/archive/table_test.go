package archive

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive/delta"
	"github.com/tallygate/tallygate/analytics/archive/engines"
	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// committed returns the paths of the files that the commits of the table in a directory add and don't remove.
func committed(t *testing.T, dir string) []string {
	t.Helper()
	commits, err := filepath.Glob(filepath.Join(dir, delta.LogDir, "*.json"))
	require.NoError(t, err)

	files := map[string]bool{}
	for _, commit := range commits {
		text, err := os.ReadFile(commit)
		require.NoError(t, err)
		for line := range bytes.Lines(text) {
			var action struct{ Add, Remove struct{ Path string } }
			require.NoError(t, json.Unmarshal(line, &action))
			files[action.Add.Path] = true
			delete(files, action.Remove.Path)
			delete(files, "")
		}
	}

	return slicesx.Map(slices.Sorted(maps.Keys(files)), func(uri string) string {
		name, err := url.PathUnescape(uri)
		require.NoError(t, err)
		return filepath.Join(dir, name)
	})
}

// askTable runs a query with one text as its result on the views that other engines get. It is "" without a table.
func askTable(t *testing.T, dir, query string) string {
	t.Helper()
	events, names := committed(t, dir), committed(t, filepath.Join(dir, engines.NamesDir))
	if len(events) == 0 {
		return ""
	}

	namesTable := "(SELECT " + slicesx.Join(engines.NameColumns(), ", ", func(name string) string { return "NULL::VARCHAR AS " + name }) + ")"
	if len(names) > 0 {
		namesTable = "read_parquet('" + names[0] + "')"
	}
	recorded := "read_parquet(['" + strings.Join(events, "', '") + "'], hive_partitioning = true, union_by_name = true)"

	db, err := sql.Open("duckdb", "?threads=1")
	require.NoError(t, err)
	defer db.Close()
	_, err = db.ExecContext(t.Context(), strings.Join(engines.Views(engines.DuckDB, recorded, namesTable), ";"))
	require.NoError(t, err)

	var result sql.NullString
	require.NoError(t, db.QueryRowContext(t.Context(), query).Scan(&result))
	return result.String
}

// versions lists the downloads, each of which has its own version.
const versions = `SELECT string_agg(version, ' ' ORDER BY version::INTEGER) FROM downloads`

func expectTable(t *testing.T, what, dir, want string) {
	t.Helper()
	if got := askTable(t, dir, versions); got != want {
		t.Errorf("%s: the table has %q, want %q", what, got, want)
	}
}

// syncAt makes a round at a time after now, which must also update the tables.
func syncAt(t *testing.T, a *Archive, later time.Duration) {
	t.Helper()
	a.opts.Now = func() time.Time { return time.Now().Add(later) }
	require.NoError(t, a.Sync(t.Context()))
	s := a.Status()
	require.Empty(t, s.Error, "error of the round after %v", later)
	require.Empty(t, s.TableError, "table error of the round after %v", later)
}

// apply gives the store a catalog, and lets it correct its rows.
func (h *history) apply(ops ...catalog.Op) {
	h.t.Helper()
	objects := catalog.NewStore()
	result, _ := objects.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local"}, ops...))
	require.NoError(h.t, result.Err())

	h.Identify(objects.View(), nil)
	h.SetRules(corrections.New(objects.View()))
	require.NoError(h.t, repeat(h.t, func(ctx context.Context, _ time.Time) (bool, error) { return h.Rejudge(ctx) }, time.Time{}))
}

func organization(name string) catalog.Op {
	return catalog.Op{Organization: &catalog.Organization{ID: "o-" + name, Name: name}}
}

func excluding(version string) catalog.Op {
	return catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Query: "version=" + version}}
}

func TestViewsOfTheTableAreThoseOfTheNode(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	var events []*event.Event
	for i := range 12 {
		at := daysAgo([]int{200, 1}[i%2]).Add(time.Duration(i) * time.Hour)
		events = append(events, &event.Event{
			ID: event.NewID(at), Time: at, Type: []string{event.BinaryDownload, event.BinaryDownload, event.Custom}[i%3], Version: fmt.Sprint(i), Countable: i != 4, Bot: i == 6,
			Owner: []string{"acme", "acme", "acme", "null", "a b%"}[i%5], PackageID: []string{"p", "q"}[i/6], Package: "old", SourceID: [16]byte{byte(i)},
			Variables: []event.Variable{{Name: "n", Value: "1"}}, ASN: 64500,
		})
	}
	_, err := h.Write(t.Context(), []store.Message{{Node: "n1", Sequence: 1, Events: events}})
	require.NoError(t, err)
	h.age()
	h.apply(organization("acme"), organization("bolt"), excluding("1"),
		catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "renamed", Type: catalog.NPM}},
		catalog.Op{Package: &catalog.Package{ID: "q", Owner: "bolt", Name: "transferred", Type: catalog.NPM}})

	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)

	for _, view := range []string{"events", "downloads"} {
		query := "SELECT string_agg(e::VARCHAR, chr(10) ORDER BY time) FROM " + view + " e"
		var want string
		rows, err := h.QueryContext(t.Context(), query)
		require.NoError(t, err)
		rows.Next()
		require.NoError(t, rows.Scan(&want))
		require.NoError(t, rows.Close())

		got := askTable(t, dir, query)
		assert.Equal(t, want, got, "rows of the view %s", view)
		assert.Contains(t, got, "transferred", "rows of the view %s", view)
	}
}

func TestQueriesCanReadTheFilesOfACommitForAnHour(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(200), "")
	h.download("p", daysAgo(200), "")
	h.download("p", daysAgo(0), "")
	h.age()
	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)
	first := committed(t, dir)

	h.download("p", daysAgo(0), "")
	h.apply(organization("acme"), excluding("2"))
	left := func() int {
		return len(slices.DeleteFunc(slices.Clone(first), func(name string) bool { _, err := os.Stat(name); return err != nil }))
	}

	// Each round uses a new Archive, as after a restart.
	for _, step := range []struct {
		later time.Duration
		left  int
	}{{0, 2}, {59 * time.Minute, 2}, {61 * time.Minute, 0}} {
		syncAt(t, newArchive(t, to, "n1", h, 0), step.later)
		expectTable(t, step.later.String(), dir, "1 3 4")
		expectRestored(t, step.later.String(), dir, figures(t, h.Store))
		if got := left(); got != step.left {
			t.Errorf("after %v, %d of the files %v are left, want %d", step.later, got, first, step.left)
		}
	}
}

func TestTableHasEachEventOnceAfterARoundThatEndsAtAnyStep(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(200), "")
	h.download("p", daysAgo(3), "corrected")
	to, before := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)

	h.age()
	h.download("p", daysAgo(2), "corrected")
	for last, ended := 0, false; !ended; last += 2 {
		dir := copyOfDir(t, before)
		stopping := &stoppingDestination{Destination: directory(dir), last: last}
		_ = newArchive(t, stopping, "n1", h, 0).Sync(t.Context())
		ended = stopping.steps <= last

		if got := askTable(t, dir, versions); got != "1 2" && got != "1 3" {
			t.Errorf("stopped after step %d: %q, want the versions 1 2 or 1 3", last, got)
		}
		syncAt(t, newArchive(t, directory(dir), "n1", h, 0), 0)
		expectTable(t, fmt.Sprint("continued after step ", last), dir, "1 3")
	}
}

func TestCorrectionsOfOldMonthsAppearWithTheirRewrite(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(200), "corrected")
	h.age()
	h.download("p", daysAgo(200), "corrected")
	to, dir := newDirectory(t)
	a := newArchive(t, to, "n1", h, 0)

	syncAt(t, a, 0)
	expectTable(t, "before", dir, "1")
	h.age()
	syncAt(t, a, 0)
	expectTable(t, "after", dir, "2")
}

// ofNextDatabase returns the archive of another database of the same node.
func ofNextDatabase(t *testing.T, to Destination, s Store, retention time.Duration) *Archive {
	a := newArchive(t, to, "n1", s, retention)
	a.opts.Database = "0000000b"
	return a
}

func TestTableLeavesOutAnEarlierDatabaseAndSaysSo(t *testing.T) {
	lost := newHistory(t, "n1", store.Options{})
	lost.download("p", daysAgo(200), "")
	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", lost, 0), 0)

	h := newHistory(t, "n2", store.Options{})
	h.sequence = 7
	h.download("p", daysAgo(1), "")
	a := ofNextDatabase(t, to, h, 0)
	syncAt(t, a, 2*time.Hour)

	expectTable(t, "with two databases", dir, "8")
	if got, want := a.Status().Unmerged, []string{daysAgo(200).Format(monthLayout)}; !slices.Equal(got, want) {
		t.Errorf("unmerged months %v, want %v", got, want)
	}
}

func TestADamagedLogStopsOnlyTheTable(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(1), "")
	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)
	require.NoError(t, os.WriteFile(filepath.Join(dir, delta.LogDir, "00000000000000000000.json"), []byte("{"), 0o600))

	h.download("p", daysAgo(1), "")
	a := newArchive(t, to, "n1", h, 0)
	require.NoError(t, a.Sync(t.Context()))
	expectRestored(t, "with a damaged log", dir, figures(t, h.Store))
	got := a.Status().TableError
	assert.Contains(t, got, "is damaged", "table error in the status")
	assert.Contains(t, got, "remove", "the table error must name the remedy")

	require.NoError(t, os.RemoveAll(filepath.Join(dir, delta.LogDir)))
	syncAt(t, a, 0)
	expectTable(t, "after the remedy", dir, "1 2")
}

func TestLostFilesOfTheTablesAreWrittenAgain(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(3), "")
	h.age()
	to, dir := newDirectory(t)
	a := newArchive(t, to, "n1", h, 0)
	syncAt(t, a, 0)

	later := time.Now().Add(2 * clockSkew) // so that the day is known to be up to date
	for _, name := range listFiles(t, filepath.Join(dir, recentDir)) {
		require.NoError(t, os.Chtimes(filepath.Join(dir, recentDir, name), later, later))
	}
	require.NoError(t, os.RemoveAll(filepath.Join(dir, daysDir)))
	require.NoError(t, os.RemoveAll(filepath.Join(dir, engines.NamesDir, namesData)))

	syncAt(t, a, 0)
	expectTable(t, "after the loss", dir, "1")
}
