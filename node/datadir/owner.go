package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/tallygate/tallygate/cluster/lib/fileowner"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
	"github.com/tallygate/tallygate/cluster/lib/shell"
)

// The files and folders that a node must be able to read or write. The data directory may also contain other users' files, such
// as lost+found or a backup.
var (
	readNames    = []string{idFile, "cluster.key", "restored", "lost-voter", "peers.json", "first-pulls.json"}
	writtenNames = []string{lockFile, "keys", "raft", "replica", "spool", "analytics", "salts", "imports", "export", "uptime", "recover.tmp"}
)

// CheckOwner returns an error with a remedy if the node can't open one of its files because another user owns the file. This happens
// after somebody has run the node as root. The node must not start then: it would treat such files as damaged, and replace them.
func CheckOwner(dir string) error {
	dir, _ = filepath.Abs(dir) // fails only without a working directory
	path, root := firstForeign(dir)
	if path == "" {
		return nil
	}

	self := fileowner.Self()
	cause := fmt.Errorf("%s belongs to the user %s, but the node runs as %s", path, fileowner.Other(path), self)
	return remedy.Add(cause, fmt.Sprintf("Run `sudo chown -R %s %s`, and start the node again", self, shell.Quote(root+"/"))) // the trailing slash makes chown follow a symbolic link
}

// firstForeign returns the first file that the node can't use because another user owns it, or "". root is the folder from
// which `chown -R` reaches that file.
func firstForeign(dir string) (found, root string) {
	isForeign := func(path string, access uint32) bool {
		return errors.Is(unix.Access(path, access), unix.EACCES) && fileowner.Other(path) != ""
	}
	if isForeign(dir, unix.R_OK|unix.W_OK) {
		return dir, dir
	}

	for _, name := range slices.Concat(readNames, writtenNames) {
		start := filepath.Join(dir, name)
		root = dir
		if isLinkToFolder(start) { // for example, to another disk
			root, start = start, start+"/"
		}

		_ = filepath.WalkDir(start, func(path string, _ fs.DirEntry, _ error) error { // missing files are fine
			access := uint32(unix.R_OK | unix.W_OK)
			if slices.Contains(readNames, name) || filepath.Ext(path) == ".parquet" {
				access = unix.R_OK
			}

			if filepath.Base(path) == "lost+found" || !isForeign(path, access) {
				return nil
			}
			found = path
			return fs.SkipAll
		})
		if found != "" {
			break
		}
	}
	return found, root
}

func isLinkToFolder(path string) bool {
	_, err := os.Readlink(path)
	return err == nil && exists(path+"/")
}
