package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

var longAgo = time.Date(2025, 3, 10, 12, 0, 0, 0, time.UTC)

// openWithFile returns a store whose file has a download of each version, which is also its unique ID.
func openWithFile(t *testing.T, o Options, versions ...string) (*Store, testCatalog) {
	var events []*event.Event
	for i, version := range versions {
		e := downloadOf(version, longAgo.Add(time.Duration(i)*time.Second))
		e.UniqueID = version
		events = append(events, e)
	}

	s := open(t, o)
	mustWrite(t, s, message(1, events...))
	repeat(t, s.MoveMonth, time.Now().Add(time.Hour))
	return s, newCatalog(t)
}

func (c testCatalog) applyTo(t *testing.T, s *Store, ops ...catalog.Op) {
	t.Helper()
	c.must(ops...)
	c.tell(s)
	rejudge(t, s)
}

const exclusionsInFiles = `SELECT version, exclusion FROM events_archived ORDER BY time`

func TestExcludedRowsStayInFiles(t *testing.T) {
	s, c := openWithFile(t, Options{}, "1.0", "spam")
	c.applyTo(t, s, excluding("version=spam"))
	expectRows(t, s, exclusionsInFiles, "1.0,NULL; spam,query")

	files := s.MonthFiles()
	c.applyTo(t, s, excluding("version!=1.0"))
	assert.Equal(t, files, s.MonthFiles(), "month files after an exclusion that changes no row")
	assert.True(t, files[0].Current, "the corrected file is current")
}

func TestCorrectedFilesKeepPositionsAndAge(t *testing.T) {
	versions := make([]string, 9000) // several row groups
	for i := range versions {
		versions[i] = fmt.Sprint(i)
	}
	s, c := openWithFile(t, Options{Threads: 4, FileRows: 10_000}, versions...)
	const others = `SELECT sum(hash(e)) FROM (SELECT * EXCLUDE (file, exclusion) FROM events_archived WHERE version <> '7000') e`
	const age = `SELECT created FROM archive_files`
	rows, created := query(t, s, others), query(t, s, age)

	s.opts.Fault = once("month file written", func() error {
		replacement := downloadOf("new", time.Now())
		replacement.UniqueID = "7000"
		mustWrite(t, s, message(2, replacement))
		return nil
	})
	c.applyTo(t, s, excluding("version=1&version=2&version=3000&version=5000&version=7000&version=8999"))

	expectRows(t, s, `SELECT version FROM events_all WHERE exclusion IS NOT NULL ORDER BY time`, "1; 2; 3000; 5000; 8999")
	expectRows(t, s, others, rows)
	expectRows(t, s, age, created)
}

func TestCorrectionOfAFileSurvivesFailuresAndCrashes(t *testing.T) {
	for _, step := range []string{"writing month file", "month file written", "written", "committed"} {
		t.Run(step, func(t *testing.T) {
			failed, c := openWithFile(t, Options{}, "1.0", "spam")
			crashed := t.TempDir()
			failed.opts.Fault = once(step, func() error { return errors.Join(os.CopyFS(crashed, os.DirFS(failed.opts.Dir)), fail()) })
			c.must(excluding("version=spam"))
			c.tell(failed)
			if _, err := failed.Rejudge(t.Context()); err == nil {
				t.Fatal("the pass wasn't interrupted")
			}

			for _, s := range []*Store{failed, open(t, Options{Dir: crashed})} {
				s.deleteRetired(time.Now().Add(2 * replacedFileGrace))
				c.tell(s)
				rejudge(t, s)
				s.deleteRetired(time.Now().Add(2 * replacedFileGrace))

				expectRows(t, s, exclusionsInFiles, "1.0,NULL; spam,query")
				aside, _ := filepath.Glob(s.MonthFilesDir() + ".unrecorded-*")
				if files := append(filesIn(t, s), aside...); len(files) != 1 {
					t.Errorf("got the files %v, want one", files)
				}
			}
		})
	}
}

