package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

const (
	oneDay        = 24 * time.Hour
	nodeRetention = 90 * oneDay
	afterGrace    = 2 * oneDay // totals are old enough for their rows to expire
)

// oldHistory has the downloads 1 and 2 in months beyond the node's retention, and 3 within it.
func oldHistory(t *testing.T) *history {
	h, _ := oldFixture.open(t)
	return h
}

var oldFixture = fixture{build: func(t *testing.T) (*history, string) { return buildOldHistory(t), t.TempDir() }}

func buildOldHistory(t *testing.T) *history {
	h := newHistory(t, "n1", store.Options{Retention: nodeRetention, HasArchive: true})
	h.download("p", daysAgo(400), "")
	h.download("p", daysAgo(200), "")
	h.download("p", daysAgo(1), "")
	require.NoError(t, h.HoldRows(true))
	h.age()
	return h
}

func keeping(a *Archive, kept time.Duration) *Archive {
	return withSettings(a, retention.Settings{Node: new(a.opts.Retention.Planned()), Archive: &kept})
}

func rowsOf(t *testing.T, s *store.Store) string {
	_, rows, _ := strings.Cut(figures(t, s), "rows: ")
	return rows
}

// sealedArchive returns an archive that keeps all rows, and has sealed the old months of its history.
func sealedArchive(t *testing.T) (h *history, to Destination, dir string) {
	h, dir = sealedFixture.open(t)
	return h, directory(dir), dir
}

var sealedFixture = fixture{build: buildSealedArchive}

func buildSealedArchive(t *testing.T) (*history, string) {
	h := buildOldHistory(t)
	to, dir := newDirectory(t)
	a := keeping(newArchive(t, to, "n1", h, nodeRetention), 0)
	syncAt(t, a, afterGrace)
	syncAt(t, a, afterGrace) // copies the totals
	return h, dir
}

func TestArchiveKeepsTheMonthsThatTheNodeDeletes(t *testing.T) {
	h, dir := buildSealedArchive(t) // without a restart, which would hide a wrong state in the store's memory
	to := directory(dir)
	if got := rowsOf(t, h.Store); got != "3" {
		t.Errorf("the node has %q, want 3", got)
	}

	// The setting needn't be repeated, and corrections don't reach sealed files.
	h.apply(organization("acme"), excluding("1"))
	a := newArchive(t, to, "n1", h, nodeRetention)
	syncAt(t, a, 10*oneDay)
	expectTable(t, "without the setting", dir, "1 2 3")
	if got, want := a.Status().Sealed, []string{daysAgo(400).Format(monthLayout), daysAgo(200).Format(monthLayout)}; !slices.Equal(got, want) {
		t.Errorf("sealed months %v, want %v", got, want)
	}

	// The whole month expires. Otherwise, its empty days could get late events that the sealed files lack.
	first := daysAgo(200).AddDate(0, 0, 1-daysAgo(200).Day())
	assert.True(t, h.Expired(first), "the sealed month's first day, %v, has expired", first)
	assert.True(t, h.Expired(first.AddDate(0, 1, -1)), "the sealed month's last day has expired")
	assert.False(t, h.Expired(first.AddDate(0, 1, 0)), "the day after the sealed month has expired")

	list, err := readList(t.Context(), to)
	require.NoError(t, err)
	assert.GreaterOrEqual(t, list.Format, 2, "format of the list, which earlier versions must refuse")
}

func TestRestoreGetsOnlyTheTotalsOfSealedMonths(t *testing.T) {
	h, to, dir := sealedArchive(t)
	s, b := restored(t, dir)
	got, want := figures(t, s), figures(t, h.Store)
	assert.Equal(t, want, got, "figures restored from %v", b.fetched)
	assert.Len(t, b.fetched, 2, "files that the restore fetched")

	a, succession := ofNextDatabase(t, to, s, nodeRetention), b.Succession()
	succession.Database = a.opts.Database
	require.NoError(t, succession.Save(a.opts.Dir))
	for _, later := range []time.Duration{3 * oneDay, 4 * oneDay} {
		syncAt(t, a, later)
		expectTable(t, "after the takeover", dir, "1 2 3")
	}
	if got := a.Status().Unmerged; got != nil {
		t.Errorf("unmerged months: %v", got)
	}
}

