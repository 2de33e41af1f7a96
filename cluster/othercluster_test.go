package cluster

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestARestoredNodeReportsItsFormerCluster(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		for _, sign := range []string{"in its --join", "still contact it"} {
			former := start(t, testOptions(t, "n1"))
			former.write("acme")
			var file bytes.Buffer
			_, err := former.Backup(t.Context(), &file, BackupOptions{NoPassphrase: true})
			require.NoError(t, err)

			opts := testOptions(t, "n2")
			_, err = Restore(RestoreOptions{Dir: opts.Dir, NodeID: opts.NodeID, Backup: &file})
			require.NoError(t, err)
			if sign == "in its --join" {
				opts.Join = []string{former.GossipAddress()}
			}
			restored := start(t, opts)
			if opts.Join == nil {
				_ = former.gossip.Contact(t.Context(), restored.gossip.Address()) // it hangs up
			}

			testwait.Until(t, "a report", func() bool { return restored.OtherCluster(time.Now()) != nil })
			assert.ErrorContains(t, restored.OtherCluster(time.Now()), sign)
			require.NoError(t, restored.OtherCluster(time.Now().Add(time.Hour)))
			require.NoError(t, former.OtherCluster(time.Now()))
			restored.write("later")
		}
	})
}

func TestLostVoterIsBlamedOnlyUntilItJoinsAgain(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		n := start(t, testOptions(t, "n1"))
		n.stop()
		require.NoError(t, noteLostVoter(n.opts.Dir, "n2"))
		n = n.restart(nil)

		joinWithoutVote(t, n, "n3")
		n.onOtherCluster()
		assert.ErrorContains(t, n.OtherCluster(time.Now()), "recovered without n2")

		joinWithoutVote(t, n, "n2")
		testwait.For(t, "no report", func() error {
			n.onOtherCluster()
			return n.OtherCluster(time.Now())
		})
	})
}
