package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster"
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
	if !strings.Contains(messages, "not a valid DuckDB") || !strings.Contains(messages, "move the folder "+dir+" away") {
		t.Errorf("got messages %q, want the problem and its remedy", messages)
	}
	found := n.Status().NeedsAttention.Of(problems.Statistics)
	if len(found) != 1 || found[0].Kind != problems.StoreFails || !strings.Contains(found[0].Action.Text, dir) {
		t.Errorf("got problems %+v, want only that of the store", found)
	}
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
			if got := send(t, client, "GET", gateway+"/readyz", ""); got.text != text || got.Close != drained {
				t.Errorf("%s: got %q, closes the connection: %t; want %q, %t", gateway, got.text, got.Close, text, drained)
			}
			send(t, nil, "GET", gateway+"/", "").expect(t, http.StatusNotFound, "")
		}
		client.CloseIdleConnections()
		if n.Status().Ready == drained || n.vitals().Ready == drained {
			t.Errorf("drained: %t, but ready in the status: %t, for other nodes: %t", drained, n.Status().Ready, n.vitals().Ready)
		}
	}
	if err := n.operations.Drain(t.Context(), "unknown", true); !errors.Is(err, cluster.ErrUnknownMember) {
		t.Errorf("draining an unknown node: got %v", err)
	}
	if err := n.operations.Drain(t.Context(), n.id, true); err != nil || !n.draining.Load() {
		t.Errorf("the node didn't drain itself: %v", err)
	}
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
		if got := slices.DeleteFunc(slices.Clone(faults), func(f problems.Fault) bool { return f.Kind != want.Kind }); len(got) != 1 || got[0].Detail != want.Detail {
			t.Errorf("got faults %+v, want %+v", got, want)
		}
	}
}
