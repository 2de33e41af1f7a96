package archive

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// history is a store with a stream of its own.
type history struct {
	*store.Store
	t        *testing.T
	options  store.Options
	node     string
	sequence uint64
}

func newHistory(t *testing.T, node string, o store.Options) *history {
	o.Clock = func(now time.Time) (time.Time, error) { return now, nil }
	return &history{Store: openStore(t, o), t: t, options: o, node: node}
}

func daysAgo(n int) time.Time { return time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -n) }

// download stores a download of a package. One with a unique ID replaces the earlier one.
func (h *history) download(pkg string, at time.Time, uniqueID string) {
	h.t.Helper()
	h.sequence++
	e := &event.Event{
		ID: event.NewID(time.Now()), Time: at, Type: event.BinaryDownload, Owner: "acme", PackageID: pkg, Package: pkg,
		Version: fmt.Sprint(h.sequence), UniqueID: uniqueID, Countable: true,
	}
	_, err := h.Write(h.t.Context(), []store.Message{{Node: h.node, Incarnation: [16]byte{h.node[1]}, Sequence: h.sequence, Events: []*event.Event{e}}})
	require.NoError(h.t, err)
}

// age takes the steps of maintenance that are due in two days.
func (h *history) age() {
	h.t.Helper()
	later := time.Now().AddDate(0, 0, 2)
	require.NoError(h.t, repeat(h.t, h.Roll, time.Now()))
	_, err := h.Expire(h.t.Context(), later)
	require.NoError(h.t, err)
	require.NoError(h.t, repeat(h.t, h.MoveMonth, later))
}

// figures returns the downloads by day and package, and the versions of the rows.
func figures(t *testing.T, s *store.Store) string {
	t.Helper()
	rows, err := s.QueryContext(t.Context(), `SELECT
		(SELECT string_agg(concat_ws(' ', day, package_id, downloads), ', ' ORDER BY day, package_id) FROM daily),
		(SELECT string_agg(version, ' ' ORDER BY version::INTEGER) FROM events)`)
	require.NoError(t, err)
	defer rows.Close()
	var days, versions sql.NullString
	rows.Next()
	require.NoError(t, rows.Scan(&days, &versions))
	return days.String + "; rows: " + versions.String
}

// restored rebuilds the store of an archive.
func restored(t *testing.T, dir string) (*store.Store, *Backup) {
	t.Helper()
	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	return rebuilt(t, b), b
}

func rebuilt(t *testing.T, b *Backup) *store.Store {
	t.Helper()
	var err error
	o := store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 256 << 20}
	o.Dir, err = b.Rebuild(t.Context(), o)
	require.NoError(t, err)

	s, err := store.Open(o)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })
	return s
}

func expectRestored(t *testing.T, what, dir, want string) {
	t.Helper()
	s, _ := restored(t, dir)
	if got := figures(t, s); got != want {
		t.Errorf("%s:\ngot  %s\nwant %s", what, got, want)
	}
	require.NoError(t, s.Close(t.Context()))
}

func copyOfDir(t *testing.T, dir string) string {
	t.Helper()
	copied := filepath.Join(t.TempDir(), "copy")
	require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
	return copied
}

// Between two rounds, a day expires, a month moves to a file, and an event is corrected to another day. The node dies
// at any step of the second round.
func TestRestoreAfterAnInterruptedRound(t *testing.T) {
	h := newHistory(t, "n1", store.Options{Retention: 300 * 24 * time.Hour})
	h.download("old", daysAgo(350), "")
	h.download("p", daysAgo(200), "")
	h.download("p", daysAgo(3), "")
	h.download("p", daysAgo(3), "corrected")
	to, dir := newDirectory(t)
	require.NoError(t, newArchive(t, to, "n1", h, 0).Sync(t.Context()))
	before := figures(t, h.Store)
	expectRestored(t, "after the first round", dir, before)

	h.age()
	h.download("p", daysAgo(2), "corrected")
	after := figures(t, h.Store)
	require.Len(t, h.MonthFiles(), 1, "month files of a store with %s", after)
	require.True(t, h.Expired(daysAgo(350)), "the oldest day has expired in a store with %s", after)

	// An interrupted round may restore the earlier or the later state, so only the daily totals are compared.
	daysOf := func(figures string) string { days, _, _ := strings.Cut(figures, ";"); return days }
	for last, ended := 0, false; !ended; last += 2 {
		copied := copyOfDir(t, dir)
		ended = newArchive(t, &stoppingDestination{Destination: directory(copied), last: last}, "n1", h, 0).Sync(t.Context()) == nil

		s, _ := restored(t, copied)
		got := figures(t, s)
		assert.Contains(t, []string{daysOf(before), daysOf(after)}, daysOf(got), "restored totals of a round that stopped after step %d", last/2)
		if ended {
			assert.Equal(t, after, got, "restored figures of a complete round")
		}

		require.NoError(t, s.Close(t.Context()))
	}
}