func TestSealedFilesStayWhenAnOldBackupHasTheirMonths(t *testing.T) {
	_, to, dir := sealedArchive(t)

	old := newHistory(t, "n1", store.Options{Retention: nodeRetention, HasArchive: true})
	require.NoError(t, old.HoldRows(true))
	old.sequence = 7
	old.download("p", daysAgo(200), "")
	old.age()
	a := ofNextDatabase(t, to, old, nodeRetention)
	for _, later := range []time.Duration{0, afterGrace, 3 * oneDay} {
		syncAt(t, a, later)
		expectTable(t, later.String(), dir, "1 2")
	}
	if got := rowsOf(t, old.Store); got != "" {
		t.Errorf("the node still has %q", got)
	}

	// Nothing proves that the sealed files have its event.
	if spares, _ := filepath.Glob(filepath.Join(dir, "owner=*", "*", "*-0000000b.parquet")); len(spares) != 1 {
		t.Errorf("the archive has %v of the node's files, want one", spares)
	}
}

func TestNoRowIsLostIfSealingEndsAtAnyStep(t *testing.T) {
	original := oldHistory(t)
	want, _, _ := strings.Cut(figures(t, original.Store), ";")
	originalArchive, originalDir := newDirectory(t)
	syncAt(t, keeping(newArchive(t, originalArchive, "n1", original, nodeRetention), 0), 0)
	require.NoError(t, original.Close(t.Context()))

	previousState := ""
	for last, ended := 0, false; !ended; last++ {
		h := newHistory(t, "n1", store.Options{Dir: copyOfDir(t, filepath.Dir(original.Path())), Retention: nodeRetention, HasArchive: true})
		dir := copyOfDir(t, originalDir)
		to := directory(dir)

		stopping := &stoppingDestination{Destination: to, last: last}
		a := newArchive(t, stopping, "n1", h, nodeRetention)
		a.opts.Now = func() time.Time { return time.Now().Add(afterGrace) }
		_ = a.Sync(t.Context())
		ended = stopping.steps <= last

		// A change of the archive is two steps: it is made, and the node learns of it. Both leave the same files.
		what := fmt.Sprint("stopped after step ", last)
		hasNewFiles := last%2 == 1 || last == 0
		if hasNewFiles {
			back, _ := restored(t, dir)
			if got, _, _ := strings.Cut(figures(t, back), ";"); got != want {
				t.Errorf("%s: restored totals:\ngot  %s\nwant %s", what, got, want)
			}
			require.NoError(t, back.Close(t.Context()))
		}

		// With the files and the store of the step before, the next rounds would also be the same.
		state := sealingState(t, h)
		if hasNewFiles || state != previousState {
			for _, later := range []time.Duration{3 * oneDay, 4 * oneDay} {
				syncAt(t, newArchive(t, to, "n1", h, nodeRetention), later)
				expectTable(t, what, dir, "1 2 3")
			}
			assert.Equal(t, "3", rowsOf(t, h.Store), "%s: rows on the node", what)
		}

		previousState = state
		require.NoError(t, h.Close(t.Context()))
	}
}

// sealingState describes all that a round can change in a store.
func sealingState(t *testing.T, h *history) string {
	t.Helper()
	heldFor, err := h.HeldFor()
	require.NoError(t, err)
	expired, _ := h.ExpiredPeriods()
	return fmt.Sprint(h.HoldsRows(), heldFor, expired, h.MonthFiles())
}

// lateStore gets an event just before a month expires.
type lateStore struct{ *history }

func (s lateStore) ExpireMonth(ctx context.Context, m store.FinalMonth, now time.Time) error {
	if s.sequence == 3 {
		s.download("p", daysAgo(200), "")
	}
	return s.history.ExpireMonth(ctx, m, now)
}

func TestAMonthThatChangesWhileItIsSealedWaits(t *testing.T) {
	h := oldHistory(t)
	to, dir := newDirectory(t)
	a := keeping(newArchive(t, to, "n1", lateStore{h}, nodeRetention), 0)
	syncAt(t, a, afterGrace)
	assert.Equal(t, "2 3 4", rowsOf(t, h.Store), "rows on the node")
	assert.Len(t, a.Status().Sealed, 1, "sealed months")

	h.age()
	syncAt(t, a, afterGrace)
	expectTable(t, "after the rewrite", dir, "1 2 3 4")
	if got := rowsOf(t, h.Store); got != "3" {
		t.Errorf("the node has %q, want 3", got)
	}
}

