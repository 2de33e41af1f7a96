package nameserver

import (
	"math"
	"net/netip"
	"testing"

	"github.com/miekg/dns"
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
		if err := back.Unpack(b); err != nil || !back.Response || back.Id != q.Id {
			t.Errorf("got an invalid response: %v\n%s", err, back)
		}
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
			if d := p.distance(o); !(d >= 0 && d <= math.Pi) || d != o.distance(p) {
				t.Errorf("%q: got distance %v to %v", text, d, o)
			}
		}
	})
}
