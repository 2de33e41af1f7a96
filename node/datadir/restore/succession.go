package restore

import (
	"slices"

	"github.com/tallygate/tallygate/analytics/archive"
)

// succession returns the archives that the restored node may take over, and the archive files that this restore has read.
func (r *run) succession() archive.Succession {
	added := r.successionOfBackup()
	if r.isOnlyServer && !r.Resume {
		added.Nodes = nil // the node only continues its own archive; if another node has taken that over, this one was retired
	}

	// Add to the saved succession, because several backups may be restored in a row. A damaged succession file is replaced.
	s, _ := archive.ReadSuccession(r.storeDir)
	s.Nodes = union(s.Nodes, added.Nodes)
	s.Merged = union(s.Merged, added.Merged)

	if r.staged != "" && !r.continuesDatabase() {
		s.Files, s.LeftOut = added.Files, added.LeftOut
	}
	return s
}

func (r *run) successionOfBackup() (s archive.Succession) {
	b := r.backup
	if b.archive != nil && !r.replacesCatalog() {
		return b.archive.SuccessionOfMerge()
	}

	if b.archive != nil {
		s = b.archive.Succession()
	}
	if b.Catalog != nil {
		for node := range b.Catalog.View().Nodes() {
			s.Nodes = append(s.Nodes, node.ID)
		}
	}
	return s
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