func TestOnlyTheSettingShortensTheRetention(t *testing.T) {
	for _, lost := range []string{listFile, sealsFile} {
		h, to, dir := sealedArchive(t)
		require.NoError(t, os.WriteFile(filepath.Join(dir, lost), []byte("damaged"), 0o600))
		syncAt(t, newArchive(t, to, "n1", h, nodeRetention), 3*oneDay)
		expectTable(t, "without "+lost, dir, "1 2 3")

		a := keeping(newArchive(t, to, "n1", h, nodeRetention), 300*oneDay)
		syncAt(t, a, 4*oneDay)
		expectTable(t, "with a shorter retention", dir, "2 3")
		syncAt(t, a, 5*oneDay)
		if files, _ := filepath.Glob(filepath.Join(dir, "owner=*", "*", "*")); len(files) != 1 {
			t.Errorf("the archive has %v, want one month", files)
		}
	}
}

func TestMonthsThatAnEarlierDatabaseSealedExpire(t *testing.T) {
	h, to, dir := sealedArchive(t)
	syncAt(t, newArchive(t, to, "n1", h, nodeRetention), 3*oneDay)

	a := keeping(ofNextDatabase(t, to, h, nodeRetention), 300*oneDay)
	syncAt(t, a, 4*oneDay)
	syncAt(t, a, 5*oneDay)
	if files, _ := filepath.Glob(filepath.Join(dir, "owner=*", "month="+daysAgo(400).Format(monthLayout), "*")); len(files) > 0 {
		t.Errorf("the archive still has %v", files)
	}
}

func TestWithoutTheSettingTheNodeDeletesDaysByItself(t *testing.T) {
	h := oldHistory(t)
	to, dir := newDirectory(t)
	a := newArchive(t, to, "n1", h, nodeRetention)
	syncAt(t, a, 0)
	h.age()
	syncAt(t, a, afterGrace)
	expectTable(t, "after the retention", dir, "3")
	list, err := readList(t.Context(), to)
	require.NoError(t, err)
	assert.Equal(t, listFormat, list.Format, "format of the list")
}

func TestALostSealedFileIsReportedAndBreaksNoQuery(t *testing.T) {
	h, to, dir := sealedArchive(t)
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "owner=acme", "month="+daysAgo(400).Format(monthLayout))))

	var reported status.Shortfall
	a := newArchive(t, to, "n1", h, nodeRetention)
	a.opts.OnRound = func(s status.Shortfall) { reported = s }
	require.NoError(t, a.Sync(t.Context()))
	expectTable(t, "without a file", dir, "2 3")
	assert.Contains(t, a.Status().Error, "has lost 1 file", "error in the status")
	if reported.Lacks == "" {
		t.Error("the round counts as a complete backup, although a restore would fail")
	}

	require.NoError(t, os.Remove(filepath.Join(dir, listFile))) // as the problem says
	syncAt(t, a, 3*oneDay)
	if reported.Lacks != "" {
		t.Errorf("after giving the file up, the archive lacks %q", reported.Lacks)
	}
}

func TestAMonthWithEventsOfAnEarlierDatabaseIsNotSealed(t *testing.T) {
	to, _ := newDirectory(t)
	syncAt(t, keeping(newArchive(t, to, "n1", oldHistory(t), nodeRetention), 0), 0)

	h := newHistory(t, "n2", store.Options{Retention: nodeRetention})
	require.NoError(t, h.HoldRows(true))
	h.download("p", daysAgo(200), "")
	h.age()
	a := ofNextDatabase(t, to, h, nodeRetention)
	syncAt(t, a, afterGrace)

	s := a.Status()
	assert.Equal(t, "1", rowsOf(t, h.Store), "rows on the node")
	assert.Nil(t, s.Sealed, "sealed months")
	assert.Contains(t, s.Unmerged, daysAgo(200).Format(monthLayout), "unmerged months")
}

