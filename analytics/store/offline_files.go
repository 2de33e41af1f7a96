package store

import (
	"context"
	"database/sql"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Between the steps of a restore, every row in the restored store's month files is valid. A step that changes, removes or expires
// a row in a file ends by loading the file's remaining rows into the table. So a merge can read the files directly, without the
// views, and the restored node never copies an erased value or a removed twin to the archive.
//
// Nothing here is crash-safe, because an interrupted restore starts again.

// hidesRowsOf reports whether the views may leave out rows of a file.
func (set *monthFileSet) hidesRowsOf(f file) bool {
	return set.gone[f.path] || len(set.expired.within(f.oldest, f.newest+1)) > 0
}

// keepFile moves the named file, which f describes, into the directory of month files. Call [Store.useRecordedFiles] afterwards.
func (s *Store) keepFile(ctx context.Context, name string, f file) error {
	// Even a file with the right checksum may have been damaged before it was copied.
	if err := run(ctx, s.engine.writer, readAllOf(name, f.version)); err != nil {
		return err
	}

	// The file gets a new name, so that recoverInstall can distinguish the restored store's files from the previous store's files.
	path, err := s.folder.newPath(f)
	if err != nil {
		return err
	}
	f.sum, err = checksumOf(name)
	if err != nil {
		return err
	}
	f.path = path
	f.bytes = fileSize(name)
	f.created = time.Now().Add(-minRewriteAge).UnixMicro() // backdated, so that corrections can rewrite the file at once

	if err := os.Rename(name, s.folder.fileName(f.path)); err != nil {
		return err
	}
	return recordFile(ctx, s.engine.writer, f)
}

// useRecordedFiles makes the views read the files that the database records.
func (s *Store) useRecordedFiles(ctx context.Context) error {
	set, err := readMonthFiles(ctx, s.engine.writer)
	if err != nil {
		return err
	}

	s.folder.monthFiles.Store(set)
	return s.folder.makeViews(ctx, s.engine.writer, set)
}

// loadChangedFiles calls [Store.loadFiles] for the files with rows that are no longer valid.
func (s *Store) loadChangedFiles(ctx context.Context) error {
	set := s.folder.monthFiles.Load()
	unchanged := func(path string) bool { return !set.hidesRowsOf(set.files[path]) }
	return s.loadFiles(ctx, slices.DeleteFunc(slices.Sorted(maps.Keys(set.files)), unchanged))
}

// loadFiles moves the valid rows of month files to the table, and deletes the files.
func (s *Store) loadFiles(ctx context.Context, paths []string) error {
	if len(paths) == 0 {
		return nil
	}

	for _, path := range paths {
		f := s.folder.monthFiles.Load().files[path]
		ofFile := " WHERE file = " + sqltext.Quote(path)
		err := run(ctx, s.engine.writer,
			"INSERT INTO events_raw BY NAME SELECT "+fromFile(f.version)+" FROM "+parquetFile(s.folder.fileName(path))+
				" WHERE file_row_number NOT IN (SELECT row FROM archive_gone"+ofFile+") AND "+isUnexpired,
			"DELETE FROM archive_gone"+ofFile,
			"DELETE FROM archive_files"+ofFile)
		if err != nil {
			return fileError("load month file", s.folder.fileName(path), err)
		}
		if err := s.folder.deleteFiles([]file{f}); err != nil {
			return err
		}
	}
	return s.useRecordedFiles(ctx)
}

// viewMergedRows creates the temporary view merged_events, with the rows of the attached copy and of its files. dir is
// the directory of the copy.
func viewMergedRows(ctx context.Context, conn *sql.Conn, dir string) error {
	byVersion := map[int64][]*copiedFile{}
	err := each(ctx, conn, `SELECT file, coalesce(version, 0) FROM merged.archive_files`, func(rows *sql.Rows) error {
		f := new(copiedFile)
		err := rows.Scan(&f.path, &f.version)
		f.name = filepath.Join(dir, monthFilesFolder, filepath.FromSlash(f.path))
		byVersion[f.version] = append(byVersion[f.version], f)
		return err
	})
	if err != nil {
		return err
	}

	view := "CREATE TEMP VIEW merged_events AS SELECT " + columnNames(rowColumns) + " FROM merged.events_raw"
	for version, files := range byVersion {
		view += " UNION ALL SELECT " + fromFile(version) + " FROM " + copiedRows(files)
	}
	return run(ctx, conn, view)
}
