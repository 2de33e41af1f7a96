package rpc

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// pair returns two nodes, one to be the server and one to be the client.
func pair(tb testing.TB) (server, client *node, c *cluster) {
	c = newCluster(tb)
	return c.node(tb, "a", true), c.node(tb, "b", false), c
}

func TestCall(t *testing.T) {
	a, b, _ := pair(t)
	a.mux.Handle("/v1/echo", Func(0, echo))
	for i := range 3 {
		var got echoResponse
		require.NoError(t, b.client.Call(t.Context(), a.peer(), "/v1/echo", echoRequest{Text: "hello", N: i}, &got))
		if want := (echoResponse{Text: fmt.Sprintf("hello %d", i), From: "b"}); got != want {
			t.Errorf("response to the echo call: got %+v, want %+v", got, want)
		}
	}
	if got := a.handshakes(t, outcomeOK); got != 1 {
		t.Errorf("three calls needed %v handshakes, want 1", got)
	}
	if got := a.value(t, "tallygate_rpc_requests_total", "path", "/v1/echo", "outcome", "ok"); got != 3 {
		t.Errorf("counted %v requests, want 3", got)
	}
	if got := b.value(t, "tallygate_rpc_calls_total", "path", "/v1/echo", "outcome", "ok"); got != 3 {
		t.Errorf("counted %v calls, want 3", got)
	}
}

func TestConcurrentCallsShareAConnection(t *testing.T) {
	a, b, _ := pair(t)
	a.mux.Handle("/v1/echo", Func(0, echo))
	var calls sync.WaitGroup
	for i := range 100 { // as many as net/http sends before it knows the server's limit
		calls.Go(func() {
			var got echoResponse
			err := b.client.Call(t.Context(), a.peer(), "/v1/echo", echoRequest{N: i}, &got)
			if assert.NoError(t, err, "call %d", i) {
				assert.Equal(t, fmt.Sprintf(" %d", i), got.Text, "echoed text of call %d", i)
			}
		})
	}
	calls.Wait()
	if got := a.handshakes(t, outcomeOK); got != 1 {
		t.Errorf("%v handshakes, want 1", got)
	}
}

func TestCallsAboveTheLimitOfStreamsDoNotWait(t *testing.T) {
	a, b, _ := pair(t)
	const total = 2 * maxStreams
	var arrived atomic.Int32
	all := make(chan struct{})
	a.mux.Handle("/v1/meet", Func(0, func(ctx context.Context, _ struct{}) (struct{}, error) {
		if arrived.Add(1) == total {
			close(all)
		}
		select {
		case <-all:
			return struct{}{}, nil
		case <-ctx.Done():
			return struct{}{}, ctx.Err()
		}
	}))

	var calls sync.WaitGroup
	for i := range total {
		calls.Go(func() { assert.NoError(t, b.client.Call(t.Context(), a.peer(), "/v1/meet", nil, nil), "call %d", i) })
	}
	calls.Wait()
	assert.Less(t, a.handshakes(t, outcomeOK), float64(total/10), "handshakes")

	b.client.Forget("a")
	testwait.Until(t, "Forget has closed all connections", func() bool {
		return a.value(t, "tallygate_rpc_connections", "protocol", keys.ProtocolRPC) == 0
	})
}

var errPlain = errors.New("the disk is full")

