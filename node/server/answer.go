package server

import (
	"errors"
	"io"
	"net/http"
	"time"
)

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

// writeTimeout is how long a client may take to receive a part of a response: long enough for a
// user who pauses a download, but with an end for clients that never return.
const writeTimeout = 5 * time.Minute

// AbortStalled aborts answers whose client stops reading. Otherwise the handler would wait forever
// and keep limited resources, such as a slot for a query.
func AbortStalled(h http.Handler) http.Handler { return abortStalled(h, writeTimeout) }

func abortStalled(h http.Handler, limit time.Duration) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(&answer{ResponseWriter: w, control: http.NewResponseController(w), limit: limit}, r)
	})
}

type answer struct {
	http.ResponseWriter
	control *http.ResponseController
	limit   time.Duration
	own     bool // the handler has set a deadline
}

// answerPart is the maximum number of bytes per write deadline, because a large answer takes long
// on a slow connection.
const answerPart = 64 << 10

func (a *answer) Write(b []byte) (n int, err error) {
	defer a.bound()()
	for {
		part, err := a.ResponseWriter.Write(b[n:min(len(b), n+answerPart)])
		if n += part; err != nil || n == len(b) {
			return n, err
		}
		a.bound()
	}
}

// FlushError and the methods below are for [http.ResponseController].
func (a *answer) FlushError() error {
	defer a.bound()()
	return a.control.Flush()
}

// SetWriteDeadline lets the handler set its own deadline, until it clears it.
func (a *answer) SetWriteDeadline(t time.Time) error {
	a.own = !t.IsZero()
	return a.control.SetWriteDeadline(t)
}

func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// bound sets the deadline for one part and returns a function that clears it. HTTP/2 closes a
// stream when its deadline passes, even if nothing is being written.
func (a *answer) bound() (lift func()) {
	if a.own {
		return func() {}
	}
	_ = a.control.SetWriteDeadline(time.Now().Add(a.limit)) // fails only if the writer has no deadlines
	return func() { _ = a.control.SetWriteDeadline(time.Time{}) }
}
