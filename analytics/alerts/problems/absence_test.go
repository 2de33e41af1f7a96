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
		{member.StateAlive, member.StateDraining, 0, ""},
		{member.StateSuspect, member.StateLeft, 0, ""},
		{member.StateDead, member.StateAlive, grace - time.Second, "eu2 isn’t responding"},
		{member.StateDead, member.StateDead, 0, "eu2 and us1 aren’t responding"},
		{member.StateStopped, member.StateDead, 0, "us1 isn’t responding, and eu2 is stopped"},
		{member.StateDead, member.StateStopped, grace, "us1 is stopped"},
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
