// Package ratelimit limits rates separately for each of many keys, such as hosts or clients, in bounded memory.
package ratelimit

import (
	"golang.org/x/time/rate"

	"github.com/tallygate/tallygate/cluster/lib/lru"
)

// Keyed has a token bucket for each key. It remembers the keys that were used most recently, and any other key begins with a full
// bucket. It is safe for concurrent use.
type Keyed[K comparable] struct {
	limit    rate.Limit
	burst    int
	limiters lru.Cache[K, *rate.Limiter]
}

// NewKeyed returns buckets that hold burst tokens each, and refill at the rate limit. It panics unless maxKeys is positive.
func NewKeyed[K comparable](limit rate.Limit, burst, maxKeys int) *Keyed[K] {
	return &Keyed[K]{limit: limit, burst: burst, limiters: lru.New[K, *rate.Limiter](maxKeys)}
}

// For returns the bucket of a key. It allocates nothing for a key that it remembers.
func (k *Keyed[K]) For(key K) *rate.Limiter {
	if limiter, ok := k.limiters.Get(key); ok {
		return limiter
	}

	limiter := rate.NewLimiter(k.limit, k.burst)
	other, isPresent, _ := k.limiters.PeekOrAdd(key, limiter)
	if isPresent { // another goroutine has just added the key
		return other
	}
	return limiter
}
