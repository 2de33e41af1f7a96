package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases"
)

// DownloadFunc copies a released file and returns its digest, like [releases.Reader.Download]. Downloads of one project
// wait for each other.
type DownloadFunc func(context.Context, releases.Project, *releases.Release, *releases.File, io.Writer) (sha256 string, err error)

// upload is a file of a release at its host.
type upload struct {
	project releases.Project
	release *releases.Release
	file    *releases.File
}

func (u upload) url() string { return u.project.URL(u.release, u.file) }

// key returns the cache key for the upload and the given digest. sha256 is empty until the list of releases contains the file's
// digest.
func (u upload) key(sha256 string) string {
	return fmt.Sprintln(u.url(), u.file.ID, u.file.Doubts, sha256)
}

const (
	// How long to wait after a failure before reading a new file (newPause) or an older file (olderPause) again.
	newPause   = 10 * time.Minute
	olderPause = time.Hour

	// A batch of older files ends after batchTime, or after batchFiles files. The builder then decides whether the index has room
	// for more.
	batchTime  = time.Minute
	batchFiles = 1000

	maxBatches = 8 // concurrent batches, at most one per project
)

// files reads package files in the background, and caches the results. Only the builder's goroutine may start or cancel reads.
type files struct {
	format   format
	download DownloadFunc
	client   *origin.Client

	results *origin.Cache[string, Content] // by [upload.key]
	ended   atomic.Uint64                  // grows when a new file or a batch has been read

	batches map[releases.Project]*batch
	running sync.WaitGroup
}

// batch is a background job that reads some of a project's older files.
type batch struct {
	cancel context.CancelFunc
	done   atomic.Bool
}

func newFiles(f format, download DownloadFunc, hosts http.RoundTripper) *files {
	results := origin.NewCache(origin.CacheOptions[string, Content]{Limit: 2 * maxBatches * batchFiles, Timeout: time.Hour, Pause: newPause, Now: wallClock})
	client := origin.NewClient(hosts, origin.Policy{})
	return &files{format: f, download: download, client: client, results: results, batches: map[releases.Project]*batch{}}
}

// wallClock returns the time without its monotonic reading, which stands still while a machine is suspended.
func wallClock() time.Time { return time.Now().Round(0) }

// close cancels all reading, and returns when it has ended.
func (f *files) close() {
	for _, b := range f.batches {
		b.cancel()
	}
	f.running.Wait()
	f.results.Close()
}

// result returns the last result of reading a file. Both values are zero if no result is cached.
func (f *files) result(u upload) (Content, error) {
	known := f.results.Entry(u.key(u.file.SHA256))
	return known.Value, known.Err
}

// due returns the uploads that may be read now. It leaves out uploads that are waiting for a retry after a failure.
func (f *files) due(list []upload) []upload {
	now := wallClock()
	return slices.DeleteFunc(slices.Clone(list), func(u upload) bool { return now.Before(f.results.Entry(u.key(u.file.SHA256)).Retry) })
}

// readNew starts to download each file, unless its download is already running. It cancels the project's batch of older files,
// because the new files would have to wait for that batch's download.
func (f *files) readNew(ctx context.Context, list []upload) {
	for _, u := range list {
		if b := f.batches[u.project]; b != nil {
			b.cancel()
		}

		key := u.key(u.file.SHA256)
		known := f.results.Entry(key)
		if known.Value != (Content{}) {
			continue // it has just been read
		}

		_, _ = f.results.Refresh(ctx, key, known, 0, 0, func(ctx context.Context) (Content, time.Duration, error) { // a later round gets the result
			d, err := f.readWhole(ctx, u)
			f.keep(u, d, err, newPause)
			f.ended.Add(1)
			return d, 0, err
		})
	}
}

// readOlder starts a batch that reads up to batchFiles files from the start of list. All files belong to one project. It does
// nothing if the project already has a batch, or if too many batches are running.
func (f *files) readOlder(ctx context.Context, list []upload) {
	for project, b := range f.batches {
		if b.done.Load() {
			delete(f.batches, project)
		}
	}

	project := list[0].project
	if f.batches[project] != nil || len(f.batches) >= maxBatches {
		return
	}

	ctx, cancel := context.WithCancel(ctx)
	b := &batch{cancel: cancel}
	f.batches[project] = b
	f.running.Go(func() {
		defer cancel()
		f.readBatch(ctx, list[:min(len(list), batchFiles)])
		b.done.Store(true)
		f.ended.Add(1)
	})
}

// readBatch reads files one after the other.
func (f *files) readBatch(ctx context.Context, list []upload) {
	start := time.Now()
	for _, u := range list {
		if time.Since(start) > batchTime {
			return
		}
		if known, _ := f.result(u); known != (Content{}) {
			continue // the previous batch has just read it
		}

		d, err := f.readOld(ctx, u)
		if busy, ok := errors.AsType[releases.BusyError](err); ok {
			_ = loop.Sleep(ctx, min(cmp.Or(busy.Wait, time.Minute), olderPause)) // the next batch begins with this file
			return
		}
		if ctx.Err() != nil {
			return
		}
		f.keep(u, d, err, olderPause)
	}
}

// keep stores the result of reading a file. After a failure, the file isn't read again until the given pause has passed.
func (f *files) keep(u upload, d Content, err error, pause time.Duration) {
	key := u.key(u.file.SHA256)
	if err != nil {
		f.results.Update(key, func(e *origin.Entry[Content]) { e.Err, e.Retry = err, wallClock().Add(pause) })
		return
	}

	f.results.Put(key, d, 0)
	f.results.Put(u.key(d.SHA256), d, 0) // the key changes if the list of releases only now learns the digest
}

// readOld reads only the beginning of a file whose digest is known. Clients check the digest when they download the file.
func (f *files) readOld(ctx context.Context, u upload) (Content, error) {
	if u.file.SHA256 == "" {
		return f.readWhole(ctx, u)
	}

	h, err := f.fetchHead(ctx, u)
	switch {
	case err != nil:
		return Content{}, err
	case h.size < 0:
		return f.readWhole(ctx, u)
	}
	return f.format.read(h, u.file.SHA256), nil
}

// readWhole downloads a whole file and reads its metadata. The download verifies the file's digest or, if the digest was unknown,
// adds it to the list of releases.
func (f *files) readWhole(ctx context.Context, u upload) (Content, error) {
	tooLarge := Content{SHA256: u.file.SHA256, Invalid: errFileTooLarge.Error()}
	if u.file.Size == 0 && f.fetchSize(ctx, u) >= maxFile { // GitLab lists no sizes
		return tooLarge, nil
	}

	var h head
	sha256, err := f.download(ctx, u.project, u.release, u.file, &h)
	switch {
	case h.size >= maxFile:
		return tooLarge, nil
	case err != nil:
		return Content{}, err
	}
	return f.format.read(&h, sha256), nil
}
