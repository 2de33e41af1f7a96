package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
)

func TestConcurrentWritesInThreeRegions(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us", "ap", "eu", "us")
		awaitStable(t, nodes, 5)
		var writing sync.WaitGroup
		for i, n := range nodes {
			writing.Go(func() {
				for k := range 5 {
					n.write(fmt.Sprintf("org-%d-%d", i, k))
				}
			})
		}
		writing.Wait()
		awaitStable(t, nodes, 5)
		if got := nodes[0].View().Count(catalog.KindOrganization); got != 25 {
			t.Errorf("got %d organizations, want 25", got)
		}
	})
}

func TestRefreshGetsChangesOfOtherNodes(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		seed := start(t, testOptions(t, "n1"))
		replica := joinWithoutVote(t, seed, "n2")
		awaitStable(t, []*node{seed, replica}, 1)
		for i := range 5 {
			name := fmt.Sprint("fresh-", i)
			seed.write(name)
			require.NoError(t, replica.Refresh(testContext(t)))
			if replica.View().Organization(name) == nil {
				t.Errorf("%s is missing after a refresh", name)
			}
		}
	})
}

func TestReplicaServesItsCatalogWithoutPeers(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		seed := start(t, testOptions(t, "n1"))
		n := joinWithoutVote(t, seed, "n2")
		awaitStable(t, []*node{seed, n}, 1)
		seed.write("acme")
		awaitStable(t, []*node{seed, n}, 1)
		n.stop()
		seed.stop()
		n = n.restart(nil)
		assert.True(t, n.Known(), "the node must know the catalog after a restart without peers")
		assert.NotNil(t, n.View().Organization("acme"), "organization in the node's copy of the catalog")

		assert.NoError(t, n.Joined(testContext(t)))
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		defer cancel()
		if _, err := n.Propose(ctx, organization("lost")); err == nil {
			t.Error("a command was acknowledged without a leader")
		}
	})
}

func TestVoterServesItsCatalogWithoutAQuorum(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		nodes[0].write("acme")
		awaitStable(t, nodes, 3)
		for _, n := range nodes {
			n.stop()
		}
		one := nodes[1].restart(nil)
		if one.View().Organization("acme") == nil {
			t.Error("the node doesn't serve its copy of the catalog")
		}
		two := nodes[2].restart(nil)
		two.write("quorum-again")
		one.write("from-both")
	})
}

// The writers never pause, so simulated time would stand still.
func TestKeyRotationDuringWrites(t *testing.T) {
	t.Parallel()
	nodes := threeVoters(t)
	stop := make(chan struct{})
	var writing sync.WaitGroup
	for i, n := range nodes {
		writing.Go(func() {
			for k := 0; ; k++ {
				select {
				case <-stop:
					return
				default:
					n.write(fmt.Sprintf("org-%d-%d", i, k))
				}
			}
		})
	}
	before := nodes[0].ring.Authorities()[0]
	assert.NoError(t, nodes[1].RotateKey(testContext(t), false))
	close(stop)
	writing.Wait()
	testwait.For(t, "the old key to be gone", func() error {
		for _, n := range nodes {
			key := n.ring.Key()
			trusted := n.ring.Authorities()
			if len(key.Generations) != 1 || key.Generation() != 2 || len(trusted) != 1 || bytes.Equal(trusted[0], before) {
				return fmt.Errorf("%s has %d key generations, uses generation %d, and trusts %d authorities", n.opts.Name, len(key.Generations), key.Generation(), len(trusted))
			}
		}
		return nil
	})
	for dk := range nodes[2].View().DataKeys() {
		if dk.KeyGeneration != 2 {
			t.Errorf("data key %s is encrypted with generation %d, want 2", dk.ID, dk.KeyGeneration)
		}
	}
	// One node joins with the new key file, and another one restarts with its own copy.
	joined := start(t, joinOptions(t, nodes[0], "n4", "eu"))
	require.NoError(t, joined.Joined(testContext(t)))
	nodes[2].stop()
	nodes[2] = nodes[2].restart(nil)
	awaitStable(t, append(nodes, joined), 3)
}

// It would otherwise lead an empty cluster, or one without its salts.
func TestNodeDoesNotStartAfterAFailedRestore(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	var file bytes.Buffer
	_, err := n.Backup(t.Context(), &file, BackupOptions{Passphrase: "correct horse battery", Attachments: map[string][]byte{"salt": []byte("1")}})
	require.NoError(t, err)
	opts := testOptions(t, "m1")
	full := errors.New("no space left on device")
	_, err = Restore(RestoreOptions{
		Dir: opts.Dir, NodeID: opts.NodeID, Backup: &file, Passphrase: "correct horse battery",
		Attachments: func(map[string][]byte) error { return full },
	})
	if !errors.Is(err, full) {
		t.Fatalf("restore: %v", err)
	}
	var refused *member.Refusal
	_, err = Open(opts)
	require.ErrorAs(t, err, &refused, "start after a failed restore")
	assert.Contains(t, refused.Reason, "restore", "start after a failed restore")
}

