package loglimit

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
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
				if i == 0 && held != want || i > 0 && held != 0 {
					t.Errorf("round %d, line %d: %d lines were omitted before it", round, i, held)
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
		if _, ok := l.allow("new"); !ok || len(l.kinds) != 1 {
			t.Errorf("after the interval, a new kind passed: %v; %d kinds are remembered", ok, len(l.kinds))
		}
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
		if n := strings.Count(out.String(), "\n"); n != 4 || strings.Count(out.String(), `level=WARN msg="a line" i=0`) != 3 || strings.Count(out.String(), "omitted") != 2 || strings.Count(out.String(), "omitted=999") != 2 {
			t.Errorf("got %d lines, want 4:\n%s", n, &out)
		}
	})
}
