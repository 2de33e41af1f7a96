package store

import (
	"context"
	"database/sql"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

const (
	maintainInterval = time.Second
	logEvery         = 60 // one of this many failures to open the database is logged
	// A log of this size is merged into the file after quietTime without writes. At checkpointLimit
	// or checkpointRows, the next write merges it, because the rows in the log need twice its size
	// in memory, and the next start reads only about 80 MB of it per second.
	checkpointQuiet = 4 << 20
	quietTime       = 2 * time.Second
	// Each checkpoint creates a row group. If up to four adjacent groups fit into one group fewer,
	// of 122,880 rows each, DuckDB rewrites them with all their rows in memory.
	checkpointRows = 100_000
	// A smaller log is merged at this age. If it is damaged, the spool then still has its events, and
	// the files that it has replaced still exist (replacedFileGrace).
	checkpointAge = 30 * time.Minute
	patience      = time.Minute // before failing checkpoints are logged
)

// checkpointLimit returns the greatest size of the log. If memory allows, checkpointRows imported events fit in.
func (s *Store) checkpointLimit() int64 { return min(max(s.opts.MemoryLimit/8, 48<<20), 72<<20) }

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
			case !s.shutDown():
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
		s.maintain(ctx)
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

func (s *Store) shutDown() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// maintain merges the log into the file if necessary.
func (s *Store) maintain(ctx context.Context) {
	if fileSize(s.logPath()) == 0 || s.mu.LockContext(ctx) != nil {
		return
	}
	defer s.mu.Unlock()
	s.checkpoint(ctx)
}

// checkpoint merges the log into the file if necessary. This is impossible while a month file is
// being written, so failures are only logged if they last longer than writing such a file. The
// caller holds mu.
func (s *Store) checkpoint(ctx context.Context) {
	size := fileSize(s.logPath())
	large := size >= checkpointQuiet && (s.logIsFull() || time.Since(s.written) >= quietTime)
	old := size > 0 && time.Since(s.merged) >= checkpointAge
	if s.closed || s.writer == nil || !large && !old {
		return
	}

	start := time.Now()
	err := runUnlessLost(func() error { return run(ctx, s.writer, "CHECKPOINT") })
	switch now := time.Now(); {
	case err == nil:
		s.merged, s.unmerged = now, time.Time{}
		s.logged = 0
		s.metrics.checkpoint.Observe(now.Sub(start).Seconds())
		s.log.Debug("checkpoint", "elapsed", now.Sub(start), "bytes", size)
	case isFatal(err):
		s.closeWriter()
		s.log.Warn("database checkpoint failed", "err", err)
	case s.unmerged.IsZero():
		s.unmerged = now
	case now.Sub(s.unmerged) > patience:
		s.unmerged = now
		s.log.Warn("no database checkpoint for a minute; its log keeps growing", "bytes", size, "err", err)
	}
}

// Status is the state of the database.
type Status struct {
	Events         int64     // with those of expired days that wait in a file for the end of their month
	Oldest, Newest time.Time // zero without events
	Bytes          int64     // of the file and its log
	FirstDay       time.Time // with totals or events; zero without both

	// MonthFiles describes the month files. Missing counts those that are recorded but missing
	// or incomplete.
	MonthFiles struct {
		Files, Missing int
		Rows, Bytes    int64
	}
}

// Status counts the rows and files.
func (s *Store) Status(ctx context.Context) (Status, error) {
	st := Status{Bytes: s.bytes()}
	for _, f := range s.MonthFiles() {
		st.MonthFiles.Files++
		st.MonthFiles.Rows += f.Rows
		st.MonthFiles.Bytes += f.Bytes
		if f.Missing {
			st.MonthFiles.Missing++
			continue
		}
		st.Events += f.Rows
		st.cover(f.Oldest, f.Newest)
	}
	db := s.instance()
	if db == nil {
		return st, ErrUnavailable
	}
	var rows int64
	var oldest, newest *time.Time
	var firstDay sql.NullTime
	// Don't use the view, which would read all files.
	err := db.QueryRowContext(ctx, `SELECT count(*) - (SELECT count(*) FROM archive_gone), min(time), max(time),
		(SELECT min(day) FROM (`+knownDays+`)) FROM events_raw`).Scan(&rows, &oldest, &newest, &firstDay)
	if err != nil {
		return st, fmt.Errorf("count events: %w", err)
	}
	st.Events += rows
	st.FirstDay = firstDay.Time
	if oldest != nil && newest != nil {
		st.cover(*oldest, *newest)
	}
	return st, nil
}

// cover extends the range between the oldest and newest event.
func (st *Status) cover(oldest, newest time.Time) {
	if st.Oldest.IsZero() || oldest.Before(st.Oldest) {
		st.Oldest = oldest
	}
	st.Newest = timex.Latest(st.Newest, newest)
}

func (s *Store) bytes() int64 { return fileSize(s.Path()) + fileSize(s.logPath()) }

func fileSize(path string) int64 {
	st, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return st.Size()
}

// ErrDisk is the cause when a context of [Store.Disposable] ends.
var ErrDisk = fmt.Errorf("%w: stopped because the disk is almost full; free some space, or query a shorter period", ErrUnavailable)

// Disposable returns a context for repeatable work that may write large files: statements that use
// temporary files, results in files, and copies of the database. It ends with [ErrDisk] when the
// disk is nearly full, before events are rejected. The caller must call the returned function after
// the work.
func (s *Store) Disposable(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(*s.scratch.Load(), func() { cancel(ErrDisk) })
	return ctx, func() { stop(); cancel(nil) }
}

// renewScratch ends all running disposable work. New work may begin.
func (s *Store) renewScratch() {
	ctx, cancel := context.WithCancel(context.Background())
	s.scratch.Store(&ctx)
	if s.endScratch != nil {
		s.endScratch()
	}
	s.endScratch = cancel
}

// watchDisk stops queries, exports and copies if the disk is nearly full and they use a large
// part of it.
func (s *Store) watchDisk(ctx context.Context) {
	for range loop.Every(ctx, maintainInterval) {
		if !s.diskIsNearlyFull() {
			continue
		}
		if held := dirSize(s.spillDir()) + dirSize(s.ExportDir()) + dirSize(s.IncomingDir()); held >= s.opts.MinFree/4 {
			s.log.Warn("the disk is almost full; stopped queries, exports and copies that use it", "bytes", held)
			s.renewScratch()
		}
	}
}

func (s *Store) diskIsNearlyFull() bool {
	var disk syscall.Statfs_t
	err := syscall.Statfs(s.opts.Dir, &disk)
	return err == nil && int64(disk.Bavail)*int64(disk.Bsize) < 2*s.opts.MinFree
}

// dirSize returns the size of the files below a directory. It ignores files that it can't read.
func dirSize(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			size += fileSize(path)
		}
		return nil
	})
	return size
}

