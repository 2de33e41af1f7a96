package server

import (
	"net/http"
	"time"
)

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
