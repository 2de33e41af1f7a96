// Package rpc is the single port for communication between nodes: TLS 1.3, with the protocols
// distinguished by ALPN (RFC 7301).
//
//	tallygate-raft/1  raft's own streams; both ends need a voter's certificate
//	h2                requests, responses and streams between members (RFC 9113)
//	tallygate-join/1  a node that has the cluster key but no certificate yet;
//	                  HTTP/1.1, with a proof of the key for this connection
//
// [Mux] is the server, [Client] the client, and [RaftTransport] combines both for raft. A node
// is identified by its certificate (package keys) and its entry in the catalog (Allowed, passed
// in). Handlers of other packages process the requests.
//
// DESIGN.md in this directory explains the design.
package rpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/loglimit"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// Limits of the cluster port. A handshake takes about a millisecond and a few tens of kilobytes,
// unless the peer stalls.
const (
	handshakeTimeout       = 5 * time.Second
	maxHandshakes          = 512 // in progress, in total
	maxHandshakesPerSource = 128 // from one address, which a site behind one router shares
	maxJoins               = 64  // connections of joining nodes
	maxStreams             = 250 // concurrent requests on one connection
)

// keepAlive detects within 20 s that the peer lost power or its network. raft has no timeout for
// receiving a snapshot, and can't vote in the meantime.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 5 * time.Second, Count: 3}

// MuxOptions configure a [Mux].
type MuxOptions struct {
	Keyring *keys.Keyring

	// Allowed returns an error for nodes whose certificate is valid but that are no longer
	// members according to the catalog. If nil, all are allowed. It is called for each
	// handshake and must be fast.
	Allowed func(keys.NodeIdentity) error

	// Votes returns an error for nodes that still have a voter's certificate but no longer
	// vote. Their raft connections are rejected. May be nil.
	Votes func(peer keys.NodeIdentity) error

	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics are registered
}

// Mux serves the cluster port. It is safe for concurrent use. Close it at the end.
type Mux struct {
	tls     *tls.Config
	allowed func(keys.NodeIdentity) error // may be nil
	votes   func(keys.NodeIdentity) error // may be nil
	log     *slog.Logger
	quiet   *loglimit.Logger // for events that strangers can cause
	metrics *muxMetrics

	handshakes *limiter
	joins      *limiter
	live       *connections

	rpc, join           *connListener
	rpcServer, joinHTTP *http.Server

	ctx    context.Context // of all handlers; canceled by Close
	cancel context.CancelFunc
	work   sync.WaitGroup // servers, handshakes and requests in progress

	mu       sync.Mutex // guards the fields below
	closed   bool
	raft     *connListener // nil or closed if this node doesn't run raft
	handlers map[string]http.Handler
}

// NewMux creates a mux. It doesn't listen: see Serve and ServeConn. If its metrics can't be
// registered, it logs that and continues without them.
func NewMux(opts MuxOptions) *Mux {
	logger := componentLogger(opts.Logger)
	metrics, err := newMuxMetrics(opts.Registerer)
	if err != nil {
		logger.Error("cannot register metrics of the cluster port", "err", err)
	}
	m := &Mux{
		allowed:    opts.Allowed,
		votes:      opts.Votes,
		log:        logger,
		quiet:      loglimit.New(logger, 1),
		metrics:    metrics,
		handshakes: newLimiter(maxHandshakes, maxHandshakesPerSource),
		joins:      newLimiter(maxJoins, maxJoins),
		rpc:        newConnListener(),
		join:       newConnListener(),
		handlers:   make(map[string]http.Handler),
	}
	m.tls = opts.Keyring.ServerTLS(keys.TLSOptions{
		NextProtos: []string{keys.ProtocolRaft, keys.ProtocolRPC, keys.ProtocolJoin},
		Allowed:    m.allowed,
	})
	m.live = newConnections(metrics.connections)
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.rpcServer, m.joinHTTP = m.newRPCServer(), m.newJoinServer()
	m.work.Go(func() { m.rpcServer.Serve(m.rpc) }) //nolint:errcheck // ends when the mux is closed
	m.work.Go(func() { m.joinHTTP.Serve(m.join) }) //nolint:errcheck // ends when the mux is closed
	return m
}

func componentLogger(l *slog.Logger) *slog.Logger {
	l = cmp.Or(l, slog.New(slog.DiscardHandler))
	return l.With("component", "rpc")
}

