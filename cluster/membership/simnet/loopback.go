package simnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

// backlog is the number of connections that a listener can leave unaccepted.
const backlog = 1024

// Loopback simulates the ports of one machine, for whole nodes. Unlike a [Network], it loses and delays nothing, and a closed
// port refuses connections. Only the port of an address matters. The zero value is ready for concurrent use.
//
// Several synctest bubbles can share a Loopback if each uses only its own ports.
type Loopback struct {
	mu       sync.Mutex // guards the fields below
	ports    map[uint16]*listener
	lastPort uint16
}

// FreeAddress returns an unused address, which a listener on port 0 won't get.
func (l *Loopback) FreeAddress() string { return l.nextAddress().String() }

func (l *Loopback) nextAddress() netip.AddrPort {
	const first = 10_000 // tests use lower ports for addresses without a listener

	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastPort = max(l.lastPort+1, first)
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), l.lastPort)
}

// Listen is like [net.Listen] for TCP.
func (l *Loopback) Listen(address string) (net.Listener, error) {
	addr, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}
	return l.open(addr, nil)
}

// ListenGossip is like [memberlist.NewNetTransport].
func (l *Loopback) ListenGossip(config *memberlist.NetTransportConfig) (*GossipPort, error) {
	addr := &net.TCPAddr{IP: net.ParseIP(config.BindAddrs[0]), Port: config.BindPort}
	port, err := l.open(addr, make(chan *memberlist.Packet, inbox))
	if err != nil {
		return nil, err
	}
	return &GossipPort{port}, nil
}

func (l *Loopback) open(addr *net.TCPAddr, packets chan *memberlist.Packet) (*listener, error) {
	if v4 := addr.IP.To4(); v4 != nil {
		addr.IP = v4 // as package net reports it
	}
	if addr.Port == 0 {
		addr.Port = int(l.nextAddress().Port())
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ports[uint16(addr.Port)] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: addr, Err: syscall.EADDRINUSE}
	}
	if l.ports == nil {
		l.ports = make(map[uint16]*listener)
	}

	port := &listener{machine: l, addr: addr, conns: make(chan net.Conn, backlog), packets: packets, closed: make(chan struct{})}
	l.ports[uint16(addr.Port)] = port
	return port, nil
}

// Dial opens a connection to IP:PORT.
func (l *Loopback) Dial(ctx context.Context, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err := errors.Join(err, ctx.Err()); err != nil {
		return nil, err
	}
	remote := net.TCPAddrFromAddrPort(to)
	local := &net.TCPAddr{IP: remote.IP}

	l.mu.Lock()
	defer l.mu.Unlock()
	port := l.ports[to.Port()]
	if port == nil || len(port.conns) == backlog {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: remote, Err: syscall.ECONNREFUSED}
	}

	here, there := bufferedPipe()
	port.conns <- &addressedConn{Conn: there, local: remote, remote: local}
	return &addressedConn{Conn: here, local: local, remote: remote}, nil
}

// listener is an open port. Connections and packets are added under the machine's lock, so none arrives after Close.
type listener struct {
	machine *Loopback
	addr    *net.TCPAddr
	conns   chan net.Conn
	packets chan *memberlist.Packet // nil unless it is a gossip port
	closed  chan struct{}
}

func (p *listener) Addr() net.Addr { return p.addr }

func (p *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *listener) Close() error {
	p.machine.mu.Lock()
	defer p.machine.mu.Unlock()
	if p.machine.ports[uint16(p.addr.Port)] != p {
		return net.ErrClosed
	}
	delete(p.machine.ports, uint16(p.addr.Port))
	close(p.closed)

	for {
		select {
		case unaccepted := <-p.conns:
			unaccepted.Close()
		default:
			return nil
		}
	}
}

// GossipPort is a transport for memberlist on a [Loopback].
type GossipPort struct{ port *listener }

// GetAutoBindPort returns the number of the port.
func (g *GossipPort) GetAutoBindPort() int { return g.port.addr.Port }

// FinalAdvertiseAddr returns the bound address and ignores its arguments.
func (g *GossipPort) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return g.port.addr.IP, g.port.addr.Port, nil
}

// PacketCh returns the channel of received packets.
func (g *GossipPort) PacketCh() <-chan *memberlist.Packet { return g.port.packets }

// StreamCh returns the channel of incoming connections.
func (g *GossipPort) StreamCh() <-chan net.Conn { return g.port.conns }

// Shutdown closes the port.
func (g *GossipPort) Shutdown() error { return g.port.Close() }

// DialTimeout opens a connection.
func (g *GossipPort) DialTimeout(address string, _ time.Duration) (net.Conn, error) {
	return g.port.machine.Dial(context.Background(), address)
}

// WriteTo sends a packet. It is lost if the port is closed or its inbox is full.
func (g *GossipPort) WriteTo(b []byte, address string) (time.Time, error) {
	now := time.Now()
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return now, err
	}
	packet := &memberlist.Packet{Buf: bytes.Clone(b), From: net.UDPAddrFromAddrPort(g.port.addr.AddrPort()), Timestamp: now}

	g.port.machine.mu.Lock()
	defer g.port.machine.mu.Unlock()
	if port := g.port.machine.ports[to.Port()]; port != nil && len(port.packets) < cap(port.packets) {
		port.packets <- packet
	}
	return now, nil
}

type addressedConn struct {
	net.Conn
	local, remote net.Addr
}

func (c *addressedConn) LocalAddr() net.Addr  { return c.local }
func (c *addressedConn) RemoteAddr() net.Addr { return c.remote }

// bufferedPipe is like [net.Pipe], but a write doesn't wait for the reader. Both ends of a TLS connection may write at once.
func bufferedPipe() (net.Conn, net.Conn) {
	a, nearA := net.Pipe()
	b, nearB := net.Pipe()
	forward(nearB, nearA)
	forward(nearA, nearB)
	return a, b
}

// forward copies data in the background. When the sender has closed its end, the receiver gets the rest, and then io.EOF.
func forward(to io.WriteCloser, from io.Reader) {
	const maxWrites = 256
	writes := make(chan []byte, maxWrites)

	go func() {
		defer close(writes)
		for buf := make([]byte, 16<<10); ; {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			writes <- bytes.Clone(buf[:n])
		}
	}()
	go func() {
		defer to.Close()
		for data := range writes {
			_, _ = to.Write(data) // after an error, the rest is dropped
		}
	}()
}
