package acme

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// issuer is a pebble process.
type issuer struct {
	Directory string

	t          *testing.T
	authority  *harness.Authority // for its HTTPS listeners
	management string
	config     string // path of its configuration
	settings   map[string]any
	dns        *dnsServer
	process    *harness.Process
}

// dnsServer is the DNS server of the issuer and the nodes. All names have the same A record, except
// for those below example.net, which have only the records from addRecord.
type dnsServer struct {
	address string

	// forwarders get all queries, until one responds, as if a zone was delegated to them. Set them
	// before the nodes start.
	forwarders []string

	mu      sync.Mutex
	target  string   // address in all A records
	records []dns.RR // below example.net
}

const zone = ".example.net."

// addRecord sets a record, as a domain's owner would.
func (n *dnsServer) addRecord(t *testing.T, kind, name, value string) {
	t.Helper()
	rr, err := dns.NewRR(fmt.Sprintf("%s. 1 IN %s %s", name, kind, value))
	require.NoError(t, err)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.records = append(n.records, rr)
}

// removeRecords removes the records of a name.
func (n *dnsServer) removeRecords(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.records = slices.DeleteFunc(n.records, func(rr dns.RR) bool { return rr.Header().Name == name+"." })
}

// pointTo sets the address in all A records.
func (n *dnsServer) pointTo(to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.target = to
}

func (n *dnsServer) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	for _, server := range n.forwarders {
		if r, err := dns.Exchange(q, server); err == nil && r.Rcode != dns.RcodeServerFailure {
			w.WriteMsg(r)
			return
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	m := new(dns.Msg).SetReply(q)
	name, qtype := strings.ToLower(q.Question[0].Name), q.Question[0].Qtype
	if strings.HasSuffix(name, zone) {
		m.Rcode = dns.RcodeNameError
		for _, rr := range n.records {
			if rr.Header().Name != name {
				continue
			}
			m.Rcode = dns.RcodeSuccess
			if alias, ok := rr.(*dns.CNAME); ok {
				m.Answer, name = append(m.Answer, rr), alias.Target
			} else if rr.Header().Rrtype == qtype {
				m.Answer = append(m.Answer, rr)
			}
		}
	}
	if qtype == dns.TypeA && !strings.HasSuffix(name, zone) {
		m.Answer = append(m.Answer, &dns.A{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(n.target)})
	}
	w.WriteMsg(m)
}

func startDNSServer(t *testing.T) *dnsServer {
	t.Helper()
	n := &dnsServer{target: "127.0.0.1"}
	stream, err := net.Listen("tcp", "127.0.0.1:0") // pebble uses TCP
	require.NoError(t, err)
	n.address = stream.Addr().String() // the port is usually free for UDP, too
	packets, err := net.ListenPacket("udp", n.address)
	require.NoError(t, err)
	for _, server := range []*dns.Server{{PacketConn: packets, Handler: n}, {Listener: stream, Handler: n}} {
		go server.ActivateAndServe()
		t.Cleanup(func() { server.Shutdown() })
	}
	return n
}

// newIssuer starts a pebble that validates on these ports. seconds is the validity of its
// certificates.
func newIssuer(t *testing.T, http, https, seconds int) *issuer {
	t.Helper()
	harness.Needs(t, "pebble")
	i := &issuer{t: t, authority: harness.NewAuthority(t), dns: startDNSServer(t)}
	listen := harness.FreeAddress(t)
	i.management = harness.FreeAddress(t)
	i.Directory = "https://localhost:" + port(t, listen) + "/dir"
	cert, key := i.authority.Issue("localhost")
	i.settings = map[string]any{
		"listenAddress": listen, "managementListenAddress": i.management, "certificate": cert, "privateKey": key,
		"httpPort": http, "tlsPort": https, "ocspResponderURL": "", "keyAlgorithm": "ecdsa",
		"retryAfter": map[string]int{"authz": 1, "order": 1},
		"profiles":   map[string]any{"default": map[string]any{"description": "for tests", "validityPeriod": seconds}},
	}
	i.config = filepath.Join(t.TempDir(), "pebble.json")
	i.start()
	return i
}

// bind restarts the issuer so that it requires external account binding (RFC 8555, section 7.3.4),
// and returns the path of the credentials file for nodes.
func (i *issuer) bind() (credentials string) {
	i.t.Helper()
	const keyID, key = "account-1", "dGhpcyBpcyB0aGUga2V5IG9mIGEgdGVzdCBhbmQgbm8gc2VjcmV0"
	i.process.Kill()
	i.settings["externalAccountBindingRequired"], i.settings["externalAccountMACKeys"] = true, map[string]string{keyID: key}
	i.start()
	credentials = filepath.Join(i.t.TempDir(), "accounts")
	require.NoError(i.t, os.WriteFile(credentials, []byte(i.Directory+" "+keyID+" "+key+"\n"), 0o600))
	return credentials
}

func (i *issuer) start() {
	i.t.Helper()
	config, err := json.Marshal(map[string]any{"pebble": i.settings})
	if err == nil {
		err = os.WriteFile(i.config, config, 0o600)
	}
	require.NoError(i.t, err)
	program, err := harness.LookPath("pebble")
	require.NoError(i.t, err)
	cmd := exec.Command(program, "-config", i.config, "-dnsserver", i.dns.address)
	cmd.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=5", "PEBBLE_AUTHZREUSE=0")
	i.process = harness.StartProcess(i.t, "pebble", cmd)
	harness.WaitFor(i.t, "pebble to respond", func() error { _, err := i.root(); return err })
}

// managementClient connects to pebble's listeners on loopback.
var managementClient = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}

