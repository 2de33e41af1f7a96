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

	// Store keeps a TCP listener open across restarts; see [Server.Keep]. May be nil.
	Store ListenerStore

	// DisconnectTimeout is how long a drain waits for clients to disconnect before it closes idle
	// connections. Clients that send a request in that time are asked to use a new connection
	// for the next.
	DisconnectTimeout time.Duration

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
	opts.HeaderTime = cmp.Or(opts.HeaderTime, headerTime)
	opts.BodyTime = cmp.Or(opts.BodyTime, bodyTime)

	return &Server{
		opts:    opts,
		address: opts.Address,
		open:    connections{limit: opts.ConnLimit},
	}
}

// SetHandler sets the handler. Use it for a handler that can be built only after the address is bound. Call it before Serve.
func (s *Server) SetHandler(h http.Handler) { s.opts.Handler = h }

// Bind opens the listener.
func (s *Server) Bind() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bind()
}

// noSockets is the remedy for a file system without private sockets, such as many network shares.
const noSockets = "this file system can't hold a private socket; put --data-dir on a local disk or a block volume"

// bind opens the listener. The caller holds s.mu.
func (s *Server) bind() error {
	if s.opts.Network == "unix" {
		// The socket file of a killed process would make Listen fail.
		if err := os.Remove(s.address); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}

	l, err := s.listen()
	if s.opts.Network == "unix" && errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("listen for %s: %w; %s", s.opts.Name, err, noSockets)
	}
	if err != nil {
		return fmt.Errorf("listen for %s: %w", s.opts.Name, err)
	}

	if s.opts.Network == "unix" {
		if err := os.Chmod(s.address, s.opts.Mode); err != nil {
			l.Close()
			return fmt.Errorf("listen for %s: %w; %s", s.opts.Name, err, noSockets)
		}
	}

	if s.opts.HTTP3 {
		s.udp, err = newHTTP3Server(l.Addr().String(), &s.opts)
		if err != nil {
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
	srv, l, udp, err := s.startRun()
	if err != nil {
		return err
	}

	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer stop()
	defer s.endRun(l, udp)

	limited := listener{Listener: l, server: s}
	if s.opts.Certificates != nil {
		srv.TLSConfig = tlsConfig(s.opts.Certificates)
		err = srv.ServeTLS(limited, "", "")
	} else {
		err = srv.Serve(limited)
	}

	if ctx.Err() != nil {
		return ctx.Err()
	}
	if s.isDraining() {
		return suture.ErrDoNotRestart
	}
	return err
}

// startRun prepares one run of Serve: it binds if necessary, starts HTTP/3, and returns a new HTTP server with
// the listeners. The one for HTTP/3 may be nil.
func (s *Server) startRun() (*http.Server, net.Listener, *http3Server, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.draining {
		return nil, nil, nil, suture.ErrDoNotRestart
	}
	if s.listener == nil {
		if err := s.bind(); err != nil {
			return nil, nil, nil, err
		}
	}

	handler := s.closeWhenDraining(framed(s.opts.Handler, s.opts.BodyTime))
	if s.udp != nil {
		handler = s.udp.announce(handler)
		go s.udp.serve(s)
	}

	srv := &http.Server{
		Handler:           recovered(handler, s.opts.Logger),
		ConnState:         s.open.track,
		ReadHeaderTimeout: s.opts.HeaderTime, // bounds TLS handshakes, too
		IdleTimeout:       idleTime,
		MaxHeaderBytes:    maxHeaderBytes,
		// net/http's messages contain client addresses, which must not reach a log.
		ErrorLog: log.New(io.Discard, "", 0),
	}
	s.http = append(s.http, srv)
	return srv, s.listener, s.udp, nil
}

// endRun closes the listeners of a run, so that after a panic, the next Serve binds again. Open connections
// continue in their own goroutines.
func (s *Server) endRun(l net.Listener, udp *http3Server) {
	l.Close()
	if udp != nil && !s.isDraining() {
		udp.close()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener == l {
		s.listener = nil
	}
}

// Unbind closes a listener that was bound but never served, as after a failed start. Otherwise it does nothing.
func (s *Server) Unbind() error {
	s.mu.Lock()
	unused := len(s.http) == 0 && !s.draining
	s.mu.Unlock()

	if !unused {
		return nil
	}
	return s.Drain(context.Background())
}
