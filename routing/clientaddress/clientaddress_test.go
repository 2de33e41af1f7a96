package clientaddress

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestResolve(t *testing.T) {
	proxies := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("fd00::/8"), netip.MustParsePrefix("::ffff:192.0.2.0/120")}
	tests := map[string]struct {
		peer     string
		host     string
		headers  [][2]string
		addr     string // "": unknown
		wantHost string
		secure   bool
	}{
		"without a proxy the peer is the client": {
			peer: "203.0.113.9:4711", addr: "203.0.113.9", wantHost: "dl.acme.com",
		},
		"headers of an untrusted peer are ignored": {
			peer:    "203.0.113.9:4711",
			headers: [][2]string{{"X-Forwarded-For", "198.51.100.1"}, {"Forwarded", "for=198.51.100.1;host=evil.example;proto=https"}, {"X-Forwarded-Host", "evil.example"}, {"X-Forwarded-Proto", "https"}},
			addr:    "203.0.113.9", wantHost: "dl.acme.com",
		},
		"a trusted proxy names the client": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"X-Forwarded-For", "198.51.100.1"}, {"X-Forwarded-Host", "Files.Acme.com:443"}, {"X-Forwarded-Proto", "https"}},
			addr:    "198.51.100.1", wantHost: "files.acme.com", secure: true,
		},
		"the right-most untrusted hop is the client": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"X-Forwarded-For", "6.6.6.6, 198.51.100.1, 10.0.0.7"}},
			addr:    "198.51.100.1", wantHost: "dl.acme.com",
		},
		"several headers are one list": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"X-Forwarded-For", "6.6.6.6"}, {"X-Forwarded-For", "198.51.100.1"}, {"X-Forwarded-For", "10.0.0.7"}},
			addr:    "198.51.100.1", wantHost: "dl.acme.com",
		},
		"if all hops are trusted, the left-most is the client": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"X-Forwarded-For", "10.0.0.9, 10.0.0.7"}},
			addr:    "10.0.0.9", wantHost: "dl.acme.com",
		},
		"the client is unknown behind an unknown hop": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"X-Forwarded-For", "198.51.100.1, unknown"}},
			addr:    "", wantHost: "dl.acme.com",
		},
		"ports and brackets are dropped": {
			peer:    "[fd00::1]:80",
			headers: [][2]string{{"X-Forwarded-For", "[2001:db8::5]:9000"}},
			addr:    "2001:db8::5", wantHost: "dl.acme.com",
		},
		"an IPv4-mapped peer is IPv4": {
			peer: "[::ffff:203.0.113.9]:80", addr: "203.0.113.9", wantHost: "dl.acme.com",
		},
		"an IPv4-mapped trusted prefix includes IPv4 peers": {
			peer:    "192.0.2.77:80",
			headers: [][2]string{{"X-Forwarded-For", "198.51.100.1"}},
			addr:    "198.51.100.1", wantHost: "dl.acme.com",
		},
		"the host comes from the outermost trusted proxy": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"X-Forwarded-For", "198.51.100.1, 10.0.0.7"}, {"X-Forwarded-Host", "evil.example, files.acme.com, inner.local"}},
			addr:    "198.51.100.1", wantHost: "files.acme.com",
		},
		"a single X-Forwarded-Host is used for several hops": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"X-Forwarded-For", "198.51.100.1, 10.0.0.7"}, {"X-Forwarded-Host", "files.acme.com"}},
			addr:    "198.51.100.1", wantHost: "files.acme.com",
		},
		"Forwarded is used if X-Forwarded-For is missing": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"Forwarded", `for="[2001:db8:cafe::17]:4711";host=files.acme.com;proto=https`}},
			addr:    "2001:db8:cafe::17", wantHost: "files.acme.com", secure: true,
		},
		"Forwarded elements left of the client are ignored": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"Forwarded", "for=6.6.6.6;host=evil.example, for=198.51.100.1;host=files.acme.com, for=10.0.0.7;host=inner.local"}},
			addr:    "198.51.100.1", wantHost: "files.acme.com",
		},
		"an obfuscated identifier is unknown": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"Forwarded", "for=_hidden, for=_SEVKISEK"}},
			addr:    "", wantHost: "dl.acme.com",
		},
		"the client is unknown if Forwarded is malformed": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"Forwarded", `for=198.51.100.1, for="`}},
			addr:    "", wantHost: "dl.acme.com",
		},
		"X-Forwarded-Host alone is used from a trusted proxy": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"X-Forwarded-Host", "files.acme.com"}},
			addr:    "10.0.0.1", wantHost: "files.acme.com",
		},
		"an empty X-Forwarded-For hides the client": {
			peer:    "10.0.0.1:80",
			headers: [][2]string{{"X-Forwarded-For", ""}},
			addr:    "", wantHost: "dl.acme.com",
		},
		"a peer without an address is unknown": {peer: "@", addr: "", wantHost: "dl.acme.com"},
		"a peer without a port":                {peer: "::ffff:203.0.113.9", addr: "203.0.113.9", wantHost: "dl.acme.com"},
		"brackets without a port":              {peer: "10.0.0.1:80", headers: [][2]string{{"X-Forwarded-For", "[2001:db8::5]"}}, addr: "2001:db8::5", wantHost: "dl.acme.com"},
		"a mapped hop":                         {peer: "10.0.0.1:80", headers: [][2]string{{"X-Forwarded-For", "::ffff:198.51.100.1"}}, addr: "198.51.100.1", wantHost: "dl.acme.com"},
		"a proxy with a zone":                  {peer: "[fd00::1%eth0]:80", headers: [][2]string{{"X-Forwarded-For", "2001:db8::5%eth0"}}, addr: "2001:db8::5", wantHost: "dl.acme.com"},
		"X-Forwarded-For takes precedence over Forwarded": {
			peer: "10.0.0.1:80", headers: [][2]string{{"X-Forwarded-For", "198.51.100.1"}, {"Forwarded", "for=198.51.100.2;host=other.example;proto=https"}},
			addr: "198.51.100.1", wantHost: "dl.acme.com",
		},
		"the scheme comes from the outermost trusted proxy": {
			peer: "10.0.0.1:80", headers: [][2]string{{"X-Forwarded-For", "198.51.100.1, 10.0.0.7"}, {"X-Forwarded-Proto", "http, HTTPS, , http"}},
			addr: "198.51.100.1", wantHost: "dl.acme.com", secure: true,
		},
		"an invalid host is empty": {peer: "203.0.113.9:1", host: "a b", addr: "203.0.113.9", wantHost: ""},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			r.RemoteAddr, r.Host = tt.peer, "dl.acme.com"
			if tt.host != "" {
				r.Host = tt.host
			}
			for _, h := range tt.headers {
				r.Header.Add(h[0], h[1])
			}
			got := New(proxies).Resolve(r)
			addr := ""
			if got.Addr.IsValid() {
				addr = got.Addr.String()
			}
			assert.Equal(t, tt.addr, addr, "Addr")
			assert.Equal(t, tt.wantHost, got.Host, "Host")
			assert.Equal(t, tt.secure, got.Secure, "Secure")
		})
	}
}

