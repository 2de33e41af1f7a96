package datadir

import (
	"fmt"
	"io/fs"
	"os"

	"github.com/tallygate/tallygate/cluster/keys"
)

// CheckModes returns an error if files in a data directory can't be made private, as on an SMB share that gives all files
// the same mode. A node could create its keys there, but would refuse to read them at its next start.
func CheckModes(dir string) error {
	probe, err := os.CreateTemp(dir, "mode-*.tmp")
	if err != nil {
		return nil // a node with a full disk must still start
	}
	defer func() { _ = os.Remove(probe.Name()) }() // an empty file that remains does no harm
	defer probe.Close()

	_ = probe.Chmod(0o600) // some shares refuse this and others ignore it; only the result matters
	info, err := probe.Stat()
	if err != nil {
		return fmt.Errorf("check the data directory: %w", err)
	}
	return checkMode(dir, info.Mode())
}

func checkMode(dir string, mode fs.FileMode) error {
	if keys.Private(mode) {
		return nil
	}
	return fmt.Errorf("files in %s get mode %04o, and chmod doesn't change it, so other users could read or replace the node's keys; "+
		"put --data-dir on a local disk or a block volume, or mount the share with uid=%d,file_mode=0600,dir_mode=0700", dir, mode.Perm(), os.Geteuid())
}
