package nameserver

import (
	"context"
	"encoding/hex"
	"math/rand/v2"
	"net/netip"
	"strings"

	"github.com/miekg/dns"
)

// maxUDP is the maximum size of UDP responses in bytes. Larger ones may be fragmented (DNS flag day
// 2020).
const maxUDP = 1232

// answer returns the response to a query, or nil to send none.
func (s *Server) answer(ctx context.Context, q *dns.Msg, from netip.Addr, udp bool) *dns.Msg {
	r := new(dns.Msg)
	r.SetReply(q)
	e, ok := s.readEDNS(q, from)
	switch {
	case !ok:
		r.Rcode = dns.RcodeFormatError
	case e.asked && e.version != 0: // RFC 6891, section 6.1.3
		r.Rcode = dns.RcodeBadVers
	case q.Opcode != dns.OpcodeQuery:
		r.Rcode = dns.RcodeNotImplemented
	case len(q.Question) == 0 && e.cookie != nil: // the client only requests a cookie (RFC 7873, section 5.4)
	case len(q.Question) != 1:
		r.Rcode = dns.RcodeFormatError
	default:
		s.resolve(ctx, r, q.Question[0], &e)
	}
	size := dns.MaxMsgSize
	if udp {
		size = e.size
		if !e.known && !s.limit.allow(from) {
			s.count("limited")
			if rand.IntN(2) == 0 {
				return nil
			}
			// Truncate the limited responses that aren't dropped. The client then retries over TCP, where addresses can't be
			// forged, so a real resolver in a victim's network still gets its response.
			r.Answer, r.Ns, r.Extra, r.Truncated = nil, nil, nil, true
		}
	}
	s.writeEDNS(r, &e, from)
	r.Truncate(size)
	r.Compress = true // Truncate disables it again if it isn't needed
	return r
}

// resolve answers one question.
func (s *Server) resolve(ctx context.Context, r *dns.Msg, q dns.Question, e *edns) {
	name := strings.ToLower(q.Name)
	below, ours := strings.CutSuffix(name, *s.zone.Load())
	ours = ours && (below == "" || strings.HasSuffix(below, ".") && !strings.HasSuffix(below, `\.`))
	if !ours || q.Qclass != dns.ClassINET || q.Qtype == dns.TypeAXFR || q.Qtype == dns.TypeIXFR {
		r.Rcode = dns.RcodeRefused
		s.count("refused")
		return
	}
	p := s.plan.Load()
	f, err := s.look(ctx, p, strings.TrimSuffix(below, "."))
	if err != nil {
		r.Rcode = dns.RcodeServerFailure // so that the resolver asks another name server
		s.count("failed")
		return
	}
	r.Authoritative = true
	if f.exists {
		country := ""
		if p.regional && f.gateways && (q.Qtype == dns.TypeA || q.Qtype == dns.TypeAAAA) {
			country = s.opts.Country(e.client)
			e.scope = e.subnet != nil
		}
		r.Answer, r.Extra = s.records(f, p, q.Qtype, q.Name, country)
	}
	switch {
	case len(r.Answer) > 0:
		s.count("answered")
		return
	case f.exists:
		s.count("nodata")
	default:
		r.Rcode = dns.RcodeNameError
		s.count("nxdomain")
	}
	r.Ns = []dns.RR{s.soa(p, *s.zone.Load())}
}

// edns has the data of a query's OPT record (RFC 6891).
type edns struct {
	asked   bool // the query has an OPT record
	version uint8
	secure  bool // DO (RFC 3225)
	size    int  // maximum size of a UDP response

	cookie []byte // may be nil
	known  bool   // the cookie is valid

	subnet *dns.EDNS0_SUBNET // RFC 7871; may be nil
	client netip.Addr        // determines the country
	scope  bool              // the response depends on the query's client subnet
}

// readEDNS reads the OPT record, and returns false if it is malformed.
func (s *Server) readEDNS(q *dns.Msg, from netip.Addr) (e edns, ok bool) {
	e = edns{size: dns.MinMsgSize, client: from}
	for _, rr := range q.Extra {
		opt, is := rr.(*dns.OPT)
		if !is {
			continue
		}
		if e.asked {
			return e, false
		}
		e.asked, e.version, e.secure = true, opt.Version(), opt.Do()
		e.size = min(max(int(opt.UDPSize()), dns.MinMsgSize), maxUDP)
		for _, option := range opt.Option {
			switch o := option.(type) {
			case *dns.EDNS0_COOKIE:
				cookie, err := hex.DecodeString(o.Cookie)
				if n := len(cookie); err != nil || n != clientCookie && (n < clientCookie+8 || n > clientCookie+32) {
					return e, false
				}
				e.cookie, e.known = cookie, s.cookies.valid(cookie, from)
			case *dns.EDNS0_SUBNET:
				address, valid := netip.AddrFromSlice(o.Address)
				if address = address.Unmap(); !valid || o.SourceScope != 0 || int(o.SourceNetmask) > address.BitLen() {
					return e, false
				}
				e.subnet = o
				if o.SourceNetmask > 0 { // with 0, the client asks not to use its address
					e.client = address
				}
			}
		}
	}
	return e, true
}

// writeEDNS adds an OPT record to the response if the query had one.
func (s *Server) writeEDNS(r *dns.Msg, e *edns, from netip.Addr) {
	if !e.asked {
		return
	}
	opt := &dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT}}
	opt.SetUDPSize(maxUDP)
	opt.SetDo(e.secure)
	if e.cookie != nil {
		opt.Option = append(opt.Option, &dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: hex.EncodeToString(s.cookies.make(e.cookie, from))})
	}
	if e.subnet != nil {
		subnet := *e.subnet
		if e.scope {
			subnet.SourceScope = subnet.SourceNetmask
		}
		opt.Option = append(opt.Option, &subnet)
	}
	r.Extra = append(r.Extra, opt)
}

