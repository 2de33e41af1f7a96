package server

import (
	"net"
	"net/netip"
	"slices"
)

// listener accepts the connections of a server, up to its limit.
type listener struct {
	net.Listener
	server *Server
}

// Accept returns the next connection that the limit allows.
func (l listener) Accept() (net.Conn, error) {
	opts := &l.server.opts
	for {
		if opts.Hook != nil {
			opts.Hook("accept")
		}

		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		if opts.ConnLimit.full() {
			plainHTTP := opts.Certificates == nil
			opts.ConnLimit.refuse(conn, plainHTTP)
			continue
		}
		l.server.open.fresh.Add(1) // slightly earlier than net/http reports it

		tcp, ok := conn.(*net.TCPConn)
		if !ok {
			return conn, nil // clients of a unix socket have no address
		}

		peer := tcp.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
		fromBalancer := slices.ContainsFunc(opts.Balancers, func(p netip.Prefix) bool { return p.Contains(peer) })
		if fromBalancer {
			return withProxyProtocol(anonymousConn{tcp}), nil
		}
		return anonymousConn{tcp}, nil
	}
}