func TestErrorsAreTransmitted(t *testing.T) {
	a, b, _ := pair(t)
	long := strings.Repeat("é", maxMessage)
	for name, c := range map[string]struct {
		returned error
		code     string
		message  string // substring
	}{
		"error with a code":          {Errorf("not_leader", "node %s leads", "c"), "not_leader", "node c leads"},
		"wrapped error with a code":  {fmt.Errorf("propose: %w", Errorf("not_leader", "ask c")), "not_leader", "ask c"},
		"other error":                {errPlain, CodeInternal, "the disk is full"},
		"message with several lines": {Errorf("refused", "one\ntwo\r\nthree: 4"), "refused", "one\ntwo\r\nthree: 4"},
		"message that is not UTF-8":  {Errorf("refused", "\xff\xfe"), "refused", `\xff\xfe`},
		"long message":               {&Error{Code: "refused", Message: long}, "refused", "éééé"},
		"invalid code":               {&Error{Code: "a b\r\nc", Message: "x"}, CodeInternal, "x"},
		"code that isn't ASCII":      {&Error{Code: "é", Message: "x"}, CodeInternal, "x"},
		"long code":                  {&Error{Code: strings.Repeat("c", 65), Message: "x"}, CodeInternal, "x"},
		"canceled handler":           {context.Canceled, CodeCanceled, "canceled"},
		"no code":                    {&Error{Message: "x"}, CodeInternal, "x"},
		"deadline in the handler":    {context.DeadlineExceeded, CodeDeadlineExceeded, "deadline"},
		"temporary error":            {Errorf(CodeUnavailable, "there is no leader"), CodeUnavailable, "no leader"},
	} {
		t.Run(name, func(t *testing.T) {
			a.mux.Handle("/v1/fails", Func(0, func(context.Context, echoRequest) (echoResponse, error) {
				return echoResponse{}, c.returned
			}))
			a.mux.Handle("/v1/fails/at-first", StreamFunc(0, func(context.Context, echoRequest, StreamWriter) error {
				return c.returned
			}))
			a.mux.Handle("/v1/fails/midway", StreamFunc(0, func(_ context.Context, _ echoRequest, w StreamWriter) error {
				io.WriteString(w, "some")
				return c.returned
			}))
			check := func(how string, err error) {
				t.Helper()
				var e *Error
				if assert.ErrorAs(t, err, &e, how) {
					assert.Equal(t, c.code, e.Code, "%s: code", how)
					assert.Contains(t, e.Message, c.message, "%s: message", how)
					assert.Less(t, len(e.Message), len(long), "%s: length of the message", how)
				}

				assert.Equal(t, c.code, CodeOf(err), "%s: result of CodeOf", how)
				assert.ErrorIs(t, err, &Error{Code: c.code}, how)
			}
			check("call", b.client.Call(t.Context(), a.peer(), "/v1/fails", nil, nil))
			_, err := b.client.Stream(t.Context(), a.peer(), "/v1/fails/at-first", nil)
			check("error before the stream", err)
			s, err := b.client.Stream(t.Context(), a.peer(), "/v1/fails/midway", nil)
			require.NoError(t, err)
			defer s.Close()
			got, err := io.ReadAll(s)
			check("error within the stream", err)
			if string(got) != "some" {
				t.Errorf("the stream has data %q, want some", got)
			}
		})
	}
}

func TestErrorIs(t *testing.T) {
	err := error(Errorf("not_leader", "ask c"))
	for target, want := range map[error]bool{
		&Error{Code: "not_leader"}:                   true,
		&Error{Code: "not_leader", Message: "ask c"}: true,
		&Error{Code: "not_leader", Message: "ask d"}: false,
		&Error{Code: "other"}:                        false,
		context.DeadlineExceeded:                     false,
	} {
		if got := errors.Is(err, target); got != want {
			t.Errorf("errors.Is(err, %v): got %t, want %t", target, got, want)
		}
	}
	assert.Empty(t, CodeOf(nil), "code of nil")
	assert.Empty(t, CodeOf(errPlain), "code of a plain error")

	for code, local := range map[string]error{CodeDeadlineExceeded: context.DeadlineExceeded, CodeCanceled: context.Canceled, CodeTooLarge: ErrTooLarge} {
		assert.ErrorIs(t, &Error{Code: code}, local, "error with the code %s", code)
		assert.NotErrorIs(t, err, local, "only the code %s may match", code)
	}
	for err, want := range map[error]string{
		nil: callOK, err: callError, errNoAnswer: callDeadline, context.Canceled: callCanceled, errPlain: callFailed,
		ErrWrongNode: callUnreachable, ErrRefused: callUnreachable, ErrClosed: callUnreachable,
	} {
		if got := callOutcome(err); got != want {
			t.Errorf("%v is counted as %s, want %s", err, got, want)
		}
	}
}

