package node

import (
	"net"
	"slices"
	"strconv"
)

// keepListeners lets systemd hold the HTTP listeners of a single node, so that connections wait while it restarts.
// A node with peers lets them close: its clients are refused at once, and try another node.
func (n *listenerLayer) keepListeners() {
	if !n.cluster.Alone() {
		n.kept.Clear()
		return
	}

	n.kept.CloseUnused()
	for _, s := range slices.Concat(n.servers(), n.gateways()) {
		if err := s.Keep(); err != nil {
			n.logger.Warn("cannot store a listener with systemd; it refuses connections during a restart", "listener", s.String(), "err", err)
		}
	}
}

// httpAddresses returns the addresses of all HTTP listeners that the settings name.
func (n *process) httpAddresses() []string {
	s := n.settings
	addresses := []string{s.GatewayListen, s.AdminListen}
	if s.GatewayTLS != nil {
		addresses = append(addresses, s.GatewayTLS.Listen)
	}
	if s.AdminTLS != nil {
		addresses = append(addresses, s.AdminTLS.Listen)
	}
	for _, port := range s.LaterPorts {
		addresses = append(addresses, n.laterAddress(port))
	}
	return addresses
}

// laterAddress returns the address of a [laterListener].
func (n *process) laterAddress(port int) string {
	host, _, _ := net.SplitHostPort(n.settings.GatewayListen)
	return net.JoinHostPort(host, strconv.Itoa(port))
}
