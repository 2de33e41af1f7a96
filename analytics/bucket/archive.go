package bucket

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/loop"
	"github.com/tallygate/tallygate/cluster/metric"
)

// ErrOther is returned for a prefix that another node uses: the two would double each row and
// remove each other's files.
var ErrOther = errors.New("another node already uses this bucket and prefix")

const (
	archiveInterval = recentInterval
	archiveRetry    = 5 * time.Minute
	// claimFile contains the ID of the node that uses a prefix, and that of its first database.
	claimFile = "_tallygate.json"
)

// Store has the events. *store.Store is one.
type Store interface {
	ArchiveDir() string
	Archived() []store.ArchivedFile
	// RecentDays returns the days of owners whose events are in no archive file, and WriteDay writes
	// the events of one to a file in ExportDir.
	RecentDays(ctx context.Context) ([]store.Day, error)
	WriteDay(ctx context.Context, day store.Day, file string) (rows int64, err error)
	ExportDir() string
}

// ArchiveOptions configure an [Archive].
type ArchiveOptions struct {
	Destination Destination
	Node        string // whose files they are
	Database    string // [DatabaseID] of the store
	Store       Store
	Retention   time.Duration // how long events are kept; zero means forever
	// Clock returns the time by which data may be deleted, or an error while it is in doubt; see
	// [clock.Guard]. Default: the clock's.
	Clock      func(now time.Time) (time.Time, error)
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil: no metrics
}

// Archive copies all events of this node's store, with all columns: the Parquet files of old
// months, with the same names as on disk, and the days that are still in the database. The files
// of months never change and their names are never reused, so a copy of the same size is correct.
//
// If the database was lost, the bucket may have the only copy of its events. So the files of the next
// database have names of their own, and replace none of the earlier ones.
type Archive struct {
	opts    ArchiveOptions
	log     *slog.Logger
	suffix  string          // of the names of this database's files
	known   map[string]bool // files that this node's database has recorded
	metrics struct{ files, bytes, failures prometheus.Counter }

	mu     sync.Mutex
	status ArchiveStatus
}

// ArchiveStatus is the state of the copy.
type ArchiveStatus struct {
	Files   int       `json:"files"`            // complete files of months in the bucket
	Pending int       `json:"pending"`          // missing ones
	Updated time.Time `json:"updated,omitzero"` // last time that nothing was missing since the start
	Error   string    `json:"error,omitempty"`  // of the last attempt
}

// NewArchive returns an archive. It doesn't connect.
func NewArchive(o ArchiveOptions) *Archive {
	if o.Clock == nil {
		o.Clock = func(now time.Time) (time.Time, error) { return now, nil }
	}
	o.Database = cmp.Or(o.Database, firstDatabase)
	a := &Archive{opts: o, log: o.Logger.With("component", "ship"), known: map[string]bool{}, suffix: plainSuffix}
	set := metric.NewSet("ship")
	set.GaugeFunc("pending_files", "Archive files not copied to the bucket yet.", func() float64 { return float64(a.Status().Pending) })
	a.metrics.files = set.Counter("files_total", "Archive files copied to the bucket.")
	a.metrics.bytes = set.Counter("bytes_total", "Bytes of archive files copied to the bucket.")
	a.metrics.failures = set.Counter("failures_total", "Failed attempts to copy archive files to the bucket.")
	set.MustRegister(o.Registerer)
	return a
}

// Serve copies until ctx ends.
func (a *Archive) Serve(ctx context.Context) error {
	for {
		pause := archiveInterval
		if err := a.Sync(ctx); err != nil && ctx.Err() == nil {
			a.log.Warn("cannot copy events to the bucket; retrying", "err", err)
			pause = archiveRetry
		}
		if loop.Sleep(ctx, pause) != nil {
			return ctx.Err()
		}
	}
}

// Status returns the present state.
func (a *Archive) Status() ArchiveStatus {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.status
}

// Sync brings the bucket up to date.
func (a *Archive) Sync(ctx context.Context) (err error) {
	st := ArchiveStatus{Updated: a.Status().Updated}
	defer func() {
		if err == nil {
			st.Updated = time.Now()
		} else {
			st.Error = err.Error()
			a.metrics.failures.Inc()
		}
		a.mu.Lock()
		a.status = st
		a.mu.Unlock()
	}()
	files := a.opts.Store.Archived()
	st.Pending = len(files)
	if err := a.claim(ctx); err != nil {
		return err
	}
	var days []store.Day
	for {
		st.Files, st.Pending = 0, len(files)
		if err := a.copyMonths(ctx, files, &st); err != nil {
			return err
		}
		if days, err = a.opts.Store.RecentDays(ctx); err != nil {
			return err
		}
		now := a.opts.Store.Archived()
		if slices.Equal(files, now) {
			break
		}
		files = now // events were moved from the days to new files
	}
	recent := make([]recentFile, len(days))
	for i, day := range days {
		name := a.named(day.Path)
		a.known[name] = true
		recent[i] = recentFile{name, day.Changed, func(f *os.File) (int64, error) { return a.opts.Store.WriteDay(ctx, day, f.Name()) }}
	}
	return replaceRecent(ctx, a.opts.Destination, a.opts.Store.ExportDir(), recent, a.obsolete(files))
}