func TestInvalidRequestsAreRefused(t *testing.T) {
	a, b, _ := pair(t)
	called := false
	a.mux.Handle("/v1/echo", Func(1000, func(ctx context.Context, in echoRequest) (echoResponse, error) {
		called = true
		return echo(ctx, in)
	}))
	send := func(method, path string, header http.Header, body []byte) error {
		req, err := http.NewRequestWithContext(t.Context(), method, "https://"+rpcHost+path, bytes.NewReader(body))
		require.NoError(t, err)
		if header != nil {
			req.Header = header
		}
		resp, err := b.client.roundTrip(a.peer(), req)
		require.NoError(t, err)
		defer resp.Body.Close()
		got, _ := io.ReadAll(resp.Body)
		return readAnswer(resp, got, nil)
	}
	ok, _ := encode(echoRequest{Text: "x"})
	for name, c := range map[string]struct {
		method, path string
		header       http.Header
		body         []byte
		code         string
	}{
		"unknown path":               {method: "POST", path: "/v1/other", body: ok, code: CodeUnknownPath},
		"path with a trailing slash": {method: "POST", path: "/v1/echo/", body: ok, code: CodeUnknownPath},
		"wrong method":               {method: "GET", path: "/v1/echo", code: CodeBadRequest},
		"body that isn't CBOR":       {method: "POST", path: "/v1/echo", body: []byte("\xff\xff\xff"), code: CodeBadRequest},
		"body of another type":       {method: "POST", path: "/v1/echo", body: []byte{0x83, 1, 2, 3}, code: CodeBadRequest},
		"data after the body":        {method: "POST", path: "/v1/echo", body: append(bytes.Clone(ok), ok...), code: CodeBadRequest},
		"body that is too long":      {method: "POST", path: "/v1/echo", body: make([]byte, 1001), code: CodeTooLarge},
		"invalid timeout":            {method: "POST", path: "/v1/echo", header: http.Header{headerTimeout: {"soon"}}, body: ok, code: CodeBadRequest},
		"negative timeout":           {method: "POST", path: "/v1/echo", header: http.Header{headerTimeout: {"-1"}}, body: ok, code: CodeBadRequest},
		"timeout that is too long":   {method: "POST", path: "/v1/echo", header: http.Header{headerTimeout: {"9223372036854775807"}}, body: ok, code: CodeBadRequest},
	} {
		t.Run(name, func(t *testing.T) {
			if err := send(c.method, c.path, c.header, c.body); CodeOf(err) != c.code {
				t.Errorf("error of the invalid request: got %v, want the code %s", err, c.code)
			}
		})
	}
	if called {
		t.Error("the handler was called for an invalid request")
	}
	if got := a.value(t, "tallygate_rpc_requests_total", "path", unknownPath); got != 2 {
		t.Errorf("counted %v requests with an unknown path, want 2", got)
	}
	// The length of this body is not declared.
	err := b.client.Call(t.Context(), a.peer(), "/v1/echo", echoRequest{Text: strings.Repeat("x", 2000)}, nil)
	if !errors.Is(err, ErrTooLarge) {
		t.Errorf("request that is too long: %v", err)
	}
}

func TestReadBounded(t *testing.T) {
	for _, c := range []struct {
		size  int
		limit int64
		ok    bool
	}{
		{size: 0, limit: 10, ok: true},
		{size: 10, limit: 10, ok: true},
		{size: 11, limit: 10},
		{size: 1 << 20, limit: 10},
	} {
		for _, declared := range []int64{-1, int64(c.size)} {
			t.Run(fmt.Sprintf("size=%d declared=%d limit=%d", c.size, declared, c.limit), func(t *testing.T) {
				b, err := readBounded(bytes.NewReader(make([]byte, c.size)), declared, c.limit)
				if !c.ok {
					assert.Error(t, err, "a body above the limit must be refused")
					return
				}
				require.NoError(t, err)
				assert.Len(t, b, c.size, "body")
			})
		}
	}

	if _, err := readBounded(strings.NewReader("abc"), 4, 10); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("body shorter than declared: %v", err)
	}
	if _, err := readBounded(strings.NewReader("abc"), 2, 10); err == nil {
		t.Error("accepted a body longer than declared")
	}
}

