package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// Timeouts of the RPC server. Clients ping far more often, so a connection that is silent for so
// long has lost its client, and its handlers should stop.
const (
	serverPingAfter   = 3 * time.Second
	serverPingTimeout = 2 * time.Second
)

type contextKey int

const (
	peerKey contextKey = iota
	exporterKey
	callerKey
)

// PeerFrom returns the node that sent the request, according to its certificate. It is zero outside
// the handlers of [Mux.Handle].
func PeerFrom(ctx context.Context) keys.NodeIdentity {
	peer, _ := ctx.Value(peerKey).(keys.NodeIdentity)
	return peer
}

// Handle serves POST requests to path, an absolute one such as /v1/propose. The handler's
// context ends with the caller's deadline, with the connection, or when the caller cancels the
// request; [PeerFrom] returns the caller. If a handler panics, the response is [CodeInternal],
// and other requests are not affected. See [Func] and [StreamFunc] for handlers that read and
// write CBOR. A later call replaces the handler; nil removes it.
func (m *Mux) Handle(path string, h http.Handler) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if h == nil {
		delete(m.handlers, path)
		return
	}
	m.handlers[path] = h
}

func (m *Mux) handler(path string) http.Handler {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.handlers[path]
}

func (m *Mux) newRPCServer() *http.Server {
	var protocols http.Protocols
	protocols.SetHTTP2(true)
	return &http.Server{
		Handler:        http.HandlerFunc(m.serveRPC),
		Protocols:      &protocols,
		MaxHeaderBytes: 8 << 10,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams,
			MaxReadFrameSize:     maxFrame,
			SendPingTimeout:      serverPingAfter,
			PingTimeout:          serverPingTimeout,
			WriteByteTimeout:     serverPingAfter + serverPingTimeout,
		},
		ErrorLog:    slog.NewLogLogger(m.log.Handler(), slog.LevelDebug),
		BaseContext: func(net.Listener) context.Context { return m.ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			if l := m.live.find(c); l != nil {
				ctx = context.WithValue(ctx, peerKey, l.peer)
			}
			return ctx
		},
		ConnState: m.connState,
	}
}

// connState removes a connection from the list of open connections when an HTTP server has closed it.
func (m *Mux) connState(c net.Conn, s http.ConnState) {
	if s != http.StateClosed && s != http.StateHijacked {
		return
	}
	if l := m.live.find(c); l != nil {
		l.forget()
	}
}

// Results of a request, as values of the label outcome.
const (
	requestOK      = "ok"
	requestError   = "error"
	requestPanic   = "panic"
	requestUnknown = "unknown_path"
)

// unknownPath is the label for unknown paths, so that a peer can't create new labels.
const unknownPath = "unknown"

func (m *Mux) serveRPC(w http.ResponseWriter, r *http.Request) {
	path, h := r.URL.Path, m.handler(r.URL.Path)
	switch {
	case h == nil:
		path, h = unknownPath, fail(CodeUnknownPath, "unknown request %.100q; this node may run an older version", path)
	case r.Method != http.MethodPost:
		h = fail(CodeBadRequest, "requests between nodes must use POST, not %.20q", r.Method)
	case PeerFrom(r.Context()).ID == "" || !m.enter(): // the connection or the mux was closed
		h = fail(CodeUnavailable, "this node is stopping")
	default:
		defer m.work.Done()
		h = withDeadline(h)
	}
	m.answer(w, r, path, h)
}

// fail returns a handler that rejects a request.
func fail(code, format string, args ...any) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeError(w, Errorf(code, format, args...)) })
}

// answer calls a handler and counts the request. path is a label of the metrics. If the handler
// panics, the response is an error or, if it has started, the stream is reset.
func (m *Mux) answer(w http.ResponseWriter, r *http.Request, path string, h http.Handler) {
	start, outcome := time.Now(), requestOK
	s := &status{ResponseWriter: w}
	defer func() {
		m.metrics.requests.WithLabelValues(path, outcome).Inc()
		m.metrics.duration.WithLabelValues(path).Observe(time.Since(start).Seconds())
	}()
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		outcome = requestPanic
		if err, ok := p.(error); !ok || !errors.Is(err, http.ErrAbortHandler) {
			m.log.Error("panic while handling a request from another node", "err", fmt.Sprint(p), "path", path, "peer", PeerFrom(r.Context()).ID, "stack", string(debug.Stack()))
		}
		if s.code != 0 {
			panic(http.ErrAbortHandler)
		}
		writeError(s, Errorf(CodeInternal, "internal error in %s; see the log of that node", path))
	}()
	h.ServeHTTP(s, r)
	switch {
	case path == unknownPath:
		outcome = requestUnknown
	case s.failed():
		outcome = requestError
	}
}

