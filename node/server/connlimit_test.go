package server

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestConnectionsAboveTheLimitAreRejected(t *testing.T) {
	limit := NewConnLimit(20)
	s := start(t, Options{Name: "gateway", Handler: hello(), ConnLimit: limit})
	other := start(t, Options{Name: "gateway-too", Handler: hello(), ConnLimit: limit})
	var kept []net.Conn
	for i := range 18 {
		server := s
		if i%2 == 0 {
			server = other
		}
		conn := dial(t, server)
		resp := ask(t, conn)
		require.Equal(t, http.StatusOK, resp.StatusCode, "connection %d: status", i)
		require.Equal(t, i >= 17, resp.Close, "whether the response closes connection %d", i)

		kept = append(kept, conn)
	}
	// The last answer closed its connection. Idle connections now use up the limit.
	testwait.Until(t, "17 connections are open", func() bool { return limit.Open() == 17 })
	for limit.Open() < 20 {
		before := limit.Open()
		dial(t, s)
		testwait.Until(t, "the new connection is counted", func() bool { return limit.Open() > before })
	}
	resp, body := read(t, bufio.NewReader(dial(t, s)))
	assert.Equal(t, http.StatusServiceUnavailable, resp.StatusCode, "connection above the limit: status")
	assert.Equal(t, "1", resp.Header.Get("Retry-After"), "connection above the limit: Retry-After")
	assert.Contains(t, body, "too many connections", "connection above the limit")

	if limit.Refused() != 1 {
		t.Error("no refused connection was counted")
	}
	resp = ask(t, kept[0])
	assert.Equal(t, http.StatusOK, resp.StatusCode, "open connection at the limit: status")
	assert.True(t, resp.Close, "at the limit, a response must close its connection")

	for _, conn := range kept {
		conn.Close()
	}
	testwait.Until(t, "fewer than 10 connections are open", func() bool { return limit.Open() < 10 })
	if resp := ask(t, dial(t, s)); resp.StatusCode != http.StatusOK {
		t.Errorf("after connections were closed: got status %d, want 200", resp.StatusCode)
	}
}

func TestRejectionsAreExplainedOnlyWithoutTLS(t *testing.T) {
	limit := NewConnLimit(0)
	plain := start(t, Options{Handler: hello(), ConnLimit: limit})
	secure := start(t, Options{Handler: hello(), ConnLimit: limit, Certificates: newFiles(t).files})
	for s, want := range map[*Server]string{plain: fullAnswer, secure: ""} {
		conn := dial(t, s)
		got, err := io.ReadAll(conn)
		require.NoError(t, err, "rejection (TLS: %t)", s == secure)
		assert.Equal(t, want, string(got), "rejection (TLS: %t)", s == secure)

		conn.Close()
	}
	testwait.Until(t, "the explanations have ended", func() bool { return len(limit.explaining) == 0 }) // so that later clients get an explanation, too
}
