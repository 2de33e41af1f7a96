package server

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// dial opens a connection that ends with the test.
func dial(t *testing.T, s *Server) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", s.Address())
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(testwait.Timeout)))
	return conn
}

const request = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"

func write(t *testing.T, conn net.Conn, text string) {
	t.Helper()
	_, err := io.WriteString(conn, text)
	require.NoError(t, err)
}

// read returns the next response, and its body.
func read(t *testing.T, in *bufio.Reader) (*http.Response, string) {
	t.Helper()
	resp, err := http.ReadResponse(in, nil)
	require.NoError(t, err)
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp, string(body)
}

// ask sends a request on a connection that stays open.
func ask(t *testing.T, conn net.Conn) *http.Response {
	t.Helper()
	write(t, conn, request)
	resp, _ := read(t, bufio.NewReader(conn))
	return resp
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func start(t testing.TB, opts Options) *Server {
	t.Helper()
	if opts.Network == "" {
		opts.Network, opts.Address = "tcp", "127.0.0.1:0"
	}
	opts.Logger, opts.HeaderTime = quiet(), cmp.Or(opts.HeaderTime, testwait.Timeout)
	s := New(opts)
	require.NoError(t, s.Bind())
	tree := suture.New("test", suture.Spec{FailureBackoff: time.Millisecond, FailureThreshold: 1e9})
	tree.Add(s)
	ctx, cancel := context.WithCancel(context.Background())
	done := tree.ServeBackground(ctx)
	t.Cleanup(func() { cancel(); <-done })
	return s
}

func hello() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "hello") })
}

// get sends a request on a new connection and returns the status.
func get(address string) (int, error) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testwait.Timeout}
	resp, err := client.Get("http://" + address + "/")
	if err != nil {
		return 0, err
	}
	resp.Body.Close()
	return resp.StatusCode, nil
}

func TestBindFailsIfAddressIsInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	s := New(Options{Name: "gateway", Network: "tcp", Address: l.Addr().String(), Logger: quiet()})
	assert.ErrorContains(t, s.Bind(), "gateway")
}

func TestServerKeepsItsAddressAfterAPanic(t *testing.T) {
	var panics atomic.Int32
	s := start(t, Options{Name: "gateway", Handler: hello(), Hook: func(string) {
		if panics.Load() > 0 {
			panics.Add(-1)
			panic("test panic")
		}
	}})
	address := s.Address()
	status, err := get(address)
	require.NoError(t, err)
	require.Equal(t, 200, status, "status before the panic")

	panics.Store(3)
	testwait.Until(t, "the server answers again after three panics", func() bool {
		status, _ := get(address) // the first connection wakes the loop, which then panics
		return status == 200 && panics.Load() == 0
	})
	if s.Address() != address {
		t.Errorf("the address changed from %s to %s", address, s.Address())
	}
}

func TestHandlerPanicReturns500(t *testing.T) {
	s := start(t, Options{Name: "gateway", Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			panic(http.ErrAbortHandler)
		}
		panic("test panic")
	})})
	for range 2 {
		status, err := get(s.Address())
		require.NoError(t, err)
		assert.Equal(t, http.StatusInternalServerError, status, "status")
	}
	if status, err := get(s.Address() + "/abort"); err == nil {
		t.Errorf("an aborted answer looks complete, with status %d", status)
	}
}

func TestConnectionClosesAfterAnAmbiguousRequest(t *testing.T) {
	s := start(t, Options{Name: "gateway", Handler: hello()})
	for request, want := range map[string]struct {
		status int
		closes bool
	}{
		"GET / HTTP/1.1\r\nHost: a\r\n\r\n":                                           {status: 200, closes: false},
		"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx":                    {status: 200, closes: false},
		"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx":                     {status: 200, closes: true},
		"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n":   {status: 200, closes: true},
		"GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n":                            {status: 200, closes: true},
		"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n":                      {status: 200, closes: false},
		"GET / HTTP/1.1\r\nHost: a\r\nX: " + strings.Repeat("x", 60<<10) + "\r\n\r\n": {status: 200, closes: false},
		"GET / HTTP/1.1\r\nHost: a\r\nX: " + strings.Repeat("x", 70<<10) + "\r\n\r\n": {status: 431, closes: true},
	} {
		conn := dial(t, s)
		write(t, conn, request)
		resp, _ := read(t, bufio.NewReader(conn))

		closes := resp.Close || resp.Header.Get("Connection") == "close"
		assert.Equal(t, want.status, resp.StatusCode, "status of %.70q", request)
		assert.Equal(t, want.closes, closes, "whether the connection closes after %.70q", request)
	}
}

