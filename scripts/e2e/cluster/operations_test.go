package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// writer keeps changing packages, one on each node.
type writer struct {
	stop   context.CancelFunc
	done   sync.WaitGroup
	writes atomic.Int64

	mu     sync.Mutex
	failed []string
}

func startWriter(t *testing.T, nodes ...*member) *writer {
	ctx, stop := context.WithCancel(context.Background())
	wr := &writer{stop: stop}
	for _, m := range nodes {
		wr.done.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				// Not canceled with ctx: the last write may finish.
				attempt, cancel := context.WithTimeout(context.Background(), harness.Patience)
				if _, err := m.write(attempt, "of-"+m.name, fmt.Sprint("v", n)); err != nil {
					wr.mu.Lock()
					wr.failed = append(wr.failed, m.name+": "+err.Error())
					wr.mu.Unlock()
				}
				cancel()
				wr.writes.Add(1)
				select {
				case <-ctx.Done():
				case <-time.After(20 * time.Millisecond): // limits the rate
				}
			}
		})
	}
	t.Cleanup(func() { stop(); wr.done.Wait() })
	return wr
}

func (wr *writer) end(t *testing.T) {
	t.Helper()
	wr.stop()
	wr.done.Wait()
	if len(wr.failed) > 0 {
		t.Errorf("%d of %d writes failed: %q", len(wr.failed), wr.writes.Load(), wr.failed[:min(5, len(wr.failed))])
	}
}

func TestDrainLeaveAndKeyRotationUnderLoad(t *testing.T) {
	harness.Long(t, "starts many nodes")
	specs := []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}, {"ap2", "ap"}}
	c := newCluster(t, specs)
	for i, spec := range specs[:3] {
		c.startNode(i, spec)
	}
	last := c.startNode(3, specs[3], "--voter", "never")
	c.awaitMembers(4, 3)
	c.nodes[0].createOrganization(t)
	c.awaitEqualCatalogs()
	ctx := context.Background()
	_, err := c.nodes[0].write(ctx, "steady", "one")
	require.NoError(t, err)
	c.awaitEqualCatalogs()
	for _, m := range c.nodes {
		require.NoError(t, m.awaitRedirect(ctx, "steady", "one"))
	}

	// Drain: the node keeps serving, but is no longer ready.
	l := startLoad(t, c.nodes, "steady", false)
	ready := func(m *member) int {
		req, err := http.NewRequest(http.MethodGet, "http://"+m.host.Address+":8090/readyz", nil)
		require.NoError(t, err)
		resp, err := m.http.Do(req)
		require.NoError(t, err)
		resp.Body.Close()
		return resp.StatusCode
	}
	last.Run("drain")
	if got := ready(last); got != http.StatusServiceUnavailable {
		t.Errorf("/readyz of a drained node: got %d, want 503", got)
	}
	harness.WaitFor(t, "the other nodes to report it as draining", func() error {
		all, err := c.nodes[0].members()
		for _, s := range all {
			if s.Name == last.name && s.State == "draining" {
				return nil
			}
		}
		return fmt.Errorf("%+v, %w", all, err)
	})
	last.Run("drain", "--off")
	if got := ready(last); got != http.StatusOK {
		t.Errorf("/readyz after drain --off: got %d, want 200", got)
	}
	c.awaitMembers(4, 3)

	// Key rotation: refused while a member is down, with its name in the error. Then it succeeds
	// under load.
	l.end(t)
	last.Kill()
	c.awaitDead(last.name)
	out, err := c.nodes[0].Try("key", "rotate")
	assert.ErrorContains(t, err, last.name, "key rotation while %s is down: %s", last.name, out)
	assert.ErrorContains(t, err, "--force", "key rotation while %s is down: %s", last.name, out)

	last.Start()
	c.awaitMembers(4, 3)
	l = startLoad(t, c.nodes, "steady", false)
	wr := startWriter(t, c.nodes...)
	before := keyOf(t, c.nodes[1])
	start := time.Now()
	c.nodes[1].Run("key", "rotate")
	rotated := time.Since(start)
	c.awaitMembers(4, 3)
	wr.end(t)
	l.end(t)
	c.awaitEqualCatalogs()
	for _, m := range c.nodes {
		harness.WaitFor(t, m.name+" to receive the new key", func() error {
			if keyOf(t, m) == before {
				return errors.New("it still has the old key")
			}
			return nil
		})
	}
	report(t, "key of 4 nodes rotated in %v under %d downloads and %d writes: 0 failed", rotated.Round(10*time.Millisecond), l.served.Load(), wr.writes.Load())

	// A restarted node uses its own copy of the key, although the operator's file has the old one.
	last.Stop()
	last.Start()
	c.awaitMembers(4, 3)

	// Leave: the leader leaves permanently. Writes continue without it.
	l = startLoad(t, c.nodes[1:], "steady", false)
	leaver := c.nodes[0]
	leaver.Run("leave")
	leaver.AwaitExit(0)
	if _, err := os.Stat(filepath.Join(leaver.Dir, "raft")); err == nil {
		t.Error("the node that left still has its raft log")
	}
	c.awaitMembers(3, 1)
	if _, err := last.write(ctx, "steady", "two"); err != nil {
		t.Errorf("write after the leader left: %v", err)
	}
	l.end(t)
	// It can rejoin with its data directory, which has the addresses of the other nodes.
	leaver.Start()
	c.awaitMembers(4, 3)
	c.awaitEqualCatalogs()
}

