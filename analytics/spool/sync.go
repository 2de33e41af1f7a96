package spool

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// Sync sets when the stream's files are synced to disk.
type Sync struct {
	// Interval is the time between two syncs. A power failure can then cost acknowledged messages.
	// If it is zero, each message is synced before it is acknowledged.
	Interval time.Duration
}

func (s Sync) always() bool { return s.Interval == 0 }

// ParseSync reads --spool-sync: "always", which is the default, or a duration from 1s up.
func ParseSync(s string) (Sync, error) {
	if s == "" || s == "always" {
		return Sync{}, nil
	}

	d, err := time.ParseDuration(s)
	if err != nil || d < time.Second {
		return Sync{}, fmt.Errorf("spool sync %q is neither \"always\" nor a duration of at least 1s", s)
	}
	return Sync{Interval: d}, nil
}

// writtenBack is the age after which a file is certainly on disk, even without a sync.
const writtenBack = time.Hour

// syncFiles syncs the spool's directories and recent files. The server syncs neither the directories
// that it creates, nor what an earlier run has left in the cache.
func (s *Spool) syncFiles() error {
	err := filepath.WalkDir(s.storeDir(), func(path string, entry fs.DirEntry, err error) error {
		if err == nil {
			err = syncIfRecent(path, entry)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the server has removed it meanwhile
		}
		return err
	})
	return errors.Join(err, durable.SyncDir(s.opts.Dir), durable.SyncDir(filepath.Dir(s.opts.Dir)))
}

func syncIfRecent(path string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if err != nil || time.Since(info.ModTime()) > writtenBack {
		return err
	}

	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// blocks tracks the numbered files in which the server stores messages, in order to sync their directory. The server syncs a new
// file but not its directory, so under POSIX, a power failure could make the file disappear.
type blocks struct {
	dir     string
	syncDir func(dir string) error

	mu     sync.Mutex // guards the fields below
	newest int        // number of the newest file whose name is synced
	size   int64      // its size after the last message, or unknownSize
}

const unknownSize = -1

// forgetSize is called after a failed write, which may have made the newest file grow. [blocks.syncName] must not take that growth
// as proof that the next message went to the same file.
func (b *blocks) forgetSize() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = unknownSize
}

func (s *Spool) newBlocks() *blocks {
	return &blocks{dir: filepath.Join(s.storeDir(), "jetstream", "$G", "streams", s.stream, "msgs"), syncDir: durable.SyncDir}
}

// syncName makes sure that the name of the file with the last message is on disk. The argument is a lower bound for that
// message's size in bytes.
func (b *blocks) syncName(size int) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	info, err := os.Stat(b.path(b.newest))
	inSameFile := err == nil && b.size != unknownSize && info.Size() > b.size+int64(size)
	if inSameFile {
		b.size = info.Size()
		return nil
	}

	numbers, err := blockNumbers(b.dir)
	if err != nil {
		return err
	}
	if len(numbers) == 0 || slices.Max(numbers) < b.newest {
		return errFileMissing // the server has written to a deleted file
	}

	newest := slices.Max(numbers)
	if info, err = os.Stat(b.path(newest)); err != nil {
		return err
	}

	// Sync the parent directory too, because the server replaces b.dir itself when it deletes all messages.
	if err := errors.Join(b.syncDir(b.dir), b.syncDir(filepath.Dir(b.dir))); err != nil {
		return err
	}
	b.newest, b.size = newest, info.Size()
	return nil
}

func (b *blocks) path(number int) string { return filepath.Join(b.dir, strconv.Itoa(number)+".blk") }

// blockNumbers returns the numbers of the files of messages, in ascending order.
func blockNumbers(dir string) (numbers []int, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if n, err := strconv.Atoi(strings.TrimSuffix(entry.Name(), ".blk")); err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}
