package origin

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/dns/dnsmessage"
)

func TestPublic(t *testing.T) {
	tests := []struct {
		name, addr string
		want       bool
	}{
		{"public address", "140.82.121.34", true},
		{"public IPv6 address", "2606:50c0:8000::154", true},
		{"mapped public address", "::ffff:140.82.121.34", true},
		{"NAT64 of a public address", "64:ff9b::8c52:7922", true},
		{"this network", "0.0.0.0", false},
		{"this network, another address", "0.1.2.3", false},
		{"10.0.0.0/8", "10.0.0.1", false},
		{"last address of 10.0.0.0/8", "10.255.255.255", false},
		{"after 10.0.0.0/8", "11.0.0.0", true},
		{"before 172.16.0.0/12", "172.15.255.255", true},
		{"first address of 172.16.0.0/12", "172.16.0.0", false},
		{"last address of 172.16.0.0/12", "172.31.255.255", false},
		{"after 172.16.0.0/12", "172.32.0.0", true},
		{"192.168.0.0/16", "192.168.1.1", false},
		{"loopback", "127.0.0.1", false},
		{"loopback, another address", "127.8.9.10", false},
		{"carrier-grade NAT", "100.64.0.1", false},
		{"metadata service in carrier-grade NAT", "100.100.100.200", false},
		{"after carrier-grade NAT", "100.128.0.0", true},
		{"link-local", "169.254.0.1", false},
		{"link-local metadata service", "169.254.169.254", false},
		{"metadata service in the protocol assignments", "192.0.0.192", false},
		{"host agent with a public address", "168.63.129.16", false},
		{"address after the host agent", "168.63.129.17", true},
		{"documentation", "192.0.2.1", false},
		{"benchmarking", "198.19.0.1", false},
		{"multicast", "224.0.0.1", false},
		{"reserved", "240.0.0.1", false},
		{"broadcast", "255.255.255.255", false},
		{"IPv6 unspecified", "::", false},
		{"IPv6 loopback", "::1", false},
		{"mapped loopback", "::ffff:127.0.0.1", false},
		{"mapped metadata service", "::ffff:169.254.169.254", false},
		{"compatible loopback", "::127.0.0.1", false},
		{"NAT64 of a private address", "64:ff9b::a00:1", false},
		{"NAT64 of a metadata service", "64:ff9b::a9fe:a9fe", false},
		{"local NAT64", "64:ff9b:1::1", false},
		{"6to4 of a private address", "2002:a00:1::1", false},
		{"Teredo", "2001:0:1::1", false},
		{"IPv6 documentation", "2001:db8::1", false},
		{"unique-local", "fd12:3456::1", false},
		{"unique-local metadata service", "fd00:ec2::254", false},
		{"IPv6 link-local", "fe80::1", false},
		{"IPv6 link-local with a zone", "fe80::1%eth0", false},
		{"public address with a zone", "2606:50c0:8000::154%eth0", false},
		{"site-local", "fec0::1", false},
		{"IPv6 multicast", "ff02::1", false},
		{"discard", "100::1", false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := Public(netip.MustParseAddr(tt.addr)); got != tt.want {
				t.Errorf("Public(%s) = %v, want %v", tt.addr, got, tt.want)
			}
		})
	}
	if Public(netip.Addr{}) {
		t.Error("the zero address is public")
	}
}

func TestTransportRefusesPrivateAddresses(t *testing.T) {
	pool := New(Options{Resolver: resolverTo(t, netip.MustParseAddr("127.0.0.1"))})
	dialed := refuseDials(pool)
	for _, host := range []string{
		"127.0.0.1", "localhost", "[::ffff:127.0.0.1]", "[::ffff:7f00:1]", "[::1]", "0.0.0.0", "[::]",
		"169.254.169.254", "2130706433", "registry.example",
	} {
		t.Run(host, func(t *testing.T) {
			_, err := get(t, pool, "http://"+host+":9/")
			// This one may also be refused as a name that doesn't resolve.
			if host != "2130706433" && !errors.Is(err, ErrPrivateAddress) {
				t.Errorf("got error %v, want ErrPrivateAddress", err)
			}
			if !pool.Up(host + ":9") {
				t.Error("a refused address counts as down")
			}
		})
	}
	if len(*dialed) > 0 {
		t.Errorf("the guard allowed connections to %q", *dialed)
	}

	allowing := New(Options{AllowPrivate: true})
	dialed = refuseDials(allowing)
	_, err := get(t, allowing, "http://127.0.0.1:9/")
	assert.ErrorIs(t, err, errDialed, "with AllowPrivate")
	assert.Len(t, *dialed, 1, "with AllowPrivate: dialed addresses")
}

var errDialed = errors.New("tests don't connect to origins")

// refuseDials refuses and records all connections of pool that its guard allows, before
// they are made. So tests connect to no real address, even if the guard is broken.
func refuseDials(pool *Pool) *[]string {
	var mu sync.Mutex
	dialed := new([]string)
	for _, dialer := range []*net.Dialer{pool.dialer, pool.proxyDialer} {
		guard := dialer.ControlContext
		dialer.ControlContext = func(ctx context.Context, network, address string, conn syscall.RawConn) error {
			if guard != nil {
				if err := guard(ctx, network, address, conn); err != nil {
					return err
				}
			}
			mu.Lock()
			defer mu.Unlock()
			*dialed = append(*dialed, address)
			return errDialed
		}
	}
	return dialed
}

// resolverTo returns a resolver that resolves names below .example to addr.
func resolverTo(t *testing.T, addr netip.Addr) *net.Resolver {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	go func() {
		buf := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			if reply, err := dnsReply(buf[:n], addr); err == nil {
				_, _ = conn.WriteTo(reply, from)
			}
		}
	}()
	dialer := net.Dialer{}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, "udp", conn.LocalAddr().String())
	}}
}

func dnsReply(query []byte, addr netip.Addr) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil {
		return nil, err
	}
	m.Response, m.Additionals = true, nil
	for _, q := range m.Questions {
		if q.Type == dnsmessage.TypeA && strings.HasSuffix(q.Name.String(), ".example.") {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 1},
				Body:   &dnsmessage.AResource{A: addr.As4()},
			})
		} else if q.Type == dnsmessage.TypeA {
			m.RCode = dnsmessage.RCodeNameError
		}
	}
	return m.Pack()
}
