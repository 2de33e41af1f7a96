package replication

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

var errCrash = errors.New("crashed")

// crashingFiles is a fileSystem that simulates a crash after a number of operations. Later ones
// return errCrash and change nothing, but a write that the crash interrupts stores half of its
// bytes.
//
// It also records what would be left after a power failure: the contents of files at their last
// Sync, under the names at the last SyncDir. Removals may reach the disk before a SyncDir, so they
// take effect immediately.
type crashingFiles struct {
	osFiles
	mu      sync.Mutex        // guards the fields below
	left    int               // operations until the crash
	synced  map[string][]byte // contents by path
	renames [][2]string       // since the last SyncDir
}

func (c *crashingFiles) step() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left--
	return c.left >= 0
}

// crashedNow reports whether the last operation was the one that the crash interrupted.
func (c *crashingFiles) crashedNow() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.left == -1
}

// cutPower reduces the files in dir to what was synced.
func (c *crashingFiles) cutPower(t *testing.T, dir string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		require.NoError(t, os.Remove(filepath.Join(dir, e.Name())))
	}
	for path, content := range c.synced {
		require.NoError(t, os.WriteFile(path, content, 0o600))
	}
}

func (c *crashingFiles) Append(path string, size int64) (diskFile, error) {
	if !c.step() {
		return nil, errCrash
	}
	f, err := c.osFiles.Append(path, size)
	if err != nil {
		return nil, err
	}
	return &crashingFile{f, c, path}, nil
}

