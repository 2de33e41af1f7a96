package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
)

// http3Server is HTTP/3 on the same port as an HTTPS listener (RFC 9114).
type http3Server struct {
	packets   *net.UDPConn
	transport *quic.Transport
	listener  *quic.Listener
	srv       *http3.Server
}

func newHTTP3Server(address string, opts *Options) (*http3Server, error) {
	at, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, err
	}
	packets, err := net.ListenUDP("udp", at)
	if err != nil {
		return nil, fmt.Errorf("listen for %s over UDP: %w", opts.Name, err)
	}
	u := &http3Server{packets: packets, srv: &http3.Server{
		MaxHeaderBytes: maxHeaderBytes, IdleTimeout: idleTime, ReadHeaderTimeout: opts.HeaderTime,
	}}
	u.transport = &quic.Transport{
		Conn: namelessPackets{packets},
		ConnContext: func(ctx context.Context, _ *quic.ClientInfo) (context.Context, error) {
			return opts.ConnLimit.enter(ctx)
		},
		// Under load, verify client addresses before the handshake (RFC 9000, section 8.1.2).
		VerifySourceAddress: func(net.Addr) bool { return opts.ConnLimit.nearlyFull() },
	}
	// 0-RTT is off, because an attacker could replay the early data (RFC 8470, section 2), and a
	// download would count twice.
	u.listener, err = u.transport.Listen(http3.ConfigureTLSConfig(tlsConfig(opts.Certificates)), nil)
	if err != nil {
		_ = packets.Close()
		return nil, fmt.Errorf("listen for %s over UDP: %w", opts.Name, err)
	}
	return u, nil
}

// serve accepts connections until the listener is closed.
func (u *http3Server) serve(s *Server) {
	u.srv.Handler = recovered(framed(s.opts.Handler, s.opts.BodyTime), s.opts.Logger)
	if err := u.srv.ServeListener(u.listener); err != nil && !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
		s.opts.Logger.Error("HTTP/3 listener failed; clients fall back to TCP", "err", err)
	}
}

// announce adds an Alt-Svc header, so that HTTPS clients use HTTP/3 next time (RFC 7838). It names the
// port to which the client connected, which a router or container may map to the listener's.
func (u *http3Server) announce(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		port := "443"
		if _, p, err := net.SplitHostPort(r.Host); err == nil && p != "" {
			port = p
		}
		w.Header().Set("Alt-Svc", `h3=":`+port+`"; ma=86400`)
		h.ServeHTTP(w, r)
	})
}

// drain waits for active requests until the context ends.
func (u *http3Server) drain(ctx context.Context) {
	_ = u.listener.Close()
	_ = u.srv.Shutdown(ctx)
	u.close()
}

func (u *http3Server) close() {
	_ = u.srv.Close()
	_ = u.transport.Close()
	_ = u.packets.Close()
}

// namelessPackets is a UDP socket whose errors don't contain client addresses.
type namelessPackets struct{ *net.UDPConn }

func (c namelessPackets) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	n, oobn, err = c.UDPConn.WriteMsgUDP(b, oob, to)
	return n, oobn, withoutAddress(err)
}

func (c namelessPackets) WriteTo(b []byte, to net.Addr) (int, error) {
	n, err := c.UDPConn.WriteTo(b, to)
	return n, withoutAddress(err)
}