// status records the response's status.
type status struct {
	http.ResponseWriter
	code int
}

func (s *status) WriteHeader(code int) {
	s.code = cmp.Or(s.code, code)
	s.ResponseWriter.WriteHeader(code)
}

func (s *status) Write(b []byte) (int, error) {
	s.code = cmp.Or(s.code, http.StatusOK)
	return s.ResponseWriter.Write(b)
}

// Unwrap is used by http.ResponseController.
func (s *status) Unwrap() http.ResponseWriter { return s.ResponseWriter }

func (s *status) failed() bool {
	return s.code >= http.StatusBadRequest || s.Header().Get(trailerCode) != ""
}

// Header fields of this protocol.
const (
	// headerTimeout is how long the caller waits, in microseconds since it sent the request. It
	// isn't a time, because clocks differ.
	headerTimeout = "Tallygate-Timeout"
	// headerCode marks a response as an [Error] with this code.
	headerCode = "Tallygate-Code"
	// trailerCode and trailerMessage contain the error of a stream that failed.
	trailerCode    = "Tallygate-Stream-Code"
	trailerMessage = "Tallygate-Stream-Message"
)

// DefaultMaxBody is the default limit of a request's body, in bytes.
const DefaultMaxBody = 64 << 10

// Func returns a handler for [Mux.Handle] that calls fn. A request over maxBody bytes is
// rejected before fn is called; zero means [DefaultMaxBody]. ctx ends with the caller's
// deadline or when the caller disconnects, and contains the caller ([PeerFrom]).
//
// An [Error] returned by fn is sent to the caller unchanged; any other error is sent with
// [CodeInternal] and its text.
func Func[In, Out any](maxBody int64, fn func(ctx context.Context, in In) (Out, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var in In
		var out Out
		var b []byte
		err := readRequest(r, maxBody, &in)
		if err == nil {
			out, err = fn(r.Context(), in)
		}
		if err == nil {
			b, err = encode(out)
		}
		if err != nil {
			writeError(w, err)
			return
		}
		w.Header().Set("Content-Type", contentType)
		w.Header().Set("Content-Length", strconv.Itoa(len(b)))
		w.Write(b) //nolint:errcheck // the caller has disconnected
	})
}

// StreamFunc returns a handler that responds with a stream of bytes. Data that fn writes is
// sent at the latest when the writer's Flush is called or fn returns. If fn returns an error
// after it has written data, the caller's reader gets the error at the end of the stream.
func StreamFunc[In any](maxBody int64, fn func(ctx context.Context, in In, w StreamWriter) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var in In
		if err := readRequest(r, maxBody, &in); err != nil {
			writeError(w, err)
			return
		}
		s := &streamWriter{w: w}
		err := fn(r.Context(), in, s)
		switch {
		case err == nil:
			s.begin() // even if fn wrote nothing
		case !s.begun:
			writeError(w, err)
		default:
			e := AsError(err)
			w.Header().Set(trailerCode, e.Code)
			w.Header().Set(trailerMessage, strconv.QuoteToASCII(e.Message))
		}
	})
}

// StreamWriter writes a streaming response.
type StreamWriter interface {
	io.Writer
	// Flush sends the data written so far. It returns an error if the caller has disconnected.
	Flush() error
}

type streamWriter struct {
	w     http.ResponseWriter
	begun bool
}

func (s *streamWriter) begin() {
	if s.begun {
		return
	}
	s.begun = true
	h := s.w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Trailer", trailerCode+", "+trailerMessage)
	s.w.WriteHeader(http.StatusOK)
}

func (s *streamWriter) Write(b []byte) (int, error) {
	s.begin()
	return s.w.Write(b)
}

func (s *streamWriter) Flush() error {
	s.begin()
	return http.NewResponseController(s.w).Flush()
}

