package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/node/config"
)

// To replace a machine, operators start a new node and then let the old one leave.
func TestLeavingNodeHandsOverItsEvents(t *testing.T) {
	t.Parallel()
	first := startTestNode(t)
	download(t, first, 5)
	second := startJoined(t, first, "n2", func(c *config.Config) { c.Analytics = true })
	lost, err := (clusterAdmin{first.cluster, first.listenerLayer}).Leave(t.Context(), false)
	require.NoError(t, err)
	require.Empty(t, lost, "lost events")

	<-first.quit
	if s := second.analytics.Status(t.Context()); s.Store.Events != 5 {
		t.Errorf("the other node has %d events, want 5", s.Store.Events)
	}
}

// The commands, the API and the pages use the same check.
func TestNodeWithTheLastCopyOfEventsCannotBeRemoved(t *testing.T) {
	t.Parallel()
	first := startTestNode(t)
	download(t, first, 5)
	second := startJoined(t, first, "n2")
	page := second.operator().submit(second, "/cluster/n1/remove", "name", "n1")
	_, remove := second.call("POST", "/v1/cluster/remove", `{"node":"n1"}`)
	first.setDraining(true)
	_, leave := first.call("POST", "/v1/cluster/leave", `{}`)
	if !first.draining.Load() {
		t.Error("the node is no longer drained after it could not leave")
	}
	for way, answer := range map[string]string{"remove": fmt.Sprint(remove), "leave": fmt.Sprint(leave), "the page": page.text} {
		assert.Contains(t, answer, "last complete copy of 5 events; ", way)
		assert.Contains(t, answer, "--force", way)
	}
	if n := second.cluster.View().NodeByID(first.id); n.State != catalog.NodeMember {
		t.Fatalf("got state %s, want %s", n.State, catalog.NodeMember)
	}
	answer, err := second.call("POST", "/v1/cluster/remove", `{"node":"n1","force":true}`)
	require.NoError(t, err, "with force")
	assert.Contains(t, answer, "last complete copy of 5 events", "with force")
}

func TestUnreachableNodeMayHaveTheLastCopyOfEvents(t *testing.T) {
	t.Parallel()
	first := startTestNode(t)
	download(t, first, 5)
	second, third := startJoined(t, first, "n2"), startJoined(t, first, "n3")
	awaitText(t, "3 voters", func() string { return fmt.Sprint(len(second.cluster.Voters()), " voters") })
	require.NoError(t, first.Stop())
	var loses member.LosesEvents
	_, _, err := second.cluster.Remove(t.Context(), "n1", false)
	require.ErrorAs(t, err, &loses, "without force")
	assert.Contains(t, loses.Reason, "last complete copy", "reason for the refusal")

	_, lost, err := third.cluster.Remove(t.Context(), "n1", true)
	require.NoError(t, err, "with force")
	assert.NotEmpty(t, lost, "with force: lost events")
}

func TestDeadNodeCanBeRemovedIfItsEventsAreCopied(t *testing.T) {
	t.Parallel()
	first := startTestNode(t)
	download(t, first, 5)
	stores := func(c *config.Config) { c.Analytics = true }
	second, gone := startJoined(t, first, "n2", stores), startJoined(t, first, "n3")
	testwait.For(t, "a second complete copy, and three voters", func() error {
		if !second.analytics.HasAllOf(t.Context(), gone.id) || !second.analytics.HasAllOf(t.Context(), first.id) || len(second.cluster.Voters()) != 3 {
			return errors.New("not yet")
		}
		return nil
	})
	require.NoError(t, gone.Stop())
	_, lost, err := second.cluster.Remove(t.Context(), "n3", false)
	require.NoError(t, err)
	assert.Empty(t, lost, "lost events")
}

func TestDescribeLastCopy(t *testing.T) {
	for want, only := range map[string]analytics.LastCopy{
		"": {},
		"node a has 1 batch of events that no other node has stored":                                                         {Batches: 1},
		"node a has the last complete copy of 140 events":                                                                    {Batches: 3, Stored: true, Events: 140},
		"node a has the last copy of the daily totals in its database and 2 batches of events that no other node has stored": {Batches: 2, Stored: true},
		"node a can't open its spool, which may have events that no other node has stored":                                   {Unopened: true},
		"node a holds old events for its archive, which other nodes delete":                                                  {Held: true},
		"node a has a database from before --no-analytics, which may have events that no other node has":                     {Unused: true},
	} {
		if lost, _ := describeLoss("a", only, nil); lost != want {
			t.Errorf("%+v: got %q, want %q", only, lost, want)
		}
	}
	for want, only := range map[string]analytics.LastCopy{
		"wait until c runs": {Batches: 1, Awaited: "c"},
		"b has copied them (it can't if its --retention":                   {Stored: true, Events: 1},
		"b has copied them, which can take ten minutes (it can't for days": {Stored: true},
	} {
		if _, remedy := describeLoss("a", only, []member.Member{{Name: "b"}}); !strings.Contains(remedy, want) {
			t.Errorf("%+v: got the remedy %q, want %q in it", only, remedy, want)
		}
	}
}
