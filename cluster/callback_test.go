package cluster

import "testing"

func TestANodeLearnsWhetherMembersReachIt(t *testing.T) {
	t.Parallel()
	member, other := newPair(t)

	eventually(t, "a call that fails", holds(func() bool {
		other.askForCallBack(t.Context(), "127.0.0.1:1")
		return other.Unreachable() != nil && member.Unreachable() != nil
	}))

	eventually(t, "a call that arrives", holds(func() bool { return other.askForCallBack(t.Context(), other.address) }))
	noError(t, other.Unreachable())
	noError(t, member.Unreachable())
}
