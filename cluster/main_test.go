package cluster

import (
	"testing"

	"github.com/hashicorp/memberlist"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/membership/simnet"
)

// loopback is the network of all tests. The packages membership, rpc and node test with real sockets.
var loopback simnet.Loopback

func TestMain(m *testing.M) {
	keys.UseCheapPassphrases()

	listen, dial = loopback.Listen, loopback.Dial
	listenGossip = func(config *memberlist.NetTransportConfig) (membership.Port, error) {
		return loopback.ListenGossip(config)
	}

	// A pending probe of a member that has just stopped can continue briefly after memberlist's Shutdown.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}
