package consensus

import "testing"

// The returning voter can't be elected, because its log is older. The other one needs its vote.
func TestReturningVoterElectsOneThatItDoesNotKnow(t *testing.T) {
	for name, known := range map[string]bool{"as a member": false, "as a voter": true} {
		t.Run(name, func(t *testing.T) {
			members := newGroup(t, 3)
			late := newMember(t, members, "late")
			away := members[2]
			if known {
				await(t, "a new member", func() bool {
					return awaitLeader(t, members).AddNonvoter(t.Context(), "late", address(late)) == nil && len(away.Servers()) == 4
				})
			}
			rest := []*member{members[0], members[1], late}
			disconnect(rest, away)
			await(t, "a new voter", func() bool { return awaitLeader(t, rest).AddVoter(t.Context(), "late", address(late)) == nil })
			await(t, "a voter to be removed", func() bool {
				leader := awaitLeader(t, rest)
				if leader == members[1] {
					_ = leader.TransferLeadership(t.Context(), "node-0") // repeated until it works
					return false
				}
				return leader.RemoveServer(t.Context(), "node-1") == nil
			})
			mustClose(t, members[1].Consensus)
			proposeToLeader(t, rest, 1)
			mustClose(t, members[0].Consensus)
			await(t, "the leader to be lost", func() bool { id, _ := late.Leader(); return id == "" })

			rest = []*member{away, late}
			reconnect(rest, away)
			proposeToLeader(t, rest, 2)
			awaitAgreement(t, rest)
		})
	}
}
