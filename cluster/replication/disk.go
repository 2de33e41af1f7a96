package replication

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

const (
	// compactAt is the minimum size at which the log is replaced by a snapshot. For a large
	// catalog, the limit is half the size of the snapshot.
	compactAt = 16 << 20
	// quietAfter is the idle time after which the log is replaced by a snapshot, provided that the log has reached a sixteenth of
	// its size limit. At startup, replaying the log takes several times as long as reading the same state from a snapshot.
	quietAfter = 10 * time.Second
	// retryAfter is the pause after a failure.
	retryAfter = 10 * time.Second
)

// disk stores the catalog below Options.Dir:
//
//	replica/snapshot-V        the state at version V
//	replica/log-V             the deltas after version V
//	replica.damaged-TIME/…    files that could not be read
//
// V has 20 digits. One goroutine writes the files, so that the node can stop waiting for them, see
// [disk.await]. Disk errors are reported and retried; meanwhile the node serves from memory.
//
// A nil disk stores nothing.
type disk struct {
	dir     string
	files   fileSystem
	logger  *slog.Logger
	metrics *replicaMetrics

	changed chan struct{} // capacity 1
	stepped chan struct{} // capacity 1; the writer has made progress
	closing chan struct{}
	writer  sync.WaitGroup
	log     diskFile // only used by the writer; nil after a failure

	mu      sync.Mutex    // guards the fields below
	view    *catalog.View // the newest state
	pending []*Delta      // lead from the end of the log to view
	stale   bool          // a snapshot of view must replace the files
	size    int64         // bytes of deltas since the latest snapshot
	limit   int64         // the size at which a snapshot replaces the log
	queued  uint64        // number of views, including the one from the start
	synced  uint64        // how many of them survive a power failure
	lagging error         // why changes don't wait for the disk, or nil
	slowAt  time.Time     // when the disk last caught up after it was slow
}

const (
	snapshotPrefix = "snapshot-"
	logPrefix      = "log-"
	unfinishedName = "snapshot.tmp" // of a snapshot while it is written
)

func snapshotName(version uint64) string { return fmt.Sprintf("%s%020d", snapshotPrefix, version) }
func logName(version uint64) string      { return fmt.Sprintf("%s%020d", logPrefix, version) }

func (d *disk) path(name string) string { return filepath.Join(d.dir, name) }

// store queues a view for writing. deltas are the changes from the previous view to this view, or nil if they are unknown.
func (d *disk) store(view *catalog.View, deltas []*Delta) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.view, d.pending = view, append(d.pending, deltas...)
	d.queued++
	for _, delta := range deltas {
		d.size += int64(delta.size())
	}
	if d.stale || deltas == nil || d.size >= d.limit {
		d.stale, d.pending = true, nil
	}
	loop.Wake(d.changed)
}

// run is the writer. It has no timer while the files are up to date.
func (d *disk) run() {
	// Sync the directories first: a killed process may have left directory entries unsynced, and d.dir itself may be new.
	err := errors.Join(d.files.SyncDir(d.dir), d.files.SyncDir(filepath.Dir(d.dir)))
	if err == nil {
		err = d.write()
	}

	var quiet <-chan time.Time
	for {
		if err != nil {
			d.fail(err)
			select {
			case <-time.After(retryAfter):
				err = d.write()
				continue
			case <-d.closing:
				return
			}
		}

		select {
		case <-d.changed:
			err, quiet = d.write(), time.After(quietAfter)
		case <-quiet:
			d.mu.Lock()
			d.stale = d.stale || d.size >= d.limit/16
			d.mu.Unlock()
			err = d.write()
		case <-d.closing:
			return
		}
	}
}

// write brings the files up to date and syncs them.
func (d *disk) write() (err error) {
	d.mu.Lock()
	view, deltas, stale := d.view, d.pending, d.stale
	queued, synced := d.queued, d.synced
	d.pending, d.stale = nil, false
	if stale {
		d.size = 0
	}
	d.mu.Unlock()

	began := time.Now()
	switch {
	case stale:
		err = d.replaceFiles(view)
	case queued > synced:
		err = d.appendLog(deltas)
	}
	if err != nil {
		return err
	}

	d.confirm(queued, time.Since(began))
	return nil
}

