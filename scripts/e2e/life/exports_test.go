package life

import (
	"slices"

	"github.com/stretchr/testify/require"
)

// export is a saved export of events.
type export struct {
	path   string
	events []event
}

// export saves the events of a package, or of its owner. The period has no expired day.
func (w *world) export() bool {
	m := w.model
	since := w.oldDay + 1
	if len(m.expired) > 0 {
		since = retentionDays
	}

	rows := m.eventsWhere(func(e event) bool { return e.day <= since })
	some, ok := pick(w, filter(rows, func(e event) bool { return m.has(e.pkg) }))
	if !ok {
		return false
	}

	p := m.packages[some.pkg]
	of, events := p.owner, filter(rows, func(e event) bool { return m.packages[e.pkg].owner == p.owner })
	if w.oneIn(2) {
		of, events = p.owner+"/"+p.id, filter(rows, func(e event) bool { return e.pkg == p.number })
	}

	n, format := w.anyNode(), oneOf(w, "parquet", "ndjson")
	data, err := w.fetchExport(n, of, format, since)
	require.NoError(w.t, err)

	path := w.write(w.newName("export")+"."+format, data)
	w.note("%s exports %d events of %s to %s", n.name, len(events), of, path)
	w.exports = append(w.exports, export{path, events})
	return true
}

// importExport imports an export whose packages have one owner. It prefers one with events that a restore has lost.
func (w *world) importExport() bool {
	m := w.model
	ownerOf := func(x export) string { return m.packages[x.events[0].pkg].owner }
	possible := filter(w.exports, func(x export) bool {
		return !slices.ContainsFunc(x.events, func(e event) bool { return !m.has(e.pkg) || m.packages[e.pkg].owner != ownerOf(x) })
	})

	isLost := func(e event) bool { return m.events[e.number] == event{} }
	useful := filter(possible, func(x export) bool { return slices.ContainsFunc(x.events, isLost) })
	if len(useful) > 0 {
		possible = useful
	}

	x, ok := pick(w, possible)
	if ok {
		w.runImport(w.anyNode(), x.events, []string{"import", x.path, "--owner", ownerOf(x)})
		m.importExported(x.events, w.isSealed)
	}
	return ok
}
