// Package membership maintains the list of nodes in the cluster. It is a gossip group (SWIM, by
// hashicorp/memberlist), encrypted with the cluster's key, in which each node announces its
// metadata, sees others join, fail and leave, and forwards small messages.
//
// It doesn't verify identities: anyone with the cluster's key can participate. The catalog and
// the join request decide which nodes belong to the cluster; [Options.Refuse] applies that
// decision. Package replication interprets broadcasts and the announced [Head].
//
// # How data is sent
//
//   - Metadata ([Meta], at most 512 bytes) is in memberlist's alive messages. Changes are
//     gossiped immediately, except that a new catalog version alone waits for seconds, so that
//     a commit doesn't cause a message about each node.
//   - The version and digest of each node's catalog ([Head]) are in every probe response and
//     every state sync (memberlist's push/pull). Each node hears from about one peer per
//     second, without additional messages.
//   - Broadcasts ([Membership.Broadcast]) share packets of at most 1,400 bytes with
//     memberlist's own. memberlist delivers them only to nodes that the sender reaches;
//     receivers forward them. A broadcast may arrive twice, late, in a
//     different order, or never. Package replication's anti-entropy replaces lost ones.
//   - Observations about another node (suspect, dead, left) are separate broadcasts, because
//     memberlist reports neither suspicion nor the observer.
//
// # Missing members
//
// memberlist stops gossiping to dead nodes after half a minute, so the two halves of a
// partition would not find each other again. So each node keeps trying dead nodes for a day,
// with a ping and, if that is answered, two state syncs: in the first, both learn that they
// were considered dead and refute it; in the second, each learns that the other did. Gossip
// does the rest. In a small cluster, a node tries once a second.
//
// A node that returns at another address is accepted immediately if it had left, or else when
// the others have marked its old address as dead; it retries until then. While both addresses
// respond, the older one is kept, because the other is a copy of a data directory.
//
// # Trust
//
// Packets from outside the cluster are rejected by their first bytes, the label and AES-GCM.
// Anyone with the key can send any claims about members and read the list, but can't sign
// catalog commands or use the mTLS port. memberlist panics on some encrypted messages that no
// correct node sends; these are filtered (see guard.go).
//
// # One port
//
// The network transport serves UDP and TCP on one port. A TCP connection that starts with 0x16,
// a TLS handshake record (RFC 8446, section 5.1), is passed to [Options.OnStream], so that a
// gossip address can be used as a seed. One that starts with memberlist's label header is
// gossip. All others are closed, counted, and logged at most once a minute.
package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/loglimit"
	"github.com/tallygate/tallygate/cluster/lib/waitlock"
)

// ErrClosed is returned after Close.
var ErrClosed = errors.New("membership is closed")

// MaxPendingEvents is how far the receiver of events may fall behind.
const MaxPendingEvents = 4096

// Timings for a cluster over several regions with round trips up to 300 ms.
const (
	gossipInterval = 100 * time.Millisecond // between two rounds of gossip
	gossipNodes    = 4                      // peers in each round
	probeInterval  = time.Second            // between two probes, of one peer each
	probeTimeout   = 500 * time.Millisecond // for a direct response to a probe
	syncInterval   = 15 * time.Second       // between two state syncs with a random peer

	// A suspect can refute the suspicion for suspicionMult × log10(nodes) (at least 1) ×
	// probeInterval if others confirm it, and suspicionMaxMult times longer if none does.
	suspicionMult    = 4
	suspicionMaxMult = 6

	deadGossip    = 30 * time.Second       // how long gossip is still sent to dead nodes
	reclaim       = time.Second            // how long a node must be dead before it may return at another address
	remember      = 24 * time.Hour         // how long dead and left members are listed and retried
	streamTimeout = 5 * time.Second        // for a whole state sync
	dialTimeout   = 2 * time.Second        // for its connection
	metaGap       = 200 * time.Millisecond // minimum time between two announcements of metadata
	headGap       = 5 * time.Second        // the same if only the catalog version changed
	leaveTimeout  = 3 * time.Second        // for each of the two steps of leaving
)

