package rpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/keys"
)

// Timeouts of the client. Calls that wait for an unreachable node fail after pingAfter plus pingTimeout.
const (
	pingAfter   = 750 * time.Millisecond // without data from the peer
	pingTimeout = 750 * time.Millisecond
	idleTimeout = 30 * time.Second // of connections without calls, because pings cost the peer too
	dialTimeout = 3 * time.Second  // TCP and TLS together

	// DefaultTimeout is how long a call whose context has no deadline waits for the start of
	// the response, and then for more data.
	DefaultTimeout = 10 * time.Second
)

// maxAnswer is the maximum size of a response, in bytes. Larger ones must be streams.
const maxAnswer = 32 << 20

// maxFrame is the largest HTTP/2 frame that either side accepts, in bytes. Only a complete frame counts as a sign of life. With
// net/http's default of 1 MB, a slow link would look dead.
const maxFrame = 16 << 10

// rpcHost is the host name in the URLs of requests. It is never resolved: connections are selected by node ID.
const rpcHost = keys.ServerName

// Peer is a node to call.
type Peer struct {
	ID      string // verified with its certificate
	Address string // host:port of its cluster port; default: the result of ClientOptions.Resolve
}

// ClientOptions configure a [Client].
type ClientOptions struct {
	Keyring *keys.Keyring

	// Allowed returns an error for nodes that are no longer members, as in [MuxOptions].
	Allowed func(keys.NodeIdentity) error

	// Resolve returns the current address, host:port, of a node's cluster port. It is called for a
	// Peer without an address, and for raft. May be nil.
	Resolve func(nodeID string) (address string, err error)

	// Dial opens the connections below TLS. Nil: [DialTCP].
	Dial func(ctx context.Context, address string) (net.Conn, error)

	Timeout    time.Duration         // 0: DefaultTimeout
	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics are registered
}

// Client calls other nodes. Calls to a node share a connection, which the first call
// opens. It is safe for concurrent use. Close it at the end.
type Client struct {
	ring    *keys.Keyring
	allowed func(keys.NodeIdentity) error
	resolve func(nodeID string) (string, error)
	open    dialFunc
	timeout time.Duration
	log     *slog.Logger
	metrics *clientMetrics

	ctx    context.Context // of links and joins; canceled by Close
	cancel context.CancelFunc
	work   sync.WaitGroup // links, and joins in progress

	mu     sync.Mutex // guards the fields below
	closed bool
	links  map[string]*link // by node ID
}

// NewClient creates a client. If its metrics can't be registered, it logs that and continues
// without them.
func NewClient(opts ClientOptions) *Client {
	logger := componentLogger(opts.Logger)
	metrics, err := newClientMetrics(opts.Registerer)
	if err != nil {
		logger.Error("cannot register metrics of calls to other nodes", "err", err)
	}
	c := &Client{
		ring:    opts.Keyring,
		allowed: opts.Allowed,
		resolve: opts.Resolve,
		open:    opts.Dial,
		timeout: opts.Timeout,
		log:     logger,
		metrics: metrics,
		links:   make(map[string]*link),
	}
	if c.open == nil {
		c.open = DialTCP
	}
	if c.timeout <= 0 {
		c.timeout = DefaultTimeout
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Call sends the value "in", encoded as CBOR, to path on peer, and decodes the response into the pointer "out". Either may be
// nil, to send an empty body or to ignore the response. The handler must finish by ctx's deadline. If ctx has no deadline, the
// handler gets ClientOptions.Timeout, and the call fails if no data arrives for that long. The transfer has no overall limit,
// because a large response can take very long on a slow link.
//
// Errors: an [Error] returned by the handler; [ErrUnreachable], [ErrWrongNode], [ErrRefused], [ErrTooLarge],
// [ErrClosed]; ctx's error.
func (c *Client) Call(ctx context.Context, peer Peer, path string, in, out any) error {
	start := time.Now()
	err := c.call(ctx, peer, path, in, out)
	c.metrics.called(path, callOutcome(err), time.Since(start))
	if err != nil {
		return fmt.Errorf("call %s on node %s: %w", path, peer.ID, err)
	}
	return nil
}

func (c *Client) call(ctx context.Context, peer Peer, path string, in, out any) error {
	var timeout time.Duration // zero: ctx has a deadline
	var stalled *time.Timer
	if _, ok := ctx.Deadline(); !ok {
		timeout = c.timeout
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		stalled = time.AfterFunc(timeout, func() { cancel(errNoAnswer) })
		defer stalled.Stop()
	}
	resp, err := c.send(ctx, peer, path, in, timeout)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var body io.Reader = resp.Body
	if stalled != nil {
		body = progress{body, stalled, timeout}
	}
	b, err := readBounded(body, resp.ContentLength, maxAnswer)
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		return fmt.Errorf("%w: the response is larger than %d bytes", ErrTooLarge, maxAnswer)
	case err != nil:
		return transportError(ctx, err)
	}
	return readAnswer(resp, b, out)
}

// progress restarts a timeout whenever data was read.
type progress struct {
	io.Reader
	timer   *time.Timer
	timeout time.Duration
}

func (p progress) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	if n > 0 {
		p.timer.Reset(p.timeout)
	}
	return n, err
}

