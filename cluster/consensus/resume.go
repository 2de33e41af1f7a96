package consensus

import (
	"encoding/json"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// keyStopped is the key of [suspendedState] in the state file.
var keyStopped = []byte("TallygateStopped")

// suspendedState is the state with which a member was suspended. The next start compares it with the catalog that the node has
// read from its replica. If they are equal, the member needs neither its snapshot nor the log up to there, which halves the
// startup time with a large catalog.
//
// After a crash or a recovery, the saved state no longer matches, and the member loads its snapshot and log as usual.
type suspendedState struct {
	Index    uint64 `json:"index"` // of the last applied entry
	Version  uint64 `json:"version"`
	Digest   []byte `json:"digest"`
	Snapshot string `json:"snapshot,omitempty"` // ID of the latest one
}

// saveStopped saves the state of the stopped state machine.
func (c *Consensus) saveStopped() error {
	c.fsm.mu.Lock()
	defer c.fsm.mu.Unlock()

	found, err := c.files.snapshots.List()
	if err != nil || c.fsm.index == 0 {
		return err
	}

	view := c.fsm.store.View()
	digest := view.Digest()
	value, err := json.Marshal(suspendedState{Index: c.fsm.index, Version: view.Version(), Digest: digest[:], Snapshot: latest(found)})
	if err != nil {
		return err
	}

	if err := c.files.store.Set(keyStopped, value); err != nil {
		return fmt.Errorf("save the state of the raft log: %w", err)
	}
	return nil
}

// resume fills the store with a known catalog if this member stopped with the same one.
func (c *Consensus) resume(known *catalog.View, found []*raft.SnapshotMeta) (bool, error) {
	value, err := c.files.get(keyStopped)
	if err != nil || value == "" || known == nil {
		return false, err
	}
	var at suspendedState
	if err := json.Unmarshal([]byte(value), &at); err != nil {
		return false, damagedError(c.files.path, err)
	}

	digest := known.Digest()
	sameCatalog := at.Version == known.Version() && string(at.Digest) == string(digest[:])
	if !sameCatalog || at.Snapshot != latest(found) {
		return false, nil
	}

	c.fsm.store.Reset(known)
	c.fsm.index = at.Index
	return true, nil
}

// latest returns the ID of the latest snapshot, or "".
func latest(found []*raft.SnapshotMeta) string {
	if len(found) == 0 {
		return ""
	}
	return found[0].ID
}
