package loop

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"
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
		if err := Until(ctx, time.Second, func() bool { calls++; return calls == 3 }); err != nil || calls != 3 {
			t.Errorf("got %v after %d calls", err, calls)
		}
		if err := Until(ctx, time.Second, func() bool { return false }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
	})
}

func TestWakeKeepsOneSignal(t *testing.T) {
	c := make(chan struct{}, 1)
	Wake(c)
	Wake(c)
	if len(c) != 1 {
		t.Errorf("%d signals", len(c))
	}
}
