package archive

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store"
)

// restoreInto restores an archive into the directory of a history, as `restore --statistics-only` does. It returns the
// node with its next database.
func restoreInto(t *testing.T, into *history, to Destination, dir string, streamsExist bool) (*history, *Archive) {
	t.Helper()
	options, succession := stageRestore(t, dir, into, streamsExist)

	h := newHistory(t, "n1", options)
	h.sequence = into.sequence
	return h, succeeding(t, newArchive(t, to, "n1", h, nodeRetention), succession)
}

// outdatedArchive returns an archive that has sealed the old months of its history, and was then put back from an earlier copy.
func outdatedArchive(t *testing.T) (h *history, a *Archive, to Destination, dir string) {
	t.Helper()
	h = oldHistory(t)
	to, dir = newDirectory(t)
	a = keeping(newArchive(t, to, "n1", h, nodeRetention), 0)
	syncAt(t, a, 0)

	beforeSealing := copyOfDir(t, dir)
	syncAt(t, a, afterGrace)
	require.NoError(t, errors.Join(os.RemoveAll(dir), os.Rename(beforeSealing, dir)))
	return h, a, to, dir
}

// expectMerge checks that an archive reports months as unmerged, and that the remedy brings the downloads 1 to 3 back.
func expectMerge(t *testing.T, h *history, a *Archive, dir string, months ...time.Time) {
	t.Helper()
	for _, later := range []time.Duration{3 * oneDay, 4 * oneDay, 5 * oneDay} {
		syncAt(t, a, later)
	}
	for _, month := range months {
		if got := a.Status().Unmerged; !slices.Contains(got, month.Format(monthLayout)) {
			t.Errorf("unmerged months are %v, want %s among them", got, month.Format(monthLayout))
		}
	}

	h, a = restoreInto(t, h, a.opts.Destination, dir, false)
	h.age()
	for _, later := range []time.Duration{5 * oneDay, 6 * oneDay, 7 * oneDay} {
		syncAt(t, a, later)
		expectTable(t, "after the restore", dir, "1 2 3")
	}
	if got := a.Status().Unmerged; got != nil {
		t.Errorf("unmerged months after the restore: %v", got)
	}
}

func TestMonthsReturnToAnArchiveThatIsPutBackFromItsBackup(t *testing.T) {
	for name, restarts := range map[string]bool{"the node runs": false, "the node restarts": true} {
		t.Run(name, func(t *testing.T) {
			h, a, to, dir := outdatedArchive(t)
			if restarts {
				a = newArchive(t, to, "n1", h, nodeRetention)
			}
			expectMerge(t, h, a, dir, daysAgo(400), daysAgo(200))
		})
	}
}

func TestAMonthsFileStaysIfTheStoreWritesItAgainWithoutExpiredDays(t *testing.T) {
	month := daysAgo(200).AddDate(0, 0, 1-daysAgo(200).Day())
	retention := time.Since(month.AddDate(0, 0, 15)) // the month's first half is beyond it
	fill := func(h *history) {
		h.download("p", month.AddDate(0, 0, 2), "")
		h.download("p", month.AddDate(0, 0, 25), "")
		h.download("p", daysAgo(1), "")
		h.age()
	}

	h := newHistory(t, "n1", store.Options{Retention: retention, HasArchive: true})
	require.NoError(t, h.HoldRows(true))
	fill(h)
	to, dir := newDirectory(t)
	syncAt(t, keeping(newArchive(t, to, "n1", h, retention), 0), 0)

	// The node gets the database of another one, which has deleted the first download.
	peer := newHistory(t, "n1", store.Options{Retention: retention})
	fill(peer)
	expectMerge(t, peer, newArchive(t, to, "n1", peer, retention), dir, month)
}

func TestARestoreMergesAFileThatHasEventsOfTheLastRound(t *testing.T) {
	h := newHistory(t, "n1", store.Options{Retention: nodeRetention})
	h.download("p", daysAgo(0), "")
	to, dir := newDirectory(t)
	busy := &hookedDestination{to, func(name string) error {
		if totalsFile.MatchString(name) { // after the positions were read, and before the day is written
			h.download("p", daysAgo(0), "")
		}
		return nil
	}}
	syncAt(t, newArchive(t, busy, "n1", h, nodeRetention), 0)

	h, a := restoreInto(t, newHistory(t, "n1", store.Options{}), to, dir, true)
	syncAt(t, a, 0)
	if a.Status().Unmerged == nil {
		t.Errorf("the earlier file is gone, but the node has only %q", rowsOf(t, h.Store))
	}

	h.sequence = 1
	h.download("p", daysAgo(0), "") // from the spool
	syncAt(t, a, 0)
	if got := a.Status().Unmerged; got != nil {
		t.Errorf("unmerged months: %v", got)
	}
	expectTable(t, "after catching up", dir, "1 2")
}

// filesWith returns the archive's files of events that have a row with a condition.
func filesWith(t *testing.T, dir, condition string) (list []string) {
	t.Helper()
	db, err := sql.Open("duckdb", "?threads=1")
	require.NoError(t, err)
	defer db.Close()

	for _, name := range listFiles(t, dir) {
		if !monthFile.MatchString(name) && !dayFile.MatchString(name) {
			continue
		}

		var rows int
		require.NoError(t, db.QueryRow("SELECT count(*) FROM read_parquet('"+filepath.Join(dir, name)+"') WHERE "+condition).Scan(&rows))
		if rows > 0 {
			list = append(list, name)
		}
	}
	return list
}