func (c *crashingFiles) Rename(from, to string) error {
	if !c.step() {
		return errCrash
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.renames = append(c.renames, [2]string{from, to})
	return c.osFiles.Rename(from, to)
}

func (c *crashingFiles) Remove(path string) error {
	if !c.step() {
		return errCrash
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.synced, path)
	return c.osFiles.Remove(path)
}

func (c *crashingFiles) SyncDir(dir string) error {
	if !c.step() {
		return errCrash
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.renames {
		c.synced[r[1]] = c.synced[r[0]] // nil if the content was not synced
		delete(c.synced, r[0])
	}
	c.renames = nil
	return c.osFiles.SyncDir(dir)
}

type crashingFile struct {
	diskFile
	files *crashingFiles
	path  string
}

func (c *crashingFile) Write(b []byte) (int, error) {
	if !c.files.step() {
		if c.files.crashedNow() {
			n, _ := c.diskFile.Write(b[:len(b)/2])
			return n, errCrash
		}
		return 0, errCrash
	}
	return c.diskFile.Write(b)
}

func (c *crashingFile) Sync() error {
	if !c.files.step() {
		return errCrash
	}
	c.files.mu.Lock()
	defer c.files.mu.Unlock()
	content, err := os.ReadFile(c.path)
	if err == nil {
		c.files.synced[c.path] = content
	}
	return errors.Join(err, c.diskFile.Sync())
}

// commitAll commits the versions up to upTo, as a voter does.
func (h *history) commitAll(tb testing.TB, r *Replica, upTo uint64) {
	tb.Helper()
	for v := r.View().Version() + 1; v <= upTo; v++ {
		require.NoError(tb, r.Commit(h.views[v], h.changes[v-1], []*Delta{h.all[v-1]}))
	}
}

// writeAll passes the versions after from to a disk whose writer doesn't run, and writes them.
func (h *history) writeAll(d *disk, from, upTo uint64) error {
	d.store(h.views[upTo], h.all[from:upTo])
	return d.write()
}

// writeSnapshot replaces the files of such a disk.
func (h *history) writeSnapshot(d *disk, version uint64) error {
	d.store(h.views[version], nil)
	return d.write()
}

// openStopped opens a disk without starting its writer.
func openStopped(t *testing.T, dir string, files fileSystem) (*disk, error) {
	r := mustOpen(t, Options{})
	return openDisk(dir, files, r.deltas, r.logger, r.metrics)
}

// After a crash or power failure at any operation, the next start finds a state of the history that
// is not older than the last one synced, and reports no damage.
func TestCrashAtAnyStepLeavesAConsistentState(t *testing.T) {
	for name, powerFails := range map[string]bool{"process crash": false, "power failure": true} {
		t.Run(name, func(t *testing.T) { crashAtEveryStep(t, powerFails) })
	}
}

func crashAtEveryStep(t *testing.T, powerFails bool) {
	h := newHistory(t).add(30, 200)
	for steps := 0; ; steps++ {
		dir := t.TempDir()
		files := &crashingFiles{left: steps, synced: make(map[string][]byte)}
		synced := uint64(0) // latest version that was synced successfully
		if d, err := openStopped(t, dir, files); err == nil {
			for _, step := range []struct {
				run     func() error
				durable uint64 // the version that is safe afterwards
			}{
				{d.write, 0},
				{func() error { return h.writeAll(d, 0, 5) }, 5},
				{func() error { return h.writeAll(d, 5, 10) }, 10},
				{func() error { return h.writeSnapshot(d, 10) }, 10},
				{func() error { return h.writeAll(d, 10, 15) }, 15},
				{func() error { return h.writeSnapshot(d, 15) }, 15},
				{func() error { return h.writeAll(d, 15, 17) }, 17},
				{func() error { return h.writeSnapshot(d, 20) }, 20}, // a gap, as after a snapshot from the leader
				{func() error { return errors.Join(h.writeAll(d, 20, 25), d.closeLog()) }, 25},
			} {
				if step.run() != nil {
					break
				}
				synced = step.durable
			}
			_ = d.closeLog() // fails if the crash has happened
		}
		done := files.left >= 0
		if powerFails {
			files.cutPower(t, filepath.Join(dir, "replica"))
		}

		r, err := Open(Options{Dir: dir, ClusterID: testCluster})
		if err != nil {
			t.Fatalf("%d steps: %v", steps, err)
		}
		v := r.View()
		if v.Version() > 0 && v.Digest() != h.views[v.Version()].Digest() {
			t.Errorf("%d steps: version %d has another digest than the history", steps, v.Version())
		}
		if v.Version() < synced {
			t.Errorf("%d steps: got version %d, but %d had been synced", steps, v.Version(), synced)
		}
		if n := value(r.metrics.damaged); n != 0 {
			t.Errorf("%d steps: %v files reported as damaged", steps, n)
		}
		h.commitAll(t, r, 31) // it accepts further versions
		assert.NoError(t, r.Close())

		r, err = Open(Options{Dir: dir, ClusterID: testCluster})
		require.NoError(t, err, "%d steps: Open after further versions", steps)
		assert.Equal(t, h.view().Digest(), r.View().Digest(), "%d steps: digest after further versions", steps)

		assert.NoError(t, r.Close())
		if done {
			t.Logf("%d steps", steps)
			return
		}
	}
}

func openDir(t *testing.T, dir string, logs io.Writer) *Replica {
	t.Helper()
	opts := Options{Dir: dir}
	if logs != nil {
		opts.Logger = slog.New(slog.NewTextHandler(logs, nil))
	}
	return mustOpen(t, opts)
}

// newDataDir returns a directory with a snapshot of version 10 and a log up to version 20.
func (h *history) newDataDir(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	d, err := openStopped(t, dir, nil)
	require.NoError(t, err)
	require.NoError(t, errors.Join(h.writeSnapshot(d, 10), h.writeAll(d, 10, 20), d.close()))
	return dir
}

func TestDamagedFilesAreSetAside(t *testing.T) {
	h := newHistory(t).add(19, 50)
	for name, c := range map[string]struct {
		damage  func(t *testing.T, dir string)
		version uint64
		aside   []string
	}{
		"no damage": {func(*testing.T, string) {}, 20, nil},
		"log ends within a delta": {func(t *testing.T, dir string) {
			truncate(t, filepath.Join(dir, logName(10)), 7)
		}, 19, nil},
		"log ends with zeroed pages": {func(t *testing.T, dir string) {
			grow(t, filepath.Join(dir, logName(10)), make([]byte, 8192))
		}, 20, nil},
		"log ends with garbage": {func(t *testing.T, dir string) {
			grow(t, filepath.Join(dir, logName(10)), bytes.Repeat([]byte{0xff}, 100))
		}, 20, []string{logName(10)}},
		"bit flipped in the middle of the log": {func(t *testing.T, dir string) {
			flip(t, filepath.Join(dir, logName(10)), 2)
		}, 0, []string{logName(10)}}, // the version depends on the position
		"bit flipped in the snapshot": {func(t *testing.T, dir string) {
			flip(t, filepath.Join(dir, snapshotName(10)), 2)
		}, 0, []string{logName(10), snapshotName(10)}},
		"empty snapshot": {func(t *testing.T, dir string) {
			require.NoError(t, os.Truncate(filepath.Join(dir, snapshotName(10)), 0))
		}, 0, []string{logName(10), snapshotName(10)}},
		"bit flipped in the head of the log": {func(t *testing.T, dir string) {
			flip(t, filepath.Join(dir, logName(10)), 1000)
		}, 10, []string{logName(10)}},
		"unfinished snapshot": {func(t *testing.T, dir string) {
			grow(t, filepath.Join(dir, unfinishedName), []byte("tgrep"))
		}, 20, nil},
	} {
		t.Run(name, func(t *testing.T) {
			dir := h.newDataDir(t)
			c.damage(t, filepath.Join(dir, "replica"))
			var logs bytes.Buffer
			r := openDir(t, dir, &logs)
			v := r.View()
			if v.Version() > 0 && v.Digest() != h.views[v.Version()].Digest() {
				t.Errorf("version %d has another digest than the history", v.Version())
			}
			if c.version > 0 && v.Version() != c.version {
				t.Errorf("got version %d, want %d", v.Version(), c.version)
			}
			found, _ := filepath.Glob(filepath.Join(dir, damagedPrefix+"*", "*"))
			var names []string
			for _, f := range found {
				names = append(names, filepath.Base(f))
			}
			slices.Sort(names)
			if !slices.Equal(names, c.aside) {
				t.Errorf("set aside %v, want %v", names, c.aside)
			}
			for _, name := range c.aside {
				if !strings.Contains(logs.String(), name) {
					t.Errorf("the log doesn't name %s:\n%s", name, &logs)
				}
			}
			h.commitAll(t, r, 20)
		})
	}
}

func truncate(t *testing.T, path string, n int64) {
	t.Helper()
	info, err := os.Stat(path)
	if err == nil {
		err = os.Truncate(path, info.Size()-n)
	}
	require.NoError(t, err)
}

func grow(t *testing.T, path string, b []byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.Write(b)
		err = errors.Join(err, f.Close())
	}
	require.NoError(t, err)
}

// flip changes a bit at 1/part of the file's length.
func flip(t *testing.T, path string, part int) {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	b[max(len(b)/part, 12)] ^= 1
	require.NoError(t, os.WriteFile(path, b, 0o600))
}

func TestOnlyTheLatestDamagedDirectoriesAreKept(t *testing.T) {
	h := newHistory(t).add(19, 50)
	dir := h.newDataDir(t)
	for _, name := range []string{"20250101", "20250102", "20250103", "20250104"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, damagedPrefix+name), 0o700))
	}
	flip(t, filepath.Join(dir, "replica", snapshotName(10)), 2)
	openDir(t, dir, nil)
	found, _ := filepath.Glob(filepath.Join(dir, damagedPrefix+"*"))
	require.Len(t, found, keptDamaged, "kept directories")
	assert.NotRegexp(t, `20250102$`, found[0], "oldest kept directory")
}

