package life

import (
	"os"
	"path/filepath"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// putOldCopyBack starts a node from an earlier copy of its data directory. Only its archive or another node has the events
// that it recorded since.
func (w *world) putOldCopyBack() bool {
	p, ok := pick(w, w.model.present())
	if !ok {
		return false
	}

	n := w.anyAnalyticsNode()
	expires := w.oneIn(3) && canSetClock && len(w.nodes) == 1 && !w.sealAwaitsMerge(n)
	if !w.hasPeerStore(n) && n.archive == nil {
		w.giveArchive(n)
		w.updateArchive(n)
	}

	w.stop(n)
	image, earlier := w.newPath("image"), w.model.clone()
	w.note("%s is copied to %s", n.Dir, image)
	harness.Command(w.t, "cp", "-a", n.Dir, image)
	w.start(n)

	w.download()
	w.importDays(n, p, 2, 3, dayInFiles)
	w.compareOwnStores()
	if expires {
		w.expireOn(n, p)
	} else {
		w.updateArchive(n)
	}

	w.stop(n)
	w.putBack(n, image)
	w.start(n)

	if w.hasPeerStore(n) {
		w.download()
		w.compareOwnStores()
		w.mergeIfAdvised(n)
		return true
	}

	// The node keeps recording and archiving until an operator notices the problem.
	archived := w.asBackup(n.archive)
	w.model = earlier
	w.download()
	w.awaitRoundAfterFault(n)
	w.restart(n)

	w.mergeAsAdvised(n, archived)
	return true
}

// putBack replaces the data directory of a stopped node. A member of a cluster gets only its old events back, because
// operations.md forbids starting it with an old raft log.
func (w *world) putBack(n *node, image string) {
	folders := []string{"."}
	if len(w.nodes) > 0 {
		folders = []string{"analytics", "spool"}
	}

	for _, folder := range folders {
		from, to := filepath.Join(image, folder), filepath.Join(n.Dir, folder)
		w.note("%s replaces %s", from, to)
		require.NoError(w.t, os.RemoveAll(to))
		require.NoError(w.t, os.Rename(from, to))
	}
}
