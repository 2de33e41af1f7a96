package server

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// startHTTP3 starts a server with HTTP/3 and returns the TLS configuration for its clients.
func startHTTP3(t *testing.T, opts Options) (*Server, *tls.Config) {
	t.Helper()
	a := newFiles(t)
	opts.Name, opts.Certificates, opts.HTTP3 = "gateway-tls", a.files, true
	if opts.Handler == nil {
		opts.Handler = hello()
	}
	return start(t, opts), &tls.Config{RootCAs: a.pool, ServerName: "get.acme.org"}
}

func TestHTTP3UsesTheSamePortAndAltSvc(t *testing.T) {
	s, config := startHTTP3(t, Options{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Proto, " ", r.TLS.ServerName)
	})})
	_, port, _ := net.SplitHostPort(s.Address())
	overTCP := &http.Transport{TLSClientConfig: config.Clone()}
	defer overTCP.CloseIdleConnections()
	overUDP := &http3.Transport{TLSClientConfig: config.Clone()}
	defer overUDP.Close()
	for want, transport := range map[string]http.RoundTripper{"HTTP/1.1 get.acme.org": overTCP, "HTTP/3.0 get.acme.org": overUDP} {
		resp, err := (&http.Client{Transport: transport, Timeout: testwait.Timeout}).Get("https://" + s.Address() + "/")
		require.NoError(t, err)
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if string(body) != want {
			t.Errorf("request as the handler saw it (protocol, TLS server name): got %q, want %q", body, want)
		}
		if v := resp.Header.Get("Alt-Svc"); transport == http.RoundTripper(overTCP) && !strings.HasPrefix(v, `h3=":`+port+`"`) {
			t.Errorf("Alt-Svc: %s", v)
		}
	}
	require.NoError(t, s.Drain(t.Context()))
	packets, err := net.ListenPacket("udp", s.Address())
	if err != nil {
		t.Fatalf("the port is still in use: %v", err)
	}
	packets.Close()
	// Clients may reach the listener at another port.
	for host, want := range map[string]string{"get.acme.org": "443", "get.acme.org:444": "444"} {
		w := httptest.NewRecorder()
		s.udp.announce(hello()).ServeHTTP(w, httptest.NewRequest("GET", "https://"+host+"/", nil))
		assert.Equal(t, `h3=":`+want+`"; ma=86400`, w.Header().Get("Alt-Svc"), "Alt-Svc for %s", host)
	}
}

func dialUDP(t *testing.T, s *Server, config *tls.Config) (*quic.Conn, error) {
	t.Helper()
	conn, err := quic.DialAddr(t.Context(), s.Address(), http3.ConfigureTLSConfig(config), &quic.Config{HandshakeIdleTimeout: testwait.Timeout})
	if err == nil {
		t.Cleanup(func() { _ = conn.CloseWithError(0, "") })
	}
	return conn, err
}

// An attacker could replay early data, and a download would count twice.
func Test0RTTIsNotAccepted(t *testing.T) {
	s, config := startHTTP3(t, Options{})
	config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	transport := &http3.Transport{TLSClientConfig: config.Clone()}
	defer transport.Close()
	resp, err := (&http.Client{Transport: transport, Timeout: testwait.Timeout}).Get("https://" + s.Address() + "/")
	require.NoError(t, err)
	resp.Body.Close()
	conn, err := quic.DialAddrEarly(t.Context(), s.Address(), http3.ConfigureTLSConfig(config), &quic.Config{HandshakeIdleTimeout: testwait.Timeout})
	require.NoError(t, err)
	defer conn.CloseWithError(0, "")
	<-conn.HandshakeComplete()
	state := conn.ConnectionState()
	assert.True(t, state.TLS.DidResume, "the session wasn't resumed")
	assert.False(t, state.Used0RTT, "the resumed session used 0-RTT")
}

func TestConnectionLimitIncludesHTTP3(t *testing.T) {
	limit := NewConnLimit(16)
	s, config := startHTTP3(t, Options{ConnLimit: limit})
	var open []*quic.Conn
	for range 16 {
		conn, err := dialUDP(t, s, config)
		require.NoError(t, err)
		open = append(open, conn)
	}
	if _, err := dialUDP(t, s, config); err == nil {
		t.Error("a connection above the limit was accepted")
	}
	assert.EqualValues(t, 16, limit.Open(), "open connections")
	assert.NotZero(t, limit.Refused(), "refused connections")

	for _, conn := range open {
		_ = conn.CloseWithError(0, "")
	}
	testwait.Until(t, "all connections are closed", func() bool { return limit.Open() == 0 })
	if _, err := dialUDP(t, s, config); err != nil {
		t.Errorf("after connections were closed: %v", err)
	}
}

func TestHTTP3HeaderTimeout(t *testing.T) {
	s, config := startHTTP3(t, Options{HeaderTime: 50 * time.Millisecond})
	conn, err := dialUDP(t, s, config)
	require.NoError(t, err)
	stream, err := conn.OpenStream()
	require.NoError(t, err)
	// HEADERS frame of 100 bytes, first byte only
	_, err = stream.Write([]byte{0x01, 0x40, 0x64, 0x00})
	require.NoError(t, err)
	_ = stream.SetReadDeadline(time.Now().Add(testwait.Timeout))
	_, err = io.ReadAll(stream)
	assert.Error(t, err, "the server must reset the stream")
	assert.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the server must reset the stream")
}