// zeroMonth overwrites the beginning of the archive's file of a day's month.
func zeroMonth(t *testing.T, dir string, day time.Time) {
	files, err := filepath.Glob(filepath.Join(dir, "owner=acme", "month="+day.Format(monthLayout), "*"))
	require.NoError(t, err)
	content, err := os.ReadFile(files[0])
	require.NoError(t, err)
	clear(content[4:40])
	require.NoError(t, os.WriteFile(files[0], content, 0o600))
}

func TestOnlyIntactFilesAreSealed(t *testing.T) {
	h := oldHistory(t)
	to, dir := newDirectory(t)
	a := keeping(newArchive(t, to, "n1", h, nodeRetention), 0)
	syncAt(t, a, 0)

	zeroMonth(t, dir, daysAgo(200))
	a.opts.Now = func() time.Time { return time.Now().Add(afterGrace) }
	a.verified = a.opts.Now() // so the periodic verification doesn't find the damage first
	require.NoError(t, a.Sync(t.Context()))
	assert.Equal(t, "2 3", rowsOf(t, h.Store), "rows on the node")
	assert.Contains(t, a.Status().TableError, "wrong checksum", "table error in the status")

	syncAt(t, a, afterGrace)
	expectTable(t, "after the file was written again", dir, "1 2 3")

	syncAt(t, a, afterGrace)
	zeroMonth(t, dir, daysAgo(400))
	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	assert.ErrorIs(t, b.Check(t.Context()), ErrDamaged, "check of a damaged sealed file")
}

func TestAStoreThatLacksEventsSealsNothing(t *testing.T) {
	h := oldHistory(t)
	to, dir := newDirectory(t)
	a := keeping(newArchive(t, to, "n1", h, nodeRetention), 0)

	a.opts.Await = func(context.Context) status.Shortfall { return status.Shortfall{Lacks: "events of node b"} }
	syncAt(t, a, 0)
	syncAt(t, a, afterGrace)
	require.Equal(t, "1 2 3", rowsOf(t, h.Store), "rows on a node that lacks events")
	require.Nil(t, a.Status().Sealed, "months sealed by a node that lacks events")

	h.download("p", daysAgo(200), "")
	h.age()
	a.opts.Await = nil
	syncAt(t, a, afterGrace)
	assert.Equal(t, "3", rowsOf(t, h.Store), "rows on the node after catching up")
	expectTable(t, "after catching up", dir, "1 2 3 4")
}

func TestAStoreRemembersThatItHoldsItsRows(t *testing.T) {
	h := oldHistory(t)
	require.NoError(t, h.Close(t.Context()))

	s, err := store.Open(store.Options{Dir: filepath.Dir(h.MonthFilesDir()), Retention: nodeRetention, Clock: func(now time.Time) (time.Time, error) { return now, nil }})
	require.NoError(t, err)
	defer s.Close(context.Background())
	days, err := s.Expire(t.Context(), time.Now().Add(afterGrace))
	assert.NoError(t, err)
	assert.Zero(t, days, "days that expired without the archive")
}

func TestWithoutItsSealsAnArchiveIsLeftAlone(t *testing.T) {
	h, to, dir := sealedArchive(t)
	require.NoError(t, errors.Join(os.Remove(filepath.Join(dir, listFile)), os.Remove(filepath.Join(dir, sealsFile))))
	before := listFiles(t, dir)

	err := newArchive(t, to, "n1", h, nodeRetention).Sync(t.Context())
	assert.ErrorContains(t, err, "new prefix")
	assert.Equal(t, before, listFiles(t, dir), "files after the refused round")
}

func TestTheRoundThatSealsAMonthCopiesItsTotals(t *testing.T) {
	h := oldHistory(t)
	want := figures(t, h.Store)
	to, dir := newDirectory(t)
	syncAt(t, keeping(newArchive(t, to, "n1", h, nodeRetention), 0), afterGrace)

	// The database is lost, and the node starts without one.
	syncAt(t, ofNextDatabase(t, to, newHistory(t, "n2", store.Options{Retention: nodeRetention}), nodeRetention), afterGrace)
	expectRestored(t, "after the loss", dir, strings.Replace(want, "rows: 1 2 3", "rows: 3", 1))
}

