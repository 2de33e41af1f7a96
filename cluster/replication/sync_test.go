package replication

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// survivingVersion returns the version with which a node would start after a power failure at this moment.
func (c *crashingFiles) survivingVersion(t *testing.T) uint64 {
	c.mu.Lock()
	synced := maps.Clone(c.synced)
	c.mu.Unlock()

	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "replica"), 0o700))
	for path, content := range synced {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "replica", filepath.Base(path)), content, 0o600))
	}
	view, err := Load(dir, nil)
	require.NoError(t, err)
	return view.Version()
}

func TestEveryServedVersionSurvivesAPowerFailure(t *testing.T) {
	h := newHistory(t).add(9, 50)
	for name, receive := range map[string]func(*testing.T, *Replica, *fakeFetch){
		"from raft":          func(t *testing.T, r *Replica, _ *fakeFetch) { h.commitAll(t, r, 10) },
		"snapshot from raft": func(t *testing.T, r *Replica, _ *fakeFetch) { require.NoError(t, r.Commit(h.view(), nil, nil)) },
		"by gossip": func(_ *testing.T, r *Replica, _ *fakeFetch) {
			for v := uint64(2); v <= 10; v++ {
				r.Receive(h.delta(v, "a").Encode(), "a")
			}
		},
		"fetched": func(_ *testing.T, r *Replica, _ *fakeFetch) { r.Announce(10, nil, "a") },
		"fetched snapshot": func(_ *testing.T, r *Replica, fetch *fakeFetch) {
			fetch.deltas = func(Peer, DeltasRequest) (DeltasAnswer, error) { return DeltasAnswer{Version: 10}, nil }
			r.Announce(10, nil, "a")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				files := &crashingFiles{left: 1000, synced: make(map[string][]byte)}
				slow := &slowFiles{fileSystem: files}
				slow.sync.Store(int64(syncTimeout / 10))
				fetch := h.fetch(10)
				r := h.replicaAt(t, 1, Options{Dir: t.TempDir(), files: slow, Fetch: fetch, OnCommit: func(v *catalog.View, _ []catalog.Change) {
					if got := files.survivingVersion(t); got < v.Version() {
						t.Errorf("the node serves version %d, but would have %d after a power failure", v.Version(), got)
					}
				}})
				defer startServing(t, r.Serve)()

				receive(t, r, fetch)
				advance(5 * time.Second)
				if got := r.View().Version(); got != 10 {
					t.Errorf("got version %d, want 10", got)
				}
			})
		})
	}
}

func TestStartSyncsWhatAKilledProcessHasWritten(t *testing.T) {
	h := newHistory(t).add(19, 50)
	dir := h.newDataDir(t)
	synctest.Test(t, func(t *testing.T) {
		files := &crashingFiles{left: 1000, synced: make(map[string][]byte)}
		slow := &slowFiles{fileSystem: files}
		slow.sync.Store(int64(syncTimeout / 10))
		mustOpen(t, Options{Dir: dir, files: slow})

		files.mu.Lock()
		defer files.mu.Unlock()
		if files.synced[filepath.Join(dir, "replica", logName(10))] == nil {
			t.Error("the node serves the changes of a log that it hasn't synced")
		}
	})
}

// slowFiles is a fileSystem whose files take a time.Duration for each write and each sync.
type slowFiles struct {
	fileSystem
	write, sync atomic.Int64
}

func (f *slowFiles) Append(path string, size int64) (diskFile, error) {
	file, err := f.fileSystem.Append(path, size)
	return slowFile{file, f}, err
}

type slowFile struct {
	diskFile
	files *slowFiles
}

func (f slowFile) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(f.files.write.Load()))
	return f.diskFile.Write(b)
}

func (f slowFile) Sync() error {
	time.Sleep(time.Duration(f.files.sync.Load()))
	return f.diskFile.Sync()
}

func TestSlowDiskDelaysOneChangeAndIsAProblem(t *testing.T) {
	h := newHistory(t).add(19, 50)
	synctest.Test(t, func(t *testing.T) {
		files := &crashingFiles{left: 1000, synced: make(map[string][]byte)}
		slow := &slowFiles{fileSystem: files}
		r := h.replicaAt(t, 1, Options{Dir: t.TempDir(), files: slow})
		require.NoError(t, r.DiskErr())

		slow.sync.Store(int64(time.Hour))
		began := time.Now()
		h.commitAll(t, r, 10)
		if waited := time.Since(began); waited != syncTimeout { // virtual time
			t.Errorf("nine changes waited %v, want %v", waited, syncTimeout)
		}
		advance(time.Minute)
		if err := r.DiskErr(); !errors.Is(err, errSlow) {
			t.Errorf("got the problem %v while the disk hangs", err)
		}

		slow.sync.Store(int64(time.Millisecond))
		advance(time.Hour)
		require.NoError(t, r.DiskErr())
		h.commitAll(t, r, 11)
		if got := files.survivingVersion(t); got != 11 {
			t.Errorf("the disk has recovered, but has version %d instead of 11", got)
		}

		slow.sync.Store(int64(syncTimeout + time.Millisecond))
		h.commitAll(t, r, 12)
		advance(slowShown / 2)
		if err := r.DiskErr(); !errors.Is(err, errSlow) {
			t.Errorf("got the problem %v shortly after a slow sync", err)
		}
	})
}

func TestLongSnapshotIsAwaitedWhileItMakesProgress(t *testing.T) {
	h := newHistory(t).add(19, 50)
	synctest.Test(t, func(t *testing.T) {
		files := &crashingFiles{left: 1000, synced: make(map[string][]byte)}
		slow := &slowFiles{fileSystem: files}
		r := h.replicaAt(t, 1, Options{Dir: t.TempDir(), files: slow})

		slow.write.Store(int64(syncTimeout * 2 / 3))
		require.NoError(t, r.Commit(h.view(), nil, nil))
		require.NoError(t, r.DiskErr())
		if got := files.survivingVersion(t); got != 20 {
			t.Errorf("the disk has version %d, want 20", got)
		}
	})
}
