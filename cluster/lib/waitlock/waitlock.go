// Package waitlock has a lock whose holder may wait for timers or for other nodes.
//
// The simulated time of testing/synctest stands still while a goroutine waits for a sync.Mutex. If the holder waits for a timer
// meanwhile, the test hangs. Goroutines that wait for this lock wait on a channel, which lets the time pass.
package waitlock

import (
	"context"
	"math"
	"sync"

	"golang.org/x/sync/semaphore"
)

// all is the weight of a writer. Each reader weighs 1.
const all = math.MaxInt32

// Mutex is like [sync.RWMutex], and serves those who wait in their order of arrival. The zero value is unlocked.
type Mutex struct {
	once    sync.Once
	weights *semaphore.Weighted
}

func (m *Mutex) semaphore() *semaphore.Weighted {
	m.once.Do(func() { m.weights = semaphore.NewWeighted(all) })
	return m.weights
}

// Lock waits until m is free, and locks it.
func (m *Mutex) Lock() { _ = m.semaphore().Acquire(context.Background(), all) } // fails only if the context ends

// TryLock locks m if that needs no wait, and reports whether it did.
func (m *Mutex) TryLock() bool { return m.semaphore().TryAcquire(all) }

// Unlock undoes Lock.
func (m *Mutex) Unlock() { m.semaphore().Release(all) }

// RLock locks m for reading, together with other readers.
func (m *Mutex) RLock() { _ = m.semaphore().Acquire(context.Background(), 1) }

// RUnlock undoes RLock.
func (m *Mutex) RUnlock() { m.semaphore().Release(1) }
