package life

import (
	"net/http"
	"slices"

	"github.com/stretchr/testify/require"
)

// listedExclusion is an exclusion as the API shows it.
type listedExclusion struct {
	ID, Query, From, Import, CIDR string
	PackageID                     string `json:"package_id"`
}

// exclude excludes the version of some event: for its owner or its package, and for all days or its own.
func (w *world) exclude() bool {
	e, ok := pick(w, w.model.eventsWhere(func(e event) bool { return w.model.has(e.pkg) }))
	if !ok {
		return false
	}

	p := w.model.packages[e.pkg]
	x := exclusion{owner: p.owner, version: e.version}
	fields := []string{"query=version=" + e.version}
	if w.oneIn(3) {
		x.pkg = p.number
		fields = append(fields, "package="+p.name)
	}
	if w.oneIn(3) && e.day != 0 {
		x.day = e.day
		fields = append(fields, "from="+w.date(e.day), "to="+w.date(e.day))
	}
	return w.createExclusion(x, fields...)
}

func (w *world) excludeAddresses() bool {
	return w.createExclusion(exclusion{owner: oneOf(w, w.model.owners...), addresses: true}, "cidr="+buildServers)
}

// undo excludes an import by the ID that it printed.
func (w *world) undo() bool {
	m := w.model
	var possible []exclusion
	for _, e := range inOrder(m.events) {
		x := exclusion{owner: m.packages[e.pkg].owner, undoes: e.imported}
		canBeUndone := m.imports[e.imported] != "" && m.has(e.pkg) && !m.expired[e.day] && !m.undone(e)
		if canBeUndone && !slices.Contains(possible, x) {
			possible = append(possible, x)
		}
	}

	x, ok := pick(w, possible)
	return ok && w.createExclusion(x, "import="+m.imports[x.undoes])
}

// createExclusion returns false if the exclusion exists.
func (w *world) createExclusion(x exclusion, fields ...string) bool {
	if slices.Contains(w.model.exclusions, x) {
		return false
	}

	var created listedExclusion
	w.runJSON(w.anyNode(), &created, append([]string{"create", "exclusion", x.owner}, fields...)...)
	w.recordedAs[x.undoes] = created.Import
	w.model.exclusions = append(w.model.exclusions, x)
	return true
}

func (w *world) deleteExclusion() bool {
	x, ok := pick(w, filter(w.model.exclusions, func(x exclusion) bool { return x.undoes == 0 }))
	if !ok {
		return false
	}

	want := listedExclusion{PackageID: w.model.packages[x.pkg].id}
	if x.addresses {
		want.CIDR = buildServers
	} else {
		want.Query = "version=" + x.version
	}
	if x.day != 0 {
		want.From = w.date(x.day)
	}

	w.deleteListed(x.owner, func(listed listedExclusion) bool {
		listed.ID = ""
		return listed == want
	})
	w.model.exclusions = slices.DeleteFunc(w.model.exclusions, func(y exclusion) bool { return y == x })
	return true
}

// deleteUndo deletes an owner's exclusions of one import. After transfers, there may be one for each package.
func (w *world) deleteUndo() bool {
	x, ok := pick(w, filter(w.model.exclusions, func(x exclusion) bool { return x.undoes != 0 }))
	if !ok {
		return false
	}

	w.deleteListed(x.owner, func(listed listedExclusion) bool { return listed.Import == w.recordedAs[x.undoes] })
	w.model.exclusions = slices.DeleteFunc(w.model.exclusions, func(y exclusion) bool { return y.owner == x.owner && y.undoes == x.undoes })
	return true
}

// deleteListed finds exclusions by their content, because the copies of a transfer have IDs of their own.
func (w *world) deleteListed(owner string, matches func(listedExclusion) bool) {
	n := w.anyNode()
	var list struct{ Results []listedExclusion }
	require.NoError(w.t, n.Call(http.MethodGet, "/v1/owners/"+owner+"/exclusions", nil, &list))

	for _, listed := range filter(list.Results, matches) {
		w.note("found %+v", listed)
		w.run(n, "delete", "exclusion", owner, listed.ID)
	}
}

// erase erases the variable email from a package, which may be deleted.
func (w *world) erase() bool {
	p, ok := pick(w, w.model.packagesWhere(func(p pkg) bool { return p.kind != imagePackage && !w.model.erased[p.number] }))
	if !ok {
		return false
	}

	w.run(w.anyNode(), "create", "erasure", p.owner, "package="+p.name, "variable=email", "--yes")
	w.model.erase(p.number)
	return true
}
