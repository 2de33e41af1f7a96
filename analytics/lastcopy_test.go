package analytics

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/routing/event"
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
	if a.catchUp.CopiedElsewhere(t.Context(), nil) {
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

func (n *node) hasTheLastCopy() bool {
	positions, err := n.store.Positions(context.Background())
	return err == nil && !n.catchUp.CopiedElsewhere(context.Background(), positions)
}

func TestStreamOfANodeThatIsDownIsNoCopy(t *testing.T) {
	c := newCluster(t, "a")
	a, b, g := c.start("a", true), c.start("b", true), c.start("g", false)
	g.mustPut("/first")
	c.settled(a, b, g)
	until(t, "b to have a copy", func() bool { return !a.hasTheLastCopy() })
	b.stop()
	g.mustPut("/only-on-a")
	c.settled(a, g)
	g.stop()
	c.start("b", true, func(o *Options) { o.Dir = b.options.Dir })
	c.updatePeer("b", func(p *peers.Peer) { p.Complete = true })
	if !a.hasTheLastCopy() || !a.Unshared() {
		t.Error("a may leave or be replaced, although only it has an event")
	}
}

func TestShorterRetentionOfAnotherNodeDeletesNothingHere(t *testing.T) {
	c := newCluster(t, "a")
	a, b, g := c.start("a", true), c.start("b", true, func(o *Options) { o.Retention = 400 * 24 * time.Hour }), c.start("g", false)
	old := time.Now().AddDate(0, 0, -500)
	if err := g.recorder.Store(t.Context(), []*event.Event{{ID: event.NewID(old), Time: old, Type: event.BinaryDownload, Owner: "acme", PackageID: "p", Path: "/old", Countable: true}}); err != nil {
		t.Fatal(err)
	}
	g.mustPut("/new")
	c.settled(a, b, g)
	if _, err := a.store.Roll(t.Context(), time.Now()); err != nil || !a.hasTheLastCopy() {
		t.Errorf("a may leave, although b will delete the old event tomorrow: %v", err)
	}
	later := time.Now().Add(48 * time.Hour)
	for rolled := true; rolled; {
		rolled, _ = b.store.Roll(t.Context(), later)
	}
	if days, err := b.store.Expire(t.Context(), later); err != nil || days != 1 {
		t.Fatal(days, err)
	}
	if !a.hasTheLastCopy() {
		t.Error("a may leave, although only it has the old event")
	}
	until(t, "b to object to the removal of a", func() bool { return !b.HasAllOf("a") })
	until(t, "a to be complete", func() bool { c.mu.Lock(); defer c.mu.Unlock(); return c.peers["a"].Complete })
	former := c.start("former", false) // only stores have the events of a node that has left
	former.mustPut("/of-a-former-node")
	c.settled(a, b, former)
	former.stop()
	c.updatePeer("former", func(p *peers.Peer) { p.Left = true })
	c.updatePeer("a", func(p *peers.Peer) { p.Region = "far" })
	n := c.start("new", true)
	until(t, "the new node to have a copy", func() bool { return !n.catchUp.Status().Copied.IsZero() })
	if n.paths()["/old"] != 1 {
		t.Error("a new node without a retention copied the store that lacks the old event")
	}
	n.stop()
	a.stop()
	g.mustPut("/while-a-is-down")
	c.settled(b, g)
	g.stop()
	c.updatePeer("g", func(p *peers.Peer) { p.Left = true })
	a = c.start("a", true, func(o *Options) { o.Dir = a.options.Dir })
	until(t, "a to decide about a copy", func() bool { s := a.catchUp.Status(); return s.Problem != "" || !s.Copied.IsZero() })
	if problem := a.catchUp.Status().Problem; a.paths()["/old"] != 1 || !strings.Contains(problem, "shorter --retention") {
		t.Errorf("a has %v and the problem %q; want its old event, and the retention as the cause", a.paths(), problem)
	}
}

func TestLeavingNodeAcknowledgesNoEventThatNobodyWouldRead(t *testing.T) {
	c := newCluster(t, "a")
	a, g := c.start("a", true), c.start("g", false)
	g.mustPut("/before")
	resume := g.HandOver(t.Context())
	late := []*event.Event{{Type: event.BinaryDownload, Owner: "acme", PackageID: "p", Path: "/late"}}
	if err := g.recorder.Store(t.Context(), late); !errors.Is(err, event.ErrUnavailable) {
		t.Errorf("got %v, want %v", err, event.ErrUnavailable)
	}
	resume() // the cluster refused
	g.mustPut("/after")
	c.settled(a, g)
	if paths := a.paths(); len(paths) != 2 || paths["/late"] != 0 {
		t.Errorf("stored %v, want the two acknowledged events", paths)
	}
}

func TestDatabaseFromBeforeNoAnalyticsMayBeTheLastCopy(t *testing.T) {
	c := newCluster(t, "a")
	a := c.start("a", true)
	a.mustPut("/old")
	c.settled(a)
	a.stop()
	if only := c.start("a", false, func(o *Options) { o.Dir = a.options.Dir }).LastCopy(t.Context()); !only.Unused {
		t.Errorf("got %+v, want the unused database", only)
	}
}
