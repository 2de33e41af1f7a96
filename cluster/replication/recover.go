package replication

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// keptDamaged is how many directories of damaged files are kept for inspection. The limit
// prevents a failing disk from filling up.
const keptDamaged = 3

const damagedPrefix = "replica.damaged-"

// openDisk reads the state stored below root and opens its log; the caller starts the writer. It adds the deltas to recent, for
// peers. Damaged files are set aside. It fails if the directory or the log can't be opened.
func openDisk(root string, files fileSystem, recent *Log, logger *slog.Logger, m *replicaMetrics) (*disk, error) {
	if files == nil {
		files = osFiles{}
	}
	d := &disk{
		dir: filepath.Join(root, "replica"), files: files, logger: logger, metrics: m,
		changed: make(chan struct{}, 1), stepped: make(chan struct{}, 1), closing: make(chan struct{}),
		view: catalog.NewStore().View(), limit: compactAt, queued: 1,
	}
	if err := d.recover(recent); err != nil {
		return nil, fmt.Errorf("open replica in %s: %w", d.dir, err)
	}
	d.logger.Debug("catalog loaded from disk", "version", d.view.Version())
	return d, nil
}

// recover reads the newest undamaged snapshot, and the logs that continue from it without a gap.
func (d *disk) recover(recent *Log) error {
	if err := errors.Join(os.MkdirAll(d.dir, 0o700), d.files.Remove(d.path(unfinishedName))); err != nil {
		return err
	}
	entries, err := os.ReadDir(d.dir) // sorted by name, and so by version
	if err != nil {
		return err
	}
	aside := filepath.Join(filepath.Dir(d.dir), damagedPrefix+time.Now().UTC().Format("20060102T150405.000000000Z"))
	for _, e := range slices.Backward(entries) {
		if !isSnapshot(e.Name()) {
			continue
		}
		if err = d.readSnapshot(e.Name()); err == nil {
			break
		}
		d.setAside(e.Name(), aside, err)
	}
	var last string // name of the log to continue, which ends at the recovered state; may be empty
	var size int64  // of its complete records
	for _, e := range entries {
		name := e.Name()
		if !d.continuesWith(name) {
			continue
		}
		last = ""
		size, err = d.replay(name, recent)
		switch {
		case err == nil:
			last = name
		case errors.Is(err, errTorn):
			last = name
			d.logger.Warn("truncated an incomplete record at the end of the replica's log, probably after a crash",
				"file", d.path(name), "bytes", size, "version", d.view.Version())
		case errors.Is(err, io.ErrUnexpectedEOF): // a crash occurred before its head was written
		default:
			d.setAside(name, aside, err) // everything applied before the damage is valid
		}
	}
	if last == "" {
		d.stale = true // the writer begins with a snapshot
		return nil
	}
	d.size = size
	d.log, err = d.files.Append(d.path(last), size)
	d.changed <- struct{}{} // wake the writer, so that it replaces a long log with a snapshot
	return err
}

func (d *disk) readSnapshot(name string) error {
	file, err := os.Open(d.path(name))
	if err != nil {
		return err
	}
	defer file.Close()
	view, err := ReadSnapshot(file)
	if err != nil {
		return err
	}
	d.view = view
	d.limitLog(name)
	return nil
}

// replay applies a log to the state, and returns the size of the part that it has applied. The
// signatures were verified before the deltas were written, so only the digests are checked.
func (d *disk) replay(name string, recent *Log) (size int64, err error) {
	log, err := os.ReadFile(d.path(name))
	if err != nil {
		return 0, err
	}
	version, digest, err := readHead(logMagic, bytes.NewReader(log))
	if err != nil {
		return 0, err
	}
	if version != d.view.Version() || digest != d.view.Digest() {
		return 0, fmt.Errorf("it starts at version %d, and doesn't continue from the previous state", version)
	}
	store := catalog.StoreAt(d.view)
	for size = int64(snapshotHead); size < int64(len(log)); {
		delta, n, err := readRecord(log[size:])
		if err != nil {
			return size, fmt.Errorf("at offset %d: %w", size, err)
		}
		next, _, err := apply(store, d.view, delta)
		if err != nil {
			return size, fmt.Errorf("version %d: %w", delta.Version, err)
		}
		d.view, size = next, size+int64(n)
		recent.add(delta)
	}
	return size, nil
}

// setAside moves a damaged file to dir, and deletes the oldest of these directories.
func (d *disk) setAside(name, dir string, cause error) {
	d.metrics.damaged.Inc()
	to := filepath.Join(dir, name)
	if err := errors.Join(os.MkdirAll(dir, 0o700), d.files.Rename(d.path(name), to)); err != nil {
		d.logger.Error("cannot move a damaged file aside", "file", d.path(name), "err", err)
	}
	d.logger.Error("moved a damaged catalog file aside; fetching missing data from peers", "file", to, "err", cause)

	root := filepath.Dir(dir)
	all, err := os.ReadDir(root)
	all = slices.DeleteFunc(all, func(e os.DirEntry) bool { return !strings.HasPrefix(e.Name(), damagedPrefix) })
	for _, e := range all[:max(0, len(all)-keptDamaged)] {
		err = errors.Join(err, d.files.Remove(filepath.Join(root, e.Name())))
	}
	if err != nil {
		d.logger.Warn("cannot delete an old directory of damaged files", "err", err)
	}
}
