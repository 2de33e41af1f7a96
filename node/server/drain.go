package server

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// SetDraining turns draining on or off. While it is on, every response closes its connection (RFC 9112, section 9.6; for HTTP/2 a
// GOAWAY, RFC 9113, section 6.8). New connections are still served.
func (s *Server) SetDraining(on bool) { s.leaving.Store(on) }

// Drain asks clients to disconnect, stops accepting connections and waits for active requests.
// When the context ends, it closes the remaining connections.
func (s *Server) Drain(ctx context.Context) error {
	s.SetDraining(true)
	if s.isKept() {
		return s.drainKept(ctx)
	}
	s.open.wait(ctx, s.opts.DisconnectTimeout)

	// Let the connections that are on their way arrive, and refuse later ones.
	s.mu.Lock()
	open := s.listener
	s.mu.Unlock()
	if open != nil && s.opts.DisconnectTimeout > 0 {
		// If quiesce can't block new connections, don't pause: close the listener as soon as no connection is waiting.
		var pause time.Duration
		if quiesce(open) {
			pause = handshakeTime
		}
		s.awaitSettled(ctx, pause, func() bool { return unaccepted(open) > 0 || s.open.fresh.Load() > 0 })
	}

	servers, l, udp := s.markDrained()
	if udp != nil {
		defer udp.drain(ctx)
	}
	if len(servers) == 0 && l != nil {
		return l.Close() // bound, but never served
	}
	return shutDown(ctx, servers)
}

// markDrained keeps Serve from starting again, and returns the servers and the listener that the caller must close.
func (s *Server) markDrained() ([]*http.Server, net.Listener, *http3Server) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.draining = true
	return s.http, s.listener, s.udp
}

// shutDown waits for the active requests of all servers. When the context ends, it closes their connections.
func shutDown(ctx context.Context, servers []*http.Server) error {
	failed := make([]error, len(servers))
	var ending sync.WaitGroup
	for i, srv := range servers {
		ending.Go(func() {
			if err := srv.Shutdown(ctx); err != nil {
				failed[i] = errors.Join(err, srv.Close())
			}
		})
	}

	ending.Wait()
	return errors.Join(failed...)
}

const (
	// handshakeTime is how long a TCP handshake that has already started may take: a long round
	// trip.
	handshakeTime = 400 * time.Millisecond
	// settleTime is how long an established connection may wait for the accept loop and for its
	// first request.
	settleTime = 5 * time.Second
	// settled is how many consecutive checks must find no waiting connection, because one may
	// be on its way from the kernel to net/http.
	settled = 10
)

// awaitSettled pauses, and then waits until no connection is waiting to be accepted or to have
// its first request read. If a connection's request arrives after [http.Server.Shutdown] was
// called, net/http closes it without a response.
func (s *Server) awaitSettled(ctx context.Context, pause time.Duration, waiting func() bool) {
	ctx, cancel := context.WithTimeout(ctx, pause+settleTime)
	defer cancel()

	quiet := 0 // consecutive checks without a waiting connection
	for quiet < settled {
		if err := loop.Sleep(ctx, pause); err != nil {
			return
		}
		pause = time.Millisecond

		if waiting() {
			quiet = 0
		} else {
			quiet++
		}
	}
}
