// Package simnet is an in-process network for simulations of gossip, with loss, delay,
// partitions, and counters of what each node sent. It uses the clock of package time, so that a
// minute of a thousand nodes in testing/synctest only takes the time of its computations.
//
// Packets are lost and delayed according to [Options]. Streams are only delayed, because TCP
// retransmits lost data (the time for this is not simulated). Data sent between partitions is
// lost: packets disappear, and a dial waits for its whole timeout, as with a firewall that
// drops packets.
//
// [Loopback] is a simpler network without faults, for the ports of whole nodes.
//
// In a synctest bubble, close the nodes and then sleep for half a minute before its first
// function returns, because memberlist's pending operations end by timeouts.
package simnet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// Port is the port of every transport.
const Port = 7946

// inbox is the number of packets that a node can leave unread, like a socket's buffer.
const inbox = 4096

var errDown = errors.New("simnet: transport is shut down")

// Options configure the faults of the simulated network.
type Options struct {
	Loss  float64 // probability that a packet is lost, 0 to 1
	Delay func(from, to netip.Addr) time.Duration
	Seed  uint64 // decides which packets are lost
}

// Network connects transports. All methods are safe for concurrent use.
type Network struct {
	delay func(from, to netip.Addr) time.Duration

	mu    sync.Mutex
	loss  float64
	rand  *rand.Rand
	nodes map[netip.Addr]*Transport
	group map[netip.Addr]int
	count uint32
}

// New makes a network without nodes.
func New(opts Options) *Network {
	return &Network{
		delay: opts.Delay, loss: opts.Loss, rand: rand.New(rand.NewPCG(opts.Seed, 1)),
		nodes: make(map[netip.Addr]*Transport), group: make(map[netip.Addr]int),
	}
}

// SetLoss changes the probability that a packet is lost.
func (n *Network) SetLoss(p float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = p
}

// Partition separates the groups from each other. Addresses in no group reach only each other.
// It replaces the previous partition.
func (n *Network) Partition(groups ...[]netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.group = make(map[netip.Addr]int)
	for i, g := range groups {
		for _, a := range g {
			n.group[a] = i + 1
		}
	}
}

// Heal ends the partition.
func (n *Network) Heal() { n.Partition() }

// Transport adds a node with an address of its own, for memberlist to use.
func (n *Network) Transport() *Transport {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.count++
	addr := netip.AddrFrom4([4]byte{10, byte(n.count >> 16), byte(n.count >> 8), byte(n.count)})
	t := &Transport{
		net: n, addr: netip.AddrPortFrom(addr, Port),
		packets: make(chan *memberlist.Packet, inbox), streams: make(chan net.Conn), done: make(chan struct{}),
	}
	n.nodes[addr] = t
	return t
}

// route returns the receiver, or nil if the address is unreachable, and whether a packet would be
// lost.
func (n *Network) route(from *Transport, address string) (to *Transport, delay time.Duration, lost bool, err error) {
	ap, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, 0, false, fmt.Errorf("simnet: %w", err)
	}
	if n.delay != nil {
		delay = n.delay(from.addr.Addr(), ap.Addr())
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	reachable := n.group[from.addr.Addr()] == n.group[ap.Addr()] && ap.Port() == Port
	if reachable {
		to = n.nodes[ap.Addr()]
	}
	lost = n.loss > 0 && n.rand.Float64() < n.loss
	return to, delay, lost, nil
}

// Stats are counts of one node. Bytes don't include IP, UDP and TCP headers.
type Stats struct {
	PacketsSent, PacketBytesSent         uint64
	PacketsReceived, PacketBytesReceived uint64
	PacketsOverrun                       uint64 // arrived when the inbox was full
	StreamsOpened, StreamBytesSent       uint64
}

type counters struct {
	packetsOut, bytesOut, packetsIn, bytesIn, overrun, streams, streamBytes atomic.Uint64
}

// Transport is one node's access to the network.
type Transport struct {
	net     *Network
	addr    netip.AddrPort
	packets chan *memberlist.Packet
	streams chan net.Conn
	done    chan struct{}
	once    sync.Once
	traffic counters
}