func TestRestoredStoreContinuesItsStreams(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(1), "corrected")
	to, dir := newDirectory(t)
	require.NoError(t, newArchive(t, to, "n1", h, 0).Sync(t.Context()))

	s, _ := restored(t, dir)
	again := &history{Store: s, t: t, node: "n1"}
	again.download("repeated by the spool", daysAgo(1), "")
	again.download("p", daysAgo(2), "corrected")
	if got, want := figures(t, s), daysAgo(2).Format(time.DateOnly)+" p 1; rows: 2"; got != want {
		t.Errorf("restored store after a repeated and a new message (day, package, downloads; versions of the rows): got %s, want %s", got, want)
	}
}

// Events arrive during a round: one for a day whose file is already written, then one for the next file.
func TestSpoolRepeatsWhatARoundHasMissed(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	fill := func(h *history, days ...int) {
		for _, day := range days {
			h.download("p", daysAgo(day), "")
		}
	}
	fill(h, 2, 1)
	to, dir := newDirectory(t)
	hooked := &hookedDestination{to, func(name string) error {
		if dayFile.MatchString(name) && h.sequence == 2 {
			fill(h, 2, 1)
		}
		return nil
	}}
	require.NoError(t, newArchive(t, hooked, "n1", h, 0).Sync(t.Context()))

	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	b.StreamsExist = true
	again := &history{Store: rebuilt(t, b), t: t, node: "n1"}
	fill(again, 2, 1, 2, 1)
	if got, want := figures(t, again.Store), figures(t, h.Store); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestMonthThatWaitsForItsRewriteIsRestored(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(200), "corrected")
	h.age()
	h.download("p", daysAgo(200), "corrected")
	h.download("p", daysAgo(200), "")
	to, dir := newDirectory(t)
	require.NoError(t, newArchive(t, to, "n1", h, 0).Sync(t.Context()))

	expectRestored(t, "with late events", dir, figures(t, h.Store))
	if files := eventFiles(t, dir); len(files) != 2 {
		t.Errorf("other programs see %q, want the claim and the month's file", files)
	}
}

var eachKindFixture = fixture{build: func(t *testing.T) (*history, string) {
	h := newHistory(t, "n1", store.Options{Retention: 300 * 24 * time.Hour})
	h.download("p", daysAgo(350), "")
	h.download("p", daysAgo(200), "")
	h.download("p", daysAgo(3), "")
	h.age()
	to, dir := newDirectory(t)
	require.NoError(t, newArchive(t, to, "n1", h, 0).Sync(t.Context()))
	return h, dir
}}

// archiveOfEachKind returns an archive with a month, a day and totals, and the names of these files.
func archiveOfEachKind(t *testing.T) (h *history, dir string, names map[string]string) {
	h, dir = eachKindFixture.open(t)

	names = map[string]string{"list": listFile}
	for _, name := range listFiles(t, dir) {
		switch {
		case monthFile.MatchString(name):
			names["month"] = name
		case dayFile.MatchString(name):
			names["day"] = name
		case totalsFile.MatchString(name):
			names["totals"] = name
		}
	}
	if len(names) != 4 {
		t.Fatalf("files %q, want one of each of four kinds", listFiles(t, dir))
	}
	return h, dir, names
}

func check(ctx context.Context, dir string) error {
	b, err := OpenBackup(ctx, dir, "")
	if err != nil {
		return err
	}
	return b.Check(ctx)
}

