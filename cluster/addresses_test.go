package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
)

func TestAddressesOfMembersSurviveARestart(t *testing.T) {
	dir := t.TempDir()
	heard := func(id string, state membership.State, port uint16) membership.Member {
		return membership.Member{
			ID: id, Name: "name", Region: "eu", ClusterPort: port,
			Address: netip.MustParseAddrPort("192.0.2.1:1"), State: state, Self: id == "self",
		}
	}
	const alive = membership.StateAlive
	require.NoError(t, openPeers(dir).learn([]membership.Member{heard("dead", alive, 2), heard("moved", alive, 2), heard("removed", alive, 2)}, func(string) bool { return true }))
	require.NoError(t, openPeers(dir).learn([]membership.Member{heard("dead", membership.StateDead, 3), heard("moved", alive, 3), heard("removed", alive, 3), heard("self", alive, 3)},
		func(id string) bool { return id != "removed" }))
	want := []member.Peer{{ID: "dead", Name: "name", Region: "eu", Gossip: "192.0.2.1:1", Cluster: "192.0.2.1:2"}, {ID: "moved", Name: "name", Region: "eu", Gossip: "192.0.2.1:1", Cluster: "192.0.2.1:3"}}
	if got := openPeers(dir).all(); !slices.Equal(got, want) {
		t.Errorf("saved peers after a restart: got %v, want %v", got, want)
	}
}

func TestAdvertisedAndOwnAddresses(t *testing.T) {
	for _, tt := range []struct{ given, listen, want, wantErr string }{
		{given: "::ffff:192.0.2.1", listen: "127.0.0.1:1", want: "192.0.2.1"},
		{listen: "192.0.2.2:1", want: "192.0.2.2"},
		{listen: "localhost:1", want: "127.0.0.1"},
		{given: "0.0.0.0", listen: ":1", wantErr: "--advertise"},
		{given: "node.example", listen: ":1", wantErr: "--advertise"},
		{listen: "nowhere", wantErr: "listen address"},
	} {
		t.Run(fmt.Sprintf("advertise=%s listen=%s", tt.given, tt.listen), func(t *testing.T) {
			got, err := advertised(tt.given, tt.listen)
			if tt.wantErr != "" {
				assert.ErrorContains(t, err, tt.wantErr)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, tt.want, got.String(), "advertised address")
		})
	}

	for listen, want := range map[string]struct{ loopback, other bool }{
		"localhost:1":  {loopback: true},
		"0.0.0.0:1":    {loopback: true},
		"192.0.2.99:1": {other: true},
	} {
		assert.Equal(t, want.loopback, listensOn(listen, netip.MustParseAddr("127.0.0.1")), "whether %s listens on loopback", listen)
		assert.Equal(t, want.other, listensOn(listen, netip.MustParseAddr("192.0.2.99")), "whether %s listens on 192.0.2.99", listen)
	}
}
