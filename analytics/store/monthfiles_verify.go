package store

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// DuckDB writes Parquet without checksums, so a flipped bit can change figures without any error. So the database records a SHA-256 of
// each month file. A file that doesn't match its checksum counts as missing, and stays where it is until a verified copy replaces it.

// ErrDamaged is returned for a month file that is gone, or isn't what was written.
var ErrDamaged = errors.New("the month file is missing or damaged")

// checksumOf returns the SHA-256 of a file in hexadecimal.
func checksumOf(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()

	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return hex.EncodeToString(sum.Sum(nil)), err
}

// checkFile compares a file with its record, and returns the file's checksum. If no checksum is recorded, it checks instead that
// all rows can be read. An error other than [ErrDamaged] means that the check itself has failed.
func (m *monthFolder) checkFile(ctx context.Context, f file) (sum string, err error) {
	name := m.fileName(f.path)
	err = checkParquet(name, f.bytes)
	if err == nil {
		sum, err = checksumOf(name)
	}

	switch {
	case errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENOMEM):
		return "", err
	case err != nil:
		return "", fmt.Errorf("%w: %w", ErrDamaged, err)
	case f.sum == "":
		return sum, m.checkRows(ctx, f)
	case sum != f.sum:
		return "", fmt.Errorf("%w: it has a wrong checksum", ErrDamaged)
	}
	return sum, nil
}

// checkRows reads all rows of a file. It uses a database of its own, because damage can cause a fatal error.
func (m *monthFolder) checkRows(ctx context.Context, f file) error {
	db, err := m.opts.connect(ctx, "", nil)
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // the database is in memory

	err = run(ctx, db, readAllOf(m.fileName(f.path), f.version))
	if err != nil && ctx.Err() == nil && mayBeDamage(err) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// readAllOf returns a statement that reads every value of a file.
func readAllOf(name string, version int64) string {
	return "SELECT bit_xor(hash(*COLUMNS(*))) FROM (SELECT " + fromFile(version) + " FROM " + parquetFile(name) + ")"
}

// checkBeforeRewrite returns an error unless the files are intact. Rewriting a damaged file would give its wrong values a valid
// checksum.
func (m *monthFolder) checkBeforeRewrite(ctx context.Context, files ...file) error {
	for _, f := range files {
		if _, err := m.checkFile(ctx, f); err != nil {
			m.watch.suspect()
			return fileError("verify month file", m.fileName(f.path), err)
		}
	}
	return nil
}

// VerifyFiles verifies all month files. Afterwards, exactly the damaged ones count as missing.
func (s *Store) VerifyFiles(ctx context.Context) error {
	return s.verify(ctx, s.folder.allFiles(), !s.hasArchive())
}

// VerifyFile is [Store.VerifyFiles] for one file. A file from 0.5.0 or older may have no recorded checksum. VerifyFile then
// records the given checksum, which comes from an archive's list of files, or computes one if none is given.
func (s *Store) VerifyFile(ctx context.Context, path, listed string) error {
	if listed != "" {
		if err := s.recordChecksum(ctx, path, listed); err != nil {
			return fmt.Errorf("record the checksum of %s: %w", path, err)
		}
	}
	return s.verify(ctx, s.folder.filesWhere(func(f file) bool { return f.path == path }), true)
}

// verify checks files, and brings the views up to date. If the parameter "adopt" is true, it records the current checksum of each
// readable file that has no checksum yet. A store with an archive waits for the archive's checksum instead, which reveals any
// damage since the file was archived.
func (s *Store) verify(ctx context.Context, files []file, adopt bool) error {
	for _, f := range files {
		sum, err := s.folder.checkFile(ctx, f)
		if ctx.Err() != nil || (err != nil && !errors.Is(err, ErrDamaged)) {
			return fileError("verify month file", s.folder.fileName(f.path), errors.Join(err, ctx.Err()))
		}
		s.folder.watch.note(f.path, err != nil)

		if err == nil && f.sum == "" && adopt {
			_ = s.recordChecksum(ctx, f.path, sum) // fails while the database is closed; the next check tries again
		}
	}
	return s.useIntactFiles(ctx)
}

// useIntactFiles reloads the store's state and views if a month file was found damaged or has come back.
func (s *Store) useIntactFiles(ctx context.Context) error {
	changed := s.folder.filesWhere(func(f file) bool { return f.missing != s.folder.watch.isDamaged(f.path) })
	if len(changed) == 0 {
		return nil
	}

	if err := s.engine.mu.LockContext(ctx); err != nil {
		return err
	}
	defer s.engine.mu.Unlock()
	s.engine.dirty = true
	return s.engine.ensureOpen(context.WithoutCancel(ctx))
}

// recordChecksum records sum as a file's checksum, unless a checksum is already recorded.
func (s *Store) recordChecksum(ctx context.Context, path, sum string) error {
	if err := s.engine.mu.LockContext(ctx); err != nil {
		return err
	}
	defer s.engine.mu.Unlock()
	if !s.engine.isReady() {
		return ErrUnavailable
	}

	next := s.folder.monthFiles.Load().clone()
	f, isRecorded := next.files[path]
	if !isRecorded || f.sum != "" {
		return nil
	}
	f.sum = sum
	next.files[path] = f

	return s.engine.transact(ctx, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `UPDATE archive_files SET sha256 = ? WHERE file = ?`, sum, path)
		return err
	}, func() { s.folder.monthFiles.Store(next) })
}

// HealFile replaces a missing month file by the copy that fetch writes. If the copy isn't intact, it returns [ErrDamaged]
// and changes nothing.
func (s *Store) HealFile(ctx context.Context, path string, fetch func(io.Writer) error) (err error) {
	defer func() { err = fileError("replace month file", s.folder.fileName(path), err) }()

	copied, isRecorded := s.folder.monthFiles.Load().files[path]
	if !isRecorded {
		return nil
	}

	copied.path, err = s.folder.newPath(copied)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.folder.deleteFiles([]file{copied})) }()

	if err := s.folder.fetchFile(ctx, copied, fetch); err != nil {
		return err
	}
	if err := os.Rename(s.folder.fileName(copied.path), s.folder.fileName(path)); err != nil {
		return err
	}
	if err := durable.SyncDir(filepath.Dir(s.folder.fileName(path))); err != nil {
		return err
	}
	return s.VerifyFile(ctx, path, "")
}

// fetchFile durably writes the file that f describes, and checks it.
func (m *monthFolder) fetchFile(ctx context.Context, f file, fetch func(io.Writer) error) error {
	if err := m.markDeletable(f); err != nil {
		return err
	}
	out, err := os.OpenFile(m.fileName(f.path), os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(fetch(out), out.Sync(), out.Close()); err != nil {
		return err
	}

	if _, err := m.checkFile(ctx, f); err != nil {
		return err
	}
	return m.checkRows(ctx, f) // 0.5.0 or older may have archived the file when it was already damaged
}
