// Package node is the process: it combines catalog, consensus, routing, analytics and pages,
// starts them in order, and stops them in reverse order. Only this package depends on all of
// them.
package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/transfer/imports"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/node/certificates"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/internal/lifecycle"
	"github.com/tallygate/tallygate/node/nameserver"
	"github.com/tallygate/tallygate/node/server"
	"github.com/tallygate/tallygate/node/status/operations"
	"github.com/tallygate/tallygate/node/status/probe"
	"github.com/tallygate/tallygate/routing/address"
	"github.com/tallygate/tallygate/routing/domains"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/apt"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
	"github.com/tallygate/tallygate/routing/source"
	"github.com/tallygate/tallygate/routing/table/publish"
)

// Node is a node of the cluster. Call Start and Stop, or Run for both.
type Node struct {
	settings *config.Settings
	logger   *slog.Logger
	registry *prometheus.Registry
	hook     func(point string)

	ready     func(*Node) // called by Run once the node serves
	linkLevel slog.Level  // of the log line with the first sign-in link
	firstLink string      // empty unless this start created the first operator

	id       string
	started  time.Time
	draining atomic.Bool   // accepts no new clients
	up       atomic.Bool   // the listeners are open
	quit     chan struct{} // closed when the node has left its cluster

	departure atomic.Pointer[context.CancelFunc] // see lastCopy

	// Parts that the status, other nodes and the leader's duties use while the node runs. Start has the
	// others, and explains them.
	cluster    *cluster.Cluster
	joined     atomic.Pointer[cluster.Cluster] // for analytics, which start earlier
	format     atomic.Int32                    // the newest catalog format that all members read; 0 until it is known
	publisher  *publish.Publisher
	origins    *origin.Pool
	latest     *latest.Versions
	analytics  *analytics.Analytics
	imports    *imports.Manager
	access     *access.Control
	confirmed  access.Confirmations
	images     *container.Handler
	proxies    *source.Proxies
	helpers    []credentialHelper
	prober     *probe.Prober          // of all members' gateways
	operations *operations.Operations // set before the node serves requests
	problems   *problems.Finder       // set before the node serves requests
	exportErr  atomic.Pointer[error]  // of the last scheduled export, while this node leads
	certs      *certificates.Store
	issuer     *certificates.Issuer
	domains    *domains.Verifier
	address    *address.Service
	notify     *notify.Service                   // set before the node serves requests
	issuing    chan struct{}                     // closed once issuer and domains are set
	names      atomic.Pointer[nameserver.Server] // nil if it hasn't started or is disabled

	releases      *releases.Lists
	apt           *apt.Repositories
	releaseReader *releases.Reader
	withdrawals   *withdraw.Finder
	counters      publiccounts.Options

	gateway  *server.Server
	secure   *server.Server         // the gateway over HTTPS, or nil
	later    map[int]*laterListener // by port
	admin    *server.Server
	adminTLS *server.Server // the same over HTTPS, or nil
	socket   *server.Server

	stack *lifecycle.Stack // what must be stopped
}

// Option changes a new node, mainly for tests.
type Option func(*Node)

// WithHook sets a function that is called at named points in every actor's loop, such as "gateway accept",
// so that tests can panic and stall there.
func WithHook(hook func(point string)) Option { return func(n *Node) { n.hook = hook } }

// WithWelcome sets a function that Run calls once the node serves. If that shows the first sign-in link to a
// person, set showsLink: the link is then left to the debug log.
func WithWelcome(ready func(*Node), showsLink bool) Option {
	return func(n *Node) {
		if n.ready = ready; showsLink {
			n.linkLevel = slog.LevelDebug
		}
	}
}

// New returns a node. It opens no files or listeners yet.
func New(settings *config.Settings, logger *slog.Logger, opts ...Option) (*Node, error) {
	n := &Node{
		settings: settings,
		registry: prometheus.NewRegistry(),
		ready:    func(*Node) {},
		quit:     make(chan struct{}),
		issuing:  make(chan struct{}),
	}
	n.logger = slog.New(naming{Handler: logger.Handler(), joined: &n.joined}).With("node", settings.Name)
	for _, w := range settings.Warnings {
		n.logger.Warn("a setting needs attention", "err", w)
	}
	for _, o := range opts {
		o(n)
	}
	n.registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return n, nil
}

