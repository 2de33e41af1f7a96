package store

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/status"
)

// A snapshot for a backup carries month files unchanged, because converting their rows there and back would be most of the work of
// a backup and of its restore. The files follow the database without a gap, in the order of their paths. The snapshot's table
// archive_files lists exactly these files, with their sizes and checksums.
//
// A file is carried only if all its rows are valid, as a restore requires (offline_files.go). The valid rows of the other files go
// into the snapshot's table, so deleted, replaced and expired rows never leave the node.

// checksummedSince is the first schema version whose files were read in full and got their checksum when they were written.
const checksummedSince = 13

// filesToCarry returns the files of the set that a snapshot may carry, in order. The set must come from the same transaction.
func (m *monthFolder) filesToCarry(ctx context.Context, conn *sql.Conn, set *monthFileSet) (carried []file, err error) {
	// Until an erasure is finished, nothing records which files contain its variable.
	isErasing, err := hasPendingErasure(ctx, conn)
	if err != nil || isErasing {
		return nil, err
	}

	for _, f := range set.sorted() {
		if f.missing || f.sum == "" || set.hidesRowsOf(f) {
			continue
		}

		if f.version < checksummedSince { // the file may have been damaged before it got its checksum
			if err := run(ctx, conn, readAllOf(m.fileName(f.path), f.version)); err != nil {
				return nil, fileError("read month file", m.fileName(f.path), err)
			}
		}
		carried = append(carried, f)
	}
	return carried, nil
}

// hasPendingErasure reports whether stored rows may still contain an erased variable.
func hasPendingErasure(ctx context.Context, db database) (bool, error) {
	scopes, err := column[string](ctx, db, `SELECT scope FROM unjudged`)
	if err != nil {
		return false, err
	}

	for _, text := range scopes {
		var scope corrections.Scope
		if err := json.Unmarshal([]byte(text), &scope); err != nil {
			return false, fmt.Errorf("read a rule: %w", err)
		}
		if scope.Erases {
			return true, nil
		}
	}
	return false, nil
}

// appendFiles appends month files to the closed database at path, and returns the offset of the first one.
func (m *monthFolder) appendFiles(ctx context.Context, path string, files []file) (offset int64, err error) {
	out, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, out.Close()) }()

	offset, err = out.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}

	for _, f := range files {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		if err := m.copyFile(out, f); err != nil {
			m.watch.suspect()
			return 0, fileError("copy month file", m.fileName(f.path), err)
		}
	}
	return offset, nil
}

func (m *monthFolder) copyFile(to io.Writer, f file) error {
	from, err := os.Open(m.fileName(f.path))
	if err != nil {
		return err
	}
	defer from.Close()
	return copyVerified(to, from, f)
}

// copyVerified copies as many bytes as the file has. It returns [ErrDamaged] unless they match the file's checksum.
func copyVerified(to io.Writer, from io.Reader, f file) error {
	sum := sha256.New()
	if _, err := io.Copy(io.MultiWriter(to, sum), io.LimitReader(from, f.bytes)); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != f.sum {
		return fmt.Errorf("%w: it has a wrong checksum", ErrDamaged)
	}
	return nil
}

// receiveStore turns a snapshot into a verified database and its month files in [Store.IncomingDir]. It reads the snapshot to its
// end before it opens the database, because only then does a backup's reader report damage.
func (s *Store) receiveStore(ctx context.Context, snapshot io.Reader, expected status.Contents) error {
	database := snapshot
	if expected.FilesOffset > 0 {
		database = io.LimitReader(snapshot, expected.FilesOffset)
	}
	path, err := s.Receive(database)
	if err != nil {
		return err
	}

	carried, err := os.CreateTemp(s.IncomingDir(), "carried")
	if err != nil {
		return fmt.Errorf("receive month files: %w", err)
	}
	defer carried.Close()
	size, err := io.Copy(carried, snapshot)
	if err != nil {
		return fmt.Errorf("receive month files: %w", err)
	}

	if _, err := s.Verify(ctx, path, expected); err != nil {
		return err
	}
	return s.unpackFiles(ctx, path, io.NewSectionReader(carried, 0, size), expected.RowsInFiles)
}

// unpackFiles writes the month files that the database at path lists into the folder next to it.
func (s *Store) unpackFiles(ctx context.Context, path string, carried *io.SectionReader, expectedRows int64) (err error) {
	db, err := s.opts.connect(ctx, path, nil)
	if err != nil {
		return fileError("open received database", path, err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	set, err := readMonthFiles(ctx, db)
	if err != nil {
		return fileError("read received database", path, err)
	}

	var rows, size int64
	for _, f := range set.files {
		rows += f.rows
		size += f.bytes
	}
	if rows != expectedRows || size != carried.Size() {
		return fmt.Errorf("%w: it lists month files with %d rows in %d bytes, not %d in %d", ErrSnapshot, rows, size, expectedRows, carried.Size())
	}

	folder := monthFolder{opts: &Options{Dir: filepath.Dir(path)}}
	if err := os.Mkdir(folder.opts.monthFilesDir(), 0o700); err != nil {
		return err
	}
	for _, f := range set.sorted() {
		if err := folder.unpackFile(ctx, db, f, carried); err != nil {
			return fmt.Errorf("unpack month file %s: %w", f.path, err)
		}
	}
	return run(ctx, db, "CHECKPOINT")
}

// unpackFile writes a carried file, and updates its record. Like [Store.keepFile], it gives the file a new name and backdates it.
func (m *monthFolder) unpackFile(ctx context.Context, db database, f file, from io.Reader) error {
	path, err := m.newPath(f)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(m.fileName(path), os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(copyVerified(out, from, f), out.Close()); err != nil {
		return err
	}

	_, err = db.ExecContext(ctx, `UPDATE archive_files SET file = ?, created = ? WHERE file = ?`, path, time.Now().Add(-minRewriteAge).UTC(), f.path)
	return err
}
