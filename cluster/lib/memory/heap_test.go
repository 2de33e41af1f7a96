package memory

import (
	"runtime"
	"sync/atomic"
	"testing"
	"time"
)

func TestPercentOf(t *testing.T) {
	for live, want := range map[uint64]int{0: 1600, 16 << 20: 400, 64 << 20: 100, 512 << 20: 100, 1 << 30: 56, 2 << 30: 34} {
		if got := divide(8 << 30).percentOf(live); got != want {
			t.Errorf("%d live bytes: got GOGC %d, want %d", live, got, want)
		}
	}
}

func TestAfterEachCollection(t *testing.T) {
	var runs atomic.Int64
	afterEachCollection(func() { runs.Add(1) })
	for deadline := time.Now().Add(30 * time.Second); runs.Load() < 3; {
		if time.Now().After(deadline) {
			t.Fatalf("the function ran %d times in 30 seconds, want 3", runs.Load())
		}
		runtime.GC()
	}
}
