package operations

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestRecentValueIsComputedOnceForAllCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recent[int32]
		var computed atomic.Int32
		for want := range int32(2) {
			var callers sync.WaitGroup
			for range 10 {
				callers.Go(func() {
					if got := r.get(time.Second, func() int32 { return computed.Add(1) }); got != want+1 {
						t.Errorf("got value %d, want %d", got, want+1)
					}
				})
			}
			callers.Wait()
			time.Sleep(2 * time.Second)
		}
	})
}
