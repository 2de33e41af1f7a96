package cluster

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// While the others have a majority, a voter with a damaged log needs no help. It logs the damage,
// sets the log aside, and becomes a voter again.
func TestVoterRecoversFromADamagedLog(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		nodes[0].write("before")
		leader := awaitLeader(t, nodes)
		rest := others(nodes, leader)
		damaged := rest[0]
		damaged.stop()
		log := filepath.Join(damaged.opts.Dir, "raft", "state.db")
		require.NoError(t, os.Truncate(log, 1000))
		leader.write("meanwhile")

		back := damaged.restart(nil)
		if back.View().Organization("before") == nil {
			t.Error("the node lost its copy of the catalog")
		}
		all := []*node{leader, rest[1], back}
		testwait.For(t, "a new log", func() error {
			_, err := os.Stat(log)
			return err
		})
		awaitStable(t, all, 3)
		back.write("after")
		if aside, _ := filepath.Glob(filepath.Join(damaged.opts.Dir, "raft.damaged-*", "state.db")); len(aside) != 1 {
			t.Errorf("the damaged log was not kept: %v", aside)
		}
	})
}

// No other node has a copy of the log. The suggested remedy must keep the catalog.
func TestSingleNodeRefusesADamagedLog(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		n := start(t, testOptions(t, "n1"))
		n.write("acme")
		n.stop()
		require.NoError(t, os.Truncate(filepath.Join(n.opts.Dir, "raft", "state.db"), 100))
		_, err := tryStart(t, n.opts)
		require.ErrorContains(t, err, "tallygate backup", "a start with a damaged log must fail with a remedy")

		raft := filepath.Join(n.opts.Dir, "raft")
		require.NoError(t, os.Rename(raft, raft+".away"))
		n = start(t, n.opts)
		assert.ErrorContains(t, n.Leaderless(), "tallygate restore", "remedy for a missing log")

		var kept bytes.Buffer
		_, err = n.Backup(t.Context(), &kept, BackupOptions{Passphrase: "correct horse battery"})
		require.NoError(t, err)
		opts := testOptions(t, "n2")
		_, err = Restore(RestoreOptions{Dir: opts.Dir, NodeID: opts.NodeID, Backup: &kept, Passphrase: "correct horse battery"})
		require.NoError(t, err)
		next := start(t, opts)
		next.write("after")
		if next.View().Organization("acme") == nil {
			t.Error("the new cluster lacks the organization of the old one")
		}
	})
}
