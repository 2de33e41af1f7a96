package membership_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/membership"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestNodesDiscoverEachOtherThroughOneSeed(t *testing.T) {
	nodes := make([]*node, 5)
	for i := range nodes {
		nodes[i] = start(t, fmt.Sprintf("node-%d", i), nil)
	}
	joinAll(t, nodes)
	awaitAllKnown(t, 2*time.Minute, nodes)

	for _, n := range nodes {
		for _, m := range n.Members() {
			assert.Equal(t, m.ID == n.id, m.Self, "whether %s takes %s for itself", n.id, m.ID)
			assert.Equal(t, "name-"+m.ID, m.Name, "name of %s as seen by %s", m.ID, n.id)
			assert.Equal(t, "north", m.Region, "region of %s as seen by %s", m.ID, n.id)
			assert.Equal(t, [2]int{1, 2}, m.Formats, "formats of %s as seen by %s", m.ID, n.id)
		}
	}
}

func TestJoinResolvesHostnames(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)

	n, err := b.Join(t.Context(), []string{fmt.Sprintf("localhost:%d", a.Address().Port())})
	require.NoError(t, err)
	require.Equal(t, 1, n, "joined nodes")

	awaitAllKnown(t, 2*time.Minute, []*node{a, b})
}

func TestJoinReportsInvalidSeeds(t *testing.T) {
	a := start(t, "a", nil)
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	closed.Close()
	for _, c := range []struct {
		name, seed string
		want       error
	}{
		{"this node", a.Address().String(), membership.ErrOwnAddress},
		{"closed port", closed.Addr().String(), nil},
		{"invalid port", "localhost:none", nil},
		{"no host", ":7946", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			n, err := a.Join(t.Context(), []string{c.seed})
			assert.Zero(t, n, "joined nodes")
			assert.Error(t, err)
			if c.want != nil {
				assert.ErrorIs(t, err, c.want)
			}

			t.Log(err)
		})
	}
}

func TestWrongKeyAndOtherClusterAreDistinguished(t *testing.T) {
	registry := prometheus.NewRegistry()
	var otherKey, otherCluster atomic.Bool
	a := start(t, "a", func(o *membership.Options) {
		o.Registerer, o.OnOtherKey, o.OnOtherCluster = registry, func() { otherKey.Store(true) }, func() { otherCluster.Store(true) }
	})
	wrong := start(t, "b", func(o *membership.Options) { o.Key = key{secret(2)} })
	other := start(t, "c", func(o *membership.Options) { o.ClusterLabel = "cluster-b" })
	for range 3 {
		if _, err := wrong.Join(t.Context(), []string{a.Address().String()}); !errors.Is(err, membership.ErrKey) && !errors.Is(err, membership.ErrHungUp) {
			t.Errorf("wrong key: %v", err)
		}
		if _, err := other.Join(t.Context(), []string{a.Address().String()}); !errors.Is(err, membership.ErrHungUp) {
			t.Errorf("other cluster: %v", err)
		}
	}
	testwait.Until(t, "one log message for each, and counts of all", func() bool {
		return otherKey.Load() && otherCluster.Load() && a.log.count("have the same cluster key") == 1 && a.log.count("received gossip of another cluster") == 1 &&
			metricValue(t, registry, "tallygate_membership_rejected_total", "other cluster") >= 3
	})
	if n := len(a.Members()); n != 1 {
		t.Errorf("%d members, want 1", n)
	}
	if n := metricValue(t, registry, "tallygate_membership_members", "alive"); n != 1 {
		t.Errorf("the metric counts %v members, want 1", n)
	}
}

func TestTLSConnectionsArePassedToOnStream(t *testing.T) {
	conns := make(chan net.Conn, 1)
	a := start(t, "a", func(o *membership.Options) { o.OnStream = func(c net.Conn) { conns <- c } })
	go func() {
		c, err := net.Dial("tcp", a.Address().String())
		if err == nil {
			tls.Client(c, &tls.Config{InsecureSkipVerify: true}).Handshake() // no data is sent
			c.Close()
		}
	}()
	c := <-conns
	defer c.Close()

	hello := make([]byte, 6)
	_, err := io.ReadFull(c, hello)
	require.NoError(t, err)
	assert.EqualValues(t, 0x16, hello[0], "%x must start a TLS handshake record", hello)
	assert.EqualValues(t, 1, hello[5], "%x must start a ClientHello", hello)
}

