package analytics

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// visit starts a node that records an event with its name as the path, and leaves when some stores have it.
func (c *cluster) visit(id string, stores ...*node) {
	c.t.Helper()
	g := c.start(id, false)
	g.mustPut("/" + id)
	c.settled(append(stores, g)...)
	g.stop()
	c.updatePeer(id, func(p *peers.Peer) { p.Left = true })
}

// whole waits until each store is complete and has these paths, each once.
func (c *cluster) whole(stores []*node, paths ...string) {
	c.t.Helper()
	want := map[string]int{}
	for _, path := range paths {
		want[path] = 1
	}
	for _, n := range stores {
		id := n.options.NodeID
		testwait.Until(c.t, id+" has all events", func() bool {
			st := n.Status(c.t.Context())
			return st.Store.Events >= int64(len(want)) && st.CatchUp.From == "" && !n.Incomplete().Any() && c.peer(id).Complete
		})
		got, st := n.paths(), n.catchUp.Status()
		assert.Equal(c.t, want, got, "events of node %s by path", id)
		assert.Zero(c.t, st.Gaps, "gaps of node %s", id)
		assert.Empty(c.t, st.Problem, "catch-up problem of node %s", id)
	}
}

func TestStoresThatLackEventsOfEachOtherGetAll(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b := c.start("a", true), c.start("b", true)
	c.visit("both", a, b)
	b.stop()
	c.visit("only-a", a)
	a.stop()
	b = c.restart(b)
	c.visit("only-b", b)
	a = c.restart(a)
	c.whole([]*node{a, b}, "/both", "/only-a", "/only-b")
	if a.hash() != b.hash() {
		t.Error("the stores have different rows")
	}
}

// copyHook calls duringCopy when the first part of another node's database arrives.
type copyHook struct {
	peers.Caller
	duringCopy func()
}

func (h copyHook) Stream(ctx context.Context, node, path string, in any) (io.ReadCloser, error) {
	body, err := h.Caller.Stream(ctx, node, path, in)
	if err != nil || path != peers.PathCopy {
		return body, err
	}
	first := make([]byte, 6) // an empty frame comes before the snapshot is made
	if _, err := io.ReadFull(body, first); err != nil {
		return nil, errors.Join(err, body.Close())
	}
	h.duringCopy()
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(first), body), body}, nil
}

// pauseCopy returns an option with which a node's first copy waits. await returns when it does.
func pauseCopy(t *testing.T) (option func(*Options), await, release func()) {
	copying, released := make(chan struct{}), make(chan struct{})
	option = func(o *Options) {
		o.Cluster.Caller = copyHook{o.Cluster.Caller, sync.OnceFunc(func() {
			close(copying)
			select {
			case <-released:
			case <-t.Context().Done():
			}
		})}
	}
	return option, func() { <-copying }, func() { close(released) }
}

func TestNewNodeKeepsWhatItStoresDuringACopy(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, g := c.start("a", true), c.start("g", false)
	g.mustPut("/before")
	c.settled(a, g)
	g.purge()
	paused, copying, release := pauseCopy(t)
	b := c.start("b", true, paused)
	copying()

	st := b.catchUp.Status()
	assert.Equal(t, "a", st.From, "source of the copy")
	assert.Equal(t, 1, st.Gaps, "gaps during the copy")
	assert.False(t, c.peer("b").Complete, "b announces a complete store during the copy")
	assert.True(t, b.Incomplete().Any(), "b lacks events during the copy")
	assert.False(t, b.HasAllOf(t.Context(), "a"), "b has all events of a during the copy")

	testwait.Until(t, "a answers the reports of b", func() bool { return !b.ReportsLack().Any() })
	c.updatePeer("b", func(p *peers.Peer) { p.Complete = true }) // gossip is late
	assert.Equal(t, LastCopy{Stored: true, Events: 1}, a.lastCopyNow(), "what only a has before b has its events")
	g.mustPut("/during")
	c.settled(a, b, g)
	g.purge()
	c.cutOff("a", true) // there is no second copy
	release()
	testwait.Until(t, "the copy is installed", func() bool { return !b.catchUp.Status().Copied.IsZero() })
	g.mustPut("/after")
	c.cutOff("a", false)
	c.whole([]*node{a, b}, "/before", "/during", "/after")
	if only := a.LastCopy(t.Context()); only != (LastCopy{}) {
		t.Errorf("after the copy, only a has %+v", only)
	}
}

