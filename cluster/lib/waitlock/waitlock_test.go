package waitlock

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestWritersTakeTurnsAndReadersShareOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var holders sync.WaitGroup
		hold := func(lock, unlock func()) {
			holders.Go(func() {
				lock()
				defer unlock()
				time.Sleep(time.Hour)
			})
			synctest.Wait()
		}

		start := time.Now()
		hold(m.RLock, m.RUnlock)
		hold(m.RLock, m.RUnlock)
		assert.False(t, m.TryLock(), "TryLock while readers hold the lock")
		hold(m.Lock, m.Unlock)
		hold(m.Lock, m.Unlock)
		holders.Wait()

		assert.Equal(t, 3*time.Hour, time.Since(start), "time for two readers and two writers")
		assert.True(t, m.TryLock(), "TryLock of a free lock")
	})
}
