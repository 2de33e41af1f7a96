package store

import (
	"cmp"
	"log/slog"
	"path/filepath"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/analytics/store/clock"
)

// Options of a [Store]. Zero values take the defaults.
type Options struct {
	Dir string // used only by this store; created if missing
	ID  string // see [lookup.Records.Database]

	// MemoryLimit is the memory that all statements share, in bytes; default 1 GiB. A
	// statement that needs more writes temporary files, or fails.
	MemoryLimit int64
	// Threads is the number of DuckDB's threads; default one per processor, but at most one for
	// each 100 MB of MemoryLimit, because each thread needs buffers.
	Threads int
	// Horizon is how far back pulls are kept in memory; default 10 minutes. For an older row, the surrounding pulls are read from
	// the database.
	Horizon time.Duration

	// Retention is how long rows are kept. Zero means forever. Rollups are never deleted.
	Retention time.Duration
	// CurrentRetention, if not nil, is used instead of Retention. It lets the retention change while the store is open.
	CurrentRetention func() time.Duration
	// HasArchive is true if the node has an archive that may call [Store.HoldRows]. [Store.SetHasArchive] changes it.
	HasArchive bool
	// Clustered reports whether other nodes may have recorded events while this node was down. Nil means that there are no other nodes.
	Clustered func() bool
	// OnImport is called when all events of a finished import are stored. It must not block, and may be nil.
	OnImport func(finished time.Time)
	// Clock returns the time by which rows expire and move to files, or an error while the clock
	// may be wrong. The default trusts the clock unless it changes by days.
	Clock func(now time.Time) (time.Time, error)
	// MonthsInDatabase is the number of full months, besides the current one, that stay in the
	// table before they move to month files. The default is 2; negative means all.
	MonthsInDatabase int
	// FileRows is the approximate number of rows in a month file. A file's rows are sorted in memory, so the default is one row
	// for each 2 kB of MemoryLimit, but at most 1 million.
	FileRows int64
	// RollRows limits the rows of days that are rolled up together. The default is one row for each 2 kB of MemoryLimit, but at
	// most 1 million. A day with more rows is rolled up alone.
	RollRows int64
	// JudgeRows is the approximate number of stored rows that one transaction judges again, while new
	// events wait; default 20,000.
	JudgeRows int64

	// MinFree is the disk space in bytes that the spool leaves free; default 256 MiB. Disposable
	// work ends when less than twice as much is left.
	MinFree int64

	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics

	// Fault is called at named steps, for tests that make them fail. It may be nil.
	Fault func(step string) error
}

func (o *Options) setDefaults() {
	o.MemoryLimit = cmp.Or(o.MemoryLimit, 1<<30)
	o.Threads = cmp.Or(o.Threads, max(1, min(runtime.GOMAXPROCS(0), int(o.MemoryLimit/100_000_000))))
	o.MonthsInDatabase = cmp.Or(o.MonthsInDatabase, 2)
	o.FileRows = cmp.Or(o.FileRows, min(1_000_000, o.MemoryLimit/2000))
	o.RollRows = cmp.Or(o.RollRows, min(1_000_000, o.MemoryLimit/2000))
	o.JudgeRows = cmp.Or(o.JudgeRows, 20_000)
	o.MinFree = cmp.Or(o.MinFree, 256<<20)
	o.Horizon = cmp.Or(o.Horizon, 10*time.Minute)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Clock == nil {
		o.Clock = clock.Open(clock.Options{Logger: o.Logger}).Time
	}
}

func (o *Options) databasePath() string { return filepath.Join(o.Dir, DatabaseFile) }

func (o *Options) exportDir() string { return filepath.Join(o.Dir, "export") }

func (o *Options) monthFilesDir() string { return filepath.Join(o.Dir, monthFilesFolder) }

func (o *Options) incomingDir() string { return filepath.Join(o.Dir, IncomingFolder) }

func (o *Options) spillDir() string { return filepath.Join(o.Dir, "spill") }

func (o *Options) logPath() string { return o.databasePath() + ".wal" }

// reach passes the name of a step to [Options.Fault], if that is set.
func (o *Options) reach(step string) error {
	if o.Fault == nil {
		return nil
	}
	return o.Fault(step)
}
