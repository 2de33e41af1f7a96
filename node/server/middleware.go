package server

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/stacktrace"
)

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
		r = r.WithContext(r.Context()) // copy the request, because net/http later inspects the original's Body
		r.Body = &body{ReadCloser: r.Body, control: control}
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

// body is a request body that removes the read deadline at its end. net/http continues to read to detect disconnects, and would
// mistake an expired deadline for a disconnect.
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
