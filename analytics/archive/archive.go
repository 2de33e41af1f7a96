package archive

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/metric"
)

const (
	archiveInterval = recentInterval
	archiveRetry    = 5 * time.Minute
	// firstRetry is the pause after a first failed round. Most causes are temporary: events moved to month files during the
	// round, or the database was replaced.
	firstRetry = 10 * time.Second
)

// Store is the source of the events that an archive copies. *store.Store implements it.
type Store interface {
	MonthFilesDir() string
	MonthFiles() []store.MonthFile
	VerifyFile(ctx context.Context, path, listed string) error
	HealFile(ctx context.Context, path string, fetch func(io.Writer) error) error
	// RecentDays returns, for each owner, the days whose events are in no month file yet. WriteDay writes the events of one
	// such day to a file in ExportDir.
	RecentDays(ctx context.Context) ([]store.Day, error)
	WriteDay(ctx context.Context, day store.Day, file string) (rows int64, err error)
	ExportDir() string

	Positions(ctx context.Context) ([]store.Position, error)
	TotalsStamp(ctx context.Context) (string, error)
	WriteTotals(ctx context.Context) (path string, err error)
	Summary(ctx context.Context) (status.Summary, error)
	CurrentNames(ctx context.Context) (map[report.Subject]report.Subject, error)

	// The methods below make the store hold old rows until the archive has sealed them; see seal.go.
	HoldRows(hold bool) error
	HoldFor(archive string) error
	HeldFor() (archive string, err error)
	ExpiredPeriods() (list []store.Period, ok bool)
	DayTotals(ctx context.Context, before time.Time) ([]store.DayTotal, error)
	MonthHasExpired(month time.Time) bool
	FinalMonths(ctx context.Context, now time.Time) ([]store.FinalMonth, error)
	ExpireMonth(ctx context.Context, m store.FinalMonth, now time.Time) error
}

// Options configure an [Archive].
type Options struct {
	Destination Destination
	Place       string // identifies Destination across restarts; see [Place]
	BucketURL   string // set if Destination is a [Bucket]; rounds then record its [Leftover]
	Node        string // ID of the node that writes the archive
	Database    string // [DatabaseID] of the store
	Dir         string // the store's directory, which may contain a [Succession]
	Store       Store
	Retention   *retention.Keeper

	Now func() time.Time // default: time.Now
	// Clock returns the time to use when deleting expired data, or an error while the system clock may be wrong; see
	// [clock.Guard]. By default, the system clock is trusted.
	Clock func(now time.Time) (time.Time, error)

	// Passphrase encrypts the catalog and the salts. If it is empty, they aren't copied.
	Passphrase string
	Catalog    Catalog                  // required with a passphrase
	Salts      func() map[string][]byte // returns the salts in use, by month; may be nil

	// Await waits until the store contains all events acknowledged so far, and returns what the store still lacks. It may be nil.
	Await func(ctx context.Context) status.Shortfall
	// Gaps returns the ranges of streams that the store has skipped, or can't prove that it contains. It may be nil.
	Gaps func() []ingest.Gap
	// Triggers begin a round early.
	Triggers Triggers
	// OnRound is called after each complete round, with what a restore from the archive would lack. It may be nil.
	OnRound func(status.Shortfall)

	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil: no metrics

	// IsPaused reports whether the archive must be left alone, because the node may be a copy of its writer. It may be nil.
	IsPaused func() bool
}

// Archive is the continuous backup of a node. It copies all events of the store, with all columns: the Parquet files of old
// months, with the same names as on disk, and the days that are still in the database. It adds what [OpenBackup] needs to bring
// the node back, and the log of a table for other engines (table.go). Each update of the archive is called a round (round.go).
//
// If the database was lost or restored, the archive may hold the only copy of some events. So each later database adds its ID
// to its file names as a suffix, and never overwrites the files of an earlier database.
type Archive struct {
	opts    Options
	log     *slog.Logger
	metrics struct{ files, bytes, failures prometheus.Counter }
	set     *metric.Set
	started time.Time
	idle    atomic.Bool // Serve waits for the next round

	watchdog  watchdog  // runs during a round
	directory directory // the destination if it is a directory; empty for a bucket

	turn     sync.Mutex // one round at a time; guards opts.Database and the next five fields
	closed   bool
	verified time.Time // when a complete round last verified a share of the files
	tables   tables
	known    map[string]bool   // names of all event files that the database has had since this Archive was created
	secrets  map[string]string // digests of the catalog and the salts that this Archive has written, by file name

	mu     sync.Mutex
	status status.Archive   // Sealed is set by Status
	sealed map[string]*seal // the seals by month, as last read or saved
}

