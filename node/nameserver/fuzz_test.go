package nameserver

import (
	"math"
	"net/netip"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// FuzzQuery checks that the server can answer every message that it can parse.
func FuzzQuery(f *testing.F) {
	for _, name := range []string{".", "gw.example.org.", "acme.docker.gw.example.org.", `\000\.gw.example.org.`, "eu1.ns.gw.example.org."} {
		for _, qtype := range []uint16{dns.TypeA, dns.TypeNS, dns.TypeANY, dns.TypeTXT} {
			q := query(name, qtype)
			add := func() {
				b, err := q.Pack()
				require.NoError(f, err)
				f.Add(b)
			}
			add()
			addSubnet(q, netip.MustParsePrefix("203.0.113.0/24"))
			q.IsEdns0().Option = append(q.IsEdns0().Option, &dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0102030405060708"})
			add()
		}
	}
	s := newServer(f, 0, testGateways(), testRegions())
	from := netip.MustParseAddr("198.51.100.7")
	f.Fuzz(func(t *testing.T, packet []byte) {
		q := new(dns.Msg)
		if q.Unpack(packet) != nil {
			return
		}
		r := s.answer(t.Context(), q, from, true)
		b, err := r.Pack()
		if err != nil {
			t.Fatalf("cannot pack the response: %v\n%s", err, r)
		}
		if len(b) > maxUDP {
			t.Errorf("got %d bytes, want at most %d", len(b), maxUDP)
		}
		back := new(dns.Msg)
		require.NoError(t, back.Unpack(b), "unpacking the response")
		assert.True(t, back.Response, "Response flag of:\n%s", back)
		assert.Equal(t, q.Id, back.Id, "ID of the response")
	})
}

// FuzzParsePlace checks that every accepted place has a valid distance to others, by which regions are
// sorted.
func FuzzParsePlace(f *testing.F) {
	for _, text := range []string{"DE", "xk", "50.1:8.7", "-90:180", "NaN:0", "inf:1", "0x1p3:1_0", "1:2:3", ":"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := ParsePlace(text)
		if err != nil {
			return
		}
		for _, o := range []Place{{}, {90, 0}, {-90, 180}, places()["NZ"], p} {
			d := p.distance(o)
			assert.GreaterOrEqual(t, d, 0.0, "distance from %q to %v", text, o)
			assert.LessOrEqual(t, d, math.Pi, "distance from %q to %v", text, o)
			assert.Equal(t, o.distance(p), d, "the distance between %q and %v must be the same both ways", text, o)
		}
	})
}
