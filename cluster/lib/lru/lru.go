// Package lru provides caches of a fixed size that drop the entry that was used least recently.
//
// They are the caches of hashicorp/golang-lru, behind interfaces. Go compiles the methods of a generic struct again in
// each package that can reach it through a field, which makes the packages of node compile 50% slower.
package lru

import (
	locked "github.com/hashicorp/golang-lru/v2"
	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// Unlocked is a cache that isn't safe for concurrent use. Add and Get count as a use of the entry; Peek and Contains don't.
type Unlocked[K comparable, V any] interface {
	Add(key K, value V) (evicted bool)
	Get(key K) (value V, ok bool)
	Peek(key K) (value V, ok bool)
	Contains(key K) bool
	Remove(key K) (present bool)
	RemoveOldest() (key K, value V, ok bool)
	GetOldest() (key K, value V, ok bool)
	Keys() []K   // oldest first
	Values() []V // oldest first
	Len() int
	Purge()
}

// Cache is a cache that is safe for concurrent use.
type Cache[K comparable, V any] interface {
	Unlocked[K, V]
	PeekOrAdd(key K, value V) (previous V, present, evicted bool)
	ContainsOrAdd(key K, value V) (present, evicted bool)
}

// New returns an empty cache for size entries. It panics unless size is positive.
//
// If New were inlined, the packages that import its caller would compile the cache again.
//
//go:noinline
func New[K comparable, V any](size int) Cache[K, V] {
	cache, err := locked.New[K, V](size)
	if err != nil {
		panic(err)
	}
	return cache
}

// NewUnlocked is like [New], for callers that have a lock of their own. If removed isn't nil, it is called with each entry
// that is evicted or removed.
//
//go:noinline
func NewUnlocked[K comparable, V any](size int, removed func(K, V)) Unlocked[K, V] {
	cache, err := simplelru.NewLRU(size, removed)
	if err != nil {
		panic(err)
	}
	return cache
}
