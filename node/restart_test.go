package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/node/status/probe"
)

func TestCachedAnswersMayListOnlyThisNode(t *testing.T) {
	const self, second, nameServer = 0, 1, 2
	oldest := time.Now()
	before, after := oldest.Add(-time.Second), oldest.Add(time.Second)
	four, six := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")

	tests := []struct {
		name   string
		change func(*cachedAnswers)
		want   bool
	}{
		{"a second gateway serves", func(*cachedAnswers) {}, false},
		{"it can't be probed", func(c *cachedAnswers) { clear(c.probed) }, false},
		{"it is in another region", func(c *cachedAnswers) { c.members[second].Region = "south" }, true},
		{"it is drained", func(c *cachedAnswers) { c.members[second].State = member.StateDraining }, true},
		{"it is suspect", func(c *cachedAnswers) { c.members[second].State = member.StateSuspect }, true},
		{"it is dead", func(c *cachedAnswers) { c.members[second].State = member.StateDead }, true},
		{"it has just come back", func(c *cachedAnswers) { c.members[second].Since = &after }, true},
		{"it hangs", func(c *cachedAnswers) { c.probed["second"] = probe.Gateway{Since: before} }, true},
		{"it hung a moment ago", func(c *cachedAnswers) { c.probed["second"] = probe.Gateway{Up: true, Since: after} }, true},
		{"it lacks IPv6", func(c *cachedAnswers) { c.members[second].Public = []netip.Addr{four.Next()} }, true},
		{"it lacks IPv4", func(c *cachedAnswers) { c.members[second].Public = []netip.Addr{six.Next()} }, true},
		{"this node lacks IPv6", func(c *cachedAnswers) { c.members[self].Public = []netip.Addr{four} }, false},
		{"both are drained", func(c *cachedAnswers) {
			c.members[self].State, c.members[second].State = member.StateDraining, member.StateDraining
		}, true},
		{"answers outlast their name server", func(c *cachedAnswers) {
			c.members[second].State, c.members[nameServer].State = member.StateDead, member.StateStopped
		}, true},
		{"it got its listeners back, and has heard of no member yet", func(c *cachedAnswers) {
			c.held, c.members = true, []member.Member{c.members[self], {State: member.StateDead}}
		}, true},
		{"it was alone until a member without DNS joined", func(c *cachedAnswers) {
			c.held, c.members = true, []member.Member{c.members[self], {State: member.StateAlive, Gossip: "192.0.2.9:7946"}}
		}, false},
		{"no member answers DNS", func(c *cachedAnswers) {
			c.members[second].State, c.members[nameServer].DNS = member.StateDead, false
		}, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := cachedAnswers{
				members: []member.Member{
					self:       {Self: true, Region: "north", State: member.StateAlive, Since: &before, Public: []netip.Addr{four, six}},
					second:     {ID: "second", Region: "north", State: member.StateAlive, Since: &before, Public: []netip.Addr{four.Next(), six.Next()}},
					nameServer: {DNS: true, Region: "south", State: member.StateAlive, Since: &before},
				},
				probed: map[string]probe.Gateway{"second": {Up: true, Since: before}},
				oldest: oldest,
			}
			tt.change(&c)

			if got := c.mayListOnlySelf(); got != tt.want {
				t.Errorf("whether cached DNS answers may list only this node: got %t, want %t", got, tt.want)
			}
		})
	}
}
