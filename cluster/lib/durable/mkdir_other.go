//go:build !unix

package durable

import (
	"io/fs"
	"os"
)

// MkdirAll is [os.MkdirAll], because no node runs on this system.
func MkdirAll(dir string, mode fs.FileMode) error { return os.MkdirAll(dir, mode) }
