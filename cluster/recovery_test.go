package cluster

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/replication"
)

// Without a leader, a returning voter gets the catalog from another voter, but not the log. Both voters then show the
// same catalog version, so the operator may recover the voter with the shorter log.
func TestRecoveryKeepsTheCatalogThatTheVoterServed(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us", "ap", "sa", "af")
		awaitStable(t, nodes, 5)
		one := nodes[4]
		one.stop()
		nodes[3].write("acme")
		stopAll(nodes[:3]...)
		testwait.Until(t, "no leader", func() bool { return nodes[3].Leader() == "" })
		one = one.restart(nil)
		testwait.Until(t, "the same catalog on both", func() bool { return one.View().Digest() == nodes[3].View().Digest() })
		stopAll(one, nodes[3])

		require.NoError(t, Recover(RecoverOptions{Dir: one.opts.Dir, NodeID: one.ID(), Lost: []string{"n1", "n2", "n3", "n4"}}))
		one = one.restart(nil)
		one.write("later")
		if one.View().Organization("acme") == nil {
			t.Error("an acknowledged change that the voter served is lost")
		}
	})
}

// The running voters reject the certificate of the voter that was stopped, so that voter can't ask whether they still vote.
func TestRecoveryIsRefusedWhileVotersRejectTheNode(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(t *testing.T, running, away *node){
		"its certificate has expired": func(t *testing.T, running, away *node) { expireCertificates(t, running, fortyDays, away) },
		"it has missed a rotation": func(t *testing.T, running, _ *node) {
			require.NoError(t, running.RotateKey(testContext(t), true))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testwait.Simulate(t, func(t *testing.T) {
				nodes := newCluster(t, "eu", "us", "ap")
				awaitStable(t, nodes, 3)
				away := nodes[2]
				testwait.Until(t, "the addresses to be saved", func() bool { return len(away.peers.all()) == 2 })
				away.stop()
				meanwhile(t, nodes[0], away)
				o := RecoverOptions{Dir: away.opts.Dir, NodeID: away.ID(), Lost: []string{"n1", "n2"}}

				err := Recover(o)
				require.ErrorAs(t, err, new(*member.Refusal), "recovery while the voters run")
				require.ErrorContains(t, err, "still running", "recovery while the voters run")

				stopAll(nodes...)
				if err := Recover(o); err != nil {
					t.Errorf("after they have stopped: %v", err)
				}
			})
		})
	}
}

// The operator's key file belongs to the cluster that the restore replaces. The backup comes from a different cluster.
func TestRestoredNodeStartsWithoutTheReplacedFiles(t *testing.T) {
	t.Parallel()
	var file bytes.Buffer
	_, err := start(t, testOptions(t, "n1")).Backup(t.Context(), &file, BackupOptions{NoPassphrase: true})
	require.NoError(t, err)
	opts := testOptions(t, "n1")
	opts.KeyFile = filepath.Join(t.TempDir(), keyFileName)
	start(t, opts).stop()
	_, err = Restore(RestoreOptions{Dir: opts.Dir, NodeID: opts.NodeID, Backup: &file, Replace: true})
	require.NoError(t, err)
	replaced, _ := filepath.Glob(filepath.Join(opts.Dir, replacedPrefix+"*"))
	require.NoError(t, os.RemoveAll(replaced[0]))
	start(t, opts).write("acme")
}

// A daily backup continues on a node that has lost its disk, and its empty backups would replace the good backups.
func TestNodeWithoutACatalogWritesNoBackup(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := start(t, testOptions(t, "n1"))
		first.stop()
		n := start(t, joinOptions(t, first, "n2", "eu"))
		var file bytes.Buffer
		_, err := n.Backup(t.Context(), &file, BackupOptions{NoPassphrase: true})
		assert.ErrorIs(t, err, member.ErrNotJoined)
		assert.Zero(t, file.Len(), "bytes written")
	})
}