// appendLog adds deltas to the log, with one sync for all.
func (d *disk) appendLog(deltas []*Delta) error {
	for _, delta := range deltas {
		if _, err := d.log.Write(appendRecord(nil, delta.Encode())); err != nil {
			return err
		}
	}
	return d.log.Sync()
}

// replaceFiles writes a snapshot and begins its log. Both are durable before older files are
// deleted, so that synced data survives a crash at any time.
func (d *disk) replaceFiles(view *catalog.View) error {
	if err := d.closeLog(); err != nil {
		d.logger.Warn("cannot sync the replica's log", "err", err) // the snapshot replaces it
	}
	snapshot, log := snapshotName(view.Version()), logName(view.Version())
	if err := d.writeSnapshot(snapshot, view); err != nil {
		return errors.Join(err, d.files.Remove(d.path(unfinishedName)))
	}
	loop.Wake(d.stepped)
	if err := d.beginLog(view); err != nil {
		return err
	}
	loop.Wake(d.stepped)

	entries, err := os.ReadDir(d.dir)
	for _, e := range entries {
		name := e.Name()
		if name != snapshot && name != log && (strings.HasPrefix(name, snapshotPrefix) || strings.HasPrefix(name, logPrefix)) {
			err = errors.Join(err, d.files.Remove(d.path(name)))
		}
	}
	return err
}

func (d *disk) writeSnapshot(name string, view *catalog.View) error {
	file, err := d.files.Append(d.path(unfinishedName), 0)
	if err != nil {
		return err
	}
	file = steppingFile{file, d.stepped}
	if err := errors.Join(WriteSnapshot(file, view), file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := d.files.Rename(d.path(unfinishedName), d.path(name)); err != nil {
		return err
	}
	d.limitLog(name)
	return d.files.SyncDir(d.dir)
}

// limitLog sets the limit of the log that follows a snapshot.
func (d *disk) limitLog(snapshot string) {
	if info, err := os.Stat(d.path(snapshot)); err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.limit = max(compactAt, info.Size()/2)
	}
}

// beginLog creates the log that continues from a view.
func (d *disk) beginLog(view *catalog.View) (err error) {
	if d.log, err = d.files.Append(d.path(logName(view.Version())), 0); err != nil {
		return err
	}
	if _, err := d.log.Write(fileHead(logMagic, view)); err != nil {
		return err
	}
	return errors.Join(d.log.Sync(), d.files.SyncDir(d.dir))
}

func (d *disk) closeLog() error {
	if d.log == nil {
		return nil
	}
	err := errors.Join(d.log.Sync(), d.log.Close())
	d.log = nil
	return err
}

// fail reports that the disk doesn't have the current state. The log may end with an incomplete
// record, so only a snapshot can repair that.
func (d *disk) fail(err error) {
	d.metrics.disk.Inc()
	d.logger.Error("cannot write the catalog to disk; continuing to serve from memory", "err", err)
	_ = d.closeLog() // the first error was logged
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stale, d.pending, d.lagging = true, nil, err
	loop.Wake(d.stepped)
}

// close stops the writer, and then writes and syncs the pending changes.
func (d *disk) close() error {
	if d == nil {
		return nil
	}
	close(d.closing)
	d.writer.Wait()
	if err := d.write(); err != nil {
		d.fail(err)
	}
	if err := d.closeLog(); err != nil {
		return fmt.Errorf("close replica in %s: %w", d.dir, err)
	}
	return nil
}

// fileSystem contains the operations that change files. Tests simulate faults with it.
type fileSystem interface {
	// Append creates a file if necessary, cuts it to size bytes, and opens it for appending.
	Append(path string, size int64) (diskFile, error)
	Rename(from, to string) error
	Remove(path string) error // a missing file is no error
	SyncDir(dir string) error
}

// diskFile is a file being written.
type diskFile interface {
	io.WriteCloser
	Sync() error
}

// osFiles is the real file system. Only the node's user can read the files, because the catalog
// contains hashes of tokens.
type osFiles struct{}

func (osFiles) Append(path string, size int64) (diskFile, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	if err := file.Truncate(size); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func (osFiles) Rename(from, to string) error { return os.Rename(from, to) }
func (osFiles) Remove(path string) error     { return os.RemoveAll(path) }
func (osFiles) SyncDir(dir string) error     { return durable.SyncDir(dir) }