func TestPlainClientsOfAProxyThatUsesTLSAreNotSecure(t *testing.T) {
	for header, value := range map[string]string{"X-Forwarded-Proto": "http", "Forwarded": "for=198.51.100.1;proto=http"} {
		r := httptest.NewRequest(http.MethodGet, "https://dl.acme.com/", nil)
		r.RemoteAddr = "10.0.0.1:80"
		r.Header.Set(header, value)
		if New([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}).Resolve(r).Secure {
			t.Errorf("secure with %s: %s", header, value)
		}
	}
}

func TestLongForwardedForIsReadFromTheRight(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.RemoteAddr = "10.0.0.1:80"
	r.Header.Set("X-Forwarded-For", strings.Repeat("6.6.6.6, ", 100_000)+"198.51.100.1")
	got := New([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}).Resolve(r)
	if got.Addr.String() != "198.51.100.1" {
		t.Errorf("got %s, want 198.51.100.1", got.Addr)
	}
}

func TestHost(t *testing.T) {
	tests := map[string]string{
		"acme.gateway.example":         "acme.gateway.example",
		"ACME.Gateway.Example:8080":    "acme.gateway.example",
		"acme.example.":                "acme.example",
		"acme.example.:443":            "acme.example",
		"acme.example:":                "acme.example",
		"localhost":                    "localhost",
		"127.0.0.1:80":                 "127.0.0.1",
		"[::1]:80":                     "::1",
		"[2001:DB8::1]":                "2001:db8::1",
		"_acme.example":                "_acme.example",
		"a-z.Z09.example":              "a-z.z09.example",
		"":                             "",
		".":                            "",
		".example":                     "",
		"a..b":                         "",
		"a b":                          "",
		"a/b":                          "",
		"acme.example:80x":             "",
		"acme.example:123456":          "",
		"[::1":                         "",
		"[]":                           "",
		"[::1]x":                       "",
		"[evil.example]":               "",
		"ex\u00e4mple.com":             "",
		"a\x00b":                       "",
		strings.Repeat("a.", 130):      "",
		"user@acme.example":            "",
		"acme.example:80:80":           "",
		strings.Repeat("a", 253):       strings.Repeat("a", 253),
		strings.Repeat("a", 254):       "",
		strings.Repeat("a", 253) + ".": strings.Repeat("a", 253),
	}
	for in, want := range tests {
		if got := Host(in); got != want {
			t.Errorf("Host(%.60q) = %q, want %q", in, got, want)
		}
	}
	if n := testing.AllocsPerRun(100, func() { Host("acme.gateway.example:8080") }); n != 0 {
		t.Errorf("Host allocates %v times for a normalized name, want none", n)
	}
}