func TestHandlerGetsTheDeadlineOfTheCaller(t *testing.T) {
	a, b, _ := pair(t)
	left := make(chan time.Duration, 1)
	a.mux.Handle("/v1/left", Func(0, func(ctx context.Context, _ echoRequest) (echoResponse, error) {
		deadline, ok := ctx.Deadline()
		if !ok {
			return echoResponse{}, errors.New("no deadline")
		}
		left <- time.Until(deadline)
		return echoResponse{}, nil
	}))
	check := func(ctx context.Context, low, high time.Duration) {
		t.Helper()
		require.NoError(t, b.client.Call(ctx, a.peer(), "/v1/left", nil, nil))
		got := <-left
		assert.Greater(t, got, low, "time that the handler has left")
		assert.LessOrEqual(t, got, high, "time that the handler has left")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	check(ctx, 59*time.Minute, time.Hour)
	check(t.Context(), 0, DefaultTimeout)
	far, cancel := context.WithTimeout(t.Context(), 2*maxTimeout)
	defer cancel()
	if err := b.client.Call(far, a.peer(), "/v1/left", nil, nil); !errors.Is(err, &Error{CodeInternal, "no deadline"}) {
		t.Errorf("with a very late deadline: %v", err)
	}
}

func TestCallEndsWithItsContext(t *testing.T) {
	a, b, _ := pair(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{}, 3)
	a.mux.Handle("/v1/forever", Func(0, func(ctx context.Context, _ echoRequest) (echoResponse, error) {
		cancel()
		<-ctx.Done()
		ended <- struct{}{}
		return echoResponse{}, ctx.Err()
	}))
	if err := b.client.Call(ctx, a.peer(), "/v1/forever", nil, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: got %v", err)
	}
	<-ended // or the test hangs

	short, stop := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer stop()
	b.client.timeout = 50 * time.Millisecond
	for name, ctx := range map[string]context.Context{"with a deadline": short, "without a deadline": t.Context()} {
		assert.ErrorIs(t, b.client.Call(ctx, a.peer(), "/v1/forever", nil, nil), context.DeadlineExceeded, name)
	}
}

func TestPanicInAHandlerAffectsOnlyItsCall(t *testing.T) {
	a, b, _ := pair(t)
	a.mux.Handle("/v1/echo", Func(0, echo))
	a.mux.Handle("/v1/panic", Func(0, func(context.Context, echoRequest) (echoResponse, error) { panic("before the response") }))
	a.mux.Handle("/v1/panic/midway", StreamFunc(0, func(_ context.Context, _ echoRequest, w StreamWriter) error {
		io.WriteString(w, "some")
		w.Flush()
		panic("within the response")
	}))
	if err := b.client.Call(t.Context(), a.peer(), "/v1/panic", nil, nil); CodeOf(err) != CodeInternal {
		t.Errorf("panic before the response: %v", err)
	}
	s, err := b.client.Stream(t.Context(), a.peer(), "/v1/panic/midway", nil)
	require.NoError(t, err)
	defer s.Close()
	got, err := io.ReadAll(s)
	assert.Equal(t, "some", string(got), "data received before the panic")
	require.Equal(t, CodeInternal, CodeOf(err), "panic within the response: code of the error %v", err)

	_, again := s.Read(make([]byte, 1))
	assert.EqualError(t, again, err.Error(), "the next read must return the same error")

	if err := b.client.Call(t.Context(), a.peer(), "/v1/echo", nil, nil); err != nil {
		t.Errorf("call of another handler: %v", err)
	}
	if got := a.handshakes(t, outcomeOK); got != 1 {
		t.Errorf("%v handshakes, want 1: a panic must not close the connection", got)
	}
	if got := a.value(t, "tallygate_rpc_requests_total", "outcome", requestPanic, "path", "/v1/panic"); got != 1 {
		t.Errorf("counted %v panics, want 1", got)
	}
	assert.Contains(t, a.log.String(), "before the response", "the log must contain the panic")
	assert.Contains(t, a.log.String(), "rpc_test.go", "the log must contain the stack trace")
}

func TestStream(t *testing.T) {
	a, b, _ := pair(t)
	const chunks, size = 300, 64 << 10 // more than all flow control windows
	a.mux.Handle("/v1/bytes", StreamFunc(0, func(_ context.Context, in echoRequest, w StreamWriter) error {
		for i := range in.N {
			if _, err := w.Write(bytes.Repeat([]byte{byte(i)}, size)); err != nil {
				return err
			}
		}
		return nil
	}))
	for _, n := range []int{0, 1, chunks} {
		s, err := b.client.Stream(t.Context(), a.peer(), "/v1/bytes", echoRequest{N: n})
		require.NoError(t, err)
		got, err := io.ReadAll(s)
		require.NoError(t, err, "stream of %d chunks", n)
		require.Equal(t, n*size, len(got), "bytes in a stream of %d chunks", n)

		for i := range n {
			if got[i*size] != byte(i) {
				t.Fatalf("chunk %d has the wrong data", i)
			}
		}
		assert.NoError(t, s.Close())
	}
}

func TestFlushSendsDataImmediately(t *testing.T) {
	a, b, _ := pair(t)
	next := make(chan struct{})
	a.mux.Handle("/v1/live", StreamFunc(0, func(_ context.Context, _ echoRequest, w StreamWriter) error {
		for range 3 {
			io.WriteString(w, "x")
			if err := w.Flush(); err != nil {
				return err
			}
			<-next
		}
		return nil
	}))
	s, err := b.client.Stream(t.Context(), a.peer(), "/v1/live", nil)
	require.NoError(t, err)
	defer s.Close()
	for range 3 {
		_, err := io.ReadFull(s, make([]byte, 1))
		require.NoError(t, err)
		next <- struct{}{}
	}
	if _, err := s.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("got %v at the end, want EOF", err)
	}
}

