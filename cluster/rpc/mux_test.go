package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// connect opens a TLS connection to a node with the configuration.
func connect(t *testing.T, n *node, conf *tls.Config) (*tls.Conn, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	conn, err := dialTLS(ctx, DialTCP, n.address, conf)
	if err == nil {
		t.Cleanup(func() { conn.NetConn().Close() })
		conn.SetDeadline(time.Now().Add(2 * time.Minute))
	}
	return conn, err
}

func TestGarbageIsRefusedAndLoggedOnce(t *testing.T) {
	n := newCluster(t).node(t, "a", true)
	for name, c := range map[string]struct {
		bytes   string
		outcome string
	}{
		"HTTP request":                        {"GET / HTTP/1.1\r\nHost: x\r\n\r\n", outcomeGarbage},
		"gossip message":                      {"\x09\x00\x00\x01\x00" + strings.Repeat("\xff", 300), outcomeGarbage},
		"SSH":                                 {"SSH-2.0-OpenSSH_9.2\r\n", outcomeGarbage},
		"TLS record that isn't a ClientHello": {"\x16\x03\x01\x00\x05\x02\x00\x00\x01\x00", outcomeGarbage},
		"invalid ClientHello":                 {"\x16\x03\x01\x00\x08\x01\x00\x00\x04\xff\xff\xff\xff", outcomeGarbage},
		"TLS record that is too long":         {"\x16\x03\x01\xff\xff" + strings.Repeat("x", 100), outcomeGarbage},
		"incomplete ClientHello":              {"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", outcomeClosed},
		"no data":                             {"", outcomeClosed},
	} {
		t.Run(name, func(t *testing.T) {
			before := n.handshakes(t, c.outcome)
			conn, err := net.Dial("tcp", n.address)
			require.NoError(t, err)
			defer conn.Close()
			io.WriteString(conn, c.bytes)
			conn.(*net.TCPConn).CloseWrite()
			conn.SetReadDeadline(time.Now().Add(2 * time.Minute))
			if _, err := io.Copy(io.Discard, conn); errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the connection was not closed: %v", err)
			}
			testwait.Until(t, "the outcome "+c.outcome+" is counted", func() bool { return n.handshakes(t, c.outcome) == before+1 })
		})
	}
	if got := n.log.count("level=WARN"); got != 1 {
		t.Errorf("%d warnings, want one for all garbage:\n%s", got, n.log)
	}
	if strings.Contains(n.log.String(), "127.0.0.1") {
		t.Errorf("the log contains an address:\n%s", n.log)
	}
}

func TestStalledHandshakeIsClosed(t *testing.T) {
	for name, sent := range map[string]string{
		"no data sent":           "",
		"incomplete ClientHello": "\x16\x03\x01\x02\x00\x01\x00",
		"one byte per second":    "slow",
	} {
		t.Run(name, func(t *testing.T) {
			ring := newCluster(t).Ring(t, "a", false)
			synctest.Test(t, func(t *testing.T) {
				mux := NewMux(MuxOptions{Keyring: ring})
				defer mux.Close()
				near, far := net.Pipe()
				defer far.Close()
				start := time.Now()
				mux.ServeConn(near)
				var writer sync.WaitGroup
				defer writer.Wait()
				if sent == "slow" {
					writer.Go(func() {
						for _, err := io.WriteString(far, "\x16\x03\x01\x02\x00"); err == nil; _, err = far.Write([]byte{1}) {
							time.Sleep(time.Second)
						}
					})
				} else {
					io.WriteString(far, sent)
				}
				io.Copy(io.Discard, far)
				if waited := time.Since(start); waited != handshakeTimeout {
					t.Errorf("the connection was closed after %s, want %s", waited, handshakeTimeout)
				}
			})
		})
	}
}

