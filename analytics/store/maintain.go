package store

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

const (
	maintainInterval = time.Second
	logEvery         = 60 // while the database fails to open, one in this many attempts is logged
)

// Serve maintains the database until ctx ends. Writes work without it.
func (s *Store) Serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() { s.runJudge(ctx) })
	background.Go(func() { s.watchDisk(ctx) })
	background.Go(func() { s.engine.makeCheckpoints(ctx) })
	background.Go(func() { s.watchFiles(ctx) })
	defer background.Wait()
	defer cancel()

	// Start moving old rows only after upgradeRows has run. Recounting rows that were just moved would take them out of their
	// month files again, which is slow and takes much memory.
	beginWithOldRows := sync.OnceFunc(func() { background.Go(func() { s.maintainOldRows(ctx) }) })

	failures := 0 // consecutive failures to open the database
	var upgraded upgradeState
	for range loop.Every(ctx, maintainInterval) {
		if err := s.opts.reach("maintain"); err != nil {
			return err
		}
		if err := lostErr(); err != nil {
			s.log.Error("the event database has failed; this node no longer stores or reports events", "err", err)
			<-ctx.Done()
			return ctx.Err()
		}

		failures = s.engine.retryOpen(ctx, failures)
		if failures > 0 || s.engine.instance() == nil {
			continue
		}

		s.upgradeRows(ctx, &upgraded)
		beginWithOldRows()
		s.catchUp(ctx)
	}
	return ctx.Err()
}

// retryOpen reopens or reloads the database after a failure, so that readers needn't wait for the next write to do it. It returns
// the new number of consecutive failures.
func (e *engine) retryOpen(ctx context.Context, failures int) int {
	e.mu.Lock()
	wasOpen := e.instance() != nil
	err := e.ensureOpen(ctx)
	e.mu.Unlock()

	if err == nil {
		if !wasOpen {
			e.log.Info("event database opened again")
		}
		return 0
	}
	if e.isClosed() {
		return failures
	}

	if failures%logEvery == 0 {
		e.log.Error("cannot open the event database; retrying", "err", err)
	}
	return failures + 1
}

// upgradeState records which steps of [Store.upgradeRows] have succeeded for an instance of the database.
type upgradeState struct {
	db                *sql.DB
	reread, recounted bool
}

// upgradeRows stores the events that the previous release set aside, and recounts the pulls of 0.1.0. It does so again whenever the
// database was reopened, because the file may have been replaced by another node's copy.
func (s *Store) upgradeRows(ctx context.Context, done *upgradeState) {
	db := s.engine.instance()
	if db != done.db {
		*done = upgradeState{db: db}
	}

	if !done.reread {
		events, err := s.Reread(ctx)
		done.reread = err == nil
		switch {
		case err != nil && ctx.Err() == nil:
			s.log.Warn("cannot read events of a newer version; retrying", "err", err)
		case events > 0:
			s.log.Info("stored events that an older version had set aside", "events", events)
		}
	}

	if !done.recounted {
		pulls, err := s.RecountPulls(ctx)
		done.recounted = err == nil
		switch {
		case err != nil && ctx.Err() == nil:
			s.log.Warn("cannot recount pulls that an older version stored; retrying", "err", err)
		case pulls > 0:
			s.log.Info("recounted pulls that an older version stored", "corrected", pulls)
		}
	}
}

// catchUp rolls up all days and months that are due.
func (s *Store) catchUp(ctx context.Context) {
	for ctx.Err() == nil {
		rolledDays, err := s.roll(ctx, time.Now(), quietTime)
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot compute the totals of a day; retrying", "err", err)
		}

		rolledMonth, err := s.RollMonth(ctx, time.Now())
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot compute the totals of a month; retrying", "err", err)
		}

		if !rolledDays && !rolledMonth {
			return
		}
	}
}

// oldRowsInterval is how often to check for old rows.
const oldRowsInterval = time.Minute

// maintainOldRows moves old months to files, and deletes expired rows and erased values. It runs concurrently with the rest
// of Serve, because a move takes a while.
func (s *Store) maintainOldRows(ctx context.Context) {
	var pause time.Duration
	var filled *sql.DB // the instance for which fillDownloadSources and fillDigests have succeeded
	for loop.Sleep(ctx, pause) == nil {
		// Complete older totals before anything expires, because that needs their rows.
		db := s.engine.instance()
		if db != filled {
			if err := errors.Join(s.fillDownloadSources(ctx), s.fillDigests(ctx)); err == nil {
				filled = db
			} else if ctx.Err() == nil {
				s.log.Warn("cannot add the sources and digests of downloads to older totals; retrying", "err", err)
			}
		}

		now := time.Now()
		if _, err := s.Expire(ctx, now); err != nil && ctx.Err() == nil {
			s.log.Warn("cannot delete events older than --retention; retrying", "err", err)
		}
		if _, err := s.Scrub(ctx, now); err != nil && ctx.Err() == nil {
			s.log.Warn("cannot remove erased values from the event database; retrying", "err", err)
		}

		pause = oldRowsInterval
		now, err := s.opts.Clock(now)
		if err != nil {
			continue // with a wrong clock, the current month might be moved, and then rewritten again and again
		}

		moved, err := s.MoveMonth(ctx, now)
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot move old events to month files; retrying", "err", err)
		}
		if moved && err == nil {
			pause = maintainInterval // more months may be due
		}
	}
}
