package origin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// ErrTimeout is returned if an origin didn't send a response or the next part of a body in time. It
// is a [net.Error] whose Timeout method returns true.
var ErrTimeout error = timeoutError{}

// IsTimeout reports whether an error means that a host didn't answer in time, at any step from the DNS lookup to the body.
func IsTimeout(err error) bool {
	failed, ok := errors.AsType[net.Error](err)
	return ok && failed.Timeout()
}

type timeoutError struct{}

func (timeoutError) Error() string   { return "origin did not respond in time" }
func (timeoutError) Timeout() bool   { return true }
func (timeoutError) Temporary() bool { return true }

// ErrScheme is returned for a URL that is neither http nor https.
var ErrScheme = errors.New("origin URL must start with http:// or https://")

// HandshakeError is returned if the TLS handshake with an origin fails for another reason than a timeout.
type HandshakeError struct{ Err error }

func (e *HandshakeError) Error() string { return e.Err.Error() }
func (e *HandshakeError) Unwrap() error { return e.Err }

// RefusesConnection reports whether a request failed because nothing listens on the origin's port. A proxy's port doesn't count.
func RefusesConnection(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) && !isProxyError(err)
}

// isProxyError reports whether a request failed while it connected to a proxy.
func isProxyError(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "proxyconnect"
}

type ignoreFailuresKey struct{}

// IgnoreFailures returns a context for requests whose failures don't count against the health of their origin.
func IgnoreFailures(ctx context.Context) context.Context {
	return context.WithValue(ctx, ignoreFailuresKey{}, true)
}

func ignoresFailures(ctx context.Context) bool { return ctx.Value(ignoreFailuresKey{}) != nil }

// transport is the pool as a [http.RoundTripper].
type transport Pool

// RoundTrip sends one request.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	p := (*Pool)(t)
	if req.URL.Scheme != "https" && req.URL.Scheme != "http" {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, fmt.Errorf("%w: %q", ErrScheme, req.URL.Scheme)
	}
	at := At(req.URL.Scheme, req.URL.Host)
	start := time.Now()
	ctx, cancel := context.WithCancelCause(req.Context())
	timer := time.AfterFunc(p.opts.HeaderTimeout, func() { cancel(ErrTimeout) })
	var connected, handshakeFailed atomic.Bool
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:          func(httptrace.GotConnInfo) { connected.Store(true) },
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) { handshakeFailed.Store(err != nil) },
	})
	resp, err := p.send(req.WithContext(traced))
	timer.Stop()
	if err != nil {
		err = timedOut(ctx, err)
		wasCutShort := ctx.Err() != nil || errors.Is(err, ErrTimeout)
		if handshakeFailed.Load() && !wasCutShort && !isProxyError(err) {
			err = &HandshakeError{err}
		}

		late := errors.Is(context.Cause(ctx), ErrTimeout) // by HeaderTimeout, not by the limit for a single step
		cancel(nil)
		p.observe(0, err, time.Since(start))
		switch {
		case req.Context().Err() != nil:
			// The client canceled the request.
		case ignoresFailures(ctx):
		case late && !connected.Load():
			// The request timed out while waiting for a free connection, which isn't the origin's fault. A slow dial would have
			// hit its own timeout first.
		case connected.Load() && p.watched.has(at):
			// Once a connection is made, only health checks decide whether a watched host is down.
		default:
			p.Failed(at, err)
		}
		return nil, err
	}
	p.observe(resp.StatusCode, nil, time.Since(start))
	switch {
	case healthy(resp.StatusCode):
		p.Succeeded(at)
	case ignoresFailures(ctx):
	case p.watched.has(at):
		// One owner's wrong path can cause errors at a host that many owners share. So only health checks decide whether a
		// watched host is down.
	default:
		p.Failed(at, statusError(resp.StatusCode))
	}
	resp.Request = req // without the derived context, because callers compare and reuse it
	resp.Body = &body{inner: resp.Body, ctx: ctx, cancel: cancel, wait: p.opts.IdleTimeout}
	return resp, nil
}

