package acme

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// prepareSwitch creates a package on a domain that points to another server, and sets only the TXT record.
// It returns that record's name once all nodes serve the domain.
func (u *user) prepareSwitch(domain string) (proof string) {
	c := u.cluster
	c.t.Helper()
	c.issuer.dns.addRecord(c.t, "A", domain, "127.0.0.9")
	u.run("create", "package", u.name, "type=file", "name="+strings.ReplaceAll(domain, ".", "-"), "domain="+domain,
		"incoming_path=/{file}", "outgoing_url=https://origin.example.org/{file}")

	txt := u.check(domain).Records[1]
	c.issuer.dns.addRecord(c.t, txt.Type, txt.Name, txt.Value)
	u.awaitState(domain, "ready")
	c.awaitStatus(domain, http.StatusFound)
	return txt.Name
}

// awaitStatus waits until all nodes answer a download from a domain with a status.
func (c *testCluster) awaitStatus(domain string, status int) {
	c.t.Helper()
	harness.WaitFor(c.t, fmt.Sprint("status ", status, " from all nodes"), func() error {
		for _, n := range c.nodes {
			if resp := n.Get(http.MethodGet, domain, "/linux.tgz"); resp.StatusCode != status {
				return fmt.Errorf("got %s", resp.Status)
			}
		}
		return nil
	})
}

func (c *testCluster) switchToGateway(domain string) {
	c.issuer.dns.removeRecords(domain)
	c.issuer.dns.addRecord(c.t, "CNAME", domain, "gw.example.org.")
}

// tryWithCurl downloads from a node as people do before the switch. Over HTTPS, it trusts only the old server's CA.
func (c *testCluster) tryWithCurl(node int, domain string, old *harness.Authority) {
	c.t.Helper()
	for scheme, port := range map[string]string{"http": c.http, "https": c.https} {
		got := harness.Command(c.t, "curl", "-sS", "--noproxy", "*", "--cacert", old.File, "-o", "/dev/null", "-w", "%{redirect_url}",
			"--resolve", domain+":"+port+":"+c.hosts[node], scheme+"://"+domain+":"+port+"/linux.tgz")
		if got != "https://origin.example.org/linux.tgz" {
			c.t.Errorf("%s from %s: got a redirect to %q", scheme, c.hosts[node], got)
		}
	}
}

// orders returns the number of orders that the issuer has received, including failed ones.
func (i *issuer) orders() int { return strings.Count(i.process.Log.String(), "Added order") }

func TestDomainInUseMovesWithoutAGap(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "curl")
	const plain, uploaded, abandoned = "get.example.net", "dl.example.net", "old.example.net"

	// The issuer reaches both ports. The first type of challenge is chosen at random, so a closed port may cost an order.
	c := startCluster(t, defaultValidity, true, true)
	c.issuer.dns.pointTo(c.hosts[1])
	follower := (c.leader() + 1) % len(c.nodes)
	ann := c.newUser(0, "ann")

	// The old certificate is served on all nodes before the switch.
	ann.prepareSwitch(uploaded)
	old := harness.NewAuthority(t)
	cert, key := old.Issue(uploaded)
	c.nodes[0].Run("certificate", "set", "--domain", uploaded, "--cert", cert, "--key", key)
	for node := range c.nodes {
		c.tryWithCurl(node, uploaded, old)
	}

	// Without its TXT record, a domain is no longer served.
	c.issuer.dns.removeRecords(ann.prepareSwitch(abandoned))
	ann.awaitState(abandoned, "pending")
	c.awaitStatus(abandoned, http.StatusNotFound)

	// A handshake before the switch orders nothing.
	ann.prepareSwitch(plain)
	if _, err := c.handshake(follower, plain); err == nil {
		t.Error("a domain has a certificate before the switch")
	}
	if n := c.issuer.orders(); n != 0 {
		t.Errorf("%d orders before the switch", n)
	}

	// The first handshake after the DNS switch gets a certificate, without a manual check of the domain.
	c.switchToGateway(plain)
	if _, err := c.handshake(follower, plain); err != nil {
		t.Errorf("the first handshake after the switch: %v", err)
	}

	// With the old certificate, a handshake also has the domain verified.
	c.switchToGateway(uploaded)
	c.tryWithCurl(follower, uploaded, old)
	harness.WaitFor(t, "two verified domains", func() error {
		if list := ann.run("domain", "list"); strings.Count(list, " verified ") != 2 {
			return fmt.Errorf("got %s", list)
		}
		return nil
	})
	if n := c.issuer.orders(); n != 1 {
		t.Errorf("%d orders after the switch, want 1", n)
	}

	c.nodes[0].Run("certificate", "delete", uploaded)
	c.awaitCertificate(follower, uploaded)
}
