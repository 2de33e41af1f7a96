// Package routing responds to requests on the gateway listener. It finds the host, then one of
// its rules, and responds with a redirect, proxied content, a few bytes, 200, or "not found" in
// the format of the client's protocol. Served requests are passed to a Recorder as events. The
// client's address is passed to an Enricher, and used nowhere else but to find mirrors.
package routing

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/protocol/apt"
	"github.com/tallygate/tallygate/routing/protocol/collect"
	"github.com/tallygate/tallygate/routing/protocol/helm"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/source"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/unmatched"
)

// Part serves one kind of package on a host, such as images or a package index.
type Part interface {
	ServeHTTP(w http.ResponseWriter, r *http.Request, host *table.Host, record table.RecordFunc)
}

// Clients recognizes clients by their User-Agent, like [useragent.Recognizer].
type Clients interface {
	Recognize(userAgent string) useragent.Client
}

// Origins provides the health of origins, like [origin.Pool]. It must not block.
type Origins interface {
	// Up reports whether to send clients to an origin, named as by [origin.At].
	Up(origin string) bool

	// Serves reports whether an origin serves the files of a package.
	Serves(packageID, origin string) bool
}

// Options are the dependencies and settings of a [Gateway].
type Options struct {
	// Table returns the current table without blocking. If it returns nil, the catalog is not loaded
	// yet, and requests get 503.
	Table func() *table.Table

	Recorder Recorder // required
	Enricher Enricher // if nil, events are not enriched
	Clients  Clients  // if nil, clients are not recognized
	Origins  Origins  // if nil, every origin counts as up

	// Locate returns where a client is, for routes with mirrors. Nothing is recorded, so it is also
	// called for clients that ask not to be tracked. Nil: mirrors aren't used.
	Locate func(*http.Request) catalog.Place

	Containers Part // serves paths under /v2/; nil without images
	Python     Part // serves paths under /simple/; nil without a package index

	// Links fetches pages with links to Python distributions, like [python.Handler.Links]. Nil: requests
	// for them are redirected, and what they link isn't counted.
	Links func(r *http.Request, at string, change func(string) string) ([]byte, error)

	// Part responds with a part of the file at an address, like [python.Handler.Part]. Nil: such requests
	// are redirected.
	Part func(w http.ResponseWriter, r *http.Request, at string) (status int)

	// Helm fetches the indexes of Helm repositories. Nil: requests for them are
	// redirected, and charts on other hosts aren't counted.
	Helm *helm.Indexes

	// Latest finds the newest version for requests that have "latest" instead of one. Nil: they
	// are redirected as they are.
	Latest *latest.Versions

	// Releases has the releases and advisories of packages. Nil: none are known.
	Releases *releases.Lists

	// Apt has the indexes of apt repositories. Nil: none are served.
	Apt *apt.Repositories

	// Base serves the base domain's own pages (badges, status page). It may be nil. npm install
	// events are not passed to it.
	Base http.Handler

	// BaseServes reports whether Base gets a request to the gateway's address, although an owner is served there.
	// It may be nil.
	BaseServes func(*http.Request) bool

	// Front returns what serves "/" on an owner's host where no route does, or nil for nothing. It
	// may be nil.
	Front func(*table.Host) http.Handler

	// Unmatched counts requests that nothing serves. It may be nil.
	Unmatched *unmatched.Counter

	// TrustedProxies are the proxies whose data about the client is used; see package source.
	TrustedProxies []netip.Prefix

	// Proxies finds proxies that should be trusted. It may be nil.
	Proxies *source.Proxies

	// FormerBases are earlier base domains. Their hosts are served like those of the table's.
	FormerBases []string

	Node   string // the node's name, for events
	Region string // the node's region, for events

	// RateLimiter limits the events of clients without a token. If nil, they are not limited.
	RateLimiter *collect.RateLimiter

	// StoreTimeout limits how long a client waits until its events are stored, before it is
	// asked to retry. Zero means 10 s.
	StoreTimeout time.Duration

	Logger     *slog.Logger          // nil: none
	Registerer prometheus.Registerer // nil: metrics are kept but not registered
	Now        func() time.Time      // nil: time.Now
}