func TestAbandonedStreamLeaksNoGoroutines(t *testing.T) {
	a, b, _ := pair(t)
	ended := make(chan error, 8)
	a.mux.Handle("/v1/endless", StreamFunc(0, func(ctx context.Context, _ echoRequest, w StreamWriter) error {
		for {
			if _, err := w.Write(make([]byte, 4096)); err != nil {
				ended <- ctx.Err()
				return err
			}
		}
	}))
	a.mux.Handle("/v1/silent", StreamFunc(0, func(ctx context.Context, _ echoRequest, w StreamWriter) error {
		w.Flush()
		<-ctx.Done()
		ended <- ctx.Err()
		return ctx.Err()
	}))
	a.mux.Handle("/v1/echo", Func(0, echo))
	require.NoError(t, b.client.Call(t.Context(), a.peer(), "/v1/echo", nil, nil))
	connected := goleak.IgnoreCurrent()
	for _, path := range []string{"/v1/endless", "/v1/silent"} {
		for name, abandon := range map[string]func(io.ReadCloser, context.CancelFunc){
			"by Close":   func(s io.ReadCloser, _ context.CancelFunc) { s.Close() },
			"by context": func(_ io.ReadCloser, cancel context.CancelFunc) { cancel() },
		} {
			ctx, cancel := context.WithCancel(t.Context())
			s, err := b.client.Stream(ctx, a.peer(), path, nil)
			require.NoError(t, err)
			abandon(s, cancel)
			if err := <-ended; !errors.Is(err, context.Canceled) {
				t.Errorf("%s %s: the handler's context has error %v", path, name, err)
			}
			if _, err := io.Copy(io.Discard, s); err == nil {
				t.Errorf("%s %s: the stream ended without an error", path, name)
			}
			s.Close()
			cancel()
		}
	}
	goleak.VerifyNone(t, connected)
}

func TestStreamTimesOutIfItDoesNotStart(t *testing.T) {
	c := newCluster(t)
	a := c.node(t, "a", false)
	a.mux.Handle("/v1/late", StreamFunc(0, func(ctx context.Context, _ echoRequest, _ StreamWriter) error {
		<-ctx.Done()
		return ctx.Err()
	}))
	client := NewClient(ClientOptions{Keyring: c.Ring(t, "b", false), Timeout: 50 * time.Millisecond})
	defer client.Close()
	if _, err := client.Stream(t.Context(), a.peer(), "/v1/late", nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want a timeout", err)
	}
}

func TestClientGivesUpAConnectionAttempt(t *testing.T) {
	for name, giveUp := range map[string]func(*Client){
		"Close":  func(c *Client) { c.Close() },
		"Forget": func(c *Client) { c.Forget("a") },
	} {
		t.Run(name, func(t *testing.T) {
			silent, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			defer silent.Close()
			client := NewClient(ClientOptions{Keyring: newCluster(t).Ring(t, "b", false)})
			defer client.Close()

			result := make(chan error)
			go func() {
				result <- client.Call(t.Context(), Peer{ID: "a", Address: silent.Addr().String()}, "/v1/echo", nil, nil)
			}()
			conn, err := silent.Accept()
			require.NoError(t, err)
			defer conn.Close()

			giveUp(client)
			if err := <-result; !errors.Is(err, ErrUnreachable) {
				t.Errorf("error of a call whose connection attempt was given up: got %v, want %v", err, ErrUnreachable)
			}
		})
	}
}

func TestClientChecksTheNode(t *testing.T) {
	a, b, c := pair(t)
	a.mux.Handle("/v1/echo", Func(0, echo))
	err := b.client.Call(t.Context(), Peer{ID: "c", Address: a.address}, "/v1/echo", nil, nil)
	if !errors.Is(err, ErrWrongNode) {
		t.Errorf("address of another node: %v", err)
	}
	other := NewClient(ClientOptions{Keyring: newCluster(t).Ring(t, "b", true)})
	defer other.Close()
	if err := other.Call(t.Context(), a.peer(), "/v1/echo", nil, nil); err == nil {
		t.Error("called a node of another cluster")
	}
	joiner := NewClient(ClientOptions{Keyring: c.joiner(t, "n")})
	defer joiner.Close()
	if err := joiner.Call(t.Context(), a.peer(), "/v1/echo", nil, nil); err == nil {
		t.Error("called a node without having a certificate")
	}
	c.remove("a")
	if err := b.client.Call(t.Context(), a.peer(), "/v1/echo", nil, nil); !errors.Is(err, errRemoved) {
		t.Errorf("call of a removed node: %v", err)
	}
}

