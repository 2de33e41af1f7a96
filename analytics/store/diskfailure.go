package store

// void stay_when_the_disk_fails(void);
import "C"

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// If the disk fails during a commit, DuckDB truncates its log to where the commit began. If
// that fails too, for example because the disk has become read-only, an exception leaves a
// noexcept function, and C++ terminates the process. That would also stop downloads, and a node
// can't start on such a disk.
//
// So a C++ terminate handler blocks the thread forever instead. The thread holds locks of the database, which can't be used until
// the process restarts. [runUnlessLost] releases the callers that wait for the blocked thread. Other exceptions still terminate
// the process, because a restart helps.

var (
	lost    = make(chan struct{}) // closed when the database is lost
	lostWhy atomic.Pointer[error]
	prepare = sync.OnceFunc(func() { C.stay_when_the_disk_fails() })
)

// errLost is returned by the store after the database was lost.
var errLost = errors.New("the disk failed during a commit; repair the disk, then restart the node")

//export diskRefused
func diskRefused(why *C.char) {
	err := fmt.Errorf("%w: %w: %s", ErrUnavailable, errLost, C.GoString(why))
	isFirst := lostWhy.CompareAndSwap(nil, &err)
	if isFirst {
		close(lost)
	}
	select {}
}

// runUnlessLost runs a function that writes DuckDB's log or waits for a writer. If the database is
// lost in the meantime (see diskfailure.go), it returns that error, and f may never return.
func runUnlessLost(f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-lost:
		return lostErr()
	}
}

// lostErr returns the reason why the database is lost, or nil.
func lostErr() error {
	why := lostWhy.Load()
	if why == nil {
		return nil
	}
	return *why
}
