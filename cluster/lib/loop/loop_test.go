package loop

import (
	"context"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLoopsKeepTheirPaceAndEndWithTheContext(t *testing.T) {
	for name, tc := range map[string]struct {
		ticks func(context.Context, time.Duration) iter.Seq[time.Time]
		want  []int
	}{"Every": {Every, []int{10, 20}}, "NowAndEvery": {NowAndEvery, []int{0, 10, 20}}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
			defer cancel()
			start, seconds := time.Now(), []int(nil)
			for range tc.ticks(ctx, 10*time.Second) {
				seconds = append(seconds, int(time.Since(start).Seconds()))
				time.Sleep(3 * time.Second)
			}
			if !slices.Equal(seconds, tc.want) {
				t.Errorf("%s ran at %v, want %v", name, seconds, tc.want)
			}
			for range tc.ticks(t.Context(), time.Second) {
				break // another tick would panic
			}
		})
	}
}

func TestUntilEndsWithItsConditionOrTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		calls := 0
		err := Until(ctx, time.Second, func() bool { calls++; return calls == 3 })
		require.NoError(t, err)
		assert.Equal(t, 3, calls, "calls of the condition")

		assert.ErrorIs(t, Until(ctx, time.Second, func() bool { return false }), context.DeadlineExceeded, "a condition that stays false")
	})
}

func TestWakeKeepsOneSignal(t *testing.T) {
	c := make(chan struct{}, 1)
	Wake(c)
	Wake(c)
	assert.Len(t, c, 1, "pending signals")
}
