// Package store stores events as rows of a DuckDB database, exactly once: rows and their
// position in the stream are written in one transaction. Package report interprets the rows,
// and package sql decides which of them can be queried with SQL.
//
// Two decisions depend on other rows. They are made here, and don't depend on the order of arrival: which rows of a pull are
// counted (pulls.go), and which of several events with the same unique ID is kept (unique.go). Other decisions depend on the
// catalog, and are made again when it changes (corrections_rules.go).
package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

var (
	// ErrUnavailable is returned while the database is closed or can't be opened. The store keeps
	// trying to open it.
	ErrUnavailable = errors.New("the event database is not available")
	// ErrVersion is returned by Open for a database of a newer version.
	ErrVersion = errors.New("the event database was written by a newer version")
)

// Store is the database of one node. Only one process can open it at a time. Writes are
// sequential; reads are concurrent with them.
type Store struct {
	// Set by Open, and constant afterwards.
	opts    Options
	log     *slog.Logger
	metrics *metrics
	started time.Time

	engine *engine     // the database, and mu, the lock of its one writer
	folder monthFolder // the month files

	names atomic.Pointer[report.Names] // nil before the first opening. Replaced under engine.mu, and read without it

	// Owned by writes (write.go). Guarded by engine.mu.
	offsets       map[stream]uint64
	pulls         *recentPulls
	subjects      subjects
	companies     companies
	tags          knownTags
	loggedExpired bool // dropped rows are logged once after each start

	// Owned by runJob (jobs.go). Guarded by engine.mu.
	running runningJobs

	// Owned by rollups (rollup.go). Guarded by engine.mu.
	days days
	pace pace

	// Owned by moves to month files (monthfiles_move.go). Guarded by engine.mu.
	monthWrites map[int64]time.Time // when each month was last written to

	// Owned by corrections (corrections_rules.go, corrections_scrub.go).
	judging   judging
	lastScrub time.Time // time of the last attempt; guarded by rewriteSlot

	// Owned by Identify (names.go). It guards its own state.
	identities identities

	// Owned by HoldRows (retention_months.go).
	holding     atomic.Bool
	holdDecided atomic.Bool // HoldRows was called since the start

	archived atomic.Pointer[bool] // replaces opts.HasArchive unless it is nil

	// Owned by watchDisk (disk.go).
	disposableCtx    atomic.Pointer[context.Context] // see Disposable
	cancelDisposable context.CancelFunc
}

// stream is one incarnation of one node's stream.
type stream struct {
	node        string
	incarnation [16]byte
}

// Open opens or creates the database in o.Dir and upgrades its schema. If the database can't be
// opened now, for example because the disk is full, Open returns no error. The store is then
// unavailable, and [Store.Serve] and each write try again. If another process uses the directory,
// or the database has a newer version, Open returns an error.
func Open(o Options) (*Store, error) {
	tuneAllocators()
	o.setDefaults()
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	o.Dir = dir
	if err := checkFolders(dir); err != nil {
		return nil, fmt.Errorf("open store %q: %w", dir, err)
	}

	s := newStore(o)
	for _, d := range []string{o.Dir, s.opts.spillDir(), s.ExportDir(), s.MonthFilesDir()} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, fmt.Errorf("open store: %w", err)
		}
	}

	// DuckDB's lock doesn't prevent this process from opening the file twice.
	lock, err := durable.Lock(filepath.Join(o.Dir, "lock"))
	if err != nil {
		return nil, fileError("open store", o.Dir, err)
	}

	s.metrics = newMetrics(o.Registerer, s)
	s.engine = newEngine(&s.opts, s.log, s.metrics, lock, engineHooks{
		reload:     s.reload,
		finishOpen: s.finishOpen,
		onError:    s.folder.watch.noteFailure,
	})

	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	err = s.engine.open()
	if errors.Is(err, ErrVersion) {
		return nil, errors.Join(fmt.Errorf("open store %q: %w", o.Dir, err), lock.Close())
	}
	if err != nil {
		s.log.Error("cannot open the event database; retrying", "err", err)
	}
	return s, nil
}

// newStore returns a store that has no metrics and no engine yet.
func newStore(o Options) *Store {
	s := &Store{
		opts:        o,
		log:         o.Logger.With("component", "store"),
		started:     time.Now(),
		running:     runningJobs{},
		pace:        pace{attempts: map[int64]attempt{}, rows: o.RollRows},
		monthWrites: map[int64]time.Time{},
		judging:     judging{wake: make(chan struct{}, 1)},
	}

	s.folder = monthFolder{opts: &s.opts, log: s.log, watch: openFileWatch(o.Dir, s.log)}

	_, err := os.Stat(filepath.Join(o.Dir, HoldFile))
	s.holding.Store(err == nil)

	s.restartDisposable()
	return s
}

