package origin

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func get(t *testing.T, pool *Pool, url string) (*http.Response, error) {
	t.Helper()
	t.Cleanup(pool.CloseIdle)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	return pool.Transport().RoundTrip(req)
}

// mustGet is [get] for a request that must succeed. The body is closed after the test.
func mustGet(t *testing.T, pool *Pool, url string) *http.Response {
	t.Helper()
	resp, err := get(t, pool, url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

// newRawServer starts a server that reads a request from each connection and calls respond.
func newRawServer(t *testing.T, respond func(conn net.Conn)) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	done := make(chan struct{})
	t.Cleanup(func() { _ = listener.Close(); <-done })
	go func() {
		defer close(done)
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			if _, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
				respond(conn)
			}
			_ = conn.Close()
		}
	}()
	return "http://" + listener.Addr().String()
}

// waitForClose waits until the client closes the connection.
func waitForClose(conn net.Conn) { _, _ = conn.Read(make([]byte, 1)) }

func TestHeaderTimeout(t *testing.T) {
	pool := New(Options{AllowPrivate: true, HeaderTimeout: 50 * time.Millisecond})
	_, err := get(t, pool, newRawServer(t, waitForClose))
	if !errors.Is(err, ErrTimeout) {
		t.Fatalf("got error %v, want ErrTimeout", err)
	}
	var ne net.Error
	require.ErrorAs(t, err, &ne)
	assert.True(t, ne.Timeout(), "%v must report a timeout", ne)
}

func TestIdleTimeout(t *testing.T) {
	pool := New(Options{AllowPrivate: true, IdleTimeout: 50 * time.Millisecond})
	resp := mustGet(t, pool, newRawServer(t, func(conn net.Conn) {
		fmt.Fprint(conn, "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nsome")
		waitForClose(conn)
	}))
	got, err := io.ReadAll(resp.Body)
	assert.Equal(t, "some", string(got), "body before the timeout")
	assert.ErrorIs(t, err, ErrTimeout)
}

func TestIdleTimeoutStartsWithRead(t *testing.T) {
	pool := New(Options{AllowPrivate: true, IdleTimeout: time.Nanosecond})
	resp := mustGet(t, pool, newRawServer(t, func(conn net.Conn) {
		fmt.Fprint(conn, "HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\nallthere")
		waitForClose(conn)
	}))
	// The timeout starts with the first Read, so it must not have expired.
	if resp.Body.(*body).ctx.Err() != nil {
		t.Error("the body timed out before it was read")
	}
}

func TestTransportKeepsCompression(t *testing.T) {
	var zipped bytes.Buffer
	zw := gzip.NewWriter(&zipped)
	_, _ = zw.Write([]byte("hello"))
	_ = zw.Close()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Accept-Encoding") != "" {
			t.Error("the request asks for compression")
		}
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write(zipped.Bytes())
	}))
	defer server.Close()
	resp := mustGet(t, New(Options{AllowPrivate: true}), server.URL)
	if got, _ := io.ReadAll(resp.Body); !bytes.Equal(got, zipped.Bytes()) {
		t.Errorf("got body %q, want it unchanged", got)
	}
}

func TestTransportCanBeWrapped(t *testing.T) {
	around := func(http.RoundTripper) http.RoundTripper {
		return roundTripFunc(func(*http.Request) (*http.Response, error) { return nil, errOriginDown })
	}
	if _, err := get(t, New(Options{Around: around}), "ftp://a.example/"); !errors.Is(err, errOriginDown) {
		t.Errorf("got %v, want the wrapper's error", err)
	}
}

func TestTransportRefusesOtherSchemes(t *testing.T) {
	for _, url := range []string{"file:///none", "ftp://a.example/", "gopher://a.example/"} {
		if _, err := get(t, New(Options{}), url); !errors.Is(err, ErrScheme) {
			t.Errorf("%s: got error %v, want ErrScheme", url, err)
		}
	}
}

func TestTransportRejectsInvalidResponses(t *testing.T) {
	for name, response := range map[string]string{
		"not HTTP":                   "SSH-2.0-OpenSSH_9.2\r\n",
		"header too large":           "HTTP/1.1 200 OK\r\nX: " + strings.Repeat("a", 2*maxHeaderBytes),
		"two lengths":                "HTTP/1.1 200 OK\r\nContent-Length: 3\r\nContent-Length: 4\r\n\r\nabcd",
		"a negative length":          "HTTP/1.1 200 OK\r\nContent-Length: -3\r\n\r\n",
		"unknown transfer encoding":  "HTTP/1.1 200 OK\r\nTransfer-Encoding: rot13\r\n\r\n",
		"no response":                "",
		"too many interim responses": strings.Repeat("HTTP/1.1 103 Early Hints\r\nLink: <"+strings.Repeat("a", 1000)+">\r\n\r\n", 500),
	} {
		t.Run(name, func(t *testing.T) {
			pool := New(Options{AllowPrivate: true, HeaderTimeout: time.Minute})
			resp, err := get(t, pool, newRawServer(t, func(conn net.Conn) { fmt.Fprint(conn, response) }))
			if err == nil {
				_ = resp.Body.Close()
				t.Fatalf("got status %v, want an error", resp.Status)
			}
			if errors.Is(err, ErrTimeout) {
				t.Errorf("got a timeout, want an earlier error: %v", err)
			}
		})
	}
}

