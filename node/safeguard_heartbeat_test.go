package node

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

func TestWebhooksWorkWhileOnlyTheArchiveIsPaused(t *testing.T) {
	t.Parallel()
	var received safeBuffer
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&received, r.Body) }))
	t.Cleanup(hook.Close)

	n := startTestNode(t, noStore, behindProxy)
	op, err := safeguard.Save(n.cluster.View(), foreignSealer{n.cluster.Sealer()}, safeguard.Archive{URL: hook.URL + "/bucket", Node: n.id})
	require.NoError(t, err)
	n.propose(op)
	got := n.pausedSafeguards()
	assert.NotEmpty(t, got, "notice of the pause")
	assert.NotContains(t, got, "messages wait", "notice of the pause")

	operator := n.cluster.View().OwnerID("operator")
	require.NoError(t, n.notify.Subscribe(t.Context(), n.auditActor(), &notify.Subscription{
		UserID: operator, OwnerID: operator, Channel: notify.Webhook, Address: hook.URL,
		Kinds: []notify.Kind{notify.ClusterProblem}, Pending: []notify.Message{{Title: "A reminder"}},
	}))
	awaitText(t, "A reminder", received.String)
}
