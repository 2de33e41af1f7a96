package store

import (
	"context"
	"database/sql"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

const (
	maintainInterval = time.Second
	logEvery         = 60 // one of this many failures to open the database is logged
)

// Serve maintains the database until ctx ends. Writes work without it.
func (s *Store) Serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() { s.maintainOldRows(ctx) })
	background.Go(func() { s.runJudge(ctx) })
	background.Go(func() { s.watchDisk(ctx) })
	defer background.Wait()
	defer cancel()
	failures := 0 // to open the database
	reread, recounted := false, false
	var checked *sql.DB // a copy of another node's database must be checked, too
	for range loop.Every(ctx, maintainInterval) {
		if err := s.reach("maintain"); err != nil {
			return err
		}
		if err := lostErr(); err != nil {
			s.log.Error("the event database has failed; this node no longer stores or reports events", "err", err)
			<-ctx.Done()
			return ctx.Err()
		}
		if s.instance() == nil {
			s.mu.Lock()
			err := s.ensureOpen(ctx)
			s.mu.Unlock()
			switch {
			case err == nil:
				s.log.Info("event database opened again")
				failures = 0
			case !s.isClosed():
				if failures%logEvery == 0 {
					s.log.Error("cannot open the event database; retrying", "err", err)
				}
				failures++
			}
			continue
		}
		if db := s.instance(); db != checked {
			reread, recounted, checked = false, false, db
		}
		if !reread {
			events, err := s.Reread(ctx)
			switch reread = err == nil; {
			case err != nil && ctx.Err() == nil:
				s.log.Warn("cannot read events of a newer version; retrying", "err", err)
			case events > 0:
				s.log.Info("stored events that an older version had set aside", "events", events)
			}
		}
		if !recounted {
			pulls, err := s.RecountPulls(ctx)
			switch recounted = err == nil; {
			case err != nil && ctx.Err() == nil:
				s.log.Warn("cannot recount pulls that an older version stored; retrying", "err", err)
			case pulls > 0:
				s.log.Info("recounted pulls that an older version stored", "corrected", pulls)
			}
		}
		s.catchUp(ctx)
	}
	return ctx.Err()
}

// catchUp rolls up all days and months that are due, with checkpoints in between.
func (s *Store) catchUp(ctx context.Context) {
	for more := true; more && ctx.Err() == nil; {
		s.checkpointIfDue(ctx)
		days, err := s.roll(ctx, time.Now(), quietTime)
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot compute the totals of a day; retrying", "err", err)
		}
		month, err := s.RollMonth(ctx, time.Now())
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot compute the totals of a month; retrying", "err", err)
		}
		more = days || month
	}
}

// keepInterval is how often to check for old rows.
const keepInterval = time.Minute

// maintainOldRows moves old months to files, and deletes expired rows and erased values. It runs concurrently with the rest
// of Serve, because a move takes a while.
func (s *Store) maintainOldRows(ctx context.Context) {
	for pause := maintainInterval; loop.Sleep(ctx, pause) == nil; {
		now := time.Now()
		if _, err := s.Expire(ctx, now); err != nil && ctx.Err() == nil {
			s.log.Warn("cannot delete events older than --retention; retrying", "err", err)
		}
		if _, err := s.Scrub(ctx, now); err != nil && ctx.Err() == nil {
			s.log.Warn("cannot remove erased values from the event database; retrying", "err", err)
		}
		moved := false
		now, err := s.opts.Clock(now)
		if err == nil { // otherwise this month might be moved, and then rewritten again and again
			if moved, err = s.MoveMonth(ctx, now); err != nil && ctx.Err() == nil {
				s.log.Warn("cannot move old events to month files; retrying", "err", err)
			}
		}
		pause = keepInterval
		if moved && err == nil {
			pause = maintainInterval
		}
	}
}

func (s *Store) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}
