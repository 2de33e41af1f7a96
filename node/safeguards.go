package node

import (
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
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

// pausedSafeguards describes the settings that a restore has paused, or returns "".
func (n *clusterLayer) pausedSafeguards() string {
	kinds := safeguard.Paused(n.cluster.View(), n.cluster.Sealer())
	if len(kinds) == 0 {
		return ""
	}

	names := slicesx.Map(kinds, func(kind safeguard.Kind) string { return string(kind) })
	detail := "the restored settings for " + display.Enumerate(names, "and") + " aren’t used, because the original server may still use them"
	if n.heartbeatIsPaused() {
		detail += ". All messages wait until the heartbeat is resumed"
	}
	return detail
}
