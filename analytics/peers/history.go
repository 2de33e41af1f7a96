package peers

import (
	"context"
	"slices"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// A database is lost, and the node begins a new one with what the spools have left. Its backups must not replace those that
// have the history. So the node saves which events its store has: at each start, after a copy, and at each backup.

// HistoryFile is in the data directory, so that it outlives the store's folder.
const HistoryFile = "stored-events.json"

// lacksHistory describes a store that has lost events.
const lacksHistory = "events of a lost database; " +
	"bring them back with `tallygate restore --statistics-only` and the last complete backup, " +
	"or give them up: stop the analytics nodes, and delete " + HistoryFile + " and analytics/gaps.json in their data directories"

// checkHistory reports whether the store lacks events that it has had. If it doesn't, it saves what the store has.
func (c *CatchUp) checkHistory(ctx context.Context) (isLost bool) {
	c.historyMu.Lock()
	defer c.historyMu.Unlock()

	positions, err := c.opts.Store.Positions(ctx)
	if err != nil {
		return true // the store reports the cause
	}
	has := Coverage{Positions: positions, Gaps: c.opts.Gaps.List()}

	var had Coverage
	if err := durable.ReadJSON(c.opts.HistoryPath, &had); err != nil {
		c.log.Warn("cannot read which events the store has had", "file", c.opts.HistoryPath, "err", err)
		return true
	}
	if has.IsBehind(had) {
		return true
	}

	if err := durable.WriteJSON(c.opts.HistoryPath, has); err != nil { // a full disk mustn't make a backup fail
		c.log.Warn("cannot save which events the store has", "err", err)
	}
	return false
}

// hasLostHistory reports whether a copy is of a store that replaces a lost one. If the whole data directory was lost, only
// a gap at the beginning of a stream shows that.
func (h copyHead) hasLostHistory() bool {
	return h.Lost || slices.ContainsFunc(h.Gaps, func(g ingest.Gap) bool { return g.From <= 1 })
}