func TestDamagedArchivesAreRefused(t *testing.T) {
	h, dir, names := archiveOfEachKind(t)
	require.NoError(t, check(t.Context(), dir))

	damages := map[string]func(path string, content []byte) error{
		"missing": func(path string, _ []byte) error { return os.Remove(path) },
		"cut":     func(path string, content []byte) error { return os.WriteFile(path, content[:len(content)/2], 0o600) },
		"changed": func(path string, content []byte) error {
			content[len(content)/2] ^= 1
			return os.WriteFile(path, content, 0o600)
		},
	}
	for kind, name := range names {
		for how, damage := range damages {
			copied := copyOfDir(t, dir)
			content, err := os.ReadFile(filepath.Join(copied, name))
			require.NoError(t, errors.Join(err, damage(filepath.Join(copied, name), content)))
			err = check(t.Context(), copied)
			assert.ErrorIs(t, err, ErrDamaged, "%s %s", how, kind)
			assert.ErrorContains(t, err, name, "%s %s", how, kind)

			// The node notices a wrong size.
			if how != "changed" {
				require.NoError(t, newArchive(t, directory(copied), "n1", h, 0).Sync(t.Context()))
				require.NoError(t, check(t.Context(), copied))
			}
		}
	}

	assert.ErrorContains(t, check(t.Context(), t.TempDir()), "there is no archive", "an empty directory")
}

func TestDamagedFilesCanBeSkipped(t *testing.T) {
	_, dir, names := archiveOfEachKind(t)
	require.NoError(t, os.Remove(filepath.Join(dir, names["month"])))

	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	b.SkipDamaged = true
	o := store.Options{Dir: t.TempDir(), Threads: 1}
	o.Dir, err = b.Rebuild(t.Context(), o)
	require.NoError(t, err)
	got, err := store.Summarize(t.Context(), o)
	require.NoError(t, err)
	assert.EqualValues(t, 2, got.Downloads, "restored downloads")
	assert.EqualValues(t, 1, got.Events, "restored events")
	assert.Len(t, b.Skipped, 1, "skipped files")
}

// syncingDestination runs a round of the node before the first file of events is read.
type syncingDestination struct {
	Destination
	sync func()
}

func (d *syncingDestination) Get(ctx context.Context, name string, w io.Writer) error {
	if sync := d.sync; sync != nil && isListable(name) {
		d.sync = nil
		sync()
	}
	return d.Destination.Get(ctx, name, w)
}

func TestArchiveOfARunningNodeCanBeChecked(t *testing.T) {
	h, dir, _ := archiveOfEachKind(t)
	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	b.from = &syncingDestination{b.from, func() {
		h.download("p", daysAgo(3), "")
		require.NoError(t, newArchiveWithSummary(t, directory(dir), "n1", h, 0).Sync(t.Context()))
	}}
	require.NoError(t, b.Check(t.Context()))
	assert.EqualValues(t, 4, b.Summary().Downloads, "downloads in the archive's summary")
}

func TestArchiveOfAnEarlierRelease(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(200), "")
	h.download("p", daysAgo(3), "")
	h.age()
	to, dir := newDirectory(t)
	require.NoError(t, newArchive(t, to, "n1", h, 0).Sync(t.Context()))
	require.NoError(t, errors.Join(os.RemoveAll(filepath.Join(dir, restoreDir)), claim{Node: "n1"}.write(t.Context(), to)))
	expectRestored(t, "without a list", dir, figures(t, h.Store))

	// After the node's upgrade, the list is required.
	require.NoError(t, newArchive(t, to, "n1", h, 0).Sync(t.Context()))
	require.NoError(t, check(t.Context(), dir))
	require.NoError(t, os.Remove(filepath.Join(dir, listFile)))
	assert.ErrorIs(t, check(t.Context(), dir), ErrDamaged, "an upgraded archive without its list")
}

// successor returns the archive of a restored node with a database of its own.
func successor(t *testing.T, dir, node string, s Store, succession Succession) *Archive {
	a := newArchive(t, directory(dir), node, s, 0)
	a.opts.Database = "0000000" + node[1:]
	succession.Database = a.opts.Database
	require.NoError(t, succession.Save(a.opts.Dir))
	return a
}