func TestStoresWithMissingFilesAreCopied(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b := c.start("a", true), c.start("b", true)
	a.mustPut("/old")
	c.settled(a, b)
	moved, err := b.store.MoveMonth(t.Context(), time.Now().AddDate(1, 0, 0))
	require.NoError(t, err)
	require.True(t, moved, "a month was moved to a file")

	b.stop()
	require.NoError(t, os.Remove(filepath.Join(b.store.MonthFilesDir(), b.store.MonthFiles()[0].Path)))
	c.whole([]*node{c.restart(b)}, "/old")
}

func TestAStoreWithoutPeersNamesTheMonthsOfMissingFiles(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a := c.start("a", true)
	a.mustPut("/old")
	c.settled(a)
	moved, err := a.store.MoveMonth(t.Context(), time.Now().AddDate(1, 0, 0))
	require.NoError(t, err)
	require.True(t, moved, "a month was moved to a file")

	a.stop()
	file := a.store.MonthFiles()[0]
	require.NoError(t, os.Remove(filepath.Join(a.store.MonthFilesDir(), file.Path)))

	got := c.restart(a).Status(t.Context()).Store.MissingMonths
	if want := []string{file.Oldest.UTC().Format("2006-01")}; !slices.Equal(got, want) {
		t.Errorf("missing months after a month file was deleted: got %v, want %v", got, want)
	}
}

// A power failure, or a lost disk, takes events from a stream that only one of two stores has read.
func TestEventsThatAStreamLostAreCopied(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b := c.start("a", true), c.start("b", true)
	// Each loss needs a copy of its own, so that none hides another.
	g, want := c.start("g", false), []string{"/1", "/2", "/3"}
	for _, path := range want {
		g.mustPut(path)
	}
	restartWith := func(spool string) {
		g.stop()
		replaceSpool(t, g.options.Dir, spool)
		g = c.restart(g)
	}
	put := func(path string) {
		g.mustPut(path)
		testwait.Until(t, "a has "+path, func() bool { return a.paths()[path] == 1 })
		want = append(want, path)
	}
	for _, lose := range []func(){
		func() { // the beginning of a new stream, whose sequences b has read in the old one
			restartWith(t.TempDir())
			put("/beginning")
			g.purge()
			put("/next")
		},
		func() {
			before := copyOfSpool(t, g.options.Dir)
			put("/end")
			restartWith(before)
		},
		func() {
			put("/all")
			restartWith(t.TempDir())
		},
	} {
		c.whole([]*node{b}, want...)
		b.stop()
		lose()
		b = c.restart(b)
	}
	c.whole([]*node{b}, want...)
}

// A full spool deletes messages that one store has, while another one is still reading those before them.
func TestMessagesDeletedAheadOfAReaderAreCopied(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	var stall atomic.Bool
	stalled, resume := make(chan struct{}), make(chan struct{})
	a, g := c.start("a", true), c.start("g", false)
	b := c.start("b", true, func(o *Options) {
		o.Fault = func(step string) {
			if step == "ingest write" && stall.CompareAndSwap(true, false) {
				close(stalled)
				<-resume
			}
		}
	})
	stall.Store(true)
	g.mustPut("/first")
	<-stalled
	record(t, g, 200) // more than a reader fetches in advance
	c.settled(a, g)
	g.purge()
	g.mustPut("/last")
	close(resume)
	testwait.Until(t, "b has copied the events", func() bool { return !b.catchUp.Status().Copied.IsZero() })
	c.settled(a, b, g)
	if a.hash() != b.hash() {
		t.Error("the stores have different rows")
	}
}
