package loglimit

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLinesAboveTheLimitAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(slog.New(slog.DiscardHandler), 3)
		for round, want := range []int{0, 7, 7} {
			passed := 0
			for i := range 10 {
				held, ok := l.allow("a")
				if ok {
					passed++
				}
				if i == 0 {
					assert.Equal(t, want, held, "round %d: lines omitted before the first line", round)
				} else {
					assert.Zero(t, held, "round %d: lines omitted before line %d", round, i)
				}
			}
			if passed != 3 {
				t.Errorf("round %d: %d lines passed, want 3", round, passed)
			}
			time.Sleep(Interval)
		}
		if _, ok := l.allow("b"); !ok {
			t.Error("a line of another kind was omitted")
		}
	})
}

func TestNumberOfKindsIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(slog.New(slog.DiscardHandler), 1)
		for i := range 10 * MaxKinds {
			l.allow(fmt.Sprint(i))
		}
		if len(l.kinds) != MaxKinds {
			t.Errorf("%d kinds are remembered, want %d", len(l.kinds), MaxKinds)
		}
		time.Sleep(Interval)
		_, ok := l.allow("new")
		assert.True(t, ok, "a new kind passes after the interval")
		assert.Equal(t, 1, len(l.kinds), "kinds remembered after the interval")
	})
}

func TestOmittedLinesAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := New(slog.New(slog.NewTextHandler(&out, nil)), 1)
		for range 3 {
			for i := range 1000 {
				l.Warn("kind", "a line", "i", i)
			}
			time.Sleep(Interval)
		}
		l.Log(slog.LevelDebug, "other kind", "a hidden line doesn't count")
		l.Warn("other kind", "another line")

		log := out.String()
		require.Equal(t, 4, strings.Count(log, "\n"), "lines in the log:\n%.2000s", log)
		assert.Equal(t, 3, strings.Count(log, `level=WARN msg="a line" i=0`), "first lines of an interval in the log:\n%s", log)
		assert.Equal(t, 2, strings.Count(log, "omitted"), "reports of omitted lines in the log:\n%s", log)
		assert.Equal(t, 2, strings.Count(log, "omitted=999"), "reports of 999 omitted lines in the log:\n%s", log)
	})
}