// readRequest decodes a body of limited size into the value that "in" points to.
func readRequest(r *http.Request, maxBody int64, in any) error {
	if maxBody <= 0 {
		maxBody = DefaultMaxBody
	}
	b, err := readBounded(r.Body, r.ContentLength, maxBody)
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		return err
	case r.Context().Err() != nil:
		return r.Context().Err()
	case err == nil:
		err = decode(b, in)
	}
	if err != nil {
		return Errorf(CodeBadRequest, "invalid request: %v", err)
	}
	return nil
}

// maxMessage limits the message of a sent [Error], in bytes.
const maxMessage = 4 << 10

// clip shortens a message to maxMessage, and replaces invalid UTF-8.
func clip(s string) string {
	if !utf8.ValidString(s) {
		s = strconv.QuoteToASCII(s)
	}
	return text.Clip(s, maxMessage)
}

// headerSafe returns code if it is safe to send in a header: 1 to 64 visible ASCII characters. Otherwise, it returns [CodeInternal].
func headerSafe(code string) string {
	for _, r := range code {
		if r < '!' || r > '~' {
			return CodeInternal
		}
	}
	if code == "" || len(code) > 64 {
		return CodeInternal
	}
	return code
}

// writeError responds with an error. Clients use its code, not the HTTP status.
func writeError(w http.ResponseWriter, err error) {
	e := AsError(err)
	b, err := encode(e)
	if err != nil {
		panic(err) // impossible for two strings
	}
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set(headerCode, e.Code)
	h.Set("Content-Length", strconv.Itoa(len(b)))
	w.WriteHeader(http.StatusUnprocessableEntity)
	w.Write(b) //nolint:errcheck // the caller has disconnected
}

// withDeadline applies the caller's deadline to the handler's context.
func withDeadline(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if field := r.Header.Get(headerTimeout); field != "" {
			us, err := strconv.ParseInt(field, 10, 64)
			if err != nil || us < 0 || us > int64(maxTimeout/time.Microsecond) {
				writeError(w, Errorf(CodeBadRequest, "%s must be a number of microseconds up to %d", headerTimeout, maxTimeout/time.Microsecond))
				return
			}
			ctx, cancel := context.WithTimeout(r.Context(), time.Duration(us)*time.Microsecond)
			defer cancel()
			r = r.WithContext(ctx)
		}
		h.ServeHTTP(w, r)
	})
}

// maxTimeout is the maximum deadline that is sent. A later one is treated as none.
const maxTimeout = 24 * time.Hour

const contentType = "application/cbor"

// Requests and responses are encoded as CBOR (RFC 8949) with the names of the json tags. Unknown
// fields are ignored, so that newer versions can add some.
var (
	encoding = must(cbor.EncOptions{
		Sort:        cbor.SortBytewiseLexical,
		IndefLength: cbor.IndefLengthForbidden,
		Time:        cbor.TimeRFC3339NanoUTC,
	}.EncMode())
	decoding = must(cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		FieldNameMatching: cbor.FieldNameMatchingCaseSensitive,
		MaxNestedLevels:   32,
		MaxArrayElements:  1 << 20,
		MaxMapPairs:       1 << 16,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // the options are constant, so any test would fail
	}
	return v
}

// encode returns nil for nil, which is an empty body.
func encode(v any) ([]byte, error) {
	if v == nil {
		return nil, nil
	}
	b, err := encoding.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", v, err)
	}
	return b, nil
}

// decode reads exactly one value. An empty body leaves v unchanged.
func decode(b []byte, v any) error {
	if len(b) == 0 || v == nil {
		return nil
	}
	if err := decoding.Unmarshal(b, v); err != nil {
		return fmt.Errorf("decode %T: %w", v, err)
	}
	return nil
}

// readBounded reads a body of at most limit bytes. If the declared length exceeds the limit, it fails without allocating a buffer.
func readBounded(r io.Reader, length, limit int64) ([]byte, error) {
	if length > limit {
		return nil, &http.MaxBytesError{Limit: limit}
	}
	if length > 0 {
		b := make([]byte, length)
		if _, err := io.ReadFull(r, b); err != nil {
			return nil, err
		}
		switch n, err := io.ReadFull(r, make([]byte, 1)); {
		case n > 0:
			return nil, errors.New("body is longer than declared")
		case !errors.Is(err, io.EOF):
			return nil, err
		}
		return b, nil
	}
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = &http.MaxBytesError{Limit: limit}
	}
	if err != nil {
		return nil, err
	}
	return b, nil
}
