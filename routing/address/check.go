package address

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/publicsuffix"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// Status describes the gateway's address, and the steps that remain before people can reach the gateway there.
type Status struct {
	Name        string `json:"name,omitempty"` // empty: none is set
	AdminURL    string `json:"admin_url,omitempty"`
	LetsEncrypt bool   `json:"lets_encrypt"` // the operator accepted the terms of Let's Encrypt
	Issues      bool   `json:"issues"`       // the cluster orders certificates

	Overrides []string `json:"overrides,omitempty"` // sentences about flags of this node that take precedence

	Zone    string   `json:"zone,omitempty"`     // the registered domain, where records are usually managed
	Records []Record `json:"records,omitempty"`  // empty if the public IP address is unknown
	FixedIP bool     `json:"fixed_ip,omitempty"` // the IP address is set by --public-address

	Checks []Check `json:"checks,omitempty"`
	Done   bool    `json:"done"`
}

// LacksRecords reports whether the operator still needs to create the DNS records in s.Records. A name that already works needs no
// change, even if its records differ, as they do behind a CDN.
func (s Status) LacksRecords() bool {
	return len(s.Records) > 0 && slices.ContainsFunc(s.Checks, func(c Check) bool { return (c.Name == "name" || c.Name == "hosts") && c.State != Done })
}

// Record is a DNS record to create.
type Record struct {
	Type  string `json:"type"`
	Name  string `json:"name"` // without the zone, as providers ask for it; "@" is the zone itself
	Value string `json:"value"`
}

// Check is the result of one check. A [Status] omits checks whose prerequisites aren't met yet.
type Check struct {
	Name  string `json:"name"` // name, port-80, port-443, certificate or hosts
	Title string `json:"title"`
	State State  `json:"state"`
	Text  string `json:"text"`
	Todo  string `json:"todo,omitempty"`
}

// State is the result of a check in one word.
type State string

// The states of a check.
const (
	Done    State = "done"
	Waiting State = "waiting"
	Failed  State = "failed"
)

// Timeouts of the checks, and the lifetime of their cached result.
const (
	probeTimeout = 2 * time.Second // how long to wait for a port to answer
	orderTimeout = 2 * time.Second // how long to wait for a certificate
	statusAge    = time.Second     // how long a result is cached
)

// checked is a cached status.
type checked struct {
	status  Status
	version uint64 // of the address
	at      time.Time
}

// Status checks the address from this node, which can take some seconds. It orders the certificate only after the name points to
// the gateway, because issuers allow only a few failed attempts.
func (s *Service) Status(ctx context.Context) (Status, error) {
	view := s.opts.View()
	a := view.Address()
	status := Status{Name: a.Host(), AdminURL: AdminURL(s.opts.AdminURL, a), Issues: s.opts.Issues(), Overrides: s.overrides(a)}
	if status.Name == "" {
		return status, nil
	}
	select {
	case s.checking <- struct{}{}:
		defer func() { <-s.checking }()
	case <-ctx.Done():
		return status, context.Cause(ctx)
	}
	if s.last.version == a.Version && time.Since(s.last.at) < statusAge {
		return s.last.status, nil
	}
	status.LetsEncrypt, status.FixedIP = a.LetsEncrypt, len(s.opts.Public) > 0
	status.Zone, _ = publicsuffix.EffectiveTLDPlusOne(a.Name) // Parse has validated the name
	c := &checker{Service: s, name: a.Name, expected: s.wanted(a)}
	status.Checks = c.run(ctx)
	status.Records = records(a.Name, status.Zone, c.expected)
	if host := defaultHost(view, a.Name); host != "" && a.Base(s.opts.BaseDomain) == a.Name {
		status.Records = append(status.Records, records("*."+a.Name, status.Zone, c.expected)...)
		if status.Checks[0].State == Done {
			status.Checks = append(status.Checks, c.hosts(ctx, host))
		}
	}
	status.Done = !slices.ContainsFunc(status.Checks, func(c Check) bool { return c.State != Done })
	if err := context.Cause(ctx); err != nil {
		return status, err
	}
	s.last = checked{status, a.Version, time.Now()}
	return status, nil
}

// overrides describes the flags that take precedence over an address, which may be nil.
func (s *Service) overrides(a *catalog.Address) (list []string) {
	if base := s.opts.BaseDomain; base != catalog.LocalBase && base != a.Host() {
		list = append(list, "Badges, and packages without a domain, stay at "+base+", because this node runs with --base-domain.")
	}
	if url := s.opts.AdminURL; url != "" && url != AdminURL("", a) {
		list = append(list, "The admin pages stay at "+url+", because this node runs with --admin-url.")
	}
	return list
}