// monthFile matches the names of the archive's files.
var monthFile = regexp.MustCompile(`^owner=[^/]+/month=\d{4}-\d{2}/[0-9a-f-]{36}(-[0-9a-f]{8})?\.parquet$`)

// copyMonths copies missing files, then deletes those that were replaced or have expired. In
// between, readers may see a row twice.
func (a *Archive) copyMonths(ctx context.Context, files []store.ArchivedFile, st *ArchiveStatus) error {
	to := a.opts.Destination
	present, err := to.List(ctx, "owner=")
	if err != nil {
		return fmt.Errorf("list bucket: %w", err)
	}
	var errs []error
	for _, f := range files {
		name := a.named(f.Path)
		old, exists := present[name]
		delete(present, name)
		if f.Missing {
			continue // the bucket's copy may be the only one
		}
		if !exists || old.Size != f.Bytes {
			if err := a.copyFile(ctx, f); err != nil {
				errs = append(errs, fmt.Errorf("copy %s: %w", f.Path, err))
				continue
			}
		}
		a.known[name] = true
		st.Files, st.Pending = st.Files+1, st.Pending-1
	}
	if len(errs) > 0 {
		return errors.Join(errs...) // keep obsolete files until their replacements exist
	}
	obsolete, kept := a.obsolete(files), 0
	for name := range present {
		switch {
		case !monthFile.MatchString(name):
		case obsolete(name):
			errs = append(errs, to.Remove(ctx, name))
		default:
			kept++
		}
	}
	if kept > 0 {
		a.log.Warn("the bucket has archive files that are not in this node's database; keeping them", "files", kept)
	}
	return errors.Join(errs...)
}

func (a *Archive) copyFile(ctx context.Context, file store.ArchivedFile) error {
	f, err := os.Open(filepath.Join(a.opts.Store.ArchiveDir(), filepath.FromSlash(file.Path)))
	if err != nil {
		return err
	}
	defer f.Close()
	if err := a.opts.Destination.Replace(ctx, a.named(file.Path), f, file.Bytes); err != nil {
		return err
	}
	a.metrics.files.Inc()
	a.metrics.bytes.Add(float64(file.Bytes))
	a.log.Info("archive file copied to the bucket", "file", file.Path, "bytes", file.Bytes)
	return nil
}

// obsolete returns a function that reports whether a file in the bucket that the database doesn't
// have may be deleted: its rows are in other files, or have expired. The rest is kept, because an
// unreadable database knows no files, and the bucket may have the only copy.
func (a *Archive) obsolete(files []store.ArchivedFile) func(name string) bool {
	rewritten := map[string]bool{} // an owner's month is always rewritten as a whole
	for _, f := range files {
		rewritten[path.Dir(f.Path)] = rewritten[path.Dir(f.Path)] || !f.Missing
	}
	now, doubt := a.opts.Clock(time.Now())
	return func(name string) bool {
		month, err := time.Parse("month=2006-01", path.Base(path.Dir(name)))
		expired := err == nil && doubt == nil && a.opts.Retention > 0 && now.Sub(month.AddDate(0, 1, 0)) > a.opts.Retention
		return a.known[name] || rewritten[path.Dir(name)] && a.owns(name) || expired
	}
}

// claim makes sure that the prefix is this node's. It reads what it has written: of two nodes that
// begin at once, the second finds the first.
func (a *Archive) claim(ctx context.Context) error {
	text, err := a.opts.Destination.Read(ctx, claimFile)
	if errors.Is(err, fs.ErrNotExist) {
		if text, err = json.Marshal(claim{a.opts.Node, a.opts.Database}); err != nil {
			return err
		}
		err = a.opts.Destination.Add(ctx, claimFile, bytes.NewReader(text), int64(len(text)))
		if err != nil && !errors.Is(err, ErrExists) {
			return fmt.Errorf("write bucket: %w", err)
		}
		text, err = a.opts.Destination.Read(ctx, claimFile)
	}
	if err != nil {
		return fmt.Errorf("read bucket: %w", err)
	}
	var c claim
	if err := json.Unmarshal(text, &c); err != nil || c.Node == "" {
		return fmt.Errorf("%w: %s there has no node ID", ErrOther, claimFile)
	}
	if c.Node != a.opts.Node {
		return fmt.Errorf("%w: %s there names node %q; use a different prefix for each node", ErrOther, claimFile, c.Node)
	}
	a.suffix = plainSuffix
	if cmp.Or(c.Database, firstDatabase) != a.opts.Database {
		a.suffix = "-" + a.opts.Database + plainSuffix
	}
	return nil
}

// claim is the content of claimFile.
type claim struct {
	Node     string `json:"node"`
	Database string `json:"database,omitempty"` // whose files have no suffix
}
