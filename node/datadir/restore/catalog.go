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
	if r.later != nil {
		view, r.result.Decisions = keepDecisions(view, r.later, time.Now())
	}
	if !r.DiscardDecisions && !r.result.KnowsLater {
		var notes []string
		view, notes = keepClosedKeys(view, r.former, r.backup.CatalogTime, time.Now())
		r.result.Decisions = append(r.result.Decisions, notes...)
	}

	view, err = r.pauseIfCopy(view, sealer, nodeID)
	if stored != nil && r.backup.archive == nil && !r.continuesDatabase() {
		r.result.ArchiveToMerge = stored.Value.URL
	}
	return view, err
}

// pauseIfCopy returns the restored catalog as a paused copy, unless it takes the place of the only server or the operator resumes it.
// It sets r.isOnlyServer.
func (r *run) pauseIfCopy(view *catalog.View, sealer *keys.Sealer, nodeID string) (*catalog.View, error) {
	reason := whyCopy(r.restoredCatalog(), r.former, nodeID)
	if r.formerIsDamaged {
		reason = "the catalog in the data directory is damaged"
	}
	if reason == "" {
		continued, ok, err := safeguard.Continued(view, r.former, sealer, sealer.ClusterID())
		if err != nil {
			return nil, err
		}
		if ok {
			view, r.isOnlyServer = continued, true
		} else {
			reason = "the safeguards in the data directory differ from the backup's, or the backup can't decrypt them"
		}
	}
	if !r.Resume {
		r.result.Paused = reason
		return withPause(view, reason != "")
	}

	view, err := safeguard.Resumed(view, sealer, sealer.ClusterID(), nodeID)
	if err != nil {
		return nil, err
	}
	return withPause(view, false)
}

// whyCopy returns why a node whose former catalog is replaced by a backup's may be a copy of a server that still runs. It returns ""
// if the node was the only server.
func whyCopy(backup, former *catalog.View, nodeID string) string {
	switch {
	case former.Version() == 0:
		return "the data directory had no catalog"
	case !former.DescendsFrom(backup):
		return "the catalog in the data directory is no later state of the backup's"
	case former.Setup().Paused:
		return "the node was paused already"
	}

	for node := range former.Nodes() {
		if node.State == catalog.NodeMember && node.ID != nodeID {
			return "the cluster had other members"
		}
	}
	return ""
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
