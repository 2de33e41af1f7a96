package cluster

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// unboundConfig is a format for the resolver's directory and address. Recursion starts at a root zone from a file.
const unboundConfig = `server:
	directory: %[1]q
	interface: %[2]s
	outgoing-interface: %[2]s
	access-control: 0.0.0.0/0 allow
	do-ip6: no
	username: ""
	chroot: ""
	pidfile: ""
	use-syslog: no
	log-servfail: yes
	module-config: "iterator"
	local-zone: "test." nodefault
	root-hints: "root.hints"
auth-zone:
	name: "."
	zonefile: "root.zone"
	for-downstream: no
`

const rootHints = `. 3600 NS root.test.
root.test. 3600 A 127.0.0.1
`

const rootZone = `. 3600 SOA root.test. admin.test. 1 3600 600 86400 60
get.acme.test. 3600 CNAME gw.example.org.
` + rootHints

// startResolver runs Unbound at a new address of the sandbox. Its root zone delegates gw.example.org to the name
// servers, and makes get.acme.test an alias of that.
func startResolver(t *testing.T, address string, nameServers []*member) *net.Resolver {
	t.Helper()
	harness.Command(t, "ip", "addr", "add", address+"/32", "dev", "lo")
	t.Cleanup(func() { harness.Command(t, "ip", "addr", "del", address+"/32", "dev", "lo") })

	var delegation strings.Builder
	for _, m := range nameServers {
		fmt.Fprintf(&delegation, "gw.example.org. 3600 NS %s.ns.gw.example.org.\n", m.name)
		fmt.Fprintf(&delegation, "%s.ns.gw.example.org. 3600 A %s\n", m.name, m.host.Address)
	}

	dir := t.TempDir()
	for name, text := range map[string]string{
		"unbound.conf": fmt.Sprintf(unboundConfig, dir, address),
		"root.hints":   rootHints,
		"root.zone":    rootZone + delegation.String(),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	unbound, err := harness.LookPath("unbound")
	require.NoError(t, err)
	harness.StartProcess(t, "unbound at "+address, exec.Command(unbound, "-d", "-c", filepath.Join(dir, "unbound.conf")))

	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address+":53")
	}}
}

// awaitAnswer waits until a resolver returns exactly the addresses of these nodes for get.acme.test.
func awaitAnswer(t *testing.T, resolver *net.Resolver, nodes ...*member) {
	t.Helper()
	var want []string
	for _, m := range nodes {
		want = append(want, m.host.Address)
	}
	slices.Sort(want)

	harness.WaitFor(t, fmt.Sprint("the resolver to return ", want), func() error {
		got, err := resolver.LookupHost(t.Context(), "get.acme.test.")
		slices.Sort(got)
		if err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("got %v", got)
		}
		return err
	})
}
