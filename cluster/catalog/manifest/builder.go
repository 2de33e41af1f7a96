package manifest

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// builder combines rules into packages.
type builder struct {
	doc   *document.Document
	r     *syntax.Reader
	owner string // default for rules that name no owner

	groups      []*group // in the order of their first rules
	byKey       map[groupKey]*group
	collections []*document.Collection
	owners      map[string]bool
}

// groupKey identifies a package. split distinguishes rules with the same package ID and type that
// can't be in one package.
type groupKey struct {
	owner, id string
	kind      catalog.PackageType
	split     string
}

// group contains the rules of one package.
type group struct {
	key     groupKey
	pkg     document.Package
	derived string // name to use if no rule has one

	routes []served[catalog.Route]
	index  map[string]int // of routes or files, by their content
	files  []served[catalog.PythonFile]
}

// served is a route or file of a package, with the domains of its rules.
type served[T any] struct {
	value     T
	positions []fieldPosition
	domains   []string
}

// fieldPosition is the position of a field in the manifest. It is recorded so that the rule itself need
// not be kept.
type fieldPosition struct {
	field        string // relative to the route or file, such as ".url"; empty for all of it
	path         string
	line, column int
}

// position returns the position of a field's key.
func (u *rule) position(field, key string) fieldPosition {
	n := cmp.Or(u.m.Get(key), u.m.Node)
	return fieldPosition{field, u.m.Path + "." + key, n.Line, n.Column}
}

// objectPosition returns the position of an object that the rule creates.
func (u *rule) objectPosition() document.Position {
	return document.Position{Path: u.m.Path, Line: u.m.Node.Line, Column: u.m.Node.Column}
}

// markAll records the positions of a route or file. part is its path in the package.
func markAll(pos *document.Position, part string, positions []fieldPosition) {
	for _, o := range positions {
		pos.Mark(part+o.field, o.path, o.line, o.column)
	}
}

func (s *served[T]) addDomain(domain string) {
	if !slices.Contains(s.domains, domain) {
		s.domains = append(s.domains, domain)
	}
}

func newBuilder(doc *document.Document, r *syntax.Reader, owner string) *builder {
	return &builder{doc: doc, r: r, owner: owner, byKey: make(map[groupKey]*group), owners: make(map[string]bool)}
}

// addOwner adds an organization for the rule's owner. It is created only if the catalog has no such owner.
func (b *builder) addOwner(u *rule) {
	if b.owners[u.owner] {
		return
	}
	b.owners[u.owner] = true

	o := document.Organization{IfMissing: true, Position: u.objectPosition()}
	o.Name = u.owner
	u.mark(&o.Position, "name", "owner")
	b.doc.Organizations = append(b.doc.Organizations, o)
}

// ensureGroup returns the package of a rule, and creates it for the package's first rule.
func (b *builder) ensureGroup(u *rule, id string, kind catalog.PackageType, split string) *group {
	key := groupKey{u.owner, id, kind, split}
	if g, ok := b.byKey[key]; ok {
		return g
	}

	b.addOwner(u)

	g := &group{key: key, index: make(map[string]int)}
	g.pkg = document.Package{SoftID: true, Position: u.objectPosition()}
	g.pkg.Owner = u.owner
	g.pkg.Type = kind
	u.mark(&g.pkg.Position, "owner", "owner")
	u.mark(&g.pkg.Position, "id", "package-id")
	u.mark(&g.pkg.Position, "name", "package-name")

	b.byKey[key] = g
	b.groups = append(b.groups, g)
	return g
}

// setName records the name that a rule gives the package, and the name derived from the rule. The first given name wins. If no
// rule gives a name, the first derived name is used.
func (g *group) setName(name, derived string) {
	g.derived = cmp.Or(g.derived, derived)
	g.pkg.Name = cmp.Or(g.pkg.Name, name)
}

// addDomain adds a domain to the package, unless the package already lists it.
func (g *group) addDomain(u *rule, domain string) {
	if slices.ContainsFunc(g.pkg.Domains, func(d catalog.PackageDomain) bool { return d.Name == domain }) {
		return
	}

	u.mark(&g.pkg.Position, fmt.Sprintf("domains[%d]", len(g.pkg.Domains)), "domain")
	g.pkg.Domains = append(g.pkg.Domains, catalog.PackageDomain{Name: domain})
}

