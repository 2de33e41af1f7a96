package node

import (
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/node/certificates"
	"github.com/tallygate/tallygate/node/server"
)

// newConnLimit returns the limit for connections to all listeners of the gateway.
func (n *process) newConnLimit() *server.ConnLimit {
	most := n.settings.MaxConnections
	if most == 0 {
		most = defaultMaxConnections()
	}
	connections := server.NewConnLimit(most)

	set := metric.NewSet("gateway")
	set.GaugeFunc("connections", "Open connections to the gateway's listeners.",
		func() float64 { return float64(connections.Open()) })
	set.CounterFunc("refused_connections_total", "Connections rejected because --max-connections was reached.",
		func() float64 { return float64(connections.Refused()) })
	set.MustRegister(n.registry)
	return connections
}

// defaultMaxConnections derives the connection limit from the limit on open files, and reserves an eighth of the files for stores,
// peers and origins.
func defaultMaxConnections() int {
	const least, most = 64, 1 << 20

	var files syscall.Rlimit // Go has raised the soft limit to the hard one
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return most
	}
	return int(min(most, max(least, files.Cur-files.Cur/8)))
}

// gatewayOptions returns the options of the gateway's HTTP listener.
func (n *process) gatewayOptions(connections *server.ConnLimit) server.Options {
	return server.Options{
		Name:              "gateway",
		Network:           "tcp",
		Address:           n.settings.GatewayListen,
		Balancers:         n.settings.Balancers,
		ConnLimit:         connections,
		Store:             n.kept,
		DisconnectTimeout: disconnectTimeout,
		Logger:            n.component("gateway"),
		Hook:              n.hookAt("gateway "),
	}
}

// newSecureGateway returns the gateway's HTTPS listener, or nil if it is disabled.
func (n *process) newSecureGateway(certs *certificates.Store, connections *server.ConnLimit) *server.Server {
	tls := n.settings.GatewayTLS
	if tls == nil {
		return nil
	}
	return server.New(server.Options{
		Name:         "gateway-tls",
		Network:      "tcp",
		Address:      tls.Listen,
		Certificates: certs,
		HTTP3:        tls.HTTP3,
		Balancers:    n.settings.Balancers,
		ConnLimit:    connections,
		Store:        n.kept,
		Logger:       n.component("gateway"),
		Hook:         n.hookAt("gateway-tls "),
	})
}

// newAdminListener returns the HTTP listener of the admin pages and the API.
func (n *process) newAdminListener() *server.Server {
	return server.New(server.Options{
		Name:    "admin",
		Network: "tcp",
		Address: n.settings.AdminListen,
		Store:   n.kept,
		Logger:  n.component("admin"),
		Hook:    n.hookAt("admin "),
	})
}

// newSecureAdmin returns the HTTPS admin listener, or nil if it is disabled.
func (n *process) newSecureAdmin(store *certificates.Store) (*server.Server, error) {
	tls := n.settings.AdminTLS
	if tls == nil {
		return nil, nil
	}

	certs := store.Only(n.adminHost())
	if tls.Certificate != "" {
		files, err := server.OpenFiles(server.FilesOptions{Certificate: tls.Certificate, Key: tls.Key, Logger: n.component("admin")})
		if err != nil {
			return nil, err
		}
		certs = files
	}

	return server.New(server.Options{
		Name:         "admin-tls",
		Network:      "tcp",
		Address:      tls.Listen,
		Certificates: certs,
		Store:        n.kept,
		Logger:       n.component("admin"),
		Hook:         n.hookAt("admin-tls "),
	}), nil
}

// newSocket returns the listener for commands on this machine.
func (n *process) newSocket() (*server.Server, error) {
	path, err := filepath.Abs(filepath.Join(n.settings.DataDir, "admin.sock"))
	if err != nil {
		return nil, err
	}
	return server.New(server.Options{
		Name:    "socket",
		Network: "unix",
		Address: path,
		Mode:    0o600,
		Logger:  n.component("admin"),
		Hook:    n.hookAt("socket "),
	}), nil
}

// setHandlers gives each listener its handler.
func (n *adminLayer) setHandlers() {
	gateway := n.newMiddleware(n.handlers.atAddress).wrap(n.routes)
	for _, s := range n.gateways() {
		s.SetHandler(gateway)
	}

	n.adminHTTP.SetHandler(n.handlers.remote)
	if n.adminHTTPS != nil {
		n.adminHTTPS.SetHandler(n.handlers.remote)
	}
	n.socket.SetHandler(n.handlers.local)
}

// servers returns the listeners that are open from the start, in the order in which they are bound.
func (n *listenerLayer) servers() []*server.Server {
	servers := []*server.Server{n.socket, n.adminHTTP, n.gatewayHTTP}
	if n.adminHTTPS != nil {
		servers = append(servers, n.adminHTTPS)
	}
	if n.gatewayHTTPS != nil {
		servers = append(servers, n.gatewayHTTPS)
	}
	return servers
}

// gateways returns the listeners for clients.
func (n *listenerLayer) gateways() []*server.Server {
	list := []*server.Server{n.gatewayHTTP}
	if n.gatewayHTTPS != nil {
		list = append(list, n.gatewayHTTPS)
	}
	for _, l := range n.later {
		list = append(list, l.Server)
	}
	return list
}

// GatewayAddress returns the address of the gateway's HTTP listener, once started.
func (n *listenerLayer) GatewayAddress() string { return n.gatewayHTTP.Address() }

// GatewayTLSAddress returns the address of the gateway's HTTPS listener, once started, or "" if it is
// disabled.
func (n *listenerLayer) GatewayTLSAddress() string {
	if n.gatewayHTTPS == nil {
		return ""
	}
	return n.gatewayHTTPS.Address()
}

// AdminAddress returns the address of the admin listener, once started.
func (n *listenerLayer) AdminAddress() string { return n.adminHTTP.Address() }

// AdminTLSAddress returns the address of the admin listener over HTTPS, once started, or "" if it is disabled.
func (n *listenerLayer) AdminTLSAddress() string {
	if n.adminHTTPS == nil {
		return ""
	}
	return n.adminHTTPS.Address()
}

// Socket returns the path of the local operator's socket, once started.
func (n *listenerLayer) Socket() string { return n.socket.Address() }

// isGatewayPort reports whether the gateway listens on a port.
func (n *listenerLayer) isGatewayPort(port string) bool {
	return strings.HasSuffix(n.GatewayAddress(), ":"+port) || strings.HasSuffix(n.GatewayTLSAddress(), ":"+port)
}

// adminURL returns the URL of the admin listener for browsers.
func (n *listenerLayer) adminURL() string {
	switch {
	case n.settings.SignIn.AdminURL != "":
		return n.settings.SignIn.AdminURL
	case n.adminHTTPS != nil:
		return "https://" + reachable(n.AdminTLSAddress())
	}
	return "http://" + reachable(n.AdminAddress())
}

// reachable returns an address that works in a browser; a wildcard address doesn't.
func reachable(address string) string {
	a, err := netip.ParseAddrPort(address)
	if err != nil || !a.Addr().IsUnspecified() {
		return address
	}
	return "localhost:" + strconv.Itoa(int(a.Port()))
}

// portText returns the port of an address, or "" if it has none.
func portText(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}