func TestDrainFinishesActiveRequestsAndAcceptsNoMore(t *testing.T) {
	entered, release := make(chan struct{}), make(chan struct{})
	s := start(t, Options{Name: "gateway", Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		close(entered)
		<-release
		io.WriteString(w, "done")
	})})
	answered := make(chan int, 1)
	go func() {
		status, _ := get(s.Address())
		answered <- status
	}()
	<-entered
	drained := make(chan error, 1)
	go func() { drained <- s.Drain(context.Background()) }()
	testwait.Until(t, "the server stops listening", func() bool { return !s.Listening() })
	close(release)
	assert.NoError(t, <-drained)
	if status := <-answered; status != 200 {
		t.Errorf("active request: got status %d, want 200", status)
	}
	if _, err := get(s.Address()); err == nil {
		t.Error("a request after the drain was answered")
	}
}

func TestStaleSocketIsReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "admin.sock")
	left, err := net.Listen("unix", path)
	require.NoError(t, err)
	left.(*net.UnixListener).SetUnlinkOnClose(false)
	left.Close()
	s := start(t, Options{Name: "socket", Network: "unix", Address: path, Mode: 0o600, Handler: hello()})
	info, err := os.Stat(s.Address())
	require.NoError(t, err)
	if info.Mode().Perm() != 0o600 {
		t.Errorf("got mode %v, want 0600", info.Mode().Perm())
	}
}

func TestDrainClosesKeepAliveConnectionsFirst(t *testing.T) {
	s := start(t, Options{Name: "gateway", Handler: hello(), DisconnectTimeout: time.Hour})
	conn := dial(t, s)
	if ask(t, conn).Close {
		t.Fatal("the connection was closed before the drain")
	}
	drained := make(chan error, 1)
	go func() { drained <- s.Drain(context.Background()) }()
	testwait.Until(t, "the drain has begun", s.leaving.Load)
	resp := ask(t, conn)
	assert.Equal(t, http.StatusOK, resp.StatusCode, "during the drain: status")
	assert.True(t, resp.Close, "during the drain, a response must close its connection")

	// The only connection is closed, so the drain ends before DisconnectTimeout is over.
	assert.NoError(t, <-drained)
}

func TestServerThatIsDrainedBeforeItServesFreesItsPort(t *testing.T) {
	s := New(Options{Network: "tcp", Address: "127.0.0.1:0", Logger: quiet()})
	require.NoError(t, s.Bind())
	require.NoError(t, s.Drain(t.Context()))
	assert.False(t, s.Listening(), "the server still listens after the drain")
	assert.ErrorIs(t, s.listener.Close(), net.ErrClosed, "the drain must close the listener")

	if err := s.Serve(t.Context()); !errors.Is(err, suture.ErrDoNotRestart) {
		t.Errorf("got %v, want no restart", err)
	}
}

func TestAnswersCloseConnectionsWhileDraining(t *testing.T) {
	s := start(t, Options{Name: "gateway", Handler: hello()})
	conn := dial(t, s)
	if ask(t, conn).Close {
		t.Error("the first answer closes the connection")
	}

	s.SetDraining(true)
	if !ask(t, conn).Close {
		t.Error("an answer while draining doesn't close the connection")
	}
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("after the last answer: got %v, want EOF", err)
	}

	s.SetDraining(false)
	idle := dial(t, s)
	ask(t, idle)
	require.NoError(t, s.Drain(t.Context()))
	if _, err := idle.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("an idle connection after the drain: got %v, want EOF", err)
	}
}

func TestSilentClientsAreDisconnected(t *testing.T) {
	s := start(t, Options{Name: "gateway", Handler: hello(), HeaderTime: time.Millisecond})
	if _, err := io.ReadAll(dial(t, s)); err != nil {
		t.Errorf("the connection stays open: %v", err)
	}
}
