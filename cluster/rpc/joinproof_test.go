package rpc

import (
	"context"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestJoin(t *testing.T) {
	c := newCluster(t)
	a := c.node(t, "a", true)
	want := JoinAnswer{
		ClusterID: c.Key.ClusterID, Certificate: []byte{1}, Authorities: [][]byte{{2}, {3}}, CatalogVersion: 7,
		Members: []JoinMember{{ID: "a", Name: "a", Region: "r", Voter: true, GossipAddress: "x:1", ClusterAddress: "x:2"}},
		Formats: Formats{Min: 1, Max: 2}, Clock: time.Now().UTC(),
	}
	request := JoinRequest{NodeID: "n", Name: "n", ClusterID: c.Key.ClusterID, CSR: []byte{9}, Clock: time.Now().UTC(), Voter: "auto"}
	a.mux.HandleJoin(JoinFunc(a.ring, func(ctx context.Context, in JoinRequest) (JoinAnswer, error) {
		if end, _ := ctx.Deadline(); time.Until(end) > admitTimeout {
			t.Errorf("the handler may wait until %v, when the client has given up", end)
		}
		if !reflect.DeepEqual(in, request) {
			t.Errorf("the handler got %+v, want %+v", in, request)
		}
		return want, nil
	}))
	client := NewClient(ClientOptions{Keyring: c.joiner(t, "n")})
	defer client.Close()
	got, err := client.Join(t.Context(), a.address, request)
	require.NoError(t, err)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("join answer that the client received: got %+v, want %+v", got, want)
	}
	testwait.Until(t, "its connection is closed", func() bool {
		return a.value(t, "tallygate_rpc_connections", "protocol", keys.ProtocolJoin) == 0
	})
	testwait.Until(t, "its slot is released", func() bool {
		a.mux.joins.mu.Lock()
		defer a.mux.joins.mu.Unlock()
		return a.mux.joins.now == 0
	})
}

func TestJoinErrors(t *testing.T) {
	c := newCluster(t)
	a := c.node(t, "a", true)
	client := NewClient(ClientOptions{Keyring: c.joiner(t, "n")})
	defer client.Close()
	join := func() error { _, err := client.Join(t.Context(), a.address, JoinRequest{}); return err }
	if err := join(); CodeOf(err) != CodeUnavailable {
		t.Errorf("without a handler: %v", err)
	}
	a.mux.HandleJoin(JoinFunc(a.ring, func(context.Context, JoinRequest) (JoinAnswer, error) {
		return JoinAnswer{}, Errorf(CodeNameTaken, "choose another --name")
	}))
	err := join()
	assert.Equal(t, CodeNameTaken, CodeOf(err), "code of the handler's refusal")
	assert.ErrorContains(t, err, "choose another --name", "message of the handler's refusal")

	a.mux.HandleJoin(JoinFunc(a.ring, func(context.Context, JoinRequest) (JoinAnswer, error) { panic("oh") }))
	if err := join(); CodeOf(err) != CodeInternal {
		t.Errorf("the handler panics: %v", err)
	}
	other := NewClient(ClientOptions{Keyring: newCluster(t).joiner(t, "s")})
	defer other.Close()
	if _, err := other.Join(t.Context(), a.address, JoinRequest{}); CodeOf(err) != CodeOtherCluster && CodeOf(err) != CodeWrongKey {
		t.Errorf("key of another cluster: %v", err)
	}
	if _, err := client.Join(t.Context(), "127.0.0.1:1", JoinRequest{}); !errors.Is(err, ErrUnreachable) {
		t.Errorf("closed port: %v", err)
	}
}

// sendJoin opens a connection for a join and sends what prove returns.
func sendJoin(t *testing.T, n *node, ring *keys.Keyring, prove func(exporter []byte) joinEnvelope) error {
	t.Helper()
	conn, err := connect(t, n, ring.JoinClientTLS())
	require.NoError(t, err)
	state := conn.ConnectionState()
	binding, err := keys.JoinExporter(&state)
	require.NoError(t, err)
	body, err := encode(prove(binding))
	require.NoError(t, err)
	return exchange(t.Context(), conn, body, new(JoinAnswer))
}

