package cluster

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/membership"
)

// newIdle returns the node "self" with a catalog of the given nodes. It runs gossip, but no raft and no
// services, so only the test changes its catalog.
func newIdle(t *testing.T, nodes ...*catalog.Node) *Cluster {
	t.Helper()
	opts := testOptions(t, "self")
	opts.NodeID, opts.KeyFile = "self", filepath.Join(t.TempDir(), keyFileName)
	key, _, err := keys.NewCluster()
	require.NoError(t, err)
	require.NoError(t, key.Write(opts.KeyFile))
	c, err := Open(opts)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
	for _, n := range nodes {
		c.set(t, catalog.Op{Node: n})
	}
	return c
}

// set changes the catalog of an idle node.
func (c *Cluster) set(t *testing.T, ops ...catalog.Op) {
	t.Helper()
	store := catalog.StoreAt(c.View())
	result, changes := store.Apply(c.command(ops...))
	require.NoError(t, errors.Join(result.Err(), c.replica.Commit(store.View(), changes, nil)))
}

// meet lets a node hear of another one that only runs gossip.
func (c *Cluster) meet(t *testing.T, meta membership.Meta) *membership.Membership {
	t.Helper()
	key := c.ring.Key()
	other, err := membership.New(membership.Options{NodeID: meta.ID, Name: meta.ID, Bind: "127.0.0.1:0", Listen: listenGossip, Key: key, ClusterLabel: key.ClusterID, Meta: meta})
	require.NoError(t, err)
	t.Cleanup(func() { other.Close() })
	testwait.For(t, "gossip", func() error { return c.gossip.Contact(t.Context(), other.Address()) })
	return other
}

var nodeKey, otherNodeKey = ed25519.PublicKey(make([]byte, 32)), ed25519.PublicKey(bytes.Repeat([]byte{1}, 32))

// listed returns a node of a catalog.
func listed(id, name string, state catalog.NodeState) *catalog.Node {
	return &catalog.Node{ID: id, Name: name, Region: "eu", State: state, PublicKey: nodeKey}
}

func memberNamed(name string) *catalog.Node { return listed(name, name, catalog.NodeMember) }

func voterNamed(name string) *catalog.Node {
	n := memberNamed(name)
	n.Voter = true
	return n
}
