package store

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

func TestRecentDaysExcludeMonthsInFiles(t *testing.T) {
	s := open(t, Options{})
	old := &event.Event{ID: [16]byte{1}, Time: time.Now().UTC().AddDate(0, -6, 0), Type: event.BinaryDownload, Owner: "acme", PackageID: "p", UniqueID: "u"}
	recent := func() int {
		t.Helper()
		days, err := s.RecentDays(t.Context())
		require.NoError(t, err)
		return len(days)
	}
	mustWrite(t, s, message(1, old))
	if n := recent(); n != 1 {
		t.Errorf("%d recent days before the move, want 1", n)
	}
	repeat(t, s.MoveMonth, time.Now().AddDate(0, 0, 2))
	if n := recent(); n != 0 {
		t.Errorf("%d recent days after the move, want 0", n)
	}
	again := *old
	again.ID = [16]byte{2}
	mustWrite(t, s, message(2, &again))
	days, err := s.RecentDays(t.Context())
	require.NoError(t, err)
	require.Len(t, days, 1, "recent days after an event in a month file was replaced")
	assert.True(t, days[0].Corrects, "the day of the replaced event corrects its month")
}

func TestDaysAreWrittenByOwnerUntilTheyAreInMonthFiles(t *testing.T) {
	s := open(t, Options{})
	at := func(owner string, hours time.Duration) *event.Event {
		return &event.Event{Time: time.Date(2024, 3, 5, 0, 0, 0, 0, time.UTC).Add(hours * time.Hour), Owner: owner}
	}
	mustWrite(t, s, message(1, at("acme", 0), at("acme", 23), at("acme", 24), at("b/c", 1)))
	repeat(t, s.Roll, at("", 26).Time)
	days, err := s.RecentDays(t.Context())
	require.NoError(t, err)
	var got []string
	file := filepath.Join(s.ExportDir(), "day.parquet")
	for _, day := range days {
		rows, err := s.WriteDay(t.Context(), day, file)
		got = append(got, fmt.Sprintf("%s: %d rows, last change known: %v, %v", day.Path, rows, !day.Changed.IsZero(), err))
	}
	if want := []string{
		"owner=acme/month=2024-03/2024-03-05.parquet: 2 rows, last change known: true, <nil>",
		"owner=acme/month=2024-03/2024-03-06.parquet: 1 rows, last change known: false, <nil>",
		"owner=b%2Fc/month=2024-03/2024-03-05.parquet: 1 rows, last change known: true, <nil>",
	}; !slices.Equal(got, want) {
		t.Fatalf("written days (path, rows, whether the last change is known, error): got %q, want %q", got, want)
	}
	repeat(t, s.MoveMonth, time.Now().AddDate(0, 0, 2))
	if _, err := s.WriteDay(t.Context(), days[0], file); !errors.Is(err, ErrMoved) {
		t.Errorf("after the move: %v, want %v", err, ErrMoved)
	}
	// The file of this day would have fewer events than before, although its totals are unchanged.
	mustWrite(t, s, message(2, at("acme", 1)))
	repeat(t, s.Roll, time.Now())
	days, err = s.RecentDays(t.Context())
	require.NoError(t, err)
	require.Len(t, days, 1, "recent days after a late event of a month in files")
	assert.True(t, days[0].Changed.IsZero(), "the late event's day has the change time %v, want none", days[0].Changed)
}

// A move has committed, but not yet replaced the month files. The day's file would lack its rows.
func TestADayThatIsWrittenDuringAMoveIsRefused(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, &event.Event{Time: dayOf2024(3, 5), Owner: "acme"}))
	days, err := s.RecentDays(t.Context())
	require.NoError(t, err)

	s.engine.mu.Lock()
	file, written := filepath.Join(s.ExportDir(), "day.parquet"), make(chan error, 1)
	go func() {
		_, err := s.WriteDay(t.Context(), days[0], file)
		written <- err
	}()
	for fileSize(file) <= 0 && len(written) == 0 {
		runtime.Gosched()
	}
	s.folder.monthFiles.Store(s.folder.monthFiles.Load().clone())
	s.engine.mu.Unlock()

	assert.ErrorIs(t, <-written, ErrMoved)
}

// A sort of millions of rows takes all memory of a small node.
func TestOnlyDaysThatFitInMemoryAreSorted(t *testing.T) {
	for fileRows, want := range map[int64]string{3: "a b c", 2: "c a b"} {
		s := open(t, Options{FileRows: fileRows})
		at := dayOf2024(3, 5)
		mustWrite(t, s, message(1, &event.Event{Time: at, PackageID: "c"}, &event.Event{Time: at, PackageID: "a"}, &event.Event{Time: at, PackageID: "b"}))
		days, err := s.RecentDays(t.Context())
		require.NoError(t, err)

		file := filepath.Join(s.ExportDir(), "day.parquet")
		_, err = s.WriteDay(t.Context(), days[0], file)
		require.NoError(t, err)

		expectRows(t, s, "SELECT string_agg(package_id, ' ') FROM read_parquet("+sqltext.Quote(file)+")", want)

		// Keeping the order takes as much memory, but a small file doesn't show it.
		statement, isLarge := s.copyOfDay(days[0], file), fileRows < 3
		if strings.Contains(statement, "PRESERVE_ORDER false") != isLarge {
			t.Errorf("with room for %d of 3 rows, the statement is %s", fileRows, statement)
		}
	}
}

// With little memory, they would fail together. The bubble's clock advances only while a file waits.
func TestFilesForTheArchiveWaitForOtherLargeJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, Options{MemoryLimit: 256_000_000})
		mustWrite(t, s, message(1, &event.Event{Time: time.Now(), Owner: "acme"}))
		occupy(s, needsBulk)

		days, err := s.RecentDays(t.Context())
		require.NoError(t, err)

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := s.WriteDay(ctx, days[0], filepath.Join(s.ExportDir(), "day.parquet")); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the day didn't wait: %v", err)
		}

		ctx, cancel = context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := s.WriteTotals(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the totals didn't wait: %v", err)
		}
	})
}
