package life

import (
	"compress/gzip"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"github.com/stretchr/testify/require"
)

const sealsFile = "_restore/sealed.json.gz"

// archivePatterns match the kinds of files in an archive. Month files are chosen twice as often.
var archivePatterns = []string{
	monthFilePattern,
	monthFilePattern,
	"_recent/" + monthFilePattern,
	"_days/" + monthFilePattern,
	"_restore/totals-*",
	"_restore/catalog-*",
	"_restore/files.json.gz",
	sealsFile,
}

// damageArchive damages a file of an archive. The node must write it again, so that the table and a restore have all events.
func (w *world) damageArchive() bool {
	p, ok := pick(w, w.model.present())
	if !ok {
		return false
	}

	n := w.anyAnalyticsNode()
	w.download()
	w.compareOwnStores()
	w.ensureMonthFile(n, p)
	w.giveArchive(n)
	w.mergeIfAdvised(n) // the node couldn't write the files of an earlier database again

	w.stop(n)
	w.damageFile(w.anyUnsealedFile(n.archive), w.anyDamage())
	w.start(n)
	if w.awaitRoundAfterFault(n) {
		w.mergeAsAdvised(n, w.asBackup(n.archive))
	}

	w.checkArchive(n)
	return true
}

func (w *world) anyUnsealedFile(a *archive) string {
	sealed := w.sealedFiles(a)

	var choices [][]string
	for _, pattern := range archivePatterns {
		names := filter(w.glob(a.dir, pattern), func(name string) bool { return !slices.Contains(sealed, name) })
		if len(names) > 0 {
			choices = append(choices, names)
		}
	}
	return oneOf(w, oneOf(w, choices...)...)
}

// damageSealedFile damages a file whose events the node has deleted. The operator has a replica of the archive.
func (w *world) damageSealedFile() bool {
	n, ok := w.nodeWithSeals()
	if !ok {
		return false
	}

	w.stop(n)
	replica := w.copyArchive(n.archive)
	w.damageFile(oneOf(w, w.sealedFiles(n.archive)...), w.anyDamage())
	w.start(n)

	name := w.extract(w.awaitProblem(n, archiveFails, "Put intact copies there"), `(owner=\S+\.parquet)`)
	w.note("%s is taken from %s", name, replica.dir)
	require.NoError(w.t, os.Rename(filepath.Join(replica.dir, name), filepath.Join(n.archive.dir, name)))
	w.restart(n)

	w.checkArchive(n)
	return true
}

// sealedFiles returns the paths of an archive's sealed files, in order.
func (w *world) sealedFiles(a *archive) (names []string) {
	if len(a.months) == 0 {
		return nil
	}

	packed, err := os.Open(filepath.Join(a.dir, sealsFile))
	require.NoError(w.t, err)
	defer packed.Close()
	text, err := gzip.NewReader(packed)
	require.NoError(w.t, err)

	var seals struct {
		Months map[string]struct{ Files, Spares []struct{ Name string } }
	}
	require.NoError(w.t, json.NewDecoder(text).Decode(&seals))

	for _, month := range seals.Months {
		for _, f := range slices.Concat(month.Files, month.Spares) {
			names = append(names, filepath.Join(a.dir, f.Name))
		}
	}
	slices.Sort(names)
	return names
}

// checkArchive checks that a node's archive is whole again. A node that is alone is restored from it. A cluster stays for
// later steps, which may restore the copy.
func (w *world) checkArchive(n *node) {
	w.compareTable(n)
	w.awaitSolved(n, archiveFails)

	b := w.asBackup(w.copyArchive(n.archive))
	w.archives = append(w.archives, b)
	if len(w.nodes) == 1 {
		w.restore([]backup{b})
		return
	}
	w.run(n, slices.Concat([]string{"restore", b.path, "--dry-run"}, b.unlock)...)
}
