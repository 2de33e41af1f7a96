package life

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// backup is a backup file, or a copy of an archive.
type backup struct {
	path        string
	unlock      []string // flags for restore
	archive     *archive // nil for a file
	catalogOnly bool
	model       *model // what it should have
}

func (w *world) backUp() bool {
	w.saveBackup(w.anyNode(), false)
	return true
}

func (w *world) backUpCatalog() bool {
	w.saveBackup(w.anyNode(), true)
	return true
}

// backUpBehind makes a backup on a node that has just started, and missed events that others acknowledged.
func (w *world) backUpBehind() bool {
	if len(w.nodes) == 1 || len(w.model.present(eventPackage)) == 0 {
		return false
	}

	n := w.anyAnalyticsNode()
	w.stop(n)
	w.telemetry()
	w.start(n)
	w.saveBackup(n, false)
	return true
}

func (w *world) saveBackup(n *node, catalogOnly bool) backup {
	b := backup{path: w.newPath("backup"), unlock: []string{"--passphrase-file", w.passphrase}, catalogOnly: catalogOnly, model: w.model.clone()}

	// A backup fails if it can't be compared with the oldest one in its folder, and these have different passphrases.
	require.NoError(w.t, os.Mkdir(b.path, 0o700))
	b.path = filepath.Join(b.path, filepath.Base(b.path))

	flags := slices.Clone(b.unlock)
	switch w.random.IntN(3) {
	case 0:
		flags = append(flags, "--no-salt")
	case 1:
		key := b.path + ".key"
		w.copyKey(n, key)
		flags, b.unlock = []string{"--no-passphrase"}, []string{"--old-key-file", key}
	}
	if catalogOnly {
		flags, b.model = append(flags, "--catalog-only"), w.model.cloneCatalog()
	}

	w.run(n, append([]string{"backup", b.path}, flags...)...)
	w.backups = append(w.backups, b)
	return b
}

// archive has a node update its archive, which it does when it starts, and keeps a copy of that. With keepAll, the
// archive keeps all rows from now on.
func (w *world) archive(keepAll bool) bool {
	n := w.anyAnalyticsNode()
	w.giveArchive(n)
	if keepAll {
		n.keepAll, n.archive.keepsAll = true, true
	}

	w.letMonthsMove(n)
	w.updateArchive(n)
	w.archives = append(w.archives, w.asBackup(w.copyArchive(n.archive)))
	return true
}

// giveArchive gives a node an archive from its next start on, unless it has one.
func (w *world) giveArchive(n *node) {
	if n.archive == nil {
		w.awaitOwnEvents(n) // a node that has just joined archives only what it has so far
		n.archive = &archive{dir: w.newPath("archive"), sealed: map[int]event{}, months: map[string]bool{}, unsealed: map[int]bool{}}
		require.NoError(w.t, os.Mkdir(n.archive.dir, 0o700))
	}
}

// updateArchive brings a node's archive up to date, if it has one.
func (w *world) updateArchive(n *node) {
	if n.archive != nil {
		w.restart(n)
		w.compareTable(n)
	}
}

// asBackup describes an archive that is up to date.
func (w *world) asBackup(a *archive) backup {
	return backup{path: a.dir, unlock: []string{"--passphrase-file", w.passphrase}, archive: a, model: w.model.clone()}
}

// letMonthsMove gives a node the chance to move old months to files, which it does after its start. It may
// not, because a correction of a month postpones that by ten minutes.
func (w *world) letMonthsMove(n *node) {
	old := w.model.eventsWhere(func(e event) bool { return e.day == dayInFiles })
	if len(old) == 0 {
		return
	}

	w.restart(n)
	month := "month=" + w.month(dayInFiles)
	for end := time.Now().Add(8 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if strings.Contains(n.Log(), month) {
			w.t.Logf("%s has moved a month to files", n.name)
			return
		}
	}
}

func (w *world) copyArchive(from *archive) *archive {
	to := from.cloneAt(w.newPath("archive"))
	w.note("%s is copied to %s", from.dir, to.dir)
	require.NoError(w.t, os.CopyFS(to.dir, os.DirFS(from.dir)))
	return to
}

