package store

// void keep_no_freed_memory(void);
import "C"

import (
	"sync"

	"github.com/tallygate/tallygate/cluster/lib/memory"
)

// tuneAllocators makes jemalloc and glibc return freed memory to the system sooner. DuckDB's memory_limit doesn't count the memory
// that they keep. Reports then take up to a third more CPU time, so only small machines are tuned.
var tuneAllocators = sync.OnceFunc(func() {
	if memory.OfMachine().Small {
		C.keep_no_freed_memory()
	}
})
