package analytics

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
)

// countedCalls calls back before each request for positions.
type countedCalls struct {
	peers.Caller
	before func(node string)
}

func (c countedCalls) Stream(ctx context.Context, node, path string, in any) (io.ReadCloser, error) {
	if path == peers.PathPositions {
		c.before(node)
	}
	return c.Caller.Stream(ctx, node, path, in)
}

// lastCopyNow is LastCopy that asks each store once, and doesn't wait for copies.
func (n *node) lastCopyNow() LastCopy {
	ctx, cancel := context.WithCancel(n.t.Context())
	defer cancel()
	var asked sync.Map
	direct := n.caller
	defer func() { n.caller = direct }()
	n.caller = countedCalls{direct, func(node string) {
		if _, again := asked.LoadOrStore(node, true); again {
			cancel()
		}
	}}
	return n.LastCopy(ctx)
}

// expire deletes the rows of a day that is older than the retention.
func (n *node) expire(day time.Time) {
	n.t.Helper()
	later := time.Now().Add(48 * time.Hour) // days are deleted a day after their rollup
	testwait.Until(n.t, "the day has expired", func() bool {
		_, _ = n.store.Roll(n.t.Context(), later)
		_, _ = n.store.Expire(n.t.Context(), later)
		return n.store.Expired(day)
	})
}

// putOld records an event of some days ago, with the path /old, and returns its time.
func (n *node) putOld(days int) time.Time {
	n.t.Helper()
	at := time.Now().AddDate(0, 0, -days)
	require.NoError(n.t, n.recorder.Store(n.t.Context(), []*event.Event{{Time: at, Type: event.BinaryDownload, Owner: "acme", PackageID: "p", Path: "/old", Countable: true}}))
	return at
}

func keepingDays(days int) func(*Options) {
	return func(o *Options) { o.Retention.Node = new(time.Duration(days) * 24 * time.Hour) }
}

func TestSpoolIsTheLastCopyUnlessARunningStoreHasIt(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, g := c.start("a", true), c.start("g", false)
	assert.Zero(t, g.lastCopyNow(), "what only g has before any event")
	assert.False(t, g.Unshared(), "g may have unshared events before any event")
	assert.False(t, a.Unshared(), "a may have unshared events before any event")

	g.mustPut("/x")
	if only := g.LastCopy(t.Context()); only != (LastCopy{}) {
		t.Errorf("while a runs, only g has %+v", only)
	}
	testwait.Until(t, "a has reported its position", func() bool { return g.spool.Unshipped() == 0 })
	a.stop() // its disk may be lost
	assert.Equal(t, LastCopy{Batches: 1}, g.lastCopyNow(), "what only g has while a is down")
	assert.True(t, g.Unshared(), "g may have unshared events while a is down")
}

func TestTotalsAndUnreadableStoresAreLastCopies(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a := c.start("a", true, keepingDays(30))
	old := a.putOld(40)
	c.settled(a)
	a.expire(old)
	a.purge()
	assert.Equal(t, LastCopy{Stored: true}, a.lastCopyNow(), "last copy with totals of expired days")
	require.NoError(t, a.store.Close(t.Context()))
	c.start("b", true)
	c.updatePeer("b", func(p *peers.Peer) { p.Complete = true })
	assert.Equal(t, LastCopy{Stored: true, Unreadable: true}, a.lastCopyNow(), "last copy with an unreadable store")
	assert.True(t, a.Unshared(), "an unreadable store may have unshared events")
}

func TestSpoolThatCannotBeOpenedIsNotEmpty(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "g")
	g := c.start("g", false)
	g.mustPut("/unshipped")
	g.stop()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	g = c.start("g", false, func(o *Options) { o.Dir, o.Cluster.NATSListen = g.options.Dir, taken.Addr().String() })
	only := g.LastCopy(t.Context())
	assert.True(t, only.Unopened, "the last copy includes the unopened spool: %+v", only)
	assert.True(t, g.Unshared(), "an unopened spool may have unshared events")
}

func TestStreamOfANodeThatIsDownIsNoCopy(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b, g := c.start("a", true), c.start("b", true), c.start("g", false)
	g.mustPut("/first")
	c.whole([]*node{a, b}, "/first")
	testwait.Until(t, "a may be removed", func() bool { return b.HasAllOf(t.Context(), "a") && b.HasAllOf(t.Context(), "g") })
	resume, err := b.manager.Pause(t.Context())
	require.NoError(t, err)
	g.mustPut("/only-on-a")
	c.settled(a, g)
	g.stop()
	resume()
	assert.Equal(t, LastCopy{Stored: true, Events: 2}, a.lastCopyNow(), "what only a has while g is down")
	assert.True(t, a.Unshared(), "a may have unshared events while g is down")

	testwait.Until(t, "b objects to the removal of a", func() bool { return !b.catchUp.HasStoreOf(t.Context(), "a") })
	assert.False(t, b.HasAllOf(t.Context(), "a"), "a may be removed although b lacks its event")
	assert.False(t, b.HasAllOf(t.Context(), "g"), "g may be removed although b lacks its event")
}

