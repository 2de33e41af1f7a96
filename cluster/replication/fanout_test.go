package replication

import (
	"flag"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

var fanoutNodes = flag.Int("fanout", 0, "run TestFanOut with this many nodes too (1000 takes a few minutes of two cores)")

// load describes the commands of a simulation.
type load struct {
	name  string
	size  int // approximate size of a command in bytes
	batch int // number of commands committed at once
	times int // number of batches, 3 s apart
}

var loads = []load{
	{"one small change at a time", 500, 1, 8},
	{"50 small changes at once", 500, 50, 1},
	{"one large change at a time", 20_000, 1, 3},
}

// figures are the results of a simulation.
type figures struct {
	p50, p99, all time.Duration // time from the commit to a nonvoter
	node, leader  float64       // bytes sent for each change: mean of all nodes, and by the leader
	most          float64       // bytes sent for each change by the node that sent most
}

// TestFanOut measures how delivery time and traffic grow with the number of nodes. It logs the
// table in DESIGN.md:
//
//	go test ./cluster/replication -run TestFanOut -v -fanout 1000
func TestFanOut(t *testing.T) {
	sizes := []int{10, 100}
	if *fanoutNodes > 0 {
		sizes = append(sizes, *fanoutNodes)
	}
	t.Logf("| load | nodes | loss | p50 | p99 | all | bytes per node and change | leader's | the most |")
	for _, l := range loads {
		for _, size := range sizes {
			for _, loss := range []float64{0.01, 0.1} {
				if testing.Short() && size > 10 {
					continue
				}
				f := simulate(t, size, loss, l)
				t.Logf("| %s | %d | %.0f%% | %d ms | %d ms | %d ms | %.0f | %.0f | %.0f |", l.name, size, 100*loss,
					f.p50.Milliseconds(), f.p99.Milliseconds(), f.all.Milliseconds(), f.node, f.leader, f.most)
			}
		}
	}
}

// simulate runs a load in a cluster with 3 regions.
func simulate(t *testing.T, nodes int, loss float64, l load) (f figures) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var began []time.Time // by version
		var took []time.Duration
		w := newSimulation(t, simOptions{
			nodes: nodes, voters: 5, loss: loss, regions: 3, seed: uint64(nodes),
			onCommit: func(n int, from, to uint64) {
				mu.Lock()
				defer mu.Unlock()
				for v := from + 1; v <= to && n >= 5; v++ {
					if i := int(v) - 2; i >= 0 && i < len(began) {
						took = append(took, time.Since(began[i]))
					}
				}
			},
		})
		defer w.close()
		time.Sleep(time.Second)
		before := w.bytes()
		for range l.times {
			time.Sleep(time.Duration(w.intn(100)) * time.Millisecond) // gossip rounds are independent of commits
			for range l.batch {
				mu.Lock()
				began = append(began, time.Now())
				mu.Unlock()
				w.commit(organizationOp(w.history.made, l.size-250)) // without the rest of the command
			}
			time.Sleep(3 * time.Second)
		}
		testwait.Within(t, 2*time.Minute, "the nodes to converge", w.converged)
		time.Sleep(5 * time.Second)
		after := w.bytes()
		changes := float64(len(began))
		var sum float64
		for i := range after {
			sent := float64(after[i]-before[i]) / changes
			sum += sent
			f.most = max(f.most, sent)
		}
		f.node = sum / float64(nodes)
		f.leader = float64(after[0]-before[0]) / changes
		mu.Lock()
		defer mu.Unlock()
		slices.Sort(took)
		if want := (nodes - 5) * len(began); len(took) != want {
			t.Errorf("%d deliveries of %d", len(took), want)
		}
		f.p50, f.p99, f.all = took[len(took)/2], took[len(took)*99/100], took[len(took)-1]
	})
	return f
}

// bytes returns the number of bytes that each node has sent.
func (w *simulation) bytes() []int64 {
	var sent []int64
	for _, n := range w.nodes {
		sent = append(sent, n.sent.Load())
	}
	return sent
}
