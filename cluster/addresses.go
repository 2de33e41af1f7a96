package cluster

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// advertised returns the address at which other nodes reach this node. It prefers the configured address, then the listen address,
// then the machine's first non-loopback address. A host without a network gets a loopback address, which is enough for a cluster
// of one.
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
	return interfaceAddress()
}

// interfaceAddress returns the first address of this machine that is neither loopback nor link-local, preferably
// IPv4, or else 127.0.0.1.
func interfaceAddress() (netip.Addr, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("cannot find an address to advertise: %w; set --advertise", err)
	}

	best := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	for _, i := range interfaces {
		if i.Flags&net.FlagUp == 0 || i.Flags&net.FlagLoopback != 0 { // a loopback interface may carry an anycast address
			continue
		}

		addresses, _ := i.Addrs() // fails if the interface has just disappeared
		for _, address := range addresses {
			prefix, err := netip.ParsePrefix(address.String())
			if err != nil {
				continue
			}

			a := prefix.Addr().Unmap()
			usable := !a.IsLoopback() && !a.IsLinkLocalUnicast()
			better := best.IsLoopback() || best.Is6() && a.Is4()
			if usable && better {
				best = a
			}
		}
	}
	return best, nil
}

// isSelf reports whether an address belongs to one of this node's two ports.
func (c *Cluster) isSelf(at netip.AddrPort) bool {
	reaches := func(listen string, port uint16) bool {
		return at.Port() == port && (at.Addr() == c.host || listensOn(listen, at.Addr()))
	}
	return reaches(c.opts.GossipListen, c.gossip.Address().Port()) ||
		reaches(c.opts.ClusterListen, portOf(c.listener.Addr()))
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

	// It listens on all addresses of this machine.
	if a.IsLoopback() {
		return true
	}
	interfaces, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	return slices.ContainsFunc(interfaces, func(i net.Addr) bool {
		prefix, err := netip.ParsePrefix(i.String())
		return err == nil && prefix.Addr().Unmap() == a
	})
}

// localAddress returns the address at which this node itself reaches one of its listeners.
func localAddress(l net.Addr) string {
	a := l.(*net.TCPAddr).AddrPort()
	if !a.Addr().IsUnspecified() {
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