// Membership is this node's participation in the gossip group. All methods are safe for
// concurrent use.
//
// Locks: memberlist holds its own lock when it calls the delegate, which takes mu. So
// memberlist must never be called with mu held.
type Membership struct {
	opts    Options
	logs    *loglimit.Logger
	metrics *metrics
	gate    *closableTransport
	ring    *memberlist.Keyring
	list    *memberlist.Memberlist
	address netip.AddrPort

	outbox *outbox
	inbox  *mailbox[Message]
	events *mailbox[Event]

	present atomic.Int32 // members that memberlist considers alive or suspect, including this one
	moved   atomic.Bool  // a peer knows this node at an old address

	ctx         context.Context // of the background work
	cancel      context.CancelFunc
	wg          sync.WaitGroup
	metaChanged chan struct{}

	keyMu    sync.Mutex     // one change of keys at a time
	updating waitlock.Mutex // one call of memberlist's UpdateNode at a time

	mu       sync.Mutex // guards the fields below
	closed   bool
	leaving  bool
	meta     Meta
	encoded  []byte // the encoding of meta
	urgent   bool   // announce meta immediately: more than the catalog's state has changed
	table    map[string]*record
	names    map[string]string      // IDs of the present members by name
	heads    map[string]Head        // for OnHead: the latest of each node
	handlers map[byte]func(Message) // by kind
	seeds    map[string]*seed       // seeds that have not responded yet
	syncs    []time.Time            // when to sync once more after a join
}

// New opens the sockets and starts to gossip. Call Join to contact other nodes, and Close at the end.
func New(opts Options) (*Membership, error) {
	opts = opts.withDefaults()
	if err := opts.check(); err != nil {
		return nil, fmt.Errorf("membership: %w", err)
	}
	encoded, err := opts.Meta.encode()
	if err != nil {
		return nil, err
	}

	m := &Membership{
		opts:        opts,
		logs:        loglimit.New(opts.Logger, 1),
		metaChanged: make(chan struct{}, 1),
		meta:        opts.Meta.clone(),
		encoded:     encoded,
		inbox:       newMailbox(maxInbox, maxInboxBytes, Message.size),
		events:      newMailbox[Event](MaxPendingEvents, 0, nil),
		table:       make(map[string]*record),
		names:       make(map[string]string),
		heads:       make(map[string]Head),
		handlers:    make(map[byte]func(Message)),
		seeds:       make(map[string]*seed),
	}
	m.outbox = newOutbox(opts.ClusterLabel, func() int { return int(m.present.Load()) })
	m.metrics = newMetrics(m)

	m.ring, err = newRing(opts.Key.Gossip())
	if err != nil {
		return nil, err
	}

	transport := opts.Transport
	if transport == nil {
		transport, err = newSockets(opts, m.rejected)
		if err != nil {
			return nil, err
		}
	}
	m.gate = &closableTransport{Transport: transport}

	ip, port, err := transport.FinalAdvertiseAddr("", 0)
	if err == nil {
		addr, _ := netip.AddrFromSlice(ip)
		m.address = netip.AddrPortFrom(addr.Unmap(), uint16(port))
		m.ctx, m.cancel = context.WithCancel(context.Background())
		m.list, err = memberlist.Create(m.config(port))
	}
	if err == nil {
		err = m.metrics.Register(m.opts.Registerer)
	}
	if err != nil {
		m.gate.Shutdown() //nolint:errcheck // the first error is returned
		if m.list != nil {
			m.list.Shutdown() //nolint:errcheck // the first error is returned
		}
		return nil, fmt.Errorf("start gossip: %w", err)
	}

	m.wg.Go(func() { m.inbox.run(m.ctx, m.handleMessage) })
	m.wg.Go(m.callBack)
	m.wg.Go(m.announce)
	m.wg.Go(m.rejoin)
	return m, nil
}

// config returns the configuration of memberlist.
func (m *Membership) config(port int) *memberlist.Config {
	d := delegate{m}
	c := memberlist.DefaultLANConfig()
	c.Name = m.opts.NodeID
	c.BindPort, c.AdvertisePort = port, port
	c.Transport = m.gate
	c.Keyring = m.ring
	c.Label = m.opts.ClusterLabel
	c.Delegate, c.Events, c.Alive, c.Conflict, c.Merge, c.Ping = d, d, d, d, d, d
	c.Logger = log.New(logWriter{m}, "", 0)

	c.GossipInterval = gossipInterval
	c.GossipNodes = gossipNodes
	c.RetransmitMult = retransmit

	c.ProbeInterval = probeInterval
	c.ProbeTimeout = probeTimeout
	c.IndirectChecks = 3
	c.SuspicionMult = suspicionMult
	c.SuspicionMaxTimeoutMult = suspicionMaxMult

	c.PushPullInterval = syncInterval
	c.TCPTimeout = streamTimeout
	c.GossipToTheDeadTime = deadGossip
	c.DeadNodeReclaimTime = reclaim

	c.UDPBufferSize = packetBytes
	c.HandoffQueueDepth = 4096
	// Deltas are signed and small; LZW costs more time than the bytes that it saves.
	c.EnableCompression = false
	return c
}