// wanted returns the IP addresses that the gateway's name must point to, or nil if they are unknown.
func (s *Service) wanted(a *catalog.Address) []netip.Addr {
	if ip, err := netip.ParseAddr(a.IP); err == nil && len(s.opts.Public) == 0 {
		return []netip.Addr{ip}
	}
	list := append(slices.DeleteFunc(s.opts.Members(), func(ip netip.Addr) bool { return !Public(ip) }), s.opts.Public...)
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

func records(name, zone string, ips []netip.Addr) (list []Record) {
	if name == zone {
		name = "@"
	}
	for _, ip := range ips {
		list = append(list, Record{Type: recordType(ip), Name: strings.TrimSuffix(name, "."+zone), Value: ip.String()})
	}
	return list
}

func recordType(ip netip.Addr) string {
	if ip.Is4() {
		return "A"
	}
	return "AAAA"
}

// defaultHost returns a host below the base domain at which something is served, or "".
func defaultHost(view *catalog.View, base string) string {
	for p := range view.Packages() {
		if p.Type.HasHosts() && p.UsesDefaultHost() {
			return p.DefaultHost(base)
		}
	}
	for c := range view.Collections() {
		if c.Domain == "" {
			return c.Owner + ".docker." + base
		}
	}
	for p := range view.Pixels() {
		if len(p.Domains) == 0 {
			return "static." + base
		}
	}
	return ""
}

// checker runs the checks for one call of [Service.Status] or [Service.Answers].
type checker struct {
	*Service
	name     string
	expected []netip.Addr // where the name must point

	// anonymous makes probes try a TLS handshake without a server name first. A node completes such a handshake even before it has
	// a certificate for the name, and doesn't order one.
	anonymous bool
}

// reply is the result of probing one port of an IP address.
type reply struct {
	ip        netip.Addr
	connected bool
	ours      bool                // a node of this cluster answered
	insecure  bool                // the node treated the request as plain HTTP
	chain     []*x509.Certificate // over HTTPS
}

// maxProbed is the maximum number of IP addresses that are probed for one name.
const maxProbed = 8

func (c *checker) run(ctx context.Context) []Check {
	ips, found := c.opts.Lookup(ctx, c.name)
	if len(ips) == 0 {
		return []Check{c.unresolved(found)}
	}
	c.anonymous = c.opts.Certificate(c.name).State == "none" && c.opts.Listen(portOf(true)) == nil
	plain, secure := c.probeAll(ctx, ips)
	name := c.resolved(plain, secure)
	if name.State != Done {
		return []Check{name}
	}
	checks := []Check{name, c.port(plain, false), c.port(secure, true)}
	if checks[1].State == Failed && checks[2].State == Failed {
		return checks
	}
	return append(checks, c.certificate(ctx, secure))
}

// Answers reports whether this cluster answers at the given name, perhaps through a CDN. The name must be the gateway's current
// address or a former address.
func (s *Service) Answers(ctx context.Context, name string) bool {
	ips, _ := s.opts.Lookup(ctx, name)
	c := &checker{Service: s, name: name, anonymous: s.opts.Certificate(name).State == "none"}
	plain, secure := c.probeAll(ctx, ips)
	return slices.ContainsFunc(append(plain, secure...), func(r reply) bool { return r.ours && Public(r.ip) })
}

// probeAll probes ports 80 (plain) and 443 (secure) of the first maxProbed IP addresses.
func (c *checker) probeAll(ctx context.Context, ips []netip.Addr) (plain, secure []reply) {
	ips = ips[:min(len(ips), maxProbed)]
	plain, secure = make([]reply, len(ips)), make([]reply, len(ips))
	var probing sync.WaitGroup
	for i, ip := range ips {
		probing.Go(func() { plain[i] = c.probe(ctx, ip, false) })
		probing.Go(func() { secure[i] = c.probe(ctx, ip, true) })
	}
	probing.Wait()
	return plain, secure
}

// probe finds out whether this cluster answers at an IP address: on port 443 if secure is true, and otherwise on port 80.
func (c *checker) probe(ctx context.Context, ip netip.Addr, secure bool) reply {
	if secure && c.anonymous {
		// Try without a server name first. If another server answers, try again with the name, because CDNs and some proxies
		// require it in the handshake.
		if out := c.ask(ctx, ip, true, ""); out.ours || !out.connected {
			return out
		}
	}
	return c.ask(ctx, ip, secure, c.name)
}

// ask sends one request of a probe.
func (c *checker) ask(ctx context.Context, ip netip.Addr, secure bool, serverName string) reply {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	out := reply{ip: ip}
	conn, err := c.opts.Dial(ctx, "tcp", netip.AddrPortFrom(ip, uint16(portOf(secure))).String())
	if err != nil {
		return out
	}
	defer conn.Close()
	out.connected = true
	if secure {
		client := tls.Client(conn, &tls.Config{ServerName: serverName, InsecureSkipVerify: true}) // the certificate is verified separately
		if client.HandshakeContext(ctx) != nil {
			return out
		}
		out.chain, conn = client.ConnectionState().PeerCertificates, client
	}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.name+probePath, nil)
	if err != nil {
		return out
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return out
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 64)) // a truncated body won't match the mark
	out.insecure = resp.Header.Get(insecureHeader) != ""
	// Proxies in front of the gateway often redirect all of HTTP to HTTPS.
	out.ours = string(body) == c.mark() || !secure && resp.Header.Get("Location") == "https://"+c.name+probePath && c.probe(ctx, ip, true).ours
	return out
}

