//nolint:staticcheck // x/net/http2 is deprecated, and net/http has no pool by node id yet: see DESIGN.md
package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"golang.org/x/net/http2"

	"github.com/tallygate/tallygate/cluster/keys"
)

// pool provides HTTP/2 with the connection to the node in a request's context. It uses x/net's transport instead of net/http's,
// because x/net's allows one connection for each node ID, whatever the node's address. That connection is dialed once for all
// waiting requests.
type pool Client

// nodeConn is the connection to one node. Client.mu guards its fields.
type nodeConn struct {
	cc      *http2.ClientConn // nil if there is no working connection
	conn    *tls.Conn         // used by cc
	dialing *dialing          // nil if no dial is in progress
}

// dialing is a connection attempt in progress.
type dialing struct {
	address string
	cancel  context.CancelFunc
	done    chan struct{} // closed at the end; err is set before
	err     error
}

// closeNow closes the connection below TLS, so that the peer can't delay it. The caller holds
// Client.mu, and removes the link from Client.links.
func (l *nodeConn) closeNow() {
	if l.dialing != nil {
		l.dialing.cancel()
	}
	if l.conn != nil {
		l.conn.NetConn().Close()
	}
}

// GetClientConn implements http2.ClientConnPool.
func (p *pool) GetClientConn(req *http.Request, _ string) (*http2.ClientConn, error) {
	ctx := req.Context()
	peer, ok := ctx.Value(peerKey).(Peer)
	if !ok {
		return nil, errors.New("the request has no node ID")
	}
	// Limit the attempts of one call, in case each new connection closes immediately.
	for range 3 {
		cc, wait, err := (*Client)(p).connection(peer)
		if cc != nil || err != nil {
			return cc, err
		}
		select {
		case <-wait.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		// Another caller's attempt may have used an old address.
		if wait.err != nil && (peer.Address == "" || peer.Address == wait.address) {
			return nil, wait.err
		}
	}
	return nil, fmt.Errorf("%w: its connections close immediately", ErrUnreachable)
}

// MarkDead implements http2.ClientConnPool.
func (p *pool) MarkDead(cc *http2.ClientConn) {
	c := (*Client)(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.links {
		if l.cc == cc {
			l.cc, l.conn = nil, nil
		}
	}
}

// connection returns the connection to a peer, or the connection attempt to wait for.
func (c *Client) connection(peer Peer) (*http2.ClientConn, *dialing, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, nil, ErrClosed
	}
	l := c.links[peer.ID]
	if l == nil {
		l = new(nodeConn)
		c.links[peer.ID] = l
	}
	if l.cc != nil {
		// Don't reserve a stream: HTTP/2 counts reservations as streams in use, so with more
		// waiting requests than streams, none would continue. If the connection ends before the
		// request is sent, the transport calls GetClientConn again.
		if l.cc.CanTakeNewRequest() || isBusy(l.cc) {
			return l.cc, nil, nil
		}
		l.cc, l.conn = nil, nil // it is closing
	}
	if l.dialing == nil {
		ctx, cancel := context.WithTimeout(c.ctx, dialTimeout)
		d := &dialing{address: peer.Address, cancel: cancel, done: make(chan struct{})}
		l.dialing = d
		c.work.Add(1)
		go c.connect(ctx, peer, l, d)
	}
	return nil, l.dialing, nil
}

// isBusy reports whether a connection that can't take a request is only waiting for a free stream. x/net refuses requests for
// that reason only where it wraps net/http; see DESIGN.md.
func isBusy(cc *http2.ClientConn) bool {
	state := cc.State()
	return state.StreamsActive > 0 && !state.Closing && !state.Closed
}

// connect dials for all waiting requests. It doesn't use a caller's context, because one
// canceled request must not affect the others.
func (c *Client) connect(ctx context.Context, peer Peer, l *nodeConn, d *dialing) {
	defer c.work.Done()
	defer d.cancel()
	conn, err := c.dial(ctx, peer, keys.ProtocolRPC)
	var cc *http2.ClientConn
	if err == nil {
		cc, err = c.http.NewClientConn(conn)
		if err != nil {
			conn.NetConn().Close()
			err = fmt.Errorf("%w: %w", ErrUnreachable, withoutAddresses(err))
		}
	}
	c.mu.Lock()
	l.dialing = nil
	switch {
	case err != nil:
		if c.links[peer.ID] == l {
			delete(c.links, peer.ID) // otherwise, removed nodes would remain in the map
		}
	case c.links[peer.ID] != l: // removed in the meantime
		conn.NetConn().Close()
		err = fmt.Errorf("%w: the connection attempt was canceled", ErrUnreachable)
	default:
		l.cc, l.conn = cc, conn
	}
	d.err = err
	c.mu.Unlock()
	close(d.done)
}

// dial opens an authenticated connection to a node, and rejects the certificates of all others.
func (c *Client) dial(ctx context.Context, peer Peer, protocol string) (_ *tls.Conn, err error) {
	defer func() { c.metrics.dialled(protocol, err) }()
	address := peer.Address
	if c.resolve != nil && address == "" {
		if address, err = c.resolve(peer.ID); err != nil {
			return nil, fmt.Errorf("%w: unknown address: %w", ErrUnreachable, err)
		}
	}
	if address == "" {
		return nil, fmt.Errorf("%w: unknown address", ErrUnreachable)
	}
	conf := c.ring.ClientTLS(peer.ID, keys.TLSOptions{
		NextProtos: []string{protocol},
		Allowed:    c.allowed,
	})
	conn, err := dialTLS(ctx, address, conf)
	if isAlert(err) {
		// In TLS 1.3, the peer checks our certificate only after our side of the handshake has ended. So an alert during the
		// handshake doesn't mean that the intended node rejected us. It may come from a node with a new disk at the same address,
		// which has no certificate yet.
		return nil, fmt.Errorf("%w: the node at %s can't accept connections of members: %w", ErrUnreachable, address, err)
	}
	if err != nil {
		return nil, dialError(err)
	}
	return conn, nil
}

func dialTLS(ctx context.Context, address string, conf *tls.Config) (*tls.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout, KeepAlive: 15 * time.Second}
	raw, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	limitUnsent(raw)
	conn := tls.Client(raw, conf)
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}
