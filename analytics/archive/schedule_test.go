package archive

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

func TestImportsBeginFiveRoundsAnHourAndSavesAnyNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		saved, imported := make(chan struct{}, 1), make(chan struct{}, 1)
		s := schedule{Saved: saved, Imported: imported}
		expect := func(what string, trigger chan struct{}, want time.Duration) {
			t.Helper()
			began := time.Now()
			loop.Wake(trigger)
			require.NoError(t, s.wait(t.Context(), archiveInterval))
			if got := time.Since(began); got != want {
				t.Errorf("%s: the round began after %v, want %v", what, got, want)
			}
		}

		for range 5 {
			expect("one of the first imports", imported, importQuiet)
		}
		for range 3 {
			expect("a save", saved, 0)
			expect("another import in that hour", imported, archiveInterval)
		}
		expect("an import in the next hour", imported, importQuiet)
	})
}

func TestATriggerBeginsNoRoundAfterAStop(t *testing.T) {
	saved := make(chan struct{})
	close(saved)
	ctx, stop := context.WithCancel(t.Context())
	stop()

	s := schedule{Saved: saved}
	for range 50 { // select chooses at random
		if s.wait(ctx, archiveInterval) == nil {
			t.Fatal("a round begins")
		}
	}
}
