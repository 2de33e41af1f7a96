package consensus

import (
	"testing"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// disconnect cuts a member off from the others, as a killed process or a pulled cable does.
func disconnect(from []*member, m *member) {
	for _, other := range from {
		if other != m {
			other.trans.Disconnect(m.trans.LocalAddr())
			m.trans.Disconnect(other.trans.LocalAddr())
		}
	}
}

// reconnect undoes disconnect.
func reconnect(with []*member, m *member) {
	for _, other := range with {
		if other != m {
			other.trans.Connect(m.trans.LocalAddr(), m.trans)
			m.trans.Connect(other.trans.LocalAddr(), other.trans)
		}
	}
}

// proposeToLeader proposes a command to each leader it finds until one accepts it.
func proposeToLeader(tb testing.TB, members []*member, n int) (leader *member) {
	tb.Helper()
	testwait.Until(tb, "a leader to accept a command", func() bool {
		leader = awaitLeader(tb, members)
		r, err := leader.Propose(tb.Context(), organization(n))
		return err == nil && r.Err() == nil
	})
	return leader
}
