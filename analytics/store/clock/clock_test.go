package clock

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var noon = time.Date(2026, 12, 23, 12, 0, 0, 0, time.UTC)

// A clock that is wrong for a moment, in either direction, is not used.
func TestTimeIsInDoubtAfterAStep(t *testing.T) {
	for _, step := range []time.Duration{60 * 24 * time.Hour, 2 * 365 * 24 * time.Hour, -56 * 365 * 24 * time.Hour} {
		g := Open(Options{Last: noon})
		for _, c := range []struct {
			running time.Duration
			now     time.Time
			doubt   bool
		}{
			{time.Minute, noon.Add(time.Minute), false},
			{2 * time.Minute, noon.Add(step), true},
			{3 * time.Hour, noon.Add(step + 3*time.Hour), true},
			{4 * time.Hour, noon.Add(4 * time.Hour), false}, // set
			{5 * time.Hour, noon.Add(step), true},
			{27 * time.Hour, noon.Add(step + 22*time.Hour), true}, // the wait began again
			{30 * time.Hour, noon.Add(step + 25*time.Hour), false},
			{31 * time.Hour, noon.Add(step + 26*time.Hour), false},
		} {
			now, err := g.after(c.running, c.now)
			when := fmt.Sprintf("step %v, after %v at %v", step, c.running, c.now)
			assert.Equal(t, c.doubt, errors.Is(err, ErrDoubt), "%s: the time is in doubt; the error is %v", when, err)
			assert.WithinDuration(t, c.now, now, 0, "%s: returned time", when)
			assert.Equal(t, c.doubt, g.Doubt() != nil, "%s: Doubt returns an error: %v", when, g.Doubt())
		}
	}
}

// A node may be off at night. After a month off, it still deletes old data in the end.
func TestWaitContinuesAfterRestarts(t *testing.T) {
	file := filepath.Join(t.TempDir(), "clock.json")
	_, err := Open(Options{File: file, Last: noon}).after(0, noon)
	require.NoError(t, err)
	days := 0
	for now := noon.AddDate(0, 1, 0); ; now = now.AddDate(0, 0, 1) {
		g := Open(Options{File: file})
		for hour := range 9 {
			if _, err := g.after(time.Duration(hour)*time.Hour, now.Add(time.Duration(hour)*time.Hour)); err == nil {
				if days != 2 {
					t.Errorf("in doubt for %d days of eight hours, want 2 and the last hour of the third", days)
				}
				return
			}
		}
		if days++; days > 5 {
			t.Fatal("the clock is in doubt forever")
		}
	}
}

func TestTimeOfOtherNodesIsUsedIfItIsEarlier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		year := 365 * 24 * time.Hour
		off := make(chan time.Duration, 1)
		g := Open(Options{Ahead: func(context.Context) (time.Duration, bool) {
			select {
			case d := <-off:
				return d, true
			default:
				return 0, false
			}
		}})
		ctx, cancel := context.WithCancel(t.Context())
		go g.Serve(ctx)
		for _, c := range []struct{ off, ahead time.Duration }{{year, year}, {-year, 0}, {time.Hour + 1, time.Hour + 1}, {time.Hour, 0}} {
			off <- c.off
			time.Sleep(2 * checkInterval)
			now := time.Now().Add(c.ahead)
			got, err := g.Time(now)
			assert.NoError(t, err, "clock %v ahead of other nodes", c.off)
			assert.WithinDuration(t, now.Add(-c.ahead), got, 0, "time with a clock %v ahead of other nodes", c.off)
		}
		cancel()
		synctest.Wait()
	})
}

// A day that has ended can't be continued, so a shorter step matters.
func TestNoDayEndsSoonAfterAStep(t *testing.T) {
	for _, step := range []time.Duration{24 * time.Hour, 2 * time.Hour, -24 * time.Hour} {
		g := Open(Options{Last: noon})
		for _, c := range []struct {
			running time.Duration
			now     time.Time
			doubt   bool
		}{
			{time.Minute, noon.Add(time.Minute), false},
			{2 * time.Minute, noon.Add(step), true},
			{4 * time.Minute, noon.Add(4 * time.Minute), true}, // set
			{63 * time.Minute, noon.Add(63 * time.Minute), true},
			{64 * time.Minute, noon.Add(64 * time.Minute), false},
			{5 * time.Hour, noon.Add(5 * time.Hour), false},
		} {
			now, err := g.settledAfter(c.running, c.now)
			when := fmt.Sprintf("step %v, after %v at %v", step, c.running, c.now)
			assert.Equal(t, c.doubt, errors.Is(err, ErrDoubt), "%s: the time is in doubt; the error is %v", when, err)
			assert.WithinDuration(t, c.now, now, 0, "%s: returned time", when)
			assert.NoError(t, g.Doubt(), "%s: a short step must not stop deletions", when)
		}
	}
}

func TestNodesMayBeOffForTwoDays(t *testing.T) {
	for off, doubt := range map[time.Duration]bool{50 * time.Hour: false, 51 * time.Hour: true} {
		file := filepath.Join(t.TempDir(), "clock.json")
		g := Open(Options{File: file, Last: noon})
		for _, running := range []time.Duration{0, 100 * time.Hour} {
			_, err := g.after(running, noon.Add(running))
			require.NoError(t, err)
		}
		if _, err := Open(Options{File: file}).Time(noon.Add(100*time.Hour + off)); (err != nil) != doubt {
			t.Errorf("off for %v: got the error %v, want doubt: %t", off, err, doubt)
		}
	}
}

func TestLongDoubtEndsForGood(t *testing.T) {
	o := Options{File: filepath.Join(t.TempDir(), "clock.json"), Last: noon}
	g, later := Open(o), noon.AddDate(0, 1, 0)
	for _, running := range []time.Duration{0, doubtPeriod - time.Minute} {
		_, err := g.settledAfter(running, later.Add(running))
		assert.Error(t, err, "the time must be in doubt after %v", running)
		assert.ErrorIs(t, err, g.Doubt(), "after %v", running)
	}
	// The end of the doubt is saved at once.
	_, err := g.after(doubtPeriod, later.Add(doubtPeriod))
	assert.NoError(t, err)
	if _, err := Open(o).Settled(later.Add(doubtPeriod + maxShift - time.Minute)); err != nil {
		t.Errorf("after a restart: %v", err)
	}
}
