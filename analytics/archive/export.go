package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"path"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/metric"
)

// ErrAway is returned by [ExportOptions.Complete] if the only events that may be missing are on unreachable nodes.
var ErrAway = errors.New("nodes that can't be reached may have more events")

// awayTimeout is how long the export of a due day waits for unreachable nodes. Meanwhile, the day's events stay below _recent.
// The timeout is shorter than a day, so that the day is still exported if [ExportOptions.Days] is 1.
const awayTimeout = 12 * time.Hour

// Exports writes the events of an owner.
type Exports interface {
	Write(ctx context.Context, w io.Writer, q exports.Query) (exports.Result, error)
}

// ExportOptions configure an [Export].
type ExportOptions struct {
	Exports     Exports
	Destination Destination
	Owners      func() []string // returns the owners whose events are exported
	// Ownership maps the ID of each package and pixel to its owner, and the ID of each owner to its name. A change in this map
	// moves events from one file to another. If Ownership is nil, owners are assumed not to change.
	Ownership func() map[string]string
	// Cluster returns the ID of the exporting cluster and when it was created. If it is nil, no other cluster has exported here.
	Cluster func() (id string, created time.Time)
	// Database is the [DatabaseID] of this node's store, or "" if it has none.
	Database string
	Format   exports.Format
	// Complete returns a replacement for Exports that contains all past events. It returns an error while some events are
	// unavailable, for example while a store catches up, and nothing is exported then. The exception is [ErrAway], which comes
	// with a usable replacement. If Complete is nil, all events are always available.
	Complete func(ctx context.Context) (Exports, error)
	Dir      string // for temporary files; created and emptied

	Delay time.Duration // how long after its end a day is exported; later events are not in its file
	Days  int           // how many days back to look for days that weren't exported

	Node string           // written to [Done.Node]
	Now  func() time.Time // nil: time.Now
	// Clock returns the time that decides which days are over, or an error while the system clock may be wrong. Nothing is
	// exported during such an error. If Clock is nil, the system clock is trusted.
	Clock func(now time.Time) (time.Time, error)
	// OnResult receives the error of each run, or nil. It may be nil.
	OnResult func(error)

	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil: no metrics
}

// Export writes each finished day once, as one file per owner, in the columns of package exports.
// The day's list, such as _tallygate/2026-11-23.json, is written last and marks the day as done,
// even if somebody has moved the files. So any node can do the work.
//
// Exported files never change, but an owner may be renamed or a package transferred while a day is being exported. So all files
// of a day are completed below _recent first, and then copied to their final names. A leader that is interrupted in between
// leaves a plan, from which the next leader continues.
type Export struct {
	opts    ExportOptions
	log     *slog.Logger
	exports Exports           // the last result of [ExportOptions.Complete]
	owned   map[string]string // [ExportOptions.Ownership] at the last run
	waiting time.Time         // the last day whose export had to wait for unreachable nodes
	doubted bool              // the clock was in doubt at the last run
	recent  time.Time         // when recent events were written last
	metrics struct {
		files, rows, failures prometheus.Counter
		checked               prometheus.Gauge
	}
}

// NewExport returns an export. It doesn't connect.
func NewExport(o ExportOptions) (*Export, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Clock == nil {
		o.Clock = func(now time.Time) (time.Time, error) { return now, nil }
	}
	if err := errors.Join(os.RemoveAll(o.Dir), os.MkdirAll(o.Dir, 0o700)); err != nil {
		return nil, fmt.Errorf("export events: %w", err)
	}
	e := &Export{opts: o, exports: o.Exports, log: o.Logger.With("component", "schedule")}
	set := metric.NewSet("schedule")
	e.metrics.files = set.Counter("files_total", "Files written by scheduled exports on this node.")
	e.metrics.rows = set.Counter("rows_total", "Rows written by scheduled exports on this node.")
	e.metrics.failures = set.Counter("failures_total", "Failed runs of scheduled exports.")
	e.metrics.checked = set.Gauge("checked_timestamp_seconds", "Last time that this node found all days exported, as a Unix timestamp.")
	set.MustRegister(o.Registerer)
	return e, nil
}

// Run exports until ctx ends. Only the leader runs it.
func (e *Export) Run(ctx context.Context) error {
	for range loop.NowAndEvery(ctx, time.Minute) {
		err := e.Once(ctx)
		if e.opts.OnResult != nil && ctx.Err() == nil {
			e.opts.OnResult(err)
		}
		if err != nil && ctx.Err() == nil {
			e.metrics.failures.Inc()
			e.log.Warn("scheduled export failed; retrying", "err", err)
		}
	}
	return ctx.Err()
}

// listDir is the folder with one [Done] list for each exported day.
const listDir = "_tallygate/"

