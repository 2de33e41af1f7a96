package analytics

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestReturningStoreReadsLateEventsBeforeTheirDayExpires(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b := c.start("a", true, keepingDays(30)), c.start("b", true, keepingDays(30))
	old := a.putOld(40)
	c.settled(a, b)
	testwait.Until(t, "b has had the totals for two days", func() bool {
		_, _ = b.store.Roll(t.Context(), time.Now())
		return b.query(`UPDATE rolled_days SET built = built - INTERVAL 2 DAY`) == "1"
	})
	b.stop()
	a.putOld(40)
	a.stored()
	a.stop() // so that b certainly tries before it reads
	b = c.restart(b)
	_, err := b.store.Expire(t.Context(), time.Now())
	require.NoError(t, err)
	a = c.restart(a)
	c.settled(a, b)
	for _, n := range []*node{a, b} {
		n.expire(old)
		if total := n.query(`SELECT sum(downloads)::VARCHAR FROM rollup_hours`); total != "2" {
			t.Errorf("%s has a total of %s, want 2; only a has %+v", n.self, total, a.lastCopyNow())
		}
	}
}

func TestStoresWithTheSameExpiredDaysContainEachOther(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a := c.start("a", true, keepingDays(30))
	old := a.putOld(40)
	c.settled(a)
	a.expire(old)
	a.purge()
	a.stop()
	a = c.start("a", true, func(o *Options) { o.Dir = a.options.Dir }) // without a retention
	a.putOld(100)
	b := c.start("b", true)
	testwait.Until(t, "b has copied a", func() bool { return !b.catchUp.Status().Copied.IsZero() })
	c.whole([]*node{a, b}, "/old")
	if only := a.lastCopyNow(); only != (LastCopy{}) {
		t.Errorf("the stores are equal, but only a has %+v", only)
	}
}

func TestStoreThatIsDownMayHaveTheEventsOfARemovedNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b := c.start("a", true), c.start("b", true)
	testwait.Until(t, "a may be removed", func() bool { return b.HasAllOf(t.Context(), "a") })
	c.cutOff("b", true)
	resume, err := b.manager.Pause(t.Context())
	require.NoError(t, err)
	defer resume()
	c.visit("g", a)
	c.updatePeer("g", func(p *peers.Peer) { *p = peers.Peer{ID: "g", Removed: true} })
	a.stop()
	if b.catchUp.HasStoreOf(t.Context(), "a") {
		t.Error("a may be removed, although only it has the event of g")
	}
}

// With external JetStream servers, the stream of such a node can be read, so only its store is in doubt.
func TestNodeNotHeardOfSinceTheStartMayHaveAStore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "b")
	c.updatePeer("a", func(p *peers.Peer) { p.Unheard = true })
	c.updatePeer("g", func(*peers.Peer) {})
	b := c.start("b", true)
	assert.False(t, b.catchUp.HasStoreOf(t.Context(), "a"), "b has the store of the unknown node")
	assert.True(t, b.catchUp.HasStoreOf(t.Context(), "g"), "b has the store of the gateway")
}

func TestNodesThatAreLostTogetherAreRemovedInTurn(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "b")
	a, b, g := c.start("a", true), c.start("b", true), c.start("g", false)
	testwait.Until(t, "b has read all", func() bool { return b.HasAllOf(t.Context(), "a") && b.HasAllOf(t.Context(), "g") })
	c.cutOff("b", true)
	g.stop()
	a.stop()
	for _, id := range []string{"g", "a"} {
		if !b.HasAllOf(t.Context(), id) {
			t.Errorf("%s can't be removed", id)
		}
		c.updatePeer(id, func(p *peers.Peer) { *p = peers.Peer{ID: id, Removed: true} })
	}
}
