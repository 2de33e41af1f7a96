package server

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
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
		if resp := ask(t, conn); resp.StatusCode != http.StatusOK || resp.Close != (i >= 17) {
			t.Fatalf("connection %d: status %d, close %v", i, resp.StatusCode, resp.Close)
		}
		kept = append(kept, conn)
	}
	// The last answer closed its connection. Idle connections now use up the limit.
	wait(t, func() bool { return limit.Open() == 17 })
	for limit.Open() < 20 {
		before := limit.Open()
		dial(t, s)
		wait(t, func() bool { return limit.Open() > before })
	}
	resp, body := read(t, bufio.NewReader(dial(t, s)))
	if resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") != "1" || !strings.Contains(body, "too many connections") {
		t.Errorf("connection above the limit: got %d %v %q; want 503 with Retry-After", resp.StatusCode, resp.Header, body)
	}
	if limit.Refused() != 1 {
		t.Error("no refused connection was counted")
	}
	if resp := ask(t, kept[0]); resp.StatusCode != http.StatusOK || !resp.Close {
		t.Errorf("open connection at the limit: got status %d, close %v; want 200, close", resp.StatusCode, resp.Close)
	}
	for _, conn := range kept {
		conn.Close()
	}
	wait(t, func() bool { return limit.Open() < 10 })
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
		if got, err := io.ReadAll(conn); err != nil || string(got) != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
		conn.Close()
	}
	wait(t, func() bool { return len(limit.explaining) == 0 }) // so that later clients get an explanation, too
}
