package store

import (
	"errors"
	"fmt"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/analytics/report"
)

// MemoryError returns err, marked as [report.ErrMemory] if DuckDB ran out of memory.
func MemoryError(err error) error {
	if fault, ok := errors.AsType[*duckdb.Error](err); ok && fault.Type == duckdb.ErrorTypeOutOfMemory {
		return fmt.Errorf("%w (%w)", report.ErrMemory, err)
	}
	return err
}

var _ report.MemoryLimited = (*Store)(nil)

// MemoryError implements [report.MemoryLimited].
func (*Store) MemoryError(err error) error { return MemoryError(err) }
