package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// poweredCluster is a cluster with default settings whose nodes can lose power. Each node has a disk
// and a region of its own.
type poweredCluster struct {
	*testCluster
	disks   map[*member]*harness.Disk
	witness *witness
}

// gatewayNode has neither a vote nor a store, so its spool has the only copy of its latest events.
var gatewayNode = nodeSpec{"sa1", "sa"}

var threeVoters = []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}}

// startPoweredCluster starts nodes, and clients that use all of them until [poweredCluster.verify].
func startPoweredCluster(t *testing.T, specs ...nodeSpec) *poweredCluster {
	t.Helper()
	c := &poweredCluster{testCluster: newCluster(t, specs), disks: map[*member]*harness.Disk{}}
	for i, spec := range specs {
		m, disk := c.newMember(i, spec), harness.NewDisk(t)
		options := c.nodeOptions(m, spec)
		options.Dir, options.LogFile = filepath.Join(disk.Dir, "data"), filepath.Join(t.ArtifactDir(), spec.name+".log")
		if i == 0 {
			c.key = filepath.Join(t.TempDir(), "cluster.key")
		}
		if spec == gatewayNode {
			options.Args = append(options.Args, "--voter", "never", "--no-analytics")
		}

		m.Node = harness.StartNodeWith(t, options)
		c.nodes, c.disks[m] = append(c.nodes, m), disk
		if i == 0 {
			harness.Command(t, "cp", filepath.Join(m.Dir, "cluster.key"), c.key)
		}
	}
	c.awaitAllMembers()

	c.nodes[0].createOrganization(t)
	c.nodes[0].createEventPackage(t)
	c.awaitEqualCatalogs()
	c.witness = startWitness(t, c.nodes)
	return c
}

func (c *poweredCluster) awaitAllMembers() {
	c.t.Helper()
	c.awaitMembers(len(c.nodes), min(len(c.nodes), len(threeVoters)))
}

// cutPower cuts the power of some nodes at the same moment. Their peers get no notice that connections
// have ended.
func (c *poweredCluster) cutPower(nodes ...*member) {
	disks := map[*harness.Node]*harness.Disk{}
	for _, m := range nodes {
		disks[m.Node] = c.disks[m]
		c.wan.Isolate(m.region, true)
	}
	harness.CutPower(disks)
}

// restartAlone starts nodes after a power cut, and checks what they show while they have only their
// disks. Then it connects them again.
func (c *poweredCluster) restartAlone(nodes ...*member) {
	c.t.Helper()
	failures := make([]error, len(nodes))
	var starting sync.WaitGroup
	for i, m := range nodes {
		starting.Go(func() { failures[i] = m.TryStart() })
	}
	starting.Wait()
	require.NoError(c.t, errors.Join(failures...))

	for _, m := range nodes {
		c.witness.checkReturned(m)
	}
	for _, m := range nodes {
		c.wan.Isolate(m.region, false)
	}
}

// verify stops the clients, and checks that every node has all that was confirmed.
func (c *poweredCluster) verify() {
	c.t.Helper()
	c.witness.stop()
	c.awaitAllMembers()
	c.awaitEqualCatalogs()
	c.witness.checkNothingIsLost()
}

// Whichever nodes lose power, nothing that was confirmed is lost, and no node shows less than before.
func TestPowerCutsLoseNothing(t *testing.T) {
	harness.Long(t, "starts many nodes")
	r := rand.New(rand.NewPCG(randomSeed(t), 0))
	c := startPoweredCluster(t, append(threeVoters, gatewayNode)...)
	victims := []func() []*member{
		func() []*member { return c.nodes },
		func() []*member { return []*member{c.leader()} },
		func() []*member { return []*member{c.nodes[r.IntN(len(c.nodes))]} },
	}

	cuts := shortOrLong(3, 30)
	for cut := range cuts {
		nodes := victims[cut%len(victims)]()
		c.witness.awaitProgress(1 + r.IntN(50))
		c.cutPower(nodes...)
		c.restartAlone(nodes...)
	}

	c.witness.awaitProgress(1)
	c.verify()
	report(t, "%d power cuts, a third of them of all nodes: %s", cuts, c.witness)
}

