//go:build unix

package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// MkdirAll is [os.MkdirAll], but root gives each directory that it creates to the owner of its parent. So a command
// with sudo leaves no directory in which the node can't write. Existing ones stay as they are.
func MkdirAll(dir string, mode fs.FileMode) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || os.Geteuid() != 0 {
		return os.MkdirAll(dir, mode)
	}

	parent := filepath.Dir(dir)
	if err := MkdirAll(parent, mode); err != nil {
		return err
	}
	var owner syscall.Stat_t
	if err := syscall.Stat(parent, &owner); err != nil {
		return &fs.PathError{Op: "stat", Path: parent, Err: err}
	}

	if err := os.Mkdir(dir, mode); err != nil {
		return os.MkdirAll(dir, mode) // another process may have created it
	}
	return os.Lchown(dir, int(owner.Uid), int(owner.Gid))
}
