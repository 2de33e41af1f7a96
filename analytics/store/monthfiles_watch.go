package store

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

const (
	// VerifyInterval is how often the next part of the files is verified; see [NextToVerify].
	VerifyInterval = 24 * time.Hour
	// presenceInterval is how often the store looks for files that have vanished or are back.
	presenceInterval = 15 * time.Second
)

// NextToVerify returns the next files to verify. It continues in name order after the file that was verified last, and wraps around
// at the end. The files add up to a thirtieth of all bytes, but at least 64 MB. So daily calls cover every file within a month.
func NextToVerify(sizes map[string]int64, last string) (next []string) {
	var total int64
	for _, size := range sizes {
		total += size
	}

	names := slices.Sorted(maps.Keys(sizes))
	start, found := slices.BinarySearch(names, last)
	if found {
		start++
	}

	budget := max(total/30, 64_000_000)
	for _, name := range slices.Concat(names[start:], names[:start]) {
		if budget <= 0 {
			break
		}
		next = append(next, name)
		budget -= sizes[name]
	}
	return next
}

// watchFiles verifies month files until ctx ends. It verifies some files at the start and once a day, and all files after a
// statement has failed.
func (s *Store) watchFiles(ctx context.Context) {
	var verified time.Time
	for {
		var err error
		if time.Since(verified) >= VerifyInterval && s.folder.monthFiles.Load() != nil {
			verified = time.Now()
			err = s.verifyNextPart(ctx)
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(presenceInterval):
			err = errors.Join(err, s.verify(ctx, s.folder.missingFiles(), !s.hasArchive()))
		case <-s.folder.watch.suspected:
			start := time.Now()
			err = errors.Join(err, s.VerifyFiles(ctx))
			_ = loop.Sleep(ctx, 10*time.Since(start)) // limits the cost if statements keep failing for another reason
		}

		if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot verify month files", "err", err)
		}
	}
}

// verifyNextPart verifies the files whose turn it is. Without an archive, it also verifies all files that have no checksum yet.
func (s *Store) verifyNextPart(ctx context.Context) error {
	sizes := map[string]int64{}
	for _, f := range s.MonthFiles() {
		sizes[f.Path] = f.Bytes
	}
	next := s.folder.watch.takeTurn(sizes)

	adopt := !s.hasArchive()
	isDue := func(f file) bool { return slices.Contains(next, f.path) || (f.sum == "" && adopt) }
	return s.verify(ctx, s.folder.filesWhere(isDue), adopt)
}

// fileWatch tracks which month files are damaged, and which file was verified last. Its state is saved outside the database,
// because a damaged month file may prevent the database from opening. It is safe for concurrent use.
type fileWatch struct {
	path      string
	log       *slog.Logger
	suspected chan struct{}
	found     chan struct{} // see [Store.FileLost]
	losses    atomic.Int64

	mu    sync.Mutex
	state struct {
		Last    string   `json:"last"`
		Damaged []string `json:"damaged,omitempty"`
	}
}

func openFileWatch(dir string, log *slog.Logger) *fileWatch {
	w := &fileWatch{path: filepath.Join(dir, "verified.json"), log: log, suspected: make(chan struct{}, 1), found: make(chan struct{}, 1)}
	if err := durable.ReadJSON(w.path, &w.state); err != nil {
		w.suspect()
	}
	return w
}

// FileLost returns a channel that signals its one reader when a month file begins to count as missing.
func (s *Store) FileLost() <-chan struct{} { return s.folder.watch.found }

// FilesLost returns how many times a month file has gone missing since the store was opened.
func (s *Store) FilesLost() int64 { return s.folder.watch.losses.Load() }

// suspect asks [Store.watchFiles] to verify all files soon.
func (w *fileWatch) suspect() { loop.Wake(w.suspected) }

// ordinaryFailures are the types of DuckDB errors that don't suggest a damaged file.
var ordinaryFailures = []duckdb.ErrorType{
	duckdb.ErrorTypeParser, duckdb.ErrorTypeSyntax, duckdb.ErrorTypeCatalog, duckdb.ErrorTypePermission,
	duckdb.ErrorTypeTransaction, duckdb.ErrorTypeInterrupt, duckdb.ErrorTypeOutOfMemory,
}

// noteFailure requests a check of all month files if a statement's error may come from damage. DuckDB has no error type for
// damage, and rarely names the file.
func (w *fileWatch) noteFailure(err error) {
	if fault, ok := errors.AsType[*duckdb.Error](err); ok && !slices.Contains(ordinaryFailures, fault.Type) {
		w.suspect()
	}
}

func (w *fileWatch) isDamaged(path string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Contains(w.state.Damaged, path)
}

// note records the result of a file's check.
func (w *fileWatch) note(path string, isDamaged bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	i := slices.Index(w.state.Damaged, path)
	switch {
	case isDamaged && i < 0:
		w.state.Damaged = append(w.state.Damaged, path)
		w.save()
	case !isDamaged && i >= 0:
		w.state.Damaged = slices.Delete(w.state.Damaged, i, i+1)
		w.save()
		w.log.Info("a month file is back", "file", path)
	}
}

// takeTurn returns the files to verify next. It forgets damaged files that are no longer recorded.
func (w *fileWatch) takeTurn(sizes map[string]int64) []string {
	w.mu.Lock()
	defer w.mu.Unlock()

	next := NextToVerify(sizes, w.state.Last)
	if len(next) > 0 {
		w.state.Last = next[len(next)-1]
		w.state.Damaged = slices.DeleteFunc(w.state.Damaged, func(path string) bool { return sizes[path] == 0 })
		w.save()
	}
	return next
}

func (w *fileWatch) save() {
	if err := durable.WriteJSON(w.path, w.state); err != nil {
		w.log.Warn("cannot save which month files were verified", "err", err)
	}
}
