package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// The recovered voter was off when another node took its vote, so it can't list that one as lost.
func TestVoterOfTheLostHistoryGetsANewLog(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		one, spare := nodes[2], start(t, joinOptions(t, nodes[0], "n4", "ap"))
		awaitStable(t, append(nodes, spare), 3)
		one.stop()
		awaitStable(t, []*node{nodes[0], nodes[1], spare}, 3)
		spare.write("lost")
		stopAll(spare, nodes[0], nodes[1])
		require.NoError(t, Recover(RecoverOptions{Dir: one.opts.Dir, NodeID: one.ID(), Lost: []string{"n1", "n2"}}))

		one = one.restart(nil)
		added := start(t, joinOptions(t, one, "n5", "us"))
		awaitStable(t, []*node{one, added}, 1)
		spare = spare.restart(func(o *Options) { o.Join = []string{one.GossipAddress()} })
		nodes = []*node{one, spare, added}
		awaitStable(t, nodes, 3)
		testwait.Until(t, "the returned node to lead", func() bool {
			if leader := awaitLeader(t, nodes); leader != spare {
				_ = leader.raft.group().TransferLeadership(testContext(t), spare.ID()) // repeated until it works
			}
			return spare.leads()
		})
		spare.write("later")
		awaitStable(t, nodes, 3)
	})
}

// The node has lost its log while it was off, and was replaced as a voter.
func TestFormerVoterWithOnlyASnapshotGetsANewLog(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := start(t, testOptions(t, "n1"))
		first.stop()
		opts := joinOptions(t, first, "n2", "us")
		snapshots := filepath.Join("raft", "snapshots")
		require.NoError(t, os.CopyFS(filepath.Join(opts.Dir, snapshots), os.DirFS(filepath.Join(first.opts.Dir, snapshots))))
		first = first.restart(nil)
		awaitStable(t, []*node{first, start(t, opts), start(t, joinOptions(t, first, "n3", "ap"))}, 3)
	})
}
