package life

import (
	"maps"
	"slices"
)

// model is what an installation should hold. It knows nothing of nodes, because they must all agree.
type model struct {
	// The catalog.
	owners     []string
	packages   map[int]pkg
	exclusions []exclusion
	erased     map[int]bool // packages whose variable email is erased

	// The statistics.
	events  map[int]event  // by their number, so none can count twice
	imports map[int]string // printed IDs of the imports that brought lines, by their number
	known   map[string]int // how many lines were imported, by the edition of their file
	expired map[int]bool   // days that have only totals
	mixed   map[int]bool   // expired days whose events some node may still store
}

// pkg is a package. Its number never changes.
type pkg struct {
	number      int
	id          string // as the nodes chose it
	kind        string
	owner, name string
	absent      bool // deleted, or newer than the restored catalog
}

func (p pkg) String() string { return p.owner + "/" + p.name }

// event is a request, or a line of a file.
type event struct {
	number   int
	pkg      int
	day      int // days before the start of the test; 0 for live requests
	version  string
	email    bool // it has the variable email
	noCount  bool // it doesn't count by "What counts", such as a HEAD request
	blocked  bool // its address was excluded when it arrived
	imported int  // number of the import that it belongs to; 0 for live requests
	replaces bool // that import took it over, or changed it

	wasExcluded bool // when its day expired
	resent      bool // another import had it while its day was mixed
	optional    bool // it may count or not, because it changed on a mixed day
}

// exclusion selects events of an owner. Fields with a zero value select all.
type exclusion struct {
	owner     string
	pkg       int
	version   string
	day       int
	undoes    int  // number of an import
	addresses bool // selects only new requests from buildServers
}

func newModel() *model {
	return &model{
		packages: map[int]pkg{},
		erased:   map[int]bool{},
		events:   map[int]event{},
		imports:  map[int]string{},
		known:    map[string]int{},
		expired:  map[int]bool{},
		mixed:    map[int]bool{},
	}
}

func (m *model) cloneCatalog() *model {
	c := newModel()
	c.owners, c.exclusions = slices.Clone(m.owners), slices.Clone(m.exclusions)
	c.packages, c.erased = maps.Clone(m.packages), maps.Clone(m.erased)
	return c
}

func (m *model) clone() *model {
	c := m.cloneCatalog()
	c.events, c.imports, c.known = maps.Clone(m.events), maps.Clone(m.imports), maps.Clone(m.known)
	c.expired, c.mixed = maps.Clone(m.expired), maps.Clone(m.mixed)
	return c
}

// counts is the rule.
func (m *model) counts(e event) bool {
	return !e.noCount && !m.excluded(e)
}

func (m *model) excluded(e event) bool {
	if m.expired[e.day] {
		return e.wasExcluded
	}
	return m.covered(e)
}

func (m *model) covered(e event) bool {
	return e.blocked || slices.ContainsFunc(m.exclusions, func(x exclusion) bool { return m.covers(x, e) })
}

func (m *model) undone(e event) bool {
	return slices.ContainsFunc(m.exclusions, func(x exclusion) bool { return x.undoes != 0 && m.covers(x, e) })
}

func (m *model) covers(x exclusion, e event) bool {
	return x.appliesTo(m.packages[e.pkg]) && !x.addresses &&
		selects(x.version, e.version) && selects(x.day, e.day) && selects(x.undoes, e.imported)
}

func (x exclusion) appliesTo(p pkg) bool { return x.owner == p.owner && selects(x.pkg, p.number) }

func selects[T comparable](filter, value T) bool {
	var all T
	return filter == all || filter == value
}

// blocksBuildServers reports whether new requests from buildServers are excluded.
func (m *model) blocksBuildServers(p pkg) bool {
	return slices.ContainsFunc(m.exclusions, func(x exclusion) bool { return x.addresses && x.appliesTo(p) })
}

func (m *model) store(e event) {
	e.email = e.email && !m.erased[e.pkg]
	m.events[e.number] = e
}

