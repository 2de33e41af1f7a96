package membership_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/membership/simnet"
)

// key is a list of cluster keys that starts with the primary one.
type key [][]byte

func (k key) Gossip() ([]byte, [][]byte) { return k[0], k }

func secret(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }

// node is a Membership that records its events.
type node struct {
	*membership.Membership
	id  string
	log *logBuffer

	mu     sync.Mutex
	events []membership.Event
	heads  map[string]membership.Head
}

// eventsAbout returns the kinds of the events that the node has seen about a member.
func (n *node) eventsAbout(id string) []membership.EventKind {
	n.mu.Lock()
	defer n.mu.Unlock()
	var kinds []membership.EventKind
	for _, e := range n.events {
		if e.Member.ID == id {
			kinds = append(kinds, e.Kind)
		}
	}
	return kinds
}

func (n *node) sawEvent(kind membership.EventKind, id string) bool {
	return slices.Contains(n.eventsAbout(id), kind)
}

func (n *node) headOf(id string) membership.Head {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.heads[id]
}

// states returns the state of each member by ID.
func (n *node) states() map[string]membership.State {
	out := make(map[string]membership.State)
	for _, m := range n.Members() {
		out[m.ID] = m.State
	}
	return out
}

// logBuffer collects log output. It is safe for concurrent use.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), text)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// start returns a node that is closed when the test ends.
func start(t *testing.T, id string, change func(*membership.Options)) *node {
	t.Helper()
	n, err := tryStart(id, change)
	require.NoError(t, err)
	t.Cleanup(func() { n.Close() })
	return n
}

func tryStart(id string, change func(*membership.Options)) (*node, error) {
	n := &node{id: id, log: &logBuffer{}, heads: make(map[string]membership.Head)}
	opts := membership.Options{
		NodeID: id, Name: "name-" + id, Bind: "127.0.0.1:0",
		Key: key{secret(1)}, ClusterLabel: "cluster-a",
		Meta:   membership.Meta{Region: "north", Version: "1.0.0", Formats: [2]int{1, 2}},
		Logger: slog.New(slog.NewTextHandler(n.log, nil)),
		Events: func(e membership.Event) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.events = append(n.events, e)
		},
		OnHead: func(from string, h membership.Head) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.heads[from] = h
		},
	}
	if change != nil {
		change(&opts)
	}
	var err error
	n.Membership, err = membership.New(opts)
	return n, err
}

// on returns an option that connects the node to a simulated network.
func on(network *simnet.Network) func(*membership.Options) {
	return func(o *membership.Options) { o.Transport = network.Transport() }
}

// newGroup starts nodes on a network. All join through the first one.
func newGroup(t *testing.T, network *simnet.Network, size int) []*node {
	t.Helper()
	nodes := make([]*node, size)
	for i := range nodes {
		nodes[i] = start(t, fmt.Sprintf("node-%d", i), on(network))
	}
	joinAll(t, nodes)
	return nodes
}

func joinAll(t *testing.T, nodes []*node) {
	t.Helper()
	var wg sync.WaitGroup
	for _, n := range nodes[1:] {
		wg.Go(func() {
			_, err := n.Join(t.Context(), []string{nodes[0].Address().String()})
			assert.NoError(t, err)
		})
	}
	wg.Wait()
}

// allKnow reports whether each node sees all nodes as alive, and no others.
func allKnow(nodes []*node) bool {
	for _, n := range nodes {
		alive := 0
		for _, s := range n.states() {
			if s == membership.StateAlive {
				alive++
			} else if s.Present() {
				return false
			}
		}
		if alive != len(nodes) {
			return false
		}
	}
	return true
}

// awaitAllKnown waits until all nodes know each other, and returns how long that took.
func awaitAllKnown(t *testing.T, within time.Duration, nodes []*node) time.Duration {
	t.Helper()
	return testwait.Within(t, within, "all nodes to know each other", func() bool { return allKnow(nodes) })
}

func addrs(nodes []*node) []netip.Addr {
	out := make([]netip.Addr, len(nodes))
	for i, n := range nodes {
		out[i] = n.Address().Addr()
	}
	return out
}

// metricValue returns the value of a counter or gauge that has one label.
func metricValue(t *testing.T, registry *prometheus.Registry, name, label string) float64 {
	t.Helper()
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && len(m.GetLabel()) == 1 && m.GetLabel()[0].GetValue() == label {
				return m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	t.Fatalf("no metric %s for %s", name, label)
	return 0
}
