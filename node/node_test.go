package node

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/server"
)

// A client that watches live events or sends an endless file must not delay the stop, because the steps
// after the listeners need the time.
func TestStopEndsStreamsAndImports(t *testing.T) {
	t.Parallel()
	r := startTestNode(t)
	r.apply(actorsCatalog)
	watch, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+r.AdminAddress()+"/live", nil)
	require.NoError(t, err)
	for name, value := range r.operator().cookies {
		watch.AddCookie(&http.Cookie{Name: name, Value: value})
	}
	live, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(watch)
	require.NoError(t, err)
	defer live.Body.Close()
	require.Equal(t, http.StatusOK, live.StatusCode, "status of the live events")

	body, lines := io.Pipe()
	defer lines.Close()
	imported := make(chan string, 1)
	go func() {
		resp, err := r.local.Post("http://node/v2/packages/acme/rocket/import", "application/x-ndjson", body)
		if err != nil {
			imported <- err.Error()
			return
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		imported <- resp.Status + string(text)
	}()
	_, err = io.WriteString(lines, `{"$time": "2026-11-01"}`+"\n")
	require.NoError(t, err)
	awaitText(t, "1 running", func() string { return fmt.Sprint(r.imports.Running(time.Now()), " running") })
	require.NoError(t, r.Stop())
	if _, err := io.Copy(io.Discard, live.Body); err != nil {
		t.Errorf("the stream of live events was interrupted: %v", err)
	}
	answer := <-imported
	assert.Contains(t, answer, "503", "response to the interrupted import")
	assert.Contains(t, answer, "send the same request again", "response to the interrupted import")
}

// A download that takes too long is interrupted, and the stop continues.
func TestDrainInterruptsLongDownloads(t *testing.T) {
	begun := make(chan struct{})
	s := server.New(server.Options{Name: "gateway", Network: "tcp", Address: "127.0.0.1:0", Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		close(begun)
		<-r.Context().Done()
	})})
	require.NoError(t, s.Bind())
	served := make(chan error, 1)
	go func() { served <- s.Serve(t.Context()) }()
	cut := make(chan error, 1)
	go func() {
		_, err := try(nil, "GET", "http://"+s.Address(), "")
		cut <- err
	}()
	<-begun
	n := &process{logger: slog.New(slog.DiscardHandler)}
	assert.NoError(t, n.drain(10*time.Millisecond, nil, s)(context.Background()))
	if <-cut == nil {
		t.Error("the download was not interrupted")
	}
	<-served
}

func TestReachable(t *testing.T) {
	for address, want := range map[string][2]string{
		"[::]:8443": {"localhost:8443", "127.0.0.1:8443"}, "0.0.0.0:80": {"localhost:80", "127.0.0.1:80"},
		"127.0.0.2:8090": {"127.0.0.2:8090", "127.0.0.2:8090"}, "[::1]:8090": {"[::1]:8090", "[::1]:8090"},
	} {
		if got := [2]string{reachable(address), reachableHere(address)}; got != want {
			t.Errorf("%s: got %s for browsers and for probes, want %s", address, got, want)
		}
	}
}

func TestStartNamesAllPortsInUse(t *testing.T) {
	settings := testSettings(t)
	settings.AdminTLS, settings.GatewayTLS = &config.AdminTLS{}, &config.GatewayTLS{}
	var want []string
	for _, l := range []struct {
		flag, at string
		address  *string
	}{
		{"--gateway-listen", "127.0.0.1:0", &settings.GatewayListen},
		{"--admin-listen", "127.0.0.1:0", &settings.AdminListen},
		{"--dns-listen", "127.0.0.1:0", &settings.DNS.Listen},
		{"--cluster-listen", "127.0.0.1:0", &settings.Cluster.Listen},
		{"--nats-listen", ":0", &settings.Cluster.NATSListen},
		{"--gateway-tls-listen", "127.0.0.1:0", &settings.GatewayTLS.Listen},
		{"--admin-tls-listen", "127.0.0.1:0", &settings.AdminTLS.Listen},
	} {
		other, err := net.Listen("tcp", l.at)
		require.NoError(t, err)
		defer other.Close()
		*l.address = other.Addr().String()
		want = append(want, l.flag+" "+*l.address+" is in use by another program or node; stop it, or choose another port")
	}
	// The second time shows that a failed start releases the data directory.
	for range 2 {
		if got := startError(t, settings); got != strings.Join(want, "\n") {
			t.Errorf("error of starting with ports in use: got %s, want the lines %q", got, want)
		}
	}
}

// run runs a node as the command does. stop ends its context, and returns the result.
func run(t *testing.T, settings *config.Settings) (n *Node, stop func() error) {
	ready, result := make(chan struct{}), make(chan error, 1)
	n, err := New(settings, slog.New(slog.DiscardHandler), WithWelcome(func(*Node) { close(ready) }, false))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { result <- n.Run(ctx) }()
	select {
	case <-ready:
	case err := <-result:
		t.Fatal(err)
	}
	return n, func() error { cancel(); return <-result }
}

func TestOnlyTheFirstStartCreatesAnOperator(t *testing.T) {
	t.Parallel()
	settings := testSettings(t, noStore)
	first, stop := run(t, settings)
	link := first.Welcome().Link
	assert.Regexp(t, "^"+regexp.QuoteMeta("http://"+first.AdminAddress()+"/sign-in/link?secret="), link, "link of the first start")

	info, err := os.Stat(first.Socket())
	require.NoError(t, err)
	assert.Equal(t, "-rw-------", info.Mode().Perm().String(), "permissions of the socket")

	assert.Contains(t, startError(t, settings), "is in use by another node", "second node in the directory")
	require.NoError(t, stop())

	settings.AdminToken = "a-token-that-comes-too-late"
	again := startWith(t, settings)
	assert.Equal(t, first.id, again.id, "node ID after a restart")
	assert.Empty(t, again.Welcome().Link, "sign-in link after a restart")

	again.request(settings.AdminToken, "GET", "/v1/status", "").expect(t, http.StatusUnauthorized, "")
}
