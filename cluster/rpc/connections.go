package rpc

import (
	"crypto/tls"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/keys"
)

// connections lists the open connections, so that a removed node's connections can be closed.
type connections struct {
	gauge *prometheus.GaugeVec

	mu  sync.Mutex // guards all fields
	all map[net.Conn]*liveConn
}

// liveConn is an authenticated connection. It can be closed from several places, and is closed
// only once.
type liveConn struct {
	of       *connections
	conn     *tls.Conn
	protocol string
	peer     keys.NodeIdentity // zero for a joining node
	on       *connListener     // where it was accepted; nil if this node dialed it
	onClose  func()            // may be nil
}

func newConnections(gauge *prometheus.GaugeVec) *connections {
	return &connections{gauge: gauge, all: make(map[net.Conn]*liveConn)}
}

func (c *connections) add(l *liveConn) *liveConn {
	l.of = c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all[l.conn] = l
	c.gauge.WithLabelValues(l.protocol).Inc()
	return l
}

// find returns the entry of a connection that net/http accepted, or nil if it is closed.
func (c *connections) find(conn net.Conn) *liveConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all[conn]
}

// closeWhere closes the matching connections and returns their number.
func (c *connections) closeWhere(match func(*liveConn) bool) int {
	c.mu.Lock()
	var found []*liveConn
	for _, l := range c.all {
		if match(l) {
			found = append(found, l)
		}
	}
	c.mu.Unlock()
	for _, l := range found {
		l.close()
	}
	return len(found)
}

// forget removes the connection from the list, and reports whether it was there.
func (l *liveConn) forget() bool {
	c := l.of
	c.mu.Lock()
	_, there := c.all[l.conn]
	if there {
		delete(c.all, l.conn)
		c.gauge.WithLabelValues(l.protocol).Dec()
	}
	c.mu.Unlock()
	if there && l.onClose != nil {
		l.onClose()
	}
	return there
}

// close closes the connection below TLS, because sending a close_notify alert could block.
func (l *liveConn) close() {
	l.forget()
	l.conn.NetConn().Close()
}

// ownedConn is a connection of raft or the join server. Closing it removes it from the list.
type ownedConn struct {
	*tls.Conn
	live *liveConn
}

func (c *ownedConn) Close() error {
	c.live.close()
	return nil
}

// limiter limits the connections of unauthenticated clients, in total and for each source, so
// that one that stalls doesn't block the others.
type limiter struct {
	total, perSource int

	mu      sync.Mutex // guards the fields below
	now     int
	sources map[netip.Prefix]int
}

func newLimiter(total, perSource int) *limiter {
	return &limiter{total: total, perSource: perSource, sources: make(map[netip.Prefix]int)}
}

// source returns the network that an address counts for: the address itself or, for IPv6, its /64,
// because a customer has at least that (RFC 6177).
func source(addr net.Addr) netip.Prefix {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}
	a := tcp.AddrPort().Addr().Unmap().WithZone("")
	bits := 32
	if a.Is6() {
		bits = 64
	}
	p, err := a.Prefix(bits)
	if err != nil {
		return netip.Prefix{}
	}
	return p
}

// enter takes a slot for a source. It returns false if the total limit or the source's limit is reached. leave releases the slot.
func (l *limiter) enter(s netip.Prefix) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.now >= l.total || l.sources[s] >= l.perSource {
		return false
	}
	l.now++
	l.sources[s]++
	return true
}

func (l *limiter) leave(s netip.Prefix) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now--
	if l.sources[s]--; l.sources[s] == 0 {
		delete(l.sources, s)
	}
}

// connListener is a net.Listener for the connections of one protocol, which the mux accepted.
type connListener struct {
	conns   chan net.Conn // not buffered: a connection has one owner at any time
	done    chan struct{}
	once    sync.Once
	onClose func() // may be nil
}

func newConnListener() *connListener {
	return &connListener{conns: make(chan net.Conn), done: make(chan struct{})}
}

// deliver waits until c is accepted. It returns false if the listener is closed, and the caller
// must close c.
func (l *connListener) deliver(c net.Conn) bool {
	select {
	case <-l.done: // even if Accept is waiting
		return false
	default:
	}
	select {
	case l.conns <- c:
		return true
	case <-l.done:
		return false
	}
}

// Accept implements net.Listener.
func (l *connListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. Connections that were accepted are not closed
// unless onClose does it.
func (l *connListener) Close() error {
	l.once.Do(func() {
		close(l.done)
		if l.onClose != nil {
			l.onClose()
		}
	})
	return nil
}

// Addr implements net.Listener. The cluster port isn't a single listener, because the gossip port
// hands over connections too.
func (l *connListener) Addr() net.Addr { return raftAddr("cluster") }

// maxUnsent is how many bytes the kernel buffers before they can be sent.
const maxUnsent = 128 << 10

// limitUnsent makes writes block while much data is unsent (TCP_NOTSENT_LOWAT, tcp(7)).
// Otherwise the kernel buffers megabytes for a slow link: writes don't show whether data
// still flows, and pings and small answers queue behind it. It only has an effect on Linux.
func limitUnsent(c net.Conn) {
	const notSentLowat = 25
	s, ok := c.(syscall.Conn)
	if !ok || runtime.GOOS != "linux" {
		return
	}
	if raw, err := s.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, notSentLowat, maxUnsent) })
	}
}