// newRing checks the keys.
func newRing(primary []byte, all [][]byte) (*memberlist.Keyring, error) {
	ring, err := memberlist.NewKeyring(all, primary)
	if err != nil {
		return nil, fmt.Errorf("gossip key: %w", err)
	}
	if len(primary) != 32 {
		return nil, fmt.Errorf("gossip key: must have 32 bytes (AES-256), but has %d", len(primary))
	}
	return ring, nil
}

// SetKeys replaces the gossip keys, as in m.SetKeys(key.Gossip()). A rotation loses no packet if
// every member first gets both keys, then the new one as primary, and then only the new one.
func (m *Membership) SetKeys(primary []byte, all [][]byte) error {
	m.keyMu.Lock()
	defer m.keyMu.Unlock()
	if _, err := newRing(primary, all); err != nil {
		return err
	}

	keep := append([][]byte{primary}, all...)
	for _, key := range keep {
		if err := m.ring.AddKey(slices.Clone(key)); err != nil {
			return fmt.Errorf("gossip key: %w", err)
		}
	}
	if err := m.ring.UseKey(primary); err != nil {
		return fmt.Errorf("gossip key: %w", err)
	}

	// Remove keys starting from the end. memberlist shifts the keys that follow a removed key, in a slice that
	// receivers may be reading.
	keys := slices.Clone(m.ring.GetKeys())
	for _, key := range slices.Backward(keys) {
		kept := slices.ContainsFunc(keep, func(k []byte) bool { return string(k) == string(key) })
		if !kept {
			if err := m.ring.RemoveKey(key); err != nil {
				return fmt.Errorf("gossip key: %w", err)
			}
		}
	}
	return nil
}

// Address returns the address that this node announces.
func (m *Membership) Address() netip.AddrPort { return m.address }

// Leave announces that this node leaves, and waits until that was sent, for a few seconds at
// most or until ctx ends. Call Close afterwards; to return, create a new Membership.
func (m *Membership) Leave(ctx context.Context) error {
	m.mu.Lock()
	closed := m.closed
	m.leaving = true
	m.mu.Unlock()
	if closed {
		return ErrClosed
	}

	done := make(chan error, 1)
	left := func() {
		// memberlist doesn't tell others whether a node left or died, so announce it in the
		// metadata first.
		if err := m.SetMeta(func(meta *Meta) { meta.Flags |= FlagLeaving }); err != nil {
			m.logs.Warn("leave", "cannot announce that this node is leaving; others will mark it as dead", "err", err)
		}
		m.update(leaveTimeout)
		done <- m.list.Leave(leaveTimeout)
	}
	if !m.spawn(left) {
		return ErrClosed
	}

	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("leave the gossip: %w", err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("leave the gossip: %w", ctx.Err())
	}
}

// Close stops the gossip and closes the sockets. Without Leave, the other nodes mark this one as
// dead.
func (m *Membership) Close() error {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return nil
	}
	m.closed = true
	m.mu.Unlock()

	m.cancel()
	m.gate.dialed.closeAll()
	m.wg.Wait() // a leave may still be in progress, and memberlist panics if that outlasts the shutdown
	err := m.list.Shutdown()
	m.metrics.Unregister()
	return err
}

// spawn runs f in a goroutine that Close waits for. It returns false if Close was called.
func (m *Membership) spawn(f func()) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.wg.Go(f)
	return true
}

// rejected counts and logs an invalid packet or connection.
func (m *Membership) rejected(reason string) {
	m.metrics.rejected.WithLabelValues(reason).Inc()
	switch reason {
	case reasonOtherCluster:
		m.logs.Warn(lineOtherLabel, "received gossip of another cluster; check the --join addresses of its nodes")
		if m.opts.OnOtherCluster != nil {
			m.opts.OnOtherCluster()
		}
	case reasonOverload:
		m.logs.Warn(reason, "this node can't keep up with gossip and drops some messages")
	case reasonGarbage:
		m.logs.Warn(reason, "received invalid packets on the gossip port; check that only nodes of the cluster can reach it")
	}
}

