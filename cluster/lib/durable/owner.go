//go:build unix

package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// GiveToOwner gives a directory and its content to the owner of dataDir, who runs the node. It does nothing unless root calls it.
func GiveToOwner(dataDir, dir string) error {
	info, err := os.Stat(dataDir)
	if err != nil {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || os.Geteuid() != 0 || owner.Uid == 0 {
		return nil
	}

	// The directory may be a link to another disk. With a slash, that is followed.
	give := func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, int(owner.Uid), int(owner.Gid)))
	}
	return filepath.WalkDir(dir+"/", give)
}
