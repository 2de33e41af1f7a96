package memory

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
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
	testwait.For(t, "three runs of the function", func() error {
		runtime.GC()
		if n := runs.Load(); n < 3 {
			return fmt.Errorf("it ran %d times", n)
		}
		return nil
	})
}