// keyOf returns the content of the node's key file.
func keyOf(t *testing.T, m *member) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(m.Dir, "cluster.key"))
	require.NoError(t, err)
	return string(data)
}

func TestRecoverFromALostQuorum(t *testing.T) {
	harness.Long(t, "starts many nodes")
	c := startCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}})
	c.awaitMembers(3, 3)
	ctx := context.Background()
	c.nodes[0].createOrganization(t)
	_, err := c.nodes[0].write(ctx, "steady", "kept")
	require.NoError(t, err)
	c.awaitEqualCatalogs()
	one, two, three := c.nodes[0], c.nodes[1], c.nodes[2]
	recover := func(args ...string) (string, error) { return one.Try(append([]string{"recover"}, args...)...) }
	if out, err := recover("--lost", "us1", "--lost", "ap1"); err == nil {
		t.Errorf("recover on a running node succeeded: %s", out)
	}
	two.Kill()
	three.Kill()
	assert.NoError(t, one.awaitRedirect(ctx, "steady", "kept"))
	attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
	if _, err := one.write(attempt, "steady", "alone"); err == nil {
		t.Error("a write succeeded with one of three voters")
	}
	cancel()
	one.Stop()
	for _, tt := range []struct {
		args []string
		want string
	}{
		{nil, "--lost"},
		{[]string{"--lost", "us1"}, "--lost ap1"},
		{[]string{"--lost", "ap1"}, "--lost us1"},
	} {
		_, err := recover(tt.args...)
		assert.ErrorContains(t, err, tt.want, "recover %v", tt.args)
	}
	if out, err := recover("--lost", "us1", "--lost", "ap1"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	one.Start()
	// The unacknowledged write is in the log, and may have taken effect.
	got, err := one.location(ctx, "steady")
	require.NoError(t, err, "redirect after the recovery")
	assert.Contains(t, []string{"http://origin.acme.test/kept/1", "http://origin.acme.test/alone/1"}, got, "redirect after the recovery")

	within, cancel := context.WithTimeout(ctx, harness.Patience)
	_, err = one.write(within, "steady", "recovered")
	assert.NoError(t, err)
	cancel()
	// A lost voter that returns must not start a second history. It exits.
	if output := harness.ExpectRefusal(t, two.Options()); !strings.Contains(output, "was permanently removed") {
		t.Errorf("a lost voter returned, and wasn't refused:\n%s", output)
	}
	fresh := c.nodeOptions(three, nodeSpec{"ap1", "ap"})
	three.ChangeOptions(func(o *harness.NodeOptions) { o.Dir = fresh.Dir })
	three.Dir = fresh.Dir
	three.Start()
	c.awaitMembers(2, 1)
	assert.NoError(t, three.awaitRedirect(ctx, "steady", "recovered"))
}
