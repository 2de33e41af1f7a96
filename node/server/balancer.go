package server

import (
	"bytes"
	"io"
	"net"
	"slices"

	"github.com/pires/go-proxyproto"
)

// withProxyProtocol gives a connection of a load balancer the address of its client, which the
// balancer sends first, in the PROXY protocol (version 1 or 2). As its specification requires
// (section 2), the header is not detected automatically: connections from [Options].Balancers must
// have it; from others it is an invalid request.
func withProxyProtocol(conn anonymousConn) net.Conn {
	return proxyproto.NewConn(&balancerConn{anonymousConn: conn}, proxyproto.WithPolicy(proxyproto.REQUIRE), proxyproto.SetReadHeaderTimeout(headerTime))
}

// balancerConn lets version 2 headers of the family UNSPEC pass, which balancers send for
// clients whose address they can't express. The specification (section 2.2) leaves it to the
// receiver to accept them and use the connection's own address; proxyproto does so for the
// command LOCAL only, so PROXY becomes LOCAL.
type balancerConn struct {
	anonymousConn
	begun bool
}

// The start of a version 2 header: the signature, version 2 with the command, the family.
var (
	unspecProxy = append(slices.Clone(proxyproto.SIGV2), byte(proxyproto.PROXY), byte(proxyproto.UNSPEC))
	unspecLocal = append(slices.Clone(proxyproto.SIGV2), byte(proxyproto.LOCAL), byte(proxyproto.UNSPEC))
)

func (c *balancerConn) Read(p []byte) (int, error) {
	if c.begun || len(p) < len(unspecProxy) {
		return c.anonymousConn.Read(p)
	}
	c.begun = true
	n, err := io.ReadAtLeast(c.anonymousConn, p, len(unspecProxy)) // every header is longer
	if bytes.HasPrefix(p[:n], unspecProxy) {
		copy(p, unspecLocal)
	}
	return n, err
}
