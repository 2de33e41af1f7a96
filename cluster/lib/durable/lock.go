//go:build unix

package durable

import (
	"fmt"
	"os"
	"syscall"
)

// Lock takes an exclusive lock on a file, which is created if necessary. The lock ends with the
// process, or when the file is closed.
func Lock(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("in use by another process: %w", err)
	}
	return f, nil
}
