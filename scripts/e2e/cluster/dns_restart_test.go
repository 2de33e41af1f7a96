package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// resolverAddresses has an address in one of the [networks] for each region.
var resolverAddresses = map[string]string{"eu": "203.0.113.53", "us": "198.51.100.53", "ap": "192.0.2.53"}

// TestRestartsBehindOwnDNSFailNoDownload restarts the only gateways of three regions. The one in ap is no name server.
func TestRestartsBehindOwnDNSFailNoDownload(t *testing.T) {
	c := startBehindDNS(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}})
	l := c.startClients()

	for _, m := range c.nodes {
		awaitAnswer(t, c.resolvers[m.region], m)
		restartExpecting(t, m, listenersHeld)
		c.awaitMembers(3, 3)
	}

	// A reboot closes the listeners, so the upgrade guide drains the node first.
	eu, us := c.nodes[0], c.nodes[1]
	awaitAnswer(t, c.resolvers["us"], us)
	us.Run("drain")
	drained := time.Now()
	awaitAnswer(t, c.resolvers["us"], eu)
	report(t, "a drained node left the resolver's cache after %s", time.Since(drained))

	us.Stop()
	us.Options().Systemd.Release()
	us.Start()
	awaitAnswer(t, c.resolvers["us"], us)

	l.end(t)
	report(t, "%d downloads during three restarts and a reboot", l.served.Load())
}

// TestRestartsInARegionOfTwoFailNoDownload checks that a node refuses clients only if they know a second gateway.
func TestRestartsInARegionOfTwoFailNoDownload(t *testing.T) {
	c := startBehindDNS(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"us2", "us"}})
	first, second := c.nodes[1], c.nodes[2]
	l := c.startClients()

	// Resolvers have yet to learn that the second node's drain has ended.
	second.Run("drain")
	awaitAnswer(t, c.resolvers["us"], first)
	awaitListeners(t, first, listenersHeld)
	second.Run("drain", "--off")
	c.awaitMembers(3, 3)
	restartExpecting(t, first, listenersHeld)

	c.awaitMembers(3, 3)
	awaitListeners(t, first, listenersClosed)
	restartExpecting(t, first, listenersClosed)

	// The first node has only just come back.
	c.awaitMembers(3, 3)
	restartExpecting(t, second, listenersHeld)
	awaitAnswer(t, c.resolvers["us"], first, second)

	l.end(t)
	report(t, "%d downloads during three restarts", l.served.Load())
}

// dnsCluster is a cluster under systemd's stand-in, whose clients find it through recursive resolvers.
type dnsCluster struct {
	*testCluster
	authority *harness.Authority
	resolvers map[string]*net.Resolver // by region
}

// startBehindDNS starts three nodes that serve the package "tool". The first two are name servers.
func startBehindDNS(t *testing.T, specs []nodeSpec) *dnsCluster {
	t.Helper()
	harness.Long(t, "waits for DNS answers to expire")
	harness.Needs(t, "unbound")

	const nameServers = 2
	c := &dnsCluster{testCluster: newCluster(t, specs), authority: harness.NewAuthority(t), resolvers: map[string]*net.Resolver{}}
	cert, key := c.authority.Issue("get.acme.test")
	countries := harness.CountryDatabase(t, networks)
	for i, spec := range specs {
		m := c.newMember(i, spec)
		opts := c.nodeOptions(m, spec, "--base-domain", "gw.example.org", "--dns-ttl", "10s", "--no-analytics", "--no-check-files",
			"--gateway-tls-listen", ":8443", "--gateway-tls-cert", cert, "--gateway-tls-key", key)
		if i < nameServers {
			opts.Args = append(opts.Args, "--dns-listen", ":53", "--dns-regions", "eu=DE,us=US,ap=SG", "--geo-country", countries)
		}
		opts.Systemd = harness.NewSystemd(t)
		m.Node = harness.StartNodeWith(t, opts)
		c.nodes = append(c.nodes, m)
	}
	c.awaitMembers(3, 3)

	c.nodes[0].createOrganization(t)
	_, err := c.nodes[0].write(t.Context(), "tool", "stable")
	require.NoError(t, err)
	for _, m := range c.nodes {
		require.NoError(t, m.awaitRedirect(t.Context(), "tool", "stable"))
	}

	for region, address := range resolverAddresses {
		gateways := slices.DeleteFunc(slices.Clone(c.nodes), func(m *member) bool { return m.region != region })
		if len(gateways) > 0 {
			c.resolvers[region] = startResolver(t, address, c.nodes[:nameServers])
			awaitAnswer(t, c.resolvers[region], gateways...)
		}
	}
	return c
}

// startClients starts five downloads a second in each region, over both HTTP and HTTPS. Like a run of curl, each
// resolves the name, connects to one of its addresses, and doesn't retry.
func (c *dnsCluster) startClients() *load {
	ctx, stop := context.WithCancel(context.Background())
	l := &load{stop: stop}
	c.t.Cleanup(func() { stop(); l.done.Wait() })

	for region, resolver := range c.resolvers {
		client := &http.Client{Timeout: harness.Patience, CheckRedirect: c.nodes[0].http.CheckRedirect, Transport: &http.Transport{
			DialContext:       (&net.Dialer{Resolver: resolver}).DialContext,
			TLSClientConfig:   c.authority.ClientConfig(),
			ForceAttemptHTTP2: true,
			DisableKeepAlives: true,
		}}
		l.done.Go(func() {
			for pace := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-pace {
				for _, url := range []string{"http://get.acme.test.:8080/tool/1", "https://get.acme.test.:8443/tool/1"} {
					l.done.Go(func() { l.count("client in "+region, downloadFrom(client, url)) })
				}
			}
		})
	}
	return l
}

// What happens to a node's listeners when it stops.
const (
	listenersHeld   = true
	listenersClosed = false
)

// awaitListeners waits until a running node has stored its listeners with systemd, or has taken them back.
func awaitListeners(t *testing.T, m *member, held bool) {
	t.Helper()
	harness.WaitFor(t, fmt.Sprintf("listeners of %s held: %t", m.name, held), func() error {
		if m.Options().Systemd.Holds() != held {
			return errors.New("not yet")
		}
		return nil
	})
}

// restartExpecting restarts a node, and checks whether its gateway accepts connections while no process runs.
func restartExpecting(t *testing.T, m *member, held bool) {
	t.Helper()
	m.Stop()

	for _, port := range []string{"8080", "8443"} {
		conn, err := net.DialTimeout("tcp", net.JoinHostPort(m.host.Address, port), harness.Patience)
		if err == nil {
			conn.Close()
		}
		if (err == nil) != held {
			t.Errorf("port %s of %s during its restart: got error %v, want it held: %t", port, m.name, err, held)
		}
	}
	m.Start()
}
