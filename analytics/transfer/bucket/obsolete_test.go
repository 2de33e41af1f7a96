package bucket

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
)

// failingDay is a destination that refuses the files of one day.
func failingDay(to Destination, day time.Time) Destination {
	return &hookedDestination{to, func(name string) error {
		if strings.Contains(name, day.Format(time.DateOnly)) {
			return errTest
		}
		return nil
	}}
}

func TestADayStaysUntilTheOneThatItsEventMovedToIsWritten(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(40), "moves")
	h.download("p", daysAgo(0), "")
	to, dir := newDirectory(t)
	a := newArchive(t, to, "n1", h, 0)
	syncAt(t, a, 0)
	want := rowsOf(t, h.Store)

	h.download("p", daysAgo(2), "moves")
	a.opts.Destination = failingDay(to, daysAgo(2))
	if a.Sync(t.Context()) == nil {
		t.Fatal("the round didn't write the new day")
	}

	if s, _ := restored(t, dir); rowsOf(t, s) != want {
		t.Errorf("restored %q, want %q", rowsOf(t, s), want)
	}
}

func TestTotalsStayUntilTheRowsThatCameBackAreWritten(t *testing.T) {
	h := newHistory(t, "n1", store.Options{Retention: 10 * oneDay})
	peer := newHistory(t, "n1", store.Options{})
	for _, s := range []*history{h, peer} {
		s.download("p", daysAgo(15), "")
		s.download("p", daysAgo(1), "")
		s.age()
	}
	to, dir := newDirectory(t)
	a := newArchive(t, to, "n1", h, 10*oneDay)
	syncAt(t, a, 0)
	want := figures(t, h.Store)

	copyStore(t, h, peer)
	a.opts.Destination = failingDay(to, daysAgo(15))
	if a.Sync(t.Context()) == nil {
		t.Fatal("the round didn't write the day that came back")
	}
	expectRestored(t, "after the failed round", dir, want)
}

func TestDaysStayIfTheirMonthFileIsLostBeforeItIsCopied(t *testing.T) {
	options := store.Options{Dir: t.TempDir(), FileRows: 2, Threads: 1, MemoryLimit: 256 << 20}
	options.Clock = func(now time.Time) (time.Time, error) { return now, nil }
	first, err := store.Open(options)
	must(t, err)
	h := &history{Store: first, t: t, node: "n1"}

	month := daysAgo(200).AddDate(0, 0, 1-daysAgo(200).Day())
	for day := range 4 {
		h.download("p", month.AddDate(0, 0, day), "")
	}
	h.download("p", daysAgo(1), "")
	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)
	want := rowsOf(t, h.Store)

	// The month moves to two files, and one of them is lost.
	h.age()
	lost := filepath.Join(h.MonthFilesDir(), h.MonthFiles()[0].Path)
	must(t, errors.Join(first.Close(t.Context()), os.Remove(lost)))
	h.Store, err = store.Open(options)
	must(t, err)
	t.Cleanup(func() { _ = h.Close(context.Background()) })
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)

	s, backup := restored(t, dir)
	if rowsOf(t, s) != want || backup.Shortfall().Lacks == "" {
		t.Errorf("restored %q with the shortfall %+v, want %q and a warning", rowsOf(t, s), backup.Shortfall(), want)
	}
}
