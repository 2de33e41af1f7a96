package table

import (
	"hash/maphash"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// TestPagesBehaveLikeMap makes random changes in steps and compares each version with a map.
// Later steps must not change earlier versions.
func TestPagesBehaveLikeMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type version struct {
			table pages[int]
			want  map[uint64]int
		}
		now := version{want: map[uint64]int{}}
		var history []version
		keys := rapid.SampledFrom([]int{10, 100, 1000}).Draw(t, "keys")
		hash := rapid.Custom(func(t *rapid.T) uint64 {
			return nonZero(maphash.Comparable(seed, rapid.IntRange(1, keys).Draw(t, "key")))
		})
		steps := uint64(rapid.IntRange(2, 20).Draw(t, "steps"))
		for step := uint64(1); step < steps; step++ {
			history = append(history, version{now.table, maps.Clone(now.want)})
			for range rapid.IntRange(1, 100).Draw(t, "changes") {
				h, keep := hash.Draw(t, "hash"), rapid.IntRange(0, 2).Draw(t, "keep") > 0
				val := rapid.IntRange(1, 1000).Draw(t, "value")
				now.table.update(step, h, func(old int) (int, bool) {
					if old != now.want[h] {
						t.Fatalf("step %d: update of %x got old value %d, want %d", step, h, old, now.want[h])
					}
					return val, keep
				})
				if keep {
					now.want[h] = val
				} else {
					delete(now.want, h)
				}
			}
		}
		for i, v := range append(history, now) {
			got := map[uint64]int{}
			v.table.all(func(hash uint64, val int) bool {
				got[hash] = val
				return true
			})
			require.Equal(t, v.want, got, "version %d: entries", i)
			require.Equal(t, len(v.want), v.table.n, "version %d: count", i)

			for h, want := range v.want {
				if got := v.table.get(h); got != want {
					t.Fatalf("version %d: get(%x) = %d, want %d", i, h, got, want)
				}
			}
		}
	})
}

// Random changes rarely split pages unevenly, and never empty a large table.
func TestPagesGrowAndShrink(t *testing.T) {
	const n = 2000
	hash := func(i int) uint64 { return uint64(i)*0x9e3779b97f4a7c15>>(i%3) ^ uint64(i)<<24 }
	var versions []pages[int]
	var now pages[int]
	for step := 1; step <= 2*n; step++ {
		i := (step-1)%n + 1
		if now.update(uint64(step), hash(i), func(int) (int, bool) { return i, step <= n }); step%50 == 0 {
			versions = append(versions, now)
		}
	}
	for v, table := range versions {
		first, last, listed := max((v+1)*50-n, 0)+1, min((v+1)*50, n), 0
		table.all(func(uint64, int) bool { listed++; return true })
		require.Equal(t, last-first+1, listed, "version %d: listed entries", v)
		require.Equal(t, listed, table.n, "version %d: count", v)

		for i := 1; i <= n; i++ {
			has := first <= i && i <= last
			if got := table.get(hash(i)); (got == i) != has {
				t.Fatalf("version %d has the value %d for entry %d, want only the entries %d to %d", v, got, i, first, last)
			}
			if has && table.vacant(hash(i)) {
				t.Fatalf("version %d has entry %d, but reports it as vacant", v, i)
			}
		}
	}
}