func (i *issuer) getManagement(path string) ([]byte, error) {
	resp, err := managementClient.Get("https://" + i.management + path)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(resp.Body)
}

// root returns the root certificate of the issued certificates.
func (i *issuer) root() (*x509.CertPool, error) {
	pem, err := i.getManagement("/roots/0")
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("no root: %s", pem)
	}
	return pool, nil
}

var issuedLine = regexp.MustCompile(`Issued certificate serial`)

// issued returns the number of issued certificates.
func (i *issuer) issued() int { return len(issuedLine.FindAllString(i.process.Log.String(), -1)) }

func port(t *testing.T, address string) string {
	t.Helper()
	_, p, err := net.SplitHostPort(address)
	require.NoError(t, err)
	return p
}

// testCluster is three nodes with different addresses and the same two ports.
type testCluster struct {
	t                 *testing.T
	nodes             []*harness.Node
	hosts             []string
	http              string // port
	https             string // port
	issuer            *issuer
	unreachableIssuer string // URL of an issuer to try first; empty: none
}

// startCluster starts a cluster with an issuer. seconds is the validity of certificates. The issuer
// can reach the nodes over HTTP if byHTTP is set, and over TLS if byTLS is.
func startCluster(t *testing.T, seconds int, byHTTP, byTLS bool) *testCluster {
	t.Helper()
	c := newCluster(t, seconds, byHTTP, byTLS)
	c.start()
	return c
}

// newCluster starts only the issuer.
func newCluster(t *testing.T, seconds int, byHTTP, byTLS bool) *testCluster {
	t.Helper()
	plain, secure := port(t, harness.FreeAddress(t)), port(t, harness.FreeAddress(t))
	validate := func(port string, on bool) int {
		if !on {
			return 9 // the discard port: no server
		}
		n, err := strconv.Atoi(port)
		require.NoError(t, err)
		return n
	}
	return &testCluster{t: t, http: plain, https: secure, issuer: newIssuer(t, validate(plain, byHTTP), validate(secure, byTLS), seconds)}
}

