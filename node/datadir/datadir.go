// Package datadir locks and identifies a node's data directory. It also recovers a cluster from the data directory of a stopped node.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

const (
	lockFile = "node.lock"
	idFile   = "node.id"
)

// Lock prevents a second process from using a data directory, because two nodes that write one
// raft log would destroy it. The lock ends with the process.
func Lock(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the data directory: %w", err)
	}
	f, err := durable.Lock(filepath.Join(dir, lockFile))
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fmt.Errorf("%s is in use by another node; stop it, or choose another --data-dir", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("lock the data directory: %w", err)
	}
	return f, nil
}

// NodeID returns the ID of the node, which is created at the first start and never changes.
func NodeID(dir string) (string, error) {
	path := filepath.Join(dir, idFile)
	data, err := os.ReadFile(path)
	if err == nil {
		id, err := uuid.Parse(strings.TrimSpace(string(data)))
		if err != nil {
			return "", fmt.Errorf("%s doesn't contain a valid node ID (%w); restore the file from a copy of the data directory, or start with an empty --data-dir", path, err)
		}
		return id.String(), nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read the node's ID: %w", err)
	}

	id, err := uuid.NewV7()
	if err != nil {
		return "", err
	}
	if err := durable.WriteFile(path, []byte(id.String()+"\n")); err != nil {
		return "", fmt.Errorf("save the node's ID: %w", err)
	}
	return id.String(), nil
}

// HasNodeID reports whether a node has been started in a directory, or restored there.
func HasNodeID(dir string) bool { return exists(filepath.Join(dir, idFile)) }

// SaltAttachment begins the name of a backup attachment with one month's salt. The month follows it.
const SaltAttachment = "salt/"

// Recover turns the stopped voter in a data directory into a cluster of one node. lost lists the names or IDs of all other voters, and
// join lists addresses at which they may still be running. If the voter's log could be read, its state is returned even with an error.
func Recover(dir string, lost, join []string) (state *cluster.LogState, err error) {
	err = Change(dir, func() error {
		id, err := NodeID(dir)
		if err != nil {
			return err
		}
		if s, err := cluster.Inspect(dir, id, nil); err == nil {
			state = &s
		}
		return cluster.Recover(cluster.RecoverOptions{Dir: dir, NodeID: id, Lost: lost, Join: join})
	})
	return state, err
}

// HasAllEvents reports whether the store in a data directory is a complete copy of the
// events, as far as its node knew when it stopped.
func HasAllEvents(dir string) bool {
	_, databaseErr := os.Stat(filepath.Join(dir, "analytics", "events.duckdb"))
	_, markerErr := os.Stat(filepath.Join(dir, "analytics", peers.IncompleteFile))
	return databaseErr == nil && errors.Is(markerErr, fs.ErrNotExist)
}

// Change locks the data directory of a stopped node, and calls do. Files that root creates there are given to the directory's owner,
// who runs the node; see [withHandover]. If do fails, Change removes what it created itself: the lock file, and the directory if it is empty.
func Change(dir string, do func() error) error {
	lockPath := filepath.Join(dir, lockFile)
	hadDir, hadLock := exists(dir), exists(lockPath)
	lock, err := Lock(dir)
	if err != nil {
		return err
	}

	err = withHandover(dir, do)
	if err != nil && !hadLock {
		_ = os.Remove(lockPath) // the error of do is the one that matters
	}
	if err != nil && !hadDir {
		_ = os.Remove(dir) // fails unless it is empty
	}
	return errors.Join(err, lock.Close())
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
