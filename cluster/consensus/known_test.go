package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// A former leader's log may end with commands that were never committed, in place of ones that were.
func TestRecoveryPrefersCommittedCommandsToALongerLog(t *testing.T) {
	t.Parallel()
	members, r := lostQuorum(t)
	committed := catalog.NewStore()
	committed.Apply(organization(100))
	r.Known = committed.View()
	require.NoError(t, Recover(r))
	m := members[0]
	_, m.trans = raft.NewInmemTransport("address-0")
	m.reopen(t, "node-0")
	if got := m.store.View(); got.Digest() != r.Known.Digest() {
		t.Errorf("got %d organizations, want the one that was committed", got.Count(catalog.KindOrganization))
	}
}
