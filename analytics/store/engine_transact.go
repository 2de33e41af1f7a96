package store

import (
	"context"
	"database/sql"
	"fmt"
)

// writerIsReady reports whether the writer's connection can be used without [engine.ensureOpen]. The caller holds mu.
func (e *engine) writerIsReady() bool { return !e.closed && !e.dirty && e.writer != nil }

// isReady reports whether the database is available and its writer is ready. The caller holds mu.
func (e *engine) isReady() bool { return e.writerIsReady() && e.instance() != nil }

// isCurrent reports whether work that began in the given epoch may still commit. The caller holds mu.
func (e *engine) isCurrent(epoch int) bool { return e.writerIsReady() && e.epoch == epoch }

// transact changes the database in a transaction of the writer, and then calls the function "remember" to make the same change in
// memory. After an error or a panic, the database and memory may differ, so the engine stays marked as dirty. The caller holds mu.
func (e *engine) transact(ctx context.Context, change func(tx *sql.Tx) error, remember func()) (err error) {
	e.dirty = true
	defer func() {
		if isFatal(err) {
			e.closeWriter()
		}
	}()

	tx, err := e.writer.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	committing := false
	defer func() {
		if !committing {
			_ = tx.Rollback() // the first error is more useful
		}
	}()

	if err := change(tx); err != nil {
		return err
	}

	committing = true
	if err := runUnlessLost(tx.Commit); err != nil {
		return fmt.Errorf("commit: %w", err)
	}

	remember()
	e.dirty = false
	return nil
}

// commitJob commits the transaction of a job. The caller holds mu.
func (e *engine) commitJob(ctx context.Context, conn *sql.Conn) error {
	err := runUnlessLost(func() error { return run(ctx, conn, "COMMIT") })
	if err != nil {
		e.dirty = true // the commit may have succeeded, so read the state again
	}
	return err
}

// inTransaction runs f in a transaction on a separate connection. A failure can then leave only that connection unusable, and the
// caller can still detach a database through its own connection.
func (e *engine) inTransaction(ctx context.Context, f func(conn *sql.Conn) error) error {
	db := e.instance()
	if db == nil {
		return ErrUnavailable
	}

	conn, err := begin(ctx, db, "BEGIN")
	if err != nil {
		return err
	}
	defer discard(ctx, conn)

	if err := f(conn); err != nil {
		return err
	}
	return run(context.WithoutCancel(ctx), conn, "COMMIT")
}
