package life

import (
	"encoding/json"
	"slices"

	"github.com/stretchr/testify/require"
)

// importNew imports a new file. A log may have the lines of several packages, also of different owners.
func (w *world) importNew(format string) bool {
	packages := w.model.present()
	if format == accessLog {
		packages = w.model.present(filePackage, imagePackage)
	}
	if len(packages) == 0 {
		return false
	}
	if format != accessLog || w.oneIn(2) {
		packages = []pkg{oneOf(w, packages...)}
	}

	f := w.newFile(format, packages...)
	w.grow(f, w.between(8, 30))
	w.importFile(w.anyNode(), f)
	return true
}

// importDays imports a new file with a line for each of some days.
func (w *world) importDays(n *node, p pkg, days ...int) {
	f := w.newFile(jsonLines, p)
	for _, day := range days {
		w.appendLine(f, day)
	}
	w.importFile(n, f)
}

func (w *world) importAgain() bool {
	f, ok := w.pickFile()
	if ok {
		w.importFile(w.anyNode(), f)
	}
	return ok
}

func (w *world) importGrown() bool {
	f, ok := w.pickFile()
	if ok {
		w.grow(f, w.between(1, 10))
		w.importFile(w.anyNode(), f)
	}
	return ok
}

// importElsewhere imports a file, which may have grown, on another node than the last time.
func (w *world) importElsewhere() bool {
	f, ok := w.pickFile()
	if !ok {
		return false
	}
	n, ok := pick(w, w.nodesBut(f.importedOn))
	if !ok {
		return false
	}

	w.grow(f, oneOf(w, 0, 5))
	w.importFile(n, f)
	return true
}

// importOverlapping imports a new file that begins with the last lines of another. JSON lines have no IDs for that.
func (w *world) importOverlapping() bool {
	earlier, ok := w.pickFile(accessLog, csvTable)
	if !ok {
		return false
	}

	f := w.newFile(earlier.format, earlier.packages...)
	f.lines = slices.Clone(earlier.lines[max(0, len(earlier.lines)-w.between(2, 10)):])
	w.grow(f, w.between(1, 10))
	w.importFile(w.anyNode(), f)
	return true
}

// importChanged corrects the version in one of a table's first rows, and imports the table again. A table that
// differs only after 1,000 rows would be refused.
func (w *world) importChanged() bool {
	f, ok := w.pickFile(csvTable)
	if !ok {
		return false
	}

	row := &f.lines[w.random.IntN(min(len(f.lines), 50))]
	if row.day > retentionDays { // the model has one version of a row, and nodes may have two on a mixed day
		return false
	}

	row.version = w.newName("3.")
	f.edits++
	w.note("row%d of %s gets the version %s", row.number, dayName(row.day), row.version)
	w.importFile(w.anyNode(), f)
	return true
}

// pickFile chooses a file for which at least one package is in the catalog. If formats are given, the file has one of them.
func (w *world) pickFile(formats ...string) (*file, bool) {
	return pick(w, filter(w.files, func(f *file) bool {
		return len(w.targets(f)) > 0 && (formats == nil || slices.Contains(formats, f.format))
	}))
}

// targets returns the catalog's packages that the file refers to.
func (w *world) targets(f *file) []pkg {
	return filter(w.model.present(), func(p pkg) bool {
		return slices.ContainsFunc(f.packages, func(q pkg) bool { return q.number == p.number })
	})
}

func (w *world) importFile(n *node, f *file) {
	w.importAs(n, f, oneOf(w, w.targets(f)...))
}

// importAs imports a file as the owner of one of its packages. Lines of other owners are left out.
func (w *world) importAs(n *node, f *file, p pkg) {
	m := w.model
	lines := filter(f.lines, func(e event) bool { return m.has(e.pkg) && m.packages[e.pkg].owner == p.owner })

	id := w.runImport(n, lines, w.importCommand(f, p))
	m.importLines(w.number(), id, f.edition(), lines, w.isSealed)
	f.importedOn = n
}

func (w *world) importCommand(f *file, p pkg) []string {
	args := []string{"import", w.save(f), "--owner", p.owner}
	if len(f.packages) == 1 {
		args = append(args, "--package", p.name)
	}
	return args
}

// runImport runs a command that imports lines, and returns the ID that it prints. The command may fail only if
// there are no lines, or if it has to refuse lines from expired days or sealed months.
func (w *world) runImport(n *node, lines []event, args []string) string {
	w.awaitSeals()
	out, err := w.try(n, append(args, "-o", "json")...)
	mayFail := len(lines) == 0 || slices.ContainsFunc(lines, func(e event) bool { return w.model.expired[e.day] || w.isSealed(e) })
	if !mayFail || out == "" {
		require.NoError(w.t, err)
	}

	var printed struct{ ID string }
	require.NoError(w.t, json.Unmarshal([]byte(out), &printed))
	w.note("%d lines, import %s", len(lines), printed.ID)
	return printed.ID
}
