package node

import (
	"context"
	"errors"

	"github.com/tallygate/tallygate/analytics/alerts/heartbeat"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

const (
	pathHeartbeatStatus = "/v1/heartbeat/status"
	pathHeartbeatTest   = "/v1/heartbeat/test"
)

// newHeartbeat returns the sender of heartbeats, and answers other nodes' calls about it.
func (n *adminLayer) newHeartbeat() *heartbeat.Sender {
	sender := heartbeat.New(heartbeat.Options{
		Setting:   n.heartbeatSetting,
		Alarm:     n.findAlarm,
		Transport: n.newGuardedTransport("connections to the monitor"),
		Logger:    n.component("heartbeat"),
	})

	mux, _ := n.cluster.RPC()
	mux.Handle(pathHeartbeatStatus, rpc.Func(0, func(context.Context, struct{}) (safeguard.Status, error) { return sender.Status(), nil }))
	handleLeaderTest(mux, pathHeartbeatTest, sender.Send)
	return sender
}

// heartbeatSetting returns the catalog's setting, or nil.
func (n *clusterLayer) heartbeatSetting() (*safeguard.Setting[safeguard.Heartbeat], error) {
	return safeguard.Load[safeguard.Heartbeat](n.cluster.View(), n.cluster.Sealer())
}

// findAlarm returns the problem that stops the heartbeat, or "".
func (n *adminLayer) findAlarm(ctx context.Context) (string, error) {
	archive, loadErr := safeguard.Load[safeguard.Archive](n.cluster.View(), n.cluster.Sealer())
	found, findErr := n.problems.FindCluster(ctx)
	if err := errors.Join(loadErr, findErr); err != nil {
		return "", err
	}

	writer := ""
	if archive.InUse() {
		writer = archive.Value.Node
	}
	return found.Alarm(ctx, writer)
}

// heartbeatService returns the service that validates, tests and monitors the heartbeat's setting.
func (n *adminLayer) heartbeatService() safeguard.Service[safeguard.Heartbeat] {
	return heartbeatSafeguard{n}
}

type heartbeatSafeguard struct{ n *adminLayer }

func (heartbeatSafeguard) Check(monitor safeguard.Heartbeat) (safeguard.Heartbeat, error) {
	return heartbeat.Check(monitor)
}

func (s heartbeatSafeguard) Test(ctx context.Context, monitor safeguard.Heartbeat, _ string) error {
	return testOnLeader(ctx, s.n.clusterLayer, pathHeartbeatTest, s.n.heartbeat.Send, monitor)
}

func (s heartbeatSafeguard) Status(ctx context.Context) (status safeguard.Status) {
	n := s.n
	if safeguard.KindHeartbeat.Secret(n.cluster.View()) == nil {
		return status
	}

	leader := n.cluster.Leader()
	switch leader {
	case "":
		status.Problem = "no heartbeat is sent while the cluster has no leader"
	case n.id:
		status = n.heartbeat.Status()
	default:
		if err := n.call(ctx, askTimeout, leader, pathHeartbeatStatus, struct{}{}, &status); err != nil {
			status.Problem = "the last result is unknown, because the leader doesn't answer: " + err.Error()
		}
	}
	return status
}