// expectCorrection checks that an exclusion of download 2 reaches all files of its month, which is then sealed.
func expectCorrection(t *testing.T, h *history, a *Archive, dir string) {
	t.Helper()
	h.age()
	syncAt(t, a, 0)

	h.apply(organization("acme"), excluding("2"))
	h.age()
	for _, later := range []time.Duration{4 * oneDay, 40 * oneDay, 41 * oneDay} {
		syncAt(t, a, later)
	}

	s := a.Status()
	assert.Nil(t, s.Unmerged, "unmerged months")
	assert.NotNil(t, s.Sealed, "sealed months")

	if got := filesWith(t, dir, "version = '2' AND exclusion IS NULL"); got != nil {
		t.Errorf("files without the correction: %v", got)
	}
}

func TestDaysThatExpiredBeforeTheSettingKeepNoFile(t *testing.T) {
	for name, isRestored := range map[string]bool{"the node runs on": false, "the node is restored": true} {
		t.Run(name, func(t *testing.T) {
			month := daysAgo(200).AddDate(0, 0, 1-daysAgo(200).Day())
			retention := time.Since(month.AddDate(0, 0, 15))
			h := newHistory(t, "n1", store.Options{Retention: retention})
			h.download("p", month.AddDate(0, 0, 2), "")
			h.download("p", month.AddDate(0, 0, 25), "")
			h.age()

			to, dir := newDirectory(t)
			a := keeping(newArchive(t, to, "n1", h, retention), 0)
			syncAt(t, a, 0)
			if isRestored {
				h, a = restoreInto(t, newHistory(t, "n1", store.Options{}), to, dir, false)
			}
			expectCorrection(t, h, a, dir)
		})
	}
}

func TestAKeptFileGoesOnceItsRowsAreBack(t *testing.T) {
	h, a, to, dir := outdatedArchive(t)
	syncAt(t, a, 3*oneDay)

	h, a = restoreInto(t, h, to, dir, false)
	expectCorrection(t, h, a, dir)
}

func TestTheOnlyCopyOfADayWithGreaterTotalsStays(t *testing.T) {
	to, dir := newDirectory(t)
	syncAt(t, keeping(newArchive(t, to, "n1", oldHistory(t), nodeRetention), 365*oneDay), 0)

	// The next database has the totals of download 2, and one more on that day.
	month := daysAgo(200).AddDate(0, 0, 1-daysAgo(200).Day())
	sameMonth := month.AddDate(0, 0, daysAgo(200).Day()%28)
	peer := newHistory(t, "n1", store.Options{Retention: nodeRetention})
	for _, ago := range []int{400, 200, 1, 200} {
		peer.download("p", daysAgo(ago), "")
	}
	peer.age()
	require.NoError(t, peer.HoldRows(true))
	peer.download("p", sameMonth, "")
	syncAt(t, ofNextDatabase(t, to, peer, nodeRetention), 0)

	h, a := restoreInto(t, peer, to, dir, false)
	h.apply(organization("acme"))
	h.age()
	for _, retention := range []time.Duration{nodeRetention, nodeRetention, 365 * oneDay, 400 * oneDay, 0} {
		withNodeRetention(a, retention)
		syncAt(t, a, 3*oneDay)
		if filesWith(t, dir, "version = '2'") == nil {
			t.Fatalf("with a retention of %v, the only copy of download 2 is gone", retention)
		}
	}

	if got := a.Status().Sealed; !slices.Contains(got, month.Format(monthLayout)) {
		t.Errorf("sealed months are %v, want %s among them", got, month.Format(monthLayout))
	}
	expectRestored(t, "with the kept file", dir, figures(t, h.Store))
}

// copyStore merges another node's store into a history, as a node that catches up does.
func copyStore(t *testing.T, h, peer *history) {
	t.Helper()
	path, contents, err := peer.Snapshot(t.Context())
	require.NoError(t, err)
	f, err := os.Open(path)
	require.NoError(t, err)
	defer f.Close()

	path, err = h.Receive(f)
	require.NoError(t, err)
	_, err = h.Verify(t.Context(), path, contents)
	require.NoError(t, err)
	require.NoError(t, h.Merge(t.Context(), path))
	require.NoError(t, h.Restore(t.Context(), path, t.Context().Err))
}

func TestAMonthsFileStaysUntilTheDaysThatReplaceItAreWritten(t *testing.T) {
	for name, hasLateEvent := range map[string]bool{"the day is added": false, "the day has a file already": true} {
		t.Run(name, func(t *testing.T) {
			h := oldHistory(t)
			if hasLateEvent {
				h.download("p", daysAgo(200), "")
			}
			to, dir := newDirectory(t)
			a := keeping(newArchive(t, to, "n1", h, nodeRetention), 0)
			syncAt(t, a, 0)
			want := rowsOf(t, h.Store)

			peer := newHistory(t, "n1", store.Options{Retention: nodeRetention})
			for _, ago := range []int{400, 200, 1} {
				peer.download("p", daysAgo(ago), "")
			}
			peer.age()
			copyStore(t, h, peer)

			a.opts.Destination = &hookedDestination{to, func(name string) error {
				if dayFile.MatchString(name) && monthOf(name) == daysAgo(200).Format(monthLayout) {
					return errors.New("disk full")
				}
				return nil
			}}
			if a.Sync(t.Context()) == nil {
				t.Fatal("the round wrote no day of the old month")
			}
			if s, _ := restored(t, dir); rowsOf(t, s) != want {
				t.Errorf("after the failed round, a restore has %q, want %q", rowsOf(t, s), want)
			}

			a.opts.Destination = to
			syncAt(t, a, 0)
			syncAt(t, a, 3*time.Hour)
			if got := filesWith(t, dir, "version = '2'"); len(got) != 1 {
				t.Errorf("once the day is written, download 2 is in %q", got)
			}
		})
	}
}
