package pagetest

import (
	"crypto/ed25519"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestASingleNodeIsCalledServer(t *testing.T) {
	s := open(t, nil).as(fake.Operator)

	for _, step := range []struct {
		node     string
		state    catalog.NodeState
		tab, add string
	}{
		{"first", catalog.NodeMember, "Server", "Add a server"},
		{"second", catalog.NodeMember, "Cluster", "Add a node"},
		{"second", catalog.NodeRemoved, "Server", "Add a server"},
	} {
		node := &catalog.Node{ID: step.node, Name: step.node, Region: "eu", State: step.state, PublicKey: make([]byte, ed25519.PublicKeySize)}
		command := catalog.NewCommand(fake.Now, catalog.Actor{Kind: "node", Operator: true}, catalog.Op{Node: node})
		_, err := s.opts.Store.Propose(t.Context(), command)
		require.NoError(t, err)

		s.see("/cluster").want(step.add, "add-node NAME").within(".page-tabs").want(step.tab)
		s.see("/search?q=cluster").want(step.tab)
	}
}
