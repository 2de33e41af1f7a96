package voters

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/lib/waitlock"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cluster is a set of nodes in one process. Those that run raft reach each other.
type cluster struct {
	t       *testing.T
	grace   time.Duration
	mu      waitlock.Mutex // guards the fields below
	nodes   map[string]*clusterNode
	refuses map[string]error // what Promote returns, by node

	ending sync.WaitGroup // raft instances that are closing
}

type clusterNode struct {
	Candidate
	dir   string
	store *catalog.Store
	trans *raft.InmemTransport
	*consensus.Consensus
	stop func() // stops its duties
}

func newCluster(t *testing.T, grace time.Duration) *cluster {
	c := &cluster{t: t, grace: grace, nodes: make(map[string]*clusterNode), refuses: make(map[string]error)}
	t.TempDir() // registers the removal of the folders, to run after the cleanup below
	t.Cleanup(func() {
		for id := range c.nodes {
			c.kill(id)
		}
		c.ending.Wait()
	})
	return c
}

// join adds a member. The first one bootstraps.
func (c *cluster) join(id, region string) {
	c.t.Helper()
	c.mu.Lock()
	first := len(c.nodes) == 0
	c.nodes[id] = &clusterNode{
		ID: id, Region: region, Address: "address-" + id, Alive: true, Since: time.Now(), Compatible: true,
		dir: c.t.TempDir(),
	}
	c.mu.Unlock()
	if first {
		require.NoError(c.t, c.start(id, false))
	}
	key := make([]byte, 32)
	copy(key, id)
	c.eventually("the catalog to list the node", func() bool {
		leader := c.leader()
		if leader == nil {
			return false
		}
		cmd := catalog.NewCommand(time.Now(), catalog.Actor{Kind: "node", Operator: true}, catalog.Op{Node: &catalog.Node{
			ID: id, Name: id, Region: region, State: catalog.NodeMember, PublicKey: key, Voter: first,
		}})
		r, err := leader.Propose(c.t.Context(), cmd)
		return err == nil && r.Err() == nil
	})
}

// start opens raft on a node and runs its duties.
func (c *cluster) start(id string, join bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[id]
	if n.Consensus != nil {
		return nil
	}
	_, n.trans = raft.NewInmemTransport(raft.ServerAddress(n.Address))
	for _, other := range c.nodes {
		if other.Consensus != nil {
			other.trans.Connect(n.trans.LocalAddr(), n.trans)
			n.trans.Connect(other.trans.LocalAddr(), other.trans)
		}
	}
	n.trans.Connect(n.trans.LocalAddr(), n.trans)
	n.store = catalog.NewStore()
	group, err := consensus.Open(consensus.Options{Dir: n.dir, NodeID: id, Store: n.store, Transport: n.trans, Join: join})
	if err != nil {
		return err
	}
	manager, err := NewManager(Options{
		Planner: Planner{Self: id, Grace: c.grace},
		Cluster: &view{c, n}, Group: func() Group { return group },
	})
	if err != nil {
		return errors.Join(err, group.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = group.RunDuties(ctx, []consensus.Duty{manager.Duty()})
	}()
	n.Consensus, n.Open = group, true
	n.stop = func() { cancel(); <-ended }
	return nil
}

// kill stops a node without a handover, and marks it as dead.
func (c *cluster) kill(id string) {
	c.mu.Lock()
	n := c.nodes[id]
	n.Alive, n.Since = false, time.Now()
	c.mu.Unlock()
	_ = c.close(n)
}

// close stops raft on a node if it runs.
func (c *cluster) close(n *clusterNode) error {
	c.mu.Lock()
	group, stop := n.Consensus, n.stop
	n.Consensus, n.Open = nil, false
	if group != nil {
		c.ending.Add(1)
		defer c.ending.Done()
		for _, other := range c.nodes {
			if other.trans != nil && other != n {
				other.trans.Disconnect(n.trans.LocalAddr())
				n.trans.Disconnect(other.trans.LocalAddr())
			}
		}
	}
	c.mu.Unlock()
	if group == nil {
		return nil
	}
	stop()
	return group.Close()
}

// leader returns a copy of the leading node, or nil. The node itself may be demoted at any time.
func (c *cluster) leader() *clusterNode {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		if n.Consensus == nil {
			continue
		}
		if id, _ := n.Leader(); id == n.ID { // Status().State changes before the node accepts writes
			return new(*n)
		}
	}
	return nil
}

// eventually waits for the condition, and logs the current voters if the test has failed.
func (c *cluster) eventually(what string, condition func() bool) {
	c.t.Helper()
	defer func() {
		if c.t.Failed() {
			c.t.Logf("the voters are %v", c.voters())
		}
	}()
	testwait.Until(c.t, what, condition)
}

// voters returns the IDs of the voters that the leader knows, or nil while there is a nonvoter.
func (c *cluster) voters() []string {
	leader := c.leader()
	if leader == nil {
		return nil
	}
	var ids []string
	for _, s := range leader.Servers() {
		if !s.Voter {
			return nil
		}
		ids = append(ids, s.ID)
	}
	slices.Sort(ids)
	return ids
}