// Stream sends a request as Call does, and returns the response as a stream of bytes. Its Read returns io.EOF only if the handler
// finished successfully, and otherwise the error of the handler or the connection. It must always be closed, even after an error.
// ctx applies to the whole stream; the response must start within Timeout.
func (c *Client) Stream(ctx context.Context, peer Peer, path string, in any) (io.ReadCloser, error) {
	start := time.Now()
	s, err := c.stream(ctx, peer, path, in)
	c.metrics.called(path, callOutcome(err), time.Since(start))
	if err != nil {
		return nil, fmt.Errorf("stream %s from node %s: %w", path, peer.ID, err)
	}
	return s, nil
}

var errNoAnswer = fmt.Errorf("the node did not respond in time: %w", context.DeadlineExceeded)

func (c *Client) stream(ctx context.Context, peer Peer, path string, in any) (_ *stream, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer func() {
		if err != nil {
			cancel(nil)
		}
	}()
	late := time.AfterFunc(c.timeout, func() { cancel(errNoAnswer) })
	resp, err := c.send(ctx, peer, path, in, 0)
	if err != nil {
		late.Stop()
		return nil, err
	}
	if resp.Header.Get(headerCode) != "" || resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		b, err := readBounded(resp.Body, resp.ContentLength, 4*maxMessage)
		late.Stop()
		if err != nil {
			return nil, transportError(ctx, err)
		}
		return nil, readAnswer(resp, b, nil)
	}
	if !late.Stop() {
		resp.Body.Close()
		return nil, errNoAnswer
	}
	return &stream{ctx: ctx, cancel: cancel, resp: resp, path: path, peer: peer.ID}, nil
}

// stream reads a streaming response.
type stream struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	resp   *http.Response
	path   string
	peer   string
	err    error // of the last Read
}

func (s *stream) Read(b []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.resp.Body.Read(b)
	switch {
	case err == nil:
		return n, nil
	case errors.Is(err, io.EOF):
		if code := s.resp.Trailer.Get(trailerCode); code != "" {
			err = fmt.Errorf("stream %s from node %s: %w", s.path, s.peer, streamError(code, s.resp.Trailer.Get(trailerMessage)))
		}
	default:
		err = fmt.Errorf("stream %s from node %s: %w", s.path, s.peer, transportError(s.ctx, err))
	}
	s.err = err
	return n, err
}

func streamError(code, quoted string) *Error {
	message, err := strconv.Unquote(quoted)
	if err != nil {
		message = quoted
	}
	return &Error{Code: code, Message: message}
}

