package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

func TestOwnRegionAndTheLeaderAreAskedFirst(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		c := newIdle(t, voterNamed("far"), voterNamed("near"), memberNamed("edge"))
		for id, region := range map[string]string{"far": "us", "near": "eu", "edge": "eu"} {
			c.meet(t, membership.Meta{ID: id, Region: region, CatalogVersion: 2})
		}
		asked := func(want ...rpc.Peer) func() error {
			return func() error {
				if got := c.leaderCandidates(); !slices.Equal(got, want) {
					return fmt.Errorf("the node would ask %v, want %v", got, want)
				}
				return nil
			}
		}
		testwait.For(t, "the nearest voter first", asked(rpc.Peer{ID: "near"}, rpc.Peer{ID: "far"}))
		testwait.For(t, "only the leader", func() error {
			c.leader.learn("far", 1)
			return asked(rpc.Peer{ID: "far"})()
		})
		testwait.Until(t, "the peers to fetch from", func() bool {
			c.leader.learn("far", 1)
			got := fetcher{c}.Peers()
			slices.SortFunc(got, func(a, b replication.Peer) int { return strings.Compare(a.ID, b.ID) })
			return slices.Equal(got, []replication.Peer{{ID: "edge", Version: 2}, {ID: "far", Voter: true, Leader: true, Version: 2}, {ID: "near", Voter: true, Version: 2}})
		})
	})
}

func TestEachOptionAnnouncesItsRole(t *testing.T) {
	t.Parallel()
	c := newIdle(t)
	for _, role := range []membership.Roles{membership.RoleEligible, membership.RoleAnalytics, membership.RoleDNS} {
		other := &Cluster{ring: c.ring, listener: c.listener, opts: Options{
			NeverVote: role != membership.RoleEligible, Analytics: role == membership.RoleAnalytics, DNS: role == membership.RoleDNS,
		}}
		if got := other.meta().Roles; got != role {
			t.Errorf("got the roles %v, want %v", got, role)
		}
	}
}
