package node

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/geo"
	"github.com/tallygate/tallygate/node/config"
)

// faults makes the actors panic or stall at a named point.
type faults struct {
	mu    sync.Mutex
	point string
	act   func()
	count int // how often the point was reached since the fault was set
}

func (f *faults) hook(point string) {
	f.mu.Lock()
	var act func()
	if point == f.point {
		act, f.count = f.act, f.count+1
	}
	f.mu.Unlock()
	if act != nil {
		act()
	}
}

func (f *faults) set(point string, act func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.point, f.act, f.count = point, act, 0
}

func (f *faults) reached() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count
}

type testNode struct {
	t testing.TB
	*Node
	local *http.Client
}

// testSettings returns settings for a node on free ports of the loopback interface.
func testSettings(t testing.TB) *config.Settings {
	t.Helper()
	c := config.Config{
		DataDir: t.TempDir(), Name: "n1", Region: "test", GatewayListen: "127.0.0.1:0", AdminListen: "127.0.0.1:0",
		GossipListen: "127.0.0.1:0", ClusterListen: "127.0.0.1:0", NATSListen: "127.0.0.1:0", Voter: "auto",
		BaseDomain: "gateway.test", ManifestOwner: "default", Analytics: true, SpoolSync: "2m",
		SpoolMaxBytes: "256MB", AnalyticsMemory: "256MB", LogLevel: "info", LogFormat: "text",
	}
	settings, err := c.Validate()
	if err != nil {
		t.Fatal(err)
	}
	return withoutInternet(settings)
}

// withoutInternet disables DNS queries and downloads of databases.
func withoutInternet(settings *config.Settings) *config.Settings {
	if len(settings.Domains.Resolvers) == 0 {
		settings.Domains.Resolvers = []string{"none"}
	}
	for _, o := range []*geo.Origin{&settings.Geo.Country, &settings.Geo.ASN} {
		o.URL = cmp.Or(o.URL, "none")
	}
	return settings
}

func startTestNode(t testing.TB, opts ...Option) *testNode {
	t.Helper()
	return startWith(t, testSettings(t), opts...)
}

// startWith starts a node that stops with the test.
func startWith(t testing.TB, settings *config.Settings, opts ...Option) *testNode {
	t.Helper()
	n, err := New(settings, slog.New(slog.DiscardHandler), opts...)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
	})
	return &testNode{t: t, Node: n, local: localClient(n)}
}

// call sends a request to the node's socket and returns the body if the status is 200.
func (r *testNode) call(method, target, body string) (string, error) {
	req, err := http.NewRequest(method, "http://node"+target, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	resp, err := r.local.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return "", err
	}
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", resp.Status, data)
	}
	return string(data), nil
}

