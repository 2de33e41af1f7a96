package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
)

// newEdge starts a node that never votes.
func newEdge(t *testing.T, seed *node) *node {
	opts := joinOptions(t, seed, "edge", "eu")
	opts.NeverVote = true
	return start(t, opts)
}

// While the edge node is off, the only voter becomes one that its catalog rejects.
func TestOutdatedCatalogRejectsNoCurrentVoter(t *testing.T) {
	t.Parallel()
	for name, lostData := range map[string]bool{"it has joined again": false, "it has the name of another node": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testwait.Simulate(t, func(t *testing.T) {
				first := start(t, testOptions(t, "n1"))
				second, edge := start(t, joinOptions(t, first, "n2", "eu")), newEdge(t, first)
				awaitStable(t, []*node{first, second, edge}, 1)
				opts := second.opts
				if lostData {
					edge.stop()
					opts = withoutData(t, second)
				}
				_, err := second.Leave(testContext(t), false)
				require.NoError(t, err)
				second.stop()
				testwait.Until(t, "the edge node to learn that the second node is no member", func() bool { return lostData || !edge.isMember(second.ID()) })
				edge.stop()

				second = start(t, opts)
				awaitStable(t, []*node{first, second}, 1)
				_, err = first.Leave(testContext(t), false)
				require.NoError(t, err)
				first.stop()
				edge = edge.restart(func(o *Options) { o.Join = []string{second.GossipAddress()} })
				awaitStable(t, []*node{second, edge}, 1)
			})
		})
	}
}

func TestDamagedCertificatesAreReplaced(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"node.crt", "authorities.crt"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			testwait.Simulate(t, func(t *testing.T) {
				nodes := newCluster(t, "eu", "us")
				awaitStable(t, nodes, 1)
				stopAll(nodes...)
				for i, n := range nodes {
					require.NoError(t, os.Truncate(filepath.Join(n.opts.Dir, "keys", file), 100))
					nodes[i] = n.restart(func(o *Options) { o.Join = []string{nodes[1-i].GossipAddress()} })
				}
				nodes[1].write("acme")
			})
		})
	}
}

func TestNodeWithACatalogCreatesNoEmptyLog(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	n.write("acme")
	n.stop()
	require.NoError(t, errors.Join(os.RemoveAll(filepath.Join(n.opts.Dir, "raft")), os.Remove(filepath.Join(n.opts.Dir, "keys", "node.crt"))))
	n = n.restart(nil)
	assert.Equal(t, member.RoleReplica, n.Role(), "role of a node that has lost its log")
	assert.NotNil(t, n.View().Organization("acme"), "organization in the node's copy of the catalog")
}

func TestRestoredClusterWithoutPackagesContinuesBesideTheOldOne(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us")
		awaitStable(t, nodes, 1)
		var file bytes.Buffer
		_, err := nodes[0].Backup(t.Context(), &file, BackupOptions{NoPassphrase: true})
		require.NoError(t, err)
		nodes[0].stop()
		_, err = Restore(RestoreOptions{Dir: nodes[0].opts.Dir, NodeID: nodes[0].ID(), Backup: &file, Replace: true})
		require.NoError(t, err)
		restored := nodes[0].restart(func(o *Options) { o.Join = []string{nodes[1].GossipAddress()} })
		expectToContinueAlone(t, restored)
	})
}

// expectToContinueAlone waits until a node has found another cluster at its seeds, and checks that it still works.
func expectToContinueAlone(t *testing.T, n *node) {
	t.Helper()
	testwait.Until(t, "another cluster to be found at the seed", func() bool { return n.otherAtSeed.isRecent(time.Now()) })

	select {
	case err := <-n.Failed():
		t.Errorf("the restored node stops: %v", err)
	default:
	}
	n.write("after-the-restore")
}

// expectSecrets waits until a node can decrypt the data keys of its catalog.
func expectSecrets(t *testing.T, n *node) {
	t.Helper()
	testwait.For(t, "readable secrets", func() error {
		_, err := n.sealer.DataKeys(n.View())
		return err
	})
}

// The others have written the new key to the file that all nodes share.
func TestRecoveredVoterThatMissedARotationReadsItsSecrets(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newReplaceable(t, 0)
		away := nodes[2]
		away.stop()
		require.NoError(t, nodes[0].RotateKey(testContext(t), true))
		testwait.Until(t, "the old key to be deleted", func() bool { return !nodes[0].ring.Key().Holds(1) && !nodes[1].ring.Key().Holds(1) })
		stopAll(nodes...)
		require.NoError(t, Recover(RecoverOptions{Dir: away.opts.Dir, NodeID: away.ID(), Lost: []string{"n1", "n2"}}))
		back := away.restart(nil)
		expectSecrets(t, back)
		testwait.Until(t, "the authority of its own key", func() bool { return len(back.ring.Authorities()) > 0 }) // or it rejects new nodes
		awaitStable(t, []*node{back, newEdge(t, back)}, 1)
	})
}

// A recovery has lost a rotation that the leader's key has already followed.
func TestSecretsAreNotEncryptedWithAKeyThatIsDeleted(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		opts := testOptions(t, "n1")
		c, err := Open(opts) // without the watch, which deletes the key
		require.NoError(t, err)
		next, _, err := c.ring.Key().Rotate()
		require.NoError(t, err)
		next.Use = next.Newest()
		_, term := c.raft.group().Leader()
		require.ErrorIs(t, errors.Join(c.setKey(next), c.rewrap(testContext(t), term)), errOtherGeneration)
		for dk := range c.View().DataKeys() {
			if dk.KeyGeneration != 1 {
				t.Errorf("a data key is encrypted with generation %d, which the cluster doesn't use", dk.KeyGeneration)
			}
		}
		require.NoError(t, c.Close(t.Context()))
		n := start(t, opts)
		testwait.Until(t, "the key to be deleted", func() bool { return !n.ring.Key().Holds(2) })
		expectSecrets(t, n)
	})
}

