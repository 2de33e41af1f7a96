package membership

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	tlsHandshake = 0x16 // first byte of a TLS record with a ClientHello: RFC 8446, section 5.1
	labelHeader  = 244  // memberlist's hasLabelMsg; a length and the label follow

	firstByteWait = 5 * time.Second // for the first byte of a connection, which shows its protocol
	maxStreams    = 512             // maximum number of connections that are gossip or not identified yet
	packetQueue   = 1024            // packets waiting for memberlist
)

// Reasons to reject a packet or connection.
const (
	reasonGarbage       = "garbage"
	reasonOtherCluster  = "other cluster"
	reasonUndecryptable = "undecryptable"
	reasonOverload      = "overload"
	reasonSilent        = "silent"
)

var rejectReasons = []string{reasonGarbage, reasonOtherCluster, reasonUndecryptable, reasonOverload, reasonSilent}

// Port is an open gossip port, for packets and connections.
type Port interface {
	memberlist.Transport
	GetAutoBindPort() int
}

// ListenOnSockets opens UDP and TCP on one port.
func ListenOnSockets(config *memberlist.NetTransportConfig) (Port, error) {
	port, err := memberlist.NewNetTransport(config)
	for tries := 16; err != nil && config.BindPort == 0 && tries > 0; tries-- { // the port that TCP got may be taken for UDP
		port, err = memberlist.NewNetTransport(config)
	}
	return port, err
}

// sockets is a filter around memberlist's transport. It drops what can't be gossip of this cluster,
// and passes TLS connections to onStream.
type sockets struct {
	Port
	advertise netip.Addr

	prefix   []byte // prefix of each packet of this cluster
	onStream func(net.Conn)
	reject   func(reason string) // counts and logs

	packets  chan *memberlist.Packet
	streams  chan net.Conn
	accepted connSet // gossip or not identified yet
	done     chan struct{}
	shutdown sync.Once
	wg       sync.WaitGroup
}

// newSockets opens the gossip port. Without an address to advertise, it uses the bound one.
func newSockets(opts Options, reject func(string)) (*sockets, error) {
	bind, advertise, label := opts.Bind, opts.Advertise, opts.ClusterLabel
	addr, err := net.ResolveTCPAddr("tcp", bind)
	if err != nil {
		return nil, fmt.Errorf("gossip address %q: %w", bind, err)
	}

	bound := addr.AddrPort().Addr().Unmap()
	if !advertise.IsValid() {
		advertise = bound
	}
	if !advertise.IsValid() || advertise.IsUnspecified() {
		return nil, fmt.Errorf("gossip address %q: an address to advertise is required", bind)
	}

	t := &sockets{
		advertise: advertise,
		onStream:  opts.OnStream,
		reject:    reject,
		prefix:    append([]byte{labelHeader, byte(len(label))}, label...),
		packets:   make(chan *memberlist.Packet, packetQueue),
		streams:   make(chan net.Conn),
		accepted:  connSet{limit: maxStreams},
		done:      make(chan struct{}),
	}

	config := &memberlist.NetTransportConfig{BindAddrs: []string{""}, BindPort: addr.Port, Logger: log.New(socketLog(reject), "", 0)}
	if bound.IsValid() {
		config.BindAddrs[0] = bound.WithZone("").String()
	}
	t.Port, err = opts.Listen(config)
	if err != nil {
		return nil, fmt.Errorf("listen for gossip: %w", err)
	}

	t.wg.Go(t.filter)
	return t, nil
}

// socketLog counts the errors that memberlist's transport logs. It omits their text, which may
// contain a stranger's address.
type socketLog func(reason string)

func (reject socketLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "packet too short") {
		reject(reasonGarbage)
	} else {
		reject(reasonOverload) // no file descriptors, most likely
	}
	return len(line), nil
}

// FinalAdvertiseAddr implements [memberlist.Transport].
func (t *sockets) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.advertise.AsSlice(), t.GetAutoBindPort(), nil
}

// PacketCh implements [memberlist.Transport].
func (t *sockets) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements [memberlist.Transport].
func (t *sockets) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown closes the sockets and waits for the goroutines that read them.
func (t *sockets) Shutdown() (err error) {
	t.shutdown.Do(func() {
		err = t.Port.Shutdown() // first, because it waits until filter has taken everything
		close(t.done)
		t.accepted.closeAll()
		t.wg.Wait()
	})
	return err
}

// filter takes packets and connections from the sockets. It never waits for memberlist.
func (t *sockets) filter() {
	for {
		select {
		case p := <-t.Port.PacketCh():
			reason := t.check(p.Buf)
			if reason != "" {
				t.reject(reason)
				continue
			}

			p.Buf = bytes.Clone(p.Buf) // the queue must not keep 64 KiB for each packet
			select {
			case t.packets <- p:
			default:
				t.reject(reasonOverload) // gossip makes up for lost packets
			}
		case conn := <-t.Port.StreamCh():
			c := t.accepted.add(conn)
			if c != nil {
				t.wg.Go(func() { t.route(c) })
			} else {
				t.reject(reasonOverload)
			}
		case <-t.done:
			return
		}
	}
}

// check returns the reason why a packet doesn't belong to this cluster, or "" if the packet looks valid.
func (t *sockets) check(b []byte) string {
	switch {
	case bytes.HasPrefix(b, t.prefix):
		if encrypted(b[len(t.prefix):]) {
			return ""
		}
	case len(b) > 2 && b[0] == labelHeader && b[1] != 0 && len(b) >= 2+int(b[1]):
		return reasonOtherCluster
	}
	return reasonGarbage
}

// route passes a connection to memberlist or OnStream, depending on its first byte.
func (t *sockets) route(c *trackedConn) {
	start := make([]byte, len(t.prefix))
	c.SetReadDeadline(time.Now().Add(firstByteWait)) //nolint:errcheck // the read returns the error
	n, err := io.ReadAtLeast(c, start[:1], 1)

	reason := ""
	switch {
	case err != nil:
		reason = reasonSilent
	case start[0] == tlsHandshake && t.onStream != nil:
		c.release()
		c.SetReadDeadline(time.Time{})                               //nolint:errcheck // the next read returns the error
		go t.onStream(&prefixedConn{Conn: c.Conn, first: start[:n]}) // Shutdown must not wait for the receiver
		return
	case start[0] != labelHeader:
		reason = reasonGarbage
	default:
		n, err = io.ReadFull(c, start[1:])
		if err != nil || !bytes.Equal(start, t.prefix) {
			reason = reasonOtherCluster
			if n == 0 || start[1] == 0 {
				reason = reasonGarbage
			}
			break
		}

		select {
		case t.streams <- &prefixedConn{Conn: &encryptedConn{Conn: c}, first: start}:
			return
		case <-t.done:
		}
	}

	_ = c.Close()
	if reason != "" {
		t.reject(reason)
	}
}

// prefixedConn is a connection whose first bytes were already read.
type prefixedConn struct {
	net.Conn
	first []byte
}

func (c *prefixedConn) Read(b []byte) (int, error) {
	if len(c.first) > 0 {
		n := copy(b, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}
