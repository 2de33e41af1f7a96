package consensus

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Keys in the state file that identify its owner, in addition to raft's own keys. Their values
// never change.
var (
	keyNode   = []byte("TallygateNode")   // the node's ID
	keyOrigin = []byte("TallygateOrigin") // how the data was created
)

// keyJoining is the key of the catalog version that a new member has to reach, see awaitJoined.
var keyJoining = []byte("TallygateJoining")

const (
	originBootstrap = "bootstrap" // as a cluster of one
	originJoin      = "join"      // by waiting to be added
)

// files are a member's files in the directory raft.
type files struct {
	root      string
	path      string                // of store
	store     *raftboltdb.BoltStore // raft's log, term and vote, and the owner
	snapshots *snapshotStore
}

// Exists reports whether dir contains a member's data.
func Exists(dir string) bool {
	info, err := os.Stat(statePath(dir))
	return err == nil && info.Size() > 0
}

func statePath(dir string) string { return filepath.Join(dir, "raft", "state.db") }

// damagedError returns [ErrDamaged] with the remedy for a node that can't get the log from another node. The remedy includes a
// backup and a restore, because a node without its log can serve the catalog but not change it.
func damagedError(path string, cause any) error {
	return fmt.Errorf("%w: %s: %v; move %s away and start the node, which then serves its last known catalog; make a `tallygate backup` of it, and create a new cluster from that with `tallygate restore`",
		ErrDamaged, path, cause, filepath.Dir(path))
}

// openFiles opens and locks a member's files below dir.
func openFiles(dir string, logger *slog.Logger) (_ *files, err error) {
	f := &files{root: filepath.Join(dir, "raft"), path: statePath(dir)}
	if err := os.MkdirAll(f.root, 0o700); err != nil {
		return nil, fmt.Errorf("open consensus: %w", err)
	}

	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	defer recoverDamage(f.path, &err)

	f.store, err = openStore(f.path)
	if err != nil {
		return nil, err
	}
	if err := f.migrateLog(logger); err != nil {
		return nil, err
	}

	if err := f.removeUnfinishedSnapshots(); err != nil {
		return nil, err
	}
	store, err := raft.NewFileSnapshotStoreWithLogger(f.root, keptSnapshots, NewLogger(logger))
	if err != nil {
		return nil, fmt.Errorf("open raft snapshots in %s: %w", f.root, err)
	}
	f.snapshots = &snapshotStore{SnapshotStore: store, dir: filepath.Join(f.root, "snapshots"), log: f.store}

	if err := f.checkComplete(); err != nil {
		return f, err
	}
	return f, f.alignLog()
}

// removeUnfinishedSnapshots deletes the snapshots that a crash has interrupted. raft would only warn of them, at each start.
func (f *files) removeUnfinishedSnapshots() error {
	dir := filepath.Join(f.root, "snapshots")
	entries, _ := os.ReadDir(dir) // raft creates the directory, or reports why it can't
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".tmp" {
			continue
		}
		if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			return fmt.Errorf("delete an unfinished raft snapshot: %w", err)
		}
	}
	return nil
}

// Close closes the files that are open.
func (f *files) Close() error {
	if f.store == nil {
		return nil
	}
	return f.store.Close()
}

func openStore(path string) (*raftboltdb.BoltStore, error) {
	if err := checkPages(path); err != nil {
		return nil, err
	}
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: boltOptions()})
	if err != nil {
		return nil, boltError(path, err)
	}
	return store, nil
}

func boltOptions() *bbolt.Options {
	// Otherwise, each write would include the list of free pages, which is long after a snapshot
	// has replaced many log entries.
	return &bbolt.Options{Timeout: time.Second, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}
}

func boltError(path string, err error) error {
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return fmt.Errorf("%w: %s is locked; is another node running with this data directory?", ErrInUse, path)
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum), errors.Is(err, bolterrors.ErrVersionMismatch),
		errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF),
		strings.HasPrefix(err.Error(), "file size too small"): // bbolt has no variable for it
		return damagedError(path, err)
	default:
		return fmt.Errorf("open raft state %s: %w", path, err)
	}
}

// recoverDamage turns a panic into an error: bbolt panics on invalid pages, and raft on entries
// that can't be read.
func recoverDamage(path string, err *error) {
	if r := recover(); r != nil {
		*err = damagedError(path, r)
	}
}

// checkPages reads all pages of the state file before raft uses them. A damaged file can cause a memory fault, which can be turned
// into an error here, but would crash the process in one of raft's goroutines.
func checkPages(path string) error {
	info, err := os.Stat(path)
	isEmpty := errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0
	if isEmpty {
		return nil // a first start, or one that stopped before the first page was written
	}
	if err != nil {
		return fmt.Errorf("open raft state: %w", err)
	}

	// The file is mapped into memory, so reading beyond its end is a fault.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	options := boltOptions()
	options.ReadOnly = true
	db, err := bbolt.Open(path, 0o600, options)
	if err != nil {
		return boltError(path, err)
	}
	defer db.Close() //nolint:errcheck // read only

	return db.View(func(tx *bbolt.Tx) error {
		size := tx.Size()
		if info.Size() < size {
			return damagedError(path, fmt.Sprintf("the file has %d bytes instead of %d", info.Size(), size))
		}
		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
			return b.ForEach(func(_, _ []byte) error { return nil })
		})
	})
}