// Gateway is the handler of the gateway listener. It is safe for concurrent use.
type Gateway struct {
	opts    Options
	source  *source.Resolver
	logger  *slog.Logger
	metrics *metrics
	repeats *repeats

	// requests reuses the state of requests, which is large because it includes that of a match.
	requests sync.Pool
}

// New returns a Gateway, or an error if a required option is missing or a metric can't be
// registered.
func New(opts Options) (*Gateway, error) {
	switch {
	case opts.Table == nil:
		return nil, errors.New("routing: Options.Table is missing")
	case opts.Recorder == nil:
		return nil, errors.New("routing: Options.Recorder is missing")
	}
	opts.StoreTimeout = cmp.Or(opts.StoreTimeout, 10*time.Second)
	if opts.Now == nil {
		opts.Now = time.Now
	}
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	m, err := newMetrics(opts.Registerer)
	if err != nil {
		return nil, err
	}
	g := &Gateway{
		opts:     opts,
		source:   source.New(opts.TrustedProxies),
		logger:   opts.Logger.With("component", "routing"),
		metrics:  m,
		repeats:  newRepeats(),
		requests: sync.Pool{New: func() any { return new(request) }},
	}
	return g, nil
}

// ErrUnavailable is returned by [Recorder.Store] if events can't be stored now, because the spool
// is full or broken.
var ErrUnavailable = event.ErrUnavailable

// Recorder records events.
type Recorder interface {
	// Record records an event and never blocks. If its queue is full, it drops and counts the
	// event. The caller may reuse the event afterwards.
	Record(e *event.Event)

	// Store returns nil after all events are stored, or else ErrUnavailable.
	Store(ctx context.Context, events []*event.Event) error
}

// Enricher adds data about the source of a request: keyed hashes, the country and the network. Only
// the Enricher uses the address.
type Enricher interface {
	Enrich(e *event.Event, src Source)
}

// Source is where a request came from.
type Source = event.Source

// kind is the kind of content that a request is for. It is a label of metrics.
type kind uint8

const (
	kindNone     kind = iota // no rule
	kindHost                 // no such host
	kindFile                 // template and regular-expression routes
	kindCatchAll             // whole-domain redirects
	kindImage
	kindPython
	kindPixel
	kindEvent
	kindInstall
	kindCheck
	kindInstaller
	kindApt
	kindBase // the base domain's own pages, and front pages
	kinds
)

var kindNames = [kinds]string{
	"none", "unknown-host", "file", "catch-all", "image", "python", "pixel", "event", "npm-install", "update-check", "installer", "apt", "base",
}

func (k kind) String() string { return kindNames[k] }

// metrics are the gateway's metrics. Counters are created in advance, so that a request only has to
// increment one.
type metrics struct {
	inFlight  atomic.Int64
	requests  [kinds][6]prometheus.Counter // by kind and class of status; 0: hijacked or unknown
	unmatched [kinds]prometheus.Counter
	untracked prometheus.Counter
	dropped   prometheus.Counter
	lost      prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	set := metric.NewSet("routing")
	m := &metrics{
		untracked: set.Counter("untracked_requests_total", "Requests served without recording an event because the client asked not to be tracked (DNT or Sec-GPC)."),
		dropped:   set.Counter("dropped_variables_total", "Variables not recorded because an event had too many, or they were too large."),
		lost:      set.Counter("lost_events_total", "Download events not recorded because of an internal error. The downloads were served."),
	}
	requests := set.CounterVec("requests_total", "Requests to the gateway, by kind of content and status class.", "kind", "code")
	unmatched := set.CounterVec("unmatched_total", "Requests that match no host, route, tracking pixel or npm package, by kind.", "kind")
	set.GaugeFunc("in_flight_requests", "Gateway requests in progress.", func() float64 { return float64(m.inFlight.Load()) })
	for k := range kinds {
		for class := range m.requests[k] {
			m.requests[k][class] = requests.WithLabelValues(k.String(), classes[class])
		}
	}
	for _, k := range []kind{kindNone, kindHost, kindPixel, kindInstall} {
		m.unmatched[k] = unmatched.WithLabelValues(k.String())
	}
	return m, set.Register(reg)
}

var classes = [6]string{"other", "1xx", "2xx", "3xx", "4xx", "5xx"}