func TestRestoredNodeTakesTheArchiveOver(t *testing.T) {
	former, dir, _ := archiveOfEachKind(t)
	files := listFiles(t, dir)
	s, b := restored(t, dir)
	if !slices.Equal(listFiles(t, dir), files) {
		t.Errorf("the restore has changed the archive to %q", listFiles(t, dir))
	}

	err := successor(t, dir, "n3", s, Succession{Nodes: []string{"stranger"}}).Sync(t.Context())
	assert.ErrorIs(t, err, ErrOther, "a node that was restored from another cluster")

	(&history{Store: s, t: t, node: "n2", sequence: 10}).download("p", daysAgo(3), "")
	second := successor(t, dir, "n2", s, b.Succession())
	settle(t, second)
	expectEvents(t, "after the takeover", dir, 3)
	expectRestored(t, "after the takeover", dir, figures(t, s))

	files = listFiles(t, dir)
	former.download("p", daysAgo(1), "")
	err = newArchive(t, directory(dir), "n1", former, 0).Sync(t.Context())
	assert.ErrorIs(t, err, ErrOther, "the former node")
	assert.ErrorContains(t, err, "has taken it over", "the former node")

	if !slices.Equal(listFiles(t, dir), files) {
		t.Errorf("the former node has changed the archive to %q", listFiles(t, dir))
	}

	// Another node is restored from a backup of the first. The second doesn't take the archive back.
	require.NoError(t, successor(t, dir, "n3", former, Succession{Nodes: []string{"n1"}}).Sync(t.Context()))
	assert.ErrorIs(t, second.Sync(t.Context()), ErrOther, "the second node")
}

func TestAMergedArchiveCanBeTakenOverLaterButOnlyFromItsWriter(t *testing.T) {
	_, dir, _ := archiveOfEachKind(t)
	s, b := restored(t, dir)
	succession := b.SuccessionOfMerge()
	if succession.inherits(claim{Node: "n3", Former: []string{"n1"}}) {
		t.Error("the node may take the archive from a later writer")
	}

	otherDir := t.TempDir()
	settle(t, successor(t, otherDir, "n1", &fakeStore{dir: t.TempDir()}, Succession{}))
	if err := successor(t, otherDir, "n2", s, succession).Sync(t.Context()); !errors.Is(err, ErrOther) {
		t.Errorf("at another prefix of the same writer: got %v, want %v", err, ErrOther)
	}

	// With the writer's catalog from a file, the node first takes that other prefix over.
	succession.Nodes = []string{"n1"}
	interim := successor(t, otherDir, "n2", s, succession)
	settle(t, interim)
	left, err := ReadSuccession(interim.opts.Dir)
	require.NoError(t, err)
	if len(left.Files) != len(succession.Files) {
		t.Errorf("the node knows of the restored files %v, want %v", left.Files, succession.Files)
	}

	a := successor(t, dir, "n2", s, left)
	settle(t, a)
	expectRestored(t, "after the takeover", dir, figures(t, s))
	left, err = ReadSuccession(a.opts.Dir)
	require.NoError(t, err, "after the takeover")
	assert.False(t, left.inherits(b.claim), "the node keeps its right to the archive after the takeover: %+v", left)
}

// Each restored node keeps the month's file. The second dies at any step of its first round.
func TestKeptMonthCountsOnceInTheNextRestore(t *testing.T) {
	former, dir, _ := archiveOfEachKind(t)
	want := figures(t, former.Store)
	second, b := restored(t, dir)

	for last, ended := 0, false; !ended; last += 2 {
		copied := copyOfDir(t, dir)
		a := successor(t, copied, "n2", second, b.Succession())
		a.opts.Destination = &stoppingDestination{Destination: directory(copied), last: last}
		ended = a.Sync(t.Context()) == nil

		third, _ := restored(t, copied)
		assert.Equal(t, want, figures(t, third), "stopped after step %d: restored figures", last/2)
		assert.Len(t, third.MonthFiles(), 1, "stopped after step %d: restored month files", last/2)

		require.NoError(t, third.Close(t.Context()))
	}
}

