package analytics

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// restartBehind starts a node again, whose readers store nothing until release is called.
func (c *cluster) restartBehind(n *node) (_ *node, release func()) {
	held := make(chan struct{})
	release = sync.OnceFunc(func() { close(held) })
	n = c.restart(n, func(o *Options) {
		o.Fault = func(step string) {
			if step == "ingest session" {
				<-held
			}
		}
	})
	c.t.Cleanup(release)
	return n, release
}

func (n *node) exported(ctx context.Context) (int64, error) {
	result, err := n.Exports().Write(ctx, io.Discard, exports.Query{Kind: exports.Events, Format: exports.NDJSON})
	return result.Rows, err
}

func (n *node) backUp() status.CopyInfo {
	n.t.Helper()
	return n.backUpAfter(nil)
}

func (n *node) backUpAfter(earlier *status.EarlierBackup) status.CopyInfo {
	n.t.Helper()
	copied, err := n.OpenCopy(n.t.Context(), earlier)
	require.NoError(n.t, err)
	defer copied.Close()
	_, err = io.Copy(io.Discard, copied)
	require.NoError(n.t, err)
	return copied.CopyInfo
}

func TestNodeThatCatchesUpGivesNoFraction(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b, gateway := c.start("a", true), c.start("b", true), c.start("g", false)
	record(t, a, 3)
	c.settled(a, b, gateway)
	testwait.Until(t, "both stores are complete", func() bool { return c.peer("a").Complete && c.peer("b").Complete })
	b.stop()
	record(t, gateway, 40)
	c.settled(a, gateway)

	b, release := c.restartBehind(b)
	n, err := b.exported(t.Context())
	assert.NoError(t, err, "export while a complete store runs")
	assert.EqualValues(t, 43, n, "exported events while a complete store runs")

	a.stop()
	for _, asked := range []*node{b, gateway} {
		impatient, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		if n, err := asked.exported(impatient); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s doesn't wait for the only store: %d events, %v", asked.self, n, err)
		}
		cancel()
	}

	release()
	got := b.backUp()
	assert.EqualValues(t, 43, got.Contents.Rows, "rows in the backup")
	assert.Empty(t, got.Lacks, "what the backup lacks")
	assert.Equal(t, []string{"a"}, got.Away, "nodes that were down during the backup")

	n, err = gateway.exported(t.Context())
	assert.NoError(t, err, "export after catching up")
	assert.EqualValues(t, 43, n, "exported events after catching up")
}

func TestEventsOfANodeThatIsDownComeFromTheStoreThatHasThem(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b, gateway := c.start("a", true), c.start("b", true), c.start("g", false)
	record(t, a, 2)
	c.settled(a, b, gateway)
	testwait.Until(t, "both stores are complete", func() bool { return c.peer("a").Complete && c.peer("b").Complete })
	b.stop()
	record(t, gateway, 17)
	c.settled(a, gateway)
	gateway.stop()
	b = c.restart(b)

	archived := make(chan status.Shortfall, 1)
	go func() { archived <- b.awaitArchived(t.Context()) }()
	got := b.backUp()
	assert.EqualValues(t, 19, got.Contents.Rows, "rows in the backup")
	assert.Equal(t, "a", got.Node, "node that made the backup")
	assert.Empty(t, got.Lacks, "what the backup lacks")
	assert.NotNil(t, got.Retention, "retention in the backup")

	assert.Contains(t, (<-archived).Lacks, "events of node g", "what the archive of b lacks")

	n, err := b.exported(t.Context())
	assert.NoError(t, err, "export")
	assert.EqualValues(t, 19, n, "exported events")
}

func TestBackupsAreIncompleteAfterADatabaseIsLost(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, gateway := c.start("a", true), c.start("g", false)
	record(t, gateway, 3)
	c.settled(a, gateway)
	gateway.stop() // so no stream shows a gap
	earlier := &status.EarlierBackup{Name: "monday.backup", History: a.backUp().History}
	got := a.backUpAfter(earlier)
	require.EqualValues(t, 3, got.Contents.Rows, "rows in the backup before the loss")
	require.Empty(t, got.Lacks, "what the backup lacks before the loss")

	a.stop()
	require.NoError(t, os.RemoveAll(filepath.Join(a.options.Dir, "analytics")))
	a = c.restart(a)
	assert.Contains(t, a.backUpAfter(earlier).Lacks, "events that monday.backup has", "what the backup lacks after the loss")
	assert.Empty(t, a.backUp().Lacks, "what the backup lacks after the events were given up")
}
