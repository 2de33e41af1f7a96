package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestANodeLearnsWhetherMembersReachIt(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		member, other := newPair(t)

		testwait.Until(t, "a call that fails", func() bool {
			if other.askForCallBack(t.Context(), "127.0.0.1:1") {
				t.Error("the node would stop asking, although no member has reached it")
			}
			return other.Unreachable() != nil && member.Unreachable() != nil
		})

		member.noteCallBack(member.opts.Name, callBackRequest{ID: "third"}, true)
		if member.Unreachable() == nil {
			t.Error("a call to a third node has ended the problem")
		}

		testwait.Until(t, "a call that arrives", func() bool { return other.askForCallBack(t.Context(), other.address) })
		require.NoError(t, other.Unreachable())
		require.NoError(t, member.Unreachable())
	})
}
