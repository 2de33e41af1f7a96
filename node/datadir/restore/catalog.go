package restore

import (
	"time"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

// restoreActor is the author of a restore's own changes in the audit log.
var restoreActor = catalog.Actor{Kind: "local", Name: "restore", Operator: true}

// onCatalog implements [cluster.RestoreOptions.Adapt], the only step in which the restored secrets can be read.
func (r *run) onCatalog(view *catalog.View, sealer *keys.Sealer, nodeID string) (_ *catalog.View, err error) {
	if r.adapt != nil {
		return r.adapt(view, sealer)
	}

	stored, _ := safeguard.Load[safeguard.Archive](view, sealer) // the node itself reports a setting that can't be decrypted
	if stored != nil && r.backup.archive == nil {
		r.result.ArchiveToMerge = stored.Value.URL
	}

	if r.later != nil {
		view, r.result.Decisions = keepDecisions(view, r.later, time.Now())
	}
	if r.Resume {
		view, err = safeguard.Resumed(view, sealer, sealer.ClusterID(), nodeID)
		if err != nil {
			return nil, err
		}
	}
	return withPause(view, !r.Resume)
}

// pauseNewCluster pauses the cluster that a node will create after the restore of an archive that has no catalog.
func (r *run) pauseNewCluster() error {
	if r.backup.StatisticsOnly || r.Resume || r.former.Version() > 0 {
		return nil
	}
	return cluster.CreatePaused(r.Dir)
}

// withPause returns a catalog with a value for [catalog.Setup.Paused].
func withPause(view *catalog.View, paused bool) (*catalog.View, error) {
	setup := view.Setup()
	if setup.Paused == paused {
		return view, nil
	}
	setup.Paused = paused

	store := catalog.NewStore()
	store.Reset(view)
	result, _ := store.Apply(catalog.NewCommand(time.Now(), restoreActor, setup.Op()))
	return store.View(), result.Err()
}
