package rpc

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/tallygate/tallygate/cluster/keys"
)

// dialFunc opens the connection below TLS.
type dialFunc func(ctx context.Context, address string) (net.Conn, error)

// dial opens an authenticated connection to a node, and rejects the certificates of all others.
func (c *Client) dial(ctx context.Context, open dialFunc, peer Peer, protocol string) (_ *tls.Conn, err error) {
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
	conn, err := dialTLS(ctx, open, address, conf)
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

func dialTLS(ctx context.Context, open dialFunc, address string, conf *tls.Config) (*tls.Conn, error) {
	raw, err := open(ctx, address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, conf)
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}

// DialTCP opens a TCP connection to a node.
func DialTCP(ctx context.Context, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout, KeepAlive: 15 * time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	limitUnsent(conn)
	return conn, nil
}
