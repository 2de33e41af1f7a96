package analytics

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestALostFileOfHeldRowsIsNotReplacedByANodeThatDeletedThem(t *testing.T) {
	c, dir := newCluster(t, "a"), t.TempDir()
	archiving := func(o *Options) { o.Archive.URL, o.Retention.Archive = dir, new(time.Duration) }
	a, b := c.start("a", true, keepingDays(90), archiving), c.start("b", true, keepingDays(90))
	old := a.putOld(100)
	a.putOld(10)
	c.settled(a, b)

	b.expire(old)
	for moved := true; moved; {
		moved, _ = a.store.MoveMonth(t.Context(), time.Now().AddDate(0, 0, 2))
	}

	a.stop()
	require.NoError(t, os.Remove(filepath.Join(a.store.MonthFilesDir(), a.store.MonthFiles()[0].Path)))
	a = c.restart(a, archiving)

	testwait.Until(t, "the copy is refused", func() bool { return strings.Contains(a.catchUp.Status().Problem, "the archive must keep") })
	if a.store.Expired(old) {
		t.Error("a held day has expired without a seal")
	}
}

func TestHeldRowsAreALastCopy(t *testing.T) {
	c := newCluster(t, "a")
	archiving := func(o *Options) { o.Archive.URL, o.Retention.Archive = t.TempDir(), new(time.Duration) }
	a, b := c.start("a", true, keepingDays(90), archiving), c.start("b", true, keepingDays(90))
	testwait.Until(t, "a holds its rows", a.store.HoldsRows)
	a.putOld(100)
	c.settled(a, b)

	assert.True(t, a.lastCopyNow().Held, "the archiving node has the last copy of held rows")
	assert.False(t, b.lastCopyNow().Held, "the node without an archive has the last copy of held rows")
}
