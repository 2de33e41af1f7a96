// Package origintest runs one table of hanging, dripping and refusing hosts against code that sends requests to other people's hosts.
package origintest

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Request makes the code under test ask a host for something, at an HTTPS URL. Different values of n name different things, so
// that no cache or shared fetch answers for the host. It returns nil if the code got what a healthy host sends.
type Request func(ctx context.Context, host string, n int) error

// Setup creates the code under test with a transport that reaches every host in memory, and follows no redirects. The transport
// has no time limits, so the code must have its own. Setup runs in a synctest bubble, once for each faulty host.
type Setup func(t *testing.T, transport http.RoundTripper) Request

const (
	faultyHost  = "faulty.test"
	healthyHost = "healthy.test"
	silentHost  = "silent.test" // never responds

	// callers is more than any limit of concurrent requests to one host, so that some requests queue.
	callers = 70

	// forever is longer than any time limit or pause.
	forever = 2 * time.Hour

	// dripInterval is shorter than a pool's limit for the next part of a body, which therefore wouldn't end such a response.
	dripInterval = 20 * time.Second
)

// fault is how a host fails.
type fault struct {
	name    string
	respond http.HandlerFunc // nil: the host refuses connections
}

var faults = []fault{
	{"hangs before the header", hang},
	{"hangs in the body", slowBody(http.StatusOK, 2*forever)},
	{"drips a body", slowBody(http.StatusOK, dripInterval)},
	{"drips a part of a file", slowBody(http.StatusPartialContent, dripInterval)},
	{"drips the reason for an error", slowBody(http.StatusForbidden, dripInterval)},
	{"redirects to a host that hangs", redirect("//" + silentHost + "/")},
	{"redirects without end", redirect("/again")},
	{"refuses with 429 for a year", refuse(http.StatusTooManyRequests)},
	{"refuses with 503 for a year", refuse(http.StatusServiceUnavailable)},
	{"closes the connection", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
	{"refuses connections", nil},
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// slowBody sends a page without end, one byte after each interval. It doesn't allow HEAD, so that checks ask for the body.
func slowBody(status int, interval time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead {
			w.WriteHeader(http.StatusMethodNotAllowed)
			return
		}

		w.Header().Set("Content-Type", "text/html")
		w.WriteHeader(status)
		for r.Context().Err() == nil {
			_, _ = w.Write([]byte(" "))
			_ = http.NewResponseController(w).Flush() // the context ends with the connection

			select {
			case <-time.After(interval):
			case <-r.Context().Done():
			}
		}
	}
}

func redirect(location string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", location)
		w.WriteHeader(http.StatusFound)
	}
}

func refuse(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "31536000")
		w.WriteHeader(status)
	}
}

// Run tests the code that setup creates against each faulty host. healthy responds as a host that works. While many requests go
// to the faulty host:
//
//   - a request to another host succeeds without waiting;
//   - every request returns, although its context has no deadline;
//   - the host is used again after it has recovered, so no slot is lost and no pause lasts.
func Run(t *testing.T, healthy http.HandlerFunc, setup Setup) {
	t.Helper()
	for _, f := range faults {
		t.Run("a host that "+f.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testFault(t, f, healthy, setup) })
		})
	}
}

func testFault(t *testing.T, f fault, healthy http.HandlerFunc, setup Setup) {
	hosts := &network{fault: f, healthy: healthy}
	server := httptest.NewTestServer(t, hosts)
	hosts.transport = server.Client().Transport
	request := setup(t, hosts)
	defer server.CloseClientConnections() // after a failure, this ends the requests that ignore their context

	var waiting atomic.Int64
	for n := range callers {
		waiting.Add(1)
		go func() {
			_ = request(t.Context(), faultyHost, n) // each user has its own way to fail
			waiting.Add(-1)
		}()
	}
	synctest.Wait()
	require.NotZero(t, hosts.faultyRequests.Load(), "requests that reached the faulty host")

	// The clock of a bubble stands still during Wait, so a request that has returned afterwards has waited for no other.
	result := make(chan error, 1)
	go func() { result <- request(t.Context(), healthyHost, 0) }()
	synctest.Wait()
	require.NotEmpty(t, result, "a request to another host must not wait")
	require.NoError(t, <-result, "request to another host")

	time.Sleep(forever)
	require.Zero(t, waiting.Load(), "callers that still wait for the faulty host")

	hosts.hasRecovered.Store(true)
	assert.NoError(t, request(t.Context(), faultyHost, callers), "request after the host has recovered")
}

// network is the transport to all hosts, and the handler of their server.
type network struct {
	fault     fault
	healthy   http.HandlerFunc
	transport http.RoundTripper // reaches only the server, whatever the URL

	hasRecovered   atomic.Bool
	faultyRequests atomic.Int64
}

func (n *network) isFaulty(host string) bool { return host == faultyHost && !n.hasRecovered.Load() }

// RoundTrip implements [http.RoundTripper].
func (n *network) RoundTrip(req *http.Request) (*http.Response, error) {
	if n.isFaulty(req.URL.Host) {
		n.faultyRequests.Add(1)
		if n.fault.respond == nil {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}
	}

	// Hundreds of TLS handshakes would take most of a test's time.
	plain := req.Clone(req.Context())
	plain.URL.Scheme = "http"
	resp, err := n.transport.RoundTrip(plain)
	if err != nil {
		return nil, err
	}

	resp.Request = req
	return resp, nil
}

// ServeHTTP implements [http.Handler].
func (n *network) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Host == silentHost:
		hang(w, r)
	case n.isFaulty(r.Host):
		n.fault.respond(w, r)
	default:
		n.healthy(w, r)
	}
}
