package store

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

// dayOf2024 returns a time on a day that is old enough for a month file.
func dayOf2024(month time.Month, day int) time.Time {
	return time.Date(2024, month, day, 9, 41, 7, 0, time.UTC)
}

// moveToFiles computes the totals, expires days, and writes all month files.
func moveToFiles(t *testing.T, s *Store) {
	t.Helper()
	later := time.Now().AddDate(0, 0, 2)
	repeat(t, s.Roll, time.Now())
	_, err := s.Expire(t.Context(), later)
	require.NoError(t, err)
	repeat(t, s.MoveMonth, later)
}

// springStore returns a store with a file for each of March, April and May, and today's event in its table.
func springStore(t *testing.T, o Options) *Store {
	o.Clock = trusted
	s := open(t, o)

	march, april, may := downloadOf("1", dayOf2024(3, 4)), downloadOf("3", dayOf2024(4, 4)), downloadOf("5", dayOf2024(5, 4))
	march.Company, may.Company = "Early Bird", "Maypole"
	april.UniqueID, april.Variables = "order-7", []event.Variable{{Name: "email", Value: "kim@example.org"}}
	mustWrite(t, s,
		message(1, march, downloadOf("2", dayOf2024(3, 20)), april, downloadOf("4", dayOf2024(4, 20)), downloadOf("6", time.Now())),
		message(2, may))

	moveToFiles(t, s)
	return s
}

// copiesOf collects files for [Rebuild].
type copiesOf struct {
	Copies
	t       *testing.T
	o       Options
	damaged []string
}

func newCopies(t *testing.T, s *Store) *copiesOf {
	c := &copiesOf{t: t, o: Options{Dir: t.TempDir(), Threads: 1, Clock: trusted}}
	c.IsMonth = func(path string) bool { return !strings.HasPrefix(path, "days/") }
	c.Read = func(path string, _ []Position, damage error) error {
		if damage != nil {
			c.damaged = append(c.damaged, path)
		}
		return nil
	}
	c.add(s)
	return c
}

func (c *copiesOf) name(path string) string { return filepath.Join(c.o.Dir, IncomingFolder, path) }

// find returns the first path with a text.
func (c *copiesOf) find(text string) string {
	return c.Paths[slices.IndexFunc(c.Paths, func(path string) bool { return strings.Contains(path, text) })]
}

func (c *copiesOf) put(path, from string) {
	content, err := os.ReadFile(from)
	require.NoError(c.t, err)
	require.NoError(c.t, os.MkdirAll(filepath.Dir(c.name(path)), 0o700))
	require.NoError(c.t, os.WriteFile(c.name(path), content, 0o600))
	if !slices.Contains(c.Paths, path) {
		c.Paths = slices.Insert(c.Paths, 0, path)
	}
}

// add copies what a store has now. Earlier files stay, as after an interrupted round.
func (c *copiesOf) add(s *Store) {
	for _, f := range s.MonthFiles() {
		c.put(f.Path, s.folder.fileName(f.Path))
	}

	days, err := s.RecentDays(c.t.Context())
	require.NoError(c.t, err)
	for _, day := range days {
		name := filepath.Join(s.ExportDir(), "day")
		_, err := s.WriteDay(c.t.Context(), day, name)
		require.NoError(c.t, err)
		c.put("days/"+day.Path, name)
	}

	totals, err := s.WriteTotals(c.t.Context())
	require.NoError(c.t, err)
	require.NoError(c.t, os.Rename(totals, filepath.Join(c.o.Dir, DatabaseFile)))
}

func (c *copiesOf) rebuild() Options {
	c.t.Helper()
	require.NoError(c.t, Rebuild(c.t.Context(), c.o, c.Copies))
	return c.o
}

