package ratelimit

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"golang.org/x/time/rate"
)

func TestEachKeyHasItsOwnBucket(t *testing.T) {
	limits, start := NewKeyed[string](rate.Every(time.Minute), 2, 2), time.Now()
	for _, step := range []struct {
		name, key string
		after     time.Duration
		tokens    int
		want      bool
	}{
		{name: "a new key has the whole burst", key: "a", tokens: 2, want: true},
		{name: "an empty bucket refuses", key: "a", tokens: 1},
		{name: "another key is not affected", key: "b", tokens: 2, want: true},
		{name: "a bucket refills at the rate", key: "a", after: time.Minute, tokens: 1, want: true},
		{name: "a third key displaces the least recently used", key: "c", after: time.Minute, tokens: 2, want: true},
		{name: "a key in use is remembered", key: "a", after: time.Minute, tokens: 1},
		{name: "a displaced key begins again", key: "b", after: time.Minute, tokens: 2, want: true},
	} {
		assert.Equal(t, step.want, limits.For(step.key).AllowN(start.Add(step.after), step.tokens), step.name)
	}
}

func TestConcurrentCallersShareTheBucketOfANewKey(t *testing.T) {
	const keys = 1000
	limits := NewKeyed[int](0, 1, keys)

	var allowed atomic.Int64
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			for key := range keys {
				if limits.For(key).Allow() {
					allowed.Add(1)
				}
			}
		})
	}
	callers.Wait()
	assert.EqualValues(t, keys, allowed.Load(), "allowed calls")
}

func TestAKnownKeyAllocatesNothing(t *testing.T) {
	limits := NewKeyed[string](1, 1, 1)
	assert.Zero(t, testing.AllocsPerRun(100, func() { limits.For("a").Allow() }), "allocations")
}