// Once exports the days that are due and, if it is time, recent events.
func (e *Export) Once(ctx context.Context) error {
	now, doubt := e.opts.Clock(e.opts.Now().UTC())
	if doubt != nil && !e.doubted {
		e.log.Warn("events are not exported for now", "err", doubt)
	}
	if e.doubted = doubt != nil; e.doubted {
		return nil
	}
	lists, err := e.opts.Destination.List(ctx, listDir)
	if err != nil {
		return fmt.Errorf("list exported days: %w", err)
	}
	if err := checkPrivate(ctx, e.opts.Destination, recentInterval); err != nil {
		return err
	}
	if err := e.takeOver(ctx, lists); err != nil {
		return err
	}
	exported := func(date string) bool { _, ok := lists[listDir+date+".json"]; return ok }
	before := e.owned
	if e.opts.Ownership != nil {
		e.owned = e.opts.Ownership()
	}
	if before == nil {
		before = e.owned
	}
	open := now.Add(-e.opts.Delay).Truncate(24 * time.Hour) // the first day that isn't due
	for day := open.AddDate(0, 0, -e.opts.Days); day.Before(open); day = day.AddDate(0, 0, 1) {
		date := day.Format(time.DateOnly)
		if exported(date) {
			continue
		}
		due := day.AddDate(0, 0, 1).Add(e.opts.Delay)
		waitForNodes := now.Sub(due) < awayTimeout
		err := e.day(ctx, day, before, waitForNodes)
		if errors.Is(err, ErrAway) {
			if !e.waiting.Equal(day) {
				e.log.Warn("a finished day waits for nodes that can't be reached; start them, or remove them from the cluster", "day", date, "err", err, "at_most", awayTimeout)
			}
			e.waiting, open = day, day
			break
		}
		if err != nil {
			return fmt.Errorf("export %s: %w", date, err)
		}
		lists[listDir+date+".json"] = Object{}
	}
	if !e.waiting.Equal(open) {
		e.metrics.checked.SetToCurrentTime()
	}
	if now.Sub(e.recent).Abs() < recentInterval {
		return nil
	}
	if err := e.complete(ctx, false); err != nil {
		return err
	}
	e.recent = now.Add(recentRetry - recentInterval)
	var files []recentFile
	days, names := map[string]bool{}, map[string]bool{}
	owners := e.opts.Owners()
	for day := open; day.Before(now); day = day.AddDate(0, 0, 1) {
		days[day.Format(time.DateOnly)] = true
		for _, owner := range owners {
			names[e.name(owner, day)] = true
			files = append(files, recentFile{e.name(owner, day), func(f *os.File) (int64, error) { return e.write(ctx, f, owner, day) }})
		}
	}
	if err := replaceRecent(ctx, e.opts.Destination, e.opts.Dir, files, func(name string) bool { return exported(dateOf(name)) }); err != nil {
		return err
	}
	// Delete the files of former owners. Their events are in the files of the current owners.
	if _, err := removeRecent(ctx, e.opts.Destination, func(name string) bool {
		return days[dateOf(name)] && !names[name] && !strings.HasSuffix(name, planSuffix)
	}); err != nil {
		return err
	}
	e.recent = now
	return nil
}

// dateOf returns the date of a file below _recent, or "" if the file doesn't belong to an export.
func dateOf(name string) string {
	if date, ok := strings.CutSuffix(name, planSuffix); ok {
		return date
	}
	date, ok := strings.CutPrefix(path.Base(path.Dir(name)), "date=")
	if !ok || !strings.HasPrefix(path.Base(name), "events.") {
		return ""
	}
	return date
}

// complete sets e.exports to a source with all past events, or returns why events are missing. It ignores
// [ErrAway] unless wait is true.
func (e *Export) complete(ctx context.Context, wait bool) error {
	if e.opts.Complete == nil {
		return nil
	}
	from, err := e.opts.Complete(ctx)
	if err != nil && (wait || !errors.Is(err, ErrAway)) {
		return err
	}
	e.exports = from
	return nil
}

// Done is the list of a day's files.
type Done struct {
	Day   string    `json:"day"`
	Files []File    `json:"files"`
	Node  string    `json:"node"`
	At    time.Time `json:"at"`
}

// File is an exported file in a [Done] list. Rows and Bytes are zero if an earlier leader wrote the file but didn't list it.
type File struct {
	Name  string `json:"name"`
	Rows  int64  `json:"rows,omitempty"`
	Bytes int64  `json:"bytes,omitempty"`
}

func (e *Export) name(owner string, day time.Time) string {
	return store.OwnerDir(owner) + "/date=" + day.Format(time.DateOnly) + "/events." + string(e.opts.Format)
}

func (e *Export) write(ctx context.Context, w io.Writer, owner string, day time.Time) (rows int64, err error) {
	result, err := e.exports.Write(ctx, w, exports.Query{
		Kind: exports.Events, Format: e.opts.Format, Owner: owner, From: day, To: day.AddDate(0, 0, 1), Scheduled: true,
	})
	return result.Rows, err
}

// planSuffix follows the date in the file name of a plan.
const planSuffix = ".plan"

