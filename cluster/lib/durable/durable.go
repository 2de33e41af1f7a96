// Package durable writes and removes small files atomically, so that changes survive a crash.
package durable

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// WriteFile replaces a file atomically: after a crash, either the old or the new one exists. The
// new one has mode 0600.
func WriteFile(path string, b []byte) error {
	if err := Replace(path, b, true); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// Replace replaces a file as a whole, but a power failure may undo that. Without sync, it may also leave the file empty.
func Replace(path string, b []byte, sync bool) error { return replace(path, b, sync, false) }

// ReplaceReadable is [Replace] without sync, for a file that all users may read.
func ReplaceReadable(path string, b []byte) error { return replace(path, b, false, true) }

func replace(path string, b []byte, sync, readable bool) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*") // mode 0600
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil && readable {
		err = f.Chmod(0o644)
	}
	if err == nil && sync {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// WriteJSON is like [WriteFile] for a value in JSON.
func WriteJSON(path string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return WriteFile(path, b)
}

// ReadJSON decodes a file into v. If there is no such file, it leaves v unchanged and returns nil.
func ReadJSON(path string, v any) error {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}

// Remove removes a file if it exists.
func Remove(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, SyncDir(filepath.Dir(path)))
}

// SyncDir makes the creation, renaming and removal of files in a directory durable. It does nothing on
// Windows, which can't sync a directory.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}

	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
