//go:build unix

package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// MkdirAll is like [os.MkdirAll], but when run as root, it gives each new directory the same owner as the parent directory. That
// way, a command run with sudo creates no directory that the node can't write to. Existing directories are left unchanged.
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
