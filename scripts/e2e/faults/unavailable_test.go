package faults

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestDownloadsContinueWithoutDNS(t *testing.T) {
	resolver := startDNSServer(t)
	resolver.set("registry.example", "127.0.0.1")
	serve(t, "127.0.0.1:8000", serveManifests)
	n := harness.StartNode(t)
	n.Apply(catalog + `
  - {owner: acme, name: app, type: docker, domains: [get.acme.test], backend_registry: "registry.example:8000", repository_name: acme/app, plain_http: true}
`)
	pull := func(tag string) int { return n.Get("GET", "get.acme.test", "/v2/acme/app/manifests/"+tag).StatusCode }
	if got := pull("1"); got != http.StatusOK {
		t.Fatalf("pull: got status %d, want 200", got)
	}
	resolver.silence(true)
	if got := pull("2"); got < 500 {
		t.Errorf("pull of a new image without DNS: got status %d, want an error", got)
	}
	for range 10 {
		checkDownload(t, n)
		if got := pull("1"); got != http.StatusOK {
			t.Errorf("pull of a known image without DNS: got status %d, want 200", got)
		}
	}
	resolver.silence(false)
	harness.WaitFor(t, "pulls of new images to work again", func() error {
		if got := pull("3"); got != http.StatusOK {
			return fmt.Errorf("status %d", got)
		}
		return nil
	})
}

// startNATS starts a JetStream server with its data in dir.
func startNATS(t *testing.T, dir string, port int) *server.Server {
	t.Helper()
	s, err := server.NewServer(&server.Options{ServerName: "operator", Host: "127.0.0.1", Port: port, NoSigs: true, JetStream: true, StoreDir: dir})
	require.NoError(t, err)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(harness.Patience) {
		t.Fatal("the NATS server is not ready")
	}
	return s
}

func TestDownloadsContinueWithoutNATS(t *testing.T) {
	harness.NeedsSandbox(t)
	const port = 4222
	dir := t.TempDir()
	nats := startNATS(t, dir, port)
	n := harness.StartNode(t, "--nats-url", fmt.Sprintf("nats://127.0.0.1:%d", port))
	n.Apply(catalog)
	acknowledged := 0
	for i := range 20 {
		if got := sendEvent(t, n, fmt.Sprint("before ", i)); got == http.StatusOK {
			acknowledged++
		}
	}
	if acknowledged != 20 {
		t.Fatalf("%d of 20 events were accepted", acknowledged)
	}
	nats.Shutdown()
	nats.WaitForShutdown()
	harness.WaitFor(t, "events to be rejected", func() error {
		checkDownload(t, n)
		switch got := sendEvent(t, n, "during"); got {
		case http.StatusServiceUnavailable:
			return nil
		case http.StatusOK:
			acknowledged++
			return errors.New("still accepted")
		default:
			return fmt.Errorf("status %d", got)
		}
	})
	startNATS(t, dir, port)
	harness.WaitFor(t, "events to be accepted again", func() error {
		checkDownload(t, n)
		if got := sendEvent(t, n, "after"); got != http.StatusOK {
			return fmt.Errorf("status %d", got)
		}
		acknowledged++
		return nil
	})
	harness.WaitFor(t, "all acknowledged events to be stored", func() error {
		rows, err := n.TrySQL("select count(*) n, count(distinct id) d from events where type = 'event'")
		switch {
		case err != nil:
			return err
		case rows[0]["n"] != rows[0]["d"]:
			t.Fatalf("some events are stored twice: %v", rows)
		case rows[0]["n"].(float64) < float64(acknowledged):
			return fmt.Errorf("%v rows, %d acknowledged", rows[0]["n"], acknowledged)
		}
		return nil
	})
}

// A gateway without its own store keeps events until the analytics node is back.
func TestEventsWaitForTheAnalyticsNode(t *testing.T) {
	harness.NeedsSandbox(t)
	store := harness.StartNode(t, "--name", "store", "--gossip-listen", "127.0.0.1:7946", "--cluster-listen", "127.0.0.1:7947", "--nats-listen", "127.0.0.1:7948")
	store.Apply(catalog)
	gateway := harness.StartNode(t, "--name", "edge", "--no-analytics", "--join", "127.0.0.1:7946", "--cluster-key-file", filepath.Join(store.Dir, "cluster.key"))
	harness.WaitFor(t, "the edge to serve the catalog", func() error {
		if resp := gateway.Get("GET", "get.acme.test", "/dl/1.tgz"); resp.StatusCode != http.StatusFound {
			return errors.New(resp.Status)
		}
		return nil
	})
	store.Kill()
	const events = 500
	for i := range events {
		if got := sendEvent(t, gateway, fmt.Sprint(i)); got != http.StatusOK {
			t.Fatalf("event %d while the analytics node is down: got status %d, want 200", i, got)
		}
	}
	checkDownload(t, gateway)
	gateway.Kill() // the waiting events are on its disk
	gateway.Start()
	store.Start()
	harness.WaitFor(t, "the events to be stored", func() error {
		rows, err := store.TrySQL("select count(*) n, count(distinct id) d from events where type = 'event'")
		if err != nil {
			return err
		}
		if rows[0]["n"] != float64(events) || rows[0]["d"] != float64(events) {
			return fmt.Errorf("stored events (n) and their distinct IDs (d): got %v, want both to be %d", rows, events)
		}
		return nil
	})
}

// Without an analytics node, a node with waiting events can only leave with --force.
func TestNodeLeavesWithoutAnAnalyticsNode(t *testing.T) {
	harness.NeedsSandbox(t)
	first := harness.StartNode(t, "--name", "stays", "--no-analytics", "--gossip-listen", "127.0.0.1:7946", "--cluster-listen", "127.0.0.1:7947", "--nats-listen", "127.0.0.1:7948")
	first.Apply(catalog)
	second := harness.StartNode(t, "--name", "leaver", "--no-analytics", "--join", "127.0.0.1:7946", "--cluster-key-file", filepath.Join(first.Dir, "cluster.key"))
	harness.WaitFor(t, "an event to be accepted", func() error {
		if got := sendEvent(t, second, "one"); got != http.StatusOK {
			return fmt.Errorf("status %d", got)
		}
		return nil
	})
	second.Run("leave", "--force")
	second.AwaitExit(0)
}