func TestRestoredClusterCanDecryptSecrets(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		n := start(t, testOptions(t, "n1"))
		n.write("acme")
		sealed, err := n.Sealer().Seal(n.View(), "acme/token", []byte("hunter2"))
		require.NoError(t, err)
		secret := catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true},
			catalog.Op{Secret: &catalog.Secret{ID: catalog.NewID(), Name: "acme/token", Sealed: sealed}})
		stored, err := n.Propose(testContext(t), secret)
		require.NoError(t, err)
		require.NoError(t, stored.Err())

		var file bytes.Buffer
		const phrase = "correct horse battery staple"
		_, err = n.Backup(t.Context(), &file, BackupOptions{Passphrase: phrase})
		require.NoError(t, err)

		// Without a passphrase, the secret needs the old cluster's key.
		for keyFile, lost := range map[string]int{"": 1, n.ownKeyPath(): 0} {
			var plain bytes.Buffer
			_, err := n.Backup(t.Context(), &plain, BackupOptions{NoPassphrase: true})
			require.NoError(t, err)
			result, err := Restore(RestoreOptions{Dir: t.TempDir(), NodeID: "new", Backup: &plain, OldKeyFile: keyFile})
			require.NoError(t, err, "with the key file %q", keyFile)
			assert.Len(t, result.Lost, lost, "lost secrets with the key file %q", keyFile)
			assert.Equal(t, "test", result.Build, "build that wrote the backup")
			assert.False(t, result.Created.Before(n.started), "the backup is dated %v, before the node's start at %v", result.Created, n.started)
		}

		opts := testOptions(t, "m1")
		restore := RestoreOptions{Dir: opts.Dir, NodeID: opts.NodeID, Backup: bytes.NewReader(file.Bytes()), Passphrase: phrase}
		// An earlier restore was interrupted after it had created the keys.
		interrupted := &Cluster{opts: Options{Dir: opts.Dir, NodeID: opts.NodeID}, log: slog.New(slog.DiscardHandler)}
		require.NoError(t, interrupted.newKeys())
		require.NoError(t, os.WriteFile(filepath.Join(opts.Dir, restoringFileName), nil, 0o600))
		var refused *member.Refusal
		if _, err := Open(opts); !errors.As(err, &refused) {
			t.Fatalf("Open after an interrupted restore: %v", err)
		}
		result, err := Restore(restore)
		require.NoError(t, err)
		assert.Empty(t, result.Lost, "secrets that were not restored")
		assert.Equal(t, n.ring.Key().ClusterID, result.ClusterID, "cluster ID of the backup")

		restore.Backup = bytes.NewReader(file.Bytes())
		if _, err := Restore(restore); err == nil {
			t.Error("restored into the same directory twice")
		}
		m := start(t, opts)
		if m.View().Organization("acme") == nil {
			t.Fatal("the restored cluster lacks an organization")
		}
		if m.ring.Key().ClusterID == n.ring.Key().ClusterID {
			t.Error("the restored cluster has the ID of the old one")
		}
		plain, err := m.Sealer().Open(m.View(), "acme/token", m.View().SecretByName("acme/token").Sealed)
		require.NoError(t, err, "decrypting the restored secret")
		assert.Equal(t, "hunter2", string(plain), "restored secret")

		m.write("later")
		other := start(t, joinOptions(t, m, "m2", "eu"))
		require.NoError(t, other.Joined(testContext(t)))
		if other.View().Organization("later") == nil {
			t.Error("a node that joined the restored cluster lacks its changes")
		}
	})
}

// The settings of a node that joined name a copy of the old cluster's key, and members of the old
// cluster.
func TestNodeThatJoinedStartsWithTheSameSettingsAfterARestore(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string]bool{"in its data directory": false, "after the loss of its data directory": true} {
		t.Run(name, func(t *testing.T) {
			testwait.Simulate(t, func(t *testing.T) {
				first := start(t, testOptions(t, "eu"))
				first.write("acme")
				opts := joinOptions(t, first, "us", "us")
				opts.KeyFile = filepath.Join(t.TempDir(), "copy.key")
				require.NoError(t, first.ring.Key().Write(opts.KeyFile))
				joined := start(t, opts)
				require.NoError(t, joined.Joined(testContext(t)))
				stopAll(first)
				if lost {
					opts = withoutData(t, joined)
				}
				for _, organization := range []string{"later", "after-another-restore"} {
					time.Sleep(time.Second) // the folder with the replaced files is named after the second of the restore
					var file bytes.Buffer
					_, err := joined.Backup(t.Context(), &file, BackupOptions{NoPassphrase: true})
					require.NoError(t, err)
					joined.stop()
					_, err = Restore(RestoreOptions{Dir: opts.Dir, NodeID: opts.NodeID, Backup: &file, Replace: true})
					require.NoError(t, err)
					joined = start(t, opts)
					if joined.View().Organization("acme") == nil {
						t.Error("the restored cluster lacks an organization")
					}
					joined.write(organization)
				}
			})
		})
	}
}

