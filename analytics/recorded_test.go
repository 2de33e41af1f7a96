package analytics

import (
	"context"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
)

// record stores n batches of one event each on a node.
func record(t *testing.T, n *node, batches int) {
	t.Helper()
	dice := mathrand.New(mathrand.NewPCG(3, 4))
	for i := range batches {
		e := mixed(dice, 1)[0]
		e.Type, e.UniqueID = event.Custom, fmt.Sprint(n.options.NodeID, i)
		require.NoError(t, n.Recorder().Store(t.Context(), []*event.Event{e}))
	}
}

func TestExportsWaitForAllAcknowledgedEvents(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a := c.start("a", false)
	record(t, a, 100)
	a.stop()
	// The events are in the spool only, and no stream has been opened yet.
	a = c.start("a", true, func(o *Options) { o.Dir = a.options.Dir })
	_, err := a.AwaitRecorded(t.Context())
	require.NoError(t, err)
	if got := a.query(`SELECT count(*) FROM events`); got != "100" {
		t.Errorf("%s events are stored, want 100", got)
	}

	// A node without a store asks the one that will write its exports.
	gateway := c.start("g", false)
	record(t, gateway, 50)
	_, err = gateway.AwaitRecorded(t.Context())
	require.NoError(t, err)
	if got := a.query(`SELECT count(*) FROM events`); got != "150" {
		t.Errorf("%s events are stored, want 150", got)
	}

	testwait.Until(t, "the first node knows that no other one has more events", func() bool { return !a.ReportsLack().Any() })
	gateway.stop()
	if _, err := a.AwaitRecorded(t.Context()); !errors.Is(err, archive.ErrAway) {
		t.Errorf("while a node is off: %v, want %v", err, archive.ErrAway)
	}
	c.updatePeer("g", func(p *peers.Peer) { p.Removed = true })
	if _, err := a.AwaitRecorded(t.Context()); err != nil {
		t.Errorf("after it was removed: %v", err)
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := a.AwaitRecorded(ended); err == nil {
		t.Error("no error after the caller has given up")
	}
}

// The node whose positions were compared crashes before it writes the files.
func TestExportsAreNotWrittenByANodeThatIsBehind(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b, gateway := c.start("a", true), c.start("b", true), c.start("g", false)
	record(t, gateway, 50)
	c.settled(a, b, gateway)
	testwait.Until(t, "both stores are complete", func() bool { return c.peer("a").Complete && c.peer("b").Complete })
	resume, err := b.manager.Pause(t.Context())
	require.NoError(t, err)
	record(t, a, 70)
	from, err := gateway.AwaitRecorded(t.Context())
	require.NoError(t, err)
	reachable := func(yes bool) {
		c.cutOff("a", !yes)
		c.updatePeer("a", func(p *peers.Peer) { p.Alive = yes })
	}
	reachable(false)
	all := exports.Query{Kind: exports.Events, Format: exports.NDJSON}
	if result, err := from.Write(t.Context(), io.Discard, all); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("while only a node that is behind can be reached: %d events, %v, want %v", result.Rows, err, store.ErrUnavailable)
	}
	result, err := b.Exports().Write(t.Context(), io.Discard, all)
	require.NoError(t, err, "an export that awaits no events")
	assert.EqualValues(t, 50, result.Rows, "rows of an export that awaits no events")

	reachable(true)
	resume()
	c.settled(a, b, gateway)
	reachable(false)
	result, err = from.Write(t.Context(), io.Discard, all)
	require.NoError(t, err, "export after the node has caught up")
	assert.EqualValues(t, 120, result.Rows, "exported rows after the node has caught up")
}
