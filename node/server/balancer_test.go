package server

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"testing"

	"github.com/pires/go-proxyproto"
	"github.com/stretchr/testify/require"
)

func TestProxyProtocolIsTrustedFromBalancersOnly(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) })
	v2, err := proxyproto.HeaderProxyFromAddrs(2, &net.TCPAddr{IP: net.ParseIP("2001:db8::7"), Port: 4711}, &net.TCPAddr{IP: net.ParseIP("2001:db8::1"), Port: 443}).Format()
	require.NoError(t, err)
	const v1 = "PROXY TCP4 203.0.113.7 192.0.2.1 4711 443\r\n"
	unspec := "\r\n\r\n\x00\r\nQUIT\n\x21\x00\x00"
	here, elsewhere := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	tests := map[string]struct {
		balancers []netip.Prefix
		header    string
		want      string // the client's address; "self": the connection's own; "": rejected
	}{
		"version 1":                       {here, v1, "203.0.113.7:4711"},
		"version 2":                       {here, string(v2), "[2001:db8::7]:4711"},
		"version 1, unknown client":       {here, "PROXY UNKNOWN\r\n", "self"},
		"version 2, unknown client":       {here, unspec + "\x00", "self"},
		"version 2, with an extension":    {here, unspec + "\x04\x04\x00\x01\x00", "self"},
		"no header from a balancer":       {here, "", ""},
		"header from another address":     {elsewhere, v1, ""},
		"no header from another address":  {elsewhere, "", "self"},
		"header, no balancers configured": {nil, v1, ""},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			s := start(t, Options{Name: "gateway", Handler: handler, Balancers: tt.balancers})
			conn := dial(t, s)
			write(t, conn, tt.header+"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
			got := ""
			if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err == nil && resp.StatusCode == http.StatusOK {
				body, _ := io.ReadAll(resp.Body)
				resp.Body.Close()
				got = string(body)
			}
			if tt.want == "self" {
				tt.want = conn.LocalAddr().String()
			}
			if got != tt.want {
				t.Errorf("got client address %q, want %q", got, tt.want)
			}
		})
	}
}
