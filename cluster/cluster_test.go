package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
)

// node is a member of a cluster within the test process, on [loopback].
type node struct {
	*Cluster
	t    *testing.T
	opts Options
	stop func()
}

func testOptions(t *testing.T, name string) Options {
	logger := slog.New(slog.DiscardHandler)
	if os.Getenv("TALLYGATE_TEST_LOG") != "" {
		logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", name)
	}
	return Options{
		Dir: t.TempDir(), NodeID: catalog.NewID(), Name: name, Region: "eu", Version: "test",
		GossipListen: loopback.FreeAddress(), ClusterListen: loopback.FreeAddress(), Logger: logger,
	}
}

// start opens and runs a node until the test ends, without the named services.
func start(t *testing.T, opts Options, without ...string) *node {
	t.Helper()
	n, err := tryStart(t, opts, without...)
	require.NoError(t, err)
	return n
}

func tryStart(t *testing.T, opts Options, without ...string) (*node, error) {
	t.Helper()
	c, err := Open(opts)
	if err != nil {
		return nil, err
	}
	tree := suture.New("test", suture.Spec{EventHook: func(e suture.Event) { t.Log(e) }})
	for _, s := range c.Services() {
		if !slices.Contains(without, fmt.Sprint(s)) {
			tree.Add(s)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := tree.ServeBackground(ctx)
	n := &node{Cluster: c, t: t, opts: opts}
	stopped := false
	n.stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		<-done
		if err := c.Close(context.Background()); err != nil {
			t.Errorf("close %s: %v", opts.Name, err)
		}
		time.Sleep(time.Millisecond) // raft names a snapshot after its millisecond, and closing takes no simulated time
	}
	t.Cleanup(n.stop)
	return n, nil
}

// restart starts a stopped node with the same data directory and addresses.
func (n *node) restart(change func(*Options)) *node {
	n.t.Helper()
	opts := n.opts
	opts.GossipListen, opts.ClusterListen = n.GossipAddress(), n.ClusterAddress()
	if change != nil {
		change(&opts)
	}
	return start(n.t, opts)
}

// joinOptions returns the options of a node that joins through a seed.
func joinOptions(t *testing.T, seed *node, name, region string) Options {
	opts := testOptions(t, name)
	opts.Region = region
	opts.Join = []string{seed.GossipAddress()}
	opts.KeyFile = filepath.Join(seed.opts.Dir, "cluster.key")
	return opts
}

// testContext returns a context that ends after [testwait.Timeout].
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
	t.Cleanup(cancel)
	return ctx
}

// organization returns a command that adds an organization.
func organization(name string) *catalog.Command {
	return catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true},
		catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: name}, IfVersion: new(uint64)})
}

func (n *node) write(name string) {
	n.t.Helper()
	result, err := n.Propose(testContext(n.t), organization(name))
	if err != nil {
		n.t.Fatalf("write %s on %s: %v", name, n.opts.Name, err)
	}
	if err := result.Err(); err != nil {
		n.t.Fatalf("write %s on %s: %v", name, n.opts.Name, err)
	}
	if n.View().Organization(name) == nil {
		n.t.Fatalf("%s doesn't have the organization that was added on it", n.opts.Name)
	}
}

// awaitStable waits until all nodes see each other alive, agree on one leader and the number of
// voters, and have the same catalog.
func awaitStable(t *testing.T, nodes []*node, voters int) {
	t.Helper()
	testwait.For(t, fmt.Sprintf("%d nodes with %d voters", len(nodes), voters), func() error {
		for _, n := range nodes {
			var alive, lead, vote int
			list := n.Roster()
			for _, m := range list {
				if m.State != member.StateAlive {
					continue
				}
				alive++
				if m.Role == member.RoleLeader {
					lead++
				}
				if m.Role != member.RoleReplica {
					vote++
				}
			}
			if alive != len(nodes) || lead != 1 || vote != voters {
				return fmt.Errorf("%s sees %d alive, %d leaders, %d voters", n.opts.Name, alive, lead, vote)
			}
		}
		first := nodes[0].View()
		for _, n := range nodes[1:] {
			if v := n.View(); v.Version() != first.Version() || v.Digest() != first.Digest() {
				return fmt.Errorf("%s has version %d, %s has %d", nodes[0].opts.Name, first.Version(), n.opts.Name, v.Version())
			}
		}
		return nil
	})
}