// The voter that remains was killed, so its log still has the group from before the last change.
func TestRecoverySparesAFormerVoter(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us", "ap")
		awaitStable(t, nodes, 3)
		former := nodes[2]
		nodes[2] = start(t, joinOptions(t, nodes[0], "n4", "ap"))
		awaitStable(t, append(nodes, former), 3)
		former.stop()
		former = former.restart(func(o *Options) { o.NeverVote = true })
		testwait.Until(t, "the voter to be replaced", func() bool { return former.Role() == member.RoleReplica && former.ring.Authority() == nil })
		awaitStable(t, append(nodes, former), 3)
		one := nodes[0]
		// without a snapshot
		require.NoError(t, one.raft.group().Close())
		stopAll(nodes...)
		require.NoError(t, Recover(RecoverOptions{Dir: one.opts.Dir, NodeID: one.ID(), Lost: []string{"n2", "n4"}}))
		awaitStable(t, []*node{one.restart(nil), former}, 1)
	})
}

// The leader has decided to give a node a vote, and the node leaves before it does.
func TestNodeThatLeavesGetsNoVote(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us")
		awaitStable(t, nodes, 1)
		_, err := nodes[1].Leave(testContext(t), false)
		require.NoError(t, err)
		nodes[1].stop()
		if err := (guardedGroup{nodes[0].raft.group(), nodes[0].Cluster}).AddVoter(testContext(t), nodes[1].ID(), nodes[1].ClusterAddress()); err == nil {
			t.Error("the node got a vote")
		}
		nodes[0].write("acme")
	})
}

// A forced rotation has ended while the node still had a certificate of the old authority.
func TestFailedRenewalLeadsToANewAdmission(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us")
		awaitStable(t, nodes, 1)
		nodes[1].stop()
		require.NoError(t, nodes[0].RotateKey(testContext(t), true))
		testwait.Until(t, "the old key to be deleted", func() bool { return !nodes[0].ring.Key().Holds(1) })
		c, err := Open(nodes[1].opts) // without its services, it doesn't ask for admission at its start
		require.NoError(t, err)
		defer c.Close(t.Context())
		assert.Error(t, c.renew(testContext(t)), "renewal after a missed rotation")
		assert.NotEmpty(t, c.joinAgain, "requests for admission")
	})
}

// The node was off when it lost its vote, so it still runs raft with its old certificate.
func TestFormerVoterIsPromotedWithANewCertificate(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us", "ap")
		awaitStable(t, nodes, 3)
		former := nodes[2]
		cert, authority := former.ring.Certificate().Raw, former.ring.Authority()
		former.stop()
		former = former.restart(func(o *Options) { o.NeverVote = true })
		awaitStable(t, []*node{nodes[0], nodes[1], former}, 1)
		former.stop()
		c, err := Open(former.opts) // without its services, the leader doesn't notice it
		require.NoError(t, err)
		defer c.Close(t.Context())
		require.NoError(t, errors.Join(c.ring.SetCertificate(cert), c.ring.SetAuthority(authority), c.raft.open(true)))
		testwait.For(t, "a certificate that all voters accept", func() error {
			_, _, err := clusterAdapter{awaitLeader(t, nodes[:2]).Cluster}.Progress(testContext(t), c.ID())
			return errors.Join(err, c.checkVote(c.ring.Identity()))
		})
	})
}

// A node that didn't join again would serve without being a member. No other node would read its events, and a key
// rotation wouldn't wait for it.
func TestNodeWhoseAdmissionWasLostInARecoveryJoinsAgain(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us", "ap")
		awaitStable(t, nodes, 3)
		one := nodes[2]
		one.stop()
		edge := newEdge(t, nodes[0])
		require.NoError(t, edge.Joined(testContext(t)))
		awaitStable(t, []*node{nodes[0], nodes[1], edge}, 2)
		stopAll(nodes...)
		require.NoError(t, Recover(RecoverOptions{Dir: one.opts.Dir, NodeID: one.ID(), Lost: []string{"n1", "n2"}}))
		back := one.restart(nil)
		testwait.For(t, "contact", func() error { return back.gossip.Contact(testContext(t), edge.gossip.Address()) })
		awaitStable(t, []*node{back, edge}, 1)
	})
}

// Three of five voters run, but two of them joined while the third was off.
func TestReturningVoterHelpsNewVotersToElectALeader(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newReplaceable(t, time.Hour)
		away := nodes[2]
		away.stop()
		var added []*node
		for _, name := range []string{"n4", "n5", "n6"} { // the group only grows if five members run
			added = append(added, start(t, joinOptions(t, nodes[0], name, "eu")))
		}
		seesFiveVoters := func(n *node) bool {
			group := n.raft.group()
			return group != nil && len(slices.DeleteFunc(group.Servers(), func(s consensus.Server) bool { return !s.Voter })) == 5
		}
		testwait.Until(t, "two new voters", func() bool {
			return len(slices.DeleteFunc(slices.Clone(added), seesFiveVoters)) == 1
		})
		stopAll(nodes...)
		testwait.Until(t, "no leader", func() bool { return !slices.ContainsFunc(added, (*node).leads) })
		away = away.restart(nil)
		awaitLeader(t, added).write("acme")
		testwait.Until(t, "the change on the returned voter", func() bool { return away.View().Organization("acme") != nil })
	})
}
