package server

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Errors of clients that disconnect are logged, so they must not contain addresses.
func TestErrorsDoNotNameTheClient(t *testing.T) {
	type failure struct {
		client string
		err    error
	}
	failures := make(chan failure, 1)
	for name, handler := range map[string]http.HandlerFunc{
		"incomplete request body": func(_ http.ResponseWriter, r *http.Request) {
			_, err := io.Copy(io.Discard, r.Body)
			failures <- failure{r.RemoteAddr, err}
		},
		"client disconnects during an answer": func(w http.ResponseWriter, r *http.Request) {
			var err error
			for chunk := make([]byte, 1<<16); err == nil; {
				_, err = w.Write(chunk)
			}
			failures <- failure{r.RemoteAddr, err}
		},
		"client disconnects during io.Copy": func(w http.ResponseWriter, r *http.Request) {
			_, err := io.Copy(w, endless{})
			failures <- failure{r.RemoteAddr, err}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, Options{Name: "gateway", Handler: handler})
			conn := dial(t, s)
			fmt.Fprint(conn, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nbegun")
			// Without lingering, Close resets the connection.
			require.NoError(t, conn.(*net.TCPConn).SetLinger(0))
			conn.Close()
			f := <-failures
			require.Error(t, f.err, "after the client reset the connection")
			assert.NotContains(t, f.err.Error(), f.client, "the error names the client's address")
		})
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }
