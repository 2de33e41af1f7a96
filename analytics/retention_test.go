package analytics

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestMembersFollowTheLongestRetention(t *testing.T) {
	t.Parallel()
	const long = 900 * 24 * time.Hour
	c := newCluster(t, "a")
	a, short := c.start("a", true, keepingDays(900)), c.start("s", true, keepingDays(30))
	joined, gateway := c.start("b", true), c.start("g", false)
	record(t, a, 1)
	c.settled(a, short, joined, gateway)
	testwait.Until(t, "the nodes without the setting know the longest", func() bool { return joined.Retention() == long && gateway.Retention() == long })

	joined.stop()
	testwait.Until(t, "a is complete", func() bool { return c.peer("a").Complete })
	got := short.backUp()
	assert.Equal(t, "a", got.Node, "source of the backup while a runs")
	assert.Empty(t, got.Longer, "nodes with a longer retention than the backup while a runs")

	testwait.Until(t, "s is complete, and has heard from a", func() bool { return c.peer("s").Complete && short.spool.Retentions()["a"] == long })
	a.stop()
	got = short.backUp()
	assert.Equal(t, "s", got.Node, "source of the backup while a is down")
	assert.Empty(t, got.Lacks, "what the backup lacks while a is down")
	assert.Contains(t, got.Longer, "a", "nodes with a longer retention than the backup while a is down")
}

func TestABackupHasTheOtherOldEventsOfAStoreThatLostAFile(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, short := c.start("a", true, keepingDays(900)), c.start("s", true, keepingDays(30))
	lost, kept := a.putOld(200), a.putOld(100)
	c.settled(a, short)
	short.expire(lost)
	short.expire(kept)
	testwait.Until(t, "a month is in a file", func() bool {
		_, err := a.store.MoveMonth(t.Context(), time.Now().AddDate(0, 0, 2))
		return err == nil && len(a.store.MonthFiles()) > 0
	})

	testwait.Until(t, "both are complete", func() bool { return c.peer("a").Complete && c.peer("s").Complete })
	a.stop()
	require.NoError(t, os.Remove(filepath.Join(a.store.MonthFilesDir(), a.store.MonthFiles()[0].Path)))
	a = c.restart(a, keepingDays(900))
	testwait.Until(t, "a lacks only the file", func() bool { return c.peer("s").Complete && !a.catchUp.Lacks().WithoutFiles().Any() })

	for _, asked := range []*node{a, short} {
		got := asked.backUp()
		assert.Equal(t, "a", got.Node, "source of the backup that %s was asked for", asked.self)
		assert.NotEmpty(t, got.Lacks, "what the backup lacks that %s was asked for", asked.self)
	}
}

func TestAShorterRetentionIsAnnouncedAndCountsAtOnceForLeaving(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b := c.start("a", true), c.start("b", true)
	a.putOld(100)
	a.putOld(1)
	c.settled(a, b)

	b.stop()
	keepingDays(40)(&b.options)
	b.options.Retention.Delay = 7 * 24 * time.Hour
	b = c.restart(b)

	store := b.Status(t.Context()).Store
	assert.Equal(t, a.Retention(), store.Retention, "retention of b during the delay")
	require.Len(t, store.Shortenings, 1, "announced shortenings")
	assert.EqualValues(t, 1, store.Shortenings[0].Events, "events that the shortening will delete")

	if only := a.lastCopyNow(); !only.Stored {
		t.Errorf("a may leave, although b is about to delete its old event: %+v", only)
	}
}

func TestACopyOfAShorterRetentionProvesNothingToTheArchive(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "b")
	b := c.start("b", true, keepingDays(30))
	b.mustPut("/x")
	c.settled(b)
	b.purge()

	a := c.start("a", true)
	c.whole([]*node{a}, "/x")
	if len(a.unproven()) == 0 {
		t.Error("the archive would take the copied positions for proof that a has all their events")
	}
}
