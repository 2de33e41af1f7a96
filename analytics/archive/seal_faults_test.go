package archive

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/store"
)

// failAt makes a round that must not succeed in full.
func failAt(t *testing.T, a *Archive, later time.Duration) error {
	t.Helper()
	a.opts.Now = func() time.Time { return time.Now().Add(later) }

	err := a.Sync(t.Context())
	if err == nil && a.Status().TableError == "" {
		t.Fatal("the round has succeeded")
	}
	return err
}

func TestAnEmptyMountPointIsNotTakenForTheArchive(t *testing.T) {
	for _, setting := range []*time.Duration{new(time.Duration), nil} {
		h := oldHistory(t)
		to, dir := newDirectory(t)
		a := keeping(newArchive(t, to, "n1", h, nodeRetention), 0)
		syncAt(t, a, 0)
		withSettings(a, retention.Settings{Node: new(nodeRetention), Archive: setting})

		require.NoError(t, errors.Join(os.Rename(dir, dir+".away"), os.Mkdir(dir, 0o700)))
		err := failAt(t, a, afterGrace)
		h.age()
		assert.Equal(t, "1 2 3", rowsOf(t, h.Store), "rows on the node")
		assert.ErrorIs(t, err, errOtherArchive, "round with an empty mount point")

		require.NoError(t, errors.Join(os.RemoveAll(dir), os.Rename(dir+".away", dir)))
		syncAt(t, a, 3*oneDay)
		syncAt(t, a, 4*oneDay)
		expectTable(t, "mounted again", dir, "1 2 3")
	}
}

func TestAnOldCopyOfTheSealsDeletesNoMonth(t *testing.T) {
	to, dir := newDirectory(t)
	a := keeping(newArchive(t, to, "n1", oldHistory(t), nodeRetention), 0)
	syncAt(t, a, 0)
	old, err := os.ReadFile(filepath.Join(dir, sealsFile))
	require.NoError(t, err)
	syncAt(t, a, afterGrace)

	require.NoError(t, os.WriteFile(filepath.Join(dir, sealsFile), old, 0o600))
	syncAt(t, a, 3*oneDay)
	syncAt(t, a, 4*oneDay)
	expectTable(t, "with the old copy", dir, "1 2 3")
}

func TestAMonthThatIsRewrittenDuringAnOutageIsSealedAnew(t *testing.T) {
	h := oldHistory(t)
	to, dir := newDirectory(t)
	hooked := &hookedDestination{to, func(string) error { return nil }}
	a := keeping(newArchive(t, hooked, "n1", h, nodeRetention), 0)
	syncAt(t, a, 0)

	isPending := false
	hooked.before = func(name string) error {
		if isPending {
			return errTest
		}
		isPending = name == sealsFile
		return nil
	}
	_ = failAt(t, a, afterGrace)

	hooked.before = func(string) error { return nil }
	h.download("p", daysAgo(200), "")
	h.age()
	syncAt(t, a, afterGrace)
	syncAt(t, a, 4*oneDay)
	expectTable(t, "after the outage", dir, "1 2 3 4")
}

// dyingStore reports that it has begun to delete rows.
type dyingStore struct {
	*history
	dead *bool
}

func (s dyingStore) ExpireMonth(ctx context.Context, m store.FinalMonth, now time.Time) error {
	*s.dead = true
	return s.history.ExpireMonth(ctx, m, now)
}

func TestADatabaseThatIsLostWhileItSealsLosesNoTotals(t *testing.T) {
	h := oldHistory(t)
	want := figures(t, h.Store)
	to, dir := newDirectory(t)

	dead := false
	hooked := &hookedDestination{to, func(string) error {
		if dead {
			return errTest
		}
		return nil
	}}
	_ = failAt(t, keeping(newArchive(t, hooked, "n1", dyingStore{h, &dead}, nodeRetention), 0), afterGrace)

	next := newHistory(t, "n2", store.Options{Retention: nodeRetention})
	syncAt(t, ofNextDatabase(t, to, next, nodeRetention), afterGrace)
	expectRestored(t, "after a round of the next database", dir, want)
}