// checkComplete checks that the log starts at the beginning or continues a snapshot. If there is a log or a snapshot, it also
// checks that the state file names its node. Otherwise, the original state file was lost, along with the node's vote.
func (f *files) checkComplete() error {
	first, err := f.store.FirstIndex()
	if err != nil {
		return damagedError(f.path, err)
	}
	found, err := f.snapshots.List()
	if err != nil {
		return fmt.Errorf("list raft snapshots in %s: %w", f.root, err)
	}

	owner, err := f.get(keyNode)
	if err != nil {
		return err
	}

	hasData := first > 0 || len(found) > 0
	lacksSnapshot := first > 1 && (len(found) == 0 || found[0].Index+1 < first)
	switch {
	case owner == "" && hasData:
		return damagedError(f.path, "it was missing or empty, although a log or snapshots exist")
	case lacksSnapshot:
		return damagedError(f.snapshots.dir, fmt.Sprintf("the log begins at index %d, but the snapshot of earlier entries is missing", first))
	}
	return nil
}

// get returns the value of a key, or "".
func (f *files) get(key []byte) (string, error) {
	value, err := f.store.Get(key)
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return "", damagedError(f.path, err)
	}
	return string(value), nil
}

// joining returns the catalog version that a new member has to reach before it may lead, or zero.
func (f *files) joining() (uint64, error) {
	version, err := f.store.GetUint64(keyJoining)
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return 0, damagedError(f.path, err)
	}
	return version, nil
}

// identify checks that the files belong to this node, marks them on the first start, and
// reports whether to bootstrap a cluster of one.
//
// The group's own records are not sufficient: a joining node briefly knows only a group without itself, and a removed node does
// so permanently. version is the catalog version at which the node joins.
func (f *files) identify(id raft.ServerID, join bool, version uint64) (bootstrap bool, err error) {
	exists, err := raft.HasExistingState(f.store, f.store, f.snapshots)
	if err != nil {
		return false, damagedError(f.path, err)
	}

	node, err := f.get(keyNode)
	if err != nil {
		return false, err
	}
	if node != "" && node != string(id) {
		return false, fmt.Errorf("%w: %s belongs to node %s, but this is node %s", ErrOtherNode, f.path, node, id)
	}

	origin, err := f.get(keyOrigin)
	if err != nil {
		return false, err
	}
	if origin == "" {
		origin = originBootstrap
		if join && !exists {
			origin = originJoin
			if err := f.store.SetUint64(keyJoining, version); err != nil {
				return false, fmt.Errorf("mark the raft data as that of a new member: %w", err)
			}
		}
		if err := errors.Join(f.store.Set(keyNode, []byte(id)), f.store.Set(keyOrigin, []byte(origin))); err != nil {
			return false, fmt.Errorf("mark the raft data as this node's: %w", err)
		}
	}

	if origin != originBootstrap || !exists {
		return origin == originBootstrap, nil
	}
	return f.undoBootstrap()
}

// undoBootstrap reports whether raft's bootstrap was interrupted after it wrote the first term and before it wrote the first
// entry. If so, it resets the term. A node that has ever led has a later term.
func (f *files) undoBootstrap() (bool, error) {
	key := []byte("CurrentTerm")
	term, termErr := f.store.GetUint64(key)
	last, logErr := f.store.LastIndex()
	snapshots, err := f.snapshots.List()
	if errors.Join(termErr, logErr, err) != nil || term != 1 || last > 0 || len(snapshots) > 0 {
		return false, nil // raft reports damage when it starts
	}
	return true, f.store.SetUint64(key, 0)
}

// ErrNotEmpty is returned by Begin if dir already contains a log.
var ErrNotEmpty = errors.New("raft data already exists")

// Begin creates, in an empty dir, the files of a cluster of one with the view as its first state, for example from a restored
// backup. [Open] continues from there as from any snapshot. address is this node's address in Options.Transport, or the node's ID
// if there is no transport.
//
// After a crash, either the whole state exists or none, and Begin may be called again. Errors:
// [ErrNotEmpty], [ErrInUse], [ErrDamaged], [ErrOtherNode], and errors of the file system.
func Begin(dir, nodeID, address string, view *catalog.View, logger *slog.Logger) error {
	if nodeID == "" || address == "" {
		return errors.New("create a cluster: NodeID and Address must be set")
	}
	files, err := openFiles(dir, loggerOrDiscard(logger))
	if err != nil {
		return err
	}
	err = files.begin(raft.ServerID(nodeID), raft.ServerAddress(address), view)
	if err = errors.Join(err, files.Close()); err != nil {
		return fmt.Errorf("create a cluster: %w", err)
	}
	return nil
}

