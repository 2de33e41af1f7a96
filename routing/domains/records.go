package domains

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/publicsuffix"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

const challengePrefix = "_tallygate-challenge-"

// ProofName returns the name of the TXT record that proves a claim.
func ProofName(d *catalog.Domain) string {
	owner := cmp.Or(d.ClaimedAs, d.Owner)
	if len(challengePrefix)+len(owner) > 63 { // the maximum length of a DNS label (RFC 1035, section 2.3.4)
		sum := sha256.Sum256([]byte(owner))
		owner = hex.EncodeToString(sum[:16])
	}
	return challengePrefix + owner + "." + d.Name
}

// records checks the DNS records of names.
type records struct {
	resolver *Resolver
	base     string              // the gateway's own name, to which clients should be directed
	members  func() []netip.Addr // addresses of the cluster's nodes
}

// proof checks whether a claim's TXT record contains its verification code. It doesn't accept aliases, because with a wildcard
// CNAME, another zone could prove the claim.
func (r *records) proof(ctx context.Context, d *catalog.Domain) catalog.DomainFinding {
	name := ProofName(d)
	got := r.resolver.lookup(ctx, name, dns.TypeTXT)
	var values []string
	for _, rr := range got.records {
		// Users sometimes enter the code with quotes, which the library returns escaped.
		value := strings.ReplaceAll(strings.Join(rr.(*dns.TXT).Txt, ""), `\"`, "")
		values = append(values, strings.TrimSpace(value))
	}
	switch {
	case len(got.aliases) > 0:
		return finding(catalog.RecordWrong, "%s is an alias (CNAME) for %s; set a TXT record at the name itself", name, got.aliases[0])
	case got.failure != "":
		return finding(catalog.RecordUnknown, "%s", got.failure)
	case slices.Contains(values, d.Code) && d.Code != "":
		return finding(catalog.RecordRight, "")
	case len(values) > 0:
		return finding(catalog.RecordWrong, "the TXT record %s contains %q instead of the code; copy the code exactly", name, text.Clip(values[0], 80))
	}
	// Many DNS providers append the zone to the entered name.
	if zone, err := publicsuffix.EffectiveTLDPlusOne(d.Name); err == nil {
		if twice := r.resolver.lookup(ctx, name+"."+zone, dns.TypeTXT); len(twice.records) > 0 && len(twice.aliases) == 0 {
			return finding(catalog.RecordWrong, "the TXT record is at %s.%s; your DNS provider adds %s automatically, so leave it out of the record name", name, zone, zone)
		}
	}
	if got.absent {
		return finding(catalog.RecordMissing, "the TXT record %s is missing (the name doesn't exist)", name)
	}
	return finding(catalog.RecordMissing, "%s exists, but has no TXT record", name)
}

// target checks where a name points. The base domain and its hosts must point to the nodes, and other
// names may also point to the base domain.
func (r *records) target(ctx context.Context, name string) catalog.DomainFinding {
	if _, err := netip.ParseAddr(name); err == nil {
		return finding(catalog.RecordWrong, "%s is an IP address and has no DNS records; only an operator can add it", name)
	}
	if name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return finding(catalog.RecordRight, "") // clients on this machine need no DNS for it (RFC 6761, section 6.3)
	}
	there := r.addresses(ctx, name)
	for _, alias := range there.aliases {
		if r.isGateway(alias) && !r.isGateway(name) {
			return finding(catalog.RecordRight, "")
		}
	}
	if len(there.addresses) == 0 {
		return there.none(name)
	}
	var own addressReply
	if !r.isGateway(name) {
		own = r.addresses(ctx, r.base)
	}
	here := own.addresses
	if r.members != nil {
		here = append(here, r.members()...)
	}
	var others []string
	for _, a := range there.addresses {
		if !slices.Contains(here, a) {
			others = append(others, a.String())
		}
	}
	switch {
	case len(others) == 0:
		return finding(catalog.RecordRight, "")
	case own.failure != "": // the gateway's name didn't resolve, so the other addresses may belong to the gateway
		return finding(catalog.RecordUnknown, "%s", own.failure)
	case len(others) < len(there.addresses):
		return finding(catalog.RecordRight, "%s also points to %s, which is not this gateway; remove that address", name, text.Some(others, 4))
	}
	return finding(catalog.RecordWrong, "%s points to %s%s, which is not this gateway", name, text.Some(others, 4), there.way())
}

