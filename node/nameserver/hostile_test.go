package nameserver

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// serve runs a server until the test ends.
func serve(t *testing.T, s *Server) {
	t.Helper()
	s.address = "127.0.0.1:0"
	require.NoError(t, s.Bind())
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- s.Serve(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
}

// Invalid queries are answered, too, and their source address may be forged.
func TestResponsesToInvalidQueriesAreLimited(t *testing.T) {
	s := newServer(t, 10, testGateways(), testRegions())
	serve(t, s)
	conn, err := dns.Dial("udp", s.Address())
	require.NoError(t, err)
	defer conn.Close()
	broken := []byte{1, 2, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0xc0, 0xff, 0, 1, 0, 1}
	incomplete := []byte{1, 2, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0}
	begun := time.Now()
	for range 100 {
		for _, packet := range [][]byte{broken, incomplete} {
			_, err := conn.Write(packet)
			require.NoError(t, err)
		}
	}
	// A query with the server's cookie is always answered, and its response comes last.
	answers := 0
	last := query("gw.example.org.", dns.TypeA)
	last.SetEdns0(1232, false)
	cookie := hex.EncodeToString(s.cookies.make(unhex(t, "0102030405060708"), netip.MustParseAddr("127.0.0.1")))
	last.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: cookie}}
	require.NoError(t, conn.WriteMsg(last))
	for {
		r, err := conn.ReadMsg()
		require.NoError(t, err)
		if r.Id == last.Id {
			break
		}
		answers++
	}
	if most := 11 + int(10*time.Since(begun).Seconds()); answers > most {
		t.Errorf("got %d responses to invalid queries, want at most %d", answers, most)
	}
}

// pipeListener accepts the connections that are sent to next.
type pipeListener struct {
	net.Listener
	next chan net.Conn
}

func (p pipeListener) Accept() (net.Conn, error) {
	conn, ok := <-p.next
	if !ok {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func TestWriteTimeoutForClientsThatDontRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pipeListener{next: make(chan net.Conn, 1)}
		client, server := net.Pipe()
		defer client.Close()
		p.next <- server
		conn, err := newStreams(p).Accept()
		require.NoError(t, err)
		defer conn.Close()
		if _, err := conn.Write([]byte("an answer")); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("error of writing to a client that doesn't read: got %v, want %v", err, os.ErrDeadlineExceeded)
		}
	})
}

// connFrom is a connection with the given client address.
type connFrom struct {
	net.Conn
	address string
}

func (f connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(f.address), Port: 4711} }

func TestConnectionsPerNetworkAreLimited(t *testing.T) {
	p := pipeListener{next: make(chan net.Conn)}
	l := newStreams(p)
	accepted := make(chan net.Conn)
	go func() {
		defer close(accepted)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			accepted <- conn
		}
	}()
	defer func() { close(p.next); <-accepted }()
	dial := func(address string) (client net.Conn) {
		client, server := net.Pipe()
		t.Cleanup(func() { client.Close() })
		p.next <- connFrom{server, address}
		return client
	}
	var open []net.Conn
	for range maxOfNetwork {
		dial("198.51.100.7")
		open = append(open, <-accepted)
	}
	refused := dial("198.51.100.9") // in the same network
	if _, err := refused.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("connection above the limit: got %v, want EOF", err)
	}
	dial("203.0.113.7")
	open = append(open, <-accepted)
	for _, conn := range open[:2] {
		conn.Close()
		conn.Close() // must not be counted twice
	}
	dial("198.51.100.9")
	open = append(open, <-accepted)
	dial("198.51.100.9")
	open = append(open, <-accepted)
	if _, err := dial("198.51.100.9").Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("third connection after two were closed: got %v, want EOF", err)
	}
	for _, conn := range open {
		conn.Close()
	}
	assert.Empty(t, l.open, "networks still counted after all connections were closed")
	assert.Zero(t, l.all, "connections still counted after all were closed")
}
