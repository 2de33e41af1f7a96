package container

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/lru"
)

// Limits of the manifests on disk.
const (
	maxFileBytes = 64 << 20
	diskBlock    = 4 << 10 // a file takes whole blocks
	fileOverhead = 256     // its entry in the directory, which may be half empty
	maxUnsaved   = 1024    // queue length; a dropped manifest is saved when the registry next confirms it
)

// manifestFiles keeps the bodies of public manifests on disk, so that fetching them again after a restart doesn't use up a
// registry's rate limit. A restarted node doesn't know which repositories have become private. So a file is read only after the
// registry has confirmed its digest to an anonymous request, and never during an outage.
//
// Any error is treated as a cache miss. Files need no sync, because each read checks the digest.
type manifestFiles struct {
	dir     string // empty: nothing is kept
	hasRoom func() bool
	limit   int64
	logger  *slog.Logger
	unsaved chan manifestFile

	mu           sync.Mutex                  // guards the fields below; never held during I/O
	sizes        lru.Unlocked[string, int64] // by name, in the order of their last confirmation
	total        int64
	repositories map[string]int // the number of files, by the first part of their names
}

type manifestFile struct {
	name string
	body []byte
}

// manifestFileName matches the names that [fileNameOf] returns. Other files in the folder are left alone.
var manifestFileName = regexp.MustCompile(`^[0-9a-f]{32}-[0-9a-f]{32}$`)

func fileNameOf(ep endpoint, digest string) string {
	return shortHash(ep.url("")) + "-" + shortHash(digest)
}

func repositoryOfFile(name string) string {
	repository, _, _ := strings.Cut(name, "-")
	return repository
}

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

// openManifestFiles lists the files in dir, which need not exist.
func openManifestFiles(dir string, hasRoom func() bool, logger *slog.Logger) *manifestFiles {
	f := &manifestFiles{dir: dir, hasRoom: hasRoom, limit: maxFileBytes, logger: logger, repositories: map[string]int{}}
	f.sizes = lru.NewUnlocked(math.MaxInt, f.subtract)
	if dir == "" {
		return f
	}
	f.unsaved = make(chan manifestFile, maxUnsaved)

	var files []fs.FileInfo
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		info, err := entry.Info()
		if err == nil && info.Mode().IsRegular() && manifestFileName.MatchString(info.Name()) {
			files = append(files, info)
		}
	}

	slices.SortFunc(files, func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	for _, info := range files {
		if info.Size() > maxKept {
			f.remove(info.Name())
		} else {
			f.add(info.Name(), info.Size())
		}
	}
	return f
}

// mayHave reports whether the manifest may be on disk. For a digest, it checks for that manifest's file. For a tag, it checks
// whether the repository has any file.
func (f *manifestFiles) mayHave(key manifestKey) bool {
	name := fileNameOf(key.endpoint, key.reference)

	f.mu.Lock()
	defer f.mu.Unlock()
	if key.byDigest() {
		return f.sizes.Contains(name)
	}
	return f.repositories[repositoryOfFile(name)] > 0
}

// read returns the manifest with the given digest, or nil. It deletes the file if it is damaged.
func (f *manifestFiles) read(ep endpoint, digest string) []byte {
	if !f.mayHave(manifestKey{endpoint: ep, reference: digest}) {
		return nil
	}

	name := fileNameOf(ep, digest)
	body, err := os.ReadFile(filepath.Join(f.dir, name))
	if err != nil || !hasDigest(body, digest) {
		f.remove(name)
		return nil
	}
	return body
}

// save queues a manifest to be written to disk. If its file already exists, only the file's time is updated. save never blocks.
func (f *manifestFiles) save(ep endpoint, h *cachedManifest) {
	select {
	case f.unsaved <- manifestFile{fileNameOf(ep, h.digest), h.body}:
	default:
	}
}

func (f *manifestFiles) String() string { return "manifest files" }

// Serve writes the queued manifests to disk. When ctx ends, it writes the rest of the queue before returning.
func (f *manifestFiles) Serve(ctx context.Context) error {
	for {
		select {
		case file := <-f.unsaved:
			f.write(file)
		case <-ctx.Done():
			for range len(f.unsaved) {
				f.write(<-f.unsaved)
			}
			return ctx.Err()
		}
	}
}

func (f *manifestFiles) write(file manifestFile) {
	path := filepath.Join(f.dir, file.name)

	f.mu.Lock()
	_, isListed := f.sizes.Get(file.name) // makes it the newest
	f.mu.Unlock()

	if isListed {
		if err := os.Chtimes(path, time.Time{}, time.Now()); err == nil {
			return
		}
	}
	if !f.hasRoom() {
		return
	}

	err := os.MkdirAll(f.dir, 0o700)
	if err == nil {
		err = os.WriteFile(path, file.body, 0o600)
	}
	if err != nil {
		f.logger.Debug("cannot keep a manifest on disk", "err", err)
		f.remove(file.name)
		return
	}
	f.add(file.name, int64(len(file.body)))
}

// add lists a file as the newest, and deletes the oldest ones while the total is above the limit.
func (f *manifestFiles) add(name string, length int64) {
	size := (length+diskBlock-1)/diskBlock*diskBlock + fileOverhead

	f.mu.Lock()
	f.sizes.Remove(name)
	f.sizes.Add(name, size)
	f.total += size
	f.repositories[repositoryOfFile(name)]++

	var evicted []string
	for f.total > f.limit {
		oldest, _, _ := f.sizes.RemoveOldest()
		evicted = append(evicted, oldest)
	}
	f.mu.Unlock()

	for _, oldest := range evicted {
		f.remove(oldest)
	}
}

func (f *manifestFiles) remove(name string) {
	f.mu.Lock()
	f.sizes.Remove(name)
	f.mu.Unlock()

	_ = os.Remove(filepath.Join(f.dir, name)) // if this fails, the file is listed again at the next start
}

// subtract updates the totals when an entry is removed from f.sizes. The caller holds f.mu.
func (f *manifestFiles) subtract(name string, size int64) {
	f.total -= size

	repository := repositoryOfFile(name)
	f.repositories[repository]--
	if f.repositories[repository] == 0 {
		delete(f.repositories, repository)
	}
}