func TestReadersKeepTheirRowsDuringAnExclusion(t *testing.T) {
	s, c := openWithFile(t, Options{}, "spam")
	mustWrite(t, s, message(2, downloadOf("spam", time.Now())))
	reader, err := begin(t.Context(), s.engine.instance(), "BEGIN")
	require.NoError(t, err)

	c.applyTo(t, s, excluding("version=spam"))
	const included = `SELECT count(*) FROM events_all WHERE exclusion IS NULL`
	n, err := column[int](t.Context(), reader, included)
	require.NoError(t, err)
	assert.Equal(t, 2, n[0], "included rows that the earlier reader sees")

	discard(t.Context(), reader)
	mustExec(t, s, "CHECKPOINT")
	expectRows(t, s, included, "0")
}

func TestManyExclusionsNeedLittleMemory(t *testing.T) {
	for others, inFile := range map[int]string{31: "1.0,NULL; spam,query", catalog.MaxExclusions - 1: "1.0,NULL"} {
		t.Run(fmt.Sprint(others), func(t *testing.T) {
			s, c := openWithFile(t, Options{MemoryLimit: 128 << 20}, "1.0", "spam")
			mustWrite(t, s, message(2, downloadOf("spam", time.Now())))
			for i := range others {
				c.must(excluding(fmt.Sprintf("company=Firm%d&arch=a&arch=b&arch=c&arch=d&arch=e&arch=f", i)))
			}

			c.applyTo(t, s, excluding("version=spam"))
			expectRows(t, s, `SELECT version FROM events WHERE counted`, "1.0")
			expectRows(t, s, exclusionsInFiles, inFile)
		})
	}
}

func TestTextsThatNoRowCanHaveExcludeNothing(t *testing.T) {
	s, c := openWithFile(t, Options{}, "1.0", "spam")
	c.applyTo(t, s, excluding("version=%FF"), excluding("version=1.0%00"), excluding("version=spam&variable:%FF="))
	expectRows(t, s, exclusionsInFiles, "1.0,NULL; spam,query")
}

func TestExclusionsWaitWhileReplacedFilesFillTheDisk(t *testing.T) {
	s, c := openWithFile(t, Options{MinFree: 4 << 40}, "1.0", "spam")
	c.applyTo(t, s, excluding("version=spam"))
	if err := os.Truncate(s.folder.fileName(s.folder.retired[0].path), s.opts.MinFree/4); err != nil || !s.diskIsNearlyFull() {
		t.Skip("needs sparse files, and less than 8 TiB of free space")
	}

	c.must(deleting(catalog.KindExclusion, "version=spam"))
	c.tell(s)
	if _, err := s.Rejudge(t.Context()); !errors.Is(err, errNoRoomForCopies) {
		t.Fatalf("error of Rejudge while replaced files fill the disk: got %v, want %v", err, errNoRoomForCopies)
	}

	s.deleteRetired(time.Now().Add(2 * replacedFileGrace))
	rejudge(t, s)
	expectRows(t, s, exclusionsInFiles, "1.0,NULL; spam,NULL")
}

func TestAnExclusionKeepsTheTotalsOfExpiredDaysInAFile(t *testing.T) {
	s, later := open(t, Options{Retention: untilMidMarch(), Clock: trusted}), time.Now().AddDate(0, 0, 2)
	for i, day := range []int{4, 25} {
		mustWrite(t, s, message(uint64(i+1), downloadOf("1.0", dayOf2024(3, day)), downloadOf("spam", dayOf2024(3, day))))
	}
	repeat(t, s.MoveMonth, later)
	repeat(t, s.Roll, time.Now())
	days, err := s.Expire(t.Context(), later)
	require.NoError(t, err)
	require.Equal(t, 1, days, "expired days")

	newCatalog(t).applyTo(t, s, excluding("version=spam"))
	repeat(t, s.Roll, later)
	expectRows(t, s, `SELECT day(day), sum(downloads) FROM daily GROUP BY ALL ORDER BY ALL`, "4,2; 25,1")
}