// move takes the installation to a new server by a backup, just after events were acknowledged.
func (w *world) move() bool {
	w.telemetry()
	return w.restore([]backup{w.saveBackup(w.anyNode(), false)})
}

// restore loses all nodes, and restores one of the backups on a new one. That node continues an archive.
func (w *world) restore(from []backup) bool {
	b, ok := pick(w, from)
	if !ok {
		return false
	}

	w.crashAll()
	n := w.newNode()
	if b.archive != nil {
		n.archive = w.copyArchive(b.archive)
		b.path = n.archive.dir
	}
	w.restoreOn(n, b)

	w.model = b.model.clone()
	w.compareTable(n)
	return true
}

// restoreReplace returns to the catalog of a backup. Newer events and erasures stay.
func (w *world) restoreReplace(from []backup) bool {
	b, ok := pick(w, from)
	if !ok {
		return false
	}

	w.restoreReplaceOn(w.anyAnalyticsNode(), b)
	return true
}

func (w *world) restoreReplaceOn(n *node, b backup) {
	w.compareOwnStores() // the others are lost, so a node that has just joined must have copied their events
	w.stop(n)
	w.crashAll()
	w.replaceCatalog(n, b)
}

// restoreAfterDecisions withdraws a version and revokes a token, and then returns to a backup from before. Both stay stopped.
func (w *world) restoreAfterDecisions() bool {
	p, ok := pick(w, w.model.present(filePackage))
	if !ok {
		return false
	}

	n, name := w.anyAnalyticsNode(), fmt.Sprint("stolen", w.number())
	w.run(n, "token", "create", name)
	w.awaitCatalog()
	b := w.saveBackup(w.anyNode(), w.oneIn(2))

	type token struct{ ID, Name string }
	findToken := func() string {
		var tokens []token
		w.runJSON(n, &tokens, "token", "list")
		for _, t := range tokens {
			if t.Name == name {
				return t.ID
			}
		}
		return ""
	}
	w.run(n, "token", "delete", findToken())
	w.run(n, "update", "package", p.owner, p.id, `withdrawn:=[{"version": "`+name+`", "reason": "It has a token"}]`)

	w.restoreReplaceOn(n, b)
	require.Empty(w.t, findToken(), "the revoked token")
	require.Contains(w.t, w.run(n, "export"), name, "the withdrawn version")
	return true
}

// replaceCatalog restores a backup with --replace on a stopped node.
func (w *world) replaceCatalog(n *node, b backup) {
	w.restoreOn(n, b, "--replace")

	restored := b.model.cloneCatalog()
	for number := range w.model.erased {
		restored.erase(number)
	}
	restored.merge(w.model)
	restored.merge(b.model)
	w.model = restored
	w.compareTable(n)
}

// restoreStatistics adds the events of a backup to one node. The others get them from there.
func (w *world) restoreStatistics(from []backup) bool {
	b, ok := pick(w, filter(from, func(b backup) bool { return !b.catalogOnly }))
	if !ok {
		return false
	}

	w.mergeBackup(w.anyAnalyticsNode(), b)
	return true
}

func (w *world) mergeBackup(n *node, b backup) {
	w.stop(n)
	w.restoreOn(n, b, "--statistics-only")

	w.model.merge(b.model)
	w.compareTable(n)
}

func (w *world) restoreOn(n *node, b backup, flags ...string) {
	isCopy := !slices.Contains(flags, "--statistics-only")
	if isCopy && w.oneIn(2) {
		flags, isCopy = append(flags, "--resume"), false
	}

	w.run(n, slices.Concat([]string{"restore", b.path}, b.unlock, flags)...)
	if n.archive != nil && !b.catalogOnly {
		n.archive.hasEarlierFiles = b.path != n.archive.dir
	}

	isHeldForOtherArchive := b.archive != nil && b.archive.keepsAll && !n.sealsMonths()
	if isHeldForOtherArchive {
		w.giveUpArchive(n)
	}
	w.start(n)
	if isCopy {
		w.run(n, "safeguards", "resume")
	}
}

func (w *world) crashAll() {
	for _, n := range w.nodes {
		w.crash(n)
	}
}
