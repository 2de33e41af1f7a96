package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// A restored store consists of a database and month files, and one rename can't install both. So there are three steps:
//
//  1. the restored month files move to restoredFolder, next to the previous month files;
//  2. the restored database replaces the previous database;
//  3. the restored month files replace the previous month files.
//
// After a crash, the store undoes step 1 if it opens the previous database, and does step 3 if it opens the restored database.

const restoredFolder = monthFilesFolder + ".restored"

// Install moves a restored store from one directory to another on the same file system. A store that is already in the
// destination must have been closed properly. After a crash, the destination contains either the old rows or the restored rows.
func Install(from, to string) error {
	if _, err := os.Stat(filepath.Join(from, DatabaseFile+".wal")); err == nil {
		return fmt.Errorf("the restored database in %s has changes outside its file", from)
	}

	if err := bringRestoredFiles(from, to); err != nil {
		return fmt.Errorf("move the restored month files: %w", err)
	}
	if err := renameDatabase(filepath.Join(from, DatabaseFile), to); err != nil {
		return fmt.Errorf("install the restored database: %w", err)
	}
	if err := useRestoredFiles(to); err != nil {
		return fmt.Errorf("install the restored month files: %w", err)
	}
	return nil
}

// bringRestoredFiles durably moves the month files of one directory to restoredFolder in another.
func bringRestoredFiles(from, to string) error {
	files := filepath.Join(from, monthFilesFolder)
	err := filepath.WalkDir(files, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return durable.SyncDir(name)
		}
		_, err = syncFile(name)
		return err
	})
	if err != nil {
		return err
	}

	if err := os.Rename(files, filepath.Join(to, restoredFolder)); err != nil {
		return err
	}
	return durable.SyncDir(to)
}

// useRestoredFiles replaces the month files of a directory by those in restoredFolder.
func useRestoredFiles(dir string) error {
	files := filepath.Join(dir, monthFilesFolder)
	if err := os.RemoveAll(files); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(dir, restoredFolder), files); err != nil {
		return err
	}
	return durable.SyncDir(dir)
}

// recoverInstall completes or undoes an interrupted [Install]. The argument lists the files that the database records.
func (m *monthFolder) recoverInstall(set *monthFileSet) error {
	restored := filepath.Join(m.opts.Dir, restoredFolder)
	entries, err := os.ReadDir(restored)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case len(entries) == 0 && len(set.files) == 0: // the previous files must go, as they may contain erased values
		return useRestoredFiles(m.opts.Dir)
	}

	for path := range set.files {
		_, err := os.Stat(filepath.Join(restored, filepath.FromSlash(path)))
		if err == nil {
			return useRestoredFiles(m.opts.Dir)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return os.RemoveAll(restored)
}

// replaceDatabase installs the copied file as the database in dir, and deletes the month files there. The copy must keep all its
// rows in the table events_raw.
func replaceDatabase(copied, dir string) error {
	if err := renameDatabase(copied, dir); err != nil { // first, because the previous database needs its month files
		return err
	}
	files := filepath.Join(dir, monthFilesFolder)
	return errors.Join(os.RemoveAll(files), os.Mkdir(files, 0o700))
}

// renameDatabase installs the copied file as the database in dir, and syncs the directory.
func renameDatabase(copied, dir string) error {
	path := filepath.Join(dir, DatabaseFile)
	if err := os.RemoveAll(path + ".wal"); err != nil { // DuckDB would apply the old log to the new file
		return err
	}
	if err := os.Rename(copied, path); err != nil {
		return err
	}
	return durable.SyncDir(dir)
}
