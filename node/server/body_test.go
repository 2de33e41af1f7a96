package server

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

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
				if resp, body := read(t, r); resp.StatusCode != http.StatusRequestTimeout || strings.Contains(body, "false") {
					t.Errorf("status %d: %s", resp.StatusCode, body)
				}
				if _, err := r.ReadByte(); os.IsTimeout(err) || err == nil {
					t.Errorf("the connection is still open: %v", err)
				}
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
		if len(w.set) != 1 || w.set[0].Before(time.Now()) {
			t.Errorf("before the body: %v", w.set)
		}
		io.Copy(io.Discard, r.Body)
	}), time.Hour).ServeHTTP(w, r)
	if len(w.set) != 2 || !w.set[1].IsZero() {
		t.Errorf("after the body: %v", w.set)
	}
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
			if err := <-ended; resp.Proto != version || version == "HTTP/1.1" && !os.IsTimeout(err) {
				t.Errorf("%s: %v", resp.Proto, err)
			}
		})
	}
}

// The limit applies to each part, not to a whole answer or the time between writes.
func TestWriteDeadlineIsOnlySetWhileAPartIsWritten(t *testing.T) {
	w := &deadlines{ResponseRecorder: httptest.NewRecorder()}
	AbortStalled(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if n, err := w.Write(make([]byte, 2*answerPart+1)); n != 2*answerPart+1 || err != nil {
			t.Errorf("wrote %d bytes, %v", n, err)
		}
		require.NoError(t, http.NewResponseController(w).Flush())
	})).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	var set []bool
	for _, deadline := range w.written {
		set = append(set, deadline.After(time.Now()))
	}
	if want := []bool{true, true, true, false, true, false}; !slices.Equal(set, want) || w.Body.Len() != 2*answerPart+1 || !w.Flushed {
		t.Errorf("got deadlines %v for %d bytes, want %v", set, w.Body.Len(), want)
	}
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
	if len(w.written) != 2 || !w.written[0].Equal(soon) || !w.written[1].IsZero() {
		t.Errorf("got deadlines %v, want %v and none", w.written, soon)
	}
}
