package acme

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// domainStatus is the output of `domain check`.
type domainStatus struct {
	Owner, State, Summary, Todo string
	Serves                      bool
	Records                     []struct{ Type, Name, Value string }
	Certificate                 struct{ State string }
}

// user is a user without operator rights, who connects to one node.
type user struct {
	cluster *testCluster
	name    string
	flags   []string // for commands: the node and the token
}

func (c *testCluster) newUser(node int, name string) *user {
	c.t.Helper()
	c.nodes[0].Run("user", "create", name)
	token := strings.TrimSpace(c.nodes[0].Run("token", "create", "domains", "--user", name, "--scopes", "read,write"))
	return &user{cluster: c, name: name, flags: []string{"--addr", "http://" + c.nodes[node].Admin, "--token", token}}
}

func (u *user) run(args ...string) string {
	u.cluster.t.Helper()
	return u.cluster.nodes[0].Run(append(args, u.flags...)...)
}

// check runs `domain check`.
func (u *user) check(domain string) domainStatus {
	u.cluster.t.Helper()
	var list []domainStatus
	out := u.run("domain", "check", domain, "--output", "json")
	require.NoError(u.cluster.t, json.Unmarshal([]byte(out), &list), "output of domain check: %s", out)
	require.Len(u.cluster.t, list, 1, "output of domain check: %s", out)

	return list[0]
}

// awaitState checks the domain until it has this state. A check may return a recent result for
// another user.
func (u *user) awaitState(domain, state string) (s domainStatus) {
	u.cluster.t.Helper()
	harness.WaitFor(u.cluster.t, domain+" to be "+state, func() error {
		if s = u.check(domain); s.State != state {
			return fmt.Errorf("%s: %s", s.State, s.Summary)
		}
		return nil
	})
	return s
}

func TestDomainIsServedAfterSettingTwoRecords(t *testing.T) {
	t.Parallel()
	const domain = "get.example.net"
	c := newCluster(t, defaultValidity, true, false)
	c.unreachableIssuer = "https://localhost:9/dir" // so nodes must use the next issuer
	c.start("--acme-credentials", c.issuer.bind())
	c.issuer.dns.pointTo(c.hosts[1])
	ann, bob := c.newUser(0, "ann"), c.newUser(1, "bob")
	ann.run("create", "package", "ann", "type=file", "name=rocket", "domain="+domain, "incoming_path=/{file}", "outgoing_url=https://origin.example.org/{file}")
	s := ann.check(domain)
	require.Equal(t, "pending", s.State, "state of a new domain: %+v", s)
	require.False(t, s.Serves, "a new domain must not be served")
	require.Contains(t, s.Summary, "the name doesn't exist", "summary of a new domain")
	require.Len(t, s.Records, 2, "records to set")

	if _, err := c.handshake(2, domain); err == nil {
		t.Error("an unverified domain has a certificate")
	}
	if resp := c.nodes[2].Get(http.MethodGet, domain, "/linux.tgz"); resp.StatusCode != http.StatusNotFound {
		t.Errorf("request for an unverified domain: got %s, want 404", resp.Status)
	}
	for _, r := range s.Records {
		c.issuer.dns.addRecord(t, r.Type, r.Name, r.Value+strings.Repeat(".", strings.Count(r.Type, "CNAME")))
	}
	start := time.Now()
	ann.awaitState(domain, "verified")
	verified := time.Since(start)
	c.awaitCertificate(2, domain)
	t.Logf("verified %s after setting the records; served over HTTPS by the third node %s later",
		verified.Round(time.Millisecond), (time.Since(start) - verified).Round(time.Millisecond))
	resp := c.nodes[2].Get(http.MethodGet, domain, "/linux.tgz")
	assert.Equal(t, http.StatusFound, resp.StatusCode, "status")
	assert.Equal(t, "https://origin.example.org/linux.tgz", resp.Header.Get("Location"), "Location")

	// A second user can't take over the domain, although its name leads to the gateway.
	bob.run("domain", "add", domain, "--owner", "bob")
	s = bob.check(domain)
	assert.Equal(t, "bob", s.Owner, "owner of the second user's claim")
	assert.Equal(t, "pending", s.State, "state of the second user's claim")
	assert.Contains(t, s.Summary, "is missing (the name doesn't exist)", "summary of the second user's claim")

	c.awaitCertificate(0, domain) // wait until ann's node has the certificate, too
	s = ann.check(domain)
	assert.Equal(t, "verified", s.State, "state of the first user's domain: %+v", s)
	assert.Equal(t, "valid", s.Certificate.State, "state of the first user's certificate: %+v", s)
}