// expectRestored compares the versions of a store's rows, and the months of its files.
func expectRestored(t *testing.T, s *Store, versions, months string) {
	t.Helper()
	expectRows(t, s, `SELECT string_agg(version, ' ' ORDER BY version) FROM events_all`, versions)
	expectRows(t, s, `SELECT string_agg(strftime(oldest, '%b'), ' ' ORDER BY oldest) FROM archive_files`, months)
	expectRows(t, s, `FROM archive_gone`, "")

	folders, _ := filepath.Glob(s.MonthFilesDir() + "*")
	assert.Len(t, filesIn(t, s), len(s.MonthFiles()), "files on disk, one for each listed month file")
	assert.Len(t, folders, 1, "folders of month files")
}

func expectSame(t *testing.T, got, want *Store, queries ...string) {
	t.Helper()
	for _, q := range queries {
		expectRows(t, got, q, query(t, want, q))
	}
}

const (
	hashOfAllRows  = `SELECT count(*), sum(hash(e)) FROM events_all e`
	downloadsByDay = `SELECT day, sum(downloads) FROM daily GROUP BY day ORDER BY day`
)

// untilMidMarch is a retention by which the first event of [springStore] expires.
func untilMidMarch() time.Duration { return time.Since(dayOf2024(3, 10)) }

func TestRebuildKeepsTheFilesThatNeedNoCorrection(t *testing.T) {
	correction := downloadOf("7", time.Now())
	correction.UniqueID = "order-7"
	late := downloadOf("7", dayOf2024(4, 9))

	spring := springStore(t, Options{})
	mustClose(t, spring)

	for name, test := range map[string]struct {
		event            *event.Event // written after the first copy
		retention        time.Duration
		rewrite          bool
		versions, months string
	}{
		"a late event":                    {event: late, versions: "1 2 3 4 5 6 7", months: "Mar Apr May"},
		"two generations of a file":       {event: late, rewrite: true, versions: "1 2 3 4 5 6 7", months: "Mar May"},
		"a unique ID in another month":    {event: correction, versions: "1 2 4 5 6 7", months: "Mar May"},
		"a month that has partly expired": {retention: untilMidMarch(), rewrite: true, versions: "2 3 4 5 6", months: "Apr May"},
	} {
		t.Run(name, func(t *testing.T) {
			original := openCopy(t, spring)
			c := newCopies(t, original)

			original.opts.Retention = test.retention
			if test.event != nil {
				mustWrite(t, original, message(3, test.event))
			}
			if test.rewrite {
				moveToFiles(t, original)
			}
			c.add(original)

			s := open(t, c.rebuild())
			expectRestored(t, s, test.versions, test.months)
			expectSame(t, s, original, hashOfAllRows, downloadsByDay, `SELECT node, sequence FROM offsets`, `FROM company_names ORDER BY ALL`)
		})
	}
}

func TestKeptFilesTakePartInLaterWrites(t *testing.T) {
	s := open(t, newCopies(t, springStore(t, Options{FileRows: 1})).rebuild())
	expectRestored(t, s, "1 2 3 4 5 6", "Mar Mar Apr Apr May")

	correction := downloadOf("7", time.Now())
	correction.UniqueID = "order-7"
	mustWrite(t, s, message(2, downloadOf("repeated", time.Now())), message(3, correction))

	c := newCatalog(t)
	c.must(excluding("version=5"))
	c.tell(s)
	rejudge(t, s)
	expectRows(t, s, `SELECT string_agg(version, ' ' ORDER BY version) FROM events WHERE counted`, "1 2 4 6 7")
}

func TestRebuildKeepsNoFileWithRowsThatTheSpoolRepeats(t *testing.T) {
	c := newCopies(t, springStore(t, Options{}))
	c.Until = []Position{{Node: "n1", Incarnation: uuid.UUID{15: 1}.String(), Sequence: 1}}
	expectRestored(t, open(t, c.rebuild()), "1 2 3 4 6", "Mar Apr")
}

