package rpc

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/cluster/keys"
)

const (
	joinPath = "/join"

	// DefaultSeedPort is the port of seeds without one: the gossip port, which passes join requests
	// to the cluster port.
	DefaultSeedPort = "7946"

	maxJoinRequest = 32 << 10 // bytes; the sender is not authenticated yet
	maxJoinAnswer  = 4 << 20  // bytes; a thousand members need 200 KB
	joinTimeout    = 15 * time.Second
	// admitTimeout is shorter than joinTimeout, so that the joining node learns why it wasn't admitted.
	admitTimeout = joinTimeout - 3*time.Second
)

// joinEnvelope contains an encoded request and its proof. The proof covers the exact bytes that were sent, because different
// versions may encode the same request differently.
type joinEnvelope struct {
	Proof   []byte `json:"proof"`
	Request []byte `json:"request"`
}

// HandleJoin sets the handler for requests of nodes that have no certificate yet. Create it
// with [JoinFunc]. Until it is set, joining nodes are asked to retry.
func (m *Mux) HandleJoin(h http.Handler) { m.Handle(joinPath, h) }

// JoinFunc returns the handler for [Mux.HandleJoin]. fn is only called if the sender has proven, for this connection, that it has
// the cluster key. If fn returns an [Error], the node receives it; its message should contain the remedy. ctx ends when the node
// disconnects, or after [admitTimeout].
func JoinFunc(ring *keys.Keyring, fn func(ctx context.Context, in JoinRequest) (JoinAnswer, error)) http.Handler {
	return Func(maxJoinRequest, func(ctx context.Context, in joinEnvelope) (JoinAnswer, error) {
		exporter, _ := ctx.Value(exporterKey).([]byte)
		if len(exporter) == 0 || !ring.Key().VerifyJoinProof(exporter, in.Request, in.Proof) {
			return JoinAnswer{}, Errorf(CodeWrongKey, "this node has the key of a different cluster; "+
				"copy cluster.key from the data directory of a member, and set --cluster-key-file to the copy")
		}
		var req JoinRequest
		if err := decode(in.Request, &req); err != nil || len(in.Request) == 0 {
			return JoinAnswer{}, Errorf(CodeBadRequest, "invalid join request: %v", err)
		}
		return fn(ctx, req)
	})
}

func (m *Mux) newJoinServer() *http.Server {
	s := &http.Server{
		Handler:           http.HandlerFunc(m.serveJoin),
		MaxHeaderBytes:    4 << 10,
		ReadHeaderTimeout: handshakeTimeout,
		ReadTimeout:       2 * handshakeTimeout,
		WriteTimeout:      joinTimeout + handshakeTimeout,
		ErrorLog:          slog.NewLogLogger(m.log.Handler(), slog.LevelDebug),
		BaseContext:       func(net.Listener) context.Context { return m.ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			conn, ok := c.(*ownedConn)
			if !ok {
				return ctx
			}
			state := conn.ConnectionState()
			b, err := keys.JoinExporter(&state)
			if err != nil {
				m.log.Error("connection has no keying material to export", "err", err)
				return ctx
			}
			return context.WithValue(ctx, exporterKey, b)
		},
	}
	s.SetKeepAlivesEnabled(false) // one request for each proof
	return s
}

func (m *Mux) serveJoin(w http.ResponseWriter, r *http.Request) {
	path, h := joinPath, m.handler(joinPath)
	switch {
	case r.URL.Path != joinPath || r.Method != http.MethodPost:
		path, h = unknownPath, fail(CodeUnknownPath, "a joining node may only send POST %s", joinPath)
	case h == nil:
		h = fail(CodeUnavailable, "this node is not ready to admit others; try again")
	}
	ctx, cancel := context.WithTimeout(r.Context(), admitTimeout)
	defer cancel()
	m.answer(w, r.WithContext(ctx), path, h)
	if code := w.Header().Get(headerCode); code == CodeWrongKey {
		m.quiet.Warn(code, "rejected a node with a different cluster key", "reason", code)
	}
}

// Join asks the node at address, which can be its gossip or its cluster address (without a
// port: [DefaultSeedPort]), to admit this one. A rejection is an [Error] whose message contains
// the remedy; [ErrUnreachable] means that no member of a cluster responded there.
func (c *Client) Join(ctx context.Context, address string, in JoinRequest) (JoinAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	start := time.Now()
	out, err := c.join(ctx, withPort(address), in)
	c.metrics.called(joinPath, callOutcome(err), time.Since(start))
	if err != nil {
		return JoinAnswer{}, fmt.Errorf("join through %s: %w", address, err)
	}
	return out, nil
}

func withPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	if n := len(address); n > 1 && address[0] == '[' && address[n-1] == ']' {
		address = address[1 : n-1]
	}
	return net.JoinHostPort(address, DefaultSeedPort)
}

