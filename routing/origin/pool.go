// Package origin sends requests to origins: registries, package indexes and file hosts. All of the
// gateway's requests use it.
//
// Owners choose origins, so they are not trusted: IP addresses are checked when a connection is
// made, and each step has a time limit. [Pool.Transport] sends single requests. A [Client] adds redirects, and a [Policy] that keeps
// one host from delaying the others. The caller decides what to send, and whether to try another origin.
//
// A [Pool] also knows which origins are down, from its requests and from health checks, so that traffic can move to a failover
// origin and back. For a host with health checks, error responses to other requests are ignored, because many owners may share
// the host while only one owner's path is broken. Test requests for the files that clients download show whether an origin serves
// files. Their results are tracked per package, because a quota may apply to only one owner.
package origin

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/net/http/httpproxy"

	"github.com/tallygate/tallygate/cluster/lib/metric"
)

// connectTimeout is the time limit for the TCP connection, and also for the TLS handshake.
const connectTimeout = 5 * time.Second

// Options are the settings of a [Pool]. The zero value is suitable for a node on the public
// internet.
type Options struct {
	// AllowPrivate allows connections to private addresses.
	AllowPrivate bool

	// Resolver resolves the names of origins. If nil, the system's is used.
	Resolver *net.Resolver

	// RootCAs verify the certificates of origins. If nil, the system's are used.
	RootCAs *x509.CertPool

	// HeaderTimeout limits the time until the header of a response, including the wait for a free
	// connection. Zero: 20 s.
	HeaderTimeout time.Duration

	// IdleTimeout limits the wait for the next part of a body. Zero: 30 s.
	IdleTimeout time.Duration

	// CheckInterval is the time between two checks of a watched origin that is up. Zero: 10 s.
	CheckInterval time.Duration

	// Around wraps the transport, for example for traces. It may be nil.
	Around func(http.RoundTripper) http.RoundTripper

	Logger     *slog.Logger          // nil: none
	Registerer prometheus.Registerer // nil: metrics are kept but not registered
}

// Limits of one node's connections to its origins.
const (
	maxConnsPerOrigin     = 512 // HTTP/1.1 needs one for each concurrent request, including streamed blobs
	maxIdleConnsPerOrigin = 64
	maxIdleConns          = 1024
	maxHeaderBytes        = 64 << 10 // of a response; signed URLs of registries have less than 8 KiB
)

// Pool holds the connections to origins and tracks the origins' health. It is safe for concurrent use.
type Pool struct {
	opts    Options
	logger  *slog.Logger
	metrics *metrics
	health  health
	watched watchList

	files         atomic.Pointer[fileChecks]
	changingFiles sync.Mutex // held while files is replaced
	suspects      chan string

	dialer  *net.Dialer // to origins
	direct  *http.Transport
	proxyOf func(*url.URL) (*url.URL, error) // by HTTPS_PROXY, HTTP_PROXY and NO_PROXY; its result is nil without a proxy

	proxyDialer *net.Dialer // to proxies
	proxied     *http.Transport
}

// New returns a pool without connections. [Pool.Serve] runs the health checks.
func New(opts Options) *Pool {
	setDefault(&opts.HeaderTimeout, 20*time.Second)
	setDefault(&opts.IdleTimeout, 30*time.Second)
	setDefault(&opts.CheckInterval, 10*time.Second)
	logger := cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	p := &Pool{opts: opts, logger: logger.With("component", "origin")}
	p.metrics = newMetrics(opts.Registerer, &p.health)
	p.watched.changed = make(chan struct{}, 1)
	p.suspects = make(chan string, checksAtOnce)

	p.dialer = &net.Dialer{
		Timeout:   connectTimeout,
		KeepAlive: 30 * time.Second,
		Resolver:  opts.Resolver,
	}
	proxyDialer := *p.dialer
	p.proxyDialer = &proxyDialer
	if !opts.AllowPrivate {
		p.dialer.ControlContext = Guard(Public)
	}
	p.direct = &http.Transport{
		DialContext:            p.dial(p.dialer),
		TLSClientConfig:        &tls.Config{RootCAs: opts.RootCAs, MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout:    connectTimeout,
		ForceAttemptHTTP2:      true,
		HTTP2:                  &http.HTTP2Config{SendPingTimeout: 15 * time.Second, PingTimeout: 10 * time.Second},
		MaxConnsPerHost:        maxConnsPerOrigin,
		MaxIdleConnsPerHost:    maxIdleConnsPerOrigin,
		MaxIdleConns:           maxIdleConns,
		IdleConnTimeout:        90 * time.Second,
		MaxResponseHeaderBytes: maxHeaderBytes,
		ExpectContinueTimeout:  time.Second,
		// Don't change bodies, because digests are for the original bytes.
		DisableCompression: true,
	}
	p.proxyOf = httpproxy.FromEnvironment().ProxyFunc()
	p.proxied = p.newProxied(p.direct)
	return p
}

// dial returns a transport's DialContext that counts the connections.
func (p *Pool) dial(dialer *net.Dialer) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		p.metrics.connections.Inc()
		return &gaugedConn{Conn: conn, gauge: p.metrics.connections}, nil
	}
}

// Transport sends requests to origins and updates their health. It doesn't follow redirects; see
// [Next]. Its errors wrap [ErrPrivateAddress] or [ErrTimeout] if one of these was the cause.
func (p *Pool) Transport() http.RoundTripper {
	if p.opts.Around != nil {
		return p.opts.Around((*transport)(p))
	}
	return (*transport)(p)
}

// CloseIdle closes idle connections.
func (p *Pool) CloseIdle() {
	p.direct.CloseIdleConnections()
	p.proxied.CloseIdleConnections()
}

func setDefault(d *time.Duration, value time.Duration) {
	if *d <= 0 {
		*d = value
	}
}

// metrics are the metrics of a pool. Names of origins are not labels, because there may be as many
// as packages.
type metrics struct {
	requests    *prometheus.CounterVec
	checks      *prometheus.CounterVec
	wait        prometheus.Histogram
	connections prometheus.Gauge
	changes     *prometheus.CounterVec
	refusals    *prometheus.GaugeVec
}

func newMetrics(reg prometheus.Registerer, h *health) *metrics {
	set := metric.NewSet("origin")
	m := &metrics{
		requests:    set.CounterVec("requests_total", "Requests sent to origins, by status class or kind of failure.", "outcome"),
		checks:      set.CounterVec("checks_total", "Health checks of origins, by status class or kind of failure.", "outcome"),
		wait:        set.Histogram("header_seconds", "Time until an origin sent its response header.", 0.002, 2.5, 11),
		connections: set.Gauge("connections", "Open connections to origins."),
		changes:     set.CounterVec("health_changes_total", "State changes of origins, to down or up.", "to"),
		refusals:    set.Gauges("refusals", "Packages whose files an origin refuses, by the status that it returned. 0: it did not respond.", "status"),
	}
	set.GaugeFunc("down", "Origins currently considered down.", func() float64 { return float64(h.countDown()) })
	set.MustRegister(reg)
	return m
}

// outcome returns the label for a status or an error.
func outcome(status int, err error) string {
	switch {
	case err == nil && status < 200:
		return "1xx"
	case err == nil && status < 300:
		return "2xx"
	case err == nil && status < 400:
		return "3xx"
	case err == nil && status < 500:
		return "4xx"
	case err == nil:
		return "5xx"
	case errors.Is(err, ErrPrivateAddress):
		return "refused"
	case errors.Is(err, ErrTimeout):
		return "timeout"
	default:
		return "failure"
	}
}
