package analytics

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/peers"
)

// While a is down, b finds no store with more events, and calls its own complete.
func TestStoreThatWasCalledCompleteIsNoCopyUntilItHasTheEvents(t *testing.T) {
	c := newCluster(t, "a")
	a, b, g := c.start("a", true), c.start("b", true), c.start("g", false)
	g.mustPut("/first")
	a.mustPut("/a")
	c.settled(a, b, g)
	complete := func(id string) bool { c.mu.Lock(); defer c.mu.Unlock(); return c.peers[id].Complete }
	until(t, "both to be complete", func() bool { return complete("a") && complete("b") })
	b.stop()
	g.mustPut("/only-on-a")
	c.settled(a, g)
	g.stop()
	c.updatePeer("g", func(p *peers.Peer) { p.Left = true })
	a.stop()
	copying, release := make(chan struct{}), make(chan struct{})
	c.start("b", true, func(o *Options) {
		o.Dir = b.options.Dir
		o.Cluster.Caller = copyHook{o.Cluster.Caller, sync.OnceFunc(func() { close(copying); <-release })}
	})
	a = c.start("a", true, func(o *Options) { o.Dir = a.options.Dir })
	<-copying
	if complete("b") {
		t.Error("b calls its store complete while it copies another")
	}
	c.updatePeer("b", func(p *peers.Peer) { p.Complete = true }) // gossip is late
	if a.catchUp.CopiedElsewhere(t.Context()) {
		t.Error("a may leave before b has its events")
	}
	close(release)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if only := a.LastCopy(ctx); only != (LastCopy{}) {
		t.Errorf("after the copy, only a has %+v", only)
	}
}

func TestSpoolThatCannotBeOpenedIsNotEmpty(t *testing.T) {
	c := newCluster(t, "g")
	g := c.start("g", false)
	g.mustPut("/unshipped")
	g.stop()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	g = c.start("g", false, func(o *Options) { o.Dir, o.Cluster.NATSListen = g.options.Dir, taken.Addr().String() })
	if only := g.LastCopy(t.Context()); !only.Unopened || !g.Unshared() {
		t.Errorf("LastCopy is %+v and Unshared %v, so the node may leave with its event", only, g.Unshared())
	}
}
