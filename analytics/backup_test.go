package analytics

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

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
	if n, err := b.exported(t.Context()); n != 43 || err != nil {
		t.Errorf("beside a complete store: %d events, %v", n, err)
	}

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
	if got.Contents.Rows != 43 || got.Lacks != "" || !slices.Equal(got.Away, []string{"a"}) {
		t.Errorf("backup: %+v", got)
	}
	if n, err := gateway.exported(t.Context()); n != 43 || err != nil {
		t.Errorf("afterwards: %d events, %v", n, err)
	}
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
	if got := b.backUp(); got.Contents.Rows != 19 || got.Node != "a" || got.Lacks != "" || got.Retention == nil {
		t.Errorf("backup: %+v", got)
	}
	if got := <-archived; !strings.Contains(got.Lacks, "events of node g") {
		t.Errorf("the archive of b lacks %+v", got)
	}
	if n, err := b.exported(t.Context()); n != 19 || err != nil {
		t.Errorf("export: %d events, %v", n, err)
	}
}

func TestBackupsAreIncompleteAfterADatabaseIsLost(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, gateway := c.start("a", true), c.start("g", false)
	record(t, gateway, 3)
	c.settled(a, gateway)
	gateway.stop() // so no stream shows a gap
	earlier := &status.EarlierBackup{Name: "monday.backup", History: a.backUp().History}
	if got := a.backUpAfter(earlier); got.Contents.Rows != 3 || got.Lacks != "" {
		t.Fatalf("before the loss: %+v", got)
	}

	a.stop()
	require.NoError(t, os.RemoveAll(filepath.Join(a.options.Dir, "analytics")))
	a = c.restart(a)
	if got := a.backUpAfter(earlier); !strings.Contains(got.Lacks, "events that monday.backup has") {
		t.Errorf("after the loss: %+v", got)
	}
	if got := a.backUp(); got.Lacks != "" {
		t.Errorf("after the events were given up: %+v", got)
	}
}
