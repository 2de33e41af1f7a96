package archive

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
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

// historyThatLoses returns a history, and a function that restarts it without the first month file whose path has a text.
func historyThatLoses(t *testing.T, o store.Options) (h *history, lose func(inPath string)) {
	o.Dir = t.TempDir()
	h = newHistory(t, "n1", o)

	return h, func(inPath string) {
		files := h.MonthFiles()
		lost := files[slices.IndexFunc(files, func(f store.MonthFile) bool { return strings.Contains(f.Path, inPath) })]
		require.NoError(t, errors.Join(h.Close(t.Context()), os.Remove(filepath.Join(h.MonthFilesDir(), lost.Path))))

		h.Store = newHistory(t, "n1", o).Store
	}
}

func TestDaysStayIfTheirMonthFileIsLostBeforeItIsCopied(t *testing.T) {
	h, lose := historyThatLoses(t, store.Options{FileRows: 2})
	month := daysAgo(200).AddDate(0, 0, 1-daysAgo(200).Day())
	for day := range 4 {
		h.download("p", month.AddDate(0, 0, day), "")
	}
	ofOther := &event.Event{ID: event.NewID(time.Now()), Time: month, Owner: "other", PackageID: "o", Version: "9"}
	_, err := h.Write(t.Context(), []store.Message{{Node: "n2", Sequence: 1, Events: []*event.Event{ofOther}}})
	require.NoError(t, err)

	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)
	want := rowsOf(t, h.Store)

	h.age() // into two files of acme
	lose("owner=acme")

	var reported status.Shortfall
	a := newArchive(t, to, "n1", h, 0)
	a.opts.OnRound = func(s status.Shortfall) { reported = s }
	syncAt(t, a, 0)
	if reported.Lacks == "" {
		t.Error("the round counts as a complete backup")
	}

	s, backup := restored(t, dir)
	assert.Equal(t, want, rowsOf(t, s), "restored rows")
	assert.NotEmpty(t, backup.Shortfall().Lacks, "the archive's warning about what it lacks")

	if kept, _ := filepath.Glob(filepath.Join(dir, recentDir, "owner=other", "*", "*")); len(kept) > 0 {
		t.Errorf("erasures wouldn't reach the other owner's %q", kept)
	}
}

func TestALateEventDoesNotReplaceTheOnlyCopyOfItsDay(t *testing.T) {
	h, lose := historyThatLoses(t, store.Options{})
	h.download("p", daysAgo(200), "")
	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)

	h.age()
	h.download("p", daysAgo(200), "")
	lose("owner=acme")
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)

	merged, _ := takeOver(t, to, dir, h)
	if got := rowsOf(t, merged); got != "1 2" {
		t.Errorf("after the merge, the node has %q, want 1 2", got)
	}
}

func TestALostFileHoldsUpOnlyItsOwnMonth(t *testing.T) {
	h, lose := historyThatLoses(t, store.Options{Retention: nodeRetention, HasArchive: true})
	for _, ago := range []int{400, 200, 1} {
		h.download("p", daysAgo(ago), "")
	}
	require.NoError(t, h.HoldRows(true))
	h.age()
	lose(daysAgo(400).Format(monthLayout))

	to, dir := newDirectory(t)
	a := keeping(newArchive(t, to, "n1", h, nodeRetention), 365*oneDay)
	syncAt(t, a, afterGrace)
	if got, want := a.Status().Sealed, []string{daysAgo(200).Format(monthLayout)}; !slices.Equal(got, want) {
		t.Errorf("sealed %q, want %q", got, want)
	}

	syncAt(t, a, 60*oneDay)
	backup, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	if lacks := backup.Shortfall().Lacks; lacks != "" {
		t.Errorf("after its retention for the lost month, the archive lacks %s", lacks)
	}
}

func TestAStoreHasCaughtUpOnlyIfItHasReadTheNeededMessage(t *testing.T) {
	needed := store.Position{Node: "n1", Incarnation: "a", Sequence: 5}
	for name, c := range map[string]struct {
		incarnation string
		sequence    uint64
		gap         ingest.Gap
		lacks       string
		want        bool
	}{
		"at the message":        {incarnation: "a", sequence: 5, want: true},
		"before it":             {incarnation: "a", sequence: 4},
		"in another stream":     {incarnation: "b", sequence: 9},
		"an incomplete store":   {incarnation: "a", sequence: 9, lacks: "its beginning"},
		"it was skipped":        {incarnation: "a", sequence: 9, gap: ingest.Gap{Node: "n1", From: 5, To: 6}},
		"a gap before it":       {incarnation: "a", sequence: 9, gap: ingest.Gap{Node: "n1", From: 2, To: 5}, want: true},
		"a gap after it":        {incarnation: "a", sequence: 9, gap: ingest.Gap{Node: "n1", From: 6, To: 8}, want: true},
		"a gap of another node": {incarnation: "a", sequence: 9, gap: ingest.Gap{Node: "n2", From: 5, To: 6}, want: true},
	} {
		r := &round{Archive: &Archive{}}
		r.opts.Gaps = func() []ingest.Gap { return []ingest.Gap{c.gap} }
		r.positions = []store.Position{{Node: "n1", Incarnation: c.incarnation, Sequence: c.sequence}}
		r.shortfall.Lacks = c.lacks

		if got := r.hasCaughtUp([]store.Position{needed}); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
