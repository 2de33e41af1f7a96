package store

// void keep_no_freed_memory(void);
import "C"

import (
	"sync"

	"github.com/tallygate/tallygate/cluster/lib/memory"
)

// tuneAllocators makes jemalloc and glibc keep less of what DuckDB has freed, which its memory_limit doesn't count.
// Reports then take up to a third more CPU time, so only small machines do it.
var tuneAllocators = sync.OnceFunc(func() {
	if memory.OfMachine().Small {
		C.keep_no_freed_memory()
	}
})
