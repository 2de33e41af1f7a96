package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestRightsDoNotReturnWithTheirRole(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	actor := catalog.Actor{Kind: "local", Operator: true}
	change := func(ops ...catalog.Op) {
		t.Helper()
		result, err := n.Propose(testContext(t), catalog.NewCommand(time.Now(), actor, ops...))
		require.NoError(t, err)
		require.NoError(t, result.Err())
	}
	kim := func(isOperator bool) catalog.Op {
		return catalog.Op{User: &catalog.User{ID: "kim", Name: "kim", Operator: isOperator}}
	}

	change(kim(true), catalog.Op{Organization: &catalog.Organization{ID: "wind", Name: "wind"}})
	actor.Kind, actor.ID = "user", "kim"
	change(
		catalog.Op{Token: &catalog.Token{
			ID: "job", UserID: "kim", Name: "job", Hash: strings.Repeat("ab", 32), Scopes: []catalog.Scope{catalog.ScopeRead, catalog.ScopeCluster},
		}},
		catalog.Op{Invitation: &catalog.Invitation{
			ID: "link", OrganizationID: "wind", Role: catalog.RoleAdmin, Hash: strings.Repeat("cd", 32), ExpiresAt: time.Now().Add(time.Hour),
		}},
	)
	actor.Kind, actor.ID = "local", ""
	change(kim(true))
	require.NotNil(t, n.View().Invitation("link"), "the invitation of an operator")

	change(kim(false))
	change(kim(true))
	assert.Nil(t, n.View().Invitation("link"))
	assert.Equal(t, []catalog.Scope{catalog.ScopeRead}, n.View().Token("job").Scopes)
}
