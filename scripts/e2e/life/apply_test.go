package life

import (
	"fmt"
	"strings"
)

// applyCatalog applies a file with all owners and some packages, and gives the model the IDs that these get.
func (w *world) applyCatalog(packages []pkg) {
	var text strings.Builder
	fmt.Fprintf(&text, "organizations: [{name: %s}]\npackages:\n", strings.Join(w.model.owners, "}, {name: "))
	for _, p := range packages {
		fmt.Fprintf(&text, "  - owner: %s\n    domains: [%s]\n", p.owner, p.domain())
		for _, field := range w.fieldsOf(p) {
			fmt.Fprintf(&text, "    %s\n", strings.Replace(field, "=", ": ", 1))
		}
	}

	n := w.anyNode()
	w.run(n, "apply", "--file", w.write("catalog.yaml", []byte(text.String())))

	for _, p := range packages {
		var created struct{ ID string }
		w.runJSON(n, &created, "get", "package", p.String())
		p.id = created.ID
		w.model.packages[p.number] = p
	}
}

// deleteAndApply deletes a package by mistake, and brings it back with a catalog file. No figure changes.
func (w *world) deleteAndApply() bool {
	p, ok := pick(w, w.model.present())
	if !ok {
		return false
	}

	w.run(w.anyNode(), "delete", "package", p.String())
	w.awaitCatalog()
	w.applyCatalog([]pkg{p})

	if id := w.model.packages[p.number].id; id != p.id {
		w.t.Fatalf("%s has the ID %s, but its events have the package ID %s", p, id, p.id)
	}
	return true
}

// applyThenRestore loses all nodes. A new one gets the catalog file at once, and the backup when it has events of its own.
func (w *world) applyThenRestore() bool {
	p, ok := pick(w, w.model.present(filePackage, imagePackage))
	if !ok {
		return false
	}

	onBoth := w.newFile(oneOf(w, accessLog, jsonLines, csvTable), p)
	for range w.between(3, 9) {
		w.appendLine(onBoth, oneOf(w, 2, 3))
	}
	w.importFile(w.anyNode(), onBoth)
	w.compareOwnStores()

	b := w.saveBackupOrArchive()
	n := w.beginWithCatalogFile()
	w.importOnNewServer(n, onBoth)
	w.importDays(n, p, 2, dayInFiles)
	w.download()
	w.pull()
	if w.oneIn(3) {
		w.erase()
	}
	w.settle()

	// These events may be only in the spool.
	w.telemetry()
	w.crash(n)

	if w.oneIn(2) {
		w.run(n, append([]string{"restore", b.path, "--statistics-only"}, b.unlock...)...)
	}
	w.replaceCatalog(n, b)
	return true
}

func (w *world) saveBackupOrArchive() backup {
	if w.oneIn(2) {
		return w.saveBackup(w.anyNode(), false)
	}

	w.archive(false)
	return w.archives[len(w.archives)-1]
}

// beginWithCatalogFile replaces all nodes by one that has only the names and URLs of their packages.
func (w *world) beginWithCatalogFile() *node {
	w.crashAll()
	n := w.newNode()
	w.start(n)

	lost := w.model
	w.model = newModel()
	w.model.owners = lost.owners
	w.applyCatalog(lost.present())
	return n
}

// importOnNewServer imports a file that the lost server had too. In a merge, the lines of a log stay with their first
// import, and other lines with their last one.
func (w *world) importOnNewServer(n *node, f *file) {
	w.importFile(n, f)
	for _, line := range f.lines {
		e := w.model.events[line.number]
		e.replaces = f.format != accessLog
		w.model.store(e)
	}
}