// importLines gives an import the lines that are new, changed or undone. The known beginning of a file
// changes nothing, even if another file has corrected its rows.
func (m *model) importLines(number int, id, edition string, lines []event, isSealed func(event) bool) {
	known := m.known[edition]
	m.known[edition] = len(lines)

	for i, line := range lines {
		stored, exists := m.events[line.number]
		changed := i >= known && stored.version != line.version
		stays := exists && !changed && !m.undone(stored)
		if stays {
			m.arriveAgain(stored)
			continue
		}
		if m.expired[line.day] {
			m.arriveLate(line)
			continue
		}
		if isSealed(line) {
			continue
		}

		line.imported, line.replaces = number, exists
		m.store(line)
		m.imports[number] = id
	}
}

// importExported brings back the events that are missing, as they were.
func (m *model) importExported(events []event, isSealed func(event) bool) {
	for _, e := range events {
		_, exists := m.events[e.number]
		switch {
		case exists:
		case m.expired[e.day]:
			m.arriveLate(e)
		case !isSealed(e):
			m.store(e)
		}
	}
}

func (m *model) erase(pkg int) {
	m.erased[pkg] = true
	for _, e := range m.events {
		m.store(e)
	}
}

// transfer moves a package with its own exclusions, and copies the previous owner's exclusions. Address ranges stay behind.
func (m *model) transfer(p pkg, to string) {
	var next []exclusion
	for _, x := range m.exclusions {
		follows := x.appliesTo(p) && !x.addresses
		if !follows || x.pkg == 0 {
			next = append(next, x)
		}
		if follows {
			x.owner, x.pkg = to, p.number
			next = append(next, x)
		}
	}
	m.exclusions = next

	p.owner = to
	m.packages[p.number] = p
}

func (m *model) renameOwner(from, to string) {
	m.owners[slices.Index(m.owners, from)] = to
	for _, p := range m.packages {
		if p.owner == from {
			p.owner = to
			m.packages[p.number] = p
		}
	}
	for i, x := range m.exclusions {
		if x.owner == from {
			m.exclusions[i].owner = to
		}
	}
}

// merge adds the statistics of another model.
func (m *model) merge(other *model) {
	hasTotals := maps.Clone(m.expired)
	maps.Copy(hasTotals, other.expired)
	for day := range hasTotals {
		m.mergeExpired(other, day)
	}

	for _, e := range other.events {
		ours, exists := m.events[e.number]
		if !hasTotals[e.day] && (!exists || e.supersedes(ours)) {
			m.store(e)
		}
	}
	maps.Copy(m.imports, other.imports)
	for edition, lines := range other.known {
		m.known[edition] = max(m.known[edition], lines)
	}

	for _, e := range m.events {
		if _, ok := m.packages[e.pkg]; !ok {
			p := other.packages[e.pkg]
			p.absent = true
			m.packages[p.number] = p
		}
	}
}

// supersedes decides between two copies of a line. It belongs to the first import, unless a later one replaced it.
func (e event) supersedes(other event) bool {
	if e.imported > other.imported {
		return e.replaces || e.version != other.version
	}
	return e.imported < other.imported && !other.supersedes(e)
}

func (m *model) eventsWhere(keep func(event) bool) []event { return filter(inOrder(m.events), keep) }

// packagesWhere returns the packages that keep accepts. It skips packages whose owner a restore has removed,
// because no report can be requested for them.
func (m *model) packagesWhere(keep func(pkg) bool) []pkg {
	return filter(inOrder(m.packages), func(p pkg) bool { return slices.Contains(m.owners, p.owner) && keep(p) })
}

// present returns the packages of the catalog that have one of the kinds, or all.
func (m *model) present(kinds ...string) []pkg {
	return m.packagesWhere(func(p pkg) bool { return !p.absent && (kinds == nil || slices.Contains(kinds, p.kind)) })
}

// has reports whether a package is in the catalog.
func (m *model) has(number int) bool {
	p, ok := m.packages[number]
	return ok && !p.absent
}

func inOrder[T any](numbered map[int]T) (list []T) {
	for _, number := range slices.Sorted(maps.Keys(numbered)) {
		list = append(list, numbered[number])
	}
	return list
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !keep(v) })
}
