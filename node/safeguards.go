package node

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

// newSafeguards returns the manager of the settings for archive, mail and heartbeat.
func (n *adminLayer) newSafeguards() *safeguard.Manager {
	return &safeguard.Manager{
		View:   n.cluster.View,
		Sealer: n.cluster.Sealer(),
		Now:    time.Now,

		NodeID:  n.id,
		DataDir: absolute(n.settings.DataDir),

		Archive:   n.archiveService(),
		Mail:      n.mailService(),
		Heartbeat: n.heartbeatService(),
	}
}

// isCopy reports whether a restore has paused the node's cluster. That is also assumed until the node has a catalog.
func (n *process) isCopy() bool {
	c := n.joined.get()
	return c == nil || !c.Known() || safeguard.IsCopy(c.View(), c.Sealer())
}

// awaitResumed returns when the node is no copy, or ctx's error.
func (n *process) awaitResumed(ctx context.Context) error {
	for range loop.NowAndEvery(ctx, time.Second/2) {
		if !n.isCopy() {
			return nil
		}
	}
	return ctx.Err()
}

// pausedSafeguards describes what a restore has paused, or returns "".
func (n *clusterLayer) pausedSafeguards() string {
	if n.cluster.Known() && n.isCopy() {
		return "this restored copy sends no messages and no heartbeat, and writes no archive and no export, because the original server may still do that"
	}

	kinds := safeguard.Paused(n.cluster.View(), n.cluster.Sealer())
	if len(kinds) == 0 {
		return ""
	}
	return "the restored settings for " + display.Enumerate(slicesx.Strings(kinds), "and") + " aren’t used, because the original server may still use them"
}