func (c *Client) join(ctx context.Context, address string, in JoinRequest) (JoinAnswer, error) {
	if err := c.enter(); err != nil {
		return JoinAnswer{}, err
	}
	defer c.work.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()

	request, err := encode(in)
	if err != nil {
		return JoinAnswer{}, err
	}
	conn, err := dialTLS(ctx, c.open, address, c.ring.JoinClientTLS())
	c.metrics.dialled(keys.ProtocolJoin, err)
	switch {
	case errors.Is(err, keys.ErrPin):
		return JoinAnswer{}, &Error{Code: CodeWrongKey, Message: err.Error()}
	case errors.Is(err, keys.ErrOtherCluster):
		return JoinAnswer{}, &Error{Code: CodeOtherCluster, Message: err.Error()}
	case errors.As(err, new(tls.RecordHeaderError)):
		return JoinAnswer{}, fmt.Errorf("%w: this is not the gossip or cluster port of a member", ErrUnreachable)
	case err != nil:
		return JoinAnswer{}, dialError(err)
	}
	defer conn.NetConn().Close()
	defer context.AfterFunc(ctx, func() { conn.NetConn().Close() })()

	state := conn.ConnectionState()
	binding, err := keys.JoinExporter(&state)
	if err != nil {
		return JoinAnswer{}, err
	}
	body, err := encode(joinEnvelope{Proof: c.ring.Key().JoinProof(binding, request), Request: request})
	if err != nil {
		return JoinAnswer{}, err
	}
	var out JoinAnswer
	if err := exchange(ctx, conn, body, &out); err != nil {
		if ctx.Err() != nil {
			return JoinAnswer{}, ctx.Err()
		}
		return JoinAnswer{}, err
	}
	return out, nil
}

// exchange sends the request of a joining node and reads the response.
func exchange(ctx context.Context, conn *tls.Conn, body []byte, out *JoinAnswer) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+rpcHost+joinPath, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", contentType)
	if err := req.Write(conn); err != nil {
		return dialError(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxJoinAnswer+16<<10)), req)
	if err != nil {
		return dialError(err)
	}
	defer resp.Body.Close()
	b, err := readBounded(resp.Body, resp.ContentLength, maxJoinAnswer)
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		return fmt.Errorf("%w: the response is larger than %d bytes", ErrTooLarge, maxJoinAnswer)
	case err != nil:
		return dialError(err)
	}
	return readAnswer(resp, b, out)
}

// Codes of rejected joins, returned by package cluster, in addition to [CodeWrongKey] and
// [CodeUnavailable].
const (
	CodeOtherCluster = "other_cluster" // the node belongs to another cluster
	CodeNameTaken    = "name_taken"    // another member has the name
	CodeRemoved      = "removed"       // the node was permanently removed
	CodeOtherKey     = "other_key"     // the node's private key has changed
	CodeCopy         = "copy"          // another process uses a copy of the data directory
	CodeClockOff     = "clock_off"     // the clocks are too far apart
	CodeVersion      = "version"       // the versions have no common format
)

// JoinRequest describes a node that joins, or that restarts and finds a member.
type JoinRequest struct {
	ClusterID     string `json:"cluster_id"`
	KeyGeneration int    `json:"key_generation"` // newest generation of the node's cluster key

	NodeID string `json:"node_id"`
	Name   string `json:"name"`
	Region string `json:"region"`
	// CSR is a certificate request (PKCS #10, RFC 2986, DER), signed with the node's key.
	CSR []byte `json:"csr"`

	Version string    `json:"version"` // of the build, for logs
	Formats Formats   `json:"formats"` // of catalog commands that the node can read
	Clock   time.Time `json:"clock"`   // the node's time when it sent the request
	Voter   string    `json:"voter"`   // preference: auto or never
	Started time.Time `json:"started"` // distinguishes this run of the node from others

	// Addresses at which other nodes reach the node, host:port.
	GossipAddress  string `json:"gossip_address"`
	ClusterAddress string `json:"cluster_address"`

	// CatalogVersion is the version of the node's catalog, or zero if it has none.
	CatalogVersion uint64 `json:"catalog_version"`

	// Unshared is true if the node has events that no other node has. If another node has taken its
	// name, it hands them over before it stops.
	Unshared bool `json:"unshared,omitempty"`

	// Stranded is true if the node is a voter whose certificate is from a replaced authority. It accepts an answer with
	// OnlyCertificate.
	Stranded bool `json:"stranded,omitempty"`
}

// Formats is a range of catalog command formats, including both ends.
type Formats struct {
	Min int `json:"min"`
	Max int `json:"max"`
}

// JoinAnswer is the response to an admitted node. A rejection is an [Error] instead, whose
// message contains the remedy.
type JoinAnswer struct {
	ClusterID   string   `json:"cluster_id"`
	Certificate []byte   `json:"certificate"` // the node's, DER
	Authorities [][]byte `json:"authorities"` // trusted ones, DER

	// OnlyCertificate is true if there is no leader to admit the node. The node has to ask again.
	OnlyCertificate bool `json:"only_certificate,omitempty"`

	// SealedKey is the current cluster key, encrypted with the generation that the node has. It is
	// empty if the node has the current one.
	SealedKey []byte `json:"sealed_key,omitempty"`

	Members        []JoinMember `json:"members"`
	CatalogVersion uint64       `json:"catalog_version"`
	Formats        Formats      `json:"formats"` // that all members can read
	Clock          time.Time    `json:"clock"`   // the leader's time

	// Replaced is set if another node has taken this node's name. It explains why the node must leave again once other nodes have
	// stored its events. Until then, the node uses the name in Name.
	Replaced string `json:"replaced,omitempty"`
	Name     string `json:"name,omitempty"`
}

// JoinMember describes a member to an admitted node.
type JoinMember struct {
	ID             string `json:"id"`
	Name           string `json:"name"`
	Region         string `json:"region"`
	Voter          bool   `json:"voter"`
	GossipAddress  string `json:"gossip_address"`
	ClusterAddress string `json:"cluster_address"`
}