// newCluster returns a cluster with a node in each of the regions. All join through the first one.
func newCluster(t *testing.T, regions ...string) []*node {
	t.Helper()
	first := testOptions(t, "n1")
	first.Region = regions[0]
	nodes := []*node{start(t, first)}
	for i, region := range regions[1:] {
		nodes = append(nodes, start(t, joinOptions(t, nodes[0], fmt.Sprintf("n%d", i+2), region)))
	}
	return nodes
}

func awaitLeader(t *testing.T, nodes []*node) *node {
	t.Helper()
	var leader *node
	testwait.For(t, "a leader", func() error {
		for _, n := range nodes {
			if n.Leader() == n.opts.NodeID {
				leader = n
				return nil
			}
		}
		return errors.New("no node is the leader")
	})
	return leader
}

// others returns the nodes without n.
func others(nodes []*node, n *node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(other *node) bool { return other == n })
}

func TestFirstNodeIsReadyImmediately(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	assert.True(t, n.Known(), "the first node must know the catalog")
	assert.True(t, n.Alone(), "the first node must be alone")
	assert.Equal(t, n.opts.NodeID, n.Leader(), "Leader")

	view := n.View()
	assert.NotNil(t, view.Cluster(), "cluster object in the catalog")
	require.NotNil(t, view.NodeByName("n1"), "the node's record in the catalog")
	assert.True(t, view.NodeByName("n1").Voter, "the first node must be a voter")
	assert.Equal(t, 1, view.Count(catalog.KindDataKey), "data keys")

	off, known := n.ClockOffset(t.Context())
	assert.False(t, known, "the clock offset must be unknown without other clocks")
	assert.Zero(t, off, "clock offset without other clocks")

	_, err := n.Leave(t.Context(), true)
	assert.ErrorContains(t, err, "only node of its cluster")
	_, _, err = n.Remove(t.Context(), "n1", true)
	assert.ErrorContains(t, err, "can't remove itself")
	require.NoError(t, n.TransferLeadership(t.Context()))
	n.write("acme")
	n.stop()

	n = n.restart(func(o *Options) { o.Name, o.Region, o.ClusterListen = "renamed", "us", loopback.FreeAddress() })
	self := n.View().NodeByID(n.ID())
	assert.Equal(t, "renamed", self.Name, "name in the catalog after a move")
	assert.Equal(t, "us", self.Region, "region in the catalog after a move")
	assert.Equal(t, n.opts.ClusterListen, n.raft.group().Servers()[0].Address, "address in raft after a move")

	if n.View().Organization("acme") == nil {
		t.Error("an organization is missing after a restart")
	}
	n.write("later")
	for _, change := range []func(*Options){func(o *Options) { o.Name = "third" }, func(o *Options) { o.Region = "ap" }} {
		n.stop()
		n = n.restart(change)
		self := n.View().NodeByID(n.ID())
		assert.Equal(t, n.opts.Name, self.Name, "name in the catalog after a restart")
		assert.Equal(t, n.opts.Region, self.Region, "region in the catalog after a restart")
	}
}

func TestAllNodesAcceptWrites(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		for i, n := range nodes {
			n.write(fmt.Sprintf("org-%d", i))
		}
		awaitStable(t, nodes, 3)
		leader := awaitLeader(t, nodes)
		rest := others(nodes, leader)
		leader.stop()
		for i, n := range rest {
			n.write(fmt.Sprintf("after-%d", i))
		}
		back := leader.restart(nil)
		all := append(rest, back)
		awaitStable(t, all, 3)
		back.write("back")
	})
}

// threeVoters returns a stable cluster with a voter in each of three regions.
func threeVoters(t *testing.T) []*node {
	t.Helper()
	nodes := newCluster(t, "eu", "us", "ap")
	awaitStable(t, nodes, 3)
	return nodes
}

// joinWithoutVote returns a new member that never votes.
func joinWithoutVote(t *testing.T, seed *node, name string) *node {
	t.Helper()
	opts := joinOptions(t, seed, name, "eu")
	opts.NeverVote = true
	n := start(t, opts)
	require.NoError(t, n.Joined(testContext(t)))
	return n
}