// start starts the nodes. In additional arguments, HOST is replaced by the node's address.
func (c *testCluster) start(extraArgs ...string) {
	t := c.t
	t.Helper()
	key := filepath.Join(t.TempDir(), "cluster.key")
	gossip := ""
	for n, name := range []string{"a", "b", "c"} {
		host := fmt.Sprintf("127.0.0.%d", n+1)
		own := harness.FreeAddress(t)
		args := []string{
			"--name", name, "--gateway-listen", host + ":" + c.http, "--gateway-tls-listen", host + ":" + c.https,
			"--gossip-listen", own, "--cluster-key-file", key, "--base-domain", "gw.example.org",
			"--acme-directory", strings.TrimPrefix(c.unreachableIssuer+","+c.issuer.Directory, ","), "--acme-email", "ops@example.org", "--no-analytics",
			"--dns-resolver", c.issuer.dns.address,
		}
		for _, a := range extraArgs {
			args = append(args, strings.ReplaceAll(a, "HOST", host))
		}
		if n > 0 {
			args = append(args, "--join", gossip)
		} else {
			gossip = own
		}
		c.nodes = append(c.nodes, harness.StartNodeWith(t, harness.NodeOptions{Args: args, Env: c.issuer.authority.Env()}))
		c.hosts = append(c.hosts, host)
	}
	harness.WaitFor(t, "three voters", func() error {
		if n := len(c.members("voter")) + len(c.members("leader")); n != 3 {
			return fmt.Errorf("%d voters", n)
		}
		return nil
	})
}

// members returns the names of the alive nodes with a role.
func (c *testCluster) members(role string) (list []string) {
	for _, n := range c.nodes {
		if !n.Running() {
			continue
		}
		var cluster struct {
			Members []struct{ Name, Role, State string }
		}
		if n.Call(http.MethodGet, "/v1/cluster", nil, &cluster) != nil {
			continue
		}
		for _, m := range cluster.Members {
			if m.Role == role && m.State == "alive" {
				list = append(list, m.Name)
			}
		}
		return list
	}
	return nil
}

// leader returns the index of the leader.
func (c *testCluster) leader() int {
	c.t.Helper()
	found := -1
	harness.WaitFor(c.t, "a leader", func() error {
		for _, name := range c.members("leader") {
			found = strings.Index("abc", name)
			return nil
		}
		return fmt.Errorf("none")
	})
	return found
}

// addDomain creates a package on a domain.
func (c *testCluster) addDomain(node int, domain string) {
	c.t.Helper()
	c.nodes[node].Apply(fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: files-%[2]s, type: file, domains: [%[1]s], routes: [{incoming_path: "/{file}", outgoing_url: "https://origin.example.org/{file}"}]}
`, domain, strings.ReplaceAll(domain, ".", "-")))
}

// handshake connects to a node, with the issuer's root certificate, and returns the node's
// certificate.
func (c *testCluster) handshake(node int, domain string) (*x509.Certificate, error) {
	root, err := c.issuer.root()
	if err != nil {
		return nil, err
	}
	return c.handshakeWith(node, domain, root)
}

func (c *testCluster) handshakeWith(node int, domain string, root *x509.CertPool) (*x509.Certificate, error) {
	dialer := &net.Dialer{Timeout: harness.Patience}
	conn, err := tls.DialWithDialer(dialer, "tcp", net.JoinHostPort(c.hosts[node], c.https), &tls.Config{ServerName: domain, RootCAs: root})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0], nil
}

// awaitCertificate waits until a node serves a domain with a trusted certificate.
func (c *testCluster) awaitCertificate(node int, domain string) (cert *x509.Certificate) {
	c.t.Helper()
	harness.WaitFor(c.t, "a certificate for "+domain+" on "+c.hosts[node], func() (err error) {
		cert, err = c.handshake(node, domain)
		return err
	})
	return cert
}

// challenges returns the number of challenges that a node has responded to, as in its metrics.
func (c *testCluster) challenges(node int, kind string) string {
	c.t.Helper()
	_, metrics := c.nodes[node].GetAdmin("/metrics")
	for line := range strings.Lines(metrics) {
		if rest, ok := strings.CutPrefix(line, `tallygate_certificates_challenges_total{type="`+kind+`"} `); ok {
			return strings.TrimSpace(rest)
		}
	}
	return "0"
}

// problem returns the problem that a node reports for a domain's certificate.
func (c *testCluster) problem(node int, domain string) string {
	var list struct {
		Certificates []struct{ Domain, Problem string }
	}
	if err := c.nodes[node].Call(http.MethodGet, "/v1/certificates", nil, &list); err != nil {
		return err.Error()
	}
	for _, cert := range list.Certificates {
		if cert.Domain == domain {
			return cert.Problem
		}
	}
	return "not listed"
}