// Serve accepts connections from ln until ctx ends, and closes ln. Open connections continue
// until Close. It returns ctx's error, [ErrClosed], or the error of ln.
func (m *Mux) Serve(ctx context.Context, ln net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	defer context.AfterFunc(ctx, func() { ln.Close() })()
	defer ln.Close()
	var pause time.Duration
	for {
		c, err := ln.Accept()
		switch {
		case err == nil:
			pause = 0
			m.ServeConn(c)
		case m.ctx.Err() != nil:
			return ErrClosed
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept on the cluster port: %w", err)
		default: // possibly temporary, such as too many open files
			pause = min(max(2*pause, 5*time.Millisecond), time.Second)
			m.quiet.Warn("accept", "cannot accept connections on the cluster port; retrying", "err", withoutAddresses(err))
			_ = loop.Sleep(ctx, pause) // the next round returns ctx's error
		}
	}
}

// ServeConn takes over a connection that another port accepted, before its first byte was read
// (or with that byte put back). It returns immediately.
func (m *Mux) ServeConn(c net.Conn) {
	s := source(c.RemoteAddr())
	if !m.handshakes.enter(s) {
		m.refuse(c, outcomeBusy, errors.New("too many TLS handshakes at once"))
		return
	}
	if !m.enter() {
		m.handshakes.leave(s)
		c.Close()
		return
	}
	go func() {
		defer m.work.Done()
		conn := m.handshake(c)
		m.handshakes.leave(s)
		if conn != nil {
			m.dispatch(conn)
		}
	}()
}

// handshake authenticates the peer, or closes the connection.
func (m *Mux) handshake(c net.Conn) *tls.Conn {
	start := time.Now()
	if err := c.SetDeadline(start.Add(handshakeTimeout)); err != nil {
		m.refuse(c, outcomeClosed, err)
		return nil
	}
	limitUnsent(c)
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(keepAlive) // after an error, the slower defaults apply
	}
	conn := tls.Server(c, m.tls)
	if err := conn.HandshakeContext(m.ctx); err != nil {
		if m.ctx.Err() != nil {
			c.Close()
			return nil
		}
		m.refuse(c, outcomeOf(err, conn), err)
		return nil
	}
	if err := c.SetDeadline(time.Time{}); err != nil {
		m.refuse(c, outcomeClosed, err)
		return nil
	}
	m.metrics.handshake.Observe(time.Since(start).Seconds())
	return conn
}

// dispatch passes an authenticated connection to the server of its protocol.
func (m *Mux) dispatch(conn *tls.Conn) {
	state := conn.ConnectionState()
	protocol := state.NegotiatedProtocol
	if protocol == keys.ProtocolJoin {
		m.dispatchJoin(conn)
		return
	}
	peer, err := keys.PeerOf(&state)
	if err != nil {
		m.refuse(conn.NetConn(), outcomeCertificate, err)
		return
	}
	to := m.rpc
	if protocol == keys.ProtocolRaft {
		if m.votes != nil {
			if err := m.votes(peer); err != nil {
				m.refuse(conn.NetConn(), outcomeRefused, err)
				return
			}
		}
		m.mu.Lock()
		to = m.raft
		m.mu.Unlock()
		if to == nil {
			m.refuse(conn.NetConn(), outcomeInactive, errNoRaft)
			return
		}
	}
	l := m.live.add(&liveConn{conn: conn, protocol: protocol, peer: peer, on: to})
	// Check again, now that Disconnect finds the connection. Otherwise, a node that is removed
	// between the handshake and here would stay connected.
	if m.allowed != nil {
		if err := m.allowed(peer); err != nil {
			m.countRejected(outcomeRefused, err, "peer", peer.ID)
			l.close()
			return
		}
	}
	var c net.Conn = conn // net/http only supports HTTP/2 on a *tls.Conn
	if protocol == keys.ProtocolRaft {
		c = &ownedConn{Conn: conn, live: l}
	}
	if !to.deliver(c) {
		m.countRejected(outcomeInactive, ErrClosed, "peer", peer.ID)
		l.close()
		return
	}
	m.metrics.handshakes.WithLabelValues(outcomeOK).Inc()
}

func (m *Mux) dispatchJoin(conn *tls.Conn) {
	s := source(conn.RemoteAddr())
	if !m.joins.enter(s) {
		m.refuse(conn.NetConn(), outcomeBusy, errors.New("too many nodes are joining"))
		return
	}
	l := m.live.add(&liveConn{conn: conn, protocol: keys.ProtocolJoin, onClose: func() { m.joins.leave(s) }})
	// Wrap the connection, because net/http would close a bare *tls.Conn whose ALPN protocol it doesn't know.
	if !m.join.deliver(&ownedConn{Conn: conn, live: l}) {
		l.close()
		return
	}
	m.metrics.handshakes.WithLabelValues(outcomeOK).Inc()
}

