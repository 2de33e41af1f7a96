package peers

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
)

// ErrNoAddress is returned if the address of a node's stream is unknown.
var ErrNoAddress = errors.New("the node's address is unknown")

// Options configure a [Manager].
type Options struct {
	Self  string       // this node's id
	Peers Peers        // nil: there is no other node
	Owner *spool.Spool // the spool with this node's stream

	// Shared is true if the spool uses the operator's own NATS servers, which hold the streams of all nodes.
	Shared bool
	// TLS returns the configuration to connect to a node's stream. It must accept only that node. If
	// nil, other streams can't be read.
	TLS func(node string) *tls.Config

	// Store writes the events. If nil, this node has no analytics and reads nothing.
	Store *ingest.Writer
	Feed  *ingest.Feed // nil: none
	Gaps  *Gaps        // nil: gaps are counted, but not saved
	// Retention tracks how long the store keeps events. It is required if Store is set.
	Retention *retention.Keeper

	Logger  *slog.Logger    // nil: discarded
	Metrics *ingest.Metrics // nil: none
	// Fault is for tests; see ingest.Options.
	Fault func(step string)
}

// Manager runs one reader for each stream, and tracks the readers of this node's stream. The readers
// have their own supervisor, so that they continue if the manager is restarted.
type Manager struct {
	opts       Options
	log        *slog.Logger
	supervisor *suture.Supervisor

	mu      sync.Mutex // guards the fields below
	readers map[string]*runningReader
	nodes   map[string]Peer // as last seen
	paused  bool            // no reader runs
	started time.Time       // when the first nodes were listed
}

// runningReader is a reader, and what is needed to stop it.
type runningReader struct {
	reader *ingest.Reader
	token  suture.ServiceToken
}

const (
	dialTimeout = 5 * time.Second
	// aheadBudget is the total number of messages to prefetch across all streams. A message takes up to 90 kB.
	aheadBudget = 512
	// Each stream gets its share of the budget, within these limits.
	minAhead = 8
	maxAhead = 128
)

