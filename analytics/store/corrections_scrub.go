package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// DuckDB leaves deleted rows in its file, and doesn't overwrite the blocks that it frees. So after a variable was erased,
// the tables are copied to a new file.

// scrubDelay is the time between the last erasure and the copy. It leaves time to recompute the totals of the affected days, which
// may contain erased values as versions or pages.
const scrubDelay = time.Hour

const (
	// scrubIdleTimeout is how long a scrub waits for a moment without readers, both to make the copy and to install it. Closing
	// the database would otherwise wait for running queries, and no new query could begin meanwhile.
	scrubIdleTimeout = 5 * time.Second
	// scrubPause is the minimum time between two attempts, because writes wait during each copy, even if it isn't installed.
	scrubPause = 30 * time.Minute
)

var errBusy = errors.New("a query or an export is still running")

// noteErasure records that files must be written again, after a pass has erased variables.
//
// A pass doesn't see the rows of expired days, which stay in their month file until the whole month has expired. So each such file
// gets an entry in archive_gone for the nonexistent row -1. Any entry there makes [Store.MoveMonth] rewrite the file, and the
// rewrite drops expired rows.
func noteErasure(ctx context.Context, tx *sql.Tx) error {
	_, err := tx.ExecContext(ctx, `INSERT INTO erased VALUES (?)`, time.Now().UTC())
	if err != nil {
		return err
	}
	return run(ctx, tx, `INSERT INTO archive_gone SELECT file, -1 FROM archive_files ANTI JOIN archive_gone USING (file)
		WHERE EXISTS (FROM rolled_days WHERE expired AND day BETWEEN oldest::DATE AND newest::DATE)`)
}

// Scrub replaces the file of the database if it may contain erased values. Writes wait meanwhile. It returns false if there was
// nothing to do at the given time. [Store.Serve] calls it.
func (s *Store) Scrub(ctx context.Context, now time.Time) (scrubbed bool, err error) {
	db := s.engine.instance()
	if db == nil {
		return false, nil
	}

	var last sql.NullTime
	if err := db.QueryRowContext(ctx, `SELECT max(time) FROM erased`).Scan(&last); err != nil {
		return false, fmt.Errorf("look for erasures: %w", err)
	}
	if !last.Valid || now.Sub(last.Time).Abs() < scrubDelay { // the clock may have been ahead
		return false, nil
	}

	err = s.engine.admit(ctx, needsRewrite, func() (err error) {
		scrubbed, err = s.scrub(ctx, db, now)
		return err
	})
	return scrubbed, err
}

func (s *Store) scrub(ctx context.Context, db *sql.DB, now time.Time) (scrubbed bool, err error) {
	if now.Sub(s.lastScrub).Abs() < scrubPause {
		return false, nil
	}
	isIdle := s.engine.awaitNoReaders(ctx, db, 0)
	if !isIdle {
		return false, nil
	}
	s.lastScrub = now

	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if !s.engine.writerIsReady() || s.engine.instance() != db {
		return false, nil
	}

	// This copy takes no bulk slot, because a job that holds the slot may be waiting for mu.
	copying, done := s.Disposable(ctx)
	defer done()
	path, err := s.engine.writeDatabase(copying, func(conn *sql.Conn, to string) error {
		if err := copyTables(copying, conn, to); err != nil {
			return err
		}
		return run(copying, conn, "DELETE FROM "+to+".erased")
	})
	if err != nil {
		return false, fmt.Errorf("copy the database without erased values: %w", errors.Join(err, context.Cause(copying)))
	}

	err = errBusy
	isIdle = s.engine.awaitNoReaders(ctx, db, 1) // the one expected file is the copy
	if isIdle {
		err = s.engine.install(ctx, func() error { return renameDatabase(path, s.opts.Dir) })
	}
	if err != nil {
		return false, errors.Join(fmt.Errorf("replace the database by a copy without erased values: %w", err), removeDatabase(path))
	}

	s.log.Info("rewrote the event database without erased values")
	return true, nil
}

// awaitNoReaders waits until only the writer uses a connection, and [Store.ExportDir] contains at most ownFiles files. Any further
// file is still being sent, and reopening the database would delete it. awaitNoReaders returns false after scrubIdleTimeout.
func (e *engine) awaitNoReaders(ctx context.Context, db *sql.DB, ownFiles int) bool {
	ctx, cancel := context.WithTimeout(ctx, scrubIdleTimeout)
	defer cancel()

	err := loop.Until(ctx, 5*time.Millisecond, func() bool {
		files, err := os.ReadDir(e.opts.exportDir())
		return err == nil && len(files) <= ownFiles && db.Stats().InUse <= 1
	})
	return err == nil
}