// addRoute adds a route. If it exists on another domain, it only adds the domain.
func (g *group) addRoute(u *rule, domain string, r catalog.Route) {
	key := string(r.Kind) + "\x00" + r.IncomingPath
	if r.OutgoingURL != nil {
		key += "\x00" + *r.OutgoingURL
	}
	if i, ok := g.index[key]; ok {
		g.routes[i].addDomain(domain)
		return
	}

	target := "outgoing-url"
	if r.Kind == catalog.CatchAllRoute {
		target = "redirect-target-domain"
	}
	positions := []fieldPosition{
		u.position("", "incoming-path"),
		u.position(".incoming_path", "incoming-path"),
		u.position(".outgoing_url", target),
	}

	g.index[key] = len(g.routes)
	g.routes = append(g.routes, served[catalog.Route]{value: r, domains: []string{domain}, positions: positions})
}

// limitedTo returns the domains for which a route or file must be repeated, or only "" if it is served
// on all domains of the package.
func (g *group) limitedTo(domains []string) []string {
	if len(domains) == len(g.pkg.Domains) {
		return []string{""}
	}
	return domains
}

// finish adds the packages and collections to the document, with unique IDs and names.
func (b *builder) finish() {
	b.assignNames()

	packageIDs := make(map[string]bool)
	for _, g := range b.groups {
		g.finishRoutes()
		g.finishFiles()
		g.pkg.ID = reserveID(packageIDs, g.key.id, string(g.key.kind))
		b.doc.Packages = append(b.doc.Packages, &g.pkg)
	}

	collectionIDs := make(map[string]bool)
	for _, c := range b.collections {
		c.ID = reserveID(collectionIDs, c.ID, c.Domain)
	}
	b.doc.Collections = b.collections
}

// assignNames gives each package a name that is unique for its owner and type. Names in rules take precedence over
// derived ones.
func (b *builder) assignNames() {
	type fullName struct {
		owner string
		kind  catalog.PackageType
		name  string
	}

	inRules := make(map[fullName]bool)
	for _, g := range b.groups {
		if g.pkg.Name != "" {
			inRules[fullName{g.key.owner, g.key.kind, g.pkg.Name}] = true
		}
	}

	assigned := make(map[fullName]bool)
	for _, g := range b.groups {
		isDerived := g.pkg.Name == ""
		isFree := func(name string) bool {
			full := fullName{g.key.owner, g.key.kind, name}
			isReserved := isDerived && inRules[full]
			return !isReserved && !assigned[full]
		}

		name := cmp.Or(g.pkg.Name, g.derived)
		if !isFree(name) {
			name = numberUntilFree(name+" ("+g.key.id+")", isFree)
		}
		g.pkg.Name = name
		assigned[fullName{g.key.owner, g.key.kind, name}] = true
	}
}

// finishRoutes adds the routes to the package, each with its domains.
func (g *group) finishRoutes() {
	for _, s := range g.routes {
		for _, domain := range g.limitedTo(s.domains) {
			markAll(&g.pkg.Position, fmt.Sprintf("routes[%d]", len(g.pkg.Routes)), s.positions)
			r := s.value
			r.Domain = domain
			g.pkg.Routes = append(g.pkg.Routes, r)
		}
	}
}

// reserveID adds an ID to taken, and returns it: id if that is free, or else id with the suffix, and a number if necessary.
func reserveID(taken map[string]bool, id, suffix string) string {
	if taken[id] {
		id = numberUntilFree(id+":"+suffix, func(s string) bool { return !taken[s] })
	}

	taken[id] = true
	return id
}

// numberUntilFree returns the first of "s", "s 2", "s 3" and so on that is free.
func numberUntilFree(s string, isFree func(string) bool) string {
	candidate := s
	for n := 2; !isFree(candidate); n++ {
		candidate = fmt.Sprintf("%s %d", s, n)
	}
	return candidate
}