func TestEmptyDaysOfASealedMonthStayClosedAfterAMerge(t *testing.T) {
	h, _, _ := sealedArchive(t)
	other := newHistory(t, "n2", store.Options{})
	other.download("p", daysAgo(2), "")
	require.NoError(t, errors.Join(h.Close(t.Context()), other.Close(t.Context())))

	o := store.Options{Dir: filepath.Dir(h.MonthFilesDir()), Threads: 1}
	require.NoError(t, store.AddTo(t.Context(), o, filepath.Dir(other.MonthFilesDir())))
	o.Dir = filepath.Dir(other.MonthFilesDir())
	merged, err := store.Open(o)
	require.NoError(t, err)
	defer merged.Close(context.Background())

	first := daysAgo(200).AddDate(0, 0, 1-daysAgo(200).Day())
	assert.True(t, merged.Expired(first), "the sealed month's first day, %v, stays expired", first)
	assert.True(t, merged.Expired(first.AddDate(0, 1, -1)), "the sealed month's last day stays expired")
}

type unremovable struct{ Destination }

func (unremovable) Remove(context.Context, string) error { return errTest }

// Other nodes refuse imports by this status.
func TestARoundThatFailsElsewhereReportsItsSeals(t *testing.T) {
	h := oldHistory(t)
	to, _ := newDirectory(t)
	a := keeping(newArchive(t, to, "n1", h, nodeRetention), 0)
	syncAt(t, a, 0)

	require.NoError(t, replaceBytes(t.Context(), to, restoreDir+"totals-0000000000000000.duckdb", []byte("obsolete")))
	a.opts.Destination = unremovable{to}
	a.opts.Now = func() time.Time { return time.Now().Add(afterGrace) }
	require.Error(t, a.Sync(t.Context()), "a round that can't remove a file")
	require.True(t, h.Expired(daysAgo(200)), "the failed round has sealed the month")

	assert.Contains(t, a.Status().Sealed, daysAgo(200).Format(monthLayout), "sealed months")
}

func TestSealsAreReportedDuringTheFirstRound(t *testing.T) {
	h, to, _ := sealedArchive(t)
	h.download("p", daysAgo(0), "")

	var reported []string
	a := newArchive(t, to, "n1", h, nodeRetention)
	a.opts.Destination = &hookedDestination{to, func(name string) error {
		if dayFile.MatchString(name) {
			reported = a.Status().Sealed
		}
		return nil
	}}

	syncAt(t, a, afterGrace)
	if len(reported) == 0 {
		t.Error("the round wrote a day before it reported the seals")
	}
}

func TestAMonthIsReportedAsSealedOnceItIsDeleted(t *testing.T) {
	h := oldHistory(t)
	to, _ := newDirectory(t)
	oldest := daysAgo(400)

	a := keeping(newArchive(t, to, "n1", h, nodeRetention), 0)
	a.opts.Destination = &hookedDestination{to, func(string) error {
		isDeleted := h.MonthHasExpired(oldest)
		if sealed := a.Status().Sealed; slices.Contains(sealed, oldest.Format(monthLayout)) != isDeleted {
			t.Errorf("the status has the months %q; the oldest is deleted: %v", sealed, isDeleted)
		}
		if isDeleted {
			return errTest
		}
		return nil
	}}
	a.opts.Now = func() time.Time { return time.Now().Add(afterGrace) }

	require.NoError(t, a.Sync(t.Context())) // sealing isn't part of the backup
	s := a.Status()
	assert.NotEmpty(t, s.TableError, "table error in the status")
	assert.Len(t, s.Sealed, 2, "sealed months")
}

func TestAShorterRetentionDeletesNoSealedMonthDuringItsDelay(t *testing.T) {
	h, to, _ := sealedArchive(t)
	a := withSettings(newArchive(t, to, "n1", h, nodeRetention), retention.Settings{Node: new(nodeRetention), Archive: new(300 * oneDay), Delay: 7 * oneDay})

	for _, c := range []struct {
		after  time.Duration
		sealed int64
	}{{afterGrace, 2}, {afterGrace + 6*oneDay, 2}, {afterGrace + 8*oneDay, 1}} {
		syncAt(t, a, c.after)
		if got := a.SealedBefore(time.Now()); got != c.sealed {
			t.Errorf("after %v, %d events are sealed, want %d", c.after, got, c.sealed)
		}
	}
}