func TestClientResolvesNodeIDs(t *testing.T) {
	a, _, c := pair(t)
	a.mux.Handle("/v1/echo", Func(0, echo))
	address, known := a.address, true
	client := NewClient(ClientOptions{Keyring: c.Ring(t, "d", false), Resolve: func(id string) (string, error) {
		if id != "a" || !known {
			return "", errors.New("unknown node")
		}
		return address, nil
	}})
	defer client.Close()
	assert.NoError(t, client.Call(t.Context(), Peer{ID: "a"}, "/v1/echo", nil, nil))
	if err := client.Call(t.Context(), Peer{ID: "z"}, "/v1/echo", nil, nil); !errors.Is(err, ErrUnreachable) {
		t.Errorf("unknown node: %v", err)
	}
	// Connections are kept by node ID, not by address.
	if err := client.Call(t.Context(), Peer{ID: "a", Address: "127.0.0.1:1"}, "/v1/echo", nil, nil); err != nil {
		t.Errorf("the open connection was not used: %v", err)
	}
	client.Forget("a")
	if err := client.Call(t.Context(), Peer{ID: "a", Address: "127.0.0.1:1"}, "/v1/echo", nil, nil); !errors.Is(err, ErrUnreachable) {
		t.Errorf("the connection was used after Forget: %v", err)
	}
}

func TestFailedDialOfAnotherCallCountsOnlyForItsAddress(t *testing.T) {
	c := newCluster(t)
	a := c.node(t, "a", true)
	a.mux.Handle("/v1/echo", Func(0, echo))
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	old := silent.Addr().String()

	for name, tc := range map[string]struct {
		address string
		want    error
	}{
		"same address":    {old, ErrUnreachable},
		"no address":      {"", ErrUnreachable},
		"another address": {a.address, nil},
	} {
		t.Run(name, func(t *testing.T) {
			b := c.node(t, "b", false)
			first, second := make(chan error), make(chan error)
			go func() { first <- b.client.Call(t.Context(), Peer{ID: "a", Address: old}, "/v1/echo", nil, nil) }()
			conn, err := silent.Accept()
			require.NoError(t, err)

			// The first dial fails when the second call asks for a connection.
			ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GetConn: func(string) { conn.Close() }})
			go func() { second <- b.client.Call(ctx, Peer{ID: "a", Address: tc.address}, "/v1/echo", nil, nil) }()

			assert.ErrorIs(t, <-first, ErrUnreachable, "first call")
			assert.ErrorIs(t, <-second, tc.want, "second call")
			assert.Equal(t, 1.0, b.value(t, "tallygate_rpc_dials_total", "outcome", "failed"), "failed dials")
		})
	}
}

func TestDialOutlivesItsCall(t *testing.T) {
	a, _, c := pair(t)
	a.mux.Handle("/v1/echo", Func(0, echo))
	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan struct{})
	client := NewClient(ClientOptions{Keyring: c.Ring(t, "d", false), Resolve: func(string) (string, error) {
		cancel()
		<-returned
		return a.address, nil
	}})
	defer client.Close()

	assert.ErrorIs(t, client.Call(ctx, Peer{ID: "a"}, "/v1/echo", nil, nil), context.Canceled, "first call")
	close(returned)
	assert.Equal(t, 1.0, a.handshakes(t, outcomeOK), "handshakes")
}

func TestClientKeepsNothingOfANodeThatHasLeft(t *testing.T) {
	a, b, _ := pair(t)
	a.mux.Handle("/v1/echo", Func(0, echo))
	require.NoError(t, b.client.Call(t.Context(), a.peer(), "/v1/echo", nil, nil))
	require.Equal(t, 1, countLinks(b.client), "links while the connection is open")

	require.NoError(t, a.mux.Close())
	testwait.Until(t, "the client has no link", func() bool { return countLinks(b.client) == 0 })
}

func countLinks(c *Client) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.links)
}

func TestForgetEndsCalls(t *testing.T) {
	a, b, _ := pair(t)
	started := make(chan struct{}, 1)
	a.mux.Handle("/v1/forever", StreamFunc(0, func(ctx context.Context, _ echoRequest, w StreamWriter) error {
		w.Flush()
		started <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	}))
	s, err := b.client.Stream(t.Context(), a.peer(), "/v1/forever", nil)
	require.NoError(t, err)
	defer s.Close()
	<-started
	b.client.Forget("unknown")
	b.client.Forget("a")
	if _, err := s.Read(make([]byte, 1)); !errors.Is(err, ErrUnreachable) {
		t.Errorf("error of reading a stream after its peer was forgotten: got %v, want %v", err, ErrUnreachable)
	}
	testwait.Until(t, "the server has no connection", func() bool {
		return a.value(t, "tallygate_rpc_connections", "protocol", keys.ProtocolRPC) == 0
	})
}

func TestClientReconnectsToARestartedPeer(t *testing.T) {
	c := newCluster(t)
	b := c.node(t, "b", false)
	ring := c.Ring(t, "a", true)
	for range 3 {
		mux := NewMux(MuxOptions{Keyring: ring})
		mux.Handle("/v1/echo", Func(0, echo))
		address := serve(t, mux) // a new port each time
		testwait.Until(t, "a call succeeds", func() bool {
			return b.client.Call(t.Context(), Peer{ID: "a", Address: address}, "/v1/echo", echoRequest{}, new(echoResponse)) == nil
		})
		assert.NoError(t, mux.Close())
	}
}

