package peers

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// A database that replaces a lost one notices the loss by a gap at the beginning of a stream. But the events of a restored
// cluster come from streams that no longer exist. So a restore lists these outside the store's folder.

// restoredFile is in the data directory.
const restoredFile = "restored-streams.json"

// NoteRestored saves the positions of a restored store, except those in the stream of its own node.
func NoteRestored(dataDir, self string, positions []store.Position) error {
	var ranges []ingest.Gap
	for _, p := range positions {
		if p.Node != self {
			ranges = append(ranges, ingest.Gap{Node: p.Node, Incarnation: p.Incarnation, From: 1, To: p.Sequence + 1})
		}
	}
	return durable.WriteJSON(filepath.Join(dataDir, restoredFile), ranges)
}

// AddRestored marks the events of [NoteRestored] as missing. Call it before a new database is created.
func (g *Gaps) AddRestored(dataDir string) error {
	path := filepath.Join(dataDir, restoredFile)

	var ranges []ingest.Gap
	err := durable.ReadJSON(path, &ranges)
	if err != nil {
		return fmt.Errorf("read %s: %w; remove the file if it is damaged", path, err)
	}

	for _, gap := range ranges {
		err = errors.Join(err, g.Add(gap))
	}
	return err
}