func TestBackupHasAllAcknowledgedChanges(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		leader := start(t, testOptions(t, "n1"))
		edge := joinWithoutVote(t, leader, "n2")
		for _, name := range []string{"one", "two", "three"} {
			leader.write(name)
			want := leader.View().Version()
			edge.leader.suspect(leader.opts.NodeID) // as after a start, or after a lost request
			header, err := edge.Backup(t.Context(), io.Discard, BackupOptions{NoPassphrase: true})
			require.NoError(t, err)
			assert.GreaterOrEqual(t, header.Version, want, "catalog version of the backup after adding %q", name)
		}
	})
}

// The file of addresses isn't synced, so a power failure can leave it empty.
func TestRecoveryFindsRunningVotersWithoutSavedAddresses(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		away := nodes[2]
		away.stop()
		require.NoError(t, os.WriteFile(away.peers.path, nil, 0o600))
		o := RecoverOptions{Dir: away.opts.Dir, NodeID: away.ID(), Lost: []string{nodes[0].ID(), nodes[1].ID()}}
		assert.ErrorContains(t, Recover(o), "n1 and n2 are still running as voters")

		stopAll(nodes...)
		moved := nodes[1].restart(func(o *Options) { o.GossipListen, o.ClusterListen = loopback.FreeAddress(), loopback.FreeAddress() })
		o.Lost, o.Join = []string{"n1", "n2"}, []string{moved.ClusterAddress()}
		assert.ErrorContains(t, Recover(o), "n2 is still running")
		moved.stop()
		require.NoError(t, Recover(o))
	})
}

// Two of three voters have lost their disks, and their services start again at the old addresses.
func TestRecoveryIgnoresEmptyNodesAtTheAddressesOfLostVoters(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		kept := nodes[2]
		testwait.Until(t, "the addresses to be saved", func() bool { return len(kept.peers.all()) == 2 })
		stopAll(nodes...)

		for _, lost := range nodes[:2] {
			empty := joinOptions(t, kept, lost.opts.Name, "eu")
			empty.GossipListen, empty.ClusterListen = lost.GossipAddress(), lost.ClusterAddress()
			start(t, empty)
		}
		require.NoError(t, Recover(RecoverOptions{Dir: kept.opts.Dir, NodeID: kept.ID(), Lost: []string{"n1", "n2"}}))
	})
}

// The test replaces the resolver of the process, so it isn't parallel.
func TestRecoveryIsRefusedIfItCannotLookForVoters(t *testing.T) {
	usual := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = usual })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, os.ErrDeadlineExceeded
	}}
	n := start(t, testOptions(t, "n1"))
	n.stop()
	for seed, want := range map[string]string{"eu1.example.test": "give its IP address", "127.0.0.1:79466": "invalid port"} {
		assert.ErrorContains(t, Recover(RecoverOptions{Dir: n.opts.Dir, NodeID: n.ID(), Join: []string{seed}}), want)
	}
	require.NoError(t, os.Chmod(filepath.Join(n.opts.Dir, keyFileName), 0o644))
	assert.ErrorContains(t, Recover(RecoverOptions{Dir: n.opts.Dir, NodeID: n.ID()}), "chmod")
}

func TestRecoveryFindsMovedVotersAfterAMissedRotation(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		away := nodes[2]
		away.stop()
		testwait.Until(t, "a missing voter", nodes[0].missesMembers)
		require.NoError(t, nodes[0].RotateKey(testContext(t), true))
		stopAll(nodes...)
		moved := nodes[0].restart(func(o *Options) { o.GossipListen, o.ClusterListen = loopback.FreeAddress(), loopback.FreeAddress() })
		o := RecoverOptions{Dir: away.opts.Dir, NodeID: away.ID(), Lost: []string{"n1", "n2"}, Join: []string{moved.ClusterAddress()}}
		assert.ErrorContains(t, Recover(o), "a node with other keys responds")
	})
}

func TestFollowerAnswersARefreshWithTheLeadersVersion(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leader := awaitLeader(t, nodes)
		leader.write("acme")
		want := leader.View().Version()
		for _, n := range nodes {
			testwait.For(t, "the leader's version", func() error {
				latest, err := n.leaderVersion(t.Context(), n.raft.group())
				if err == nil && latest.Version < want {
					t.Errorf("%s: got version %d, want %d", n.opts.Name, latest.Version, want)
				}
				return err
			})
		}
	})
}