// Close ends the stream and cancels the handler's context.
func (s *stream) Close() error {
	s.cancel(nil)
	return s.resp.Body.Close()
}

// send sends a request to a peer and returns the start of the response. The handler has until
// ctx's deadline, or else the timeout; zero means no limit.
func (c *Client) send(ctx context.Context, peer Peer, path string, in any, timeout time.Duration) (*http.Response, error) {
	body, err := encode(in)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+rpcHost+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header["Content-Type"] = []string{contentType}
	req.Header["User-Agent"] = nil
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(time.Until(deadline), time.Microsecond)
	}
	if timeout > 0 && timeout < maxTimeout {
		req.Header[headerTimeout] = []string{strconv.FormatInt(timeout.Microseconds(), 10)}
	}
	resp, err := c.roundTrip(peer, req)
	if err != nil {
		return nil, transportError(ctx, err)
	}
	return resp, nil
}

// readAnswer reads a complete response: an [Error], or the result of the handler.
func readAnswer(resp *http.Response, body []byte, out any) error {
	code := resp.Header.Get(headerCode)
	switch {
	case code != "":
		e := new(Error)
		if err := decode(body, e); err != nil || e.Code != code {
			return &Error{Code: code, Message: "the node gave no reason"}
		}
		return e
	case resp.StatusCode != http.StatusOK:
		return Errorf(CodeInternal, "the node returned status %d", resp.StatusCode)
	}
	return decode(body, out)
}

// enter registers work for which Close waits.
func (c *Client) enter() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return ErrClosed
	}
	c.work.Add(1)
	return nil
}

// Forget closes the connections to a node, and ends its calls. Later calls open a new one if
// Allowed permits it.
func (c *Client) Forget(nodeID string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if l, ok := c.links[nodeID]; ok {
		l.cancel()
		delete(c.links, nodeID)
	}
}

// Close ends all calls and closes all connections.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()

	c.cancel()
	c.work.Wait()
	c.metrics.Unregister()
	return nil
}

// transportError converts the error of a request that got no response into one of this package's errors.
func transportError(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case isOurs(err):
		return err
	case errors.As(err, new(streamReset)):
		// The connection works: the handler had started to respond, and then failed.
		return Errorf(CodeInternal, "the node aborted its response")
	default:
		return dialError(err)
	}
}

// streamReset matches the error of an HTTP/2 stream that was reset. net/http doesn't export that type, but errors.As converts it
// to any struct with these fields.
type streamReset struct {
	StreamID uint32
	Code     uint32
	Cause    error
}

func (e streamReset) Error() string {
	return fmt.Sprintf("stream %d was reset with code %d", e.StreamID, e.Code)
}

func isOurs(err error) bool {
	return errors.Is(err, ErrUnreachable) || errors.Is(err, ErrWrongNode) ||
		errors.Is(err, ErrRefused) || errors.Is(err, ErrClosed)
}

// dialError distinguishes an unreachable peer from one that rejects this node, and from one that
// this node rejects.
func dialError(err error) error {
	switch {
	case errors.Is(err, keys.ErrIdentity), errors.Is(err, keys.ErrOtherCluster):
		return fmt.Errorf("%w: %w", ErrWrongNode, err)
	case isAlert(err):
		return fmt.Errorf("%w: %w", ErrRefused, err)
	default:
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
}

// isAlert reports whether the peer ended a connection with a TLS alert.
func isAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

// callOutcome returns a call's label for metrics.
func callOutcome(err error) string {
	var e *Error
	switch {
	case err == nil:
		return callOK
	case errors.As(err, &e):
		return callError
	case errors.Is(err, context.DeadlineExceeded):
		return callDeadline
	case errors.Is(err, context.Canceled):
		return callCanceled
	case isOurs(err):
		return callUnreachable
	default:
		return callFailed
	}
}
