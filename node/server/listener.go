package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/stacktrace"
)

// listener accepts the connections of a server, up to its limit.
type listener struct {
	net.Listener
	server *Server
}

func (l listener) Accept() (net.Conn, error) {
	opts := &l.server.opts
	for {
		if opts.Hook != nil {
			opts.Hook("accept")
		}
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if opts.ConnLimit.full() {
			opts.ConnLimit.refuse(conn, opts.Certificates == nil)
			continue
		}
		l.server.open.fresh.Add(1) // slightly earlier than net/http reports it
		tcp, ok := conn.(*net.TCPConn)
		if !ok {
			return conn, nil // clients of a unix socket have no address
		}

		peer := tcp.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
		fromBalancer := slices.ContainsFunc(opts.Balancers, func(p netip.Prefix) bool { return p.Contains(peer) })
		if fromBalancer {
			return withProxyProtocol(anonymousConn{tcp}), nil
		}
		return anonymousConn{tcp}, nil
	}
}

// connections tracks open connections. It notices immediately when a client disconnects, even
// between requests.
type connections struct {
	limit *ConnLimit
	fresh atomic.Int64 // accepted connections without a request

	mu   sync.Mutex        // guards what follows
	open map[net.Conn]bool // whether the connection has sent a request
	none chan struct{}     // closed when there are no connections, if a caller waits for that
}

func (c *connections) follow(conn net.Conn, state http.ConnState) {
	if state == http.StateIdle || state == http.StateActive && c.fresh.Load() == 0 {
		return // avoids the lock, because this runs twice for each request
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch state {
	case http.StateNew:
		if c.open == nil {
			c.open = make(map[net.Conn]bool)
		}
		c.open[conn] = false
		c.limit.add(1)
	case http.StateActive:
		if served, there := c.open[conn]; there && !served {
			c.open[conn] = true
			c.fresh.Add(-1)
		}
	case http.StateClosed, http.StateHijacked:
		if !c.open[conn] {
			c.fresh.Add(-1)
		}
		delete(c.open, conn)
		c.limit.add(-1)
		if len(c.open) == 0 && c.none != nil {
			close(c.none)
			c.none = nil
		}
	}
}

// ConnLimit limits the number of connections, over all servers that share it. When the limit is
// reached, new connections are rejected immediately, so that clients can try another node
// instead of waiting, and memory and file descriptors are not exhausted. It is safe for
// concurrent use.
type ConnLimit struct {
	limit   int64
	open    atomic.Int64
	refused atomic.Int64

	// explaining has an entry for each rejected client that is being sent the reason.
	explaining chan struct{}
}

// maxExplaining is the maximum number of rejected clients that are sent the reason at the same time.
const maxExplaining = 64

// NewConnLimit returns a limit for the number of open connections.
func NewConnLimit(limit int) *ConnLimit {
	return &ConnLimit{limit: int64(limit), explaining: make(chan struct{}, maxExplaining)}
}

// Open returns the number of open connections.
func (l *ConnLimit) Open() int64 { return l.open.Load() }

// Refused returns the number of rejected connections.
func (l *ConnLimit) Refused() int64 { return l.refused.Load() }

// full reports whether the limit is reached.
func (l *ConnLimit) full() bool { return l != nil && l.open.Load() >= l.limit }

// nearlyFull reports whether connections should close after their response instead of waiting for
// another request: at nine tenths of the limit.
func (l *ConnLimit) nearlyFull() bool { return l != nil && l.open.Load() >= l.limit-l.limit/10 }

func (l *ConnLimit) add(n int64) {
	if l != nil {
		l.open.Add(n)
	}
}

// errFull is never sent: over UDP, new connections are rejected without a message.
var errFull = errors.New("too many connections")

// enter counts a connection until its context ends, or returns an error if the limit is reached.
func (l *ConnLimit) enter(ctx context.Context) (context.Context, error) {
	if l.full() {
		l.refused.Add(1)
		return nil, errFull
	}
	l.add(1)
	context.AfterFunc(ctx, func() { l.add(-1) })
	return ctx, nil
}

// fullAnswer is sent without reading the request. Clients repeat it elsewhere or
// later (RFC 9110, sections 10.2.3 and 15.6.4).
const fullAnswer = "HTTP/1.1 503 Service Unavailable\r\n" +
	"Retry-After: 1\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 34\r\n\r\n" +
	"This node has too many connections"

// refuse closes a connection. Clients that use plain HTTP get the reason first; for others, a
// handshake would cost too much.
func (l *ConnLimit) refuse(conn net.Conn, plain bool) {
	l.refused.Add(1)
	if !plain {
		_ = conn.Close()
		return
	}
	select {
	case l.explaining <- struct{}{}:
	default:
		_ = conn.Close()
		return
	}
	go func() {
		defer func() { <-l.explaining }()
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		if _, err := io.WriteString(conn, fullAnswer); err != nil {
			return
		}
		// Closed with a request unread, the connection would be reset, and the
		// answer lost with it.
		if half, ok := conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
			_, _ = io.Copy(io.Discard, io.LimitReader(conn, 64<<10))
		}
	}()
}

