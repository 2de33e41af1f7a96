package restore

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/node/datadir"
)

// Recovery describes how the surviving node of a two-node cluster was recovered.
type Recovery struct {
	Voter   string   // name of the lost node
	Version uint64   // the catalog's version
	Lost    []string // see [Result]

	// If the lost node wrote the archive that the catalog configures, the archive is either moved to the survivor or paused.
	ArchiveMoved, ArchivePaused bool

	safeguards []safeguard.Value // the safeguards that stay in use
}

// Survivor turns the stopped non-voter of a two-node cluster into a new cluster, by restoring a backup of the node's own
// catalog. The node's events stay where they are. An interrupted run can be repeated. lost and join are as in
// [cluster.RecoverOptions]. Errors from [cluster.BackUpSurvivor] are passed on.
func Survivor(ctx context.Context, dir string, lost, join []string) (recovery *Recovery, err error) {
	if !datadir.HasNodeID(dir) {
		return nil, cluster.ErrNotSurvivor
	}

	err = datadir.Change(dir, func() error {
		id, err := datadir.NodeID(dir)
		if err != nil {
			return err
		}
		s, err := cluster.BackUpSurvivor(cluster.RecoverOptions{Dir: dir, NodeID: id, Lost: lost, Join: join})
		if err != nil {
			return err
		}

		recovery = planRecovery(s, id, datadir.HasAllEvents(dir))
		if s.Restored {
			return nil
		}
		return recovery.restore(ctx, dir, s)
	})
	return recovery, err
}

// planRecovery decides which safeguards continue. If the survivor lacks some events, it doesn't take over the lost node's
// archive, which may be the last complete copy.
func planRecovery(s *cluster.Survivor, nodeID string, hasAllEvents bool) *Recovery {
	rec := &Recovery{Voter: s.Voter.Name, Version: s.View.Version()}
	for _, value := range safeguard.InUse(s.View, s.Sealer) {
		bucket, isArchive := value.(safeguard.Archive)
		switch {
		case !isArchive || bucket.Node == nodeID:
			rec.safeguards = append(rec.safeguards, value)
		case hasAllEvents:
			bucket.Node = nodeID
			rec.safeguards = append(rec.safeguards, bucket)
			rec.ArchiveMoved = true
		default:
			rec.ArchivePaused = true
		}
	}
	return rec
}

// restore installs the survivor's backup. This backup isn't stored anywhere else, so it isn't recorded as the node's last backup.
func (rec *Recovery) restore(ctx context.Context, dir string, s *cluster.Survivor) error {
	b, err := Source{Location: s.BackupFile, OldKeyFile: s.KeyFile}.open(ctx)
	if err != nil {
		return err
	}
	defer b.close() //nolint:errcheck // it was only read

	r := &run{backup: b, Dir: dir, Replace: true, storeDir: filepath.Join(dir, storeFolder), lostVoter: rec.Voter}
	r.adapt = func(view *catalog.View, sealer *keys.Sealer) (*catalog.View, error) {
		return safeguard.Carry(view, sealer, sealer.ClusterID(), rec.safeguards)
	}
	if err := r.keepRetention(); err != nil {
		return fmt.Errorf("save the retention: %w", err)
	}

	// Databases of early releases all share one ID. Without a new ID, this node could overwrite the lost node's files in the archive.
	if rec.ArchiveMoved {
		if _, err := archive.NewDatabaseID(r.storeDir); err != nil {
			return err
		}
	}

	err = r.installAll()
	rec.Lost = r.result.Lost
	return err
}
