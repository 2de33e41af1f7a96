package server

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBodyTimeout(t *testing.T) {
	for name, handler := range map[string]http.HandlerFunc{
		"handler reads the body": func(w http.ResponseWriter, r *http.Request) {
			_, err := io.Copy(io.Discard, r.Body)
			http.Error(w, fmt.Sprint(os.IsTimeout(err)), http.StatusRequestTimeout)
		},
		"handler ignores the body": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusRequestTimeout) },
	} {
		for _, method := range []string{"GET", "POST"} {
			t.Run(method+", "+name, func(t *testing.T) {
				s := start(t, Options{Name: "gateway", Handler: handler, BodyTime: 50 * time.Millisecond})
				conn := dial(t, s)
				fmt.Fprintf(conn, "%s / HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nd", method)
				r := bufio.NewReader(conn)
				resp, body := read(t, r)
				assert.Equal(t, http.StatusRequestTimeout, resp.StatusCode, "status")
				assert.NotContains(t, body, "false", "the handler's read must end with a timeout")

				_, err := r.ReadByte()
				assert.False(t, os.IsTimeout(err), "the connection is still open: %v", err)
				assert.Error(t, err, "the connection is still open")
			})
		}
	}
}

// With the deadline still set, a handler that works for longer would be canceled as if the client
// had disconnected.
func TestReadDeadlineEndsWithTheBody(t *testing.T) {
	w := &deadlines{ResponseRecorder: httptest.NewRecorder()}
	r := httptest.NewRequest("POST", "/", strings.NewReader("body"))
	framed(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if assert.Len(t, w.set, 1, "read deadlines before the body") {
			assert.False(t, w.set[0].Before(time.Now()), "the read deadline %v is in the past", w.set[0])
		}

		io.Copy(io.Discard, r.Body)
	}), time.Hour).ServeHTTP(w, r)
	require.Len(t, w.set, 2, "read deadlines after the body")
	assert.True(t, w.set[1].IsZero(), "the read deadline must be cleared after the body, got %v", w.set[1])
}

type deadlines struct {
	*httptest.ResponseRecorder
	set     []time.Time
	written []time.Time
}

func (d *deadlines) SetReadDeadline(t time.Time) error {
	d.set = append(d.set, t)
	return nil
}

func (d *deadlines) SetWriteDeadline(t time.Time) error {
	d.written = append(d.written, t)
	return nil
}

func TestAnswerEndsIfClientStopsReading(t *testing.T) {
	for _, version := range []string{"HTTP/1.1", "HTTP/2.0"} {
		t.Run(version, func(t *testing.T) {
			ended, begun := make(chan error, 1), make(chan struct{})
			s := httptest.NewUnstartedServer(abortStalled(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.(*answer).ResponseWriter.(http.Flusher).Flush() // the header, without the limit
				<-begun
				part := make([]byte, 1<<20)
				for {
					_, err := w.Write(part)
					if err == nil {
						err = http.NewResponseController(w).Flush()
					}
					if err != nil {
						ended <- err
						return
					}
				}
			}), 50*time.Millisecond))
			s.EnableHTTP2 = version == "HTTP/2.0"
			s.StartTLS()
			defer s.Close()
			resp, err := s.Client().Get(s.URL)
			require.NoError(t, err)
			defer resp.Body.Close()
			close(begun)
			err = <-ended
			assert.Equal(t, version, resp.Proto, "protocol")
			if version == "HTTP/1.1" {
				assert.True(t, os.IsTimeout(err), "the handler's write must time out, got %v", err)
			}
		})
	}
}

// The limit applies to each part, not to a whole answer or the time between writes.
func TestWriteDeadlineIsOnlySetWhileAPartIsWritten(t *testing.T) {
	w := &deadlines{ResponseRecorder: httptest.NewRecorder()}
	AbortStalled(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		n, err := w.Write(make([]byte, 2*answerPart+1))
		assert.Equal(t, 2*answerPart+1, n, "written bytes")
		assert.NoError(t, err)

		require.NoError(t, http.NewResponseController(w).Flush())
	})).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	var set []bool
	for _, deadline := range w.written {
		set = append(set, deadline.After(time.Now()))
	}
	want := []bool{true, true, true, false, true, false}
	assert.Equal(t, want, set, "whether each call set or cleared the write deadline")
	assert.Equal(t, 2*answerPart+1, w.Body.Len(), "body size")
	assert.True(t, w.Flushed, "the response wasn't flushed")
}

func TestHandlerMaySetShorterWriteDeadline(t *testing.T) {
	w := &deadlines{ResponseRecorder: httptest.NewRecorder()}
	soon := time.Now().Add(time.Second)
	abortStalled(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		control := http.NewResponseController(w)
		_ = control.SetWriteDeadline(soon)
		_, _ = w.Write([]byte("x"))
		_ = control.Flush()
		_ = control.SetWriteDeadline(time.Time{})
	}), time.Hour).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	require.Len(t, w.written, 2, "write deadlines")
	assert.WithinDuration(t, soon, w.written[0], 0, "the handler's write deadline")
	assert.True(t, w.written[1].IsZero(), "the write deadline must be cleared at the end, got %v", w.written[1])
}