func TestTransportUsesHTTP2(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Proto)
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	resp := mustGet(t, New(Options{AllowPrivate: true, RootCAs: roots}), server.URL)
	if got, _ := io.ReadAll(resp.Body); string(got) != "HTTP/2.0" {
		t.Errorf("server got protocol %s, want HTTP/2.0", got)
	}
}

func TestTransportMetrics(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	reg := prometheus.NewRegistry()
	pool := New(Options{AllowPrivate: true, Registerer: reg})
	resp := mustGet(t, pool, server.URL)
	_, _ = io.Copy(io.Discard, resp.Body) // keeps the connection open
	_ = resp.Body.Close()
	if got := valueOf(t, pool.metrics.requests.WithLabelValues("4xx")); got != 1 {
		t.Errorf("got %v requests with status 4xx, want 1", got)
	}
	if got := valueOf(t, pool.metrics.connections); got != 1 {
		t.Errorf("got %v open connections, want 1", got)
	}
	server.Close()
	pool.CloseIdle()
	if _, err := get(t, pool, server.URL); err == nil {
		t.Error("request to a closed server succeeded")
	}
	if got := valueOf(t, pool.metrics.requests.WithLabelValues("failure")); got != 1 {
		t.Errorf("got %v failures, want 1", got)
	}
	families, err := reg.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if !strings.HasPrefix(family.GetName(), "tallygate_origin_") {
			t.Errorf("got metric %s, want the prefix tallygate_origin_", family.GetName())
		}
	}
}

func valueOf(t *testing.T, metric prometheus.Metric) float64 {
	t.Helper()
	var m dto.Metric
	require.NoError(t, metric.Write(&m))
	return m.GetCounter().GetValue() + m.GetGauge().GetValue()
}

func TestFailingPathDoesNotTakeWatchedHostDown(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/cut" {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(http.StatusInternalServerError)
	}))
	pool := New(Options{AllowPrivate: true})
	pool.Watch([]string{server.URL})
	request := func(path string) {
		for range failuresToDown {
			if resp, err := get(t, pool, server.URL+path); err == nil {
				_ = resp.Body.Close()
			}
		}
	}
	request("/broken")
	request("/cut")
	if !pool.Up(server.URL) {
		t.Error("failures of single paths took the host down")
	}
	server.Close()
	request("/")
	if pool.Up(server.URL) {
		t.Error("a closed server counts as up")
	}
}

func TestCancelledRequestsAreNoFailures(t *testing.T) {
	pool := New(Options{AllowPrivate: true})
	url := newRawServer(t, waitForClose)
	for range 2 * failuresToDown {
		ctx, cancel := context.WithCancel(t.Context())
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		require.NoError(t, err)
		cancel()
		if _, err := pool.Transport().RoundTrip(req); err == nil {
			t.Fatal("the cancelled request succeeded")
		}
	}
	if !pool.Up(url) {
		t.Error("the origin is down")
	}
}

func TestWaitingForConnectionIsNoFailure(t *testing.T) {
	pool := New(Options{AllowPrivate: true})
	pool.direct.MaxConnsPerHost = 1
	url := newRawServer(t, func(conn net.Conn) {
		fmt.Fprint(conn, "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nsome")
		waitForClose(conn)
	})
	first := mustGet(t, pool, url)
	pool.opts.HeaderTimeout = 30 * time.Millisecond // only for the following requests
	for range failuresToDown {
		if _, err := get(t, pool, url); !errors.Is(err, ErrTimeout) {
			t.Fatalf("got error %v, want ErrTimeout", err)
		}
	}
	_ = first.Body.Close()
	if !pool.Up(url) {
		t.Error("the origin is down")
	}
}

func TestRepeatedFailuresTakeOriginDown(t *testing.T) {
	status := http.StatusBadGateway
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
	defer server.Close()
	pool := New(Options{AllowPrivate: true})
	request := func() { _ = mustGet(t, pool, server.URL).Body.Close() }
	for i := range failuresToDown {
		if !pool.Up(server.URL) {
			t.Fatalf("down after %d failures, want %d", i, failuresToDown)
		}
		request()
	}

	assert.False(t, pool.Up(server.URL), "the origin must be down after %d failures", failuresToDown)
	assert.Len(t, down(pool), 1, "hosts that are down after the failures")

	status = http.StatusNotFound // any status below 500 counts as success
	request()
	assert.True(t, pool.Up(server.URL), "the origin must be up after a success")
	assert.Empty(t, down(pool), "hosts that are down after a success")
}

func TestTransportNamesWhyAConnectionFails(t *testing.T) {
	untrusted := httptest.NewUnstartedServer(http.NotFoundHandler())
	untrusted.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	untrusted.StartTLS()
	defer untrusted.Close()
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	closed := httptest.NewServer(http.NotFoundHandler())
	closed.Close()

	pool := New(Options{AllowPrivate: true})
	defer pool.CloseIdle()

	for name, tt := range map[string]struct {
		server             *httptest.Server
		refused, handshake bool
	}{
		"invalid certificate": {server: untrusted, handshake: true},
		"no TLS":              {server: plain, handshake: true},
		"closed port":         {server: closed, refused: true},
	} {
		_, err := NewClient(pool.Transport(), Policy{}).Check(t.Context(), "https://"+tt.server.Listener.Addr().String())

		assert.Equal(t, tt.refused, RefusesConnection(err), "%s: whether %v is a refusal", name, err)
		assert.Equal(t, tt.handshake, errors.As(err, new(*HandshakeError)), "%s: whether %v is a failed handshake", name, err)
	}
}