// way describes the chain of aliases, as a clause to append to a finding. It returns "" if the name has no aliases.
func (p addressReply) way() string {
	if len(p.aliases) == 0 {
		return ""
	}
	return ", through its alias (CNAME) " + strings.Join(p.aliases, " → ")
}

// none returns why a name has no addresses.
func (p addressReply) none(name string) catalog.DomainFinding {
	switch end := p.end(name); {
	case p.failure != "":
		return finding(catalog.RecordUnknown, "%s", p.failure)
	case p.absent && end != name:
		return finding(catalog.RecordWrong, "%s is an alias (CNAME) for %s, which doesn't exist", name, end)
	case p.absent:
		return finding(catalog.RecordMissing, "%s has no records yet (the name doesn't exist)", name)
	}
	return finding(catalog.RecordMissing, "%s has no address%s", name, p.way())
}

// isGateway reports whether a name belongs to the gateway itself.
func (r *records) isGateway(name string) bool {
	return name == r.base || strings.HasSuffix(name, "."+r.base)
}

// addressReply is the result of looking up a name's IPv4 and IPv6 addresses.
type addressReply struct {
	reply
	addresses []netip.Addr
}

func (r *records) addresses(ctx context.Context, name string) (p addressReply) {
	for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
		got := r.resolver.lookup(ctx, name, qtype)
		for _, rr := range got.records {
			switch rr := rr.(type) {
			case *dns.A:
				if a, ok := netip.AddrFromSlice(rr.A.To4()); ok {
					p.addresses = append(p.addresses, a)
				}
			case *dns.AAAA:
				if a, ok := netip.AddrFromSlice(rr.AAAA.To16()); ok {
					p.addresses = append(p.addresses, a)
				}
			}
		}
		if qtype == dns.TypeA {
			p.reply = got
		} else if p.failure == "" {
			p.failure = got.failure
		}
		if got.absent || got.failure != "" {
			break // the query for the other record type would end the same way
		}
	}
	return p
}

func finding(outcome catalog.DomainOutcome, format string, args ...any) catalog.DomainFinding {
	text := catalog.Cleaned(fmt.Sprintf(format, args...))
	if len(text) > catalog.MaxDescriptionBytes {
		text = strings.ToValidUTF8(text[:catalog.MaxDescriptionBytes-3], "") + "…"
	}
	return catalog.DomainFinding{Outcome: outcome, Text: text}
}

// Limits of DNS queries.
const (
	queryTimeout = 3 * time.Second // for one response
	maxAliases   = 8               // maximum length of a CNAME chain
	packetSize   = 1232            // bytes; the largest size that avoids fragmentation (DNS flag day 2020)
)

// Resolver queries recursive name servers in order, until one knows the answer. It doesn't
// cache, because people check again right after changing a record. It doesn't validate DNSSEC;
// a server that does responds with SERVFAIL for a broken zone.
type Resolver struct {
	servers []string
	timeout time.Duration // for one response of one server
}

// NewResolver returns a resolver that queries the given servers (HOST:PORT), or the servers in /etc/resolv.conf if the list is
// empty.
func NewResolver(servers []string) *Resolver {
	if len(servers) == 0 {
		if config, err := dns.ClientConfigFromFile("/etc/resolv.conf"); err == nil {
			for _, s := range config.Servers {
				servers = append(servers, net.JoinHostPort(s, config.Port))
			}
		}
	}
	return &Resolver{servers: servers, timeout: queryTimeout}
}

// reply is the result of a query for one name and type.
type reply struct {
	records []dns.RR // of the requested type
	aliases []string // CNAME targets from the name to the records, in order
	absent  bool     // the last name doesn't exist at all (NXDOMAIN)

	// failure describes why the query failed. The other fields then hold what was found before the failure.
	failure string
}

