package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// garbageBytes is the minimum that a node can allocate between two garbage collections, unless its machine is small.
// By default, Go collects when the heap has doubled. With the 20 MB heap of a small
// catalog, that is after every hundred changes or thousand requests, and takes up to a
// third of the CPU time.
const garbageBytes = 64 << 20

// A live heap larger than largeBytes can grow by largeBytes plus an eighth of the rest. By default, Go would let it double, which
// is costly: with a million packages, the live heap alone is 2 GB.
const largeBytes = 512 << 20

// PaceCollector adjusts GOGC so that a small heap can grow by garbageBytes between
// collections, and a large one by less than its size. It does nothing if GOGC is set.
// GOMEMLIMIT still applies: Go collects more often when memory use is close to it.
func PaceCollector() {
	if os.Getenv("GOGC") != "" {
		return
	}
	debug.SetGCPercent(OfMachine().percentOf(4 << 20)) // no collection has measured the live heap yet
	afterEachCollection(func() {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		now, want := int(sample[1].Value.Uint64()), OfMachine().percentOf(sample[0].Value.Uint64())
		if want < now*9/10 || want > now*11/10 { // setting GOGC stops all goroutines, so ignore small changes
			debug.SetGCPercent(want)
		}
	})
}

// percentOf returns the GOGC value for a live heap of the given size in bytes.
func (s Shares) percentOf(live uint64) int {
	live = max(live, 4<<20)
	grow := max(live, garbageBytes)
	if live > largeBytes {
		grow = largeBytes + (live-largeBytes)/8
	}
	if s.Small {
		grow = min(grow, max(uint64(s.garbage), live/8))
	}
	return int(grow * 100 / live)
}

// afterEachCollection runs f after each garbage collection. It allocates an unreachable
// object whose cleanup calls f and allocates the next one.
func afterEachCollection(f func()) {
	type mark struct{ _ [16]byte } // too large for the tiny allocator, which would delay the cleanup
	runtime.AddCleanup(new(mark), func(struct{}) {
		f()
		afterEachCollection(f)
	}, struct{}{})
}

// LimitHeap applies [Shares.Heap], unless GOMEMLIMIT is set.
func LimitHeap() {
	if limit := OfMachine().Heap; limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
}

// Release returns the heap's garbage to the system if the machine is small. Call it before and after a large, brief allocation.
func Release() {
	if OfMachine().Small {
		debug.FreeOSMemory()
	}
}
