package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// monthFolder is the directory of the month files. It writes, checks and deletes them, and knows which are recorded,
// damaged or replaced. The transactions that record files are left to its callers, and it never takes engine.mu.
type monthFolder struct {
	opts  *Options
	log   *slog.Logger
	watch *fileWatch

	monthFiles atomic.Pointer[monthFileSet] // nil before the first opening. Replaced under engine.mu, and read without it
	retired    []retired                    // guarded by engine.mu
}

// fileName returns the location of the file with a recorded path.
func (m *monthFolder) fileName(path string) string {
	return filepath.Join(m.opts.monthFilesDir(), filepath.FromSlash(path))
}

// newPath returns an unused path for a file, and creates its directory.
func (m *monthFolder) newPath(f file) (string, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return "", err
	}

	dir := ownerMonth{f.owner, f.month}.dir()
	return dir + "/" + id.String() + ".parquet", os.MkdirAll(m.fileName(dir), 0o700)
}

// recordFile adds a file to the table archive_files.
func recordFile(ctx context.Context, db database, f file) error {
	_, err := db.ExecContext(ctx, `INSERT INTO archive_files VALUES (?, ?, make_timestamp(?::BIGINT), make_timestamp(?::BIGINT), ?, ?, make_timestamp(?::BIGINT), ?, ?)`,
		f.path, f.owner, f.oldest, f.newest, f.rows, f.bytes, f.created, f.version, f.sum)
	return err
}

// markMissing marks the files that are missing or damaged, and puts the set into use. It checks only each file's size and its
// first and last bytes. A file that has failed an earlier check is verified in full.
func (m *monthFolder) markMissing(ctx context.Context, set *monthFileSet) {
	before := cmp.Or(m.monthFiles.Load(), new(monthFileSet))
	hasLostAny := false
	for path, f := range set.files {
		err := checkParquet(m.fileName(path), f.bytes)
		if err == nil && m.watch.isDamaged(path) {
			_, err = m.checkFile(ctx, f)
		}
		f.missing = err != nil
		set.files[path] = f
		m.watch.note(path, f.missing)

		if f.missing && !before.files[path].missing {
			hasLostAny = true
			m.watch.losses.Add(1)
			m.log.Error("cannot read a month file; reports leave out its events until it returns from the archive or another analytics node, or is put back",
				"file", path, "rows", f.rows, "err", err)
		}
	}

	m.monthFiles.Store(set)
	if hasLostAny {
		loop.Wake(m.watch.found)
	}
}

// checkParquet returns an error unless a file has the recorded size and begins and ends like a
// Parquet file.
func checkParquet(name string, size int64) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()

	st, err := f.Stat()
	if err != nil {
		return err
	}
	if st.Size() != size || size < 8 {
		return fmt.Errorf("it has %d bytes, not %d", st.Size(), size)
	}

	for _, at := range []int64{0, size - 4} {
		magic := make([]byte, 4)
		if _, err := f.ReadAt(magic, at); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if string(magic) != "PAR1" {
			return errors.New("it is not a Parquet file")
		}
	}
	return nil
}

// deletableSuffix is the suffix of an empty marker file. The file that it marks is being written or
// was replaced, and may be deleted unless it is recorded.
const deletableSuffix = ".loose"

func (m *monthFolder) markDeletable(f file) error {
	return os.WriteFile(m.fileName(f.path)+deletableSuffix, nil, 0o600)
}

// unmarkDeletable deletes the marker of a file that is now recorded. If that fails, the next start
// does it.
func (m *monthFolder) unmarkDeletable(f file) {
	_ = os.Remove(m.fileName(f.path) + deletableSuffix)
}

// removeUnrecorded clears the directory of everything that the database doesn't record. It deletes empty directories, and files that are
// marked as deletable, as after an interrupted move. It moves unmarked files aside: they belong to a database that was moved away or
// replaced by an older copy. If the database is new, marked files are moved aside too, because the previous database may have used them.
func (m *monthFolder) removeUnrecorded(set *monthFileSet, databaseIsNew bool) error {
	root, err := filepath.EvalSymlinks(m.opts.monthFilesDir())
	if err != nil {
		return err
	}
	aside := root + ".unrecorded-" + time.Now().UTC().Format("20060102T150405Z")

	var folders []string // below root, parents first
	var filesAside int
	var bytesAside int64
	err = filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if name != root {
				folders = append(folders, name)
			}
			return nil
		}

		rel, err := filepath.Rel(root, name)
		if err != nil {
			return err
		}
		if _, ok := set.files[filepath.ToSlash(rel)]; ok {
			return nil
		}

		if strings.HasSuffix(name, deletableSuffix) { // the walk reaches a marker after the file that it marks
			return os.Remove(name)
		}
		_, err = os.Stat(name + deletableSuffix)
		isDeletable := err == nil
		if isDeletable && !databaseIsNew {
			return os.Remove(name)
		}

		filesAside++
		bytesAside += fileSize(name)
		to := filepath.Join(aside, rel)
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			return err
		}
		return os.Rename(name, to)
	})
	if err != nil {
		return fmt.Errorf("remove unrecorded month files: %w", err)
	}

	if filesAside > 0 {
		m.log.Error("moved month files aside because they belong to another events.duckdb; stop the node and restore both, or delete the folder if another analytics node has the events",
			"folder", aside, "files", filesAside, "bytes", bytesAside)
	}

	for _, name := range slices.Backward(folders) {
		_ = os.Remove(name) // fails if it isn't empty
	}
	return nil
}

