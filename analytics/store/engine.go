package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// engine keeps the database open, and owns its one writer, its checkpoints and the admission of large work. It doesn't
// know what the rows mean, or what is kept in memory about them.
type engine struct {
	// Constant.
	opts    *Options
	log     *slog.Logger
	metrics *metrics
	lock    *os.File // locks the store's directory
	hooks   engineHooks

	runner runner // see admit
	mu     mutex  // admits one writer at a time; never wait for the runner while holding it

	// Replaced under mu, and read without it.
	db          atomic.Pointer[sql.DB]          // nil while not available
	fault       atomic.Pointer[error]           // why db isn't available
	instanceCtx atomic.Pointer[context.Context] // ends when db is about to be closed

	// Guarded by mu.
	writer         *sql.Conn
	cancelInstance context.CancelFunc // cancels instanceCtx
	epoch          int                // changes when the data in memory is read again, or rows expire
	dirty          bool               // the state in memory may differ from the database, and must be reloaded before use
	closed         bool
	checkpoints    checkpoints
}

// engineHooks are the functions that an [engine] calls. It holds mu during reload and finishOpen.
type engineHooks struct {
	// reload refreshes the data in memory after the database was opened or a transaction has failed.
	reload func(ctx context.Context) error
	// finishOpen runs after the database was opened and reloaded, before readers can use it.
	finishOpen func(ctx context.Context, isNew bool) error
	// onError gets the result of each statement.
	onError func(error)
}

// newEngine returns an engine whose database isn't open yet.
func newEngine(o *Options, log *slog.Logger, m *metrics, lock *os.File, hooks engineHooks) *engine {
	e := &engine{
		opts:        o,
		log:         log,
		metrics:     m,
		lock:        lock,
		hooks:       hooks,
		runner:      runner{free: o.slots()},
		mu:          make(mutex, 1),
		checkpoints: checkpoints{last: time.Now()},
	}

	unopened, cancel := context.WithCancel(context.Background())
	cancel()
	e.instanceCtx.Store(&unopened)
	return e
}

// open opens the database. The caller holds mu.
func (e *engine) open() (err error) {
	ctx := context.Background()
	defer func() {
		if !errors.Is(err, ErrVersion) { // Open adds the directory to this error
			err = fileError("open database", e.opts.databasePath(), err)
		}
		if err != nil {
			fault := fmt.Errorf("%w: %w", ErrUnavailable, err)
			e.fault.Store(&fault)
		}
	}()

	for _, d := range []string{e.opts.spillDir(), e.opts.exportDir()} {
		if err := emptyDir(d); err != nil {
			return fmt.Errorf("remove temporary files: %w", err)
		}
	}
	_, statErr := os.Stat(e.opts.databasePath())
	isNew := errors.Is(statErr, fs.ErrNotExist)

	db, err := e.connectOrRepair(ctx)
	if err != nil {
		return err
	}
	db.SetMaxOpenConns(64)
	db.SetMaxIdleConns(8)
	defer func() {
		if err != nil {
			err = errors.Join(err, runUnlessLost(db.Close))
		}
	}()

	if err := runUnlessLost(func() error { return migrate(ctx, db, e.log) }); err != nil {
		return err
	}

	writer, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	e.writer = writer

	if err := runUnlessLost(func() error { return e.hooks.reload(ctx) }); err != nil {
		return errors.Join(err, runUnlessLost(writer.Close))
	}
	if err := e.hooks.finishOpen(ctx, isNew); err != nil {
		return errors.Join(err, runUnlessLost(writer.Close))
	}

	instanceCtx, cancel := context.WithCancel(ctx)
	e.instanceCtx.Store(&instanceCtx)
	e.cancelInstance = cancel
	e.db.Store(db)
	return nil
}

// ensureOpen reopens the database if necessary. After other failures, it replaces the writer's connection
// and refreshes the data in memory.
func (e *engine) ensureOpen(ctx context.Context) (err error) {
	if e.closed {
		return ErrUnavailable
	}
	if err := lostErr(); err != nil {
		return err
	}
	if e.db.Load() == nil || e.writer == nil {
		return e.reopen(ctx)
	}
	if !e.dirty {
		return nil
	}

	discard(ctx, e.writer) // the failure may have left the connection in a transaction
	e.writer, err = e.db.Load().Conn(context.WithoutCancel(ctx))
	if err != nil {
		return e.reopen(ctx)
	}

	if err := e.hooks.reload(ctx); err != nil {
		if isFatal(err) {
			e.closeWriter()
		}
		return fileError("reload database", e.opts.databasePath(), err)
	}
	e.dirty = false
	return nil
}

// reopen replaces an instance that a fatal error has made unusable.
func (e *engine) reopen(ctx context.Context) error {
	if e.closed {
		return ErrUnavailable
	}

	failed := e.db.Swap(nil)
	if failed != nil {
		e.metrics.reopened.Inc()
		e.log.Error("fatal database error; reopening the event database")
		if err := runUnlessLost(func() error { return e.closeInstance(ctx, failed) }); err != nil {
			e.log.Warn("cannot close the failed event database", "err", err)
		}
	}

	if err := e.open(); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	e.dirty = false
	return nil
}

// install closes the database, lets the callback replace its file, and opens whichever file is there afterwards. The caller holds mu.
func (e *engine) install(ctx context.Context, replace func() error) error {
	db := e.db.Swap(nil)
	if db != nil {
		if err := e.closeInstance(ctx, db); err != nil {
			return errors.Join(err, e.reopen(ctx))
		}
	}

	replaceErr := replace()

	e.dirty = true
	if err := e.open(); err != nil {
		return errors.Join(replaceErr, err)
	}
	e.dirty = false
	return replaceErr
}

// close closes the database permanently, and unlocks its directory.
func (e *engine) close(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return nil
	}
	e.closed = true

	var err error
	db := e.db.Swap(nil)
	if db != nil && lostErr() == nil {
		err = runUnlessLost(func() error { return e.closeInstance(ctx, db) })
	}
	return errors.Join(err, e.lock.Close())
}

// closeInstance waits for running queries, and closes db. While any connection is open, opening the same file again would return
// the old instance, even if it has failed.
func (e *engine) closeInstance(ctx context.Context, db *sql.DB) error {
	e.cancelInstance()

	var errs []error
	if e.writer != nil {
		// A write that was interrupted has already closed the connection.
		if err := e.writer.Close(); !errors.Is(err, sql.ErrConnDone) {
			errs = append(errs, err)
		}
		e.writer = nil
	}

	if err := loop.Until(ctx, 5*time.Millisecond, func() bool { return db.Stats().InUse == 0 }); err != nil {
		errs = append(errs, fmt.Errorf("queries still running (%d): %w", db.Stats().InUse, err))
	}
	return fileError("close database", e.opts.databasePath(), errors.Join(append(errs, db.Close())...))
}

// closeWriter drops the writer's connection. The next write reopens the database.
func (e *engine) closeWriter() {
	if e.writer != nil {
		_ = runUnlessLost(e.writer.Close) // the database is unusable anyway
		e.writer = nil
	}
}

func (e *engine) isClosed() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.closed
}

// instance returns the open database, or nil.
func (e *engine) instance() *sql.DB {
	if lostErr() != nil {
		return nil
	}
	return e.db.Load()
}

// err returns the reason why the database isn't available, or nil.
func (e *engine) err() error {
	if err := lostErr(); err != nil {
		return err
	}
	if e.db.Load() != nil {
		return nil
	}

	fault := e.fault.Load()
	if fault == nil {
		return ErrUnavailable
	}
	return *fault
}

func emptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}