func TestHandshakesAreLimitedBySource(t *testing.T) {
	l := newLimiter(10, 4)
	first, other := source(tcp("192.0.2.1:1000")), source(tcp("192.0.2.2:1000"))
	for i := range 4 {
		if !l.enter(first) {
			t.Fatalf("slot %d was refused", i)
		}
	}
	if l.enter(first) {
		t.Error("a source got more slots than its limit")
	}
	if !l.enter(other) {
		t.Error("another source got no slot")
	}
	for range 4 {
		l.leave(first)
	}
	l.leave(other)
	assert.Zero(t, l.now, "slots in use after all were released")
	assert.Empty(t, l.sources, "sources after all slots were released")

	for range 3 {
		for _, a := range []string{"192.0.2.1:1", "192.0.2.2:1", "192.0.2.3:1"} {
			l.enter(source(tcp(a)))
		}
	}
	assert.True(t, l.enter(other), "the last slot must be available")
	assert.False(t, l.enter(source(tcp("192.0.2.9:1"))), "a new source must get no slot beyond the limit for all sources")
}

func TestSourceOfIPv6IsItsNetwork(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"192.0.2.1:1", "192.0.2.1:2", true},
		{"192.0.2.1:1", "192.0.2.2:1", false},
		{"[::ffff:192.0.2.1]:1", "192.0.2.1:9", true},
		{"[2001:db8::1]:1", "[2001:db8::ffff:1]:1", true},
		{"[2001:db8::1]:1", "[2001:db8:0:1::1]:1", false},
	} {
		if got := source(tcp(c.a)) == source(tcp(c.b)); got != c.same {
			t.Errorf("%s and %s: got same source %t, want %t", c.a, c.b, got, c.same)
		}
	}
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	if source(near.RemoteAddr()).IsValid() {
		t.Error("got an address for a pipe")
	}
}

func TestHandshakesAboveTheLimitAreCounted(t *testing.T) {
	n := newCluster(t).node(t, "a", false)
	s := source(tcp("127.0.0.1:1"))
	for range maxHandshakesPerSource {
		n.mux.handshakes.enter(s)
	}
	if _, err := connect(t, n, n.ring.ClientTLS("a", keys.TLSOptions{NextProtos: []string{keys.ProtocolRPC}})); err == nil {
		t.Error("a handshake above the limit succeeded")
	}
	testwait.Until(t, "the refused handshake is counted", func() bool { return n.handshakes(t, outcomeBusy) == 1 })
	for range maxHandshakesPerSource {
		n.mux.handshakes.leave(s)
	}
	if _, err := connect(t, n, n.ring.ClientTLS("a", keys.TLSOptions{NextProtos: []string{keys.ProtocolRPC}})); err != nil {
		t.Errorf("after the slots were released: %v", err)
	}
}

