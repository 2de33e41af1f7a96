package server

import (
	"context"
	"errors"
	"net"
	"time"
)

// ListenerStore keeps TCP listeners open for the next process. Listeners are identified by their address as it is
// written in [Options].
type ListenerStore interface {
	// Has reports whether a listener is stored.
	Has(address string) bool
	// Get returns a stored listener, or nil. Closing it leaves the socket open.
	Get(address string) (net.Listener, error)
	// Put stores a listener, unless it is stored already.
	Put(address string, l *net.TCPListener) error
}

// Keep puts the listener into [Options].Store, if both exist.
func (s *Server) Keep() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	tcp, ok := s.listener.(*net.TCPListener)
	if !ok || s.opts.Store == nil {
		return nil
	}
	return s.opts.Store.Put(s.opts.Address, tcp)
}

// isKept reports whether the listener stays open after this process has closed it.
func (s *Server) isKept() bool { return s.opts.Store != nil && s.opts.Store.Has(s.opts.Address) }

// listen returns the stored listener, or else a new one. The caller holds s.mu.
func (s *Server) listen() (net.Listener, error) {
	if s.isKept() {
		l, err := s.opts.Store.Get(s.opts.Address)
		if l != nil || err != nil {
			resume(l)
			return l, err
		}
	}

	var config net.ListenConfig
	config.SetMultipathTCP(false) // quiesce needs a socket filter, which MPTCP doesn't support
	return config.Listen(context.Background(), s.opts.Network, s.address)
}

// minDisconnectTimeout is the minimum [Options].DisconnectTimeout of a kept listener. Without it, closing an idle connection could
// race with the next request of a busy client.
const minDisconnectTimeout = time.Second

// drainKept is [Server.Drain] for a kept listener. It leaves new connections in the kernel's queue
// for the next process, and serves those that it has accepted.
func (s *Server) drainKept(ctx context.Context) error {
	s.open.wait(ctx, max(s.opts.DisconnectTimeout, minDisconnectTimeout))

	servers, l, udp := s.markDrained()
	if udp != nil {
		defer udp.drain(ctx)
	}
	if l != nil {
		_ = l.Close() // fails only if Serve has closed it
	}

	s.awaitSettled(ctx, 0, func() bool { return s.open.fresh.Load() > 0 })
	// Wait a little longer, because an HTTP/2 connection is no longer counted in s.open.fresh even before its first request
	// arrives.
	s.open.wait(ctx, handshakeTime)

	err := shutDown(ctx, servers)
	if errors.Is(err, net.ErrClosed) && ctx.Err() == nil {
		return nil // net/http closed the listener a second time
	}
	return err
}