func portOf(secure bool) int { return [...]int{80, 443}[index(secure)] }

// unresolved returns the check of a name without addresses.
func (c *checker) unresolved(found catalog.DomainFinding) Check {
	check := Check{Name: "name", Title: "Name", State: Failed, Text: found.Text + "."}
	switch found.Outcome {
	case catalog.RecordMissing:
		check.State, check.Text = Waiting, "Waiting for the DNS record. It usually takes a few minutes."
	case catalog.RecordUnknown:
		check.Todo = "Ask your DNS provider whether the domain is active, or start the node with another --dns-resolver."
	default:
		check.Todo = "Replace it with the record above."
	}
	return check
}

// resolved checks the IP addresses that the name resolves to. An unexpected public address is accepted if the cluster answers
// there, as it does behind a CDN.
func (c *checker) resolved(plain, secure []reply) Check {
	check := Check{Name: "name", Title: "Name", State: Failed}
	var right, wrong []netip.Addr
	for i, r := range plain {
		clusterAnswered := r.ours || secure[i].ours
		if c.leadsHere(r.ip, clusterAnswered) {
			right = append(right, r.ip)
		} else {
			wrong = append(wrong, r.ip)
		}
	}
	visited := c.wasVisited(c.name, false) || c.wasVisited(c.name, true)
	switch {
	case len(wrong) == 0:
		check.State, check.Text = Done, c.name+" points to "+list(right)+"."
	case !Public(wrong[0]):
		check.Text = fmt.Sprintf("%s points to %s, which can’t be reached from the internet.", c.name, wrong[0])
		check.Todo = "At your DNS provider, enter the public IP address of your server or router instead."
	case len(right) > 0:
		check.Text = fmt.Sprintf("%s also points to %s, where this gateway doesn’t answer. Some clients and certificate issuers go there.", c.name, list(wrong))
		check.Todo = fmt.Sprintf("At your DNS provider, delete the %s record with %s.", recordType(wrong[0]), wrong[0])
		if slices.ContainsFunc(right, netip.Addr.Is4) && wrong[0].Is6() && !hasIPv6() && !slices.Contains(c.expected, right[0]) {
			check.State, check.Text, check.Todo = Done, c.name+" points to "+list(right)+".", "" // a CDN, whose IPv6 addresses this node can't try
		}
	case len(c.expected) > 0:
		check.Text = fmt.Sprintf("%s points to %s, not to this gateway.", c.name, list(wrong))
		check.Todo = fmt.Sprintf("At your DNS provider, change the record to %s. If it has a proxy option, turn that off.", list(c.expected))
	case visited:
		check.State, check.Text = Done, c.name+" points to "+list(wrong)+"."
	default:
		check.State, check.Text = Waiting, fmt.Sprintf("%s points to %s. Whether that is this gateway can’t be checked from here.", c.name, list(wrong))
		check.Todo = "If it is, enter it as the public IP address."
	}
	return check
}

// leadsHere reports whether an IP address of the name leads clients to this gateway.
func (c *checker) leadsHere(ip netip.Addr, clusterAnswered bool) bool {
	if slices.Contains(c.expected, ip) {
		return true
	}
	if !Public(ip) {
		return false
	}
	return clusterAnswered || slices.Contains(c.opts.Members(), ip)
}