// Earlier versions began the next log while they wrote its snapshot.
func TestLogsWithoutTheirSnapshotContinueEachOther(t *testing.T) {
	h := newHistory(t).add(29, 50)
	dir := h.newDataDir(t)
	log := fileHead(logMagic, h.views[20])
	for _, delta := range h.all[20:25] {
		log = appendRecord(log, delta.Encode())
	}
	grow(t, filepath.Join(dir, "replica", logName(20)), log)
	grow(t, filepath.Join(dir, "replica", snapshotName(20)+".tmp"), []byte("tgrep"))
	for _, want := range []uint64{25, 30} {
		r := openDir(t, dir, nil)
		assert.Equal(t, want, r.View().Version(), "catalog version")
		assert.Zero(t, value(r.metrics.damaged), "damaged files when opening version %d", want)

		h.commitAll(t, r, 30)
		require.NoError(t, r.Close())
	}
}

// wantFiles checks that the replica consists of the snapshot of a version and its log.
func wantFiles(t *testing.T, dir string, version uint64) {
	t.Helper()
	got, _ := filepath.Glob(filepath.Join(dir, "replica", "*"))
	want := []string{filepath.Join(dir, "replica", logName(version)), filepath.Join(dir, "replica", snapshotName(version))}
	if !slices.Equal(got, want) {
		t.Errorf("files in the replica's directory: got %v, want %v", got, want)
	}
}

