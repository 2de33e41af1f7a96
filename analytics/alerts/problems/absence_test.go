package problems

import (
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/member"
)

func TestAbsenceNamesNodesUntilTheyAreProblems(t *testing.T) {
	for _, tt := range []struct {
		eu2, us1 member.State
		eu2Since time.Duration
		want     string
	}{
		{eu2: member.StateAlive, us1: member.StateDraining, want: ""},
		{eu2: member.StateSuspect, us1: member.StateLeft, want: ""},
		{eu2: member.StateDead, us1: member.StateAlive, eu2Since: grace - time.Second, want: "eu2 isn’t responding"},
		{eu2: member.StateDead, us1: member.StateDead, want: "eu2 and us1 aren’t responding"},
		{eu2: member.StateStopped, us1: member.StateDead, want: "us1 isn’t responding, and eu2 is stopped"},
		{eu2: member.StateDead, us1: member.StateStopped, eu2Since: grace, want: "us1 is stopped"},
	} {
		w := newWorld(t)
		w.away(1, tt.eu2Since)
		w.away(2, 0)
		w.node(1).State, w.node(2).State = tt.eu2, tt.us1

		list, _ := w.finder().List(t.Context(), Scope{Cluster: true}, Fresh)
		members := slicesx.Map(w.cluster.Nodes, func(n Node) member.Member { return n.Member })
		if got := AbsenceOf(members, list).Title(); got != tt.want {
			t.Errorf("eu2 %s for %s, us1 %s: got %q, want %q", tt.eu2, tt.eu2Since, tt.us1, got, tt.want)
		}
	}
}
