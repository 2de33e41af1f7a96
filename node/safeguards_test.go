package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

func TestAPausedSettingIsAProblemUntilAnyNodeResumesIt(t *testing.T) {
	t.Parallel()
	var beats safeBuffer
	monitor := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { fmt.Fprintln(&beats, r.URL) }))
	t.Cleanup(monitor.Close)

	first := startTestNode(t, noStore, behindProxy)
	op, err := safeguard.Save(first.cluster.View(), foreignSealer{first.cluster.Sealer()}, safeguard.Heartbeat{URL: monitor.URL + "/hush"})
	require.NoError(t, err)
	first.propose(op)

	second := startJoined(t, first, "n2")
	isReported := func() string {
		list, _ := second.problems.List(t.Context(), problems.Scope{Cluster: true}, problems.Fresh)
		return fmt.Sprint(strings.Contains(fmt.Sprint(list), problems.SafeguardsPaused))
	}
	awaitText(t, "true", isReported)

	second.must("POST", "/v1/safeguards/resume", "")
	awaitText(t, "/hush", beats.String)
	awaitText(t, "false", isReported)

	if shown := second.must("GET", "/v1/safeguards", ""); strings.Contains(shown, "hush") {
		t.Errorf("the API shows the secret URL: %s", shown)
	}
}
