package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/tallygate/tallygate/cluster/lib/fileowner"
	"github.com/tallygate/tallygate/cluster/lib/shell"
)

// Cluster configures how nodes find and reach each other.
type Cluster struct {
	GossipListen string
	Listen       string // for requests between nodes
	NATSListen   string
	Advertise    string   // IP address; empty: the listener's, or the first that is not loopback
	Join         []string // HOST:PORT of members to contact
	KeyFile      string   // empty: the one in the data directory
	NeverVote    bool
}

// GossipPort is the default port of addresses in --join.
const GossipPort = "7946"

// cluster checks the flags of the cluster.
func (v *validator) cluster(c *Config) Cluster {
	s := Cluster{
		GossipListen: v.address("gossip-listen", c.GossipListen),
		Listen:       v.address("cluster-listen", c.ClusterListen),
		NATSListen:   v.address("nats-listen", c.NATSListen),
		Advertise:    v.advertise("advertise", c.Advertise),
		KeyFile:      c.ClusterKeyFile,
		NeverVote:    c.Voter == "never",
	}
	v.distinctPorts("gossip-listen", s.GossipListen, "cluster-listen", s.Listen)
	v.distinctPorts("gossip-listen", s.GossipListen, "nats-listen", s.NATSListen)
	v.distinctPorts("cluster-listen", s.Listen, "nats-listen", s.NATSListen)
	for _, seed := range c.Join {
		s.Join = append(s.Join, v.seed("join", seed))
	}
	if c.Voter != "auto" && c.Voter != "never" {
		v.wrong("voter", c.Voter, "must be auto (the leader decides) or never")
	}
	// A node that has joined keeps its own copy of the cluster key in its data directory. Key rotations update that copy.
	usual := filepath.Join(c.DataDir, "cluster.key")
	if len(c.Join) == 0 {
		return s
	}
	switch err := open(usual); {
	case err == nil:
	case !errors.Is(err, fs.ErrNotExist):
		v.wrong("data-dir", c.DataDir, "cluster.key in it "+unreadable(err))
	case s.KeyFile == "":
		v.wrong("cluster-key-file", "", fmt.Sprintf("is required by --join; copy cluster.key from the data directory of any member to %s, or set this flag to the path of the copy", usual))
	default:
		if err := open(s.KeyFile); errors.Is(err, fs.ErrNotExist) {
			v.wrong("cluster-key-file", s.KeyFile, unreadable(err)+"; copy cluster.key from the data directory of any member")
		} else {
			v.readable("cluster-key-file", s.KeyFile)
		}
	}
	return s
}

// readable rejects the path of a file that can't be read. It accepts an empty path.
func (v *validator) readable(field, path string) {
	if path == "" {
		return
	}
	if err := open(path); err != nil {
		v.wrong(field, path, unreadable(err))
	}
}

// open reports why a file can't be read.
func open(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.IsDir() {
		return &fs.PathError{Op: "read", Path: path, Err: syscall.EISDIR}
	}
	return nil
}

// unreadable returns the message for a file that can't be read.
func unreadable(err error) string {
	message := "can't be read: " + errors.Unwrap(err).Error()
	if !errors.Is(err, fs.ErrPermission) {
		return message
	}

	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		if owner := fileowner.Other(failed.Path); owner != "" {
			return fmt.Sprintf("%s; it belongs to the user %s, so run `sudo chown %s %s`", message, owner, fileowner.Self(), shell.Quote(failed.Path))
		}
	}
	return message + "; let the user " + fileowner.Self() + " read it, who runs the node"
}
