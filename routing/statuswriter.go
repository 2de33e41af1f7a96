package routing

import (
	"bytes"
	"cmp"
	"net/http"
	"time"
)

// delegate lets a handler of another package respond, and stores the status. serve gets a copy of the
// client's request, because rq is reused, and the handler may record an event after it has returned.
func (rq *request) delegate(serve func(c *clientRequest, w http.ResponseWriter)) {
	w := &statusWriter{ResponseWriter: rq.w}
	defer func() {
		rq.status = cmp.Or(w.status, http.StatusOK)
	}()

	c := rq.clientRequest
	serve(&c, w)
}

// sendContent responds with a body, and stores the status. It handles ranges and conditional requests, so set the ETag first.
func (rq *request) sendContent(body []byte) {
	w := &statusWriter{ResponseWriter: rq.w}
	http.ServeContent(w, rq.r, "", time.Time{}, bytes.NewReader(body))
	rq.status = w.status
}

// statusWriter stores the status of a response. [http.ResponseController] uses Unwrap to get the
// original writer.
type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *statusWriter) WriteHeader(status int) {
	final := status >= 200 || status == http.StatusSwitchingProtocols
	if w.status == 0 && final {
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusWriter) Write(b []byte) (int, error) {
	w.status = cmp.Or(w.status, http.StatusOK)
	return w.ResponseWriter.Write(b)
}

// Flush implements [http.Flusher], which handlers use for streaming.
func (w *statusWriter) Flush() {
	w.status = cmp.Or(w.status, http.StatusOK)
	_ = http.NewResponseController(w.ResponseWriter).Flush() // fails if the client has disconnected
}
