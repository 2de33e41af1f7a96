package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
)

// The leader may take the node out of the cluster at any time after its answer.
func TestNodeAcknowledgesNoEventsAfterItSaidThatOthersHaveAll(t *testing.T) {
	first := startTestNode(t)
	download(t, first, 1)
	second := startJoined(t, first, "n2")
	store := func(n *testNode) error {
		return n.analytics.Recorder().Store(t.Context(), []*event.Event{{Type: event.Custom}})
	}
	assert.True(t, first.lastCopy(t.Context()).Stored, "n1 must report that only it has the stored events")
	assert.NoError(t, store(first), "a node that must stay still accepts events")

	require.NoError(t, store(second))
	for range 2 { // the next leader asks again
		require.Zero(t, second.lastCopy(t.Context()), "events that only n2 has")
	}
	if err := store(second); !errors.Is(err, event.ErrUnavailable) {
		t.Errorf("error of storing an event after n2 reported that other nodes have all its events: got %v, want %v", err, event.ErrUnavailable)
	}
	second.endDeparture(nil)
	testwait.For(t, "the node to accept events after a refusal", func() error { return store(second) })
}

func TestStoresWithoutRowsAreDescribed(t *testing.T) {
	for want, only := range map[string]analytics.LastCopy{"daily totals": {Stored: true}, "can't read its database": unreadableStore} {
		if lost, _ := describeLoss("a", only, nil); !strings.Contains(lost, want) {
			t.Errorf("%+v: got %q, want %q in it", only, lost, want)
		}
	}
}