// marked returns the IDs of the voters in the leader's catalog.
func (c *cluster) marked() []string {
	leader := c.leader()
	if leader == nil {
		return nil
	}
	var ids []string
	for n := range leader.store.View().Nodes() {
		if n.Voter {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

func (c *cluster) awaitVoters(want ...string) {
	c.t.Helper()
	c.eventually(fmt.Sprint("the voters ", want), func() bool {
		return slices.Equal(c.voters(), want) && slices.Equal(c.marked(), want)
	})
}

// view is a Cluster as the manager of one node sees it.
type view struct {
	*cluster
	self *clusterNode
}

func (v *view) Candidates() []Candidate {
	nodes := v.self.store.View().Nodes()
	v.mu.Lock()
	defer v.mu.Unlock()
	var list []Candidate
	for n := range nodes {
		if n.State == catalog.NodeMember {
			c := v.nodes[n.ID].Candidate
			c.Marked = n.Voter
			list = append(list, c)
		}
	}
	return list
}

func (*view) AwaitOthers(context.Context) {}

func (v *view) Promote(_ context.Context, id string) error {
	v.mu.Lock()
	err := v.refuses[id]
	v.mu.Unlock()
	if err != nil {
		return err
	}
	return v.start(id, true)
}

func (v *view) Demote(_ context.Context, id string) error {
	v.mu.Lock()
	n := v.nodes[id]
	v.mu.Unlock()
	if err := v.close(n); err != nil {
		return err
	}
	return os.RemoveAll(filepath.Join(n.dir, "raft"))
}

func (v *view) SetVoter(ctx context.Context, term uint64, id string, voter bool) error {
	n := v.self.store.View().NodeByID(id)
	if n == nil || n.Voter == voter {
		return nil
	}
	changed := *n
	changed.Voter = voter
	r, err := v.self.ProposeAs(ctx, term, catalog.NewCommand(time.Now(), catalog.Actor{Kind: "node", Operator: true}, catalog.Op{Node: &changed, IfVersion: &n.Version}))
	return errors.Join(err, r.Err())
}

func (v *view) Progress(_ context.Context, id string) (index, bytes uint64, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	n := v.nodes[id]
	if n.Consensus == nil {
		return 0, 0, errors.New("raft is not running")
	}
	index, bytes = n.Consensus.Progress()
	return index, bytes, nil
}

func TestVotersFollowTheMembers(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 300*time.Millisecond)
		c.join("a", "r1")
		c.join("b", "r1")
		c.awaitVoters("a") // an even number would need all to agree
		c.join("c", "r2")
		c.awaitVoters("a", "b", "c")
		c.join("d", "r2")
		c.join("e", "r3")
		c.awaitVoters("a", "b", "c", "d", "e")

		// A dead voter is replaced.
		c.join("f", "r3")
		c.kill("b")
		c.awaitVoters("a", "c", "d", "e", "f")
		// So is a dead leader, by its successor.
		c.join("g", "r1")
		leader := c.leader().ID
		c.kill(leader)
		want := slices.DeleteFunc([]string{"a", "c", "d", "e", "f", "g"}, func(id string) bool { return id == leader })
		c.awaitVoters(want...)
		// Without a candidate, the dead voter stays.
		c.kill(want[0])
		c.awaitVoters(want...)
	})
}

func TestLeaderTransfersLeadershipBeforeItsDemotion(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		c := newCluster(t, time.Minute)
		for _, id := range []string{"a", "b", "c", "d"} {
			c.join(id, "r1")
		}
		c.eventually("three voters", func() bool { return len(c.voters()) == 3 && len(c.marked()) == 3 })
		leader := c.nodes[c.leader().ID]
		c.mu.Lock()
		leader.Never = true
		c.mu.Unlock()
		want := slices.DeleteFunc([]string{"a", "b", "c", "d"}, func(id string) bool { return id == leader.ID })
		c.awaitVoters(want...)
		c.eventually("the old leader to close raft", func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return leader.Consensus == nil
		})
	})
}

func TestDrainingLeaderTransfersLeadership(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		c := newCluster(t, time.Minute)
		for _, id := range []string{"a", "b", "c"} {
			c.join(id, "r1")
		}
		c.awaitVoters("a", "b", "c")
		leader := c.nodes[c.leader().ID]
		c.mu.Lock()
		leader.Draining = true
		c.mu.Unlock()
		c.eventually("another leader", func() bool { l := c.leader(); return l != nil && l.ID != leader.ID })
		c.awaitVoters("a", "b", "c")
	})
}

func TestNodeThatCannotBePromotedIsSkipped(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		c := newCluster(t, time.Minute)
		c.refuses["b"] = errors.New("disk full")
		for _, id := range []string{"a", "b", "c"} {
			c.join(id, "r1")
		}
		c.eventually("the only voter", func() bool { return slices.Equal(c.voters(), []string{"a"}) })
		c.join("d", "r1")
		c.awaitVoters("a", "c", "d")
	})
}
