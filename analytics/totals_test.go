package analytics

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// total returns the number of downloads in the totals of finished days.
func (n *node) total() string {
	return n.query(`SELECT coalesce(sum(downloads), 0)::VARCHAR FROM rollup_hours SEMI JOIN rolled_days USING (day)`)
}

// copied waits until the node has installed a copy of another store.
func (n *node) copied() {
	n.t.Helper()
	testwait.Until(n.t, n.self+" has copied a store", func() bool {
		st := n.catchUp.Status()
		require.Empty(n.t, st.Problem, "catch-up problem of node %s", n.self)
		return !st.Copied.IsZero()
	})
}

// refusesCopy waits until the node reports that it doesn't copy a store, for a reason that contains some text.
func (n *node) refusesCopy(reason string) {
	n.t.Helper()
	testwait.Until(n.t, n.self+" waits for "+reason, func() bool {
		st := n.catchUp.Status()
		if !st.Copied.IsZero() {
			n.t.Fatalf("%s has copied a store", n.self)
		}
		return strings.Contains(st.Problem, reason) && st.Lacks != ""
	})
}

// While n is down, b deletes an imported event. Then the only other node that has it is down for long.
func TestCopyOfAShorterRetentionSkipsNoEvents(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ store, dropped bool }{
		"a store has what b dropped":      {true, true},
		"a store has what b only counted": {true, false},
		"a spool has what b dropped":      {false, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, "a")
			a, n, b := c.start("a", test.store), c.start("n", true), c.start("b", true, keepingDays(30))
			old := a.putOld(40)
			c.whole([]*node{n, b}, "/old")
			n.stop()
			if test.dropped {
				b.expire(old)
			}
			a.putOld(40)
			c.settled(a, b)
			b.expire(old)
			a.stop()
			c.updatePeer("a", func(p *peers.Peer) { p.Since = time.Now().Add(-time.Hour) })
			n = c.restart(n)
			n.refusesCopy("node a")
			c.restart(a)
			testwait.Until(t, "n has both events", func() bool { return n.paths()["/old"] == 2 && !n.Incomplete().Any() })
		})
	}
}

func TestStoreThatDroppedLateEventsCopiesTheirTotals(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	paused, _, release := pauseCopy(t)
	a, b := c.start("a", true, keepingDays(30)), c.start("b", true, keepingDays(30), paused)
	old := a.putOld(40)
	c.whole([]*node{a, b}, "/old")
	c.cutOff("b", true)
	b.expire(old)
	a.putOld(40)
	c.settled(a, b)
	a.expire(old)
	c.cutOff("b", false)
	if only := a.lastCopyNow(); only != (LastCopy{Stored: true}) {
		t.Fatalf("the totals are %s on a and %s on b, but only a has %+v", a.total(), b.total(), only)
	}
	release()
	b.stop() // totals are compared after a start, and otherwise only every few minutes
	b = c.restart(b)
	testwait.Until(t, "a may leave", func() bool { return a.lastCopyNow() == LastCopy{} })
	if total := b.total(); total != "2" {
		t.Errorf("b has a total of %s, want 2", total)
	}
}

func TestStoreCopiesRowsThatItsFirstSourceHadDeleted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b := c.start("a", true), c.start("b", true, keepingDays(30))
	old := a.putOld(40)
	c.whole([]*node{a, b}, "/old")
	b.expire(old)
	a.purge()
	a.stop()
	c.updatePeer("a", func(p *peers.Peer) { p.Left = true }) // like a node that has been down for long
	n := c.start("new", true)
	n.copied()
	c.updatePeer("a", func(p *peers.Peer) { p.Left = false })
	a = c.restart(a)
	c.whole([]*node{n}, "/old")
	assert.Zero(t, a.lastCopyNow(), "what only a has")
	assert.True(t, b.catchUp.Status().Copied.IsZero(), "b has copied a store needlessly: %+v", b.catchUp.Status())
}

func TestStoreWithPartOfAnExpiredDayCopiesTheOtherDays(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b := c.start("a", true), c.start("b", true, keepingDays(30))
	old := b.putOld(40)
	c.whole([]*node{a, b}, "/old")
	a.stop()
	b.putOld(40)
	b.mustPut("/recent")
	c.settled(b)
	b.expire(old)
	b.purge()
	a = c.restart(a)
	a.copied()
	c.whole([]*node{a}, "/old", "/recent")
	if only := b.lastCopyNow(); only != (LastCopy{Stored: true}) {
		t.Errorf("b has the greater total, but only b has %+v", only)
	}
}

// An archive has no position for a stream whose rows have all expired.
func TestNewNodeCopiesTotalsThatNoStreamLeadsTo(t *testing.T) {
	t.Parallel()
	first := newCluster(t, "a")
	a := first.start("a", true, keepingDays(30))
	old := a.putOld(40)
	first.settled(a)
	a.expire(old)

	totals, err := a.store.WriteTotals(t.Context())
	require.NoError(t, err)
	restored := func(o *Options) {
		dir := strings.Replace(filepath.Dir(a.store.MonthFilesDir()), a.options.Dir, o.Dir, 1)
		require.NoError(t, errors.Join(os.MkdirAll(dir, 0o700), os.Rename(totals, filepath.Join(dir, store.DatabaseFile))))
	}

	c := newCluster(t, "r")
	c.start("r", true, keepingDays(30), restored)
	n := c.start("n", true, keepingDays(30))
	testwait.Until(t, "n is complete", func() bool { return !n.Incomplete().Any() })
	if got := n.total(); got != "1" {
		t.Errorf("n has totals of %s downloads, want 1", got)
	}
}