// The catalog that a voter has served may be newer than its log.
func TestRecoveryNeedsTheVotersOfTheServedCatalog(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	n.stop()
	serve := func(ops ...catalog.Op) LogState {
		t.Helper()
		replica, err := replication.Open(replication.Options{Dir: n.opts.Dir, ClusterID: "c"})
		require.NoError(t, err)
		(&Cluster{opts: n.opts, replica: replica}).set(t, ops...)
		require.NoError(t, replica.Close())
		state, err := Inspect(n.opts.Dir, n.ID(), nil)
		require.NoError(t, err)
		return state
	}
	state := serve(catalog.Op{Node: voterNamed("new")}, catalog.Op{Node: memberNamed("edge")}, catalog.Op{Node: listed("old", "new", catalog.NodeLeft)})
	assert.Equal(t, []string{n.ID(), "new"}, state.Voters, "Voters")
	assert.Equal(t, map[string]string{n.ID(): "this node", "new": "new", "edge": "edge"}, state.Names, "Names")
	assert.Equal(t, "x", state.NodeName("x"), "name of an unknown node")

	assert.ErrorContains(t, Recover(RecoverOptions{Dir: n.opts.Dir, NodeID: n.ID()}), "--lost new")
	left := listed(n.ID(), "n1", catalog.NodeLeft)
	left.PublicKey = n.ring.PublicKey()
	state = serve(catalog.Op{Node: left})
	if state.served != nil {
		t.Error("a recovery would continue from a catalog in which the node has left")
	}
}

func TestSurvivorFindsVotersThatJoinedAfterItStopped(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := start(t, testOptions(t, "n1"))
		away := joinWithoutVote(t, first, "n2")
		awaitStable(t, []*node{first, away}, 1)
		away.stop()
		third, fourth := start(t, joinOptions(t, first, "n3", "us")), start(t, joinOptions(t, first, "n4", "ap"))
		awaitStable(t, []*node{first, third, fourth}, 3)
		first.stop()

		o := RecoverOptions{Dir: away.opts.Dir, NodeID: away.ID(), Lost: []string{"n1"}, Join: []string{third.ClusterAddress()}}
		_, err := BackUpSurvivor(o)
		assert.ErrorContains(t, err, "a voter is still running")

		expireCertificates(t, third, fortyDays, away)
		_, err = BackUpSurvivor(o)
		assert.ErrorContains(t, err, "the node at "+third.ClusterAddress())
	})
}

func TestRecoveryAsksMembersThatJoinedAfterTheVoterStopped(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		away := nodes[2]
		away.stop()
		edge := joinWithoutVote(t, nodes[0], "n4")
		stopAll(nodes...)
		moved := nodes[0].restart(func(o *Options) { o.GossipListen, o.ClusterListen = loopback.FreeAddress(), loopback.FreeAddress() })
		edge.stop()
		edge = edge.restart(func(o *Options) { o.Join = []string{moved.GossipAddress()} })
		testwait.Until(t, "the new address", func() bool { return edge.peers.get(moved.ID()).Cluster == moved.ClusterAddress() })

		o := RecoverOptions{Dir: away.opts.Dir, NodeID: away.ID(), Lost: []string{"n1", "n2"}, Join: []string{edge.ClusterAddress()}}
		assert.ErrorContains(t, Recover(o), "n1 is still running")

		moved.stop()
		require.NoError(t, Recover(o)) // only the non-voter runs
	})
}

func TestRecoveryIsRefusedWhileANonVoterCannotBeAsked(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := start(t, testOptions(t, "n1"))
		away := joinWithoutVote(t, first, "n2")
		awaitStable(t, []*node{first, away}, 1)
		away.stop()
		edge := joinWithoutVote(t, first, "n3")
		expireCertificates(t, first, fortyDays, away)
		first.stop()

		o := RecoverOptions{Dir: away.opts.Dir, NodeID: away.ID(), Lost: []string{"n1"}, Join: []string{edge.ClusterAddress()}}
		_, err := BackUpSurvivor(o)
		assert.ErrorContains(t, err, "can't be asked")

		edge.stop()
		_, err = BackUpSurvivor(o)
		require.NoError(t, err)
	})
}