// port returns the check of port 80 or 443.
func (c *checker) port(replies []reply, secure bool) Check {
	port, scheme := portOf(secure), [...]string{"http", "https"}[index(secure)]
	check := Check{Name: fmt.Sprint("port-", port), Title: fmt.Sprint("Port ", port), State: Done}
	if i := slices.IndexFunc(replies, func(r reply) bool { return r.ours }); i >= 0 {
		check.Text = "This gateway answers."
		if secure && replies[i].insecure {
			check.State, check.Todo = Failed, proxyRemedy
			check.Text = "Downloads work through a proxy, but the admin pages don’t: the gateway can’t tell that clients use HTTPS."
		}
		return check
	}
	if c.wasVisited(c.name, secure) {
		check.Text = "A request from outside has arrived."
		return check
	}
	check.State = Failed
	if err := c.opts.Listen(port); err != nil {
		cause, todo := remedy.Split(err)
		check.Text, check.Todo = text.Sentence(cause), text.Sentence(todo)
		return check
	}
	ip := replies[0].ip
	if slices.Contains(ownIPs(), ip) {
		check.Text = fmt.Sprintf("This gateway doesn’t answer at %s.", netip.AddrPortFrom(ip, uint16(port)))
		check.Todo = fmt.Sprintf("Allow TCP port %d in this machine’s firewall, and let the node listen there on all addresses.", port)
		return check
	}
	// Many routers drop requests from inside to their public address, or answer with their own pages.
	target := "this machine"
	if i := slices.IndexFunc(ownIPs(), func(ip netip.Addr) bool { return ip.Is4() && ip.IsGlobalUnicast() }); i >= 0 {
		target = ownIPs()[i].String()
	}
	check.State, check.Text = Waiting, "Can’t be checked from here. Waiting for the first request from outside."
	if replies[0].connected {
		check.Text = "Can’t be checked from here: another server answers, perhaps your router. Waiting for the first request from outside."
	}
	check.Todo = fmt.Sprintf("In your router or firewall, forward TCP port %d to %s, port %[1]d. Then open %[3]s://%s from another network, such as a phone without Wi-Fi.", port, target, scheme, c.name)
	return check
}

// certificate returns the check of the certificate, which a proxy may serve.
func (c *checker) certificate(ctx context.Context, replies []reply) Check {
	check := Check{Name: "certificate", Title: "Certificate", State: Done}
	i := slices.IndexFunc(replies, func(r reply) bool { return r.ours })
	if i >= 0 && c.verify(replies[i].chain) == nil {
		check.Text = "Valid until " + replies[i].chain[0].NotAfter.UTC().Format("2 January 2006") + "."
		return check
	}
	have := c.opts.Certificate(c.name)
	if have.State != "valid" && c.opts.Issues() {
		ctx, cancel := context.WithTimeout(ctx, orderTimeout)
		defer cancel()
		c.opts.Order(ctx, c.name)
		have = c.opts.Certificate(c.name)
	}
	switch check.Text = have.Text; {
	case have.State == "valid":
		check.Todo = have.Todo
	case !c.opts.Issues():
		check.State, check.Text = Failed, "There is none, and this gateway doesn’t request certificates."
		check.Todo = "Set the address again and accept the terms of Let’s Encrypt, or upload your own with: tallygate certificate set --domain " + c.name
	case have.Failed:
		check.State = Failed
		check.Todo = "The node must reach the issuer, and the issuer must reach TCP port 80 or 443: allow both in the firewalls of the machine and its provider. To try again at once, run: tallygate certificate renew " + c.name
	default:
		check.State, check.Text = Waiting, "Requested. It usually takes a few seconds."
	}
	return check
}

func (c *checker) verify(chain []*x509.Certificate) error {
	opts := x509.VerifyOptions{DNSName: c.name, Roots: c.opts.Authorities, Intermediates: x509.NewCertPool()}
	for _, cert := range chain[1:] {
		opts.Intermediates.AddCert(cert)
	}
	_, err := chain[0].Verify(opts)
	return err
}

// hosts checks whether host, a subdomain of the gateway's address, has a DNS record.
func (c *checker) hosts(ctx context.Context, host string) Check {
	check := Check{Name: "hosts", Title: "Other hosts", State: Done, Text: host + " has a record."}
	if ips, _ := c.opts.Lookup(ctx, host); len(ips) == 0 {
		check.State, check.Text = Waiting, "Packages and pixels without a domain are served at hosts such as "+host+", which has no record yet."
		check.Todo = "At your DNS provider, give *." + c.name + " the same value as " + c.name + "."
	}
	return check
}

// ownIPs returns the addresses of this machine.
func ownIPs() (list []netip.Addr) {
	all, _ := net.InterfaceAddrs() // an error only makes the advice less exact
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			list = append(list, p.Addr())
		}
	}
	return list
}

func hasIPv6() bool {
	return slices.ContainsFunc(ownIPs(), func(ip netip.Addr) bool { return ip.Is6() && Public(ip) })
}

func list(ips []netip.Addr) string {
	return slicesx.Join(ips, " and ", netip.Addr.String)
}
