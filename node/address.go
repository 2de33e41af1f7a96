package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/server"
	"github.com/tallygate/tallygate/routing/address"
)

// newAddress returns the service for the name at which people reach the gateway.
func (n *Node) newAddress() *address.Service {
	return address.New(address.Options{
		View: n.cluster.View, Propose: n.cluster.Propose,
		BaseDomain: n.settings.BaseDomain, AdminURL: n.settings.SignIn.AdminURL, Public: n.settings.DNS.Public,
		Members: n.publicAddresses, Lookup: n.domains.Lookup, Listen: n.listenAt,
		Certificate: n.certificateOf, Issues: n.issuer.Issues, Order: n.issuer.Order, Authorities: n.settings.OriginCAs,
	})
}

// publicAddresses returns the addresses that the nodes give to clients.
func (n *Node) publicAddresses() (list []netip.Addr) {
	for _, m := range n.cluster.Roster() {
		if m.State.Present() {
			list = append(list, m.Public...)
		}
	}
	return list
}

// baseDomain returns that of --base-domain, or else the gateway's address.
func (n *Node) baseDomain() string { return n.cluster.View().Address().Base(n.settings.BaseDomain) }

// publicURL returns the URL of the admin pages for links that other people get.
func (n *Node) publicURL() string {
	if url := address.AdminURL(n.settings.SignIn.AdminURL, n.cluster.View().Address()); url != "" {
		return url
	}
	return n.adminURL()
}

// asksForAddress reports whether operators get the question for the address when they sign in: only in a cluster
// that nobody has set up in any way.
func (n *Node) asksForAddress() bool {
	view := n.cluster.View()
	return view.Address() == nil && view.Count(catalog.KindDomain)+view.Count(catalog.KindPackage) == 0 &&
		n.settings.BaseDomain == catalog.LocalBase && n.settings.SignIn.AdminURL == ""
}

// laterListener is a listener of the gateway on port 80 or 443 that opens once the gateway has an address. The node
// keeps running if it can't.
type laterListener struct {
	*server.Server
	mu     sync.Mutex // held while it binds, and guards err
	opened chan struct{}
	err    error // of the last attempt to bind
}

// newLaterListeners returns the listeners that no flag replaces, by port.
func (n *Node) newLaterListeners(plain server.Options) map[int]*laterListener {
	all := map[int]*laterListener{}
	host, _, _ := net.SplitHostPort(n.settings.GatewayListen)
	for _, port := range n.settings.LaterPorts {
		opts := plain
		opts.Name, opts.Address = "gateway-"+strconv.Itoa(port), net.JoinHostPort(host, strconv.Itoa(port))
		if port == 443 {
			opts.Certificates, opts.Patience = n.certs, 0
		}
		all[port] = &laterListener{Server: server.New(opts), opened: make(chan struct{})}
	}
	return all
}

// open binds the listener, unless it is open.
func (l *laterListener) open() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.opened:
		return nil
	default:
	}
	if l.err = l.Bind(); l.err == nil {
		close(l.opened)
	}
	return l.err
}

// Serve serves the listener once it is open.
func (l *laterListener) Serve(ctx context.Context) error {
	select {
	case <-l.opened:
		return l.Server.Serve(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// addressChanged tells the parts that don't read the address each time, and opens ports 80 and 443 for it.
func (n *Node) addressChanged() {
	n.issuer.Wake()
	if names := n.names.Load(); names != nil {
		names.SetBase(n.baseDomain())
	}
	if !n.up.Load() || n.cluster.View().Address().Host() == "" {
		return
	}
	for port := range n.later {
		if err := n.listenAt(port); err != nil {
			n.logger.Warn("cannot open a port for the gateway's address", "err", err)
		}
	}
}

// listenAt opens port 80 or 443 unless flags say otherwise. It returns why the node doesn't serve there.
func (n *Node) listenAt(port int) error {
	flag, have := "--gateway-listen", n.GatewayAddress()
	if port == 443 {
		flag, have = "--gateway-tls-listen", n.GatewayTLSAddress()
	}
	later := n.later[port]
	switch {
	case later != nil:
	case portText(have) == strconv.Itoa(port):
		return nil
	case have == "":
		return fmt.Errorf("this node has no HTTPS listener; start it with %s :443, or let a proxy serve HTTPS and pass requests to port %s with their Host header", flag, portText(n.GatewayAddress()))
	default:
		return fmt.Errorf("this node listens on %s instead; forward port %d there in your router, or in a proxy that keeps the Host header, or start the node with %s :%[2]d", have, port, flag)
	}
	return n.portError(port, later.open())
}

// httpsError returns why the node couldn't open port 443 for the gateway's address, or nil. It doesn't try again,
// because it could take the port from a proxy that restarts.
func (n *Node) httpsError() error {
	if !n.up.Load() || n.later[443] == nil || n.cluster.View().Address().Host() == "" {
		return nil
	}
	l := n.later[443]
	l.mu.Lock()
	defer l.mu.Unlock()
	return n.portError(443, l.err)
}

// portError returns an error from opening a port with its remedy. err may be nil.
func (n *Node) portError(port int, err error) error {
	switch {
	case errors.Is(err, syscall.EACCES):
		program, _ := os.Executable()
		return fmt.Errorf("this node may not open port %d; run `sudo setcap cap_net_bind_service=+ep %s` and start it again", port, program)
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("another program uses port %d; stop it, or let it pass requests to port %s and start the node with --trusted-proxies", port, portText(n.GatewayAddress()))
	}
	return err
}

// httpsAddress returns the address of the gateway's HTTPS listener, also if it opened later, or "".
func (n *Node) httpsAddress() string {
	if l := n.later[443]; l != nil && l.Listening() {
		return l.Address()
	}
	return n.GatewayTLSAddress()
}

// servesHTTPS reports whether the gateway has an HTTPS listener.
func (n *Node) servesHTTPS() bool {
	return n.settings.GatewayTLS != nil || n.up.Load() && n.httpsAddress() != ""
}

// gateways returns the listeners for clients.
func (n *Node) gateways() []*server.Server {
	list := []*server.Server{n.gateway}
	if n.secure != nil {
		list = append(list, n.secure)
	}
	for _, l := range n.later {
		list = append(list, l.Server)
	}
	return list
}