func TestAccessToProtocols(t *testing.T) {
	c := newCluster(t)
	n := c.node(t, "a", true)
	raft := n.mux.raftListener()
	defer raft.Close()
	go func() {
		for {
			conn, err := raft.Accept()
			if err != nil {
				return
			}
			conn.Write([]byte("raft"))
			conn.Close()
		}
	}()

	edge, voter, other := c.Ring(t, "edge", false), c.Ring(t, "voter", true), newCluster(t).Ring(t, "other", true)
	removed := c.Ring(t, "gone", true)
	c.remove("gone")
	with := func(r *keys.Keyring, protocols ...string) *tls.Config {
		conf := r.ClientTLS("", keys.TLSOptions{NextProtos: protocols})
		conf.VerifyConnection = nil // only the server's checks matter
		return conf
	}
	withoutCert := func(r *keys.Keyring, protocols ...string) *tls.Config {
		conf := with(r, protocols...)
		conf.GetClientCertificate = nil
		return conf
	}
	old := with(edge, keys.ProtocolRPC)
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12

	for name, x := range map[string]struct {
		conf    *tls.Config
		outcome string
	}{
		"RPC by a member":                     {with(edge, keys.ProtocolRPC), outcomeOK},
		"raft by a voter":                     {with(voter, keys.ProtocolRaft), outcomeOK},
		"raft by an edge node":                {with(edge, keys.ProtocolRaft), outcomeCertificate},
		"RPC without a certificate":           {withoutCert(edge, keys.ProtocolRPC), outcomeCertificate},
		"raft without a certificate":          {withoutCert(voter, keys.ProtocolRaft), outcomeCertificate},
		"raft by a voter of another cluster":  {with(other, keys.ProtocolRaft), outcomeCertificate},
		"RPC by a node of another cluster":    {with(other, keys.ProtocolRPC), outcomeCertificate},
		"RPC by a removed node":               {with(removed, keys.ProtocolRPC), outcomeRefused},
		"raft by a removed voter":             {with(removed, keys.ProtocolRaft), outcomeRefused},
		"no protocol":                         {with(voter), outcomeProtocol},
		"unknown protocols":                   {with(voter, "http/1.1", "dot"), outcomeProtocol},
		"join without a certificate":          {withoutCert(edge, keys.ProtocolJoin), outcomeOK},
		"join and raft without a certificate": {withoutCert(edge, keys.ProtocolJoin, keys.ProtocolRaft), outcomeCertificate},
		"TLS 1.2":                             {old, outcomeGarbage},
		"RPC and raft by a voter":             {with(voter, keys.ProtocolRPC, keys.ProtocolRaft), outcomeOK},
		"RPC and raft by an edge node":        {with(edge, keys.ProtocolRPC, keys.ProtocolRaft), outcomeCertificate},
	} {
		t.Run(name, func(t *testing.T) {
			before := n.value(t, "tallygate_rpc_handshakes_total", "outcome", x.outcome)
			conn, err := connect(t, n, x.conf)
			if err == nil && x.outcome != outcomeOK {
				if _, err := conn.Read(make([]byte, 1)); err == nil {
					t.Error("the connection was not closed")
				}
			}
			if x.outcome == outcomeOK && err != nil {
				t.Fatalf("a connection that must be accepted failed: %v", err)
			}
			testwait.Until(t, "the outcome "+x.outcome+" is counted", func() bool { return n.handshakes(t, x.outcome) == before+1 })
		})
	}
}

func TestRaftIsServedOnlyWhileItHasAListener(t *testing.T) {
	c := newCluster(t)
	n, voter := c.node(t, "a", true), c.Ring(t, "voter", true)
	try := func() error {
		conn, err := connect(t, n, voter.ClientTLS("a", keys.TLSOptions{NextProtos: []string{keys.ProtocolRaft}}))
		if err != nil {
			return err
		}
		_, err = conn.Read(make([]byte, 1))
		return err
	}
	if try() == nil {
		t.Error("raft is served before raftListener was called")
	}
	first := n.mux.raftListener()
	second := n.mux.raftListener()
	if _, err := first.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the first listener is still open: %v", err)
	}
	accepted := make(chan net.Conn)
	go func() {
		conn, _ := second.Accept()
		accepted <- conn
	}()
	ended := make(chan error, 1)
	go func() { ended <- try() }()
	conn := <-accepted
	second.Close()
	if err := <-ended; err == nil {
		t.Error("the client's connection was not closed")
	}
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("an accepted connection was not closed with its listener")
	}
	if try() == nil {
		t.Error("raft is served after the listener was closed")
	}
	if got := n.handshakes(t, outcomeInactive); got != 2 {
		t.Errorf("counted %v refused connections, want 2", got)
	}
	if got := n.value(t, "tallygate_rpc_connections", "protocol", keys.ProtocolRaft); got != 0 {
		t.Errorf("%v connections are still open", got)
	}
}

