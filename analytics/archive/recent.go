package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"time"
)

// recentDir is the folder of files that are replaced while their events may still change.
const recentDir = "_recent/"

const (
	// recentInterval is how often the files in recentDir are replaced. If one attempt fails, the next attempt still keeps them
	// less than an hour behind.
	recentInterval = 20 * time.Minute
	// recentRetry is the pause after a failed attempt to replace the files.
	recentRetry = 5 * time.Minute
)

// recentFile is a file below _recent.
type recentFile struct {
	name  string // relative to recentDir
	write func(to *os.File) (rows int64, err error)
}

// replaceRecent writes the given files below _recent, and deletes the other files there that are obsolete. A given file without
// rows is deleted too. dir is for temporary files.
func replaceRecent(ctx context.Context, to Destination, dir string, files []recentFile, obsolete func(name string) bool) error {
	listed := map[string]bool{}
	for _, f := range files {
		listed[f.name] = true
	}
	present, err := removeRecent(ctx, to, func(name string) bool { return !listed[name] && obsolete(name) })
	if present == nil {
		return err
	}
	errs := []error{err}
	for _, f := range files {
		name := recentDir + f.name
		_, exists := present[name]
		rows, _, err := put(ctx, to.Replace, dir, name, f.write)
		if err == nil && rows == 0 && exists {
			err = fileError("delete", name, to.Remove(ctx, name))
		}
		if err != nil {
			errs = append(errs, fileError("write", name, err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(errs...)
}

// removeRecent deletes the obsolete files below _recent. It returns all files that were there before the
// deletion, or nil if it can't list them.
func removeRecent(ctx context.Context, to Destination, obsolete func(name string) bool) (map[string]Object, error) {
	present, err := to.List(ctx, recentDir)
	if err != nil {
		return nil, fmt.Errorf("list recent events: %w", err)
	}
	var errs []error
	for name := range present {
		if obsolete(name[len(recentDir):]) {
			errs = append(errs, fileError("delete", name, to.Remove(ctx, name)))
		}
	}
	return present, errors.Join(errs...)
}

// put runs the write callback on a temporary file, and passes that file to the store callback. The file is necessary because a
// destination needs the size in advance and must not get incomplete files. Without rows, nothing is stored.
func put(ctx context.Context, store func(context.Context, string, io.ReaderAt, int64) error, dir, name string, write func(*os.File) (int64, error)) (rows, size int64, err error) {
	f, err := os.CreateTemp(dir, "export-*"+path.Ext(name))
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	if rows, err = write(f); err != nil || rows == 0 {
		return 0, 0, err
	}
	if size, err = f.Seek(0, io.SeekEnd); err != nil {
		return 0, 0, err
	}
	return rows, size, store(ctx, name, f, size)
}