// The backup file is older than the archive, which has the only copy of the events after it.
func TestNodeRestoredFromAFileReplacesNothing(t *testing.T) {
	lost, fromFile := newHistory(t, "n1", store.Options{}), newHistory(t, "n1", store.Options{})
	for _, h := range []*history{lost, fromFile} {
		h.download("p", daysAgo(1), "")
	}
	lost.download("p", daysAgo(1), "")
	to, dir := newDirectory(t)
	require.NoError(t, newArchive(t, to, "n1", lost, 0).Sync(t.Context()))

	fromFile.node, fromFile.sequence = "n2", 2
	fromFile.download("p", daysAgo(1), "")
	require.NoError(t, successor(t, dir, "n2", fromFile, Succession{Nodes: []string{"n1"}}).Sync(t.Context()))
	expectRestored(t, "both databases", dir, daysAgo(1).Format(time.DateOnly)+" p 3; rows: 1 2 3")
}

// The files of an earlier database stay until their whole month has expired.
func TestRowsThatReturnFromAnEarlierDatabaseCountOnceAndExpireAgain(t *testing.T) {
	short := store.Options{Retention: 10 * 24 * time.Hour}
	lost, next := newHistory(t, "n1", short), newHistory(t, "n1", short)
	for _, h := range []*history{lost, next} {
		h.download("p", daysAgo(12), "")
	}
	to, dir := newDirectory(t)
	require.NoError(t, newArchive(t, to, "n1", lost, 0).Sync(t.Context()))
	next.age()
	expired := figures(t, next.Store)
	require.NoError(t, successor(t, dir, "n2", next, Succession{Nodes: []string{"n1"}}).Sync(t.Context()))

	s, _ := restored(t, dir)
	if got := figures(t, s); got != expired+"1" {
		t.Errorf("restored: got %q, want %q with its row", got, expired)
	}
	require.NoError(t, s.Close(t.Context()))

	short.Dir, short.Threads = filepath.Dir(s.Path()), 1
	s, err := store.Open(short)
	require.NoError(t, err)
	defer s.Close(t.Context())
	s.SetRules(corrections.New(catalog.NewStore().View()))
	_, err = s.Rejudge(t.Context())
	require.NoError(t, err)
	(&history{Store: s, t: t}).age()
	if got := figures(t, s); got != expired {
		t.Errorf("two days later: got %q, want %q", got, expired)
	}
}

func TestArchiveRecordsRetentionAndShortfall(t *testing.T) {
	const retention = 90 * 24 * time.Hour
	h := newHistory(t, "n1", store.Options{})
	to, dir := newDirectory(t)
	a := newArchiveWithSummary(t, to, "n1", h, retention)
	a.opts.Await = func(context.Context) status.Shortfall {
		h.download("p", daysAgo(1), "")
		return status.Shortfall{Away: []string{"quito"}}
	}
	require.NoError(t, a.Sync(t.Context()))

	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	assert.EqualValues(t, 1, b.Summary().Events, "events in the archive's summary")
	assert.Equal(t, retention, *b.Retention(), "recorded retention")
	assert.Equal(t, []string{"quito"}, b.Shortfall().Away, "nodes recorded as down")
}

func TestLossOfAnOnlyCopyIsNotForgotten(t *testing.T) {
	_, dir, names := archiveOfEachKind(t)
	a := successor(t, dir, "n2", newHistory(t, "n2", store.Options{}), Succession{Nodes: []string{"n1"}})
	require.NoError(t, a.Sync(t.Context()))

	require.NoError(t, errors.Join(os.Remove(filepath.Join(dir, names["month"])), os.Truncate(filepath.Join(dir, names["totals"]), 100)))
	require.NoError(t, a.Sync(t.Context()))
	assert.ErrorIs(t, check(t.Context(), dir), ErrDamaged)
	assert.Contains(t, a.Status().Error, "has lost 2 files", "error in the status")

	// Follow the remedy in the error message.
	require.NoError(t, errors.Join(os.Remove(filepath.Join(dir, names["totals"])), os.Remove(filepath.Join(dir, listFile))))
	require.NoError(t, a.Sync(t.Context()))
	require.NoError(t, check(t.Context(), dir), "after the remedy")
	assert.Empty(t, a.Status().Error, "error in the status after the remedy")
}

