package nameserver

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnswers(t *testing.T) {
	s := newServer(t, 0, testGateways(), testRegions())
	const soa = "SOA ap1.ns.gw.example.org. hostmaster.gw.example.org. 7 3600 600 604800 30"
	for name, tt := range map[string]struct {
		name   string
		qtype  uint16
		rcode  int
		answer string
		ns     string
	}{
		"owner's host":                       {name: "acme.docker.gw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeSuccess, answer: "A 192.0.2.1"},
		"mixed case":                         {name: "AcMe.dockeR.gw.eXample.org.", qtype: dns.TypeA, rcode: dns.RcodeSuccess, answer: "A 192.0.2.1"},
		"IPv6":                               {name: "acme.gateway.gw.example.org.", qtype: dns.TypeAAAA, rcode: dns.RcodeSuccess, answer: "AAAA 2001:db8::1"},
		"base domain":                        {name: "gw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeSuccess, answer: "A 192.0.2.1"},
		"pixel host":                         {name: "static.gw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeSuccess, answer: "A 192.0.2.1"},
		"type without records":               {name: "acme.docker.gw.example.org.", qtype: dns.TypeMX, rcode: dns.RcodeSuccess, ns: soa},
		"unknown owner":                      {name: "nobody.docker.gw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeNameError, ns: soa},
		"subdomain of an owner's host":       {name: "x.acme.docker.gw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeNameError, ns: soa},
		"parent of the owners' hosts":        {name: "docker.gw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeSuccess, ns: soa},
		"SOA":                                {name: "gw.example.org.", qtype: dns.TypeSOA, rcode: dns.RcodeSuccess, answer: soa},
		"DS":                                 {name: "gw.example.org.", qtype: dns.TypeDS, rcode: dns.RcodeSuccess, ns: soa},
		"CAA":                                {name: "gw.example.org.", qtype: dns.TypeCAA, rcode: dns.RcodeSuccess, answer: `CAA 0 issue "ca.example"`},
		"CAA of a host":                      {name: "acme.docker.gw.example.org.", qtype: dns.TypeCAA, rcode: dns.RcodeSuccess, ns: soa},
		"name server":                        {name: "us2.ns.gw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeSuccess, answer: "A 192.0.2.3"},
		"unknown name server":                {name: "us9.ns.gw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeNameError, ns: soa},
		"parent of the name servers":         {name: "ns.gw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeSuccess, ns: soa},
		"ANY":                                {name: "gw.example.org.", qtype: dns.TypeANY, rcode: dns.RcodeSuccess, answer: `HINFO "RFC8482" ""`},
		"ACME challenge":                     {name: "_acme-challenge.docker.gw.example.org.", qtype: dns.TypeTXT, rcode: dns.RcodeSuccess, answer: `TXT "a-digest"`},
		"ACME challenge, type A":             {name: "_acme-challenge.docker.gw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeSuccess, ns: soa},
		"no ACME challenge":                  {name: "_acme-challenge.gateway.gw.example.org.", qtype: dns.TypeTXT, rcode: dns.RcodeNameError, ns: soa},
		"ACME challenge, leader unreachable": {name: "_acme-challenge.unsure.gw.example.org.", qtype: dns.TypeTXT, rcode: dns.RcodeServerFailure},
		"another domain":                     {name: "example.org.", qtype: dns.TypeA, rcode: dns.RcodeRefused},
		"domain with the same ending":        {name: "evilgw.example.org.", qtype: dns.TypeA, rcode: dns.RcodeRefused},
		"dot inside a label":                 {name: `evil\.gw.example.org.`, qtype: dns.TypeA, rcode: dns.RcodeRefused},
		"root":                               {name: ".", qtype: dns.TypeNS, rcode: dns.RcodeRefused},
		"incremental zone transfer":          {name: "gw.example.org.", qtype: dns.TypeIXFR, rcode: dns.RcodeRefused},
		"name server, IPv6":                  {name: "us2.ns.gw.example.org.", qtype: dns.TypeAAAA, rcode: dns.RcodeSuccess, answer: "AAAA 2001:db8::3"},
		"NS of a host":                       {name: "static.gw.example.org.", qtype: dns.TypeNS, rcode: dns.RcodeSuccess, ns: soa},
		"zone transfer":                      {name: "gw.example.org.", qtype: dns.TypeAXFR, rcode: dns.RcodeRefused},
	} {
		t.Run(name, func(t *testing.T) {
			r := ask(t, s, query(tt.name, tt.qtype), "198.51.100.7")
			assert.Equal(t, tt.rcode, r.Rcode, "got %s, want %s", dns.RcodeToString[r.Rcode], dns.RcodeToString[tt.rcode])
			assert.Equal(t, tt.answer, summary(r.Answer), "answer section")
			assert.Equal(t, tt.ns, summary(r.Ns), "authority section")

			assert.False(t, r.RecursionAvailable, "RecursionAvailable flag")
			wantAuthoritative := tt.rcode == dns.RcodeSuccess || tt.rcode == dns.RcodeNameError
			assert.Equal(t, wantAuthoritative, r.Authoritative, "Authoritative flag")

			for _, rr := range r.Answer {
				ttl := map[uint16]uint32{dns.TypeA: 30, dns.TypeAAAA: 30, dns.TypeSOA: 30, dns.TypeCAA: 300, dns.TypeANY: 3600}[tt.qtype]
				if strings.Contains(tt.name, ".ns.") {
					ttl = 300
				}
				if rr.Header().Ttl != ttl {
					t.Errorf("got a TTL of %d, want %d", rr.Header().Ttl, ttl)
				}
				if rr.Header().Name != tt.name {
					t.Errorf("got a record of %s, want %s", rr.Header().Name, tt.name)
				}
			}
		})
	}
}

func TestNSResponseContainsAddresses(t *testing.T) {
	r := ask(t, newServer(t, 0, testGateways(), testRegions()), query("gw.example.org.", dns.TypeNS), "198.51.100.7")
	assert.Len(t, r.Answer, 4, "name servers")
	assert.Len(t, r.Extra, 7, "addresses of the name servers")
}

func TestNearestAvailableRegionIsReturned(t *testing.T) {
	s := newServer(t, 0, testGateways(), testRegions())
	without := func(region string) *Server {
		gateways := testGateways()
		for i := range gateways {
			gateways[i].Serves = gateways[i].Region != region
		}
		return newServer(t, 0, gateways, testRegions())
	}
	for name, tt := range map[string]struct {
		s            *Server
		from, subnet string
		want         string
	}{
		"resolver's address":         {s: s, from: "203.0.113.9", want: "192.0.2.4"},
		"client subnet":              {s: s, from: "198.51.100.9", subnet: "203.0.113.0/24", want: "192.0.2.4"},
		"IPv6 client subnet":         {s: s, from: "198.51.100.9", subnet: "2001:db8:f::/48", want: "192.0.2.4"},
		"empty client subnet":        {s: s, from: "203.0.113.9", subnet: "0.0.0.0/0", want: "192.0.2.4"},
		"unknown country":            {s: s, from: "192.0.2.99", want: "192.0.2.1"},
		"region set by the operator": {s: s, from: "10.1.0.1", want: "192.0.2.2 192.0.2.3"},
		"region with two gateways":   {s: s, from: "10.0.0.1", want: "192.0.2.2 192.0.2.3"},
		"nearest region unavailable": {s: without("ap"), from: "203.0.113.9", want: "192.0.2.1"},
	} {
		t.Run(name, func(t *testing.T) {
			q := query("gw.example.org.", dns.TypeA)
			var prefix netip.Prefix
			if tt.subnet != "" {
				prefix = netip.MustParsePrefix(tt.subnet)
				addSubnet(q, prefix)
			}
			r := ask(t, tt.s, q, tt.from)
			if len(r.Answer) != len(strings.Fields(tt.want)) {
				t.Fatalf("DNS answer has the wrong number of records: got %s, want %s", summary(r.Answer), tt.want)
			}
			for _, rr := range r.Answer {
				if !strings.Contains(tt.want, rr.(*dns.A).A.String()) {
					t.Errorf("DNS answer has an unexpected address: got %s, want %s", summary(r.Answer), tt.want)
				}
			}
			if tt.subnet == "" {
				return
			}
			for _, o := range r.IsEdns0().Option {
				if subnet, ok := o.(*dns.EDNS0_SUBNET); ok && int(subnet.SourceScope) == prefix.Bits() && int(subnet.SourceNetmask) == prefix.Bits() {
					return
				}
			}
			t.Errorf("the response has no matching client subnet: %v", r.IsEdns0())
		})
	}
}

func addSubnet(q *dns.Msg, p netip.Prefix) {
	family := uint16(1)
	if p.Addr().Is6() {
		family = 2
	}
	q.SetEdns0(4096, false)
	q.IsEdns0().Option = append(q.IsEdns0().Option, &dns.EDNS0_SUBNET{
		Code: dns.EDNS0SUBNET, Family: family, SourceNetmask: uint8(p.Bits()), Address: net.IP(p.Addr().AsSlice()),
	})
}

// Resolvers may cache a response with scope 0 for all clients (RFC 7871).
func TestResponseForAllClientsHasScopeZero(t *testing.T) {
	for name, s := range map[string]*Server{
		"no regions": newServer(t, 0, testGateways(), Regions{}), "another type": newServer(t, 0, testGateways(), testRegions()),
	} {
		qtype := dns.TypeA
		if name == "another type" {
			qtype = dns.TypeSOA
		}
		q := query("gw.example.org.", qtype)
		addSubnet(q, netip.MustParsePrefix("203.0.113.0/24"))
		r := ask(t, s, q, "198.51.100.9")
		subnet := r.IsEdns0().Option[0].(*dns.EDNS0_SUBNET)
		assert.Zero(t, subnet.SourceScope, "%s: scope of the client subnet", name)
		assert.EqualValues(t, 24, subnet.SourceNetmask, "%s: netmask of the client subnet", name)
	}
}

func TestAnswersFollowTheGateways(t *testing.T) {
	gateway := Gateway{Name: "EU_1.", Region: "eu", Serves: true, DNS: true, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}
	other := Gateway{Name: "us1", Region: "a", Serves: true, Addresses: []netip.Addr{netip.MustParseAddr("::ffff:192.0.2.2")}}
	s := newServer(t, 0, nil, Regions{})
	s.opts.Gateways = func() []Gateway { return []Gateway{gateway, other} }
	for i, step := range []struct {
		change func()
		want   string
	}{
		{func() {}, "A 192.0.2.1, NS eu-1.ns.gw.example.org."},
		{func() { gateway.Name = "e2" }, "A 192.0.2.1, NS e2.ns.gw.example.org."},
		{func() { other.DNS, other.Name = true, "E2" }, "A 192.0.2.1, NS e2.ns.gw.example.org."},
		{func() { other.Name = "us1" }, "A 192.0.2.1, NS e2.ns.gw.example.org., NS us1.ns.gw.example.org."},
		{func() { other.DNS = false }, "A 192.0.2.1, NS e2.ns.gw.example.org."},
		{func() { gateway.Serves = false }, "A 192.0.2.2, NS e2.ns.gw.example.org."},
		{func() { gateway.Serves = true }, "A 192.0.2.1, NS e2.ns.gw.example.org."},
		{func() { gateway.Region = "z" }, "A 192.0.2.2, NS e2.ns.gw.example.org."},
		{func() { other.Addresses = nil }, "A 192.0.2.1, NS e2.ns.gw.example.org."},
		{func() { gateway.Addresses = nil }, ""},
	} {
		step.change()
		s.refresh()
		a, ns := ask(t, s, query("gw.example.org.", dns.TypeA), "198.51.100.7"), ask(t, s, query("gw.example.org.", dns.TypeNS), "198.51.100.7")
		if got := summary(append(a.Answer, ns.Answer...)); got != step.want {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}

func TestRegionsWithoutAPlace(t *testing.T) {
	regions := testRegions()
	for here, want := range map[string]string{"eu": "eu us ap x y", "y": "y ap eu us x"} {
		if got := strings.Join(regions.order([]string{"y", "x", "ap", "us", "eu"}, "", here), " "); got != want {
			t.Errorf("an unknown country at %s: got %s, want %s", here, got, want)
		}
	}
	if got := strings.Join(regions.order([]string{"x", "y", "ap"}, "FR", "y"), " "); got != "ap y x" {
		t.Errorf("France at y: got %s, want ap y x", got)
	}
	s := newServer(t, 0, testGateways(), Regions{Countries: map[string]string{"FR": "ap"}})
	if got := summary(ask(t, s, query("gw.example.org.", dns.TypeA), "198.51.100.7").Answer); got != "A 192.0.2.4" {
		t.Errorf("with only countries: got %s, want A 192.0.2.4", got)
	}
}

func TestAllGatewaysAreReturnedIfNoneIsAvailable(t *testing.T) {
	gateways := testGateways()
	for i := range gateways {
		gateways[i].Serves = false
	}
	if r := ask(t, newServer(t, 0, gateways, testRegions()), query("gw.example.org.", dns.TypeA), "203.0.113.9"); summary(r.Answer) != "A 192.0.2.4" {
		t.Errorf("got %s, want A 192.0.2.4", summary(r.Answer))
	}
}

// A response with a hundred name servers is too large for UDP.
func TestResponseSizeIsLimited(t *testing.T) {
	var many []Gateway
	for i := range 100 {
		many = append(many, Gateway{
			Name: strings.Repeat("n", 40) + string(rune('a'+i/26)) + string(rune('a'+i%26)), Region: "eu", Serves: true, DNS: true,
			Addresses: []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})},
		})
	}
	s := newServer(t, 0, many, Regions{})
	for name, tt := range map[string]struct {
		edns uint16
		most int
	}{"no EDNS": {0, 512}, "512": {512, 512}, "below the minimum": {100, 512}, "1000": {1000, 1000}, "above maxUDP": {65535, maxUDP}} {
		t.Run(name, func(t *testing.T) {
			q := query("gw.example.org.", dns.TypeNS)
			if tt.edns > 0 {
				q.SetEdns0(tt.edns, false)
			}
			r := ask(t, s, q, "198.51.100.9")
			packed, err := r.Pack()
			require.NoError(t, err)
			assert.LessOrEqual(t, len(packed), tt.most, "response size in bytes")
			assert.True(t, r.Truncated, "Truncated flag")
		})
	}

	r := s.answer(t.Context(), query("gw.example.org.", dns.TypeNS), netip.MustParseAddr("198.51.100.9"), false)
	assert.False(t, r.Truncated, "the response over TCP is truncated")
	assert.Len(t, r.Answer, 100, "name servers over TCP")

	r = ask(t, s, query("gw.example.org.", dns.TypeA), "198.51.100.9")
	assert.False(t, r.Truncated, "the response with addresses is truncated")
	assert.Len(t, r.Answer, maxAddresses, "addresses")
}

func TestErrorCodesOfInvalidQueries(t *testing.T) {
	s := newServer(t, 0, testGateways(), testRegions())
	change := func(f func(*dns.Msg)) *dns.Msg {
		q := query("gw.example.org.", dns.TypeA)
		q.SetEdns0(1232, true)
		f(q)
		return q
	}
	option := func(o dns.EDNS0) *dns.Msg {
		return change(func(q *dns.Msg) { q.IsEdns0().Option = []dns.EDNS0{o} })
	}
	for name, tt := range map[string]struct {
		q     *dns.Msg
		rcode int
	}{
		"newer EDNS version":         {change(func(q *dns.Msg) { q.IsEdns0().SetVersion(1) }), dns.RcodeBadVers},
		"update":                     {change(func(q *dns.Msg) { q.Opcode = dns.OpcodeUpdate }), dns.RcodeNotImplemented},
		"no question":                {change(func(q *dns.Msg) { q.Question = nil }), dns.RcodeFormatError},
		"two questions":              {change(func(q *dns.Msg) { q.Question = append(q.Question, q.Question[0]) }), dns.RcodeFormatError},
		"two OPT records":            {change(func(q *dns.Msg) { q.Extra = append(q.Extra, q.Extra[0]) }), dns.RcodeFormatError},
		"another class":              {change(func(q *dns.Msg) { q.Question[0].Qclass = dns.ClassCHAOS }), dns.RcodeRefused},
		"cookie of 7 bytes":          {option(&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "01020304050607"}), dns.RcodeFormatError},
		"cookie of 9 bytes":          {option(&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "010203040506070809"}), dns.RcodeFormatError},
		"client subnet with a scope": {option(&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, SourceScope: 24, Address: net.IPv4(192, 0, 2, 0)}), dns.RcodeFormatError},
		"cookie of 41 bytes":         {option(&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: strings.Repeat("01", 41)}), dns.RcodeFormatError},
		"client subnet of 33 bits":   {option(&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 33, Address: net.IPv4(192, 0, 2, 0)}), dns.RcodeFormatError},
		"unknown option":             {option(&dns.EDNS0_LOCAL{Code: 65001, Data: []byte("x")}), dns.RcodeSuccess},
	} {
		t.Run(name, func(t *testing.T) {
			r := ask(t, s, tt.q, "198.51.100.9")
			assert.Equal(t, tt.rcode, r.Rcode, "want %s, got:\n%s", dns.RcodeToString[tt.rcode], r)
			require.NotNil(t, r.IsEdns0(), "EDNS record of the response")
			assert.True(t, r.IsEdns0().Do(), "the response must repeat the DO bit")
		})
	}
	q := option(&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0102030405060708"})
	q.Question = nil
	r := ask(t, s, q, "198.51.100.9")
	cookie := r.IsEdns0().Option[0].(*dns.EDNS0_COOKIE).Cookie
	assert.Equal(t, dns.RcodeSuccess, r.Rcode, "response code of a request for a cookie")
	assert.True(t, s.cookies.valid(unhex(t, cookie), netip.MustParseAddr("198.51.100.9")), "the returned cookie %s is invalid", cookie)
}
