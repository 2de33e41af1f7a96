package membership

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// memberlist trusts the format of encrypted messages: an empty message, or one of its first
// version with padding, makes the process panic. A removed node still has the key, so these
// forms are rejected first.
const (
	encryptedMessage = 10          // memberlist's encryptMsg, before each message on a stream
	encryptedVersion = 1           // of the encryption: no padding
	leastEncrypted   = 1 + 12 + 16 // version, nonce, tag: of a message without bytes
	mostEncrypted    = 20 << 20    // memberlist's own limit, about
	streamHeader     = 1 + 4 + 1   // message type, length, version of the encryption
)

var errForm = errors.New("not an encrypted gossip message")

// encrypted reports whether b has the form of an encrypted message with at least one byte.
func encrypted(b []byte) bool {
	return len(b) > leastEncrypted && b[0] == encryptedVersion
}

// encryptedConn is a stream that can only be read if it starts with the header of an encrypted
// message.
type encryptedConn struct {
	net.Conn
	header []byte
	passed bool
}

func (g *encryptedConn) Read(b []byte) (int, error) {
	if !g.passed {
		header := make([]byte, streamHeader)
		n, err := io.ReadFull(g.Conn, header)
		if err != nil {
			if n > 0 {
				err = errForm
			}
			return 0, err
		}

		length := binary.BigEndian.Uint32(header[1:5])
		isEncrypted := header[0] == encryptedMessage && header[5] == encryptedVersion
		validLength := length > leastEncrypted && length <= mostEncrypted
		if !isEncrypted || !validLength {
			return 0, errForm
		}

		g.header = header
		g.passed = true
	}

	if len(g.header) > 0 {
		n := copy(b, g.header)
		g.header = g.header[n:]
		return n, nil
	}
	return g.Conn.Read(b)
}

// closableTransport is the transport that memberlist uses. It limits the time to connect, and closes
// the streams that memberlist opened when this node stops.
type closableTransport struct {
	memberlist.Transport
	dialed connSet
}

// DialTimeout implements [memberlist.Transport].
func (g *closableTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	conn, err := g.Transport.DialTimeout(addr, min(timeout, dialTimeout))
	if err != nil {
		return nil, err
	}
	// memberlist writes the label before it sets a deadline.
	conn.SetDeadline(time.Now().Add(timeout)) //nolint:errcheck // memberlist sets its own next
	c := g.dialed.add(conn)
	if c == nil {
		return nil, ErrClosed
	}
	return &encryptedConn{Conn: c}, nil
}

// Shutdown implements [memberlist.Transport].
func (g *closableTransport) Shutdown() error {
	g.dialed.closeAll()
	return g.Transport.Shutdown()
}

// connSet is a set of open connections that can be closed together.
type connSet struct {
	limit int // 0: none

	mu     sync.Mutex // guards the fields below
	closed bool
	open   map[net.Conn]struct{}
}

// add adds a connection. If the set is full or closed, it closes the connection and returns nil.
func (s *connSet) add(conn net.Conn) *trackedConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.limit > 0 && len(s.open) >= s.limit {
		conn.Close()
		return nil
	}
	if s.open == nil {
		s.open = make(map[net.Conn]struct{})
	}
	s.open[conn] = struct{}{}
	return &trackedConn{conn, s}
}

// closeAll closes all connections and rejects new ones.
func (s *connSet) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for conn := range s.open {
		conn.Close()
	}
}

// trackedConn is a connection that leaves its set when it is closed.
type trackedConn struct {
	net.Conn
	set *connSet
}

// release removes the connection from its set without closing it.
func (c *trackedConn) release() {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	delete(c.set.open, c.Conn)
}

func (c *trackedConn) Close() error {
	c.release()
	return c.Conn.Close()
}