// end returns the last name in the chain of aliases, or the given name if there are no aliases.
func (r *reply) end(name string) string {
	if len(r.aliases) > 0 {
		return r.aliases[len(r.aliases)-1]
	}
	return name
}

// lookup queries the records of a name and follows its aliases. Names are in lower case without the
// trailing dot.
func (r *Resolver) lookup(ctx context.Context, name string, qtype uint16) (out reply) {
	for at := name; ; at = out.end(name) {
		m, err := r.ask(ctx, at, qtype)
		if err != nil {
			out.failure = err.Error()
			return out
		}
		before := len(out.aliases)
		for follow := at; follow != ""; {
			follow = aliasOf(m.Answer, follow)
			if follow == "" {
				break
			}
			if len(out.aliases) == maxAliases || follow == name {
				out.failure = fmt.Sprintf("%s is an alias (CNAME) with a loop or too many steps", name)
				return out
			}
			out.aliases = append(out.aliases, follow)
		}
		for _, rr := range m.Answer {
			if rr.Header().Rrtype == qtype && plain(rr.Header().Name) == out.end(name) {
				out.records = append(out.records, rr)
			}
		}
		// If the server doesn't follow aliases, query the last name.
		if len(out.records) > 0 || len(out.aliases) == before || m.Rcode == dns.RcodeNameError {
			out.absent = m.Rcode == dns.RcodeNameError
			return out
		}
	}
}

func aliasOf(answer []dns.RR, name string) string {
	for _, rr := range answer {
		if c, ok := rr.(*dns.CNAME); ok && plain(c.Hdr.Name) == name {
			return plain(c.Target)
		}
	}
	return ""
}

// plain returns a name in the catalog's form: lower case, without the trailing dot.
func plain(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// ask queries the servers in order, and returns the first definite response, which may be that no such records exist. Its error is
// shown to users.
func (r *Resolver) ask(ctx context.Context, name string, qtype uint16) (*dns.Msg, error) {
	if len(r.servers) == 0 {
		return nil, errors.New("no name server is configured on this machine; set --dns-resolver")
	}
	q := new(dns.Msg).SetQuestion(dns.Fqdn(name), qtype)
	q.SetEdns0(packetSize, false)
	var why []error
	for _, server := range r.servers {
		m, err := r.exchange(ctx, q, server)
		switch {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case err != nil:
			why = append(why, fmt.Errorf("can’t reach %s to look up %s (%s)", server, name, cause(err)))
		case m.Rcode == dns.RcodeSuccess, m.Rcode == dns.RcodeNameError:
			return m, nil
		case m.Rcode == dns.RcodeServerFailure:
			why = append(why, fmt.Errorf("%s could not resolve %s (SERVFAIL): the zone's name servers don't respond, or its DNSSEC signatures are invalid", server, name))
		default:
			why = append(why, fmt.Errorf("%s refused to answer for %s (%s)", server, name, dns.RcodeToString[m.Rcode]))
		}
	}
	return nil, joined(why)
}

// exchange queries one server, over TCP if the response is too large for UDP.
func (r *Resolver) exchange(ctx context.Context, q *dns.Msg, server string) (*dns.Msg, error) {
	for _, network := range []string{"udp", "tcp"} {
		client := dns.Client{Net: network, Timeout: r.timeout}
		m, _, err := client.ExchangeContext(ctx, q, server)
		if err != nil {
			return nil, err
		}
		if len(m.Question) != 1 || !strings.EqualFold(m.Question[0].Name, q.Question[0].Name) || m.Question[0].Qtype != q.Question[0].Qtype {
			return nil, errors.New("the response is for a different query")
		}
		if !m.Truncated {
			return m, nil
		}
	}
	return nil, errors.New("the response is truncated, even over TCP")
}

func cause(err error) string {
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return "timeout"
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err.Error()
	}
	return err.Error()
}

// joined returns the reasons in one line.
func joined(why []error) error {
	return errors.New(slicesx.Join(why, "; ", error.Error))
}
