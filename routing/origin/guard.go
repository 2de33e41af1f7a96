package origin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// checkHost returns an error unless all addresses of a host are public. It is needed for requests through a proxy: the proxy
// connects to the origin, so [Guard] never sees the origin's address.
func (p *Pool) checkHost(ctx context.Context, host string) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	resolver := cmp.Or(p.opts.Resolver, net.DefaultResolver)
	if _, err := netip.ParseAddr(host); err != nil && numeric(host) {
		return fmt.Errorf("%w: %q can be read as one", ErrPrivateAddress, host)
	}
	addrs, err := resolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnresolved, err)
	}
	for _, addr := range addrs {
		if !Public(addr) {
			return fmt.Errorf("%w: %s", ErrPrivateAddress, addr)
		}
	}
	return nil
}

// numeric reports whether a host ends in a number, as 127.1 and 0x7f000001 do. A proxy may read such a name as an IP address,
// even if our resolver returns a different address for it.
func numeric(host string) bool {
	host = strings.TrimSuffix(host, ".")
	_, err := strconv.ParseUint(host[strings.LastIndexByte(host, '.')+1:], 0, 64)
	return err == nil
}

// ErrPrivateAddress is returned if an origin has a private IP address. No connection was made.
var ErrPrivateAddress = errors.New("origin has a private IP address")

// refused4 are the IPv4 ranges that are not globally reachable (IANA special-purpose registry, RFC
// 6890), and public addresses of cloud metadata services.
var refused4 = prefixes(
	"0.0.0.0/8",        // this network, RFC 791
	"10.0.0.0/8",       // private, RFC 1918
	"100.64.0.0/10",    // carrier-grade NAT, RFC 6598; one cloud's metadata at 100.100.100.200
	"127.0.0.0/8",      // loopback
	"168.63.129.16/32", // a cloud's host agent, reachable from its machines only
	"169.254.0.0/16",   // link-local, RFC 3927; most clouds' metadata at 169.254.169.254
	"172.16.0.0/12",    // private
	"192.0.0.0/24",     // protocol assignments; one cloud's metadata at 192.0.0.192
	"192.0.2.0/24",     // documentation
	"192.88.99.0/24",   // 6to4 relays, RFC 7526
	"192.168.0.0/16",   // private
	"198.18.0.0/15",    // benchmarking, RFC 2544
	"198.51.100.0/24",  // documentation
	"203.0.113.0/24",   // documentation
	"224.0.0.0/4",      // multicast
	"240.0.0.0/4",      // reserved, and broadcast
)

// In IPv6, only global unicast addresses (global6) can be public. refused6 lists the exceptions within that range: addresses that
// aren't globally reachable, and addresses that embed an IPv4 address and so could bypass refused4.
var (
	global6  = netip.MustParsePrefix("2000::/3")
	refused6 = prefixes(
		"2001::/23",     // protocol assignments, Teredo among them
		"2001:db8::/32", // documentation
		"2002::/16",     // 6to4
		"3fff::/20",     // documentation, RFC 9637
	)
	// nat64 is the prefix to which DNS64 resolvers map IPv4 addresses (RFC 6052). The embedded
	// address is checked.
	nat64 = netip.MustParsePrefix("64:ff9b::/96")
)

func prefixes(cidrs ...string) []netip.Prefix {
	return slicesx.Map(cidrs, netip.MustParsePrefix)
}

// Public reports whether addr is a public address: not private, loopback, link-local, unique-local,
// multicast, unspecified, reserved or a metadata service. It also checks IPv4 addresses that are
// embedded in IPv6 addresses.
func Public(addr netip.Addr) bool {
	if !addr.IsValid() || addr.Zone() != "" {
		return false
	}
	addr = unwrap(addr)
	refused := refused4
	if addr.Is6() {
		if !global6.Contains(addr) {
			return false
		}
		refused = refused6
	}
	return !slices.ContainsFunc(refused, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// unwrap returns the IPv4 address that is embedded in an IPv6 address, or else the address itself.
func unwrap(addr netip.Addr) netip.Addr {
	if nat64.Contains(addr) {
		b := addr.As16()
		return netip.AddrFrom4([4]byte(b[12:]))
	}
	return addr.Unmap()
}

// metadataRanges lists the link-local ranges and the addresses of cloud metadata services, which hand out a machine's credentials.
var metadataRanges = prefixes("169.254.0.0/16", "fe80::/10", "100.100.100.200/32", "168.63.129.16/32", "192.0.0.192/32", "fd00:ec2::/32", "fd20:ce::254/128")

// PublicOrPrivate reports whether addr is neither link-local nor a metadata service.
func PublicOrPrivate(addr netip.Addr) bool {
	isMetadata := slices.ContainsFunc(metadataRanges, func(p netip.Prefix) bool { return p.Contains(unwrap(addr)) })
	return addr.IsValid() && addr.Zone() == "" && !isMetadata
}

// Guard returns a [net.Dialer]'s ControlContext that fails with [ErrPrivateAddress] unless an address is allowed. It checks
// the address to which the socket connects, so a name can't resolve to another address after the check.
func Guard(allows func(netip.Addr) bool) func(context.Context, string, string, syscall.RawConn) error {
	return func(_ context.Context, _, address string, _ syscall.RawConn) error {
		ap, err := netip.ParseAddrPort(address)
		if err != nil {
			return fmt.Errorf("%w: %q can't be read", ErrPrivateAddress, address)
		}
		if !allows(ap.Addr()) {
			return fmt.Errorf("%w: %s", ErrPrivateAddress, ap.Addr())
		}
		return nil
	}
}