// retired is a replaced file that queries may still be reading.
type retired struct {
	path string
	at   time.Time
}

// retire schedules files for deletion after replacedFileGrace. A file that the database turns out to record is kept. The caller
// holds mu.
func (m *monthFolder) retire(files []file) {
	for _, f := range files {
		if err := m.markDeletable(f); err != nil && !errors.Is(err, fs.ErrNotExist) { // its folder may be missing
			m.log.Warn("cannot mark a replaced month file", "file", f.path, "err", err)
		}
		m.retired = slices.DeleteFunc(m.retired, func(r retired) bool { return r.path == f.path })
		m.retired = append(m.retired, retired{f.path, time.Now()})
	}
}

// retiredBytes returns the size of the replaced files that still exist. The caller holds mu.
func (m *monthFolder) retiredBytes() (size int64) {
	for _, r := range m.retired {
		size += fileSize(m.fileName(r.path))
	}
	return size
}

// deleteRetired removes files that were replaced long enough ago.
func (s *Store) deleteRetired(now time.Time) {
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if s.engine.dirty || s.engine.instance() == nil { // it isn't known which files are recorded
		return
	}

	s.folder.deleteRetired(now)
}

// deleteRetired implements [Store.deleteRetired]. The caller holds mu, and has checked that m.monthFiles matches the database.
func (m *monthFolder) deleteRetired(now time.Time) {
	recorded := m.monthFiles.Load().files
	var remaining []retired
	for _, r := range m.retired {
		if f, ok := recorded[r.path]; ok {
			m.unmarkDeletable(f)
			continue
		}
		if now.Sub(r.at) < replacedFileGrace {
			remaining = append(remaining, r)
			continue
		}

		if err := m.deleteFiles([]file{{path: r.path}}); err != nil {
			m.log.Warn("cannot delete a replaced month file; retrying", "file", r.path, "err", err)
			remaining = append(remaining, r)
		}
	}
	m.retired = remaining
}

// deleteFiles removes files, and directories that become empty.
func (m *monthFolder) deleteFiles(files []file) error {
	var errs []error
	for _, f := range files {
		name := m.fileName(f.path)
		for _, name := range []string{name, name + deletableSuffix} {
			if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, err)
			}
		}

		for dir := filepath.Dir(name); dir != m.opts.monthFilesDir(); dir = filepath.Dir(dir) {
			if err := os.Remove(dir); err != nil {
				break // the directory isn't empty
			}
		}
	}
	return errors.Join(errs...)
}

// MonthFile is a Parquet file with events of one owner and one old month.
type MonthFile struct {
	Path           string // below [Store.MonthFilesDir], with slashes
	Rows           int64
	Bytes          int64
	SHA256         string    // may be empty; see [Store.VerifyFile]
	Oldest, Newest time.Time // times of the oldest and the newest row
	Missing        bool      // recorded, but missing or damaged
	// Current is true if the file can be read alone, because none of its rows were replaced or
	// deleted.
	Current bool
}

// MonthFiles returns the recorded files, sorted by path. It doesn't wait for writes.
func (s *Store) MonthFiles() []MonthFile {
	set := s.folder.monthFiles.Load()
	if set == nil {
		return nil
	}

	list := make([]MonthFile, 0, len(set.files))
	for _, f := range set.files {
		list = append(list, MonthFile{
			Path:    f.path,
			Rows:    f.rows,
			Bytes:   f.bytes,
			SHA256:  f.sum,
			Oldest:  time.UnixMicro(f.oldest),
			Newest:  time.UnixMicro(f.newest),
			Missing: f.missing,
			Current: !set.gone[f.path],
		})
	}
	slices.SortFunc(list, func(a, b MonthFile) int { return strings.Compare(a.Path, b.Path) })
	return list
}

// Partial reports whether recorded files are missing, so that some events can't be read.
func (s *Store) Partial() bool { return len(s.folder.skippedFiles()) > 0 }

// escape encodes a value for a path like Hive does, but escapes more characters.
func escape(s string) string {
	if strings.EqualFold(s, "null") { // DuckDB would read it as NULL
		return fmt.Sprintf("%%%02X%s", s[0], s[1:])
	}

	var b strings.Builder
	for _, c := range []byte(s) {
		if isSafeInPath(c) {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}

func isSafeInPath(c byte) bool {
	switch {
	case '0' <= c && c <= '9', 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z':
		return true
	default:
		return c == '-' || c == '_' || c == '.'
	}
}

// syncFile makes a file durable and returns its size.
func syncFile(name string) (int64, error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()

	if err := f.Sync(); err != nil {
		return 0, err
	}

	st, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

// MonthFilesDir returns the directory of the month files. Other programs may read the files that [Store.MonthFiles] lists.
func (s *Store) MonthFilesDir() string { return s.opts.monthFilesDir() }