func TestFilesWrittenAfterTheRestoreAreKept(t *testing.T) {
	former, dir, _ := archiveOfEachKind(t)
	s, b := restored(t, dir)
	former.download("p", daysAgo(3), "")
	require.NoError(t, newArchive(t, directory(dir), "n1", former, 0).Sync(t.Context()))

	require.NoError(t, successor(t, dir, "n2", s, b.Succession()).Sync(t.Context()))
	expectRestored(t, "after the takeover", dir, figures(t, former.Store))
}

// fakeCatalog writes its version.
type fakeCatalog struct {
	cluster         string
	version, writes int
}

func (c *fakeCatalog) State(context.Context) (CatalogState, error) {
	return CatalogState{Cluster: c.cluster, Version: uint64(c.version), Digest: fmt.Sprint(c.version)}, nil
}

func (c *fakeCatalog) Backup(_ context.Context, w io.Writer, passphrase string) error {
	c.writes++
	_, err := fmt.Fprint(w, "version ", c.version, " for ", passphrase)
	return err
}

func TestCatalogAndSalts(t *testing.T) {
	const passphrase = "long enough"
	to, dir := newDirectory(t)
	catalog, salts := &fakeCatalog{cluster: "c1"}, map[string][]byte{"2026-11": []byte("of November")}
	a := newArchive(t, to, "n1", &fakeStore{dir: t.TempDir()}, 0)
	a.opts.Catalog, a.opts.Salts = catalog, func() map[string][]byte { return salts }

	expect := func(what, wantCatalog string, wantSalts map[string][]byte) {
		t.Helper()
		require.NoError(t, a.Sync(t.Context()))
		b, err := OpenBackup(t.Context(), dir, "")
		require.NoError(t, err)

		gotCatalog, _, err := b.Catalog(t.Context())
		require.NoError(t, err, what)
		assert.Equal(t, wantCatalog, string(gotCatalog), "%s: catalog", what)

		gotSalts, err := b.Salts(t.Context(), passphrase)
		require.NoError(t, err, what)
		if !maps.EqualFunc(gotSalts, wantSalts, slices.Equal) {
			t.Errorf("%s: got the salts %q, want %q", what, gotSalts, wantSalts)
		}
	}
	expect("without a passphrase", "", nil)

	a.opts.Passphrase = passphrase
	expect("with one", "version 0 for long enough", salts)
	sealed, err := to.Read(t.Context(), saltName("2026-11", "c1"))
	require.NoError(t, err)
	assert.NotContains(t, string(sealed), "November", "the stored salt must be encrypted")

	require.NoError(t, a.Sync(t.Context()))
	assert.EqualValues(t, 1, catalog.writes, "writes of an unchanged catalog")

	catalog.version, salts = 1, map[string][]byte{"2026-12": []byte("of December")}
	expect("in the next month", "version 1 for long enough", salts)

	catalog.cluster, salts = "c2", map[string][]byte{"2026-12": []byte("of another cluster")}
	expect("after a restore from a file", "version 1 for long enough", salts)
	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	assert.Len(t, b.OtherCatalogs(), 1, "catalogs of earlier clusters")
	assert.Contains(t, listFiles(t, dir), saltName("2026-12", "c1"), "the earlier cluster's salt must stay")

	a.opts.Passphrase, salts = "", map[string][]byte{"2027-01": []byte("of January")}
	expect("after the passphrase was removed", "version 1 for long enough", nil)
}

func TestASaltWithTheEarlierPassphraseDoesNotPreventARestore(t *testing.T) {
	to, dir := newDirectory(t)
	a := newArchive(t, to, "n1", &fakeStore{dir: t.TempDir()}, 0)
	a.opts.Passphrase, a.opts.Catalog = "the earlier one", &fakeCatalog{cluster: "c1"}
	a.opts.Salts = func() map[string][]byte { return map[string][]byte{"2026-11": []byte("of November")} }
	require.NoError(t, a.Sync(t.Context()))

	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	salts, err := b.Salts(t.Context(), "the later one")
	require.NoError(t, err)
	assert.Empty(t, salts, "readable salts")
	assert.Equal(t, []string{saltName("2026-11", "c1")}, b.UnreadableSalts, "unreadable salts")
}