// observe updates the metrics for a request.
func (p *Pool) observe(status int, err error, elapsed time.Duration) {
	p.metrics.requests.WithLabelValues(outcome(status, err)).Inc()
	if err == nil {
		p.metrics.wait.Observe(elapsed.Seconds())
	}
}

// healthy reports whether a status indicates a working origin. That includes 501, 505 and 508, because the request causes these
// errors.
func healthy(status int) bool {
	switch status {
	case http.StatusNotImplemented, http.StatusHTTPVersionNotSupported, http.StatusLoopDetected:
		return true
	}
	return status < 500
}

type statusError int

func (e statusError) Error() string { return fmt.Sprintf("origin returned status %d", int(e)) }

// timedOut returns an [ErrTimeout] if err was caused by a time limit, or else err.
func timedOut(ctx context.Context, err error) error {
	if errors.Is(context.Cause(ctx), ErrTimeout) {
		return ErrTimeout
	}
	if ne, ok := errors.AsType[net.Error](err); ok && ne.Timeout() && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", ErrTimeout, err)
	}
	return err
}

// body limits the time of each Read, and releases the request's context when it is closed. Time
// between reads doesn't count, because it depends on the client.
type body struct {
	inner  io.ReadCloser
	ctx    context.Context
	cancel context.CancelCauseFunc
	wait   time.Duration
	timer  *time.Timer // created by the first Read
	once   sync.Once
}

func (b *body) Read(p []byte) (int, error) {
	if b.timer == nil {
		b.timer = time.AfterFunc(b.wait, func() { b.cancel(ErrTimeout) })
	} else {
		b.timer.Reset(b.wait)
	}
	n, err := b.inner.Read(p)
	b.timer.Stop()
	if err != nil && !errors.Is(err, io.EOF) {
		err = timedOut(b.ctx, err)
	}
	return n, err
}

func (b *body) Close() error {
	err := b.inner.Close()
	b.once.Do(func() { b.cancel(nil) })
	return err
}

// gaugedConn is a connection that a gauge counts until it is closed.
type gaugedConn struct {
	net.Conn
	gauge  prometheus.Gauge
	closed atomic.Bool
}

func (c *gaugedConn) Close() error {
	if c.closed.CompareAndSwap(false, true) {
		c.gauge.Dec()
	}
	return c.Conn.Close()
}

// ErrUnresolved is returned if an origin is accessed through a proxy, and its name can't be
// resolved here. It may have a private address, so the request was not sent.
var ErrUnresolved = errors.New("origin's address is unknown outside the proxy, and may be private; to allow it, use --allow-private-origins")

// newProxied returns the transport for requests that go through the proxy of HTTPS_PROXY or
// HTTP_PROXY. It only connects to proxies, which may have private addresses.
func (p *Pool) newProxied(direct *http.Transport) *http.Transport {
	t := direct.Clone()
	t.Proxy = func(req *http.Request) (*url.URL, error) { return p.proxyOf(req.URL) }
	t.DialContext = p.dial(p.proxyDialer)
	// All plain-HTTP origins share the connections to the proxy. With a limit, one hanging origin could block all the others.
	t.MaxConnsPerHost = 0
	t.OnProxyConnectResponse = func(_ context.Context, proxy *url.URL, req *http.Request, resp *http.Response) error {
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("proxy %s refused to connect to %s: %s", proxy.Host, req.Host, resp.Status)
		}
		return nil
	}
	return t
}

// send sends a request to its origin, through a proxy if the environment names one for it.
func (p *Pool) send(req *http.Request) (*http.Response, error) {
	proxy, err := p.proxyOf(req.URL)
	if err == nil && proxy == nil {
		return p.direct.RoundTrip(req)
	}
	if err == nil && !p.opts.AllowPrivate {
		err = p.checkHost(req.Context(), req.URL.Hostname())
	}
	if err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, err
	}
	return p.proxied.RoundTrip(req)
}
