package ingest

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store"
)

func TestSteadyTrafficIsCommittedOnceASecondUnlessSomebodyWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWriter(&fakeStore{fail: func(int, []store.Message) error { return nil }}, nil)
		go w.Serve(t.Context())

		var waits []time.Duration // on the simulated clock
		write := func(times int) {
			for range times {
				start := time.Now()
				_, err := w.Write(t.Context(), []store.Message{{}})
				require.NoError(t, err)
				waits = append(waits, time.Since(start)-groupWait)
			}
		}

		write(7)
		w.Hurry()
		write(2)
		time.Sleep(2 * steadyInterval)
		write(2)

		const soon, later = firstInterval, steadyInterval
		want := []time.Duration{0, soon, soon, soon, soon, later, later, 0, later, 0, soon}
		if !slices.Equal(waits, want) {
			t.Errorf("wait of each write for its commit, beyond groupWait: got %v, want %v", waits, want)
		}
	})
}