// Without other nodes, nothing can make up for what a disk has lost.
func TestPowerCutsOfASingleNodeLoseNothing(t *testing.T) {
	harness.NeedsSandbox(t)
	r := rand.New(rand.NewPCG(randomSeed(t), 0))
	c := startPoweredCluster(t, threeVoters[0])

	cuts := shortOrLong(2, 10)
	for range cuts {
		c.witness.awaitProgress(1 + r.IntN(50))
		c.cutPower(c.nodes...)
		c.restartAlone(c.nodes...)
	}

	c.verify()
	report(t, "%d power cuts: %s", cuts, c.witness)
}

// keptEntries is the number of entries that raft keeps when it compacts its log.
const keptEntries = 16384

// A voter is without power until the others have compacted their logs, so it needs a snapshot. The
// power fails again after the compaction, and when the snapshot arrives.
func TestPowerCutsAroundSnapshotsLoseNothing(t *testing.T) {
	if !*long {
		t.Skip("runs in make chaos: it takes minutes")
	}
	c := startPoweredCluster(t, threeVoters...)
	c.witness.awaitProgress(10)
	behind, others := c.nodes[2], c.nodes[:2]
	c.cutPower(behind)

	// The log is kept back to the older of two snapshots, and a node takes one when it stops.
	start := time.Now()
	for _, changes := range []int64{100, keptEntries + 100} {
		fillLog(t, others, changes)
		for _, m := range others {
			m.Stop()
			m.Start()
		}
	}
	c.cutPower(others...)
	c.restartAlone(others...)
	c.wan.Isolate(behind.region, true) // reconnecting the others has ended that

	if found := behind.snapshots(); len(found) > 0 {
		t.Fatalf("%s has snapshots of its own: %v", behind.name, found)
	}
	c.restartAlone(behind)
	for _, complete := range []bool{false, true} {
		behind.awaitSnapshot(t, complete)
		c.cutPower(behind)
		c.restartAlone(behind)
	}

	c.witness.awaitProgress(10)
	c.verify()
	report(t, "a voter received a snapshot between power cuts, after %v: %s", time.Since(start).Round(time.Second), c.witness)
}

// fillLog adds at least n entries to raft's log, with commands that don't make the catalog grow.
func fillLog(t *testing.T, nodes []*member, n int64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()

	var sent, confirmed atomic.Int64
	var clients sync.WaitGroup
	for i := range 64 {
		clients.Go(func() {
			for confirmed.Load() < n && ctx.Err() == nil {
				command := fmt.Sprintf(`{"ops":[{"organization":{"id":"filler-%[1]d","name":"filler-%[1]d","description":"%[2]d"}}]}`, i, sent.Add(1))
				if _, err := nodes[i%len(nodes)].api(ctx, http.MethodPost, "/v1/commands", command); err != nil {
					time.Sleep(100 * time.Millisecond) // an election, or the limit of requests
					continue
				}
				confirmed.Add(1)
			}
		})
	}
	clients.Wait()

	if got := confirmed.Load(); got < n {
		t.Fatalf("only %d of %d commands were confirmed", got, n)
	}
}

// snapshots returns the directories of a voter's snapshots. The directory of an unfinished snapshot ends in ".tmp".
func (m *member) snapshots() []string {
	found, _ := filepath.Glob(filepath.Join(m.Dir, "raft", "snapshots", "*")) // the pattern is valid
	return found
}

// awaitSnapshot waits until a voter has begun to write a snapshot, or has a complete one. It fails if
// the voter catches up without one.
func (m *member) awaitSnapshot(t *testing.T, complete bool) {
	t.Helper()
	harness.WaitFor(t, m.name+" to receive a snapshot", func() error {
		found := m.snapshots()
		for _, dir := range found {
			if !complete || !strings.HasSuffix(dir, ".tmp") {
				return nil
			}
		}
		return fmt.Errorf("it has %v", found)
	})
}
