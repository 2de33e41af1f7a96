package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/analytics/notify"
	"github.com/tallygate/tallygate/analytics/problems"
	"github.com/tallygate/tallygate/node/config"
)

// Load balancers check readiness, and a damaged analytics database must not interrupt downloads.
func TestNodeIsReadyWithADamagedAnalyticsDatabase(t *testing.T) {
	settings := testSettings(t)
	dir := filepath.Join(settings.DataDir, "analytics")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "events.duckdb"), []byte(strings.Repeat("damaged", 10_000)), 0o600); err != nil {
		t.Fatal(err)
	}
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

func TestHealthChecksOfTheGateway(t *testing.T) {
	settings := testSettings(t)
	settings.GatewayTLS = &config.GatewayTLS{Listen: "127.0.0.1:0"}
	n := startWith(t, settings)
	if _, err := n.call("POST", "/v1/apply?name=c.yaml", actorsCatalog); err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}} // as load balancers do
	defer client.CloseIdleConnections()
	expect := func(url string, status int, want string) {
		t.Helper()
		resp, err := client.Get(url)
		if err != nil {
			t.Error(err)
			return
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != status || want != "" && string(body) != want {
			t.Errorf("%s: got %d %q, %v; want %d %q", url, resp.StatusCode, body, err, status, want)
		}
	}
	gateways := []string{"http://" + n.GatewayAddress(), "https://" + n.GatewayTLSAddress()}
	for _, gateway := range gateways {
		expect(gateway+"/healthz", http.StatusOK, "ok\n")
		expect(gateway+"/readyz", http.StatusOK, "ok\n")
		expect(gateway+"/", http.StatusNotFound, "")
	}
	n.setDraining(true)
	for _, gateway := range gateways {
		expect(gateway+"/healthz", http.StatusOK, "ok\n")
		expect(gateway+"/readyz", http.StatusServiceUnavailable, "not ready\n")
	}
	n.setDraining(false)
	for _, gateway := range gateways {
		expect(gateway+"/readyz", http.StatusOK, "ok\n")
	}
}

func TestProblemsOfOneNodeAreListedByAll(t *testing.T) {
	first := startTestNode(t)
	second := startJoined(t, first, "n2")
	if _, err := second.call("POST", "/v1/cluster/backup", `{"no_passphrase":true}`); err != nil {
		t.Fatal(err)
	}
	second.exportErr.Store(new(errors.New("access denied")))
	for path, want := range map[string]string{
		"/v1/health": "Scheduled exports fail on n2", "/v1/status": "Scheduled exports fail on n2", "/metrics": `tallygate_problems{check="backups",severity="warning"} 1`,
	} {
		eventually(t, path, func() error {
			if got, err := first.call("GET", path, ""); err != nil || !strings.Contains(got, want) {
				return fmt.Errorf("no %q: %w", want, err)
			}
			return nil
		})
	}
	if list, err := first.clusterFailures(t.Context()); err != nil || !slices.ContainsFunc(list, func(f notify.Failure) bool { return f.Origin == problems.ExportFails }) {
		t.Errorf("got %+v, %v for notifications", list, err)
	}
	if !first.Status().Ready || !second.Status().Ready {
		t.Error("the problem made a node unready")
	}
	second.exportErr.Store(nil)
	eventually(t, "the problem to end", func() error {
		for _, s := range first.problems.Find(t.Context(), problems.Fresh).Summaries(first.Status().NeedsAttention) {
			if s.Check == problems.Backups && !strings.HasPrefix(s.Text, "last at") {
				return fmt.Errorf("%+v", s)
			}
		}
		return nil
	})
}

func TestNodesProbeEachOthersGateways(t *testing.T) {
	first := startTestNode(t)
	second := startJoined(t, first, "n2")
	see := func(r *testNode, id string, up bool) {
		t.Helper()
		eventually(t, fmt.Sprintf("%s to see %s up: %t", r.settings.Name, id, up), func() error {
			if g, ok := r.prober.Gateways()[id]; !ok || g.Up != up {
				return fmt.Errorf("%+v", r.prober.Gateways())
			}
			return nil
		})
	}
	for _, r := range []*testNode{first, second} {
		see(r, first.id, true)
		see(r, second.id, true)
	}
	client := newClient()
	defer client.CloseIdleConnections()
	for _, r := range []*testNode{first, second} {
		if status, page := askHost(t, client, r.GatewayAddress(), "gateway.test", "/"); status != http.StatusOK || !strings.Contains(page, "All systems operational") || strings.Contains(page, r.id) || strings.Contains(page, "n2") {
			t.Errorf("status page of %s: %d\n%s", r.settings.Name, status, page)
		}
	}
	if err := second.Stop(); err != nil {
		t.Fatal(err)
	}
	see(first, second.id, false)
	see(first, first.id, true)
}

// HAProxy checks with OPTIONS by default.
func TestHealthChecksAcceptTheMethodsOfLoadBalancers(t *testing.T) {
	r := startTestNode(t)
	for _, address := range []string{r.GatewayAddress(), r.AdminAddress()} {
		for _, method := range []string{http.MethodHead, http.MethodOptions} {
			for _, path := range []string{"/healthz", "/readyz"} {
				req, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, nil)
				if err != nil {
					t.Fatal(err)
				}
				req.Close = true
				resp, err := http.DefaultClient.Do(req)
				if err != nil {
					t.Fatal(err)
				}
				resp.Body.Close()
				if resp.StatusCode != http.StatusOK {
					t.Errorf("%s %s: %s", method, req.URL, resp.Status)
				}
			}
		}
	}
}
