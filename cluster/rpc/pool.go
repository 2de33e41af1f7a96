package rpc

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/tallygate/tallygate/cluster/keys"
)

// link is the transport to one node. It exists while it has users, so nothing remains of a node that has left.
type link struct {
	client    *Client
	nodeID    string
	transport *http.Transport

	ctx    context.Context
	cancel context.CancelFunc // ends its dials and closes its connections

	users       int // calls that wait for a response, dials and open connections; guarded by Client.mu
	lastFailure atomic.Pointer[dialFailure]
}

// dialFailure is the result of a dial that failed.
type dialFailure struct {
	address string
	err     error
}

// caller is what a dial knows about its call. net/http passes it on in the context.
type caller struct {
	peer        Peer
	lastFailure *dialFailure // of the link, when the call began
}

// roundTrip sends a request to a peer.
func (c *Client) roundTrip(peer Peer, req *http.Request) (*http.Response, error) {
	l, err := c.acquireLink(peer.ID)
	if err != nil {
		return nil, err
	}
	defer l.release()

	ctx := context.WithValue(req.Context(), callerKey, caller{peer, l.lastFailure.Load()})
	return l.transport.RoundTrip(req.WithContext(ctx))
}

// acquireLink returns the link to a node. The caller must release it.
func (c *Client) acquireLink(nodeID string) (*link, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, ErrClosed
	}

	l := c.links[nodeID]
	if l == nil {
		l = c.newLink(nodeID)
		c.links[nodeID] = l
		c.work.Add(1)
	}
	l.users++
	return l, nil
}

func (c *Client) newLink(nodeID string) *link {
	var protocols http.Protocols
	protocols.SetHTTP2(true)

	l := &link{client: c, nodeID: nodeID}
	l.ctx, l.cancel = context.WithCancel(c.ctx)
	l.transport = &http.Transport{
		Protocols:          &protocols,
		DialTLSContext:     l.dial,
		MaxConnsPerHost:    1, // one dial at a time; net/http doesn't count connections whose streams are all in use
		DisableCompression: true,
		IdleConnTimeout:    idleTimeout,
		// Don't set StrictMaxConcurrentRequests: calls would stall (golang/go#70809).
		HTTP2: &http.HTTP2Config{
			MaxReadFrameSize: maxFrame,
			SendPingTimeout:  pingAfter,
			PingTimeout:      pingTimeout,
			WriteByteTimeout: pingAfter + pingTimeout,
		},
	}
	return l
}

// retain adds a user, unless the link has ended.
func (l *link) retain() error {
	l.client.mu.Lock()
	defer l.client.mu.Unlock()
	if l.ctx.Err() != nil {
		return fmt.Errorf("%w: the connection attempt was canceled", ErrUnreachable)
	}
	l.users++
	return nil
}

// release removes a user. The link ends with its last one.
func (l *link) release() {
	c := l.client
	c.mu.Lock()
	defer c.mu.Unlock()

	l.users--
	if l.users > 0 {
		return
	}
	l.cancel()
	if c.links[l.nodeID] == l { // after Forget, the node may have another link
		delete(c.links, l.nodeID)
	}
	c.work.Done()
}

// dial opens a connection for the transport. It continues if its call is canceled, because other calls may wait for it.
func (l *link) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	// After a failed dial, net/http dials for each waiting call in turn. If the node is silent, the tenth call would wait for ten
	// timeouts. So these calls share the failure, unless they know another address.
	call, _ := ctx.Value(callerKey).(caller)
	failure := l.lastFailure.Load()
	failedMeanwhile := failure != call.lastFailure
	if failedMeanwhile && (call.peer.Address == "" || call.peer.Address == failure.address) {
		return nil, failure.err
	}

	if err := l.retain(); err != nil {
		return nil, err
	}
	defer l.release()

	ctx, cancel := context.WithTimeout(l.ctx, dialTimeout)
	defer cancel()
	conn, err := l.client.dial(ctx, l.dialTCP, call.peer, keys.ProtocolRPC)
	if err != nil {
		l.lastFailure.Store(&dialFailure{call.peer.Address, err})
		return nil, err
	}
	return conn, nil
}

// dialTCP opens a connection that is a user of the link. If the link ends, it is closed below TLS, so that the peer can't delay that.
func (l *link) dialTCP(ctx context.Context, address string) (net.Conn, error) {
	conn, err := l.client.open(ctx, address)
	if err != nil {
		return nil, err
	}
	if err := l.retain(); err != nil {
		conn.Close()
		return nil, err
	}

	stop := context.AfterFunc(l.ctx, func() { conn.Close() })
	return &linkConn{Conn: conn, release: sync.OnceFunc(func() {
		stop()
		l.release()
	})}, nil
}

// linkConn is a connection that releases its link when it is closed.
type linkConn struct {
	net.Conn
	release func()
}

func (c *linkConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}