// begin writes the view as the snapshot of a fictitious entry, with the index and term of the
// first entry after bootstrapping.
func (f *files) begin(id raft.ServerID, address raft.ServerAddress, view *catalog.View) error {
	const index, term = 1, 1
	empty, err := f.identify(id, false, 0)
	if err != nil {
		return err
	}
	if !empty {
		return fmt.Errorf("%w: %s", ErrNotEmpty, f.root)
	}

	_, trans := raft.NewInmemTransport(address) // only to encode the address
	self := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: id, Address: address}}}
	sink, err := f.snapshots.Create(raft.SnapshotVersionMax, index, term, self, index, trans)
	if err != nil {
		return err
	}
	if err := view.WriteSnapshot(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close() // raft takes its term from the snapshot
}

// SetAside moves a damaged log and its snapshots aside, for a node that will get new ones from
// its group. It keeps only the latest damaged ones, and returns their path.
func SetAside(dir string) (path string, err error) {
	const prefix = "raft.damaged-"
	older, err := fs.Glob(os.DirFS(dir), prefix+"*")
	if err != nil {
		return "", err
	}

	path = filepath.Join(dir, prefix+time.Now().UTC().Format("20060102T150405.000Z"))
	if err := os.Rename(filepath.Join(dir, "raft"), path); err != nil {
		return "", fmt.Errorf("set damaged raft data aside: %w", err)
	}

	for _, o := range older {
		if err := os.RemoveAll(filepath.Join(dir, o)); err != nil {
			return path, fmt.Errorf("delete older damaged raft data: %w", err)
		}
	}
	return path, nil
}

// Remove deletes a former member's log and snapshots. A node that is killed meanwhile starts without
// a log, not with a part of it.
func Remove(dir string) error {
	removed := removedPath(dir)
	if err := os.RemoveAll(removed); err != nil {
		return fmt.Errorf("delete raft data: %w", err)
	}
	if err := os.Rename(filepath.Join(dir, "raft"), removed); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("delete raft data: %w", err)
	}
	return os.RemoveAll(removed)
}

// FinishRemoval deletes the files that an interrupted [Remove] left behind.
func FinishRemoval(dir string) error { return os.RemoveAll(removedPath(dir)) }

func removedPath(dir string) string { return filepath.Join(dir, "raft.removed") }

// keptSnapshots is the number of snapshots that are kept. If the latest is damaged, the previous
// one and the log after it still contain the full state. See logStore.
const keptSnapshots = 2

// snapshotStore falls back from a damaged snapshot to an older snapshot only if the log continues from there. raft itself would
// accept any older snapshot, and lose the entries in between.
type snapshotStore struct {
	raft.SnapshotStore
	dir    string
	log    raft.LogStore
	opened atomic.Uint64 // index of the snapshot that was opened last
	failed error         // why a snapshot could not be opened; raft only logs it
	moved  atomic.Uint64 // bytes of snapshots written and read
}

// Create implements [raft.SnapshotStore].
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, group raft.Configuration, groupIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, group, groupIndex, trans)
	if err != nil {
		return nil, err
	}
	return meteredSink{sink, &s.moved}, nil
}

// Open implements [raft.SnapshotStore].
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		s.failed = fmt.Errorf("snapshot %s: %w", id, err)
		return nil, nil, err
	}
	s.opened.Store(meta.Index)
	return meta, meteredReader{r, &s.moved}, nil
}

// List implements [raft.SnapshotStore].
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	found, err := s.SnapshotStore.List()
	if err != nil || len(found) < 2 {
		return found, err
	}

	first, err := s.log.FirstIndex()
	if err != nil {
		return nil, err
	}
	last, err := s.log.LastIndex()
	if err != nil {
		return nil, err
	}

	kept := found[:1]
	for _, meta := range found[1:] {
		logCoversGap := first > 0 && first <= meta.Index+1 && last >= found[0].Index
		if logCoversGap {
			kept = append(kept, meta)
		}
	}
	return kept, nil
}

// deleteDamaged deletes unreadable snapshots that are newer than the restored one. raft would
// count them among the two to keep, and delete a good one instead.
func (s *snapshotStore) deleteDamaged(found []*raft.SnapshotMeta, logger *slog.Logger) {
	restored := s.opened.Load()
	for _, meta := range found {
		if meta.Index <= restored {
			continue
		}

		_, r, err := s.SnapshotStore.Open(meta.ID)
		if err == nil { // intact, but written by a newer version
			r.Close()
			continue
		}

		logger.Warn("deleting a damaged raft snapshot; the previous one was restored instead", "index", meta.Index, "err", err)
		if err := os.RemoveAll(filepath.Join(s.dir, meta.ID)); err != nil {
			logger.Error("cannot delete a damaged raft snapshot", "index", meta.Index, "err", err)
		}
	}
}

type meteredSink struct {
	raft.SnapshotSink
	moved *atomic.Uint64
}

func (s meteredSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	s.moved.Add(uint64(n))
	return n, err
}

type meteredReader struct {
	io.ReadCloser
	moved *atomic.Uint64
}

func (r meteredReader) Read(b []byte) (int, error) {
	n, err := r.ReadCloser.Read(b)
	r.moved.Add(uint64(n))
	return n, err
}