// day exports a finished day. The parameter "owned" is an earlier result of [ExportOptions.Ownership], for detecting renames and
// transfers. If wait is true, day returns [ErrAway] while nodes are unreachable.
func (e *Export) day(ctx context.Context, day time.Time, owned map[string]string, wait bool) error {
	to, date := e.opts.Destination, day.Format(time.DateOnly)
	done, err := e.plan(ctx, day, owned, wait)
	if err != nil {
		return err
	}
	for i := range done.Files {
		if err := e.copyPlanned(ctx, day, &done.Files[i]); err != nil {
			return fileError("write", done.Files[i].Name, err)
		}
	}
	done.Node, done.At = e.opts.Node, e.opts.Now().UTC()
	if err := addJSON(ctx, to, listDir+date+".json", done); err != nil && !errors.Is(err, ErrExists) {
		return err
	}
	_ = to.Remove(ctx, recentDir+date+planSuffix) // after a failure, replaceRecent retries and reports the error
	e.log.Info("day exported", "day", date, "files", len(done.Files))
	return nil
}

func addJSON(ctx context.Context, to Destination, name string, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	text = append(text, '\n')
	return fileError("write", name, to.Add(ctx, name, bytes.NewReader(text), int64(len(text))))
}

// plan returns the list of a day's files. Unless a plan is saved already, it writes the files below _recent and saves the plan.
// Each listed file is complete, either below _recent or under its final name.
func (e *Export) plan(ctx context.Context, day time.Time, owned map[string]string, wait bool) (done Done, err error) {
	to, date := e.opts.Destination, day.Format(time.DateOnly)
	name := recentDir + date + planSuffix
	if text, err := to.Read(ctx, name); err == nil {
		return done, fileError("read", name, json.Unmarshal(text, &done))
	} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		return done, fileError("read", name, err)
	}
	if err := e.complete(ctx, wait); err != nil {
		return done, err
	}
	done = Done{Day: date, Files: []File{}}
	listed := map[string]bool{}
	for _, owner := range e.opts.Owners() {
		file := File{Name: e.name(owner, day)}
		present, err := to.List(ctx, path.Dir(file.Name)+"/")
		if _, exists := present[file.Name]; err == nil && !exists {
			file.Rows, file.Bytes, err = put(ctx, to.Replace, e.opts.Dir, recentDir+file.Name, func(f *os.File) (int64, error) { return e.write(ctx, f, owner, day) })
			if err == nil && file.Rows == 0 {
				continue
			}
			listed[file.Name] = true
		}
		if err != nil {
			return done, fileError("write", file.Name, err)
		}
		done.Files = append(done.Files, file)
	}
	if e.opts.Ownership != nil && moved(owned, e.opts.Ownership()) {
		return done, errors.New("packages have got other owners, or owners other names, in the last minute")
	}
	if _, err := removeRecent(ctx, to, func(name string) bool { return dateOf(name) == date && !listed[name] }); err != nil {
		e.log.Warn("cannot delete recent events that are in other files", "day", date, "err", err)
	}
	err = addJSON(ctx, to, name, done)
	if errors.Is(err, ErrExists) { // another leader saved its plan first
		text, err := to.Read(ctx, name)
		if errors.Is(err, fs.ErrPermission) {
			return done, nil
		}
		var theirs Done
		return theirs, fileError("read", name, errors.Join(err, json.Unmarshal(text, &theirs)))
	}
	return done, err
}

// moved reports whether a package or pixel was transferred, or an owner renamed, between two results of [ExportOptions.Ownership].
func moved(before, now map[string]string) bool {
	for id, owner := range before {
		if is, exists := now[id]; exists && is != owner {
			return true
		}
	}
	return false
}

// copyPlanned copies a file of a plan from _recent to its final name, unless that was done before.
func (e *Export) copyPlanned(ctx context.Context, day time.Time, file *File) error {
	if file.Rows == 0 {
		return nil
	}
	to, staged := e.opts.Destination, recentDir+file.Name
	wasCopied := false // true if the staged file is gone; the final file is no evidence, as a consumer may have deleted it
	rows, size, err := put(ctx, to.Add, e.opts.Dir, file.Name, func(f *os.File) (int64, error) {
		err := to.Get(ctx, staged, f)
		wasCopied = errors.Is(err, fs.ErrNotExist)
		if errors.Is(err, fs.ErrPermission) { // credentials that can only write
			owner, err := url.PathUnescape(strings.TrimPrefix(path.Dir(path.Dir(file.Name)), "owner="))
			if err != nil {
				return 0, err
			}
			return e.write(ctx, f, owner, day)
		}
		return file.Rows, err
	})
	switch {
	case wasCopied:
		return nil
	case errors.Is(err, ErrExists):
	case err != nil:
		return err
	default:
		file.Rows, file.Bytes = rows, size
		e.metrics.files.Inc()
		e.metrics.rows.Add(float64(rows))
	}
	_ = to.Remove(ctx, staged) // after a failure, replaceRecent retries and reports the error
	return nil
}