// raftListener returns a listener for the raft connections of voters. Closing it closes them, and
// further ones are rejected. A second call closes the previous listener.
func (m *Mux) raftListener() *connListener {
	l := newConnListener()
	l.onClose = func() { m.live.closeWhere(func(c *liveConn) bool { return c.on == l }) }
	m.mu.Lock()
	before := m.raft
	m.raft = l
	closed := m.closed
	m.mu.Unlock()
	if before != nil {
		_ = before.Close() // always nil
	}
	if closed {
		_ = l.Close()
	}
	return l
}

// Disconnect closes all connections with a node, including raft's connections. Call it after the catalog has removed the node, so
// that Allowed rejects new connections. To close a client's connection, use [Client.Forget].
func (m *Mux) Disconnect(nodeID string) {
	n := m.live.closeWhere(func(c *liveConn) bool { return c.peer.ID == nodeID && nodeID != "" })
	if n > 0 {
		m.log.Info("closed the connections of a node", "peer", nodeID, "count", n)
	}
}

// DisconnectRaft closes the connections with a node that are used by raft, after the catalog
// has removed its vote.
func (m *Mux) DisconnectRaft(nodeID string) {
	m.live.closeWhere(func(c *liveConn) bool { return c.protocol == keys.ProtocolRaft && c.peer.ID == nodeID })
}

// enter registers work for which Close waits. It returns false if the mux is closed.
func (m *Mux) enter() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.work.Add(1)
	return true
}

// Close closes all connections, cancels the handlers and waits until they have returned.
func (m *Mux) Close() error {
	m.cancel()
	m.mu.Lock()
	m.closed = true
	raft := m.raft
	m.mu.Unlock()
	if raft != nil {
		_ = raft.Close()
	}
	err := errors.Join(m.rpc.Close(), m.join.Close(), m.rpcServer.Close(), m.joinHTTP.Close())
	m.live.closeWhere(func(*liveConn) bool { return true })
	m.work.Wait()
	m.metrics.Unregister()
	return err
}

var errNoRaft = errors.New("this node is not a voter")

// outcomeOf returns the reason why a handshake failed, as a label for metrics.
func outcomeOf(err error, conn *tls.Conn) string {
	switch {
	case errors.Is(err, keys.ErrRejected):
		return outcomeRefused
	case errors.Is(err, keys.ErrProtocol):
		return outcomeProtocol
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return outcomeTimeout
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed),
		errors.Is(err, io.ErrClosedPipe), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return outcomeClosed
	case errors.As(err, new(tls.RecordHeaderError)), conn.ConnectionState().NegotiatedProtocol == "":
		return outcomeGarbage // the ClientHello was invalid
	default:
		return outcomeCertificate
	}
}

// refuse closes a connection whose handshake failed.
func (m *Mux) refuse(c net.Conn, outcome string, err error) {
	m.countRejected(outcome, err) // before closing, so that the counters are already updated when the peer notices
	if outcome == outcomeCertificate || outcome == outcomeRefused {
		awaitClose(c)
	}
	c.Close()
}

// awaitClose gives the peer time to read the alert with the reason for the rejection. Closing a connection with unread data
// resets it, which may discard the alert, and the peer would consider this node unreachable.
func awaitClose(c net.Conn) {
	half, ok := c.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil || c.SetReadDeadline(time.Now().Add(lingerTimeout)) != nil {
		return
	}
	io.Copy(io.Discard, io.LimitReader(c, lingerBytes)) //nolint:errcheck // the connection is closed next in any case
}

const (
	lingerTimeout = time.Second
	lingerBytes   = 64 << 10
)

// countRejected counts a rejected connection, and logs it with a limit.
func (m *Mux) countRejected(outcome string, err error, attrs ...any) {
	m.metrics.handshakes.WithLabelValues(outcome).Inc()
	if err != nil {
		attrs = append(attrs, "err", withoutAddresses(err))
	}
	if outcome == outcomeClosed { // not worth a log line: port scans and health checks
		m.log.Debug("TLS handshake on the cluster port failed", append(attrs, "reason", outcome)...)
		return
	}
	m.quiet.Warn(outcome, "rejected a connection on the cluster port", append(attrs, "reason", outcome)...)
}

// withoutAddresses removes the addresses from a network error, for logs.
func withoutAddresses(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Err != nil {
		if op.Op == "remote error" || op.Op == "local error" {
			return errors.New(op.Op + ": " + op.Err.Error())
		}
		return op.Err
	}
	return err
}