// anonymousConn is a client's connection whose errors don't contain the client's address. Otherwise,
// errors of reading a body or writing a response would put it into logs and the state of
// interrupted imports.
type anonymousConn struct{ *net.TCPConn }

func (c anonymousConn) Read(p []byte) (int, error) {
	n, err := c.TCPConn.Read(p)
	return n, withoutAddress(err)
}

func (c anonymousConn) Write(p []byte) (int, error) {
	n, err := c.TCPConn.Write(p)
	return n, withoutAddress(err)
}

// ReadFrom is used by net/http to send files.
func (c anonymousConn) ReadFrom(r io.Reader) (int64, error) {
	n, err := c.TCPConn.ReadFrom(r)
	return n, withoutAddress(err)
}

func (c anonymousConn) Close() error { return withoutAddress(c.TCPConn.Close()) }

// withoutAddress removes the addresses from an error of package net, which creates a new one
// each time, sometimes from an earlier one.
func withoutAddress(err error) error {
	for within := err; ; {
		op, ok := within.(*net.OpError) //nolint:errorlint // package net returns it without wrapping
		if !ok {
			return err
		}
		op.Source, op.Addr = nil, nil
		within = op.Err
	}
}

// closesConnections reports whether each answer closes its connection.
func (s *Server) closesConnections() bool { return s.leaving.Load() || s.opts.ConnLimit.nearlyFull() }

// closeWhenDraining wraps a handler to close connections while the server drains.
func (s *Server) closeWhenDraining(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.closesConnections() {
			w.Header().Set("Connection", "close")
		}
		h.ServeHTTP(w, r)
	})
}

// framed limits how long a client may take to send a body, because one that sends a byte now and
// then would keep its connection forever. It also closes the connection after an [ambiguous]
// request: a proxy in front may disagree about where it ends, and the rest of the body could be
// read as another client's request.
func framed(h http.Handler, limit time.Duration) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 && ambiguous(r) {
			w.Header().Set("Connection", "close")
		}
		if r.ContentLength == 0 {
			h.ServeHTTP(w, r)
			return
		}
		control := http.NewResponseController(w)
		_ = control.SetReadDeadline(time.Now().Add(limit))
		r = r.WithContext(r.Context()) // net/http checks the body that it created
		r.Body = &body{r.Body, control}
		h.ServeHTTP(w, r)
	})
}

// ambiguous reports whether implementations differ on where a request of HTTP/1 ends.
func ambiguous(r *http.Request) bool {
	switch {
	case r.ProtoMinor == 0 || len(r.TransferEncoding) > 0:
		// RFC 9112, section 6.1, requires closing the connection if HTTP/1.0 or a
		// Content-Length is used with a Transfer-Encoding; net/http removes the headers that
		// would show this.
		return true
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		// RFC 9110, section 9.3.1. This way, a download also doesn't wait for an unnecessary
		// body.
		return r.ContentLength != 0
	}
	return false
}

// body is a request body that removes the read deadline at its end. net/http continues to read to
// detect disconnects, and would take an expired deadline for one.
type body struct {
	io.ReadCloser
	control *http.ResponseController
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}

// recovered answers 500 if a handler panics. net/http recovers, too, but logs the client's
// address.
func recovered(h http.Handler, logger *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			p := recover()
			if p == nil {
				return
			}
			if p == http.ErrAbortHandler { //nolint:errorlint // a sentinel that net/http compares so too
				panic(p)
			}
			logger.Error("handler panicked", "method", r.Method, "host", r.Host, "panic", fmt.Sprint(p), "stack", stacktrace.Stack())
			w.WriteHeader(http.StatusInternalServerError)
		}()
		h.ServeHTTP(w, r)
	})
}
