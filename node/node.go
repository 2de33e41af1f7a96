// Package node is the process: it combines catalog, consensus, routing, analytics and pages,
// starts them in order, and stops them in reverse order. Only this package depends on all of
// them.
//
// start.go builds a node in layers, and actors.go lists everything that runs in the background. The
// other files connect one part each, such as certificates or exports, to the rest.
package node

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/internal/lifecycle"
	"github.com/tallygate/tallygate/node/server/fdstore"
)

// Node is a node of the cluster. Call Start and Stop, or Run for both.
type Node struct {
	*process
	*adminLayer // with all layers below it; nil before Start

	welcome func(*Node) // called by Run once the node serves
}

// process is what all layers of a node share.
type process struct {
	settings *config.Settings
	logger   *slog.Logger
	registry *prometheus.Registry
	hook     func(point string) // see WithHook; may be nil

	pageBudget time.Duration // how long a page waits for its panels; only tests set it

	kept *fdstore.Store // listeners that stay open across restarts

	linkLevel slog.Level // of the log line with the first sign-in link
	started   time.Time
	stack     *lifecycle.Stack // what must be stopped
	quit      chan struct{}    // closed when the node has left its cluster

	// These two promises are the only way for a lower layer to reach a higher layer. Analytics uses "joined": it opens before the
	// cluster, because it must see every commit, but it also calls other nodes. The cluster layer uses "serving": this node may be
	// elected, or be asked for its state, before it serves requests.
	joined  *promise[cluster.Cluster]
	serving *promise[adminLayer]
}

// Option changes a new node, mainly for tests.
type Option func(*Node)

// WithHook sets a function that is called at named points in every actor's loop, such as "gateway accept",
// so that tests can panic and stall there.
func WithHook(hook func(point string)) Option { return func(n *Node) { n.hook = hook } }

// WithWelcome sets a function that Run calls once the node serves. If the function shows the first sign-in link to a person, set
// showsLink: the link then appears only in the debug log.
func WithWelcome(welcome func(*Node), showsLink bool) Option {
	return func(n *Node) {
		n.welcome = welcome
		if showsLink {
			n.linkLevel = slog.LevelDebug
		}
	}
}

// New returns a node. It opens no files or listeners yet.
func New(settings *config.Settings, logger *slog.Logger, opts ...Option) (*Node, error) {
	joined := newPromise[cluster.Cluster]()
	logger = slog.New(peerNames{Handler: logger.Handler(), joined: joined}).With("node", settings.Name)
	for _, w := range settings.Warnings {
		logger.Warn("a setting needs attention", "err", w)
	}

	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)

	n := &Node{
		process: &process{
			settings: settings,
			logger:   logger,
			registry: registry,
			kept:     fdstore.Open(logger),
			quit:     make(chan struct{}),
			joined:   joined,
			serving:  newPromise[adminLayer](),
		},
		welcome: func(*Node) {},
	}
	for _, o := range opts {
		o(n)
	}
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
		n.kept.Clear() // or clients would wait for a node that may never start
		return err
	}

	notifySystemd(daemon.SdNotifyReady, n.logger)
	n.welcome(n)
	// Return unused memory to the system. Starting needs more memory than serving: up to twice as much with a million packages.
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
	notifySystemd(daemon.SdNotifyStopping, n.logger)
	begun := time.Now()
	err := errors.Join(refused, n.Stop())
	n.logger.Info("stopped", "elapsed", time.Since(begun))
	return err
}

// stopTimeout limits how long a node takes to stop.
const stopTimeout = 30 * time.Second

// Stop stops the node: it reports not ready, drains the listeners, flushes recorded events, stops the actors,
// and closes consensus and stores. A failed step doesn't prevent the others.
func (n *Node) Stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	return n.stack.Stop(ctx)
}

// notifySystemd notifies the service manager if there is one (sd_notify(3)).
func notifySystemd(state string, logger *slog.Logger) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		logger.Warn("cannot notify the service manager", "state", state, "error", err)
	}
}

// component returns the logger of a part.
func (n *process) component(name string) *slog.Logger { return n.logger.With("component", name) }

// hookAt returns the hook of [WithHook] for a part whose points get a prefix, or nil.
func (n *process) hookAt(prefix string) func(string) {
	if n.hook == nil {
		return nil
	}
	return func(point string) { n.hook(prefix + point) }
}
