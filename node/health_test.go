package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/node/config"
)

// Load balancers check readiness, and a damaged analytics database must not interrupt downloads.
func TestNodeIsReadyWithADamagedAnalyticsDatabase(t *testing.T) {
	t.Parallel()
	settings := testSettings(t)
	dir := filepath.Join(settings.DataDir, "analytics")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "events.duckdb"), []byte(strings.Repeat("damaged", 10_000)), 0o600))
	n := startWith(t, settings)
	messages := ""
	for _, check := range n.Ready() {
		if !check.OK {
			t.Errorf("not ready: %+v", check)
		}
		messages += check.Message
	}
	assert.Contains(t, messages, "not a valid DuckDB", "messages of the readiness checks")
	assert.Contains(t, messages, "move the folder "+dir+" away", "remedy in the readiness checks")

	found := n.Status().NeedsAttention.Of(problems.Statistics)
	require.Len(t, found, 1, "problems of the statistics")
	assert.Equal(t, problems.StoreFails, found[0].Kind, "kind of the problem")
	assert.Contains(t, found[0].Action.Text, dir, "remedy of the problem")
}

func TestHealthChecks(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, noStore, func(c *config.Config) { c.GatewayTLSListen = "127.0.0.1:0" })
	n.apply(actorsCatalog)
	gateways := []string{"http://" + n.GatewayAddress(), "https://" + n.GatewayTLSAddress()}
	for _, drained := range []bool{false, true, false} {
		n.must("POST", "/v1/cluster/drain", fmt.Sprintf(`{"off": %t}`, !drained))
		status, text := http.StatusOK, "ok\n"
		if drained {
			status, text = http.StatusServiceUnavailable, "not ready\n"
		}
		for _, listener := range append(gateways, "http://"+n.AdminAddress()) {
			for _, method := range []string{"GET", "HEAD", "OPTIONS"} { // HAProxy uses OPTIONS by default
				send(t, nil, method, listener+"/healthz", "").expect(t, http.StatusOK, "")
				send(t, nil, method, listener+"/readyz", "").expect(t, status, "")
			}
		}
		client := newClient()
		for _, gateway := range gateways {
			// The reasons are only for operators, and a drained node sends clients away.
			got := send(t, client, "GET", gateway+"/readyz", "")
			assert.Equal(t, text, got.text, "%s/readyz, drained=%t: body", gateway, drained)
			assert.Equal(t, drained, got.Close, "%s/readyz, drained=%t: whether the connection is closed", gateway, drained)

			send(t, nil, "GET", gateway+"/", "").expect(t, http.StatusNotFound, "")
		}
		client.CloseIdleConnections()
		assert.Equal(t, !drained, n.Status().Ready, "drained=%t: readiness in the status", drained)
		assert.Equal(t, !drained, n.vitals().Ready, "drained=%t: readiness for other nodes", drained)
	}

	assert.ErrorIs(t, n.operations.Drain(t.Context(), "unknown", true), member.ErrUnknownMember, "draining an unknown node")
	require.NoError(t, n.operations.Drain(t.Context(), n.id, true))
	assert.True(t, n.draining.Load(), "the node didn't drain itself")

	for address, want := range map[string]bool{n.GatewayAddress(): true, n.GatewayTLSAddress(): true, n.AdminAddress(): false} {
		if n.isGatewayPort(portText(address)) != want {
			t.Errorf("%s is a port of the gateway: got %t", address, !want)
		}
	}

	var recording status.Recording
	require.NoError(t, json.Unmarshal([]byte(`{"clock":"stepped","streams":[{"error":"all read"},{"error":"stuck","pending":1},{"error":"again","pending":1}]}`), &recording))
	recording.Store = &status.Store{MissingFiles: 1, MissingMonths: []string{"2026-03"}, MissingFile: "/data/a.parquet"}
	faults := n.observed(t.Context(), &recording).Faults
	for _, want := range []problems.Fault{
		{Kind: problems.StoreFails, Detail: "stuck"}, {Kind: problems.ClockDoubted, Detail: "stepped"}, {Kind: problems.MonthFilesDamaged, Detail: "1 file is missing or damaged, for 2026-03, beginning with /data/a.parquet"},
	} {
		got := slices.DeleteFunc(slices.Clone(faults), func(f problems.Fault) bool { return f.Kind != want.Kind })
		require.Len(t, got, 1, "faults of the kind %s", want.Kind)
		assert.Equal(t, want.Detail, got[0].Detail, "detail of the fault %s", want.Kind)
	}
}
