// Package datadir locks and identifies a node's data directory, and restores or recovers the
// cluster in that of a stopped node.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/analytics/enrich"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/durable"
)

// Lock prevents a second process from using a data directory, because two nodes that write one
// raft log would destroy it. The lock ends with the process.
func Lock(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the data directory: %w", err)
	}
	f, err := durable.Lock(filepath.Join(dir, "node.lock"))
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
	path := filepath.Join(dir, "node.id")
	data, err := os.ReadFile(path)
	if err == nil {
		id, err := uuid.Parse(strings.TrimSpace(string(data)))
		if err != nil {
			return "", fmt.Errorf("%s doesn't contain a valid node ID (%w); restore the file from a copy of the data directory, or start with an empty --data-dir", path, err)
		}
		return id.String(), nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	id, err := uuid.NewV7()
	if err != nil {
		return "", err
	}
	return id.String(), durable.WriteFile(path, []byte(id.String()+"\n"))
}

// SaltAttachment is the prefix of salts among a backup's attachments. The month follows.
const SaltAttachment = "salt/"

// Restore creates the data directory of the first node of a new cluster from a backup. It sets Dir, NodeID and
// Attachments of the options. hasSalt reports whether visitors of this month will be recognized.
func Restore(dir string, o cluster.RestoreOptions) (made *cluster.Restored, hasSalt bool, err error) {
	o.Attachments = func(attachments map[string][]byte) (err error) {
		salts := map[string][]byte{}
		for name, salt := range attachments {
			if month, ok := strings.CutPrefix(name, SaltAttachment); ok {
				salts[month] = salt
			}
		}
		hasSalt, err = enrich.RestoreSalts(filepath.Join(dir, "salts"), salts, time.Now())
		return err
	}
	err = offline(dir, func(id string) error {
		// A spool copied from an old node would keep events for that cluster's nodes.
		if err := os.Remove(filepath.Join(dir, "spool", "readers.json")); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		o.Dir, o.NodeID = dir, id
		made, err = cluster.Restore(o)
		return err
	})
	return made, hasSalt, err
}

// Recover turns the stopped voter in a data directory into a cluster of one node. lost has the names or IDs of
// all other voters, and join has addresses where they may run. The state of the voter's log is also returned with
// an error, if it could be read.
func Recover(dir string, lost, join []string) (state *cluster.LogState, err error) {
	err = offline(dir, func(id string) error {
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
	_, missing := os.Stat(filepath.Join(dir, "analytics", "events.duckdb"))
	_, complete := os.Stat(filepath.Join(dir, "analytics", peers.IncompleteFile))
	return missing == nil && errors.Is(complete, fs.ErrNotExist)
}

// offline changes the data directory of a stopped node. Files that root creates there are given
// to the directory's owner, who runs the node.
func offline(dir string, do func(nodeID string) error) error {
	lock, err := Lock(dir)
	if err != nil {
		return err
	}
	id, err := NodeID(dir)
	if err == nil {
		err = do(id)
	}
	return errors.Join(err, giveToOwner(dir), lock.Close())
}

func giveToOwner(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || os.Geteuid() != 0 || owner.Uid == 0 {
		return nil
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, int(owner.Uid), int(owner.Gid)))
	})
}
