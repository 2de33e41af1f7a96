package nameserver

import (
	"encoding/hex"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The cookie is the example of RFC 9018, appendix A.1.
func TestCookies(t *testing.T) {
	const example = "2464c4abcf10c957010000005cf79f111f8130c3eee29480"
	made, from := time.Unix(1559731985, 0), netip.MustParseAddr("198.51.100.100")
	c := new(cookies)
	copy(c.key[:], unhex(t, "e5e973e5a6b2a43f48e7dc849e37bfcf"))

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(made))
		assert.Equal(t, example, hex.EncodeToString(c.make(unhex(t, "2464c4abcf10c957"), from)), "cookie of the RFC's example")
	})

	for name, tt := range map[string]struct {
		from  netip.Addr
		after time.Duration
		flip  int // index of the byte to change, or -1
		want  bool
	}{
		"immediately":                {from: from, flip: -1, want: true},
		"IPv4-mapped address":        {from: netip.MustParseAddr("::ffff:198.51.100.100"), flip: -1, want: true},
		"at the end of its lifetime": {from: from, after: cookieLife, flip: -1, want: true},
		"expired":                    {from: from, after: cookieLife + time.Second, flip: -1, want: false},
		"from the future":            {from: from, after: -cookieFuture - time.Second, flip: -1, want: false},
		"another address":            {from: from.Next(), flip: -1, want: false},
		"another client cookie":      {from: from, flip: 0, want: false},
		"another version":            {from: from, flip: 8, want: false},
		"wrong hash":                 {from: from, flip: 23, want: false},
	} {
		cookie := unhex(t, example)
		if tt.flip >= 0 {
			cookie[tt.flip] ^= 1
		}

		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(made.Add(tt.after)))
			assert.Equal(t, tt.want, c.valid(cookie, tt.from), "%s: whether the cookie is valid", name)
		})
	}
}

func unhex(t *testing.T, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	require.NoError(t, err)
	return b
}

// flood sends 2,000 queries, much faster than the limit allows, and counts the responses.
func flood(t *testing.T, s *Server, from string, cookie string) (full, truncated, dropped int) {
	t.Helper()
	for range 2000 {
		q := query("gw.example.org.", dns.TypeA)
		if cookie != "" {
			q.SetEdns0(1232, false)
			q.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: cookie}}
		}
		switch r := s.answer(t.Context(), q, netip.MustParseAddr(from), true); {
		case r == nil:
			dropped++
		case r.Truncated && len(r.Answer) == 0:
			truncated++
		default:
			full++
		}
	}
	return full, truncated, dropped
}

func TestResponsesPerNetworkAreLimited(t *testing.T) {
	synctest.Test(t, testResponsesPerNetworkAreLimited)
}

func testResponsesPerNetworkAreLimited(t *testing.T) {
	s := newServer(t, 10, testGateways(), testRegions())
	full, truncated, dropped := flood(t, s, "198.51.100.7", "")
	time.Sleep(300 * time.Millisecond)
	later, _, _ := flood(t, s, "198.51.100.200", "")
	assert.Equal(t, 10, full, "full responses to the first flood")
	assert.Equal(t, 3, later, "full responses in the same network 300 ms later")

	// Each limited query is randomly dropped or truncated, so both must occur in 2,000 queries.
	assert.NotZero(t, truncated, "truncated responses")
	assert.NotZero(t, dropped, "dropped queries")

	if r := ask(t, s, query("gw.example.org.", dns.TypeA), "203.0.113.7"); len(r.Answer) == 0 {
		t.Error("no response for another network")
	}
	r := s.answer(t.Context(), query("gw.example.org.", dns.TypeA), netip.MustParseAddr("198.51.100.9"), false)
	require.NotNil(t, r, "a query over TCP was dropped")
	assert.False(t, r.Truncated, "a response over TCP was truncated")

	// The server's cookie proves that the source address isn't forged.
	client := "0102030405060708"
	known := hex.EncodeToString(s.cookies.make(unhex(t, client), netip.MustParseAddr("198.51.100.7")))
	if full, _, _ := flood(t, s, "198.51.100.7", known); full != 2000 {
		t.Errorf("got %d responses with a valid cookie, want 2000", full)
	}
	if full, _, _ := flood(t, s, "198.51.100.7", client+strings.Repeat("00", 16)); full > 0 {
		t.Errorf("got %d responses with an invalid cookie, want none", full)
	}
}

func TestIPv6NetworksAndAllConnectionsAreLimited(t *testing.T) {
	if got := networkOf(netip.MustParseAddr("2001:db8:1:2ff::1")).String(); got != "2001:db8:1:200::/56" {
		t.Errorf("got the network %s", got)
	}
	l := newStreams(nil)
	for i := range maxConnections + 1 {
		if got := l.enter(networkOf(netip.AddrFrom4([4]byte{10, 0, byte(i), 1}))); got != (i < maxConnections) {
			t.Fatalf("connection %d is accepted: %t", i+1, got)
		}
	}
}