func TestUnreachableNode(t *testing.T) {
	b := newCluster(t).node(t, "b", false)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ln.Close()
	for range 2 {
		err := b.client.Call(t.Context(), Peer{ID: "a", Address: ln.Addr().String()}, "/v1/echo", nil, nil)
		if !errors.Is(err, ErrUnreachable) {
			t.Errorf("closed port: %v", err)
		}
	}
	if err := b.client.Call(t.Context(), Peer{ID: "a"}, "/v1/echo", nil, nil); !errors.Is(err, ErrUnreachable) {
		t.Errorf("no address: %v", err)
	}
	if countLinks(b.client) != 0 {
		t.Error("the client keeps state of unreachable nodes")
	}
	if got := b.value(t, "tallygate_rpc_calls_total", "outcome", callUnreachable); got != 3 {
		t.Errorf("counted %v calls, want 3", got)
	}
}

func TestClientClose(t *testing.T) {
	a, b, _ := pair(t)
	started := make(chan struct{})
	a.mux.Handle("/v1/forever", Func(0, func(ctx context.Context, _ echoRequest) (echoResponse, error) {
		close(started)
		<-ctx.Done()
		return echoResponse{}, ctx.Err()
	}))
	result := make(chan error, 1)
	go func() { result <- b.client.Call(context.Background(), a.peer(), "/v1/forever", nil, nil) }()
	<-started
	b.client.Close()
	if err := <-result; !errors.Is(err, ErrUnreachable) {
		t.Errorf("the pending call returned %v", err)
	}
	if err := b.client.Call(t.Context(), a.peer(), "/v1/echo", nil, nil); !errors.Is(err, ErrClosed) {
		t.Errorf("call after Close: %v", err)
	}
	if _, err := b.client.Join(t.Context(), a.address, JoinRequest{}); !errors.Is(err, ErrClosed) {
		t.Errorf("join after Close: %v", err)
	}
	if got := b.value(t, "tallygate_rpc_calls_total", "outcome", callUnreachable); got != 0 {
		t.Error("metrics remain after Close")
	}
}

// relay forwards connections until cut is closed. Then it keeps them open but drops all data, as a
// network does after a cable was cut.
type relay struct {
	net.Listener
	to  string
	cut chan struct{}

	mu    sync.Mutex
	conns []net.Conn
	work  sync.WaitGroup
}

func newRelay(t *testing.T, to string) *relay {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	r := &relay{Listener: ln, to: to, cut: make(chan struct{})}
	r.work.Go(r.run)
	t.Cleanup(func() {
		ln.Close()
		r.mu.Lock()
		for _, c := range r.conns {
			c.Close()
		}
		r.mu.Unlock()
		r.work.Wait()
	})
	return r
}

func (r *relay) run() {
	for {
		from, err := r.Accept()
		if err != nil {
			return
		}
		to, err := net.Dial("tcp", r.to)
		if err != nil {
			from.Close()
			continue
		}
		r.mu.Lock()
		r.conns = append(r.conns, from, to)
		r.mu.Unlock()
		pass := func(dst, src net.Conn) {
			b := make([]byte, 32<<10)
			for {
				n, err := src.Read(b)
				if err != nil {
					return
				}
				select {
				case <-r.cut: // drop the data
				default:
					dst.Write(b[:n])
				}
			}
		}
		r.work.Go(func() { pass(to, from) })
		r.work.Go(func() { pass(from, to) })
	}
}

func TestBothSidesDetectANetworkFailure(t *testing.T) {
	a, b, _ := pair(t)
	started, ended := make(chan struct{}), make(chan struct{})
	a.mux.Handle("/v1/forever", StreamFunc(0, func(ctx context.Context, _ echoRequest, w StreamWriter) error {
		w.Flush()
		close(started)
		<-ctx.Done()
		close(ended)
		return ctx.Err()
	}))
	r := newRelay(t, a.address)
	s, err := b.client.Stream(t.Context(), Peer{ID: "a", Address: r.Addr().String()}, "/v1/forever", nil)
	require.NoError(t, err)
	defer s.Close()
	<-started
	start := time.Now()
	close(r.cut)
	if _, err := s.Read(make([]byte, 1)); !errors.Is(err, ErrUnreachable) {
		t.Errorf("the client got %v", err)
	}
	t.Logf("the client noticed after %s", time.Since(start))
	<-ended
	t.Logf("the handler noticed after %s", time.Since(start))
}

