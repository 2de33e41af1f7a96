// Package conversion tells operators when stored data gets a format that the earlier version can't use.
package conversion

import "log/slog"

// wayBack explains how to downgrade. The advice is the same for all data, because a backup restores the catalog and the
// statistics together.
const wayBack = "stop all nodes, set their data aside, and restore a backup from before the upgrade with the earlier version; " +
	"give its archive an empty location; see docs/guides/upgrade.md"

// Announce logs a conversion. Call it first, because a long conversion looks like a hung start.
func Announce(log *slog.Logger, data string, from, to any) {
	log.Warn("converting stored data to a format that the earlier version doesn't support", "data", data, "from", from, "to", to, "way_back", wayBack)
}