// ask sends a request to acme's host on the gateway.
func ask(client *http.Client, gateway, method, path, body string) (int, string, error) {
	req, err := http.NewRequest(method, "http://"+gateway+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	req.Host = "acme.gateway.gateway.test"
	resp, err := client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(data), err
}

func newClient() *http.Client {
	return &http.Client{
		Timeout:       10 * time.Second,
		Transport:     &http.Transport{MaxIdleConnsPerHost: 4},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// connect opens and closes a connection.
func connect(address string) {
	if conn, err := net.Dial("tcp", address); err == nil {
		conn.Close()
	}
}

func eventually(t *testing.T, what string, ok func() error) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for {
		err := ok()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited a minute for %s: %v", what, err)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

const actorsCatalog = `
organizations: [{name: acme}]
packages:
  - {owner: acme, name: rocket, type: file, routes: [{incoming_path: "/dl/{version}.tgz", outgoing_url: "https://origin.example/{version}.tgz"}]}
  - {owner: acme, name: telemetry, type: event, incoming_path: /events}
`

// Each actor panics and stalls while the node serves requests. Redirects on open connections must not
// pause, and every acknowledged event must be stored exactly once.
func TestFailingActorsDontInterruptRedirectsOrLoseEvents(t *testing.T) {
	f := &faults{}
	r := startTestNode(t, WithHook(f.hook))
	if _, err := r.call("POST", "/v1/apply?name=c.yaml", actorsCatalog); err != nil {
		t.Fatal(err)
	}
	downloads, collector := newClient(), newClient()
	defer downloads.CloseIdleConnections()
	defer collector.CloseIdleConnections()
	acknowledged := map[string]bool{}
	collect := func() error {
		status, body, err := ask(collector, r.GatewayAddress(), "POST", "/events", `{"action":"launch"}`)
		if err != nil {
			return err
		}
		if status != http.StatusOK {
			return fmt.Errorf("status %d: %s", status, body)
		}
		var answer struct{ IDs []string }
		if err := json.Unmarshal([]byte(body), &answer); err != nil || len(answer.IDs) != 1 {
			return fmt.Errorf("response %s: %w", body, err)
		}
		acknowledged[answer.IDs[0]] = true
		return nil
	}
	redirect := func() {
		t.Helper()
		status, _, err := ask(downloads, r.GatewayAddress(), "GET", "/dl/1.tgz", "")
		if err != nil || status != http.StatusFound {
			t.Errorf("redirect: got status %d, %v", status, err)
		}
	}
	redirect() // opens the connection for all later redirects

	points := []struct {
		name string
		// poke makes the actor reach the point.
		poke func()
	}{
		{"publish built", func() {
			r.call("POST", "/v1/apply?name=c.yaml", actorsCatalog+fmt.Sprintf("  - {owner: acme, name: p%d, type: npm}\n", time.Now().UnixNano()))
		}}, //nolint:errcheck // may wait for the stalled part
		{"recorder append", func() {}},
		{"recorder appended", func() {}},
		{"spool check", func() {}},
		{"ingest write", func() {}},
		{"ingest wrote", func() {}},
		{"store written", func() {}},
		{"gateway accept", func() { connect(r.GatewayAddress()) }},
		{"admin accept", func() { connect(r.AdminAddress()) }},
	}
	for _, kind := range []string{"panic", "stall"} {
		for _, p := range points {
			t.Run(kind+" at "+p.name, func(t *testing.T) {
				release := make(chan struct{})
				var once sync.Once
				f.set(p.name, func() {
					if kind == "stall" {
						<-release
						return
					}
					first := false
					once.Do(func() { first = true })
					if first {
						panic("test panic")
					}
				})
				var poke sync.WaitGroup
				poke.Go(p.poke)
				var events sync.WaitGroup
				events.Go(func() {
					// This may wait while the recorder or the spool stalls, and may fail after a panic.
					// Only acknowledged events matter.
					for range 5 {
						collect() //nolint:errcheck // see above
					}
				})
				eventually(t, "the fault", func() error {
					redirect()
					if f.reached() == 0 {
						return fmt.Errorf("%s was not reached", p.name)
					}
					return nil
				})
				for range 20 {
					redirect()
				}
				f.set("", nil)
				close(release)
				poke.Wait()
				events.Wait()
				eventually(t, "events to be accepted again", collect)
			})
		}
	}
	eventually(t, "all acknowledged events to be stored", func() error {
		out, err := r.call("POST", "/v1/sql", `{"format":"json","query":"select id, count(*) as n from events where type = 'event' group by id"}`)
		if err != nil {
			return err
		}
		var rows []struct {
			ID string
			N  int
		}
		if err := json.Unmarshal([]byte(out), &rows); err != nil {
			return err
		}
		found := 0
		for _, row := range rows {
			if row.N != 1 {
				t.Fatalf("event %s is stored %d times", row.ID, row.N)
			}
			if acknowledged[row.ID] {
				found++
			}
		}
		if found != len(acknowledged) {
			return fmt.Errorf("%d of %d acknowledged events are stored", found, len(acknowledged))
		}
		return nil
	})
	t.Logf("%d events acknowledged", len(acknowledged))
}
