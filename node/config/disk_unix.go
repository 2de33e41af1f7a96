//go:build unix

package config

import (
	"path/filepath"
	"syscall"
)

// diskSize returns the size of the file system that contains the directory, or 0 if the size is unknown. If the directory doesn't
// exist yet, its nearest existing parent is used.
func diskSize(dir string) int64 {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return 0
	}
	for {
		var disk syscall.Statfs_t
		if err := syscall.Statfs(dir, &disk); err == nil {
			return int64(disk.Blocks) * int64(disk.Bsize)
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return 0
		}
		dir = parent
	}
}