func TestParseForwarded(t *testing.T) {
	// Examples of RFC 7239 section 4, and mistakes of real proxies.
	tests := map[string]struct {
		values []string
		want   []Element
		bad    bool
	}{
		"an obfuscated name":              {values: []string{`for="_gazonk"`}, want: []Element{{}}},
		"a quoted IPv6 address with port": {values: []string{`For="[2001:db8:cafe::17]:4711"`}, want: []Element{{For: netip.MustParseAddr("2001:db8:cafe::17")}}},
		"several parameters":              {values: []string{"for=192.0.2.60;proto=http;by=203.0.113.43"}, want: []Element{{For: netip.MustParseAddr("192.0.2.60"), Proto: "http"}}},
		"several elements": {
			values: []string{"for=192.0.2.43, for=198.51.100.17"},
			want:   []Element{{For: netip.MustParseAddr("192.0.2.43")}, {For: netip.MustParseAddr("198.51.100.17")}},
		},
		"several headers": {
			values: []string{"for=192.0.2.43", "for=198.51.100.17"},
			want:   []Element{{For: netip.MustParseAddr("192.0.2.43")}, {For: netip.MustParseAddr("198.51.100.17")}},
		},
		"an escaped quote":                     {values: []string{`host="a\"b"`}, want: []Element{{Host: `a"b`}}},
		"unknown parameters":                   {values: []string{"secret=x;for=192.0.2.1"}, want: []Element{{For: netip.MustParseAddr("192.0.2.1")}}},
		"empty pairs and elements":             {values: []string{", ;for=192.0.2.1;, ,"}, want: []Element{{For: netip.MustParseAddr("192.0.2.1")}}},
		"unquoted ports, sent by some proxies": {values: []string{"for=192.0.2.1:80;host=a.example:443"}, want: []Element{{For: netip.MustParseAddr("192.0.2.1"), Host: "a.example:443"}}},
		"no closing quote":                     {values: []string{`for="192.0.2.1`}, bad: true},
		"a quote that ends with an escape":     {values: []string{`for="192.0.2.1\`}, bad: true},
		"no value":                             {values: []string{"for="}, bad: true},
		"no name":                              {values: []string{"=x"}, bad: true},
		"no equals sign":                       {values: []string{"for"}, bad: true},
		"a parameter given twice":              {values: []string{"for=192.0.2.1;for=192.0.2.2"}, bad: true},
		"a space between elements":             {values: []string{"for=192.0.2.1 for=192.0.2.2"}, bad: true},
		"empty":                                {values: []string{"", " , "}, bad: true},
		"too many elements":                    {values: []string{strings.Repeat("for=192.0.2.1,", 65)}, bad: true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			got, err := ParseForwarded(tt.values)
			if (err != nil) != tt.bad {
				t.Fatalf("got error %v, want an error: %v", err, tt.bad)
			}
			if len(got) != len(tt.want) && !tt.bad {
				t.Fatalf("the parsed Forwarded header has the wrong number of elements: got %v, want %v", got, tt.want)
			}
			for i := range tt.want {
				if got[i] != tt.want[i] {
					t.Errorf("element %d: got %v, want %v", i, got[i], tt.want[i])
				}
			}
		})
	}
}

func FuzzParseForwarded(f *testing.F) {
	for _, s := range []string{`for="[2001:db8:cafe::17]:4711";host=a;proto=https, for=unknown`, `for="\`, "for=1.2.3.4;;,,", "a=b c=d"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		elements, err := ParseForwarded([]string{s})
		if err == nil {
			assert.NotEmpty(t, elements, "elements of %q", s)
			assert.LessOrEqual(t, len(elements), maxForwarded, "number of elements of %q", s)
		}

		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr = "10.0.0.1:80"
		for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host"} {
			r.Header[name] = []string{s}
		}
		trusting := New([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")})
		trusting.Resolve(r)
		delete(r.Header, "X-Forwarded-For")
		trusting.Resolve(r)
	})
}

func FuzzHost(f *testing.F) {
	for _, s := range []string{"acme.example:80", "[::1]:80", "A.B.", "a..b", ":", "[", "[::1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		got := Host(s)
		if got == "" {
			return
		}

		assert.False(t, strings.ContainsAny(got, " /?#@[]\r\n\t"), "Host(%q) = %q, which has an invalid character", s, got)
		assert.Equal(t, strings.ToLower(got), got, "Host(%q) must be in lower case", s)
		assert.LessOrEqual(t, len(got), maxHost, "length of Host(%q)", s)

		if !strings.Contains(got, ":") && Host(got) != got {
			t.Errorf("Host(%q) = %q, want no change", got, Host(got))
		}
	})
}

func TestNetwork(t *testing.T) {
	for addr, want := range map[string]string{"192.0.2.7": "192.0.2.7/32", "::ffff:192.0.2.7": "192.0.2.7/32", "2001:db8:1:2:3::4%eth0": "2001:db8:1:2::/64"} {
		if got := Network(netip.MustParseAddr(addr)).String(); got != want {
			t.Errorf("Network(%s) = %s, want %s", addr, got, want)
		}
	}
}

func TestForwarded(t *testing.T) {
	for name := range strings.FieldsSeq("X-Forwarded-For X-Forwarded-Proto X-Forwarded-Host X-Real-Ip Forwarded Via Accept") {
		if got := Forwarded(&http.Request{Header: http.Header{name: {"x"}}}); got != (name != "Accept") {
			t.Errorf("with %s: got %v", name, got)
		}
	}
}
