package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/member"
)

// startKind is the kind of a start.
type startKind int

const (
	restart   startKind = iota // a member restarts
	firstNode                  // a node creates a cluster
	newNode                    // a node joins a cluster for the first time
)

const keyFileName = "cluster.key"

// WouldCreate reports whether [Open] would create a cluster, or finish one that has no log yet. It uses
// only Dir, KeyFile and Join of the options, and writes nothing.
func WouldCreate(opts Options) bool {
	c := &Cluster{opts: opts}
	if len(opts.Join) > 0 || consensus.Exists(opts.Dir) || exists(filepath.Join(opts.Dir, restoringFileName)) {
		return false
	}

	hasKey := exists(c.keyPath()) || exists(c.ownKeyPath())
	return !hasKey || exists(c.creatingPath())
}

// openKeys determines the kind of this start and opens the keys for it.
func (c *Cluster) openKeys() (startKind, error) {
	given, err := c.givenKey()
	if err != nil {
		return restart, err
	}

	hasLog := consensus.Exists(c.opts.Dir)
	if given == nil && !exists(c.ownKeyPath()) {
		if len(c.opts.Join) > 0 {
			return restart, &member.Refusal{Reason: fmt.Sprintf("joining a cluster requires its key; copy the file %s from the data directory of any member to %s. To create a new cluster instead, start without --join", keyFileName, c.keyPath())}
		}
		if hasLog && keys.WasMember(c.opts.Dir) {
			return restart, &member.Refusal{Reason: fmt.Sprintf("%s is missing, and the secrets of the catalog can't be read without it. Copy it from another member or a copy of this directory, or run `tallygate restore`. "+
				"If there is neither, the secrets are lost: delete %s to start this node once more, run `tallygate export`, and apply that to a node with an empty --data-dir", c.keyPath(), filepath.Join(c.opts.Dir, "keys"))}
		}
		return firstNode, c.newKeys()
	}

	c.ring, err = keys.OpenKeyring(c.opts.Dir, c.opts.NodeID, given, c.opts.Logger)
	switch {
	case errors.Is(err, keys.ErrOtherCluster):
		return restart, &member.Refusal{Reason: err.Error()}
	case err != nil:
		return restart, err
	}
	if err := c.updateKeyFile(); err != nil {
		c.log.Warn("the key file is outdated, because the cluster key was replaced; using the one in the data directory. Replace the file by a copy of that",
			"file", c.keyPath(), "used", c.ownKeyPath(), "err", err)
	}
	return c.kindOfStart(given != nil, hasLog)
}

// kindOfStart determines the kind of a start that has a cluster key. hasKeyFile is true if the operator's key file
// is used.
func (c *Cluster) kindOfStart(hasKeyFile, hasLog bool) (startKind, error) {
	joins := len(c.opts.Join) > 0
	switch {
	case c.ring.Certificate() != nil:
		return restart, nil
	case joins && hasLog && c.ring.Authority() != nil:
		return restart, c.signSelf() // a voter whose certificate is damaged
	case joins && hasLog:
		return restart, &member.Refusal{Reason: fmt.Sprintf("%s contains the catalog of a separate cluster, which would be lost by joining another; start with an empty --data-dir, or without --join", c.opts.Dir)}
	case joins:
		return newNode, nil
	case c.ring.Authority() != nil:
		return firstNode, nil // the first start was interrupted
	}

	clusterExists := hasKeyFile || keys.WasMember(c.opts.Dir)
	if clusterExists && !hasLog {
		return newNode, nil // its certificate is damaged, or only a key file outside the data directory is left: see awaitContact
	}
	if hasLog {
		return restart, &member.Refusal{Reason: fmt.Sprintf("the files in %s are missing or can't be read. Put them back from a copy of the data directory, or run `tallygate restore`. Keep %s: the secrets of the catalog need it",
			filepath.Join(c.opts.Dir, "keys"), c.keyPath())}
	}
	return restart, &member.Refusal{Reason: fmt.Sprintf("the key file %s exists, but this node has not joined a cluster yet; set --join to a member, or delete the file to create a new cluster", c.keyPath())}
}

