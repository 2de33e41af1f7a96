package harness

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Network is a bridge in the sandbox, with hosts on it. It doesn't use loopback addresses, because
// clients treat them differently: docker considers 127.0.0.0/8 insecure. The test process is on the
// bridge, too, and can listen on addresses from [Network.Listen].
type Network struct {
	t      *testing.T
	bridge string
	names  map[string]string
	hosts  string // path of a hosts file with the names
}

// NewNetwork creates a bridge. names maps host names to addresses in 10.77.0.0/16.
func NewNetwork(t *testing.T, names map[string]string) *Network {
	t.Helper()
	NeedsSandbox(t)
	Needs(t, "ip", "nsenter", "unshare")
	n := &Network{t: t, bridge: "tallygate", names: names, hosts: filepath.Join(t.TempDir(), "hosts")}
	var hosts strings.Builder
	hosts.WriteString("127.0.0.1 localhost\n")
	for _, name := range slices.Sorted(maps.Keys(names)) {
		fmt.Fprintf(&hosts, "%s %s\n", names[name], name)
	}
	require.NoError(t, os.WriteFile(n.hosts, []byte(hosts.String()), 0o600))
	// Set a MAC address. Otherwise the bridge takes the lowest one of its links, which may change
	// when a host joins and then breaks neighbor tables for seconds.
	n.ip("link", "add", n.bridge, "address", "02:00:0a:4d:00:01", "type", "bridge")
	t.Cleanup(func() { n.ip("link", "del", n.bridge) })
	n.ip("addr", "add", "10.77.0.1/16", "dev", n.bridge)
	n.ip("link", "set", n.bridge, "up")
	return n
}

// Listen assigns the IP address of the given host name to the bridge, and returns the address. Servers in the test process, and
// programs that don't run on a [Host], can then listen on it.
func (n *Network) Listen(name string) (address string) {
	n.t.Helper()
	address = n.names[name]
	n.ip("addr", "add", address+"/16", "dev", n.bridge)
	return address
}

// Serve serves HTTPS for a name in the test process.
func (n *Network) Serve(authority *Authority, name string, handler http.Handler) {
	n.t.Helper()
	l, err := tls.Listen("tcp", n.Listen(name)+":443", authority.ServerConfig(name))
	require.NoError(n.t, err)
	// Don't log canceled handshakes.
	server := &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0)}
	go server.Serve(l) //nolint:errcheck // returns when closed
	n.t.Cleanup(func() { server.Close() })
}

// Transport returns a transport for clients in the test process, which doesn't use the hosts file.
func (n *Network) Transport(authority *Authority) *http.Transport {
	var dialer net.Dialer
	return &http.Transport{
		TLSClientConfig:   authority.ClientConfig(),
		ForceAttemptHTTP2: true,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if host, port, err := net.SplitHostPort(address); err == nil && n.names[host] != "" {
				address = net.JoinHostPort(n.names[host], port)
			}
			return dialer.DialContext(ctx, network, address)
		},
	}
}

func (n *Network) ip(args ...string) {
	n.t.Helper()
	_, err := output(exec.Command("ip", args...))
	assert.NoError(n.t, err)
}

// Host is a network namespace with one address.
type Host struct {
	Name    string
	Address string

	link    string // the other end of its eth0
	network *Network
}

// LimitRate limits the host's bandwidth in both directions. rate is as in tc(8), such as "10mbit".
func (h *Host) LimitRate(rate string) {
	h.network.t.Helper()
	Needs(h.network.t, "tc")
	for _, at := range [][]string{{"-n", h.Name, "qdisc", "replace", "dev", "eth0"}, {"qdisc", "replace", "dev", h.link}} {
		limit := append(at, "root", "tbf", "rate", rate, "burst", "64kb", "latency", "200ms")
		_, err := output(exec.Command("tc", limit...))
		require.NoError(h.network.t, err)
	}
}

// Host adds a host.
func (n *Network) Host(name, address string) *Host {
	n.t.Helper()
	// A name isn't reused, because the kernel deletes the links of an earlier test's hosts in the background.
	link := fmt.Sprintf("tg%d", links.Add(1)) // link names have at most 15 bytes
	n.ip("netns", "add", name)
	n.t.Cleanup(func() { n.ip("netns", "del", name) })
	n.ip("link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", name)
	n.ip("link", "set", link, "master", n.bridge, "up")
	n.ip("-n", name, "addr", "add", address+"/16", "dev", "eth0")
	n.ip("-n", name, "link", "set", "eth0", "up")
	n.ip("-n", name, "link", "set", "lo", "up")
	return &Host{Name: name, Address: address, link: link, network: n}
}

// command returns a command that runs on the host, or in the test's own namespaces if h is nil. It
// uses nsenter, because `ip netns exec` hides the control groups that docker needs. The hosts file
// is mounted in a new mount namespace, as running daemons wouldn't see an edited one.
func (h *Host) command(ctx context.Context, argv ...string) *exec.Cmd {
	if h == nil {
		return exec.CommandContext(ctx, argv[0], argv[1:]...)
	}
	enter := []string{
		"--net=/run/netns/" + h.Name, "unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, h.network.hosts,
	}
	return exec.CommandContext(ctx, "nsenter", append(enter, argv...)...)
}

// Try runs a program on the host and returns its standard output. env is added to the test's
// environment.
func (h *Host) Try(env []string, argv ...string) (string, error) {
	return h.TryWithin(Patience, env, argv...)
}

// TryWithin is [Host.Try] with another time limit.
func (h *Host) TryWithin(limit time.Duration, env []string, argv ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := h.command(ctx, argv...)
	cmd.Env = append(os.Environ(), env...)
	return output(cmd)
}

// Start runs a program on the host until the test ends.
func (h *Host) Start(t *testing.T, name string, env []string, argv ...string) *Process {
	t.Helper()
	cmd := h.command(context.Background(), argv...)
	cmd.Env = append(os.Environ(), env...)
	return StartProcess(t, name, cmd)
}
