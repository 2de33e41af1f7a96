package cluster

import (
	"net"

	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// These open all ports and connections of the cluster. The tests replace them once, with a network in memory.
var (
	listen       = func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	listenGossip = membership.ListenOnSockets
	dial         = rpc.DialTCP
)