// Run starts the node and stops it when the context ends, or when the node has left its cluster. If the
// cluster rejects the node, Run returns the reason.
func (n *Node) Run(ctx context.Context) error {
	if err := n.Start(ctx); err != nil {
		if ctx.Err() != nil && errors.Is(err, context.Canceled) {
			n.logger.Info("stopped before joining the cluster")
			return nil
		}
		return err
	}
	tellSystemd(daemon.SdNotifyReady, n.logger)
	n.ready(n)
	// The start needs more memory than serving, up to twice as much with a million packages.
	go debug.FreeOSMemory()
	var refused error
	select {
	case <-ctx.Done():
	case <-n.quit:
	case refused = <-n.cluster.Failed():
	case reason := <-n.cluster.Replaced():
		refused = n.handOverEvents(ctx, reason)
	}
	n.logger.Info("stopping")
	tellSystemd(daemon.SdNotifyStopping, n.logger)
	begun := time.Now()
	err := errors.Join(refused, n.Stop())
	n.logger.Info("stopped", "elapsed", time.Since(begun))
	return err
}

// tellSystemd notifies the service manager if there is one (sd_notify(3)).
func tellSystemd(state string, logger *slog.Logger) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		logger.Warn("cannot notify the service manager", "state", state, "error", err)
	}
}

// GatewayAddress returns the address of the gateway's HTTP listener, once started.
func (n *Node) GatewayAddress() string { return n.gateway.Address() }

// GatewayTLSAddress returns the address of the gateway's HTTPS listener, once started, or "" if it is
// disabled.
func (n *Node) GatewayTLSAddress() string {
	if n.secure == nil {
		return ""
	}
	return n.secure.Address()
}

// AdminAddress returns the address of the admin listener, once started.
func (n *Node) AdminAddress() string { return n.admin.Address() }

// AdminTLSAddress returns the address of the admin listener over HTTPS, once started, or "" if
// there is none.
func (n *Node) AdminTLSAddress() string {
	if n.adminTLS == nil {
		return ""
	}
	return n.adminTLS.Address()
}

// Socket returns the path of the local operator's socket, once started.
func (n *Node) Socket() string { return n.socket.Address() }

func (n *Node) component(name string) *slog.Logger { return n.logger.With("component", name) }

// supervise starts a tree of actors and adds a step that stops it. A supervisor stops its actors all at once,
// so those that must stop in order need trees of their own.
func (n *Node) supervise(name string, services ...suture.Service) {
	tree := suture.New(name, suture.Spec{
		EventHook: superviseLog(n.logger),
		// An actor that fails repeatedly is restarted every second, and not later, because downloads wait
		// for the listeners' accept loops.
		FailureBackoff: time.Second,
		Timeout:        10 * time.Second,
	})
	for _, s := range services {
		tree.Add(s)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := tree.ServeBackground(ctx)
	n.stack.Push(name, func(stop context.Context) error {
		cancel()
		select {
		case err := <-done:
			if errors.Is(err, context.Canceled) {
				return nil
			}
			return err
		case <-stop.Done():
			return fmt.Errorf("actors still running: %w", context.Cause(stop))
		}
	})
}

// Time limits for stopping the node in total, and for active requests of clients and operators. A long
// download must not use up the time that later steps need to store events.
const (
	stopTimeout  = 30 * time.Second
	clientTime   = 12 * time.Second
	operatorTime = 8 * time.Second
)

// Stop stops the node: it reports not ready, drains the listeners, flushes recorded events, stops the actors,
// and closes consensus and stores. A failed step doesn't prevent the others.
func (n *Node) Stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	return n.stack.Stop(ctx)
}

// drain returns the step that drains some listeners concurrently. It interrupts requests that take too long,
// which isn't an error.
func (n *Node) drain(limit time.Duration, servers ...*server.Server) func(context.Context) error {
	return func(ctx context.Context) error {
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		failed := make([]error, len(servers))
		var draining sync.WaitGroup
		for i, s := range servers {
			if s == nil {
				continue // disabled
			}
			draining.Go(func() {
				failed[i] = s.Drain(limited)
				if errors.Is(failed[i], context.DeadlineExceeded) {
					n.logger.Warn("closed connections whose requests did not finish in time", "listener", s.String(), "waited", limit)
					failed[i] = nil
				}
			})
		}
		draining.Wait()
		return errors.Join(failed...)
	}
}