func TestRebuildReadsFilesOfOlderSchemas(t *testing.T) {
	original := springStore(t, Options{})
	newer := downloadOf("8", dayOf2024(4, 11))
	newer.Sender = event.Person
	mustWrite(t, original, message(3, downloadOf("7", dayOf2024(4, 10)), newer, downloadOf("9", dayOf2024(4, 12))))
	c := newCopies(t, original)

	added := columnNames(columnsWhere(event.Columns, func(c *event.Column) bool { return c.Since > 0 }))
	for _, path := range []string{original.MonthFiles()[1].Path, c.find("2024-04-10"), c.find("2024-04-12")} {
		name := filepath.Join(original.ExportDir(), filepath.Base(path))
		require.NoError(t, os.Rename(c.name(path), name))
		mustExec(t, original, "COPY (SELECT * EXCLUDE ("+added+") FROM "+sqltext.Quote(name)+") TO "+sqltext.Quote(name+".old")+" (FORMAT parquet)")
		c.put(path, name+".old")
	}

	s := open(t, c.rebuild())
	expectRestored(t, s, "1 2 3 4 5 6 7 8 9", "Mar Apr May")
	expectSame(t, s, original, hashOfAllRows)
}

// The damage is in a column that no other step of the restore reads.
func TestRebuildNamesTheDamagedFiles(t *testing.T) {
	original := springStore(t, Options{})
	mustWrite(t, original, message(3, downloadOf("7", dayOf2024(6, 1)), downloadOf("8", dayOf2024(6, 2))))
	c := newCopies(t, original)

	damaged := []string{c.find("2024-04"), c.find("2024-06-01")}
	for _, path := range damaged {
		content, err := os.ReadFile(c.name(path))
		require.NoError(t, err)
		name := filepath.Join(original.ExportDir(), filepath.Base(path))
		require.NoError(t, os.WriteFile(name, content, 0o600))
		offsets, err := column[int](t.Context(), original.engine.instance(), "SELECT data_page_offset FROM parquet_metadata("+sqltext.Quote(name)+") WHERE path_in_schema = 'version'")
		require.NoError(t, err)

		copy(content[offsets[0]:], bytes.Repeat([]byte{0xff}, 16))
		require.NoError(t, os.WriteFile(c.name(path), content, 0o600))
	}

	expectRestored(t, open(t, c.rebuild()), "1 2 5 6 8", "Mar May")
	if !slices.Equal(c.damaged, damaged) {
		t.Errorf("files that the rebuild reported as damaged: got %q, want %q", c.damaged, damaged)
	}
}

func TestErasureDuringARestoreLeavesNoFileWithTheValue(t *testing.T) {
	o := newCopies(t, springStore(t, Options{})).rebuild()
	c := newCatalog(t)
	c.must(catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "a", Variable: "email"}})
	require.NoError(t, Correct(t.Context(), o, c.View()))

	s := open(t, o)
	files := sqltext.Quote(filepath.Join(s.MonthFilesDir(), "*", "*", "*.parquet"))
	expectRows(t, s, `SELECT count(variables['email']) FROM `+files, "0")
	expectRows(t, s, `SELECT count(*), count(variables['email']) FROM events_all`, "6,0")
}

// restoreInto merges a store with a rebuilt one, and returns the result in its directory.
func restoreInto(t *testing.T, s *Store, rebuilt Options) *Store {
	t.Helper()
	mustClose(t, s)
	require.NoError(t, AddTo(t.Context(), s.opts, rebuilt.Dir))
	require.NoError(t, Install(rebuilt.Dir, s.opts.Dir))
	return open(t, s.opts)
}

