package bucket

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
)

// restoreInto restores an archive into the directory of a history, as `restore --statistics-only` does. It returns the
// node with its next database.
func restoreInto(t *testing.T, into *history, to Destination, dir string, streamsExist bool) (*history, *Archive) {
	t.Helper()
	b, err := OpenBackup(t.Context(), dir, "")
	must(t, err)
	b.StreamsExist = streamsExist

	staged, err := b.Rebuild(t.Context(), store.Options{Dir: t.TempDir(), Threads: 1})
	must(t, err)
	must(t, into.Close(t.Context()))
	must(t, store.AddTo(t.Context(), store.Options{Dir: filepath.Dir(into.MonthFilesDir()), Threads: 1}, staged))
	must(t, store.Hold(staged, b.ID()))

	h := newHistory(t, "n1", store.Options{Dir: staged, Retention: nodeRetention})
	h.sequence = into.sequence
	a := newArchive(t, to, "n1", h, nodeRetention)
	a.opts.Database = "0000000c"

	succession := b.Succession()
	succession.Database = a.opts.Database
	must(t, succession.Save(a.opts.Dir))
	return h, a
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
			h := oldHistory(t)
			to, dir := newDirectory(t)
			a := keeping(newArchive(t, to, "n1", h, nodeRetention), 0)
			syncAt(t, a, 0)
			beforeSealing := copyOfDir(t, dir)
			syncAt(t, a, afterGrace)

			must(t, errors.Join(os.RemoveAll(dir), os.Rename(beforeSealing, dir)))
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
	must(t, h.HoldRows(true))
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