func TestRefusedClientIsNotReportedAsUnreachable(t *testing.T) {
	a, b, c := pair(t)
	a.mux.Handle("/v1/echo", Func(0, echo))
	c.remove("b")
	// With TLS 1.3, a client learns that its certificate was refused after the handshake. If this
	// is before the first request, HTTP/2 only reports a closed connection.
	var err error
	for range 100 {
		if err = b.client.Call(t.Context(), a.peer(), "/v1/echo", nil, nil); !errors.Is(err, ErrUnreachable) {
			break
		}
	}
	if !errors.Is(err, ErrRefused) {
		t.Errorf("error of a call from a removed node: got %v, want %v", err, ErrRefused)
	}
}

func TestInvalidResponses(t *testing.T) {
	a, b, _ := pair(t)
	a.mux.Handle("/v1/nonsense", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte{0xff}) }))
	a.mux.Handle("/v1/status", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }))
	a.mux.Handle("/v1/code", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(headerCode, "odd")
		w.WriteHeader(http.StatusBadRequest)
	}))
	a.mux.Handle("/v1/huge", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		b := make([]byte, 1<<20)
		for {
			if _, err := w.Write(b); err != nil {
				return
			}
		}
	}))
	a.mux.Handle("/v1/channel", Func(0, func(context.Context, echoRequest) (chan int, error) { return nil, nil }))
	for path, want := range map[string]error{
		"/v1/nonsense": nil,
		"/v1/status":   &Error{Code: CodeInternal},
		"/v1/code":     &Error{Code: "odd"},
		"/v1/huge":     ErrTooLarge,
		"/v1/channel":  &Error{Code: CodeInternal},
	} {
		err := b.client.Call(t.Context(), a.peer(), path, nil, new(echoResponse))
		assert.Error(t, err, path)
		if want != nil {
			assert.ErrorIs(t, err, want, path)
		}
	}
	if _, err := b.client.Stream(t.Context(), a.peer(), "/v1/status", nil); CodeOf(err) != CodeInternal {
		t.Errorf("stream with an unexpected status: %v", err)
	}
	if err := b.client.Call(t.Context(), a.peer(), "/v1/echo", make(chan int), nil); err == nil {
		t.Error("sent a request that can't be encoded")
	}
	a.mux.Handle("/v1/code", nil)
	if err := b.client.Call(t.Context(), a.peer(), "/v1/code", nil, nil); CodeOf(err) != CodeUnknownPath {
		t.Errorf("removed handler: %v", err)
	}
}

// The peer closes each connection after the handshake.
func TestClientStopsRedialingABrokenPeer(t *testing.T) {
	c := newCluster(t)
	b := c.node(t, "b", false)
	ring := c.Ring(t, "a", false)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			tlsConn := tls.Server(conn, ring.ServerTLS(keys.TLSOptions{NextProtos: []string{keys.ProtocolRPC}}))
			tlsConn.Handshake()
			conn.Close()
		}
	}()
	if err := b.client.Call(t.Context(), Peer{ID: "a", Address: ln.Addr().String()}, "/v1/echo", nil, nil); !errors.Is(err, ErrUnreachable) {
		t.Errorf("error of calling a peer that closes each connection after the handshake: got %v, want %v", err, ErrUnreachable)
	}
	ln.Close()
	<-done
}

// The response takes longer than the timeout, but always makes progress.
func TestLargeResponseOverASlowLink(t *testing.T) {
	c := newCluster(t)
	a, b := c.node(t, "a", false), c.node(t, "b", false)
	const size = 4 << 20
	b.mux.Handle("/v1/large", Func(0, func(context.Context, struct{}) ([]byte, error) { return make([]byte, size), nil }))
	a.client.timeout = 2 * time.Second

	var got []byte
	err := a.client.Call(t.Context(), Peer{ID: "b", Address: slowRelay(t, b, 10)}, "/v1/large", nil, &got)
	require.NoError(t, err)
	assert.Equal(t, size, len(got), "bytes received")
}

// A frame of 1 MB would take longer than the client waits for a sign of life.
func TestLargeRequestOverAVerySlowLink(t *testing.T) {
	c := newCluster(t)
	a, b := c.node(t, "a", false), c.node(t, "b", false)
	const size = 1 << 20
	b.mux.Handle("/v1/large", Func(2*size, func(_ context.Context, in []byte) (int, error) { return len(in), nil }))
	peer := Peer{ID: "b", Address: slowRelay(t, b, 2)}
	require.NoError(t, a.client.Call(t.Context(), peer, "/v1/large", []byte{1}, nil), "the first call, which learns the server's settings")

	var got int
	require.NoError(t, a.client.Call(t.Context(), peer, "/v1/large", make([]byte, size), &got))
	assert.Equal(t, size, got, "bytes received")
}