func TestMergeWithKeptFilesHasTheRowsOfBoth(t *testing.T) {
	dice := rand.New(rand.NewPCG(3, 4))
	messages := someMessages(dice, 200)
	ours, theirs, whole := open(t, Options{RollRows: 50}), open(t, Options{}), open(t, Options{})
	parts := distribute(dice, messages, ours, theirs)
	mustWrite(t, whole, messages...)
	for s, messages := range parts {
		mustWrite(t, s, messages...)
		moveToFiles(t, s)
	}

	s := restoreInto(t, ours, newCopies(t, theirs).rebuild())
	expectSame(t, s, whole, hashOfAllRows, downloadsByDay, `FROM archive_gone`)
}

func TestMergeComparesExpiredDaysWithKeptFiles(t *testing.T) {
	theirs := springStore(t, Options{})
	s := restoreInto(t, springStore(t, Options{Retention: untilMidMarch()}), newCopies(t, theirs).rebuild())
	expectRestored(t, s, "1 2 3 4 5 6", "Mar Apr May")

	mustWrite(t, s, message(3, downloadOf("7", dayOf2024(3, 4))))
	newCatalog(t).tell(s)
	rejudge(t, s)
	moveToFiles(t, s)
	s = restoreInto(t, s, newCopies(t, theirs).rebuild())
	expectRestored(t, s, "2 3 4 5 6", "Apr May")
	expectRows(t, s, `SELECT sum(downloads) FROM daily`, "7")
}

func TestMergeFindsTwinsInKeptFiles(t *testing.T) {
	lineOf := func(received time.Time) *event.Event {
		e := downloadOf("line", dayOf2024(3, 4))
		e.ID, e.UniqueID = event.NewID(received), event.LineID(uuid.NewString(), 1)
		return e
	}
	exportOf := func(e *event.Event) *event.Event {
		e = e.Clone()
		e.UniqueID = event.RowPrefix + uuid.UUID(e.ID).String()
		return e
	}
	april, may := downloadOf("april", dayOf2024(4, 4)), downloadOf("may", dayOf2024(5, 4))

	ours, theirs := open(t, Options{}), open(t, Options{})
	mustWrite(t, theirs, message(1, lineOf(dayOf2024(6, 1)), exportOf(april), may))
	mustWrite(t, ours, message(2, lineOf(dayOf2024(6, 2)), april, exportOf(may)))
	moveToFiles(t, theirs)

	expectRestored(t, restoreInto(t, ours, newCopies(t, theirs).rebuild()), "april line may", "May")
}

func TestInterruptedInstallLeavesOneOfTheStoresWhole(t *testing.T) {
	rebuilt := newCopies(t, springStore(t, Options{})).rebuild()
	previous := open(t, Options{})
	mustWrite(t, previous, message(1, downloadOf("previous", dayOf2024(4, 1))))
	moveToFiles(t, previous)
	mustClose(t, previous)

	to := previous.opts.Dir
	crash := func() *Store {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(to)))
		return open(t, Options{Dir: dir})
	}

	require.NoError(t, bringRestoredFiles(rebuilt.Dir, to))
	expectRestored(t, crash(), "previous", "Apr")

	require.NoError(t, renameDatabase(filepath.Join(rebuilt.Dir, DatabaseFile), to))
	expectRestored(t, crash(), "1 2 3 4 5 6", "Mar Apr May")

	require.NoError(t, os.RemoveAll(previous.MonthFilesDir()))
	expectRestored(t, crash(), "1 2 3 4 5 6", "Mar Apr May")
}

func TestInterruptedInstallOfAStoreWithoutFilesDeletesThePreviousOnes(t *testing.T) {
	previous, _ := openWithFile(t, Options{}, "1.0")
	restored := open(t, Options{})
	mustClose(t, previous)
	mustClose(t, restored)

	to := previous.opts.Dir
	require.NoError(t, bringRestoredFiles(restored.opts.Dir, to))
	require.NoError(t, renameDatabase(restored.Path(), to))
	open(t, Options{Dir: to})

	left, err := filepath.Glob(filepath.Join(to, monthFilesFolder+"*", "*"))
	require.NoError(t, err)
	assert.Empty(t, left, "month files of the previous store")
}
