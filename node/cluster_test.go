package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/node/config"
)

// To replace a machine, operators start a new node and then let the old one leave.
func TestLeavingNodeHandsOverItsEvents(t *testing.T) {
	t.Parallel()
	first := startTestNode(t)
	download(t, first, 5)
	second := startJoined(t, first, "n2", func(c *config.Config) { c.Analytics = true })
	if lost, err := (clusterAdmin{first.cluster, first.listenerLayer}).Leave(t.Context(), false); err != nil || lost != "" {
		t.Fatal(lost, err)
	}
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
		if !strings.Contains(answer, "last complete copy of 5 events; ") || !strings.Contains(answer, "--force") {
			t.Errorf("%s: %s", way, answer)
		}
	}
	if n := second.cluster.View().NodeByID(first.id); n.State != catalog.NodeMember {
		t.Fatalf("got state %s, want %s", n.State, catalog.NodeMember)
	}
	answer, err := second.call("POST", "/v1/cluster/remove", `{"node":"n1","force":true}`)
	if err != nil || !strings.Contains(answer, "last complete copy of 5 events") {
		t.Errorf("with force: %s, %v", answer, err)
	}
}

func TestUnreachableNodeMayHaveTheLastCopyOfEvents(t *testing.T) {
	t.Parallel()
	first := startTestNode(t)
	download(t, first, 5)
	second, third := startJoined(t, first, "n2"), startJoined(t, first, "n3")
	awaitText(t, "3 voters", func() string { return fmt.Sprint(len(second.cluster.Voters()), " voters") })
	require.NoError(t, first.Stop())
	var loses cluster.LosesEvents
	if _, _, err := second.cluster.Remove(t.Context(), "n1", false); !errors.As(err, &loses) || !strings.Contains(loses.Reason, "last complete copy") {
		t.Errorf("got %v, want a LosesEvents error", err)
	}
	if _, lost, err := third.cluster.Remove(t.Context(), "n1", true); err != nil || lost == "" {
		t.Errorf("with force: %q, %v", lost, err)
	}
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
	if _, lost, err := second.cluster.Remove(t.Context(), "n3", false); err != nil || lost != "" {
		t.Errorf("got lost events %q, %v; want none", lost, err)
	}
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
		if _, remedy := describeLoss("a", only, []cluster.Member{{Name: "b"}}); !strings.Contains(remedy, want) {
			t.Errorf("%+v: got the remedy %q, want %q in it", only, remedy, want)
		}
	}
}