// NewManager returns a manager with a reader for this node's own stream. [Manager.Serve] adds the readers for other nodes' streams.
func NewManager(o Options) *Manager {
	if o.Peers == nil {
		o.Peers = List{{ID: o.Self, Analytics: o.Store != nil, Alive: true}}
	}

	m := &Manager{
		opts:       o,
		log:        o.Logger.With("component", "peers"),
		supervisor: suture.New("streams", suture.Spec{FailureBackoff: time.Second}), // inherits the parent's event hook
		readers:    map[string]*runningReader{},
		nodes:      map[string]Peer{},
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if o.Store != nil {
		o.Owner.AddReader(o.Self)
		m.startReader(o.Self)
	}
	return m
}

// Services returns the services to run.
func (m *Manager) Services() []suture.Service { return []suture.Service{m.supervisor, m} }

func (m *Manager) String() string { return "peers" }

// Serve adds and removes readers as nodes join and leave, until ctx ends.
func (m *Manager) Serve(ctx context.Context) error {
	for {
		m.reconcile()

		pause := pollInterval
		if m.starting() {
			pause = 2 * waitInterval // poll faster, because queries wait until the readers have started
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// reconcile starts and stops readers, and tells the spool which nodes read it.
func (m *Manager) reconcile() {
	if m.opts.Fault != nil {
		m.opts.Fault("reconcile")
	}

	var ended []suture.ServiceToken
	m.mu.Lock()
	for _, p := range m.opts.Peers.Nodes() {
		if len(m.nodes) == 0 {
			m.started = time.Now()
		}
		before := m.nodes[p.ID]
		m.nodes[p.ID] = p
		m.registerReader(p)
		if m.opts.Store == nil || m.paused {
			continue
		}

		r := m.readers[p.ID]
		hasAddress := m.opts.Shared || p.NATSAddress != ""
		moved := p.NATSAddress != before.NATSAddress
		returned := p.Alive && !before.Alive
		switch {
		case !p.readable() && p.ID != m.opts.Self:
			if r != nil {
				ended = append(ended, r.token)
				delete(m.readers, p.ID)
				m.log.Info("stopped reading a node's events", "peer", p.ID, "left", p.Left, "removed", p.Removed)
			}
		case r == nil && hasAddress:
			m.startReader(p.ID)
			m.log.Info("reading a node's events", "peer", p.ID)
		case r != nil && (moved || returned):
			r.reader.Wake()
		}
	}
	m.mu.Unlock()

	for _, token := range ended {
		if err := m.supervisor.Remove(token); err != nil {
			m.log.Warn("cannot stop reading a node's events", "err", err)
		}
	}
}

// stopTime is how long a reader may take to stop.
const stopTime = 10 * time.Second

// Pause stops all readers and the writer, and returns when nothing is being written. When
// resume is called, they continue from the positions stored at that time.
func (m *Manager) Pause(ctx context.Context) (resume func(), err error) {
	m.mu.Lock()
	if m.paused {
		m.mu.Unlock()
		return nil, errors.New("the readers have already stopped")
	}
	m.paused = true
	tokens := make([]suture.ServiceToken, 0, len(m.readers))
	for _, r := range m.readers {
		tokens = append(tokens, r.token)
	}
	m.mu.Unlock()

	for _, token := range tokens {
		if rerr := m.supervisor.RemoveAndWait(token, stopTime); rerr != nil {
			err = fmt.Errorf("stop a reader: %w", rerr)
		}
	}

	release := m.opts.Store.Hold()
	resume = func() {
		release()
		m.mu.Lock()
		defer m.mu.Unlock()
		m.paused = false
		for node := range m.readers {
			m.startReader(node)
		}
	}

	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		resume()
		return nil, err
	}
	return resume, nil
}

// registerReader tells this node's spool whether a node reads it. The spool keeps messages for its readers, so a node
// that is merely down stays registered. The caller holds mu.
func (m *Manager) registerReader(p Peer) {
	switch {
	case p.ID == m.opts.Self:
		if m.opts.Store == nil {
			m.opts.Owner.RemoveReader(p.ID)
		}
	case p.gone():
		m.opts.Owner.RemoveReader(p.ID)
		if p.Removed {
			m.opts.Owner.Disconnect(p.ID)
		}
	case p.Analytics:
		m.opts.Owner.AddReader(p.ID)
	case p.Alive:
		m.opts.Owner.RemoveReader(p.ID)
	}
}

// startReader starts a reader of a node's stream. The caller holds mu.
func (m *Manager) startReader(node string) {
	share := aheadBudget / (len(m.readers) + 1)
	o := ingest.Options{
		Node:      node,
		Stream:    spool.StreamName(node),
		Reader:    m.opts.Self,
		Retention: m.reportedRetention,
		Connect:   func() (*nats.Conn, error) { return m.connect(node) },
		Writer:    m.opts.Store,
		Feed:      m.opts.Feed,
		Ahead:     max(minAhead, min(maxAhead, share)),
		Logger:    m.opts.Logger,
		Metrics:   m.opts.Metrics,
		Fault:     m.opts.Fault,
	}
	if node != m.opts.Self {
		o.Logger = o.Logger.With("peer", node)
	}
	if m.opts.Gaps != nil {
		o.Gap = m.opts.Gaps.Add
	}

	r := ingest.New(o)
	token := m.supervisor.Add(r)
	m.readers[node] = &runningReader{reader: r, token: token}
}

// connect opens a connection to the current address of a node's stream.
func (m *Manager) connect(node string) (*nats.Conn, error) {
	if node == m.opts.Self || m.opts.Shared {
		return m.opts.Owner.Connect("ingest " + m.opts.Self)
	}

	listed, _ := findPeer(m.opts.Peers.Nodes(), node)
	m.mu.Lock()
	address := cmp.Or(listed.NATSAddress, m.nodes[node].NATSAddress)
	m.mu.Unlock()
	if address == "" || m.opts.TLS == nil {
		return nil, fmt.Errorf("%w: %s", ErrNoAddress, node)
	}

	return nats.Connect("tls://"+address,
		nats.TLSHandshakeFirst(),
		nats.Secure(m.opts.TLS(node)),
		nats.NoReconnect(),
		nats.Timeout(dialTimeout),
		nats.Name("ingest "+m.opts.Self),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			m.log.Debug("nats connection", "peer", node, "err", err)
		}))
}

// Streams returns the read position of each stream, this node's own first.
func (m *Manager) Streams() []status.Stream {
	m.mu.Lock()
	defer m.mu.Unlock()

	list := make([]status.Stream, 0, len(m.readers))
	for _, r := range m.readers {
		list = append(list, r.reader.Status())
	}

	slices.SortFunc(list, func(a, b status.Stream) int {
		if a.Node == m.opts.Self {
			return -1
		} else if b.Node == m.opts.Self {
			return 1
		}
		return strings.Compare(a.Node, b.Node)
	})
	return list
}

func (m *Manager) streamInfo(ctx context.Context, node string) (*jetstream.StreamInfo, error) {
	conn, err := m.connect(node)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	js, err := jetstream.New(conn)
	if err != nil {
		return nil, err
	}
	stream, err := js.Stream(ctx, spool.StreamName(node))
	if err != nil {
		return nil, err
	}
	return stream.CachedInfo(), nil
}