// callBack calls Options.Events and Options.OnHead.
func (m *Membership) callBack() {
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-m.events.woken:
		}

		for _, e := range m.events.takeAll() {
			m.opts.Events(e)
		}

		m.mu.Lock()
		heads := m.heads
		m.heads = make(map[string]Head)
		m.mu.Unlock()
		for id, h := range heads {
			m.opts.OnHead(id, h)
		}
	}
}

// DefaultPort is the gossip port of seeds without a port.
const DefaultPort = 7946

// maxIDBytes limits the length of a node's ID.
const maxIDBytes = 128

// GossipKey is implemented by keys.Key.
type GossipKey interface {
	// Gossip returns the AES-256 key that encrypts packets (primary), and all keys that decrypt
	// them, which may include the primary.
	Gossip() (primary []byte, all [][]byte)
}

// Options configure a Membership. Events and OnHead are called on one goroutine, one after the
// other. Refuse, Head and OnStream are called concurrently, and must be fast.
type Options struct {
	NodeID string // memberlist's name of the node; required
	Name   string // for people; overrides Meta.Name if set

	// Bind is the host:port of the UDP and TCP sockets. The port may be 0, and the host may be
	// empty for all addresses.
	Bind string
	// Advertise is the address where other nodes reach this one. Default: the bound address, which
	// must then be a specific one.
	Advertise netip.Addr

	Key GossipKey // required

	// ClusterLabel is the cluster's ID. It precedes each packet unencrypted, so that packets of
	// another cluster can be distinguished from a wrong key. Required, at most 255 bytes.
	ClusterLabel string

	Meta Meta // of this node, at the start; ID is set from NodeID

	// Listen opens the port at Bind. Nil: [ListenOnSockets].
	Listen func(*memberlist.NetTransportConfig) (Port, error)

	// Transport replaces the port and its filter in simulations of gossip, see package simnet. Bind is ignored then.
	Transport memberlist.Transport

	// OnStream receives connections to the gossip port that start with a TLS handshake, with no
	// data consumed. It owns the connection and may keep it. If nil, they are closed.
	OnStream func(net.Conn)

	// OnOtherCluster is called when a packet or connection of another cluster arrives, which
	// anyone can forge. It must be fast, and may be nil.
	OnOtherCluster func()

	// OnOtherKey is called when gossip of this cluster can't be decrypted, which anyone can cause. It must be
	// fast, and may be nil.
	OnOtherKey func()

	// Events receives changes of members, one at a time, on a separate goroutine. If it is more
	// than [MaxPendingEvents] behind, events are dropped and counted; Members is always
	// correct. It may be nil.
	Events func(Event)

	// Refuse returns an error to exclude a node from this node's members, because it was
	// removed or has impossible metadata. The error is logged once a minute for each node. It
	// is called under memberlist's lock, so it must not block or call this package. It may be
	// nil.
	Refuse func(Meta) error

	// Head returns the catalog state that this node announces. It is called often. If Head is nil, the state is taken from Meta.
	Head func() Head

	// OnHead receives the catalog state that a peer announced in a probe response or a state sync, on the goroutine of Events. If
	// OnHead is nil, that state is only visible in Members.
	OnHead func(from string, head Head)

	Logger     *slog.Logger          // nil: discards
	Registerer prometheus.Registerer // nil: no metrics
}

func (o Options) withDefaults() Options {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Logger = o.Logger.With("component", "membership")
	o.Meta.ID = o.NodeID
	o.Meta.Name = cmp.Or(o.Name, o.Meta.Name)
	if o.Listen == nil {
		o.Listen = ListenOnSockets
	}
	if o.Head == nil {
		o.Head = o.Meta.Head
	}
	return o
}

func (o Options) check() error {
	var errs []error
	if n := len(o.NodeID); n == 0 || n > maxIDBytes {
		errs = append(errs, fmt.Errorf("the node ID must have 1 to %d bytes, but has %d", maxIDBytes, n))
	}
	if o.Key == nil {
		errs = append(errs, errors.New("the cluster key is required"))
	}
	if n := len(o.ClusterLabel); n == 0 || n > memberlist.LabelMaxSize {
		errs = append(errs, fmt.Errorf("the cluster ID must have 1 to %d bytes, but has %d", memberlist.LabelMaxSize, n))
	}
	if _, err := o.Meta.encode(); err != nil {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