// Labels that are not used by owners' hosts.
const (
	challengeLabel = "_acme-challenge." // RFC 8555, section 8.4
	serversLabel   = "ns"
)

// maxAddresses is the maximum number of gateways in a response. More wouldn't help clients.
const maxAddresses = 8

// Other times to live, in seconds.
const (
	serversTTL = 300
	anyTTL     = 3600
)

// found has the records of a name.
type found struct {
	exists   bool // also true for a name that has no records, but has names below it (RFC 8020)
	apex     bool
	gateways bool       // the name has the gateways' addresses
	server   *addresses // of one name server, or nil
	text     []string
}

// look finds the records of a name. The parameter "below" is that name in lower case, without the base domain and the dot before
// it, and is empty for the base domain itself.
func (s *Server) look(ctx context.Context, p *plan, below string) (found, error) {
	host := strings.TrimSuffix(*s.zone.Load(), ".")
	if below != "" {
		host = below + "." + host
	}
	if rest, ok := strings.CutPrefix(host, challengeLabel); ok {
		if s.opts.Challenges == nil {
			return found{}, nil
		}
		// Look up the challenge for every query type. Resolvers that first ask for a type other than TXT (RFC 9156) would
		// otherwise conclude that the name doesn't exist.
		ctx, cancel := context.WithTimeout(ctx, answerTime)
		defer cancel()
		text, err := s.opts.Challenges(ctx, rest)
		return found{exists: len(text) > 0, text: text}, err
	}
	if below == serversLabel {
		return found{exists: len(p.servers) > 0}, nil
	}
	if name, ok := strings.CutSuffix(below, "."+serversLabel); ok {
		for i := range p.servers {
			if p.servers[i].label == name {
				return found{exists: true, server: &p.servers[i].addresses}, nil
			}
		}
		return found{}, nil
	}
	if s.opts.Serves(host) || below == "" {
		return found{exists: true, apex: below == "", gateways: true}, nil
	}
	return found{exists: s.opts.Parent(host)}, nil
}

// records returns a name's records of a type. name is spelled as in the query, because resolvers
// compare its case.
func (s *Server) records(f found, p *plan, qtype uint16, name, country string) (answer, extra []dns.RR) {
	switch {
	case qtype == dns.TypeANY: // RFC 8482, section 4.2
		return []dns.RR{&dns.HINFO{Hdr: header(name, dns.TypeHINFO, anyTTL), Cpu: "RFC8482"}}, nil
	case (qtype == dns.TypeA || qtype == dns.TypeAAAA) && f.server != nil:
		return hosts(name, qtype, serversTTL, *f.server), nil
	case (qtype == dns.TypeA || qtype == dns.TypeAAAA) && f.gateways:
		return hosts(name, qtype, s.ttl, p.nearest(country)), nil
	case qtype == dns.TypeTXT:
		for _, text := range f.text {
			answer = append(answer, &dns.TXT{Hdr: header(name, dns.TypeTXT, 0), Txt: []string{text}})
		}
	case !f.apex:
	case qtype == dns.TypeSOA:
		return []dns.RR{s.soa(p, name)}, nil
	case qtype == dns.TypeNS:
		for _, server := range p.servers {
			target := server.label + "." + serversLabel + "." + *s.zone.Load()
			answer = append(answer, &dns.NS{Hdr: header(name, dns.TypeNS, serversTTL), Ns: target})
			extra = append(extra, hosts(target, dns.TypeA, serversTTL, server.addresses)...)
			extra = append(extra, hosts(target, dns.TypeAAAA, serversTTL, server.addresses)...)
		}
	case qtype == dns.TypeCAA: // RFC 8659
		for _, issuer := range s.opts.CAA {
			answer = append(answer, &dns.CAA{Hdr: header(name, dns.TypeCAA, serversTTL), Tag: "issue", Value: issuer})
		}
	}
	return answer, extra
}

// soa returns the zone's SOA record. There are no zone transfers, so its serial number only shows the version of this node's
// catalog. Its last number is how long resolvers cache that a name doesn't exist (RFC 2308, section 5).
func (s *Server) soa(p *plan, name string) *dns.SOA {
	primary := *s.zone.Load()
	if len(p.servers) > 0 {
		primary = p.servers[0].label + "." + serversLabel + "." + *s.zone.Load()
	}
	return &dns.SOA{
		Hdr: header(name, dns.TypeSOA, s.ttl), Ns: primary, Mbox: "hostmaster." + *s.zone.Load(), Serial: s.opts.Serial(),
		Refresh: 3600, Retry: 600, Expire: 7 * 24 * 3600, Minttl: s.ttl,
	}
}

func header(name string, rrtype uint16, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttl}
}

// hosts returns address records in a random rotation, to distribute the clients.
func hosts(name string, qtype uint16, ttl uint32, a addresses) []dns.RR {
	list := a.four
	if qtype == dns.TypeAAAA {
		list = a.six
	}
	if len(list) == 0 {
		return nil
	}
	begin := rand.IntN(len(list))
	records := make([]dns.RR, 0, min(len(list), maxAddresses))
	for i := range min(len(list), maxAddresses) {
		records = append(records, host(name, qtype, ttl, list[(begin+i)%len(list)]))
	}
	return records
}

func host(name string, qtype uint16, ttl uint32, address netip.Addr) dns.RR {
	if qtype == dns.TypeA {
		return &dns.A{Hdr: header(name, qtype, ttl), A: address.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(name, qtype, ttl), AAAA: address.AsSlice()}
}