var _ memberlist.NodeAwareTransport = (*Transport)(nil)

// Addr returns the node's address.
func (t *Transport) Addr() netip.AddrPort { return t.addr }

// Stats returns the current counts.
func (t *Transport) Stats() Stats {
	c := &t.traffic
	return Stats{
		c.packetsOut.Load(), c.bytesOut.Load(), c.packetsIn.Load(), c.bytesIn.Load(),
		c.overrun.Load(), c.streams.Load(), c.streamBytes.Load(),
	}
}

// FinalAdvertiseAddr returns the node's address and ignores its arguments.
func (t *Transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.addr.Addr().AsSlice(), Port, nil
}

// WriteTo sends a packet.
func (t *Transport) WriteTo(b []byte, addr string) (time.Time, error) {
	now := time.Now()
	to, delay, lost, err := t.net.route(t, addr)
	if err != nil {
		return now, err
	}

	t.traffic.packetsOut.Add(1)
	t.traffic.bytesOut.Add(uint64(len(b)))
	if to == nil || lost {
		return now, nil
	}

	p := &memberlist.Packet{Buf: append([]byte(nil), b...), From: net.UDPAddrFromAddrPort(t.addr)}
	if delay == 0 {
		to.deliver(p)
	} else {
		time.AfterFunc(delay, func() { to.deliver(p) })
	}
	return now, nil
}

// WriteToAddress sends a packet.
func (t *Transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, a.Addr)
}

func (t *Transport) deliver(p *memberlist.Packet) {
	p.Timestamp = time.Now()
	size := uint64(len(p.Buf)) // memberlist decrypts in place, and owns it once sent
	select {
	case <-t.done:
	case t.packets <- p:
		t.traffic.packetsIn.Add(1)
		t.traffic.bytesIn.Add(size)
	default:
		t.traffic.overrun.Add(1)
	}
}

// PacketCh returns the channel of received packets.
func (t *Transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh returns the channel of incoming streams.
func (t *Transport) StreamCh() <-chan net.Conn { return t.streams }

// DialTimeout opens a stream.
func (t *Transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	to, delay, _, err := t.net.route(t, addr)
	if err != nil {
		return nil, err
	}

	deadline := time.NewTimer(timeout)
	defer deadline.Stop()
	failed := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(t.addr), Err: err}
	}

	if to == nil || 2*delay >= timeout {
		select {
		case <-deadline.C:
			return failed(os.ErrDeadlineExceeded)
		case <-t.done:
			return failed(errDown)
		}
	}

	time.Sleep(2 * delay) // the handshake
	here, there := net.Pipe()
	here.SetDeadline(time.Now().Add(timeout)) //nolint:errcheck // a pipe accepts any deadline
	t.traffic.streams.Add(1)

	select {
	case to.streams <- &conn{there, to, t}:
		return &conn{here, t, to}, nil
	case <-deadline.C:
		return failed(os.ErrDeadlineExceeded)
	case <-to.done:
		return failed(errDown)
	case <-t.done:
		return failed(errDown)
	}
}

// DialAddressTimeout opens a stream.
func (t *Transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

// Shutdown takes the node off the network.
func (t *Transport) Shutdown() error {
	t.once.Do(func() {
		close(t.done)
		t.net.mu.Lock()
		defer t.net.mu.Unlock()
		delete(t.net.nodes, t.addr.Addr())
	})
	return nil
}

// conn is one end of a stream. Writes are delayed, and fail if the network is partitioned.
type conn struct {
	net.Conn
	from, to *Transport
}

func (c *conn) Write(b []byte) (int, error) {
	to, delay, _, err := c.from.net.route(c.from, c.to.addr.String())
	if err != nil || to == nil {
		c.Close()
		return 0, &net.OpError{Op: "write", Net: "tcp", Addr: c.RemoteAddr(), Err: os.ErrDeadlineExceeded}
	}
	time.Sleep(delay)
	n, err := c.Conn.Write(b)
	c.from.traffic.streamBytes.Add(uint64(n))
	return n, err
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.from.addr) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.to.addr) }