type metrics struct {
	rows, failures, reopened, recounted, refolded, corrected, replaced, expired, movedRows prometheus.Counter
	duration, checkpoint, rolled, moveDuration, moveCommitDuration                         prometheus.Histogram
}

func newMetrics(reg prometheus.Registerer, s *Store) *metrics {
	set := metric.NewSet("store")
	histogram := func(name, help string) prometheus.Histogram { return set.Histogram(name, help, 0.001, 3, 9) }
	m := &metrics{
		rows:      set.Counter("rows_total", "Rows stored."),
		failures:  set.Counter("write_failures_total", "Failed transactions."),
		reopened:  set.Counter("reopened_total", "Times the database was reopened after a fatal error."),
		recounted: set.Counter("recounted_rows_total", "Stored rows whose column counted was changed by a later row."),
		refolded:  set.Counter("refolded_chains_total", "Late rows that required reading earlier pulls from the database."),
		corrected: set.Counter("corrected_rows_total", "Stored rows that changed because of an exclusion, a network, a variable override or an erasure."),
		replaced:  set.Counter("replaced_rows_total", "Rows replaced by another with the same $unique_id."),
		expired:   set.Counter("expired_rows_total", "Rows dropped because they are older than --retention."),

		// In these names, "archive" refers to month files.
		movedRows:          set.Counter("archived_rows_total", "Rows written to month files."),
		moveDuration:       histogram("archive_duration_seconds", "Time to move a month of an owner's events to month files."),
		moveCommitDuration: histogram("archive_commit_duration_seconds", "Time that writes wait while rows moved to month files are deleted from the table."),
		duration:           histogram("write_duration_seconds", "Duration of committed transactions."),
		checkpoint:         histogram("checkpoint_duration_seconds", "Duration of checkpoints, during which writes wait."),
		rolled:             histogram("rollup_duration_seconds", "Time to compute the totals of a day."),
	}
	set.GaugeFunc("file_bytes", "Size of the database, including its log.", func() float64 { return float64(s.bytes()) })
	set.MustRegister(reg)
	return m
}
