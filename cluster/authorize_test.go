package cluster

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

func TestOnlyMembersMayConnectAndGossip(t *testing.T) {
	t.Parallel()
	demoted := memberNamed("demoted")
	demoted.Unseated = 5
	c := newIdle(t, voterNamed("voter"), demoted, listed("left", "left", catalog.NodeLeft), listed("removed", "removed", catalog.NodeRemoved))
	for i, tt := range [][2]error{
		{c.allowed(keys.NodeIdentity{ID: "voter", PublicKey: nodeKey}), nil},
		{c.allowed(keys.NodeIdentity{ID: "unknown", PublicKey: nodeKey}), nil}, // this node's catalog may be behind
		{c.allowed(keys.NodeIdentity{ID: "voter", PublicKey: otherNodeKey}), errOtherKey},
		{c.allowed(keys.NodeIdentity{ID: "left", PublicKey: nodeKey}), errLeft},
		{c.allowed(keys.NodeIdentity{ID: "left", PublicKey: nodeKey, Voter: true, AsOf: c.View().Version()}), errLeft},
		{c.allowed(keys.NodeIdentity{ID: "left", PublicKey: nodeKey, Voter: true, AsOf: c.View().Version() + 1}), nil}, // it has returned
		{c.allowed(keys.NodeIdentity{ID: "removed", PublicKey: nodeKey}), errRemoved},
		{c.checkVote(keys.NodeIdentity{ID: "voter"}), nil},
		{c.checkVote(keys.NodeIdentity{ID: "demoted", AsOf: 5}), errUnseated},
		{c.checkVote(keys.NodeIdentity{ID: "demoted", AsOf: 6}), nil},
	} {
		if !errors.Is(tt[0], tt[1]) {
			t.Errorf("case %d: got %v, want %v", i, tt[0], tt[1])
		}
	}
	require.NoError(t, errors.Join(c.checkGossip(membership.Meta{ID: "left", Name: "voter"}), c.checkGossip(membership.Meta{ID: "new", Name: "new"})))
	assert.ErrorContains(t, c.checkGossip(membership.Meta{ID: "removed", Name: "new"}), "was removed")
	assert.ErrorContains(t, c.checkGossip(membership.Meta{ID: "new", Name: "voter"}), "belongs to node voter")
	_, err := c.issueCertificate("left", nil)
	assert.ErrorContains(t, err, "is not a member")
	_, err = c.issueCertificate("unknown", nil)
	assert.ErrorContains(t, err, "is not a member")

	// A peer that the catalog doesn't list as a voter isn't trusted as a voter.
	_, deltas := fetcher{c}.Deltas(t.Context(), replication.Peer{ID: "demoted", Voter: true}, replication.DeltasRequest{})
	_, snapshot := fetcher{c}.Snapshot(t.Context(), replication.Peer{ID: "demoted"})
	assert.ErrorIs(t, deltas, errNoVoter, "fetching deltas from a nonvoter")
	assert.ErrorIs(t, snapshot, errNoVoter, "fetching a snapshot from a nonvoter")
}

func TestVotersOfTheJoinAnswerCountUntilTheCatalogIsAsNew(t *testing.T) {
	t.Parallel()
	c := newIdle(t, memberNamed("promoted"))
	c.joined.votes, c.joined.needed = []string{"promoted", "unknown"}, 2
	assert.True(t, c.votes("promoted"), "a voter of the answer must count, although the outdated catalog lists it as a nonvoter")
	assert.True(t, c.votes("unknown"), "a voter of the answer must count, although the outdated catalog lacks it")
	assert.False(t, c.votes("other"), "a node that the answer doesn't list must not count as a voter")

	if c.set(t, catalog.Op{Node: memberNamed("other")}); c.votes("promoted") {
		t.Error("an outdated answer decides")
	}

	// The next answer replaces the voters, even if its certificates are invalid.
	c.applyJoinAnswer(rpc.JoinAnswer{CatalogVersion: 3, Members: []rpc.JoinMember{{ID: "other", Voter: true}, {ID: "promoted"}}})
	assert.True(t, c.votes("other"), "a voter of the latest answer must count")
	assert.False(t, c.votes("promoted"), "a nonvoter of the latest answer must not count as a voter")
	assert.False(t, c.votes("unknown"), "a voter that only the earlier answer lists must not count")
	assert.False(t, c.caughtUp(c.View()), "a catalog older than the latest answer must not count as caught up")

	if c.set(t, catalog.Op{Node: memberNamed("third")}); !c.caughtUp(c.View()) {
		t.Error("the catalog of the answer counts as outdated")
	}
}