func TestJoinProofIsBoundToConnectionAndRequest(t *testing.T) {
	c := newCluster(t)
	a := c.node(t, "a", true)
	called := 0
	a.mux.HandleJoin(JoinFunc(a.ring, func(context.Context, JoinRequest) (JoinAnswer, error) {
		called++
		return JoinAnswer{}, nil
	}))
	n := c.joiner(t, "n")
	request, _ := encode(JoinRequest{NodeID: "n"})
	var sent joinEnvelope
	err := sendJoin(t, a, n, func(b []byte) joinEnvelope {
		sent = joinEnvelope{Proof: n.Key().JoinProof(b, request), Request: request}
		return sent
	})
	require.NoError(t, err, "valid proof")
	require.Equal(t, 1, called, "calls of the handler after a valid proof")

	other, _ := encode(JoinRequest{NodeID: "m"})
	for name, prove := range map[string]func([]byte) joinEnvelope{
		"proof of another connection": func([]byte) joinEnvelope { return sent },
		"proof of another request": func(b []byte) joinEnvelope {
			return joinEnvelope{Proof: n.Key().JoinProof(b, request), Request: other}
		},
		"proof with another key": func(b []byte) joinEnvelope {
			return joinEnvelope{Proof: newCluster(t).Key.JoinProof(b, request), Request: request}
		},
		"no proof": func([]byte) joinEnvelope { return joinEnvelope{Request: request} },
	} {
		err := sendJoin(t, a, n, prove)
		assert.Equal(t, CodeWrongKey, CodeOf(err), "%s: code of the error %v", name, err)
	}
	err = sendJoin(t, a, n, func(b []byte) joinEnvelope {
		return joinEnvelope{Proof: n.Key().JoinProof(b, []byte{0xff}), Request: []byte{0xff}}
	})
	if CodeOf(err) != CodeBadRequest {
		t.Errorf("invalid request with a valid proof: %v", err)
	}
	if called != 1 {
		t.Error("the handler was called without a valid proof")
	}
}

func TestJoinConnectionsAcceptNoOtherRequests(t *testing.T) {
	c := newCluster(t)
	a := c.node(t, "a", true)
	a.mux.Handle("/v1/echo", Func(0, echo))
	for _, request := range []string{
		"POST /v1/echo HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n",
		"GET /join HTTP/1.1\r\nHost: x\r\n\r\n",
		"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
	} {
		conn, err := connect(t, a, c.joiner(t, "n").JoinClientTLS())
		require.NoError(t, err)
		io.WriteString(conn, request)
		got, _ := io.ReadAll(conn)
		if strings.Contains(string(got), " 200 ") {
			t.Errorf("%q was accepted: %q", request, got)
		}
	}
	if got := a.value(t, "tallygate_rpc_requests_total", "path", "/v1/echo"); got != 0 {
		t.Error("a handler for members was called")
	}
}

func TestSeedPortIsOptional(t *testing.T) {
	for in, want := range map[string]string{
		"seed": "seed:7946", "seed:1": "seed:1", "192.0.2.1": "192.0.2.1:7946",
		"2001:db8::1": "[2001:db8::1]:7946", "[2001:db8::1]": "[2001:db8::1]:7946", "[2001:db8::1]:5": "[2001:db8::1]:5",
	} {
		if got := withPort(in); got != want {
			t.Errorf("%s: got %s, want %s", in, got, want)
		}
	}
}

func TestPeerFromOutsideAHandler(t *testing.T) {
	if PeerFrom(t.Context()).ID != "" {
		t.Error("PeerFrom returned a peer outside a handler")
	}
}

func TestJoinsAreLimitedOnlyWhileTheyLast(t *testing.T) {
	c := newCluster(t)
	seed, joiner := c.node(t, "seed", true), NewClient(ClientOptions{Keyring: c.joiner(t, "new")})
	defer joiner.Close()
	seed.mux.HandleJoin(JoinFunc(seed.ring, func(context.Context, JoinRequest) (JoinAnswer, error) { return JoinAnswer{}, nil }))
	other := source(tcp("192.0.2.1:1"))
	for range maxJoins - 1 {
		seed.mux.joins.enter(other)
	}
	_, err := joiner.Join(t.Context(), seed.address, JoinRequest{})
	require.NoError(t, err)
	testwait.Until(t, "the last place is free again", func() bool { return seed.mux.joins.enter(other) })
	_, err = joiner.Join(t.Context(), seed.address, JoinRequest{})
	assert.ErrorIs(t, err, ErrUnreachable, "one more than the limit")
	assert.Equal(t, 1.0, seed.handshakes(t, outcomeBusy), "handshakes refused as busy")
}
