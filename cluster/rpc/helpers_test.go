package rpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cluster contains the keys of a cluster, and the nodes that were removed from it.
type cluster struct {
	*keystest.Cluster

	mu      sync.Mutex
	removed map[string]bool
}

func newCluster(tb testing.TB) *cluster {
	tb.Helper()
	return &cluster{Cluster: keystest.New(tb), removed: make(map[string]bool)}
}

func (c *cluster) remove(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removed[id] = true
}

var errRemoved = errors.New("node was removed from the cluster")

func (c *cluster) allowed(peer keys.NodeIdentity) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.removed[peer.ID] {
		return errRemoved
	}
	return nil
}

// joiner returns the keyring of a node that has no certificate yet.
func (c *cluster) joiner(tb testing.TB, id string) *keys.Keyring {
	tb.Helper()
	r, err := keys.OpenKeyring(tb.TempDir(), id, c.Key, nil)
	require.NoError(tb, err)
	return r
}

// node is a member with a server and a client.
type node struct {
	id      string
	ring    *keys.Keyring
	mux     *Mux
	client  *Client
	address string
	log     *syncBuffer
	metrics *prometheus.Registry
}

func (n *node) peer() Peer { return Peer{ID: n.id, Address: n.address} }

func (c *cluster) node(tb testing.TB, id string, voter bool) *node {
	tb.Helper()
	n := &node{id: id, ring: c.Ring(tb, id, voter), log: new(syncBuffer), metrics: prometheus.NewRegistry()}
	logger := slog.New(slog.NewTextHandler(n.log, nil))
	n.mux = NewMux(MuxOptions{Keyring: n.ring, Allowed: c.allowed, Logger: logger, Registerer: n.metrics})
	n.client = NewClient(ClientOptions{Keyring: n.ring, Allowed: c.allowed, Logger: logger, Registerer: n.metrics})
	n.address = serve(tb, n.mux)
	tb.Cleanup(func() {
		n.client.Close()
		assert.NoError(tb, n.mux.Close())
	})
	return n
}

// serve serves mux on a free port until the test ends.
func serve(tb testing.TB, mux *Mux) (address string) {
	tb.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(tb, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- mux.Serve(ctx, ln) }()
	tb.Cleanup(func() {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) && !errors.Is(err, ErrClosed) {
			tb.Errorf("Serve returned %v", err)
		}
	})
	return ln.Addr().String()
}

// slowRelay forwards connections to a node at a limited rate until the test ends.
func slowRelay(tb testing.TB, n *node, megabits int) (address string) {
	tb.Helper()
	rate := float64(megabits) * 1e6 / 8 // bytes a second
	part := int(rate / 20)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(tb, err)
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	tb.Cleanup(func() {
		cancel()
		listener.Close()
		work.Wait()
	})
	relay := func(to, from net.Conn) {
		defer to.Close()
		defer context.AfterFunc(ctx, func() { from.Close() })()
		from.(*net.TCPConn).SetReadBuffer(4 * part) // a small buffer makes the sender wait
		for buf := make([]byte, part); ; {
			n, err := from.Read(buf)
			if err == nil {
				_, err = to.Write(buf[:n])
			}
			if err != nil {
				return
			}
			time.Sleep(time.Duration(float64(n) / rate * float64(time.Second)))
		}
	}
	work.Go(func() {
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", n.address)
			if err != nil {
				in.Close()
				continue
			}
			work.Go(func() { relay(out, in) })
			work.Go(func() { relay(in, out) })
		}
	})
	return listener.Addr().String()
}

// value returns the value of a counter or gauge. labels are pairs of a name and a value.
func (n *node) value(tb testing.TB, name string, labels ...string) float64 {
	tb.Helper()
	families, err := n.metrics.Gather()
	require.NoError(tb, err)
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			if hasLabels(m, labels) {
				return m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
	}
	return 0
}

func hasLabels(m *dto.Metric, labels []string) bool {
	for i := 0; i+1 < len(labels); i += 2 {
		found := false
		for _, l := range m.GetLabel() {
			found = found || l.GetName() == labels[i] && l.GetValue() == labels[i+1]
		}
		if !found {
			return false
		}
	}
	return true
}

// handshakes returns the number of handshakes with an outcome. A successful one is counted when its
// connection is passed on. By then, the first call may already have returned, so wait for it.
func (n *node) handshakes(tb testing.TB, outcome string) float64 {
	tb.Helper()
	count := func() float64 { return n.value(tb, "tallygate_rpc_handshakes_total", "outcome", outcome) }
	if outcome == outcomeOK {
		testwait.Until(tb, "a successful handshake to be counted", func() bool { return count() > 0 })
	}
	return count()
}

// syncBuffer is a buffer for log output that is safe for concurrent use.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

func (s *syncBuffer) count(part string) int { return strings.Count(s.String(), part) }

// Request and response of echo.
type (
	echoRequest struct {
		Text string `json:"text"`
		N    int    `json:"n"`
	}
	echoResponse struct {
		Text string `json:"text"`
		From string `json:"from"`
	}
)

// echo returns the request and the ID of the caller.
func echo(ctx context.Context, in echoRequest) (echoResponse, error) {
	return echoResponse{Text: fmt.Sprintf("%s %d", in.Text, in.N), From: PeerFrom(ctx).ID}, nil
}

func tcp(address string) net.Addr {
	a, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		panic(err)
	}
	return a
}
