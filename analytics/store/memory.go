package store

import (
	"cmp"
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

// heavySlots is the number of statements that [Store.Heavy] runs at once.
func (o Options) heavySlots() int64 { return max(1, o.MemoryLimit/100_000_000) }

// Heavy runs a statement that may need much memory. Where there is little, it first waits for
// others of this kind, because they would fail together.
func (s *Store) Heavy(ctx context.Context, statement func() error) error {
	return s.withHeavySlots(ctx, 1, statement)
}

func (s *Store) withHeavySlots(ctx context.Context, slots int64, work func() error) error {
	if err := s.awaitHeavySlots(ctx, slots); err != nil {
		return err
	}
	defer s.heavy.Release(slots)
	return work()
}

// awaitHeavySlots takes slots. It doesn't wait for them while the database is closing. Closing holds mu and waits for
// the caller's connection, and the holder of a slot may be waiting for mu.
func (s *Store) awaitHeavySlots(ctx context.Context, slots int64) error {
	if s.heavy.TryAcquire(slots) {
		return nil
	}

	instanceCtx := s.instanceCtx.Load()
	if instanceCtx == nil {
		return ErrUnavailable
	}
	waiting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(*instanceCtx, func() { cancel(ErrUnavailable) })
	defer stop()

	if err := s.heavy.Acquire(waiting, slots); err != nil {
		return cmp.Or(ctx.Err(), context.Cause(waiting))
	}
	return nil
}

// bulkSlots is the number of jobs that [Store.inBulk] runs at once.
func (o Options) bulkSlots() int64 { return max(1, o.MemoryLimit/500_000_000) }

// inBulk runs one of the store's own large jobs: writing a database or a Parquet file, or recounting a day. Rollups take
// a slot too. With 256 MB, two of them can fail together, so they take turns. These slots aren't those of [Store.Heavy],
// so that queries needn't wait for a snapshot.
func (s *Store) inBulk(ctx context.Context, work func() error) error {
	if err := s.bulk.LockContext(ctx); err != nil {
		return err
	}
	defer s.bulk.Unlock()
	return work()
}

// repeatAlone runs work. If it runs out of memory, it is retried with all slots of [Store.Heavy] held. When one
// query takes all memory, DuckDB fails whichever statement asks for more next.
func (s *Store) repeatAlone(ctx context.Context, work func() error) error {
	err := work()
	if !errors.Is(MemoryError(err), report.ErrMemory) {
		return err
	}

	s.log.Info("a copy of the event database ran out of memory; repeating it while queries and exports wait")
	return s.withHeavySlots(ctx, s.opts.heavySlots(), work)
}
