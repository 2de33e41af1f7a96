// Package memory divides the machine's memory among the parts of a process, and notices when there is too little.
package memory

import (
	"math"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// The limits of [Shares.Analytics].
const (
	LeastAnalytics = 64 << 20
	mostAnalytics  = 1_000_000_000
)

// smallBelow is the size below which a machine spends CPU time to save memory.
const smallBelow = 768 << 20

// Shares are the parts of a machine's memory, in bytes. The rest is for the system, the program's code and commands.
type Shares struct {
	Total     int64 // 0: unknown
	Analytics int64 // the default of DuckDB's limit
	Heap      int64 // near this size, Go collects garbage more often; 0: no limit

	// Small is set if freed memory must return to the system at once. Go, jemalloc and glibc each hold on to freed memory, and
	// together they would hold more than a small machine has.
	Small   bool
	garbage int64 // how much a small machine's heap may grow between two collections
}

// OfMachine returns the shares of the memory that this process can use: its cgroup's limit or the machine's memory,
// whichever is less.
var OfMachine = sync.OnceValue(func() Shares { return divide(total()) })

func divide(total int64) Shares {
	if total == 0 {
		return Shares{Analytics: mostAnalytics}
	}

	return Shares{
		Total:     total,
		Analytics: min(max(total/4, LeastAnalytics), mostAnalytics),
		Heap:      total / 2,
		Small:     total < smallBelow,
		garbage:   total / 24,
	}
}

func total() int64 {
	least := uint64(math.MaxInt64)
	for _, read := range []memlimit.Provider{memlimit.FromCgroup, memlimit.FromSystem} {
		if n, err := read(); err == nil && n > 0 {
			least = min(least, n)
		}
	}

	if least == math.MaxInt64 {
		return 0
	}
	return int64(least)
}