func TestGarbageIsCountedAndLoggedOnce(t *testing.T) {
	registry := prometheus.NewRegistry()
	a := start(t, "a", func(o *membership.Options) { o.Registerer = registry })
	b := start(t, "b", nil)
	joinAll(t, []*node{a, b})
	awaitAllKnown(t, 2*time.Minute, []*node{a, b})
	udp, err := net.Dial("udp", a.Address().String())
	require.NoError(t, err)
	defer udp.Close()
	label := append([]byte{244, 9}, "cluster-a"...)
	var replied atomic.Int64
	for i := range 300 {
		for _, b := range [][]byte{{byte(i)}, {}, []byte("GET / HTTP/1.1\r\n\r\n"), {244}, {244, 200, 1}, append(label[:11:11], byte(i)), append(label[:11:11], make([]byte, i)...)} {
			udp.Write(b)
			if i%10 != 0 || len(b) == 0 || b[0] == 0x16 {
				continue
			}
			c, err := net.Dial("tcp", a.Address().String())
			require.NoError(t, err)
			c.Write(b)
			c.(*net.TCPConn).CloseWrite()
			n, _ := io.Copy(io.Discard, c)
			if b[0] != 244 {
				replied.Add(n)
			}
			c.Close()
		}
	}
	silent, err := net.Dial("tcp", a.Address().String()) // sends nothing
	require.NoError(t, err)
	defer silent.Close()
	if replied.Load() != 0 {
		t.Errorf("replied to garbage with %d bytes", replied.Load())
	}
	awaitAllKnown(t, 2*time.Minute, []*node{a, b})
	testwait.Until(t, "one log message", func() bool { return a.log.count("received invalid packets on the gossip port") == 1 })
	if n := metricValue(t, registry, "tallygate_membership_rejected_total", "garbage"); n < 100 {
		t.Errorf("counted %v garbage messages, want at least 100", n)
	}
	if n := a.log.count("\n"); n > 12 {
		t.Errorf("%d log lines, want at most 12:\n%s", n, a.log)
	}
}

func TestNodeRestartsAtTheSameAddress(t *testing.T) {
	for name, stop := range map[string]func(*node){
		"after leaving": func(n *node) { n.Leave(t.Context()); n.Close() },
		"after a crash": func(n *node) { n.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			nodes := []*node{start(t, "a", nil), start(t, "b", nil), start(t, "c", nil)}
			joinAll(t, nodes)
			awaitAllKnown(t, 2*time.Minute, nodes)
			addr := nodes[2].Address().String()
			stop(nodes[2])
			nodes[2] = start(t, "c", func(o *membership.Options) { o.Bind, o.Meta.Version = addr, "1.0.1" })
			_, err := nodes[2].Join(t.Context(), []string{nodes[0].Address().String()})
			require.NoError(t, err)
			took := testwait.Within(t, 2*time.Minute, "all nodes to know it with its new version", func() bool {
				for _, n := range nodes {
					if m, _ := n.Member("c"); m.Version != "1.0.1" {
						return false
					}
				}
				return allKnow(nodes)
			})
			t.Logf("known after %v", took)
		})
	}
}

func TestCloseDoesNotWaitForOnStream(t *testing.T) {
	got, done := make(chan net.Conn, 1), make(chan struct{})
	a := start(t, "a", func(o *membership.Options) { o.OnStream = func(c net.Conn) { got <- c; <-done } })
	c, err := net.Dial("tcp", a.Address().String())
	require.NoError(t, err)
	defer c.Close()
	c.Write([]byte{0x16})
	in := <-got
	a.Close()
	if _, err := in.Write([]byte("x")); err != nil {
		t.Errorf("Close closed the connection of the receiver: %v", err)
	}
	in.Close()
	close(done)
}

func TestInvalidOptionsAreRefused(t *testing.T) {
	for name, change := range map[string]func(*membership.Options){
		"no ID":                      func(o *membership.Options) { o.NodeID = "" },
		"long ID":                    func(o *membership.Options) { o.NodeID = string(make([]byte, 129)) },
		"no key":                     func(o *membership.Options) { o.Key = nil },
		"short key":                  func(o *membership.Options) { o.Key = key{[]byte("short")} },
		"no cluster":                 func(o *membership.Options) { o.ClusterLabel = "" },
		"invalid bind address":       func(o *membership.Options) { o.Bind = "nowhere" },
		"no address to advertise":    func(o *membership.Options) { o.Bind = ":0" },
		"metadata of 600 bytes":      func(o *membership.Options) { o.Meta.Region = string(make([]byte, 600)) },
		"metadata that is not UTF-8": func(o *membership.Options) { o.Name = "\xff" },
	} {
		t.Run(name, func(t *testing.T) {
			n, err := tryStart("a", change)
			if err == nil {
				n.Close()
				t.Fatal("accepted")
			}
			t.Log(err)
		})
	}
}

func TestAdvertisedAddress(t *testing.T) {
	for _, c := range []struct{ advertise, want string }{
		{"", "127.0.0.1"},
		{"192.0.2.7", "192.0.2.7"},
		{"2001:db8::7", "2001:db8::7"},
	} {
		n := start(t, "a", func(o *membership.Options) { o.Advertise, _ = netip.ParseAddr(c.advertise) })
		got := n.Address()
		assert.Equal(t, c.want, got.Addr().String(), "address with Advertise=%q", c.advertise)
		assert.NotZero(t, got.Port(), "port with Advertise=%q", c.advertise)
	}
}

func TestSeedsWithoutAPortHaveTheDefaultOne(t *testing.T) {
	for seed, want := range map[string]string{
		"192.0.2.1": "[192.0.2.1:7946]", "2001:db8::1": "[[2001:db8::1]:7946]", "[::ffff:192.0.2.1]:1": "[192.0.2.1:1]", "localhost:0": "[]", "localhost:65536": "[]",
	} {
		if got, err := membership.Resolve(t.Context(), seed); fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, %v; want %s", seed, got, err, want)
		}
	}
}