// keyPath returns the path of the operator's key file.
func (c *Cluster) keyPath() string {
	if c.opts.KeyFile != "" {
		return c.opts.KeyFile
	}
	return c.ownKeyPath()
}

// ownKeyPath returns the path of the key file in the data directory, which rotations update.
func (c *Cluster) ownKeyPath() string { return filepath.Join(c.opts.Dir, keyFileName) }

// givenKey reads the operator's key file. It returns nil if the file is missing, is the copy in the data directory, or belongs to
// a cluster from before a backup was restored.
func (c *Cluster) givenKey() (*keys.Key, error) {
	if c.keyPath() == c.ownKeyPath() {
		return nil, nil
	}

	key, err := keys.ReadKey(c.keyPath())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil && exists(c.ownKeyPath()):
		c.log.Warn("cannot read the cluster key file; using the copy in the data directory", "err", err)
		return nil, nil
	case err == nil && exists(c.ownKeyPath()) && c.replacedCluster(key.ClusterID):
		c.log.Warn("the cluster key file is from before a restore or recovery; using the key in the data directory. Replace the file by a copy of that", "file", c.keyPath(), "used", c.ownKeyPath())
		return nil, nil
	}
	return key, err
}

// replacedCluster reports whether id belongs to a cluster that [Restore] replaced in this data directory, or whose
// backup was restored here.
func (c *Cluster) replacedCluster(id string) bool {
	if slices.Contains(restoredFrom(c.opts.Dir), id) {
		return true
	}

	// 0.2.0 and older didn't record these IDs. They only kept the key file of the replaced cluster.
	files, _ := filepath.Glob(filepath.Join(c.opts.Dir, replacedPrefix+"*", keyFileName)) // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		key, err := keys.ReadKey(file)
		return err == nil && key.ClusterID == id
	})
}

// updateKeyFile writes the cluster key to the operator's key file if the file contains an older generation. With the file, the
// node can return after it has lost its data directory.
func (c *Cluster) updateKeyFile() error {
	path, key := c.keyPath(), c.ring.Key()
	if path == c.ownKeyPath() {
		return nil
	}

	file, err := keys.ReadKey(path)
	if err != nil || !isOlderKey(file, key) {
		return nil
	}

	f, err := os.OpenFile(path, os.O_WRONLY, 0) // the operator may have made only the file read-only
	if err != nil {
		return err
	}
	f.Close()
	return key.Write(path)
}

// isOlderKey reports whether a key is an earlier state of the current one, of the same cluster.
func isOlderKey(key, current *keys.Key) bool {
	if key.ClusterID != current.ClusterID {
		return false
	}

	ahead := key.Generation() > current.Generation() || key.Newest() > current.Newest()
	return !ahead && !slices.Equal(key.Generations, current.Generations)
}

// newKeys creates the key and the certificate authority of a new cluster.
func (c *Cluster) newKeys() error {
	key, authority, err := keys.NewCluster()
	if err != nil {
		return err
	}
	ring, err := keys.OpenKeyring(c.opts.Dir, c.opts.NodeID, key, c.opts.Logger)
	if err != nil {
		return err
	}

	// Write the key file last. The authority's private key is encrypted with the random cluster key, so it is useless if the node
	// crashes before the key file exists. The next start then creates a new key and a new authority.
	err = errors.Join(ring.SetAuthority(authority), ring.SetAuthorities([][]byte{authority.Certificate()}))
	if err == nil {
		err = c.saveKey(key)
	}
	c.ring = ring
	return err
}

// saveKey writes the key to the data directory, and to the path that the operator configured.
func (c *Cluster) saveKey(key *keys.Key) error {
	if err := key.Write(c.ownKeyPath()); err != nil {
		return err
	}

	path := c.keyPath()
	if path != c.ownKeyPath() && !exists(path) {
		return key.Write(path)
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