// DatabaseFile is the name of the database in [Options.Dir].
const DatabaseFile = "events.duckdb"

// Path returns the path of the database file.
func (s *Store) Path() string { return s.opts.databasePath() }

// ExportDir returns the only directory to which statements may write files, such as results in
// Parquet. It is emptied at each start.
func (s *Store) ExportDir() string { return s.opts.exportDir() }

// Close closes the database. It merges the write-ahead log into the file, so that the next start is
// fast.
func (s *Store) Close(ctx context.Context) error { return s.engine.close(ctx) }

// QueryContext runs a query. It doesn't check the statement. For statements of users, use package
// sql.
func (s *Store) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	db := s.engine.instance()
	if db == nil {
		return nil, ErrUnavailable
	}
	return db.QueryContext(ctx, query, args...)
}

// Conn returns a connection for reads, with current names in its views. The caller must close it.
func (s *Store) Conn(ctx context.Context) (*sql.Conn, error) {
	s.refreshNames(ctx)
	db := s.engine.instance()
	if db == nil {
		return nil, ErrUnavailable
	}
	return db.Conn(ctx)
}

// Err returns the reason why the store can't be used now, or nil.
func (s *Store) Err() error { return s.engine.err() }

// reload refreshes the data in memory from the database.
func (s *Store) reload(ctx context.Context) (err error) {
	if err := s.readOffsets(ctx); err != nil {
		return fmt.Errorf("read positions: %w", err)
	}
	s.engine.epoch++

	// The month files come first, because the other steps read their views.
	files, err := readMonthFiles(ctx, s.engine.writer)
	if err != nil {
		return fmt.Errorf("read the list of month files: %w", err)
	}
	if err := s.folder.recoverInstall(files); err != nil {
		return fmt.Errorf("clean up after an interrupted restore: %w", err)
	}
	s.folder.markMissing(ctx, files)
	if err := s.folder.makeViews(ctx, s.engine.writer, files); err != nil {
		return err
	}

	if err := s.readNames(ctx); err != nil {
		return err
	}
	if err := s.completeUniques(ctx); err != nil {
		return fmt.Errorf("list unique ids: %w", err)
	}

	s.days, err = readDays(ctx, s.engine.writer)
	if err != nil {
		return fmt.Errorf("read rollups: %w", err)
	}

	if err := s.readCompanies(ctx); err != nil {
		return fmt.Errorf("read the names of companies: %w", err)
	}
	s.tags, err = readKnownTags(ctx, s.engine.writer)
	if err != nil {
		return fmt.Errorf("read the tags of images: %w", err)
	}
	if err := s.judging.read(ctx, s.engine.writer); err != nil {
		return err
	}

	s.pulls, err = s.loadRecentPulls(ctx)
	return err
}

// finishOpen prepares a database for readers after it was opened and read. The caller holds mu.
func (s *Store) finishOpen(ctx context.Context, isNew bool) error {
	if err := runUnlessLost(func() error { return makeReportViews(ctx, s.engine.writer, s.names.Load()) }); err != nil {
		return err
	}
	if err := s.folder.removeUnrecorded(s.folder.monthFiles.Load(), isNew); err != nil {
		return err
	}

	s.identities.updateAll() // the file may be a copy from another node
	return nil
}

func (s *Store) readOffsets(ctx context.Context) error {
	s.offsets = map[stream]uint64{}
	return each(ctx, s.engine.writer, `SELECT node, incarnation, sequence FROM offsets`, func(rows *sql.Rows) error {
		var node string
		var incarnation duckdb.UUID
		var sequence uint64
		err := rows.Scan(&node, &incarnation, &sequence)
		s.offsets[stream{node, incarnation}] = sequence
		return err
	})
}

// Offsets returns the last stored sequence of each incarnation of a node's
// stream.
func (s *Store) Offsets(ctx context.Context, node string) (map[[16]byte]uint64, error) {
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if err := s.engine.ensureOpen(ctx); err != nil {
		return nil, err
	}

	offsets := map[[16]byte]uint64{}
	for key, sequence := range s.offsets {
		if key.node == node {
			offsets[key.incarnation] = sequence
		}
	}
	return offsets, nil
}