func TestRemovedNodeIsDisconnected(t *testing.T) {
	c := newCluster(t)
	a, b := c.node(t, "a", true), c.node(t, "b", true)
	a.mux.Handle("/v1/echo", Func(0, echo))
	raft := a.mux.raftListener()
	go raft.Accept()
	conn, err := connect(t, a, b.ring.ClientTLS("a", keys.TLSOptions{NextProtos: []string{keys.ProtocolRaft}}))
	require.NoError(t, err)
	call := func() error {
		return b.client.Call(t.Context(), a.peer(), "/v1/echo", echoRequest{}, new(echoResponse))
	}
	require.NoError(t, call())
	open := func() float64 {
		return a.value(t, "tallygate_rpc_connections", "protocol", keys.ProtocolRPC) + a.value(t, "tallygate_rpc_connections", "protocol", keys.ProtocolRaft)
	}
	testwait.Until(t, "both connections are open", func() bool { return open() == 2 })

	c.remove("b")
	a.mux.Disconnect("b")
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("the raft connection was not closed")
	}
	if got := open(); got != 0 {
		t.Errorf("%v connections are still open", got)
	}
	testwait.Until(t, "calls are refused", func() bool { err := call(); return errors.Is(err, ErrRefused) })
	// In the other direction, calls are refused, too.
	if err := a.client.Call(t.Context(), b.peer(), "/v1/echo", nil, nil); !errors.Is(err, errRemoved) {
		t.Errorf("call of a removed node: %v", err)
	}
}

func TestServeConn(t *testing.T) {
	c := newCluster(t)
	n := c.node(t, "a", false)
	n.mux.Handle("/v1/echo", Func(0, echo))
	gossip, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer gossip.Close()
	go func() {
		for {
			conn, err := gossip.Accept()
			if err != nil {
				return
			}
			n.mux.ServeConn(conn)
		}
	}()
	b := c.node(t, "b", false)
	var got echoResponse
	err = b.client.Call(t.Context(), Peer{ID: "a", Address: gossip.Addr().String()}, "/v1/echo", echoRequest{Text: "hello", N: 1}, &got)
	require.NoError(t, err)
	assert.Equal(t, "hello 1", got.Text, "echoed text")
}

func TestCloseCancelsHandlersAndWaits(t *testing.T) {
	c := newCluster(t)
	a, b := c.node(t, "a", false), c.node(t, "b", false)
	started := make(chan struct{})
	ended := false
	a.mux.Handle("/v1/forever", Func(0, func(ctx context.Context, _ echoRequest) (echoResponse, error) {
		close(started)
		<-ctx.Done()
		ended = true
		return echoResponse{}, ctx.Err()
	}))
	result := make(chan error, 1)
	go func() { result <- b.client.Call(context.Background(), a.peer(), "/v1/forever", nil, nil) }()
	<-started
	assert.NoError(t, a.mux.Close())
	if !ended { // also for the race detector: Close has waited
		t.Error("Close did not wait for the handler")
	}
	if err := <-result; err == nil {
		t.Error("the call returned no error")
	}
}

func TestServeErrors(t *testing.T) {
	n := newCluster(t).node(t, "a", false)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ln.Close()
	if err := n.mux.Serve(t.Context(), ln); !errors.Is(err, net.ErrClosed) {
		t.Errorf("closed listener: %v", err)
	}
	n.mux.Close()
	ln, _ = net.Listen("tcp", "127.0.0.1:0")
	if err := n.mux.Serve(t.Context(), ln); !errors.Is(err, ErrClosed) {
		t.Errorf("closed mux: %v", err)
	}
}

// flaky is a listener whose Accept fails a few times, as it does when the process runs out of file
// descriptors.
type flaky struct {
	net.Listener
	failures int
}

func (f *flaky) Accept() (net.Conn, error) {
	if f.failures > 0 {
		f.failures--
		return nil, errors.New("accept: too many open files")
	}
	return f.Listener.Accept()
}

func TestServeContinuesAfterTemporaryErrors(t *testing.T) {
	c := newCluster(t)
	n := c.node(t, "a", false)
	n.mux.Handle("/v1/echo", Func(0, echo))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.mux.Serve(ctx, &flaky{ln, 3}) }()
	assert.NoError(t, n.client.Call(t.Context(), Peer{ID: "a", Address: ln.Addr().String()}, "/v1/echo", echoRequest{}, nil))
	cancel()
	assert.ErrorIs(t, <-ended, context.Canceled, "result of Serve")
}
