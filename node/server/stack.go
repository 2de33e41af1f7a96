package server

import "net/http"

// withGrownStack saves a twentieth of the CPU time of a redirect over HTTP/2. Each such request has a new goroutine, whose
// stack is too small for routing. The runtime then copies it, at a cost for each frame, so that is done while there are few.
func withGrownStack(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 {
			useStack(0)
		}
		h.ServeHTTP(w, r)
	})
}

// useStack has a large frame. The index keeps the compiler from removing it.
//
//go:noinline
func useStack(index int) byte {
	var frame [4 << 10]byte
	return frame[index]
}
