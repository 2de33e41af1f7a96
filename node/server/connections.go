package server

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// connections tracks open connections. It notices immediately when a client disconnects, even
// between requests.
type connections struct {
	limit *ConnLimit
	fresh atomic.Int64 // accepted connections without a request

	mu   sync.Mutex        // guards what follows
	open map[net.Conn]bool // whether the connection has sent a request
	none chan struct{}     // closed when there are no connections, if a caller waits for that
}

// track is the [http.Server.ConnState] hook.
func (c *connections) track(conn net.Conn, state http.ConnState) {
	// This runs twice for each request, so it avoids the lock unless the request may be a connection's first.
	isLaterRequest := state == http.StateActive && c.fresh.Load() == 0
	if state == http.StateIdle || isLaterRequest {
		return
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
		served, ok := c.open[conn]
		if ok && !served {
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

// wait waits until no connection is open, or until the time is over.
func (c *connections) wait(ctx context.Context, limit time.Duration) {
	c.mu.Lock()
	if len(c.open) == 0 || limit <= 0 {
		c.mu.Unlock()
		return
	}

	if c.none == nil {
		c.none = make(chan struct{})
	}
	none := c.none
	c.mu.Unlock()

	select {
	case <-none:
	case <-time.After(limit):
	case <-ctx.Done():
	}
}
