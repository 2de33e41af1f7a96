package life

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
)

// monthFilePattern matches the month files of a store or an archive.
const monthFilePattern = "owner=*/month=*/*.parquet"

// damageMonthFile damages a month file of a node. If the archive or another node has a copy, the node must recover
// the file without help. Otherwise, a restore must bring back the file's events, and keep the events recorded later.
func (w *world) damageMonthFile() bool {
	p, ok := pick(w, w.model.present())
	if !ok {
		return false
	}

	n, how := w.anyAnalyticsNode(), w.anyDamage()
	w.compareOwnStores()
	w.ensureMonthFile(n, p)
	w.updateArchive(n)

	var saved backup
	if n.archive != nil {
		saved = w.asBackup(n.archive)
	} else if !w.hasPeerStore(n) {
		saved = w.saveBackup(n, false)
	}
	w.download()
	w.compareOwnStores()

	name := w.damageAnyMonthFile(n, how)
	w.awaitLog(n, "to notice the damage", "cannot read a month file", filepath.Base(name))

	returnsByItself := w.hasPeerStore(n) || w.isArchived(n, name)
	if !returnsByItself {
		w.awaitProblem(n, monthFilesDamaged, name, "tallygate restore --statistics-only")
		w.mergeBackup(n, saved)
	}

	w.compareOwnStores()
	w.awaitSolved(n, monthFilesDamaged)
	w.mergeIfAdvised(n)
	return true
}

// ensureMonthFile has a node move a month to files, unless it has some.
func (w *world) ensureMonthFile(n *node, p pkg) {
	hasFiles := func(s status) bool { return s.Recording.Store.Files > 0 }
	if hasFiles(w.statusOf(n)) {
		return
	}

	w.importDays(n, p, dayInFiles, dayInFiles, dayInFiles)
	w.compareOwnStores()
	w.restart(n)
	w.awaitStatus(n, "to move a month to files", hasFiles)
}

// damageAnyMonthFile damages a file that a node uses, and returns its path.
func (w *world) damageAnyMonthFile(n *node, how damage) string {
	// A running node notices another size within seconds, but other damage may take a day. Once its clock was ahead, it may
	// replace the chosen file at any moment.
	changesSize := how == deletion || how == truncation
	keepsRunning := changesSize && w.daysPassed == 0 && w.oneIn(2)
	if !keepsRunning {
		w.stop(n)
	}

	dir := filepath.Join(n.Dir, "analytics", "parquet")
	files, markers := w.glob(dir, monthFilePattern), w.glob(dir, monthFilePattern+".loose")
	name := oneOf(w, filter(files, func(name string) bool { return !slices.Contains(markers, name+".loose") })...)
	w.damageFile(name, how)

	if !keepsRunning {
		w.start(n)
	}
	return name
}

// isArchived reports whether a node's archive has one of its month files. It has only the days of a month that moved
// after the last round.
func (w *world) isArchived(n *node, name string) bool {
	id := strings.TrimSuffix(filepath.Base(name), ".parquet")
	return n.archive != nil && len(w.glob(n.archive.dir, "owner=*/month=*/"+id+"*")) > 0
}

// damageDatabase deletes a node's database, or destroys its header. The events return from another node or the archive.
func (w *world) damageDatabase() bool {
	n, how := w.anyAnalyticsNode(), oneOf(w, deletion, lostSector)
	if !w.download() {
		return false
	}

	w.compareOwnStores()
	if !w.hasPeerStore(n) {
		w.giveArchive(n)
	}
	w.updateArchive(n)

	w.stop(n)
	w.damageFile(filepath.Join(n.Dir, "analytics", "events.duckdb"), how)
	w.start(n)

	switch {
	case w.hasPeerStore(n):
		if how != deletion {
			w.moveStoreAway(n)
		}
		w.compareOwnStores()
		w.mergeIfAdvised(n)
	case how == deletion:
		w.mergeAsAdvised(n, w.asBackup(n.archive))
	default:
		w.awaitProblem(n, storeFails, "tallygate restore --statistics-only")
		w.mergeBackup(n, w.asBackup(n.archive))
	}

	w.awaitSolved(n, storeFails)
	return true
}

// moveStoreAway follows the advice for a damaged database whose events another node has.
func (w *world) moveStoreAway(n *node) {
	folder := filepath.Join(n.Dir, "analytics")
	w.awaitProblem(n, storeFails, "move the folder "+folder+" away")

	w.stop(n)
	w.note("%s is moved away", folder)
	require.NoError(w.t, os.Rename(folder, w.newPath("damaged")))
	w.start(n)
}
