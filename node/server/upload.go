package server

import (
	"io"
	"net/http"
)

// maxDiscarded is the size of the largest body that [AwaitUpload] reads to its end.
const maxDiscarded = 64 << 20

// AwaitUpload reads the rest of a body that the handler has refused. Many clients read no response until they have sent
// everything, and would report a broken pipe instead of the reason. [Options.BodyTime] limits the wait.
func AwaitUpload(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// A body of unknown length may never end, and a client that sends Expect waits for the response first.
		endsSoon := r.ContentLength > 0 && r.ContentLength <= maxDiscarded && r.Header.Get("Expect") == ""
		if !endsSoon {
			h.ServeHTTP(w, r)
			return
		}

		body := r.Body
		r = r.WithContext(r.Context()) // copy the request, because net/http later inspects the original's Body
		r.Body = io.NopCloser(body)    // a closed body can't be read
		h.ServeHTTP(w, r)

		_, _ = io.Copy(io.Discard, body) // after an error, net/http closes the connection
	})
}
