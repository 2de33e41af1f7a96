package config

import (
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// The default limits are shares of the machine's resources, up to a maximum.
const (
	mostAnalyticsMemory = 1_000_000_000
	mostSpoolBytes      = 10_000_000_000
)

// MachineMemory returns the memory that this process can use, in bytes: that of its cgroup
// or of the machine, whichever is less. It returns 0 if neither is known.
func MachineMemory() int64 {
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

// LimitHeap lets Go use half of the machine's memory before it collects garbage more often,
// unless GOMEMLIMIT is set.
func LimitHeap() {
	if memory := MachineMemory(); memory > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory / 2)
	}
}

// analyticsShare returns the default of --analytics-memory: a quarter of the machine's memory.
func analyticsShare(memory int64) int64 {
	if memory <= 0 {
		return mostAnalyticsMemory
	}
	return min(max(memory/4, leastAnalyticsMemory), mostAnalyticsMemory)
}

// spoolShare returns the default of --spool-max-bytes: a quarter of the disk.
func spoolShare(disk int64) int64 {
	if disk <= 0 {
		return mostSpoolBytes
	}
	return min(max(disk/4, leastSpoolBytes), mostSpoolBytes)
}