func TestLargeLogIsReplacedByASnapshot(t *testing.T) {
	h := newHistory(t).add(19, 60_000)
	dir := t.TempDir()
	d, err := openStopped(t, dir, nil)
	require.NoError(t, err)
	require.NoError(t, d.write()) // the first snapshot sets the limit
	d.limit = 1 << 20
	require.NoError(t, h.writeAll(d, 0, 10))
	wantFiles(t, dir, 0)
	require.NoError(t, errors.Join(h.writeAll(d, 10, 20), d.close()))
	wantFiles(t, dir, 20)
}

func TestIdleLogIsReplacedByASnapshot(t *testing.T) {
	h := newHistory(t).add(19, 60_000)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		r := openDir(t, dir, nil)
		synctest.Wait()
		h.commitAll(t, r, 20)
		advance(quietAfter - time.Second)
		wantFiles(t, dir, 0)
		advance(time.Second)
		wantFiles(t, dir, 20)
	})
}

func TestChangesAreSyncedAndThenNothingIsWritten(t *testing.T) {
	h := newHistory(t).add(19, 50)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		files := &crashingFiles{left: 1000, synced: make(map[string][]byte)}
		r := mustOpen(t, Options{Dir: dir, files: files})
		synctest.Wait()
		h.commitAll(t, r, 20)
		synctest.Wait()
		left := files.left
		advance(time.Hour)
		if files.left != left {
			t.Errorf("%d operations while idle", left-files.left)
		}
		files.cutPower(t, filepath.Join(dir, "replica"))
	})
	if got := openDir(t, dir, nil).View().Version(); got != 20 {
		t.Errorf("got version %d after a power failure, want 20", got)
	}
}

// failingFiles is a fileSystem that returns errors from all writes while full is set.
type failingFiles struct {
	osFiles
	mu   sync.Mutex
	full bool
}

func (f *failingFiles) set(full bool) { f.mu.Lock(); defer f.mu.Unlock(); f.full = full }

func (f *failingFiles) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.full {
		return errors.New("no space left on device")
	}
	return nil
}

func (f *failingFiles) Append(path string, size int64) (diskFile, error) {
	if err := f.err(); err != nil {
		return nil, err
	}
	file, err := f.osFiles.Append(path, size)
	if err != nil {
		return nil, err
	}
	return &failingFile{file, f}, nil
}

type failingFile struct {
	diskFile
	files *failingFiles
}

func (f *failingFile) Write(b []byte) (int, error) {
	if err := f.files.err(); err != nil {
		return 0, err
	}
	return f.diskFile.Write(b)
}

func TestReplicaWorksWhileTheDiskIsFull(t *testing.T) {
	h := newHistory(t).add(19, 50)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		files := &failingFiles{}
		var published []uint64
		r := mustOpen(t, Options{Dir: dir, files: files, OnCommit: func(v *catalog.View, _ []catalog.Change) {
			published = append(published, v.Version())
		}})
		stop := startServing(t, r.Serve)
		defer stop()
		h.commitAll(t, r, 5)
		files.set(true)
		h.commitAll(t, r, 10)
		advance(25 * time.Second)
		if n := value(r.metrics.disk); n < 2 {
			t.Errorf("%v failures counted, want at least 2", n)
		}
		assert.ErrorContains(t, r.DiskErr(), "no space left", "problem reported while the disk is full")

		files.set(false)
		h.commitAll(t, r, 15)
		advance(15 * time.Second)
		h.commitAll(t, r, 20)
		require.NoError(t, r.DiskErr())
		if len(published) != 21 {
			t.Errorf("published versions %v, want all 21", published)
		}
	})
	if r := openDir(t, dir, nil); r.View().Digest() != h.view().Digest() {
		t.Errorf("version %d read from disk, want the latest", r.View().Version())
	}
}

// The catalog contains hashes of tokens.
func TestFilesArePrivate(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, newHistory(t).replicaAt(t, 1, Options{Dir: dir}).Close())
	for _, name := range []string{"", snapshotName(1), logName(1)} {
		info, err := os.Stat(filepath.Join(dir, "replica", name))
		require.NoError(t, err, "replica/%s", name)
		assert.Zero(t, info.Mode()&0o077, "permissions of group and others on replica/%s", name)
	}
}
