// Package server runs an HTTP or HTTPS listener as a supervised actor. It binds before it serves,
// so that a port in use fails the start, and binds again after a panic in its accept loop.
//
// # Cipher suites
//
// HTTPS listeners use Go's default cipher suites. For TLS 1.2 these include AES-CBC, which
// scanners report as potentially vulnerable to LUCKY13. Only clients without AES-GCM and
// ChaCha20 use it: Windows 8.1 and Server 2012 R2 with RSA certificates, Java 7, and macOS
// up to 10.10. They download installers, and would otherwise fail with an unhelpful alert.
// The attack needs millions of connections that carry the same secret at the same place,
// which downloads don't have, and Go's implementation runs in constant time. Where an audit
// forbids CBC, a proxy in front has to terminate TLS.
package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thejerf/suture/v4"
)

// Options configure a Server.
type Options struct {
	Name    string // for logs: "gateway"
	Network string // "tcp" or "unix"
	Address string
	Mode    os.FileMode // of a unix socket
	Handler http.Handler
	Logger  *slog.Logger

	// Certificates, if set, enables HTTPS, with HTTP/2 in addition to HTTP/1.1. The TLS field
	// of requests is then set.
	Certificates Certificates

	// HTTP3 also serves HTTP/3 on the same port over UDP. It requires Certificates.
	HTTP3 bool

	// Balancers are the addresses of load balancers, whose connections start with the client's
	// address in the PROXY protocol. Empty if none exist.
	Balancers []netip.Prefix

	// Patience is how long a drain waits for clients to disconnect before it closes idle
	// connections. Clients that send a request in that time are asked to use a new connection
	// for the next.
	Patience time.Duration

	// ConnLimit limits the open connections. Servers may share it. May be nil.
	ConnLimit *ConnLimit

	// HeaderTime is how long a client may take for a handshake, and for the header of a
	// request. Zero: 10 seconds.
	HeaderTime time.Duration

	// BodyTime is how long a client may take to send a body, unless the handler sets
	// another deadline ([http.ResponseController.SetReadDeadline]). Zero: a minute.
	BodyTime time.Duration

	// Hook, if set, is called in the accept loop, so that tests can panic and stall there.
	Hook func(point string)
}

// Time limits for clients.
const (
	headerTime     = 10 * time.Second
	bodyTime       = time.Minute
	idleTime       = 2 * time.Minute
	maxHeaderBytes = 64 << 10
)

// Server is one listener. Bind, then let a supervisor run Serve; Drain ends it.
type Server struct {
	opts    Options
	leaving atomic.Bool // see SetDraining
	open    connections

	mu       sync.Mutex // guards what follows
	listener net.Listener
	http     []*http.Server // one for each run of Serve, because connections survive a restart
	udp      *http3Server   // nil without HTTP/3
	address  string         // as bound, with the actual port instead of 0
	draining bool
}

// New returns a server that is not bound yet.
func New(opts Options) *Server {
	if opts.HeaderTime == 0 {
		opts.HeaderTime = headerTime
	}
	opts.BodyTime = cmp.Or(opts.BodyTime, bodyTime)
	return &Server{opts: opts, address: opts.Address, open: connections{limit: opts.ConnLimit}}
}

// SetHandler sets the handler, for one that needs the bound address.
// Call it before Serve.
func (s *Server) SetHandler(h http.Handler) { s.opts.Handler = h }

// Bind opens the listener.
func (s *Server) Bind() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bind()
}

func (s *Server) bind() error {
	if s.opts.Network == "unix" {
		// The socket file of a killed process would make Listen fail.
		if err := os.Remove(s.address); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	var config net.ListenConfig
	config.SetMultipathTCP(false) // quiesce needs a socket filter, which MPTCP doesn't support
	l, err := config.Listen(context.Background(), s.opts.Network, s.address)
	if err != nil {
		return fmt.Errorf("listen for %s: %w", s.opts.Name, err)
	}
	if s.opts.Network == "unix" {
		if err := os.Chmod(s.address, s.opts.Mode); err != nil {
			l.Close()
			return err
		}
	}
	if s.opts.HTTP3 {
		if s.udp, err = newHTTP3Server(l.Addr().String(), &s.opts); err != nil {
			l.Close()
			return err
		}
	}
	s.listener, s.address = l, l.Addr().String()
	return nil
}

// Address returns the address where the server listens.
func (s *Server) Address() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.address
}

// Listening reports whether the listener is open.
func (s *Server) Listening() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listener != nil && !s.draining
}

// isDraining reports whether Drain was called.
func (s *Server) isDraining() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.draining
}

// String returns the actor's name for the supervisor's log.
func (s *Server) String() string { return "server " + s.opts.Name }

// Serve accepts connections until the context ends or the server is drained.
func (s *Server) Serve(ctx context.Context) error {
	s.mu.Lock()
	if s.draining {
		s.mu.Unlock()
		return suture.ErrDoNotRestart
	}
	if s.listener == nil {
		if err := s.bind(); err != nil {
			s.mu.Unlock()
			return err
		}
	}
	l, udp := s.listener, s.udp
	handler := s.closeWhenDraining(framed(s.opts.Handler, s.opts.BodyTime))
	if udp != nil {
		handler = udp.announce(handler)
		go udp.serve(s)
	}
	srv := &http.Server{
		Handler:           recovered(handler, s.opts.Logger),
		ConnState:         s.open.follow,
		ReadHeaderTimeout: s.opts.HeaderTime, // bounds TLS handshakes, too
		IdleTimeout:       idleTime,
		MaxHeaderBytes:    maxHeaderBytes,
		// Its messages name client addresses, which must not reach a log.
		ErrorLog: log.New(io.Discard, "", 0),
	}
	s.http = append(s.http, srv)
	s.mu.Unlock()

	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer stop()
	// After a panic below, the next Serve binds again. Open connections continue in their own
	// goroutines.
	defer func() {
		l.Close()
		if udp != nil && !s.isDraining() {
			udp.close()
		}
		s.mu.Lock()
		if s.listener == l {
			s.listener = nil
		}
		s.mu.Unlock()
	}()
	var err error
	if s.opts.Certificates != nil {
		srv.TLSConfig = tlsConfig(s.opts.Certificates)
		err = srv.ServeTLS(listener{l, s}, "", "")
	} else {
		err = srv.Serve(listener{l, s})
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if errors.Is(err, http.ErrServerClosed) {
		return suture.ErrDoNotRestart // drained
	}
	return err
}

// Certificates provides the certificate of a TLS listener. It is called for each handshake,
// from many goroutines, so that a certificate can change while connections continue.
type Certificates interface {
	// GetCertificate returns the certificate for a ClientHello. An error ends the handshake. It
	// is not logged, because net/http would add the client's address.
	GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error)
}

// tlsConfig returns the configuration of a listener: TLS 1.3, or 1.2 with forward secrecy (RFC
// 9325, sections 3.1.1 and 4.1; Go's default cipher suites), HTTP/2 and HTTP/1.1. It also accepts
// the ALPN protocol acme-tls/1, by which a certificate authority validates a name (RFC 8737,
// section 3); net/http then closes the connection.
func tlsConfig(certificates Certificates) *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"h2", "http/1.1", "acme-tls/1"},
		GetCertificate: certificates.GetCertificate,
	}
}
