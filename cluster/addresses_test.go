package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/membership"
)

func TestAddressesOfMembersSurviveARestart(t *testing.T) {
	dir := t.TempDir()
	heard := func(id string, state membership.State, port uint16) membership.Member {
		return membership.Member{
			Meta:    membership.Meta{ID: id, Name: "name", Region: "eu", ClusterPort: port},
			Address: netip.MustParseAddrPort("192.0.2.1:1"), State: state, Self: id == "self",
		}
	}
	const alive = membership.StateAlive
	require.NoError(t, openPeers(dir).learn([]membership.Member{heard("dead", alive, 2), heard("moved", alive, 2), heard("removed", alive, 2)}, func(string) bool { return true }))
	require.NoError(t, openPeers(dir).learn([]membership.Member{heard("dead", membership.StateDead, 3), heard("moved", alive, 3), heard("removed", alive, 3), heard("self", alive, 3)},
		func(id string) bool { return id != "removed" }))
	want := []peer{{ID: "dead", Name: "name", Region: "eu", Gossip: "192.0.2.1:1", Cluster: "192.0.2.1:2"}, {ID: "moved", Name: "name", Region: "eu", Gossip: "192.0.2.1:1", Cluster: "192.0.2.1:3"}}
	if got := openPeers(dir).all(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAdvertisedAndOwnAddresses(t *testing.T) {
	for _, tt := range []struct{ given, listen, want string }{
		{"::ffff:192.0.2.1", "127.0.0.1:1", "192.0.2.1"},
		{"", "192.0.2.2:1", "192.0.2.2"},
		{"", "localhost:1", "127.0.0.1"},
		{"0.0.0.0", ":1", "--advertise"},
		{"node.example", ":1", "--advertise"},
		{"", "nowhere", "listen address"},
	} {
		if got, err := advertised(tt.given, tt.listen); !strings.Contains(fmt.Sprint(err), tt.want) && (err != nil || got.String() != tt.want) {
			t.Errorf("%+v: got %v, %v", tt, got, err)
		}
	}
	for listen, want := range map[string][2]bool{"localhost:1": {true, false}, "0.0.0.0:1": {true, false}, "192.0.2.99:1": {false, true}} {
		if got := [2]bool{listensOn(listen, netip.MustParseAddr("127.0.0.1")), listensOn(listen, netip.MustParseAddr("192.0.2.99"))}; got != want {
			t.Errorf("%s listens on loopback and on 192.0.2.99: %v", listen, got)
		}
	}
}
