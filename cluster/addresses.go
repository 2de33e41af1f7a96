package cluster

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// advertised returns the address at which other nodes reach this one: the configured one, or else
// the listen address, or else the first that is not loopback. A host without a network gets a
// loopback address, which is sufficient for a cluster of one.
func advertised(given, listen string) (netip.Addr, error) {
	if given != "" {
		a, err := netip.ParseAddr(given)
		if err != nil || a.IsUnspecified() {
			return a, fmt.Errorf("--advertise %q is not an IP address that other nodes can reach", given)
		}
		return a.Unmap(), nil
	}
	host, _, err := net.SplitHostPort(listen)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("listen address %q: %w", listen, err)
	}
	if host == "localhost" {
		host = "127.0.0.1"
	}
	if a, err := netip.ParseAddr(host); err == nil && !a.IsUnspecified() {
		return a.Unmap(), nil
	}
	interfaces, err := net.Interfaces()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("cannot find an address to advertise: %w; set --advertise", err)
	}
	best := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	for _, i := range interfaces {
		if i.Flags&net.FlagUp == 0 || i.Flags&net.FlagLoopback != 0 { // it may have an anycast address
			continue
		}
		addresses, _ := i.Addrs() // fails if the interface has just disappeared
		for _, address := range addresses {
			prefix, err := netip.ParsePrefix(address.String())
			if err != nil {
				continue
			}
			switch a := prefix.Addr().Unmap(); {
			case a.IsLoopback() || a.IsLinkLocalUnicast():
			case best.IsLoopback(), best.Is6() && a.Is4():
				best = a
			}
		}
	}
	return best, nil
}

// isSelf reports whether an address belongs to one of this node's two ports.
func (c *Cluster) isSelf(at netip.AddrPort) bool {
	for _, port := range []struct {
		listen string
		number uint16
	}{{c.opts.GossipListen, c.gossip.Address().Port()}, {c.opts.ClusterListen, portOf(c.listener.Addr())}} {
		if at.Port() == port.number && (at.Addr() == c.host || listensOn(port.listen, at.Addr())) {
			return true
		}
	}
	return false
}

// listensOn reports whether a listener on this machine with the listen address HOST:PORT accepts
// connections to an address.
func listensOn(listen string, a netip.Addr) bool {
	host, _, err := net.SplitHostPort(listen)
	if err != nil {
		return false
	}
	if host == "localhost" {
		return a.IsLoopback()
	}
	if bound, err := netip.ParseAddr(host); err == nil && !bound.IsUnspecified() {
		return bound.Unmap() == a
	}
	interfaces, err := net.InterfaceAddrs()
	return a.IsLoopback() || err == nil && slices.ContainsFunc(interfaces, func(i net.Addr) bool {
		prefix, err := netip.ParsePrefix(i.String())
		return err == nil && prefix.Addr().Unmap() == a
	})
}

// local returns the address at which this node itself reaches one of its listeners.
func local(l net.Addr) string {
	if a := l.(*net.TCPAddr).AddrPort(); !a.Addr().IsUnspecified() {
		return a.String()
	}
	return fmt.Sprintf("127.0.0.1:%d", portOf(l))
}

func portOf(l net.Addr) uint16 { return uint16(l.(*net.TCPAddr).Port) }

// withPort returns the address with another port, or "" if the port is zero.
func withPort(a netip.AddrPort, port uint16) string {
	if port == 0 || !a.IsValid() {
		return ""
	}
	return net.JoinHostPort(a.Addr().String(), strconv.Itoa(int(port)))
}
