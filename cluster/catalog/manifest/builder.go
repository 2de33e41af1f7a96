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
	owner string // of rules without one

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

func markAll(pos *document.Position, part string, positions []fieldPosition) {
	for _, o := range positions {
		pos.Mark(part+o.field, o.path, o.line, o.column)
	}
}

func (s *served[T]) add(domain string) {
	if !slices.Contains(s.domains, domain) {
		s.domains = append(s.domains, domain)
	}
}

func newBuilder(doc *document.Document, r *syntax.Reader, owner string) *builder {
	return &builder{doc: doc, r: r, owner: owner, byKey: make(map[groupKey]*group), owners: make(map[string]bool)}
}

// own creates an organization for the rule's owner, unless the owner exists.
func (b *builder) own(u *rule) {
	if b.owners[u.owner] {
		return
	}
	b.owners[u.owner] = true
	o := document.Organization{IfMissing: true, Position: document.Position{Path: u.m.Path, Line: u.m.Node.Line, Column: u.m.Node.Column}}
	o.Name = u.owner
	u.mark(&o.Position, "name", "owner")
	b.doc.Organizations = append(b.doc.Organizations, o)
}

// group returns the package of a rule, and creates it for the first one.
func (b *builder) group(u *rule, id string, kind catalog.PackageType, split string) *group {
	key := groupKey{u.owner, id, kind, split}
	if g := b.byKey[key]; g != nil {
		return g
	}
	b.own(u)
	g := &group{key: key, index: make(map[string]int)}
	g.pkg = document.Package{SoftID: true, Position: document.Position{Path: u.m.Path, Line: u.m.Node.Line, Column: u.m.Node.Column}}
	g.pkg.Owner, g.pkg.Type = u.owner, kind
	u.mark(&g.pkg.Position, "owner", "owner")
	u.mark(&g.pkg.Position, "id", "package-id")
	u.mark(&g.pkg.Position, "name", "package-name")
	b.byKey[key] = g
	b.groups = append(b.groups, g)
	return g
}

// named sets the name of the package: that of the first rule with one, or else the one derived from
// the first rule.
func (g *group) named(name, derived string) {
	g.derived = cmp.Or(g.derived, derived)
	g.pkg.Name = cmp.Or(g.pkg.Name, name)
}

// on adds a domain to the package.
func (g *group) on(u *rule, domain string) {
	if slices.ContainsFunc(g.pkg.Domains, func(d catalog.PackageDomain) bool { return d.Name == domain }) {
		return
	}
	u.mark(&g.pkg.Position, fmt.Sprintf("domains[%d]", len(g.pkg.Domains)), "domain")
	g.pkg.Domains = append(g.pkg.Domains, catalog.PackageDomain{Name: domain})
}

// route adds a route. If it exists on another domain, it only adds the domain.
func (g *group) route(u *rule, domain string, r catalog.Route) {
	key := string(r.Kind) + "\x00" + r.IncomingPath
	if r.OutgoingURL != nil {
		key += "\x00" + *r.OutgoingURL
	}
	if i, ok := g.index[key]; ok {
		g.routes[i].add(domain)
		return
	}
	g.index[key] = len(g.routes)
	target := "outgoing-url"
	if r.Kind == catalog.CatchAllRoute {
		target = "redirect-target-domain"
	}
	g.routes = append(g.routes, served[catalog.Route]{value: r, domains: []string{domain}, positions: []fieldPosition{
		u.position("", "incoming-path"), u.position(".incoming_path", "incoming-path"), u.position(".outgoing_url", target),
	}})
}

// limits returns the domains for which a route or file must be repeated, or only "" if it is served
// on all domains of the package.
func (g *group) limits(domains []string) []string {
	if len(domains) == len(g.pkg.Domains) {
		return []string{""}
	}
	return domains
}

// finish adds the packages to the document, with unique IDs and names.
func (b *builder) finish() {
	ids := make(map[string]bool)
	type name struct {
		owner string
		kind  catalog.PackageType
		name  string
	}
	names := make(map[name]bool)
	for _, g := range b.groups { // names in rules take precedence over derived ones
		if g.pkg.Name != "" {
			names[name{g.key.owner, g.key.kind, g.pkg.Name}] = true
		}
	}
	given := make(map[name]bool)
	for _, g := range b.groups {
		g.finishRoutes()
		g.finishFiles()
		k := &g.pkg
		k.ID = unused(ids, g.key.id, g.key.id+":"+string(g.key.kind))
		taken := names
		if k.Name == "" {
			k.Name = g.derived
		} else {
			taken = given
		}
		candidate := func(s string) bool { return !taken[name{k.Owner, k.Type, s}] && !given[name{k.Owner, k.Type, s}] }
		if !candidate(k.Name) {
			k.Name = firstOf(candidate, k.Name+" ("+g.key.id+")")
		}
		given[name{k.Owner, k.Type, k.Name}] = true
		b.doc.Packages = append(b.doc.Packages, k)
	}
	rules := make(map[string]bool)
	for _, c := range b.collections {
		c.ID = unused(rules, c.ID, c.ID+":"+c.Domain)
	}
	b.doc.Collections = b.collections
}

// finishRoutes adds the routes to the package, each with its domains.
func (g *group) finishRoutes() {
	for _, s := range g.routes {
		for _, domain := range g.limits(s.domains) {
			markAll(&g.pkg.Position, fmt.Sprintf("routes[%d]", len(g.pkg.Routes)), s.positions)
			r := s.value
			r.Domain = domain
			g.pkg.Routes = append(g.pkg.Routes, r)
		}
	}
}

// unused returns the first candidate that isn't taken, and adds it to taken. If all are, it appends
// a number to the last one.
func unused(taken map[string]bool, candidates ...string) string {
	for _, c := range candidates[:len(candidates)-1] {
		if !taken[c] {
			taken[c] = true
			return c
		}
	}
	c := firstOf(func(s string) bool { return !taken[s] }, candidates[len(candidates)-1])
	taken[c] = true
	return c
}

func firstOf(ok func(string) bool, s string) string {
	if ok(s) {
		return s
	}
	for n := 2; ; n++ {
		if numbered := fmt.Sprintf("%s %d", s, n); ok(numbered) {
			return numbered
		}
	}
}
