// Package archive writes events as files to S3-compatible buckets and directories, where Trino,
// Spark, ClickHouse and others read them:
//
//	owner=acme/date=2026-11-23/events.parquet    a finished day: see [Export]
//	owner=acme/month=2026-08/UUID.parquet        an old month: see [Archive]
//	_recent/owner=acme/…                         events that have no such file yet
//	_delta_log/, _days/, _names/                 the same as a Delta Lake table: see table.go
//	_restore/…                                   what else a restore needs: see [OpenBackup]
//
// The destination itself holds the state, so a node that was interrupted or replaced lists the destination and continues. Files
// below _recent are replaced as a whole. A file of a finished day or an old month never gets different content under the same
// name, because other programs may already have loaded it. Readers of the Hive layout ignore names that start with an underscore,
// so they don't count the copies of events in _recent and the other such folders.
package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

var (
	// ErrURL is returned by [Open] for an invalid address.
	ErrURL = errors.New("must be an absolute directory path, s3://BUCKET[/PREFIX] or https://HOST/BUCKET[/PREFIX][?region=REGION]")
	// ErrExists is returned by Add if the file exists. The existing file is left unchanged.
	ErrExists = errors.New("the file already exists")
)

// Destination is where files go. Several nodes may share one.
type Destination interface {
	// Read returns the content of a small file, or an error that matches [fs.ErrNotExist].
	Read(ctx context.Context, name string) ([]byte, error)
	// Get writes the content of a file of any size to w. It returns the same errors as Read.
	Get(ctx context.Context, name string, w io.Writer) error
	// List returns the files whose names begin with a prefix that ends in "/" or "=".
	List(ctx context.Context, prefix string) (map[string]Object, error)
	// Add writes size bytes as a new file, atomically, or returns [ErrExists].
	Add(ctx context.Context, name string, from io.ReaderAt, size int64) error
	// Replace is Add for a file that may exist.
	Replace(ctx context.Context, name string, from io.ReaderAt, size int64) error
	// Remove deletes a file, if it exists.
	Remove(ctx context.Context, name string) error
}

// Object is a file in a destination.
type Object struct {
	Size     int64
	Modified time.Time
}

// Open returns the destination for an address: a directory, which is created, or a bucket.
// credentialsFile is an AWS credentials file, section [default]. If it is empty, an s3:// URL gets its keys from
// variables, profiles or a role, as in AWS's tools. Other URLs use the keys in the AWS_ variables, or none, and never
// ask for a role. Open doesn't connect.
func Open(address, credentialsFile string) (Destination, error) {
	if !filepath.IsAbs(address) {
		return openBucket(address, credentialsFile)
	}
	if err := os.MkdirAll(address, 0o750); err != nil {
		return nil, fmt.Errorf("create the directory for events: %w", addWriteRemedy(address, err))
	}
	return directory(address), nil
}

// addWriteRemedy adds the remedy to the error if the node may not write to a directory. The Debian package's systemd service
// can write only to its own directory, regardless of file ownership.
func addWriteRemedy(dir string, err error) error {
	if !errors.Is(err, syscall.EROFS) && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w; create %s for the user that runs the node, and if systemd starts it, run `systemctl edit tallygate` and add the lines [Service] and ReadWritePaths=%s", err, dir, dir)
}

// directory is a [Destination] in the file system. It may be local, or a share that several nodes have mounted.
type directory string

func (d directory) path(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

func (d directory) Read(_ context.Context, name string) ([]byte, error) {
	return os.ReadFile(d.path(name))
}

func (d directory) Get(_ context.Context, name string, w io.Writer) error {
	f, err := os.Open(d.path(name))
	if err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return errors.Join(err, f.Close())
}

func (d directory) List(_ context.Context, prefix string) (map[string]Object, error) {
	files := map[string]Object{}
	return files, d.listFolder(prefix[:strings.LastIndexByte(prefix, '/')+1], prefix, files)
}

// listFolder adds the files below folder whose names begin with prefix. folder is "" or ends with a slash. Symbolic links are
// followed, as in reading and writing. Otherwise, intact files would count as lost.
func (d directory) listFolder(folder, prefix string, files map[string]Object) error {
	entries, err := os.ReadDir(d.path(folder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, e := range entries {
		name := folder + e.Name()
		if !strings.HasPrefix(name, prefix) || strings.HasPrefix(e.Name(), unfinished) {
			continue
		}

		switch info, err := os.Stat(d.path(name)); {
		case errors.Is(err, fs.ErrNotExist): // deleted meanwhile
		case err != nil:
			return err
		case info.IsDir():
			if err := d.listFolder(name+"/", prefix, files); err != nil {
				return err
			}
		default:
			files[name] = Object{info.Size(), info.ModTime()}
		}
	}
	return nil
}

// unfinished is the name prefix of temporary files that are still being written.
const unfinished = ".new-"

// removeUnfinished deletes the temporary files that a crash left behind, if they were last modified before the given time.
// Neither an erasure nor the retention would ever remove the events in these files.
func (d directory) removeUnfinished(before time.Time) {
	root := string(d) + string(filepath.Separator) // so that a link is followed
	_ = filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err == nil && strings.HasPrefix(e.Name(), unfinished) {
			info, err := e.Info()
			if err == nil && info.ModTime().Before(before) {
				_ = os.Remove(path) // the next call tries again
			}
		}
		return nil
	})
}

func (d directory) Add(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	err := d.write(ctx, name, from, size, linkNew)
	if errors.Is(err, fs.ErrExist) {
		return ErrExists
	}
	return err
}

// linkNew gives a file a second name with a hard link, and fails if that name is taken. On file systems without hard links, such
// as many network shares, it checks and then renames, which isn't atomic.
func linkNew(old, name string) error {
	err := os.Link(old, name)
	if !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, syscall.EPERM) {
		return err
	}
	if _, err := os.Lstat(name); err == nil {
		return fs.ErrExist
	}
	return os.Rename(old, name)
}

func (d directory) Replace(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	return d.write(ctx, name, from, size, os.Rename)
}

// write writes a temporary file in the target's folder, and calls move to give the file its final name.
func (d directory) write(ctx context.Context, name string, from io.ReaderAt, size int64, move func(old, name string) error) (err error) {
	to := d.path(name)
	if err := os.MkdirAll(filepath.Dir(to), 0o750); err != nil {
		return addWriteRemedy(string(d), err)
	}
	f, err := os.CreateTemp(filepath.Dir(to), unfinished+"*")
	if err != nil {
		return addWriteRemedy(string(d), err)
	}
	defer func() {
		if gone := os.Remove(f.Name()); !errors.Is(gone, fs.ErrNotExist) {
			err = errors.Join(err, gone)
		}
	}()
	n, err := io.Copy(f, io.NewSectionReader(from, 0, size))
	if err == nil && n != size {
		err = io.ErrUnexpectedEOF
	}
	if err == nil {
		err = f.Chmod(0o640)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close(), ctx.Err()); err != nil {
		return err
	}
	if err := move(f.Name(), to); err != nil {
		return err
	}

	// Sync each folder up to the root, because the folders may be new too.
	for dir := filepath.Dir(to); ; dir = filepath.Dir(dir) {
		if err := durable.SyncDir(dir); err != nil || len(dir) <= len(filepath.Clean(string(d))) {
			return err
		}
	}
}

func (d directory) Remove(_ context.Context, name string) error {
	return durable.Remove(d.path(name))
}