func TestFilesStayIfARestoreLeftTheirRowsOut(t *testing.T) {
	to, dir := newDirectory(t)
	syncAt(t, keeping(newArchive(t, to, "n1", oldHistory(t), nodeRetention), 0), 0)
	old, err := filepath.Glob(filepath.Join(dir, "owner=acme", "month="+daysAgo(200).Format(monthLayout), "*"))
	require.NoError(t, err)

	// The node has got another one's database, in which that day has expired with one more event.
	peer := newHistory(t, "n1", store.Options{Retention: nodeRetention})
	for _, ago := range []int{400, 200, 1, 200} {
		peer.download("p", daysAgo(ago), "")
	}
	peer.age()

	_, a := takeOver(t, to, dir, peer)
	for _, later := range []time.Duration{0, afterGrace, 4 * oneDay} {
		syncAt(t, a, later)
	}
	withNodeRetention(a, 0)
	syncAt(t, a, 5*oneDay)

	_, err = os.Stat(old[0])
	require.NoError(t, err, "the only file with event 2")
	assert.NotContains(t, a.Status().Unmerged, daysAgo(200).Format(monthLayout), "unmerged months")
}

// stageRestore restores an archive as the command does, into the directory of a history unless that is nil. It returns the
// options of the restored store.
func stageRestore(t *testing.T, dir string, into *history, streamsExist bool) (store.Options, Succession) {
	t.Helper()
	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	b.StreamsExist = streamsExist

	staged, err := b.Rebuild(t.Context(), store.Options{Dir: t.TempDir(), Threads: 1})
	require.NoError(t, err)
	if into != nil {
		require.NoError(t, into.Close(t.Context()))
		require.NoError(t, store.AddTo(t.Context(), store.Options{Dir: filepath.Dir(into.MonthFilesDir()), Threads: 1}, staged))
	}
	require.NoError(t, store.Hold(staged, b.ID()))

	return store.Options{Dir: staged, Retention: nodeRetention}, b.Succession()
}

// succeeding gives an archive the database ID and the saved succession that a restored node has.
func succeeding(t *testing.T, a *Archive, succession Succession) *Archive {
	t.Helper()
	a.opts.Database = "0000000c"
	succession.Database = a.opts.Database
	require.NoError(t, succession.Save(a.opts.Dir))
	return a
}

// takeOver is [stageRestore] for a new node, which it returns.
func takeOver(t *testing.T, to Destination, dir string, into *history) (*store.Store, *Archive) {
	options, succession := stageRestore(t, dir, into, false)
	s := openStore(t, options)
	return s, succeeding(t, newArchive(t, to, "n9", s, nodeRetention), succession)
}

func TestARestoredNodeWaitsForItsArchiveToBeMounted(t *testing.T) {
	_, to, dir := sealedArchive(t)
	_, a := takeOver(t, to, dir, nil)

	require.NoError(t, errors.Join(os.Rename(dir, dir+".away"), os.Mkdir(dir, 0o700)))
	assert.ErrorIs(t, failAt(t, a, afterGrace), errOtherArchive)

	require.NoError(t, errors.Join(os.Remove(dir), os.Rename(dir+".away", dir)))
	syncAt(t, a, afterGrace)
	expectTable(t, "mounted", dir, "1 2 3")
}

func TestARestoredNodeConfirmsAPendingSeal(t *testing.T) {
	to, dir := newDirectory(t)
	hooked := &hookedDestination{to, func(string) error { return nil }}
	a := keeping(newArchive(t, hooked, "n1", oldHistory(t), nodeRetention), 0)
	syncAt(t, a, 0)

	writes := 0
	hooked.before = func(name string) error {
		if name == sealsFile {
			writes++
		}
		if isConfirmation := writes >= 2; isConfirmation {
			return errTest
		}
		return nil
	}
	_ = failAt(t, a, afterGrace)

	_, a = takeOver(t, to, dir, nil)
	syncAt(t, a, afterGrace)
	syncAt(t, a, 4*oneDay)
	expectTable(t, "after the restore", dir, "1 2 3")
}

func TestHeldRowsDontReplaceTheTotalsOfASealedMonth(t *testing.T) {
	h := oldHistory(t)
	h.download("p", daysAgo(200), "")
	h.age()
	to, dir := newDirectory(t)
	a := keeping(newArchive(t, to, "n1", h, nodeRetention), 0)
	syncAt(t, a, afterGrace)
	syncAt(t, a, afterGrace) // takes the sealed files out of the list

	old := newHistory(t, "n1", store.Options{Retention: nodeRetention})
	require.NoError(t, old.HoldRows(true))
	old.sequence = 1
	old.download("p", daysAgo(200), "")

	s, _ := takeOver(t, to, dir, old)
	if got, want := figures(t, s), figures(t, h.Store); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
