package store

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/analytics/report"
)

// MemoryError returns err, marked as [report.ErrMemory] if DuckDB ran out of memory.
func MemoryError(err error) error {
	if fault, ok := errors.AsType[*duckdb.Error](err); ok && lacksMemory(fault) {
		return fmt.Errorf("%w (%w)", report.ErrMemory, err)
	}
	return err
}

// failedAllocation matches the messages of DuckDB's buffer manager.
var failedAllocation = regexp.MustCompile(`(failed to|could not) (pin|allocate) (block|data) of size`)

// lacksMemory reports whether DuckDB ran out of memory. A failed commit keeps only the text of its cause, not the type.
func lacksMemory(fault *duckdb.Error) bool {
	if fault.Type == duckdb.ErrorTypeTransaction {
		return failedAllocation.MatchString(fault.Msg)
	}
	return fault.Type == duckdb.ErrorTypeOutOfMemory
}

var _ report.MemoryLimited = (*Store)(nil)

// MemoryError implements [report.MemoryLimited].
func (*Store) MemoryError(err error) error { return MemoryError(err) }

// repeatAlone calls a function, and if that runs out of memory, calls it again while holding all slots of [Store.Heavy]. The first
// failure may not be the function's fault: when another query takes all memory, DuckDB fails whichever statement asks for more next.
func (e *engine) repeatAlone(ctx context.Context, work func() error) error {
	err := work()
	if !errors.Is(MemoryError(err), report.ErrMemory) {
		return err
	}

	e.log.Info("a copy of the event database ran out of memory; repeating it while queries and exports wait")
	return e.admit(ctx, needs{querySlot: e.opts.slots()[querySlot]}, work)
}