// NewArchive returns an archive. It doesn't connect.
func NewArchive(o Options) *Archive {
	if o.Clock == nil {
		o.Clock = func(now time.Time) (time.Time, error) { return now, nil }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.IsPaused == nil {
		o.IsPaused = func() bool { return false }
	}
	if o.Salts == nil {
		o.Salts = func() map[string][]byte { return nil }
	}
	o.Database = cmp.Or(o.Database, firstDatabase)
	a := &Archive{opts: o, log: o.Logger.With("component", "ship"), known: map[string]bool{}, secrets: map[string]string{}}
	a.started = time.Now()
	a.status = SavedStatus(o.Dir, o.Place)

	a.directory, _ = o.Destination.(directory)
	a.watchdog.onStall = a.reportStall
	a.opts.Destination = watchedDestination{o.Destination, &a.watchdog}
	a.tables = newTables(a.opts.Destination, o.Store.ExportDir())

	a.set = metric.NewSet("ship")
	a.set.GaugeFunc("pending_files", "Month files not copied to the bucket yet.", func() float64 { return float64(a.Status().Pending) })
	a.metrics.files = a.set.Counter("files_total", "Month files copied to the bucket.")
	a.metrics.bytes = a.set.Counter("bytes_total", "Bytes of month files copied to the bucket.")
	a.metrics.failures = a.set.Counter("failures_total", "Failed attempts to copy month files to the bucket.")
	a.set.MustRegister(o.Registerer)
	return a
}

// Serve updates the archive in rounds until ctx ends.
func (a *Archive) Serve(ctx context.Context) error {
	defer a.logStop()

	for a.opts.IsPaused() {
		a.idle.Store(true)
		if err := loop.Sleep(ctx, pausePoll); err != nil {
			return err
		}
	}

	rounds := schedule{Triggers: a.opts.Triggers}
	failedBefore := false
	for {
		a.idle.Store(false)
		rounds.dropPending()
		err := a.Sync(ctx)
		failed := isFailure(err)
		a.idle.Store(err == nil || failed) // a postponed round has no result yet

		if failed && ctx.Err() == nil {
			a.log.Warn("cannot copy events to the archive; retrying", "err", err)
		}

		pause := archiveInterval
		switch {
		case failed && failedBefore:
			pause = archiveRetry
		case err != nil:
			pause = firstRetry
		}
		failedBefore = failed

		if err := rounds.wait(ctx, pause); err != nil {
			return err
		}
	}
}

// logStop logs that the archive has stopped, and when it was last updated.
func (a *Archive) logStop() {
	last := "none since its start"
	if updated := a.Status().Updated; !updated.IsZero() {
		last = updated.UTC().Format(time.RFC3339)
	}
	a.log.Info("archive stopped; its files stay as of the last update", "updated", last)
}

// IsUpdating reports whether [Archive.Serve] is running a round, or is about to run one because of [Triggers.Saved].
func (a *Archive) IsUpdating() bool { return len(a.opts.Triggers.Saved) > 0 || !a.idle.Load() }

// pausePoll is how often a paused archive looks whether it may begin.
const pausePoll = 200 * time.Millisecond

var errPaused = errors.New("the archive is paused after a restore; if this server replaces the original, run `tallygate safeguards resume`")

// errClosed is returned for a round after [Archive.Close].
var errClosed = errors.New("the setting of the archive has changed; try again")

// Close waits for the running round, and prevents further rounds. It returns the current database ID, which a round may have
// changed. Pass that ID as [Options.Database] to the store's next archive.
func (a *Archive) Close() (database string) {
	a.turn.Lock()
	defer a.turn.Unlock()

	a.closed = true
	a.set.Unregister()
	return a.opts.Database
}

// isFailure reports whether a round's error is a real failure. A round is merely postponed if events have moved to month files,
// or if the store is still catching up.
func isFailure(err error) bool {
	return err != nil && !errors.Is(err, store.ErrMoved) && !errors.Is(err, errCatchingUp)
}

// Status returns the current state of the archive. Imports depend on the list of sealed months, so a month is listed as soon as
// the store has deleted its rows, even if the round then fails.
func (a *Archive) Status() status.Archive {
	a.mu.Lock()
	defer a.mu.Unlock()

	current := a.status
	current.Sealed = slices.DeleteFunc(slices.Sorted(maps.Keys(a.sealed)), func(month string) bool { return a.isUnfulfilled(month, a.sealed[month]) })
	return current
}

// SealedBefore returns the number of events that exist only in sealed files, in the months before the month of t.
func (a *Archive) SealedBefore(t time.Time) (events int64) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for month, s := range a.sealed {
		for _, f := range s.Files {
			if month < t.Format(monthLayout) && a.wasDeleted(month) {
				events += f.Rows
			}
		}
	}
	return events
}

// reportSeals makes the seals visible to [Archive.Status] and [Archive.SealedBefore].
func (a *Archive) reportSeals(months map[string]*seal) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sealed = maps.Clone(months)
}

// Sync brings the archive up to date.
func (a *Archive) Sync(ctx context.Context) error {
	a.turn.Lock()
	defer a.turn.Unlock()

	_, err := a.runRound(ctx)
	return err
}

// runRound runs a round, and updates the status. The caller holds turn.
func (a *Archive) runRound(ctx context.Context) (*round, error) {
	if a.closed {
		return nil, errClosed
	}
	if a.opts.IsPaused() {
		return nil, errPaused
	}

	r := &round{Archive: a, began: time.Now(), dayRows: map[string]int64{}, pending: len(a.opts.Store.MonthFiles())}
	err := r.run(ctx)

	next := a.Status()
	next.Files, next.Pending = r.copied, r.pending
	switch {
	case err == nil:
		next.Updated, next.Error, next.IsPublic = time.Now(), r.loss(), false
		next.TableError, next.Unmerged = r.tableProblem(), r.unmergedMonths()
		next.NewerCatalog = r.newerCatalog()
		a.noteVersions(ctx, &next)
		a.noteLeftover(next)
		if next.Retention = nil; r.keepsLonger() {
			next.Retention = new(r.retention())
		}
	case isFailure(err) && ctx.Err() == nil:
		next.Error, next.IsPublic = err.Error(), errors.Is(err, ErrPublic)
		a.metrics.failures.Inc()
	}
	switch {
	case next.Error == "":
		next.FailingSince = time.Time{}
	case next.FailingSince.IsZero():
		next.FailingSince = time.Now()
	}

	if r.tableErr != nil && ctx.Err() == nil {
		a.log.Warn("cannot update the table in the archive; retrying", "err", r.tableErr)
	}
	if err == nil && a.opts.OnRound != nil {
		a.opts.OnRound(r.shortfallOfRestore())
	}

	a.mu.Lock()
	a.status = next
	a.mu.Unlock()

	a.saveFailure()
	return r, err
}
