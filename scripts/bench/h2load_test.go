package main

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRequestsOnOpenConnectionsReuseThem(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, locationOf(r.URL.Path), http.StatusFound) // with a body, like the gateway
	}))

	var connections atomic.Int64
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.StartTLS()
	defer server.Close()

	visitors := newAudience(0)
	transport := newTransport(visitors.next(), "http/1.1")
	transport.DialContext = nil // only Linux has the visitors' addresses on its loopback interface
	defer transport.CloseIdleConnections()

	const requests = 3
	for range requests {
		require.NoError(t, requestWith(transport, server.URL, visitors.next()))
	}
	if got := connections.Load(); got != 1 {
		t.Errorf("%d requests used %d connections, want 1", requests, got)
	}
}