func TestShorterRetentionOfAnotherNodeDeletesNothingHere(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b, g := c.start("a", true, keepingDays(0)), c.start("b", true, keepingDays(400)), c.start("g", false)
	old := g.putOld(500)
	c.settled(a, b, g)
	g.stop()
	c.updatePeer("g", func(p *peers.Peer) { p.Left = true })
	if !a.lastCopyNow().Stored {
		t.Error("a may leave, although b will delete the old event tomorrow")
	}
	b.expire(old)
	c.whole([]*node{a}, "/old")
	c.updatePeer("a", func(p *peers.Peer) { p.Region = "far" })
	n := c.start("new", true)
	c.whole([]*node{n}, "/old") // not from the nearer node
	if b.HasAllOf(t.Context(), "a") {
		t.Error("a may be removed, although b has deleted the old event")
	}
	n.stop()
	a.stop()
	c.visit("while-a-is-down", b)
	a = c.restart(a)
	a.refusesCopy("node new") // it may have events that b has dropped
	c.whole([]*node{a, c.restart(n)}, "/old", "/while-a-is-down")
}

func TestShorterRetentionIsNoCopyOfASpool(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		days int // of n
		want LastCopy
	}{
		"longer": {0, LastCopy{Batches: 1, Awaited: "n"}},
		"equal":  {30, LastCopy{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, "n")
			n, b := c.start("n", true, keepingDays(test.days)), c.start("b", true, keepingDays(30))
			n.mustPut("/first")
			c.whole([]*node{n, b}, "/first")
			testwait.Until(t, "b knows the retention of n", func() bool { return test.days == 30 || len(b.spool.Longer("b")) > 0 })
			n.stop()
			b.stop()
			b = c.restart(b)
			g := c.start("g", false) // has never heard from n
			g.putOld(40)
			c.settled(b, g)
			if only := g.lastCopyNow(); only != test.want {
				t.Errorf("while n is down, only g has %+v, want %+v", only, test.want)
			}
			if got := b.HasAllOf(t.Context(), "g"); got != (test.want == LastCopy{}) {
				t.Errorf("while n is down, HasAllOf is %v", got)
			}
			c.restart(n)
			testwait.Until(t, "g may leave", func() bool { return g.lastCopyNow() == LastCopy{} })
		})
	}
}

func TestLeavingNodeAcknowledgesNoEventThatNobodyWouldRead(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, g := c.start("a", true), c.start("g", false)
	g.mustPut("/before")
	resume := g.HandOver(t.Context())
	late := []*event.Event{{Type: event.BinaryDownload, Owner: "acme", PackageID: "p", Path: "/late"}}
	if err := g.recorder.Store(t.Context(), late); !errors.Is(err, event.ErrUnavailable) {
		t.Errorf("error of storing an event after the handover: got %v, want %v", err, event.ErrUnavailable)
	}
	resume() // the cluster refused
	g.mustPut("/after")
	c.settled(a, g)
	paths := a.paths()
	assert.Len(t, paths, 2, "stored paths: only the acknowledged events")
	assert.Zero(t, paths["/late"], "rows of the refused event")
}

func TestDatabaseFromBeforeNoAnalyticsMayBeTheLastCopy(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a := c.start("a", true)
	a.mustPut("/old")
	c.settled(a)
	a.stop()
	if only := c.start("a", false, func(o *Options) { o.Dir = a.options.Dir }).LastCopy(t.Context()); !only.Unused {
		t.Errorf("got %+v, want the unused database", only)
	}
}

func TestAStoreWithUnnoticedDamageIsHealedBeforeItCountsAsACopy(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b := c.start("a", true), c.start("b", true)
	a.putOld(200)
	c.settled(a, b)
	_, err := a.store.MoveMonth(t.Context(), time.Now().Add(time.Hour))
	require.NoError(t, err)

	name := filepath.Join(a.store.MonthFilesDir(), a.store.MonthFiles()[0].Path)
	content, err := os.ReadFile(name)
	if err == nil {
		content[bytes.LastIndex(content, []byte("DuckDB"))] ^= 1 // reads still succeed
		err = os.WriteFile(name, content, 0o600)
	}
	require.NoError(t, err)

	assert.Zero(t, b.LastCopy(t.Context()), "what only b has")
	assert.EqualValues(t, 1, a.store.FilesLost(), "lost files that a has noticed")
	assert.Equal(t, 1, a.paths()["/old"], "rows of the damaged file on a")
}
