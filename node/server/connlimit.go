package server

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"
)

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
		sendFullAnswer(conn)
	}()
}

// sendFullAnswer sends [fullAnswer] and closes the connection, within a second.
func sendFullAnswer(conn net.Conn) {
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := io.WriteString(conn, fullAnswer); err != nil {
		return
	}

	// Half-close first. Closing the connection while the request is unread would reset it, and the client would lose the answer.
	half, ok := conn.(interface{ CloseWrite() error })
	if !ok {
		return
	}
	if err := half.CloseWrite(); err == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(conn, 64<<10))
	}
}
