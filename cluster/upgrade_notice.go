package cluster

import (
	"path/filepath"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/conversion"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// firstFormatFile stores the [catalog.Format] of the release that the node first ran. announceFormat warns only about formats
// above that one: a new cluster starts at format 1 and raises it too, but its nodes have no earlier release to go back to.
// Versions up to 0.6.0 don't write the file.
const firstFormatFile = "first-format"

// saveFirstFormat is called for a node that has no catalog yet.
func (c *Cluster) saveFirstFormat() {
	_ = durable.WriteJSON(filepath.Join(c.opts.Dir, firstFormatFile), catalog.Format) // a failure only causes a needless warning
}

// announceFormat logs when the catalog of an upgraded node gets a newer format, which may be weeks after the upgrade.
func (c *Cluster) announceFormat(view *catalog.View) {
	before := c.viewFormat
	c.viewFormat = view.Format()
	if before == 0 || view.Format() <= before {
		return
	}

	var first int
	_ = durable.ReadJSON(filepath.Join(c.opts.Dir, firstFormatFile), &first) // if in doubt, warn
	if view.Format() > first {
		conversion.Announce(c.log, "catalog", before, view.Format())
	}
}