// The machine crashed while the former catalog and keys were moved.
func TestInterruptedRestoreKeepsWhatItReplaces(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	n.write("acme")
	var file bytes.Buffer
	_, err := n.Backup(t.Context(), &file, BackupOptions{NoPassphrase: true})
	require.NoError(t, err)
	n.stop()
	const aside = replacedPrefix + "20260102T030405Z"
	require.NoError(t, moveAside(n.opts.Dir, aside, []string{"raft"}))
	var refused *member.Refusal
	if _, err := Open(n.opts); !errors.As(err, &refused) {
		t.Errorf("started in the middle of a restore: %v", err)
	}
	_, err = Restore(RestoreOptions{Dir: n.opts.Dir, NodeID: n.opts.NodeID, Backup: &file})
	require.NoError(t, err)
	for _, name := range []string{"raft", "keys", keyFileName} {
		if !exists(filepath.Join(n.opts.Dir, aside, name)) {
			t.Errorf("%s of the replaced cluster was deleted", name)
		}
	}
	start(t, n.opts).write("later")
}

func TestDataFromBeforeClustersIsUpgraded(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		opts := testOptions(t, "n1")
		group, err := consensus.Open(consensus.Options{Dir: opts.Dir, NodeID: opts.NodeID, Store: catalog.NewStore()})
		require.NoError(t, err)
		_, err = group.Propose(testContext(t), organization("acme"))
		require.NoError(t, err)
		require.NoError(t, group.Close())
		n := start(t, opts)
		assert.NotNil(t, n.View().Organization("acme"), "organization from before the upgrade")
		assert.NotNil(t, n.View().Cluster(), "cluster object after the upgrade")
		assert.True(t, n.View().NodeByName("n1").Voter, "the upgraded node must be a voter")

		other := start(t, joinOptions(t, n, "n2", "eu"))
		require.NoError(t, other.Joined(testContext(t)))
		if other.View().Organization("acme") == nil {
			t.Error("a node that joined lacks the catalog")
		}
	})
}

func TestRecoverNeedsAllLostVoters(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		nodes[0].write("acme")
		awaitStable(t, nodes, 3)
		one := nodes[0]
		one.stop()
		nodes[1].stop()
		o := RecoverOptions{Dir: one.opts.Dir, NodeID: one.opts.NodeID, Lost: []string{"n2"}}
		var refused *member.Refusal
		err := Recover(o)
		require.ErrorAs(t, err, &refused, "one voter not listed")
		require.Contains(t, refused.Reason, "--lost n3", "one voter not listed")

		o.Lost = append(o.Lost, "n3")
		err = Recover(o)
		require.ErrorAs(t, err, &refused, "running voter listed as lost")
		require.Contains(t, refused.Reason, "n3 is still running as a voter", "running voter listed as lost")

		nodes[2].stop()
		moved := nodes[2].restart(func(o *Options) { o.GossipListen, o.ClusterListen = loopback.FreeAddress(), loopback.FreeAddress() })
		o.Join = []string{moved.GossipAddress()}
		err = Recover(o)
		require.ErrorAs(t, err, &refused, "running voter at a new address")
		require.Contains(t, refused.Reason, "n3 is still running as a voter", "running voter at a new address")

		moved.stop()
		require.NoError(t, Recover(o))
		back := one.restart(nil)
		back.write("later")
		if back.View().Organization("acme") == nil {
			t.Error("a committed organization is missing")
		}
		fork := nodes[1].restart(nil)
		if err := awaitFailure(t, fork); !errors.As(err, &refused) {
			t.Errorf("the lost voter that returned stopped with: %v", err)
		}
	})
}

// The recovered voter may have fewer changes than nodes without a vote. They must drop the
// changes that only the lost voters had committed.
func TestNodesFollowARecoveredVoterThatIsBehind(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		replica := joinWithoutVote(t, nodes[0], "n4")
		awaitStable(t, append(nodes, replica), 3)
		one := nodes[2]
		one.stop()
		for i := range 20 {
			replica.write(fmt.Sprintf("lost-%d", i))
		}
		nodes[0].stop()
		nodes[1].stop()
		require.NoError(t, Recover(RecoverOptions{Dir: one.opts.Dir, NodeID: one.opts.NodeID, Lost: []string{"n1", "n2"}}))
		back := one.restart(nil)
		back.write("later")
		testwait.For(t, "the nonvoter to follow", func() error {
			if a, b := back.View(), replica.View(); a.Version() != b.Version() || a.Digest() != b.Digest() {
				return fmt.Errorf("it has version %d, the recovered voter has %d", b.Version(), a.Version())
			}
			return nil
		})
		replica.write("from-nonvoter")
	})
}
