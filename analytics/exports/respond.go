package exports

import (
	"io"
	"log/slog"
	"net/http"
)

// Respond sends the output of write as the body of a response. It calls begin to set the headers just before the first byte, or at
// the end if the body is empty. If write fails before that, Respond returns the error, and the caller can still send an error
// response. A later error aborts the connection, so that a partial file doesn't look complete.
func Respond(w http.ResponseWriter, r *http.Request, logger *slog.Logger, begin func(), write func(io.Writer) error) error {
	body := &responseBody{w: w, begin: begin}
	err := write(body)
	switch {
	case err == nil:
		_, _ = body.Write(nil) // begins an empty body
	case body.begun:
		if r.Context().Err() == nil {
			logger.Warn("response interrupted", "request_id", w.Header().Get("X-Request-Id"), "err", err)
		}
		panic(http.ErrAbortHandler)
	}
	return err
}

type responseBody struct {
	w     io.Writer
	begin func()
	begun bool
}

func (b *responseBody) Write(p []byte) (int, error) {
	if !b.begun {
		b.begun = true
		b.begin()
	}
	return b.w.Write(p)
}
